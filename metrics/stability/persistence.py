"""Tell from a stored series whether a video stays degraded, recovers, or degrades only in its last seconds.

Example: a video of 20 s at 8 fps that is degraded from 5 s to 11 s. The verdict depends on how much of it is seen.
    >>> frames = list(range(0, 160, 4))  # two samples per second
    >>> severity = np.array([3.0 if 5 <= frame / 8 < 11 else 0.0 for frame in frames])
    >>> series = build_series(frames, severity, fps=8.0)
    >>> classify_persistence(series, num_frames=160)  # all 20 s
    'recovered'
    >>> classify_persistence(series, num_frames=80)  # the first 10 s
    'lasting'
    >>> classify_persistence(series, num_frames=68)  # the first 8.5 s
    'only_at_end'
"""

from typing import Literal

import numpy as np

from metrics.api import Series
from metrics.stability.severity import LASTING_SECONDS, build_series, find_onset
from metrics.stability.variants import ScoreLike

Persistence = Literal["lasting", "recovered", "only_at_end"]
"""The course of a degradation.

- "lasting": The video is still degraded at its end.
- "recovered": The degradation has passed by the end.
- "only_at_end": The onset is within the last `LASTING_SECONDS`. The video ends too soon to show whether it would last.
"""


def classify_persistence(series: Series, num_frames: int) -> Persistence | None:
    """Return the course of the degradation in the first `num_frames` frames.

    Args:
        series: The series of a `degradation` or `stable_time` score.
        num_frames: The length of the video, or of the part that is reported.

    Returns:
        None if there is no onset, or if the score is of version 1, which did not detect recoveries.
    """
    onset = find_onset(series, 0, num_frames)
    if onset is None or "degraded" not in series:
        return None
    fps = float(np.array(series["fps"], float)[0])
    if num_frames - onset <= LASTING_SECONDS * fps:
        return "only_at_end"
    # Each stored `degraded` flag depends on the next few seconds, which may lie beyond `num_frames`.
    # Recompute the flags from only the samples before `num_frames`.
    frames = np.array(series["frame"], int)
    is_kept = frames < num_frames
    prefix = build_series(frames[is_kept].tolist(), np.array(series["severity"], float)[is_kept], fps)
    return "lasting" if prefix["degraded"][-1] else "recovered"


def find_degraded_spans(score: ScoreLike, num_frames: int) -> list[tuple[int, int]]:
    """Return the frame ranges (start, stop) in which a video is degraded. A range ends where the video recovers.

    If a score does not record recoveries, its only range lasts from the onset to the end.

    Example:
        >>> from metrics.api import Score
        >>> series = {"frame": [0, 8, 16, 24, 32], "degraded": [0, 1, 1, 0, 1]}
        >>> find_degraded_spans(Score(2.0, {"onset_frame": 8}, series), 40)
        [(8, 24), (32, 40)]
    """
    onset = score.parts.get("onset_frame")
    if onset is None:
        return []
    marks_degraded_samples = any(score.series.get("degraded", ()))  # False if the score lacks this series
    if not marks_degraded_samples:
        return [(int(onset), num_frames)]
    frames = [int(frame or 0) for frame in score.series["frame"]]
    frames.append(num_frames)  # the stop of a range that lasts to the end
    is_degraded = np.array(score.series["degraded"], dtype=bool)
    changes_state = np.diff(is_degraded, prepend=False, append=False)
    sample_ranges = np.flatnonzero(changes_state).reshape(-1, 2)  # Starts and stops alternate.
    return [(frames[start], frames[stop]) for start, stop in sample_ranges]
