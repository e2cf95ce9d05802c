"""Divide a video into time windows without losing the frame pairs that cross their borders.

`Metric.window` scores a range of frames as if it were a video of its own, which is what the published definitions of
drift need. For a score over time, a pair belongs to the window of its later frame instead.

Example: the frames 16 to 31 also get the pair of frames 15 and 16, which is often a seam.
    >>> from metrics.motion.mawe import Mawe
    >>> extend_start(Mawe(), {}, 16), extend_start(Mawe(), {}, 0)
    (15, 0)
"""

from __future__ import annotations

from metrics.api import Metric, Series


def extend_start(metric: Metric, series: Series, start: int) -> int:
    """Return the `start` with which `Metric.window` includes every pair whose later frame is `start` or after it.

    A metric that compares frames has a method `get_pair_distance(series)`, which returns how far apart they are.
    """
    get_pair_distance = getattr(metric, "get_pair_distance", None)
    if get_pair_distance is None:
        return start
    distance: int = get_pair_distance(series)
    return max(0, start - distance)
