"""The rules that summarize the severity curves of `degradation` version 1. They only read stored scores.

Example:
    >>> series = {"frame": [0, 4, 8, 12, 16, 20, 24, 28], "severity": [0, 0, 0.5, 1.25, 1.5, 2, 2, 3]}
    >>> summarize_severity(series, 0, 32), find_onset(series, 0, 32), find_onset(series, 0, 16)
    (2.5, 12, None)
"""

import numpy as np

from metrics.api import Series
from metrics.stability.features.sampling import window_values

CLEAR = 1.5
VISIBLE = 1.2


def summarize_severity(series: Series, start: int, stop: int) -> float:
    """Return the mean of the worst quarter of the samples in frames start <= i < stop."""
    values = window_values(np.array(series["frame"], float), np.array(series["severity"], float), start, stop)
    return float(np.sort(values)[-max(1, len(values) // 4) :].mean())


def find_onset(series: Series, start: int, stop: int) -> int | None:
    """Return the frame at which clear degradation begins, or None if the severity in the range is below `CLEAR`.

    The onset is the beginning of the first substantial episode. An episode is a run of samples at `VISIBLE` or above.
    It is substantial if it has at least half as many clear samples as the worst episode.
    """
    if summarize_severity(series, start, stop) < CLEAR:
        return None
    frames = np.array(series["frame"], float)
    inside = (frames >= start) & (frames < stop)
    if not inside.any():
        return start
    severity = np.array(series["severity"], float)[inside]
    episodes = np.flatnonzero(np.diff(severity >= VISIBLE, prepend=False, append=False)).reshape(-1, 2)
    clear_samples = np.array([np.sum(severity[begin:end] >= CLEAR) for begin, end in episodes])
    first_sample = episodes[np.argmax(2 * clear_samples >= clear_samples.max()), 0]
    return start if first_sample == 0 else int(frames[inside][first_sample])
