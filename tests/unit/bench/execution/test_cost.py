import importlib
import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from types import SimpleNamespace

import numpy as np
import pytest
import torch
from torch import nn
from torch.utils.flop_counter import FlopCounterMode

from bench._system.flop_counter import count_flops
from bench._system.garbage_collection import keep_freed_memory
from bench.config.provenance import collect_provenance
from bench.execution.cost import CostMeter, MemoryTracker
from bench.execution.executors.processes import ALLOCATOR_VARIABLES
from bench.execution.methods import LoadedMethod
from generators.load_times import loading_weights
from generators.pipelines import quiet_libraries


@contextmanager
def making(meter: CostMeter, num_frames: int) -> Iterator[None]:
    """Return a context manager for a step that generates a chunk with the given number of frames."""
    with meter.step():
        yield
    meter.add(np.zeros((num_frames, 1, 1, 3), np.uint8))


def counted(run: Callable[[], object]) -> int:
    with torch.no_grad(), count_flops() as counter:
        run()
    return counter.total


def test_operations_of_other_shapes_are_counted_like_torch_does() -> None:
    layers = nn.ModuleList([nn.Conv2d(3, 8, 3, padding=1), nn.Conv2d(3, 8, 3, stride=2), nn.Linear(16, 4)])

    def run() -> None:
        for size in (16, 16, 32):
            image = torch.ones(2, 3, size, 16)
            _ = layers[0](image), layers[1](image), layers[2](image)

    with torch.no_grad(), FlopCounterMode(display=False) as reference:
        run()
    assert counted(run) == reference.get_total_flops() > 0


def test_fused_attention_is_counted() -> None:
    query = torch.randn(1, 4, 64, 16)
    flops = counted(lambda: nn.functional.scaled_dot_product_attention(query, query, query))
    assert flops == pytest.approx(2 * 2 * 4 * 64 * 64 * 16)


@pytest.mark.parametrize("train", [True, False])
def test_the_fast_path_of_attention_layers_is_counted(train: bool) -> None:
    layer = nn.MultiheadAttention(64, 4, batch_first=True).train(train)
    tokens = torch.randn(2, 32, 64)
    flops = counted(lambda: layer(tokens, tokens, tokens, need_weights=False))
    assert flops == pytest.approx(2 * 2 * 32 * 64 * 64 * 4 + 2 * 2 * 2 * 32 * 32 * 64)


@pytest.mark.parametrize("mode", [torch.no_grad, torch.inference_mode])
def test_counting_does_not_change_the_output(mode: type[torch.no_grad | torch.inference_mode]) -> None:
    torch.manual_seed(0)
    layers = nn.Conv2d(3, 8, 3), nn.BatchNorm2d(8), nn.SiLU(), nn.Upsample(scale_factor=2, mode="bilinear")
    network = nn.Sequential(*layers, nn.GroupNorm(2, 8), nn.Conv2d(8, 3, 3)).eval()
    layers[1].running_var.uniform_(0.5, 2.0)
    layer = nn.MultiheadAttention(64, 4, batch_first=True).eval()
    image, tokens = torch.randn(2, 3, 33, 33), torch.randn(2, 32, 64)
    with mode():
        alone = network(image), layer(tokens, tokens, tokens)[0]
        with count_flops() as counter:
            watched = network(image), layer(tokens, tokens, tokens)[0]
    assert all(torch.equal(a, b) for a, b in zip(alone, watched, strict=True))
    assert counter.total > 0


def test_counting_does_not_intercept_other_operations() -> None:
    tokens, seen = torch.ones(4, 4), []
    with torch.no_grad(), count_flops() as counter:
        sys.setprofile(lambda frame, event, _: seen.append(frame.f_code.co_name) if event == "call" else None)
        for _ in range(100):
            tokens = tokens.view(2, 8).add(1).view(4, 4)
        sys.setprofile(None)
        _ = tokens @ tokens
    assert (seen, counter.total) == ([], 2 * 4 * 4 * 4)


def test_time_per_frame_leaves_out_the_first_chunk(monkeypatch: pytest.MonkeyPatch) -> None:
    now = [100.0]
    monkeypatch.setattr("bench.execution.cost.time", SimpleNamespace(perf_counter=lambda: now[0]))
    meter = CostMeter()
    for seconds in (8.0, 1.0, 2.0):
        with making(meter, 2):
            now[0] += seconds
        now[0] += 64.0  # time between chunks is not attributed to the method
    with meter.step():
        now[0] += 16.0  # the method is asked for another chunk and has none
    cost = meter.finish(metric_seconds=3.0)
    assert (cost["seconds_to_first_chunk"], cost["seconds_per_frame"], cost["generation_seconds"]) == (8.0, 0.75, 11.0)
    assert (cost["metric_seconds"], cost["cold"], cost["peak_gpu_mb"]) == (3.0, 1.0, None)
    assert cost["peak_rss_mb"] is not None
    assert cost["gflops_per_frame"] is None


@pytest.mark.parametrize("tried", [False, True])
def test_loading_time_is_attributed_once_to_the_video_that_caused_it(
    tried: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    now = [100.0]
    clock = SimpleNamespace(perf_counter=lambda: now[0])
    monkeypatch.setattr("bench.execution.cost.time", clock)
    monkeypatch.setattr("generators.load_times.time", clock)

    @loading_weights()
    def load(parts: int) -> None:
        now[0] += 4.0
        if parts:
            load(parts - 1)

    meter = CostMeter()
    if tried:
        with making(meter, 2):
            load(parts=1)
        meter.begin()
    for _ in range(2):
        with making(meter, 2):
            load(parts=0)
            now[0] += 1.0
    load(parts=0)  # loaded outside the method
    cost = meter.finish(metric_seconds=0.0)
    assert (cost["loading_seconds"], cost["generation_seconds"]) == (16.0 if tried else 8.0, 2.0)
    meter.begin()
    with making(meter, 2):
        pass
    later = meter.finish(0.0)
    assert (cost["cold"], later["cold"], later["loading_seconds"]) == (float(not tried), 0.0, None)


def test_video_that_loads_nothing_has_no_loading_time() -> None:
    with quiet_libraries():  # imports diffusers on first use
        pass
    meter = CostMeter()
    with making(meter, 2), quiet_libraries():
        pass
    assert meter.finish(0.0)["loading_seconds"] is None


def test_only_the_first_chunk_is_counted_though_an_inference_mode_outlives_it() -> None:
    def steps() -> Iterator[torch.Tensor]:
        with torch.inference_mode():
            yield torch.ones(2, 3) @ torch.ones(3, 5)
            yield torch.ones(4, 4) @ torch.ones(4, 4)
        yield torch.ones(4, 4) @ torch.ones(4, 4)

    made = steps()
    meter = CostMeter()
    meter.begin(counts=True)
    for length in (2, 8, 8):
        with making(meter, length):
            next(made)
    assert meter.finish(0.0)["gflops_per_frame"] == 2 * 2 * 3 * 5 / 2 / 1e9
    assert torch.ones(2, 2).sum() == 4


@pytest.mark.slow
def test_peak_memory_covers_only_the_steps_of_the_method() -> None:
    """Run in a fresh process, because the OS reclaims idle pages from one that holds memory of earlier tests."""
    program = """
import numpy as np
from bench.execution.cost import CostMeter

meter, held = CostMeter(), []
with meter.step():
    held.append(np.ones(12_000_000))  # 96 MB
held.append(np.ones(50_000_000))  # of a metric
with meter.step():
    held.append(np.ones(6_000_000))
first = meter.finish(0.0)
meter.begin()
with meter.step():
    held.clear()
print(first["peak_rss_mb"], meter.finish(0.0)["peak_rss_mb"])
"""
    result = subprocess.run([sys.executable, "-c", program], check=True, capture_output=True, text=True)
    first, later = map(float, result.stdout.split())
    assert 140 < first < 250
    assert 140 < later < 250


@pytest.mark.slow
def test_worker_reuses_freed_memory() -> None:
    program = """
import resource, numpy as np
from bench._system.garbage_collection import keep_freed_memory
keep_freed_memory()
np.ones(2**24)
before = resource.getrusage(resource.RUSAGE_SELF).ru_minflt
for _ in range(5):
    np.ones(2**24)
print(resource.getrusage(resource.RUSAGE_SELF).ru_minflt - before)
"""
    environment = {**os.environ, **ALLOCATOR_VARIABLES}
    faults = subprocess.run(
        [sys.executable, "-c", program], check=True, capture_output=True, text=True, env=environment
    )
    assert int(faults.stdout) < 1000, "pages of 5 x 128 MB were mapped anew"


@pytest.mark.parametrize(
    ("mmap_limit", "expected"),
    [(2**40, {-3: 2**30, -1: 2**30}), (2**25, {-3: 2**25, -1: 2**30}), (2**19, {})],
    ids=["glibc 2.35", "glibc 2.34", "32 bits"],
)
def test_trim_threshold_is_set_only_with_an_accepted_mapping_threshold(
    monkeypatch: pytest.MonkeyPatch, mmap_limit: int, expected: dict[int, int]
) -> None:
    accepted = {}

    def mallopt(parameter: int, value: int) -> int:
        if parameter == -3 and value > mmap_limit:
            return 0
        accepted[parameter] = value
        return 1

    monkeypatch.setattr("sys.platform", "linux")
    monkeypatch.setattr("ctypes.CDLL", lambda _: SimpleNamespace(mallopt=mallopt))
    keep_freed_memory()
    assert accepted == expected


def test_compiled_methods_are_not_counted() -> None:
    for compiled in (False, True):
        method = LoadedMethod("mine", object, {"device": "cpu", "compile": compiled})
        assert method.meter(counts=True).counting is not compiled


def test_gpu_memory_excludes_metric_networks(monkeypatch: pytest.MonkeyPatch) -> None:
    allocated = [1000]  # bytes allocated by the metrics of earlier videos
    initialized: list[bool] = []

    def stats(device: int) -> dict[str, dict[str, dict[str, int]]]:
        assert device == 1, "another GPU than the method's"
        return {"allocated_bytes": {"all": {"current": allocated[0], "peak": allocated[0] + 50}}}

    def reset(device: int) -> None:
        if not initialized:
            raise RuntimeError(f"Invalid device argument {device}: did you call init?")

    # torch calls this CUDA function, which rejects the index of a GPU that has not been used yet.
    monkeypatch.setattr(torch.cuda, "_lazy_init", lambda: initialized.append(True))
    monkeypatch.setattr(torch.cuda.memory, "is_initialized", lambda: bool(initialized))
    monkeypatch.setattr(torch._C, "_cuda_memoryStats", stats, raising=False)
    monkeypatch.setattr(torch._C, "_cuda_resetPeakMemoryStats", reset, raising=False)
    monkeypatch.setattr(torch.cuda, "is_available", lambda: True)
    footprint = MemoryTracker("cuda:1")
    for own, of_metrics in ((300, 2000), (20, 0)):
        with footprint.step():
            allocated[0] += own
        allocated[0] += of_metrics
    assert footprint.gpu is not None
    assert footprint.gpu.peak == 300 + 20 + 50


def test_memory_is_measured_on_the_gpu_of_the_method(monkeypatch: pytest.MonkeyPatch) -> None:
    watched: list[str] = []
    monkeypatch.setattr("bench.execution.cost.MemoryTracker", watched.append)
    for settings in ({"device": "cuda:1"}, {}):
        LoadedMethod("mine", object, settings).meter()
    assert watched == ["cuda:1", ""]


def test_memory_of_an_external_program_is_unknown() -> None:
    busy = [sys.executable, "-c", "sum(range(10**7))"]
    meter = CostMeter()
    meter.begin(counts=True)
    with making(meter, 1):
        subprocess.run(busy, check=True)
    cost = meter.finish(0.0)
    assert (cost["peak_rss_mb"], cost["gflops_per_frame"]) == (None, None)
    assert cost["seconds_per_frame"] is not None


def test_provenance_records_versions() -> None:
    facts = collect_provenance()
    assert (
        facts["packages"]["torch"] == torch.__version__.split("+")[0] or facts["packages"]["torch"] == torch.__version__
    )
    assert facts["packages"]["numpy"]


@pytest.mark.slow
def test_operations_outside_of_aten_are_counted_too() -> None:
    """Run in a fresh process, because the counter reads torch's formulas only once."""
    program = """
import torch
from torch.utils.flop_counter import register_flop_formula
from bench._system.flop_counter import count_flops

torch.library.define("plugin::double", "(Tensor x) -> Tensor")
torch.library.impl("plugin::double", "cpu", lambda x: 2 * x)
register_flop_formula(torch.ops.plugin.double)(lambda shape, out_shape: shape.numel())
with count_flops() as count:
    torch.ops.plugin.double(torch.ones(2, 3) @ torch.ones(3, 5))
print(count.total, count.error)
"""
    result = subprocess.run([sys.executable, "-c", program], check=True, capture_output=True, text=True)
    assert result.stdout.split() == [str(60 + 10)]


def fail(*args: object, **kwargs: object) -> None:
    raise AttributeError("changed in this torch")


@pytest.mark.parametrize(
    "broken",
    [
        "torch._C._dispatch_tls_set_dispatch_key_included",
        "bench._system.flop_counter._register_kernels",
        "bench._system.flop_counter._shape",
    ],
)
def test_a_broken_flop_counter_loses_only_the_flop_figure(
    broken: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    meter = CostMeter()
    meter.begin(counts=True)
    with monkeypatch.context() as patch:
        patch.setattr(broken, fail)
        with meter.step():
            product = torch.ones(2, 3) @ torch.ones(3, 5)
    meter.add(np.zeros((8, 4, 4, 3), np.uint8))
    cost = meter.finish(0.0)

    assert torch.equal(product, torch.full((2, 5), 3.0))
    assert cost["gflops_per_frame"] is None
    assert cost["generation_seconds"]
    assert "FLOPs are not reported" in capsys.readouterr().err
    with count_flops() as count:
        torch.ones(2, 3) @ torch.ones(3, 5)
    assert (count.total, count.error) == (60, "")


def test_importing_a_shared_library_costs_neither_time_nor_memory(tmp_path, monkeypatch) -> None:
    machine = SimpleNamespace(seconds=0.0, megabytes=0)
    for name in ("shared_part", "shared_library", "own_module"):
        nested = "import shared_part\n" if name == "shared_library" else ""
        code = f"{nested}import fake_machine\nfake_machine.seconds += 4\nfake_machine.megabytes += 100"
        (tmp_path / f"{name}.py").write_text(code)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setitem(sys.modules, "fake_machine", machine)
    clock = SimpleNamespace(perf_counter=lambda: machine.seconds)
    monkeypatch.setattr("bench.execution.cost.time", clock)
    monkeypatch.setattr("generators.load_times.time", clock)
    monkeypatch.setattr("bench.execution.cost.SHARED_LIBRARIES", {"shared_library", "shared_part"})
    monkeypatch.setattr(MemoryTracker, "_resident", lambda self: machine.megabytes * 10**6)

    meter = CostMeter()
    with making(meter, 2):
        machine.megabytes += 1
        with loading_weights():
            for name in ("shared_library", "own_module"):
                importlib.import_module(name)
        machine.seconds += 1
    for name in ("shared_part", "shared_library", "own_module"):
        del sys.modules[name]
    cost = meter.finish()
    assert (cost["generation_seconds"], cost["loading_seconds"], cost["library_import_seconds"]) == (1, 4, 8)
    assert cost["peak_rss_mb"] == 101


def test_looking_for_the_gpu_costs_a_method_no_memory(monkeypatch: pytest.MonkeyPatch) -> None:
    machine = SimpleNamespace(megabytes=107)

    def import_torch(device: str) -> bool:
        machine.megabytes += 500
        return False

    monkeypatch.setattr("bench.execution.cost.is_available_gpu", import_torch)
    monkeypatch.setattr(MemoryTracker, "_resident", lambda self: machine.megabytes * 10**6)
    meter = CostMeter("cuda", empty_bytes=100 * 10**6)
    with making(meter, 2):
        machine.megabytes += 1
    assert meter.finish()["peak_rss_mb"] == 8


def test_peak_memory_does_not_grow_if_methods_take_turns(monkeypatch: pytest.MonkeyPatch) -> None:
    heap = SimpleNamespace(free=0)

    def trim() -> None:
        heap.free = 0

    monkeypatch.setattr("bench.execution.cost.trim_heap", trim)
    monkeypatch.setattr(MemoryTracker, "_resident", lambda self: heap.free)
    meter, peaks = CostMeter(), []
    for left_by_others in (0, 0, 30_000_000):
        heap.free = left_by_others
        meter.begin()
        with making(meter, 2):
            heap.free = max(heap.free, 50_000_000)  # The allocator reuses free memory, and keeps it afterwards.
        peaks.append(meter.finish()["peak_rss_mb"])
    assert peaks == [50, 50, 50]
