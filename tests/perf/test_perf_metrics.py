"""Compare the speed of the metrics with plain reference loops in the same process.

The slow tier compares networks by FLOPs. Tests marked `by_hand` compare single-threaded CPU time.
"""

import itertools
import time

import numpy as np
import pytest
import torch
from torchvision.models.optical_flow import raft_large

from metrics.continuity.scuts import SceneCuts
from metrics.flow.raft_streaming import RaftFlow
from metrics.flow.resizing import resize_frames
from metrics.flow.warping import pair_numbers
from tests.parity.goldens import official_mawe
from tests.perf.arithmetic import count_flops

pytestmark = pytest.mark.slow


REQUIRED_SPEEDUP = {256: 1.3, 720: 2.0}


@pytest.fixture(autouse=True)
def one_thread():
    threads = torch.get_num_threads()
    torch.set_num_threads(1)
    yield
    torch.set_num_threads(threads)


@pytest.fixture(scope="module")
def model():
    """A seeded `raft_large`, scaled so that its flow stays within a few pixels, as after training."""
    torch.manual_seed(0)
    network = raft_large(weights=None).eval()
    with torch.no_grad():
        network.update_block.flow_head.conv2.weight.mul_(0.2)
    return network


def make_pan(num_frames, side):
    generator = torch.Generator().manual_seed(0)
    coarse = torch.rand(1, 3, 40, 40, generator=generator)
    fine = (
        torch.nn.functional.interpolate(coarse, size=side + 2 * num_frames, mode="bicubic")
        .clamp(0, 1)
        .mul(255)
        .byte()[0]
    )
    return torch.stack([fine[:, i : i + side, 2 * i : 2 * i + side] for i in range(num_frames)])


def reference_flow(model, frames):
    """Estimate flow as the official script does: one pair per call, keeping the last of twelve updates."""
    images = (frames.float() / 255 - 0.5) / 0.5
    with torch.no_grad():
        return torch.cat([model(a[None], b[None])[-1] for a, b in itertools.pairwise(images)])


def streaming_flow(estimator, frames):
    stream = estimator.stream()
    return torch.cat([pairs.flow for pairs in [*stream.push(frames), *stream.flush()]])


def compute_mawe(frames, flow):
    numbers = pair_numbers(frames[:-1], frames[1:], flow)
    return official_mawe(numbers.warp_error.cpu().numpy(), numbers.motion.cpu().numpy())


def test_streaming_raft_gives_the_same_flow_with_fewer_flops(model):
    """Count the FLOPs of a single pair in the middle of a video."""
    frames = make_pan(3, 256)
    stream = RaftFlow(model).stream()
    assert len(list(stream.push(frames[:2]))) == 1
    ours, reference_results = [], []
    our_flops = count_flops(lambda: ours.extend(stream.push(frames[2:])))
    reference_flops = count_flops(lambda: reference_results.append(reference_flow(model, frames[1:])))
    flow, reference = ours[0].flow, reference_results[0]
    assert (flow - reference).abs().max() <= 1e-4
    # Halfway between two pixels, the CPU's rounding decides the target, and one such pixel changes MAWE by 5e-5.
    is_tie = (reference % 1 - 0.5).abs() <= 1e-4
    assert is_tie.float().mean() < 1e-3
    flow = torch.where(is_tie, reference, flow)
    assert compute_mawe(frames[1:], flow) == pytest.approx(compute_mawe(frames[1:], reference), rel=1e-5)
    assert reference_flops / our_flops >= 1.4


@pytest.mark.by_hand
@pytest.mark.parametrize(("side", "pairs"), [(256, 4), (720, 3)])
def test_streaming_raft_gives_the_same_flow_faster(benchmark, model, side, pairs):
    """Time both implementations alternately on single pairs, and compare their best times."""
    frames = make_pan(pairs + 1, side)
    stream = RaftFlow(model).stream()
    flows, reference = [pair.flow for pair in stream.push(frames[:2])], [reference_flow(model, frames[:2])]
    seconds, reference_seconds = [], []
    for i in range(1, pairs):
        begin = time.process_time()
        reference.append(reference_flow(model, frames[i : i + 2]))
        middle = time.process_time()
        flows += [pair.flow for pair in stream.push(frames[i + 1 : i + 2])]
        reference_seconds.append(middle - begin)
        seconds.append(time.process_time() - middle)
    ours, reference_results = torch.cat(flows), torch.cat(reference)
    speedup = min(reference_seconds) / min(seconds)
    benchmark.extra_info |= {
        "speedup": speedup,
        "largest_flow": float(reference_results.abs().max()),
        "flow_difference": float((ours - reference_results).abs().max()),
    }
    benchmark.pedantic(lambda: list(stream.push(frames[:1])), rounds=1)
    assert (ours - reference_results).abs().max() <= 1e-4
    assert compute_mawe(frames, ours) == pytest.approx(compute_mawe(frames, reference_results), rel=1e-5)
    assert speedup >= REQUIRED_SPEEDUP[side], (reference_seconds, seconds)


@pytest.mark.by_hand
@pytest.mark.benchmark(group="flow of one frame pair at 720 x 720", timer=time.process_time)
@pytest.mark.parametrize("program", ["ours", "torchvision loop"])
def test_flow_of_one_pair(benchmark, model, program):
    """List both programs in one table. Each round gets a new pair, because a repeated pair would reuse its flow."""
    frames = make_pan(4, 720)
    pairs = (frames[i : i + 2] for i in range(3))
    stream = RaftFlow(model).stream()
    assert not list(stream.push(frames[:1]))
    programs = {
        "ours": lambda: next(stream.push(next(pairs)[1:])).flow,
        "torchvision loop": lambda: reference_flow(model, next(pairs)),
    }
    assert benchmark.pedantic(programs[program], rounds=2, warmup_rounds=1).shape == (1, 2, 720, 720)


@pytest.mark.skipif(not torch.cuda.is_available(), reason="no GPU on this machine")
@pytest.mark.parametrize("batch", [1, 4, 8])
def test_streaming_raft_on_a_gpu(benchmark, model, batch, monkeypatch):
    monkeypatch.setattr("metrics.flow.raft_streaming._pairs_per_batch", lambda frames: batch)
    frames = make_pan(17, 720).cuda()
    estimator = RaftFlow(model, device="cuda")
    with torch.backends.cudnn.flags(enabled=True, benchmark=False, deterministic=True, allow_tf32=False):
        reference = reference_flow(model, frames)
    ours = streaming_flow(estimator, frames)

    def timed():
        streaming_flow(estimator, frames)
        torch.cuda.synchronize()

    benchmark.pedantic(timed, rounds=3, warmup_rounds=1)
    if benchmark.enabled:
        benchmark.extra_info["ms_per_pair"] = 1e3 * benchmark.stats.stats.min / 16
    benchmark.extra_info["flow_difference"] = float((ours - reference).abs().max())
    model.cpu()
    assert (ours - reference).abs().max() <= 1e-3
    assert compute_mawe(frames, ours) == pytest.approx(compute_mawe(frames, reference), rel=1e-4)


@pytest.mark.by_hand  # throughput depends on the CPU
def test_scuts_throughput(benchmark):
    frames = make_pan(40, 720).permute(0, 2, 3, 1).numpy().copy()

    def detect():
        accumulator = SceneCuts().begin("", 8.0)
        begin = time.process_time()
        accumulator.update(frames)
        return len(frames) / (time.process_time() - begin)

    rates = [detect() for _ in range(3)]
    benchmark.extra_info["frames_per_second_and_core"] = max(rates)
    benchmark.pedantic(detect, rounds=1)
    assert max(rates) >= 350, rates


@pytest.mark.by_hand  # the time depends on the CPU
def test_warping_is_fast(benchmark):
    frames = resize_frames(np.random.default_rng(0).integers(0, 256, (2, 720, 720, 3), dtype=np.uint8), 720)
    flow = 3 * torch.randn(1, 2, 720, 720, generator=torch.Generator().manual_seed(0))
    seconds = []
    for _ in range(4):
        begin = time.process_time()
        pair_numbers(frames[:1], frames[1:], flow)
        seconds.append(time.process_time() - begin)
    benchmark.pedantic(pair_numbers, args=(frames[:1], frames[1:], flow), rounds=1)
    assert min(seconds) < 0.15, seconds
