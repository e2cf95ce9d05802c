"""Measurements that need a real GPU: MAWE's speed relative to the official script, and memory use with offloading."""

import gc
import itertools
import time
from collections.abc import Callable
from functools import partial

import numpy as np
import pytest
import torch
from torchvision.models.optical_flow import raft_large

from baselines.i2vgen_xl.method import I2vgenXl
from bench.config.profile import load_profile
from bench.execution.check import sample_first_chunk
from generators.api import Frames, Request
from metrics.features.flow_statistics import FlowStatisticsPass
from metrics.flow.raft_streaming import RaftFlow
from metrics.runtime.precision import full_float32
from tests.parity.goldens import official_mawe

pytestmark = [pytest.mark.skipif(not torch.cuda.is_available(), reason="no GPU on this machine"), pytest.mark.slow]

DEVICE = "cuda"
SIDE = 720
NUM_FRAMES = 49


def make_moving_texture() -> Frames:
    """Return 720 x 1280 frames of a texture that shifts by two pixels horizontally and one vertically per frame."""
    coarse = np.random.default_rng(0).integers(0, 256, (100, 180, 3), np.uint8).repeat(8, 0).repeat(8, 1)
    return np.stack([coarse[i : i + 720, 2 * i : 2 * i + 1280] for i in range(NUM_FRAMES)])


def compute_official_mawe(network: torch.nn.Module, frames: Frames) -> float | None:
    """Compute MAWE as the official script does: one pair at a time, with warping on the CPU.

    Source: StreamingT2V, `mawe.py:25-95`.
    """
    size = {"size": (SIDE, SIDE), "mode": "bilinear", "antialias": False}
    images = [torch.from_numpy(frame).to(DEVICE).permute(2, 0, 1)[None].float() for frame in frames]
    images = [torch.nn.functional.interpolate(image, **size).round() for image in images]
    errors, motions = [], []
    row, column = np.mgrid[0:SIDE, 0:SIDE]
    for left, right in itertools.pairwise(images):
        with torch.no_grad():
            flow = network(left / 127.5 - 1, right / 127.5 - 1)[-1][0].cpu().numpy()
        before, after = (image[0].permute(1, 2, 0).cpu().numpy() for image in (left, right))
        x, y = np.rint(column + flow[0]).astype(int), np.rint(row + flow[1]).astype(int)
        inside = (x >= 0) & (x < SIDE) & (y >= 0) & (y < SIDE)
        warped, known = np.zeros_like(before), np.zeros((SIDE, SIDE), bool)
        warped[y[inside], x[inside]] = before[inside]
        known[y[inside], x[inside]] = True
        errors.append(np.mean((after[known] - warped[known]) ** 2))
        motions.append(np.mean(np.hypot(*flow)))
    return official_mawe(np.array(errors), np.array(motions))


def test_mawe_matches_the_official_script() -> None:
    torch.manual_seed(0)
    network = raft_large(weights=None).eval()
    with torch.no_grad():
        network.update_block.flow_head.conv2.weight.mul_(0.2)  # limits the flow to a few pixels, as after training
    flow, frames = RaftFlow(network, device=DEVICE), make_moving_texture()

    def ours(frames: Frames) -> float | None:
        accumulator = FlowStatisticsPass(flow, SIDE)
        accumulator.update(frames)
        arrays = accumulator.arrays()
        return official_mawe(arrays["warp_error"], arrays["motion"])

    def seconds(run: Callable[[Frames], float | None]) -> float:
        run(255 - frames)  # warm up on other frames, because the flow of repeated frames is cached
        begin = time.perf_counter()
        run(frames)
        return time.perf_counter() - begin

    fast, slow = seconds(ours), seconds(partial(compute_official_mawe, network))
    print(f"MAWE: {fast:.2f} s, the official script {slow:.2f} s, {slow / fast:.1f} times as long")
    with full_float32():  # the official script keeps PyTorch's default, which runs convolutions in TF32
        assert ours(frames) == pytest.approx(compute_official_mawe(network, frames), rel=1e-3)


def test_offloading_reduces_gpu_memory() -> None:
    settings = load_profile("mini").methods["i2vgen_xl"] | {
        "num_inference_steps": 2,
        "device": DEVICE,
        "dtype": "bfloat16",
    }
    start = sample_first_chunk(load_profile("mini").video)
    left = {}
    for offload in ("none", "model", "sequential"):
        before = torch.cuda.memory_allocated()
        method = I2vgenXl(**settings, offload=offload)
        assert list(method.generate(Request("a red circle", 0, 20, 64, 64, 10.0), start))
        left[offload] = torch.cuda.memory_allocated() - before
        del method
        gc.collect()  # networks hold reference cycles
    assert max(left["model"], left["sequential"]) < left["none"] / 2, left
