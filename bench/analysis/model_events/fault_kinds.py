"""The kinds of faults that are pooled, and how the size of each one is measured.

A single video shows many faint faults by chance, such as a hand that pauses. They mean something only if they line up.

Example: the motion drops to a tenth for 16 frames, from frame 40.
    >>> motion = np.log([[3.0] * 40 + [0.3] * 16 + [3.0] * 40], dtype=np.float32)
    >>> sizes = PAUSE.measure({"motion": motion}, width=16, fps=16.0)
    >>> int(np.nanargmax(sizes)), round(float(np.exp(np.nanmax(sizes))))
    (40, 10)
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import reduce
from math import log
from typing import Literal

import numpy as np
from numpy.typing import NDArray

from bench.analysis.model_events.signals import COLOR_SERIES, Matrix
from metrics.failures.break_types import LOOP, RESET

Measure = Callable[[int, int, Sequence[Matrix]], Matrix]

FLANK_SECONDS = 0.5
"""A fault is compared with this much time before and after it."""

PAUSE_SECONDS = (0.25, 0.375, 0.5, 0.75, 1.0, 1.25, 1.5, 2.0, 2.5, 3.0, 4.0)
DIP_SECONDS = (0.25, 0.5, 1.0)
FLASH_SECONDS = (0.0, 0.25)
STEP_SECONDS = (0.0, 0.35)
"""The durations that are tried. Zero stands for one frame."""

MIN_STEP_SPEEDUP = 2.0
"""A step changes a signal this many times as fast as the frames before and after it. A slower change is a fade."""

TOLERANCE_SECONDS = (0.3, 1.0)
"""The time spans within which the sudden events of different videos count as simultaneous."""


@dataclass(frozen=True)
class Fault:
    """A kind of fault.

    Attributes:
        name: An identifier.
        verb: What the model does.
        signals: The signals that the fault needs.
        measure_signals: Takes a window's width and a flank's length in frames, and then the signals. Returns the size
            of the fault in the window that starts at each frame.
        seconds: The widths of the windows that are tried.
        min_size: The smallest size that a viewer sees. Good models generate in blocks of frames, which leave patterns
            that are significant, but smaller.
        unit: How the size is stated. Empty for a break, which a single video proves, and which has no size.
        is_sudden: Whether the fault happens at one frame within its window, instead of filling the window.
        precedence: Of two faults at the same time, the one with the lower number explains the other.
    """

    name: str
    verb: str
    signals: tuple[str, ...]
    measure_signals: Measure
    seconds: tuple[float, ...]
    min_size: float
    unit: Literal["duration", "ratio", "fraction", ""]
    is_sudden: bool
    precedence: int

    def list_widths(self, fps: float) -> list[int]:
        """Return the widths of the windows in frames. A single frame without motion is a repetition, and no pause."""
        shortest = 3 if self.unit == "duration" else 1
        return sorted({max(shortest, round(seconds * fps)) for seconds in self.seconds})

    def locate_onset(self, width: int) -> int:
        """Return the number of frames from the start of a window to the start of the fault."""
        return width // 2 if self.is_sudden else 0

    def measure(self, signals: Mapping[str, Matrix], width: int, fps: float) -> Matrix:
        """Return the size of the fault in the window that starts at each frame, or NaN if it cannot be measured."""
        flank = max(2, round(FLANK_SECONDS * fps))
        return self.measure_signals(width, flank, [signals[name] for name in self.signals if name in signals])


def shift(values: Matrix, offset: int) -> Matrix:
    """Return the value that each frame has `offset` frames later."""
    shifted = np.full_like(values, np.nan)
    length = max(0, values.shape[1] - abs(offset))
    if offset >= 0:
        shifted[:, :length] = values[:, offset:]
    else:
        shifted[:, -offset:] = values[:, :length]
    return shifted


def _average(values: Matrix, width: int) -> Matrix:
    """Return the mean of the window that starts at each frame."""
    if width == 1:
        return values
    sums = np.zeros((len(values), values.shape[1] + 1), np.float32)
    np.cumsum(values, axis=1, out=sums[:, 1:])
    means: NDArray[np.float32] = (shift(sums, width) - sums)[:, :-1] / np.float32(width)
    return means


def _find_maximum(values: Matrix, width: int) -> Matrix:
    """Return the maximum of the window that starts at each frame."""
    covered = 1
    while covered < width:
        step = min(covered, width - covered)
        values = np.maximum(values, shift(values, step))
        covered += step
    return values


def _average_flanks(values: Matrix, width: int, flank: int) -> tuple[Matrix, Matrix]:
    """Return the means before and after the window that starts at each frame. The last frame pads the end."""
    means = _average(values, flank)
    after = shift(means, width)
    last = np.take_along_axis(values, np.isfinite(values).sum(axis=1, keepdims=True) - 1, axis=1)
    return shift(means, -flank), np.where(np.isnan(after), last, after)


def _measure_break(width: int, _flank: int, signals: Sequence[Matrix]) -> Matrix:
    (is_break,) = signals
    return _find_maximum(is_break, width)


def _measure_jump(width: int, flank: int, signals: Sequence[Matrix]) -> Matrix:
    """Compare a frame with its faster flank, so that the start of fast motion does not count as a jump."""
    jumps, motion = signals
    return _find_maximum(jumps - np.maximum(*_average_flanks(motion, 1, flank)), width)


def _measure_pause(width: int, flank: int, signals: Sequence[Matrix]) -> Matrix:
    """Compare the arithmetic mean of the motion with the geometric mean of its flanks, which a jump hardly raises."""
    (motion,) = signals
    slower_flank = np.minimum(*_average_flanks(motion, width, flank))
    sizes: Matrix = slower_flank - np.log(_average(np.exp(motion), width))
    return sizes


def _measure_dip(width: int, flank: int, signals: Sequence[Matrix]) -> Matrix:
    """Compare a window with its lower flank. A gap on either side leaves room for the dip to fade in and out."""
    (values,) = signals
    gap = flank // 4
    lower_flank = shift(np.minimum(*_average_flanks(values, width + 2 * gap, flank)), -gap)
    sizes: Matrix = lower_flank - _average(values, width)
    return sizes


def _measure_flash(width: int, flank: int, signals: Sequence[Matrix]) -> Matrix:
    return reduce(np.fmax, (_measure_dip(width, flank, [-values]) for values in signals))


def _measure_change(values: Matrix, width: int, flank: int) -> Matrix:
    """Return the signed part of a window's change that lasts, and that exceeds the trend before the window."""
    change, trend, _ = _measure_trends(values, width, flank)
    before, after = _average_flanks(values, width, flank)
    direction = np.sign(change)
    abrupt = np.minimum(direction * change, direction * (change - trend))
    signed: Matrix = direction * np.maximum(0, np.minimum(abrupt, direction * (after - before)))
    return signed


def _measure_trends(values: Matrix, width: int, flank: int) -> tuple[Matrix, Matrix, Matrix]:
    """Return a window's change, and the changes that it would have at the pace of the flanks before and after it."""
    previous, last = shift(values, -1), shift(values, width - 1)
    scale = np.float32(width / (flank - 1))
    trend_before = (previous - shift(values, -flank)) * scale
    trend_after = (shift(last, flank - 1) - last) * scale
    return last - previous, trend_before, trend_after


def _mark_sudden(values: Matrix, width: int, flank: int) -> NDArray[np.bool_]:
    """Mark the windows that change much faster than both flanks. The start and the end of a fade outpace only one."""
    change, trend_before, trend_after = _measure_trends(values, width, flank)
    direction = np.sign(change)
    faster_trend = np.fmax(direction * trend_before, direction * trend_after)
    return np.abs(change) >= MIN_STEP_SPEEDUP * faster_trend


def _measure_step(width: int, flank: int, signals: Sequence[Matrix]) -> Matrix:
    steps = (_measure_change(values, width, flank) * _mark_sudden(values, width, flank) for values in signals)
    return reduce(np.fmax, map(np.abs, steps))


def _measure_contrast_step(width: int, flank: int, signals: Sequence[Matrix]) -> Matrix:
    """Judge the pace by the contrast itself, because its logarithm speeds up at the dark end of a steady fade."""
    (log_contrast,) = signals
    return np.abs(_measure_change(log_contrast, width, flank)) * _mark_sudden(np.exp(log_contrast), width, flank)


def _measure_drop(width: int, flank: int, signals: Sequence[Matrix]) -> Matrix:
    (values,) = signals
    return -_measure_change(values, width, flank) * _mark_sudden(values, width, flank)


def _define_break(name: str, verb: str, kind: str, precedence: int) -> Fault:
    return Fault(name, verb, (kind,), _measure_break, TOLERANCE_SECONDS, 1.0, "", True, precedence)


def _define_dip(name: str, verb: str, signal: str, min_size: float) -> Fault:
    return Fault(name, verb, (signal,), _measure_dip, DIP_SECONDS, min_size, "fraction", False, 5)


def _define_step(name: str, verb: str, signals: tuple[str, ...], measure: Measure, min_size: float) -> Fault:
    return Fault(name, verb, signals, measure, STEP_SECONDS, min_size, "fraction", False, 5)


BREAKS = (
    _define_break("reset", "resets", RESET, 0),
    _define_break("reversal", "reverses", "reversal", 1),
    _define_break("loop", "loops", LOOP, 2),
    _define_break("freeze", "freezes", "freeze", 3),
)
"""The faults that no signal shows. They are pooled from the breaks of each video, whose kind names their signal."""

PAUSE = Fault("pause", "pauses", ("motion",), _measure_pause, PAUSE_SECONDS, log(2.0), "duration", False, 4)
JUMP = Fault("jump", "jumps", ("jumps", "motion"), _measure_jump, (0.0, *TOLERANCE_SECONDS), log(2.2), "ratio", True, 6)

FAULTS = (
    *BREAKS,
    PAUSE,
    Fault("flash", "flashes", ("contrast", "luma"), _measure_flash, FLASH_SECONDS, 0.04, "fraction", False, 4),
    _define_dip("contrast_dip", "dips in contrast", "contrast", 0.015),
    _define_dip("sharpness_dip", "dips in sharpness", "edge_steepness", 0.05),
    _define_dip("brightness_dip", "dips in brightness", "luma", 0.015),
    _define_step("contrast_step", "jumps in contrast", ("contrast",), _measure_contrast_step, 0.035),
    _define_step("brightness_step", "jumps in brightness", ("luma",), _measure_step, 0.015),
    _define_step("color_step", "shifts in color", COLOR_SERIES, _measure_step, 0.025),
    _define_step("sharpness_drop", "drops in sharpness", ("sharpness",), _measure_drop, 0.06),
    JUMP,
)
