"""Summarize a severity curve: its value over a range of frames, and the onset of degradation.

These functions read only stored series, so reports can call them without the video.

Example:
    >>> series = {"frame": [0, 4, 8, 12, 16, 20, 24, 28], "severity": [0, 0, 0.5, 1.25, 1.5, 2, 2, 3]}
    >>> summarize_severity(series, 0, 32), find_onset(series), find_onset(series, 0, 16)
    (2.5, 12, None)
"""

from __future__ import annotations

import numpy as np
from numpy.typing import NDArray

from metrics.api import Series
from metrics.stability.sampling import window_values

CLEAR = 1.5
"""Minimum severity of clear degradation: halfway between the labels 1 (slight) and 2 (clear)."""

VISIBLE = 1.2
"""Severity at which degradation becomes noticeable. The onset is traced back to this level."""

COLLAPSE = 3.0
"""The top of the scale."""

BORDERLINE_MARGIN = 0.25
"""A value this close to `CLEAR` is borderline: another seed or encoding can change the verdict."""


def is_borderline(value: float) -> bool:
    """Return whether a value of `degradation` is too close to the threshold for a firm verdict."""
    return abs(value - CLEAR) < BORDERLINE_MARGIN


def worst_quarter(values: NDArray[np.float64]) -> NDArray[np.intp]:
    """Return the positions of the largest quarter of the values, and at least one."""
    return np.argsort(values, kind="stable")[-max(1, len(values) // 4) :]


def summarize_severity(series: Series, start: int, stop: int) -> float | None:
    """Return the mean of the worst quarter of the samples in frames start <= i < stop, or None if there are none."""
    if stop <= start or not series.get("severity"):
        return None
    values = window_values(np.array(series["frame"], float), np.array(series["severity"], float), start, stop)
    return float(values[worst_quarter(values)].mean())


def find_onset(series: Series, start: int = 0, stop: int | None = None) -> int | None:
    """Return the frame at which clear degradation begins, or None if the severity in the range is below `CLEAR`.

    The onset is the beginning of the first substantial episode. An episode is a run of samples at `VISIBLE` or above.
    It is substantial if it has at least half as many clear samples as the worst episode, so that a brief disturbance
    does not set the onset of a later failure.
    """
    if not series.get("severity"):
        return None
    frames = np.array(series["frame"], float)
    stop = int(frames[-1]) + 1 if stop is None else stop
    value = summarize_severity(series, start, stop)
    if value is None or value < CLEAR:
        return None
    inside = (frames >= start) & (frames < stop)
    if not inside.any():
        return start
    severity = np.array(series["severity"], float)[inside]
    episodes = np.flatnonzero(np.diff(severity >= VISIBLE, prepend=False, append=False)).reshape(-1, 2)
    clear_samples = np.array([np.sum(severity[begin:end] >= CLEAR) for begin, end in episodes])
    first_sample = episodes[np.argmax(2 * clear_samples >= clear_samples.max()), 0]
    return start if first_sample == 0 else int(frames[inside][first_sample])
