"""Group the frames that have positive evidence of an event into spans, and keep the spans with enough evidence.

A span is confirmed at the frame where the running sum of its evidence reaches a threshold.

Example: frame 0 alone has too little evidence. Frames 4, 5, 7 and 8 form one span, despite the gap at frame 6.
    >>> find_spans(np.array([1, 0, 0, 0, 1, 1, 0, 1, 1, 0]), threshold=3, max_gap=1, merge_gap=1)
    [Span(start=4, confirmed=7, stop=9, evidence=4.0)]
"""

from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray


class Span(NamedTuple):
    """The frames start <= i < stop of one event.

    Attributes:
        confirmed: The frame at which the running sum of the evidence reaches the threshold.
        evidence: The sum of the evidence of all its frames.
    """

    start: int
    confirmed: int
    stop: int
    evidence: float


def find_spans(evidence: NDArray[np.float64], threshold: float, max_gap: float, merge_gap: float) -> list[Span]:
    """Return the spans of positive evidence whose sum reaches `threshold`.

    Args:
        evidence: One value per frame.
        threshold: The sum that confirms a span.
        max_gap: The longest gap, in frames without evidence, that any span can bridge.
        merge_gap: The longest gap that a span can bridge once it is confirmed, if that is more than `max_gap`.
    """
    frames = np.flatnonzero(evidence > 0)
    if not len(frames):
        return []
    # Split the frames with evidence into runs, wherever a gap is too long.
    max_distance = max_gap + 1  # Frames 5 and 7 are 2 apart, and have a gap of 1 frame.
    starts_new_run = np.diff(frames, prepend=frames[0]) > max_distance
    runs = np.split(frames, np.flatnonzero(starts_new_run))

    spans: list[Span] = []
    for run in runs:
        running_totals = np.cumsum(evidence[run])
        start, stop, total = int(run[0]), int(run[-1]) + 1, float(running_totals[-1])
        continues_last_span = bool(spans) and start - spans[-1].stop <= merge_gap
        if continues_last_span:
            spans[-1] = spans[-1]._replace(stop=stop, evidence=spans[-1].evidence + total)
        elif total >= threshold:
            confirmed = int(run[np.searchsorted(running_totals, threshold)])
            spans.append(Span(start, confirmed, stop, total))
    return spans
