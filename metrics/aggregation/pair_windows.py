"""Divide a video into time windows, so that every frame pair and every cut counts in the window of its later frame.

`Metric.window` scores a range of frames as if it were a video of its own, which is what the published definitions of
drift need. Over time, that would lose the pairs that cross a border, and move the cuts just before it.

Example: the frames 16 to 31 also get the pair of frames 15 and 16, which is often a seam.
    >>> from metrics.motion.mawe import Mawe
    >>> align_window(Mawe(), {}, 16, 32), align_window(Mawe(), {}, 0, 16)
    ((15, 32), (0, 16))
"""

from metrics.api import Metric, Series
from metrics.continuity.scuts import DETECTOR_WINDOW_WIDTH, SceneCuts


def compares_with_start(metric: Metric) -> bool:
    """Return whether a metric measures a change since the first frames of its range, as its attribute declares.

    The curve of such a metric scores all frames up to each point. It would otherwise show only the change within each
    window, and not end at the video's score.
    """
    return bool(getattr(metric, "compares_with_start", False))


def align_window(metric: Metric, series: Series, start: int, stop: int) -> tuple[int, int]:
    """Return the range for which `Metric.window` counts everything that happens in the frames start <= i < stop.

    A metric that compares frames has a method `get_pair_distance(series)`, which returns how far apart they are.
    """
    if type(metric).window is SceneCuts.window:  # It counts a cut when the detector reports it, which is later.
        delayed_start = start + DETECTOR_WINDOW_WIDTH if start else 0
        return delayed_start, stop + DETECTOR_WINDOW_WIDTH
    get_pair_distance = getattr(metric, "get_pair_distance", None)
    if get_pair_distance is None:
        return start, stop
    distance: int = get_pair_distance(series)
    return max(0, start - distance), stop
