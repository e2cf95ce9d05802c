"""Metrics whose values depend on their batch are found, and correct metrics are not."""

import numpy as np
import pytest

from metrics import PerFrame, PerPair, metric
from metrics.batch_dependence import describe_batch_dependence
from metrics.per_frame import PerFrameAccumulator

declare = metric(name="m", title="M", unit="u", better="lower", version="1")


def describe(instance):
    time, row, column, channel = np.ogrid[:32, :16, :16, :3]
    frames = (127.5 + 127.5 * np.sin(0.3 * time + 0.4 * column + 0.2 * row + channel)).astype(np.uint8)
    return describe_batch_dependence(instance, frames, "a fox", 8.0)


def build(base, function):
    return declare(type("Candidate", (base,), {"measure": staticmethod(function)}))()


def gray(frames):
    return frames.mean(axis=(1, 2, 3))


def change(frames):
    return gray(np.abs(np.diff(frames.astype(float), axis=0)))


def quantize(frames):
    """Round to 8 bits with one scale for the whole batch, as dynamic quantization does."""
    step = frames.max() / 127
    return np.round(frames / step) * step


def run_bfloat16_network(frames):
    torch = pytest.importorskip("torch")
    weights = torch.randn(frames[0].size, generator=torch.Generator().manual_seed(0)).bfloat16()
    return (torch.from_numpy(frames).flatten(1).bfloat16() @ weights).float().numpy()


DEPENDENT = {
    "NaN for the first frame": lambda frames: np.r_[np.nan, change(frames)],
    "zero for the first frame": lambda frames: np.r_[0, change(frames)],
    "zero for the last frame": lambda frames: np.r_[change(frames), 0],
    "change over four frames": lambda frames: np.repeat(np.r_[0, change(frames[::4])], 4),
    "similarity near one": lambda frames: np.r_[1, 1 - change(frames) / 10_000],
    "cuts": lambda frames: np.r_[False, change(frames) > 30],
    "undefined for noise": lambda frames: np.r_[np.nan, np.where(change(frames) < 20, change(frames), np.nan)],
    "wraps around": lambda frames: gray(np.abs(frames.astype(float) - np.roll(frames, 1, axis=0))),
    "distance from the first frame": lambda frames: gray(np.abs(frames.astype(float) - frames[0])),
    "distance from the mean": lambda frames: gray(frames) - frames.mean(),
    "scaled by the maximum": lambda frames: gray(frames) / frames.max(),
    "one value for the batch": lambda frames: np.full(len(frames), gray(frames).std()),
}

INDEPENDENT = {
    "mean": gray,
    "constant": lambda frames: np.ones(len(frames)),
    "some NaNs": lambda frames: np.where(gray(frames) > 100, gray(frames), np.nan),
    "only NaNs": lambda frames: np.full(len(frames), np.nan),
    "infinite": lambda frames: np.where(gray(frames) > 100, np.inf, 1),
    "every fourth frame": lambda frames: np.where(np.arange(len(frames)) % 4, np.nan, gray(frames)),
    "every fourth frame, repeated": lambda frames: np.repeat(gray(frames[::4]), 4)[: len(frames)],
    "every 16th frame, repeated": lambda frames: np.repeat(gray(frames[::16]), 16)[: len(frames)],
    "rounding by batch size": lambda frames: 1 + 1e-3 * len(frames) + 1e-6 * gray(frames),
    "dynamic quantization": lambda frames: gray(quantize(frames)),
    "writes into its input": lambda frames: gray(np.floor_divide(frames, 2, out=frames)),
    "bfloat16": pytest.param(run_bfloat16_network, marks=pytest.mark.slow),
}


@pytest.mark.parametrize("function", DEPENDENT.values(), ids=DEPENDENT)
def test_dependence_on_other_frames_is_found(function):
    problem = describe(build(PerFrame, function))
    assert "`metrics.PerPair`" in problem
    assert "`begin`" in problem


@pytest.mark.parametrize("function", INDEPENDENT.values(), ids=INDEPENDENT)
def test_independent_values_pass(function):
    assert describe(build(PerFrame, function)) == ""


def test_metric_that_carries_a_frame_between_batches_passes():
    @declare
    class Carrying(PerFrame):
        def begin(self, prompt, fps):
            self.last = None
            return super().begin(prompt, fps)

        def measure(self, frames):
            before = frames[:1] if self.last is None else self.last
            self.last = frames[-1:]
            return change(np.concatenate([before, frames]))

    assert describe(Carrying()) == ""


def test_metric_that_keeps_its_state_gets_no_larger_batch_than_in_scoring():
    sizes = set()

    class Change(PerFrame):
        def begin(self, prompt, fps):
            self.last = 0.0
            return super().begin(prompt, fps)

        def measure(self, frames):
            sizes.add(len(frames))
            means = frames.mean(axis=(1, 2, 3))
            changes, self.last = np.diff(means, prepend=self.last), means[-1]
            return changes

    frames = np.random.default_rng(0).integers(0, 256, (32, 8, 8, 3), np.uint8)
    assert describe_batch_dependence(Change(), frames, "", 8.0) == ""
    assert sizes == {8, 16}


def test_pair_metric_may_use_only_its_own_pair():
    def velocity(previous, current):
        return gray(current) - gray(previous)

    def acceleration(previous, current):
        return np.r_[np.nan, np.diff(velocity(previous, current))]

    assert describe(build(PerPair, velocity)) == ""
    assert "depends on other pairs" in describe(build(PerPair, acceleration))


def test_accumulator_that_skips_frames_passes():
    class Sampling(PerFrameAccumulator):
        def update(self, frames):
            super().update(frames[::2])

    @declare
    class Sampled(PerFrame):
        def begin(self, prompt, fps):
            return Sampling(self)

        def measure(self, frames):
            return gray(frames)

    assert describe(Sampled()) == ""
