"""Find out whether the values of a `PerFrame` or `PerPair` metric depend on the other frames of their batch.

Such a metric is wrong at the ends of each batch. It is reported only if two experiments both change its values:

1. Replace some frames, and compare the values of the others. The batches keep their sizes, so a network's rounding
   stays the same, and so do the positions of a metric that measures every n-th frame.
2. Measure half batches, and then the whole video as one batch. Neither affects a metric that keeps its state between
   batches, so it never gets more frames than in scoring. The second does not affect a metric that shares values only
   within groups of frames that no batch splits.
"""

from collections.abc import Callable

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray

from metrics.api import Frames, Metric
from metrics.per_frame import FRAMES_PER_BATCH, BatchAccumulator, PerFrame, PerPair, measure_in_batches

FIRST_PART_FRAMES = 5
"""Each batch is split after this many frames. One trial replaces the first part, and another one the second."""

TOLERANCE = 0.05
"""The largest change that counts as rounding, as a fraction of the range of all values.

Dynamic quantization takes its scale from the whole batch, so even the first experiment can change the rounding.
"""

MIN_RELATIVE_TOLERANCE = 1e-4
"""The same limit as a fraction of the largest value, for a metric that gives all frames nearly the same value."""


def describe_batch_dependence(metric: Metric, frames: Frames, prompt: str, fps: float) -> str:
    """Return the problem and its remedy, or "" if there is none. `frames` is a video of at least two batches."""
    if not isinstance(metric, PerFrame | PerPair) or not isinstance(metric.begin(prompt, fps), BatchAccumulator):
        return ""

    def measure(video: Frames, batch_size: int) -> NDArray[np.float64]:
        accumulator = metric.begin(prompt, fps)
        assert isinstance(accumulator, BatchAccumulator)
        return measure_in_batches(accumulator, video, batch_size)

    if not _depends_on_batch(measure, frames, metric.compares):
        return ""
    if isinstance(metric, PerPair):
        return (
            f"a pair's value depends on other pairs, but `measure` gets only {FRAMES_PER_BATCH} pairs at a time. "
            "To use more frames, implement `begin` and `window`. If the metric has a network, call its `eval()`"
        )
    return (
        f"a frame's value depends on other frames, but `measure` gets only {FRAMES_PER_BATCH} frames at a time. "
        "To compare neighboring frames, subclass `metrics.PerPair`. To use more frames, implement `begin` and "
        "`window`. If the metric has a network, call its `eval()`"
    )


def _depends_on_batch(
    measure: Callable[[Frames, int], NDArray[np.float64]], frames: Frames, frames_per_value: int
) -> bool:
    """Run both experiments. `measure` returns the values of a video for a batch size."""
    frames = frames // 2 + 64  # The replacements then also change the minimum and the maximum of a batch.
    original = measure(frames, FRAMES_PER_BATCH)
    if len(original) != len(frames) - frames_per_value + 1:  # A custom accumulator may skip frames.
        return False
    noise = _generate_noise(frames.shape)

    def uses_replaced_frames(is_kept: NDArray[np.bool_]) -> bool:
        values = measure(np.where(is_kept[:, None, None, None], frames, noise), FRAMES_PER_BATCH)
        tolerance = _find_tolerance(np.concatenate([original, values]))
        has_same_frames = sliding_window_view(is_kept, frames_per_value).all(axis=1)
        return _differ(values[has_same_frames], original[has_same_frames], tolerance)

    def depends_on_size(batch_size: int) -> bool:
        first_size = min(batch_size, FRAMES_PER_BATCH)
        # Similar batches would hide a statistic of the batch, such as its mean.
        for video in (frames, np.concatenate([frames[:first_size], noise[first_size:]])):
            usual, other = measure(video, FRAMES_PER_BATCH), measure(video, batch_size)
            if _differ(usual, other, _find_tolerance(np.concatenate([usual, other]))):
                return True
        return False

    is_in_first_part = np.arange(len(frames)) % FRAMES_PER_BATCH < FIRST_PART_FRAMES
    if not (uses_replaced_frames(is_in_first_part) or uses_replaced_frames(~is_in_first_part)):
        return False
    return depends_on_size(FRAMES_PER_BATCH // 2) and depends_on_size(len(frames))


def _generate_noise(shape: tuple[int, ...]) -> Frames:
    """Return frames of noise that differ from each other in brightness and color."""
    generator = np.random.default_rng(0)
    gains = generator.uniform(0.1, 1.0, (shape[0], 1, 1, 3)).astype(np.float32)
    frames: NDArray[np.uint8] = (gains * generator.integers(0, 256, shape, dtype=np.uint8)).astype(np.uint8)
    return frames


def _find_tolerance(values: NDArray[np.float64]) -> float:
    finite = values[np.isfinite(values)]
    if not len(finite):
        return 0.0
    return float(max(TOLERANCE * np.ptp(finite), MIN_RELATIVE_TOLERANCE * np.abs(finite).max()))


def _differ(first: NDArray[np.float64], second: NDArray[np.float64], tolerance: float) -> bool:
    return not np.allclose(first, second, rtol=0, atol=tolerance, equal_nan=True)
