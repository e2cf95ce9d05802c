"""The kernels compile for each supported GPU, and their offsets hold at any resolution."""

from types import SimpleNamespace

import pytest
import torch

from metrics import score_frames
from metrics.flow.raft import RAFT_MINI, build_raft
from metrics.flow.raft_network import RaftNetwork
from metrics.motion.mawe import Mawe
from metrics.ops import backends
from metrics.ops.cuda import convolution
from metrics.ops.cuda.convolution import SplitConvolution
from metrics.ops.cuda.correlation import CorrelationPyramid
from metrics.runtime.precision import inference
from tests.support.fake_cuda import simulated_gpu
from tests.support.moving_texture import make_moving_frames
from tests.support.small_metrics import RAFT
from tests.support.triton_interpreter import interpreted_kernels

triton = pytest.importorskip("triton")

MAX_SHARED_BYTES = {80: 163 * 1024, 90: 227 * 1024, 100: 227 * 1024}
COMPILATIONS = [(80, (2, 256)), (90, (32, 256)), (100, (64, 256)), (80, (32, 64)), (90, (2, 64)), (100, (2, 32))]
"""Compute capabilities, with numbers of outputs that select tiles."""


def create_flag():
    return torch.zeros(1, dtype=torch.int32)


@pytest.fixture
def long_tiles(monkeypatch):
    """Give each tile more pixels, because the interpreter's time grows with their number. Layer tests use real ones."""
    choose_tile = convolution.choose_tile
    monkeypatch.setattr(convolution, "choose_tile", lambda outputs: choose_tile(outputs)._replace(pixels=1024))
    monkeypatch.setattr(convolution, "SPLIT_PIXELS", 1024)


@pytest.mark.slow
@pytest.mark.parametrize("compilation", COMPILATIONS)
def test_the_kernels_compile_and_use_tensor_cores(compilation, monkeypatch, tmp_path):
    from triton.backends.compiler import GPUTarget

    capability, output_counts = compilation
    driver = SimpleNamespace(
        get_current_device=lambda: f"sm_{capability}",
        get_current_stream=lambda device: 0,
        get_current_target=lambda: GPUTarget("cuda", capability, 32),
    )
    monkeypatch.setattr(triton.runtime.driver, "_active", driver)
    monkeypatch.setenv("TRITON_CACHE_DIR", str(tmp_path))
    compiled, run = [], triton.JITFunction.run
    monkeypatch.setattr(
        triton.JITFunction, "run", lambda *args, **options: compiled.append(run(*args, **options | {"warmup": True}))
    )
    for outputs in output_counts:
        for channels, taps in ((3, 7), (64, 1), (64, 3)):
            layer = SplitConvolution(torch.ones(outputs, channels, taps, taps), None, 1, (3, 3), True, create_flag())
            layer(torch.ones(1, 8, 8, channels))
    features = torch.ones(1, 16, 16, 32)
    CorrelationPyramid(features, features, 4, 4, create_flag()).look_up(torch.ones(1, 16, 16, 2))
    assert {kernel.name for kernel in compiled} == {"split", "convolve", "repeat_after_overflow", "look_up"}
    for kernel in compiled:
        assert kernel.metadata.shared <= MAX_SHARED_BYTES[capability]
        assert ("mma" in kernel.asm["ptx"]) >= (kernel.name == "convolve")


def test_the_interpreter_notices_an_access_beyond_a_tensor():
    layer = SplitConvolution(torch.ones(4, 4, 1, 1), None, 1, (0, 0), False, create_flag())
    with interpreted_kernels(), pytest.raises(Exception, match="outside of its tensors"):
        layer(torch.ones(1, 3, 3, 4), out=torch.empty(1, 3, 3, 4)[:, :2])


@pytest.mark.slow
@pytest.mark.usefixtures("long_tiles")
def test_rafts_flow_through_the_kernels_equals_torchvisions(capsys):
    torch.manual_seed(0)
    model = build_raft(RAFT_MINI).eval()
    frames = torch.randint(0, 256, (2, 3, 64, 72), dtype=torch.uint8)
    with inference():
        expected = model(frames[:1] / 127.5 - 1, frames[1:] / 127.5 - 1, num_flow_updates=2)[-1]
    with interpreted_kernels() as launches:
        network = RaftNetwork(model, 2, backends.load_cuda_backend.__wrapped__())
        flow = network.flow(frames[:1], *network.encode(frames).split(1))
    assert (launches.count("look_up"), capsys.readouterr().err) == (3, "")
    torch.testing.assert_close(flow, expected, rtol=0, atol=1e-4)


@pytest.mark.skipif(not torch.cuda.is_available(), reason="no GPU on this machine")
@pytest.mark.slow
@pytest.mark.parametrize(("height", "width"), [(180, 320), (270, 480)], ids=["1440p", "4K"])
def test_correlations_beyond_32_bit_offsets(height, width):
    if torch.cuda.mem_get_info()[0] < 6 * (height * width) ** 2:
        pytest.skip("this GPU has too little free memory")
    first, second = torch.randn(2, 1, height, width, 32, device="cuda")
    rows, columns = (torch.arange(size, dtype=torch.float32, device="cuda") for size in (height, width))
    targets = torch.stack(torch.meshgrid(columns, rows, indexing="xy"), dim=2)[None]
    centers = CorrelationPyramid(first, second, 4, 4, create_flag().cuda()).look_up(targets)[..., 40]
    torch.testing.assert_close(centers, (first * second).sum(dim=3) / 32**0.5, rtol=0, atol=2e-5)


@pytest.mark.skipif(not torch.cuda.is_available(), reason="no GPU on this machine")
@pytest.mark.slow
@pytest.mark.parametrize("taps", [1, 3])
def test_convolutions_beyond_32_bit_offsets(taps):
    if torch.cuda.mem_get_info()[0] < 30e9:
        pytest.skip("this GPU has too little free memory")
    maps, weight = torch.randn(17, 1080, 1920, 64, device="cuda"), torch.randn(64, 64, taps, taps, device="cuda")
    layer = SplitConvolution(weight, None, 1, (taps // 2, taps // 2), False, create_flag().cuda())
    assert torch.equal(layer(maps)[-1:], layer(maps[-1:]))


@pytest.mark.slow
@pytest.mark.usefixtures("long_tiles")
def test_mawe_on_the_simulated_gpu_runs_through_the_kernels(monkeypatch, capsys):
    def score(device):
        metric = Mawe(flow="mini", flow_weights=RAFT, size=64, device=device)
        return score_frames(make_moving_frames(2, 80), 8, metrics=metric)["mawe"].value

    expected = score("cpu")
    monkeypatch.setattr("metrics.flow.raft_streaming.PAIRS_PER_BATCH", 1)
    monkeypatch.setattr(backends, "has_fast_tensor_cores", lambda device: True)
    monkeypatch.setattr(backends, "load_cuda_backend", backends.load_cuda_backend.__wrapped__)
    with simulated_gpu(), interpreted_kernels() as launches:
        assert score("cuda") == pytest.approx(expected, rel=1e-3)
    assert "look_up" in launches
    assert capsys.readouterr().err == ""
