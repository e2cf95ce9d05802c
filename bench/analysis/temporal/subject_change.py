"""Detect when the main subject of a video is replaced or vanishes.

This estimate from `subject_consistency` is used if no metric reports an onset of the kind "identity".

Example:
    >>> similarity = [0.9] * 59 + [0.1] * 40
    >>> [found.frame for found in find_subject_change({"subject_consistency": {"first": similarity}})]
    [60]
"""

from collections.abc import Iterator

import numpy as np

from bench.analysis.stats.intervals import Array
from metrics.failures.break_types import Finding, SeriesByMetric, read_series

SUBJECT = "subject_consistency"

MIN_FRAMES = 24
"""The shortest video that is checked. A single movement can fill a shorter one."""

MIN_DISTANCE = 0.6
"""The smallest `final_distance` at which the subject counts as changed."""

ONSET_FRACTION = 0.75
"""The fraction of the final distance that marks the onset. Ordinary motion often reaches half of it."""


def final_distance(similarity: Array) -> float:
    """Return the median cosine distance to the first frame over the last quarter of a video."""
    return 1 - float(np.median(similarity[-max(1, len(similarity) // 4) :]))


def find_subject_change(series: SeriesByMetric) -> Iterator[Finding]:
    """Yield a finding if the video ends far from its first frame. A subject that leaves and returns is ignored.

    The change starts at the first frame from which the distance stays above `ONSET_FRACTION` of its final value.
    """
    similarity = read_series(series, SUBJECT, "first")
    if similarity is None or len(similarity) < MIN_FRAMES or not np.isfinite(similarity).all():
        return
    distance = final_distance(similarity)
    if distance < MIN_DISTANCE:
        return
    before_end = similarity[: -(len(similarity) // 8)]  # a return in the very last frames does not move the onset
    close = np.flatnonzero(1 - before_end < ONSET_FRACTION * distance)
    first_far = int(close[-1]) + 1 if len(close) else 0
    frame = first_far + 1  # the series starts with the second frame
    yield Finding(frame, "identity", distance / MIN_DISTANCE, SUBJECT, -100 * distance, "% cosine")
