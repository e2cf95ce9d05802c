"""What only a real GPU can tell: how fast MAWE is beside the released script, and what offloading leaves in memory."""

from __future__ import annotations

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

pytestmark = pytest.mark.skipif(not torch.cuda.is_available(), reason="no GPU on this machine")

DEVICE, SIDE, NUM_FRAMES, SPEEDUP = "cuda", 720, 49, 8


def make_moving_texture() -> Frames:
    """Returns frames of 720 x 1280 whose picture moves two pixels right and one down."""
    coarse = np.random.default_rng(0).integers(0, 256, (100, 180, 3), np.uint8).repeat(8, 0).repeat(8, 1)
    return np.stack([coarse[i : i + 720, 2 * i : 2 * i + 1280] for i in range(NUM_FRAMES)])


def compute_official_mawe(network: torch.nn.Module, frames: Frames) -> float | None:
    """Returns the MAWE as the released script computes it: pair by pair, warped on the CPU.

    Source: StreamingT2V, `mawe.py:25-95`.
    """
    size = {"size": (SIDE, SIDE), "mode": "bilinear", "antialias": False}
    pictures = [torch.from_numpy(frame).to(DEVICE).permute(2, 0, 1)[None].float() for frame in frames]
    pictures = [torch.nn.functional.interpolate(picture, **size).round() for picture in pictures]
    errors, motions = [], []
    row, column = np.mgrid[0:SIDE, 0:SIDE]
    for left, right in itertools.pairwise(pictures):
        with torch.no_grad():
            flow = network(left / 127.5 - 1, right / 127.5 - 1)[-1][0].cpu().numpy()
        before, after = (picture[0].permute(1, 2, 0).cpu().numpy() for picture in (left, right))
        x, y = np.rint(column + flow[0]).astype(int), np.rint(row + flow[1]).astype(int)
        inside = (x >= 0) & (x < SIDE) & (y >= 0) & (y < SIDE)
        warped, known = np.zeros_like(before), np.zeros((SIDE, SIDE), bool)
        warped[y[inside], x[inside]] = before[inside]
        known[y[inside], x[inside]] = True
        errors.append(np.mean((after[known] - warped[known]) ** 2))
        motions.append(np.mean(np.hypot(*flow)))
    return official_mawe(np.array(errors), np.array(motions))


def test_mawe_is_that_of_the_released_script_and_faster() -> None:
    torch.manual_seed(0)
    network = raft_large(weights=None).eval()
    with torch.no_grad():
        network.update_block.flow_head.conv2.weight.mul_(0.2)  # a flow of a few pixels, as a trained one's
    flow, frames = RaftFlow(network, device=DEVICE), make_moving_texture()

    def ours(frames: Frames) -> float | None:
        running = FlowStatisticsPass(flow, SIDE)
        running.update(frames)
        found = running.arrays()
        return official_mawe(found["warp_error"], found["motion"])

    def seconds(run: Callable[[Frames], float | None]) -> float:
        run(255 - frames)  # the first call chooses kernels, and the flow of known frames is kept
        begin = time.perf_counter()
        run(frames)
        return time.perf_counter() - begin

    fast, slow = seconds(ours), seconds(partial(compute_official_mawe, network))
    print(f"MAWE: {fast:.2f} s, the released script {slow:.2f} s, {slow / fast:.1f} times as long")
    assert slow / fast >= SPEEDUP
    with full_float32():  # the script leaves it to torch, which rounds the factors of convolutions to TF32
        assert ours(frames) == pytest.approx(compute_official_mawe(network, frames), rel=1e-3)


def test_offloading_leaves_less_on_the_gpu() -> None:
    own = load_profile("mini").methods["i2vgen_xl"] | {"num_inference_steps": 2, "device": DEVICE, "dtype": "bfloat16"}
    start = sample_first_chunk(load_profile("mini").video)
    left = {}
    for offload in ("none", "model", "sequential"):
        before = torch.cuda.memory_allocated()
        method = I2vgenXl(**own, offload=offload)
        assert list(method.generate(Request("a red circle", 0, 20, 64, 64, 10.0), start))
        left[offload] = torch.cuda.memory_allocated() - before
        del method
        gc.collect()  # networks hold reference cycles
    assert max(left["model"], left["sequential"]) < left["none"] / 2, left
