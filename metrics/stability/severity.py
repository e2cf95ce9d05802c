"""Summarize a severity curve: its value over a range of frames, and the times at which the video is degraded.

The curve has one value from 0 to 3 for each sample, and there are two samples per second. Only damage that lasts
counts. The functions therefore use each sample's lasting level, which is the lowest severity of the next four seconds,
apart from one outlier. A special rule applies to the last four seconds.

The functions read only stored series, so reports can call them without the video.

Example: a disturbance of one second, and a failure from 5 s on.
    >>> severity = [0, 3, 3, 0, 0, 0, 0, 0, 0.5, 1] + [2] * 10
    >>> series = build_series(list(range(0, 80, 4)), np.array(severity), fps=8.0)
    >>> summarize_severity(series, 0, 80), find_onset(series), find_onset(series, 0, 40)
    (2.0, 40, None)
"""

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray

from metrics.api import Series
from metrics.features.base import to_json_list
from metrics.per_frame import Columns
from metrics.stability import severity_version_1
from metrics.stability.features.sampling import (
    SAMPLES_PER_SECOND,
    Curve,
    fill_missing_fps,
    share_samples,
    window_values,
)

CLEAR = 1.5
"""Minimum severity of clear degradation: halfway between the labels 1 (slight) and 2 (clear)."""

VISIBLE = 1.2
"""Severity at which degradation is noticeable. A degraded video has recovered once it stays below this level."""

COLLAPSE = 3.0
"""The top of the scale."""

BORDERLINE_MARGIN = 0.25
"""A value this close to `CLEAR` is borderline: another seed or encoding can change the verdict."""

LASTING_SECONDS = 4
"""The time for which damage must last in order to count."""

FINAL_MEAN_SECONDS = 3
"""The time at the end of a video over which the severity is averaged. It spans seven samples."""

SERIES_VERSION = 4
"""The current version of the series. A stored series is summarized by the rules of its own version:

- Version 4 has the entries `version` and `degraded`.
- Versions 2 and 3 have `degraded`, but no `version`.
- Version 1 has neither.
"""

VERSION_3_FINAL_SECONDS = 2
"""In versions 2 and 3, damage counted in full if it lasted this long at the end of a video."""


def is_borderline(value: float) -> bool:
    """Return whether a value of `degradation` is too close to the threshold for a firm verdict."""
    return abs(value - CLEAR) < BORDERLINE_MARGIN


def measure_lasting_level(values: Curve, fps: float, seconds: float, final_seconds: float) -> Curve:
    """Return, for each sample, the level that the values keep for the next `seconds`.

    The level is the lowest value in that time, apart from one low outlier if there are enough samples. It never exceeds
    the sample's own value.

    Args:
        values: [samples] or [videos, samples].
        fps: The frame rate of the video.
        seconds: The time for which a level must last.
        final_seconds: The time for which a level must last if the video ends before `seconds` have passed. A sample
            that is too close to the end even for this gets the level -inf. With 0, no sample is too close.

    Example: the value 2 lasts from index 3 to index 6, despite the dip at index 5. The value 3 does not last.
        >>> values = np.array([3.0, 0.0, 0.0, 2.0, 2.0, 1.0, 2.0, 0.0, 0.0])
        >>> measure_lasting_level(values, fps=8.0, seconds=1.5, final_seconds=0).tolist()
        [0.0, 0.0, 0.0, 2.0, 1.0, 0.0, 0.0, 0.0, 0.0]
    """
    windows = _sort_windows_ahead(values, num_ahead=_count_steps(seconds, fps))  # [..., samples, window]
    lowest = windows[..., 0]
    # Ignore one outlier by taking the second lowest value. This needs enough samples: two per second, and a window that
    # the end of the video does not shorten.
    if fps >= SAMPLES_PER_SECOND:
        second_lowest = windows[..., 1]
        ends_within_video = np.isfinite(windows[..., -1])
        lowest = np.where(ends_within_video, second_lowest, lowest)
    level = np.minimum(values, lowest)  # The cap matters if the sample itself is the low outlier.

    # A level at the end must last for `min_samples` samples. The last `min_samples - 1` samples are too late for that.
    min_samples = _count_steps(final_seconds, fps)
    num_samples = values.shape[-1]
    num_too_late = min(max(min_samples - 1, 0), num_samples // 2)  # Even a short video keeps half of its samples.
    level[..., num_samples - num_too_late :] = -np.inf
    return np.asarray(level)


def measure_severity_level(severity: Curve, fps: float) -> Curve:
    """Return the severity that lasts for `LASTING_SECONDS` from each sample, with a special rule for the video's end.

    In the last `LASTING_SECONDS`, the video ends before any damage could last that long. Each sample there gets its own
    severity, but at most the mean severity of the last `FINAL_MEAN_SECONDS`.

    `severity` has the shape [samples] or [videos, samples].
    """
    level = measure_lasting_level(severity, fps, LASTING_SECONDS, final_seconds=0)

    num_averaged = _count_steps(FINAL_MEAN_SECONDS, fps) + 1  # the samples at both ends count
    final_mean = severity[..., -num_averaged:].mean(axis=-1, keepdims=True)
    first_undecided = max(0, severity.shape[-1] - _count_steps(LASTING_SECONDS, fps))
    level[..., first_undecided:] = np.minimum(severity[..., first_undecided:], final_mean)
    return level


def _count_steps(seconds: float, fps: float) -> int:
    """Return the number of steps from one sample to the next within this time. Below 2 fps, each frame is a sample."""
    return int(seconds * min(fps, SAMPLES_PER_SECOND))


def _sort_windows_ahead(values: Curve, num_ahead: int) -> NDArray[np.float64]:
    """Return each sample and the `num_ahead` samples after it, in ascending order. Those past the end are infinite."""
    past_the_end = np.full((*values.shape[:-1], num_ahead), np.inf)
    padded = np.concatenate([values, past_the_end], axis=-1)
    return np.sort(sliding_window_view(padded, num_ahead + 1, axis=-1), axis=-1)


def build_series(frames: list[int], severity: Curve, fps: float) -> Series:
    """Return the series of a score, with the samples at which the video is degraded.

    A video becomes degraded when its severity stays at or above `CLEAR`. It recovers when it stays below `VISIBLE`.
    """
    lasting_minimum = measure_severity_level(severity, fps)
    # Negating the input and the result turns the lasting minimum into the lasting maximum.
    lasting_maximum = -measure_severity_level(-severity, fps)
    fails = lasting_minimum >= CLEAR
    recovers = lasting_maximum < VISIBLE

    degraded = []
    is_degraded = False
    for fails_here, recovers_here in zip(fails.tolist(), recovers.tolist(), strict=True):
        if fails_here or recovers_here:  # Any other sample keeps the previous state.
            is_degraded = fails_here
        degraded.append(int(is_degraded))
    return {
        "frame": list(frames),
        "severity": to_json_list(severity),
        "degraded": degraded,
        "fps": [float(fps)],
        "version": [SERIES_VERSION],
    }


def summarize_severity(series: Series, start: int, stop: int) -> float | None:
    """Return the highest severity that lasts in frames start <= i < stop, or None if there are no such frames."""
    if stop <= start or not series.get("severity"):
        return None
    if _is_version_1(series):
        return severity_version_1.summarize_severity(series, start, stop)
    return float(_measure_window(series, start, stop).max())


def find_onset(series: Series, start: int = 0, stop: int | None = None) -> int | None:
    """Return the first frame in the range from which clear degradation lasts, or None if there is none."""
    if not series.get("severity"):
        return None
    frames = np.array(series["frame"], int)
    stop = int(frames[-1]) + 1 if stop is None else stop
    if stop <= start:
        return None
    if _is_version_1(series):
        return severity_version_1.find_onset(series, start, stop)
    clear_samples = np.flatnonzero(_measure_window(series, start, stop) >= CLEAR)  # counted from `start`
    if len(clear_samples) == 0:
        return None
    if clear_samples[0] == 0:  # The range is degraded from its first frame, which need not be a sample.
        return start
    frames_from_start = frames[frames >= start]
    return int(frames_from_start[clear_samples[0]])


def can_measure_batch(series: Columns) -> bool:
    """Return whether `measure_batch_levels` and `find_batch_onsets` apply. They do not read series of version 1."""
    return not _is_version_1(series) and share_samples(series)


def measure_batch_levels(series: Columns, start: int, stop: int) -> NDArray[np.float64]:
    """Return the lasting severity of several videos in frames start <= i < stop, with shape [videos, samples]."""
    values = window_values(series["frame"][0], series["severity"], start, stop)
    return _measure_level(values, series["fps"][0, 0], has_version="version" in series)


def find_batch_onsets(series: Columns, start: int, stop: int) -> NDArray[np.float64]:
    """Return the result of `find_onset` for several videos, with NaN for a video that has no onset."""
    is_clear = measure_batch_levels(series, start, stop) >= CLEAR  # [videos, samples]
    frames = series["frame"][0]
    frames_from_start = frames[frames >= start]
    # Column k of `is_clear` belongs to frame `frames_from_start[k]`. For column 0, report `start`, like `find_onset`.
    onset_by_sample = np.concatenate([[start], frames_from_start[1:]])
    first_clear_samples = is_clear.argmax(axis=1)  # [videos]
    return np.where(is_clear.any(axis=1), onset_by_sample[first_clear_samples], np.nan)


def _is_version_1(series: Series | Columns) -> bool:
    return "degraded" not in series


def _measure_window(series: Series, start: int, stop: int) -> Curve:
    """Return the lasting severity of the samples in frames start <= i < stop."""
    values = window_values(np.array(series["frame"], float), np.array(series["severity"], float), start, stop)
    return _measure_level(values, series["fps"][0], has_version="version" in series)


def _measure_level(severity: Curve, stored_fps: float | None, *, has_version: bool) -> Curve:
    """Return the lasting level of each sample. A series without a `version` entry is of version 2 or 3."""
    fps = fill_missing_fps(stored_fps)
    if not has_version:
        return measure_lasting_level(severity, fps, LASTING_SECONDS, VERSION_3_FINAL_SECONDS)
    return measure_severity_level(severity, fps)
