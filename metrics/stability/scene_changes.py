"""Find cuts to a new scene, so that they are not mistaken for degradation.

A sample is one of the frames that are measured, two per second. A step is the change from one sample to the next. A
sudden failure causes a large step, just as a cut does. A large step therefore counts as a cut only if the samples on
both sides of it are ordinary, which means that their statistics are in the range of real scenes.
"""

from types import MappingProxyType

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray

from metrics.features.base import Arrays

CONTENT_VARIATION = MappingProxyType(
    {
        "lightness": 4.0,
        "green_red": 2.3,
        "blue_yellow": 2.5,
        "chroma": 2.2,
        "contrast": 0.09,
        "color_spread": 0.14,
        "edges": 0.11,
        "color_detail": 0.17,
    }
)
"""Typical change of each statistic over a video that does not degrade. The step at a cut is measured in these units."""

ORDINARY_RANGES = MappingProxyType(
    {"lightness": (6.0, 85.0), "chroma": (0.0, 75.0), "contrast": (2.3, np.inf), "edges": (1.25, np.inf)}
)
"""The range of each statistic in videos that do not degrade."""

BEGINNING_TOLERANCE = 3.0
"""Tolerance around the statistics of the video's beginning, in units of `CONTENT_VARIATION`.

Values within it also count as ordinary, because a video may be foggy throughout.
"""

MIN_EDGES_OVER_GRAIN = 0.9
"""The minimum of `edges - grain` in a real scene.

`edges` is the log detail of the most detailed tiles, and `grain` is the log detail of the least detailed tiles.
In pure noise, they are about equal.
"""

MAX_SIMILARITY = 0.4
"""Layouts that correlate less than this belong to different scenes."""

MIN_STEP = 1.0
"""The smallest change of the statistics at a cut, in units of `CONTENT_VARIATION`."""

MIN_STEP_RATIO = 2.0
"""The step at a cut is more than this many times as large as the steps next to it."""


def scale_statistics(statistics: Arrays) -> NDArray[np.float64]:
    """Return [samples, statistics] in units of `CONTENT_VARIATION`."""
    return np.array([statistics[name] / unit for name, unit in CONTENT_VARIATION.items()]).T


def find_scene_changes(statistics: Arrays, layouts: NDArray[np.float64], reference: int) -> NDArray[np.bool_]:
    """Return, for each sample, whether a cut to a new scene separates it from the previous sample.

    A cut is an isolated jump in both layout and statistics, between two ordinary-looking frames. Dissolves are not
    recognized, because a video that melts within a few seconds looks the same in these statistics.

    Args:
        statistics: The arrays of `ImageStatistics`, for two or more samples.
        layouts: The layout vector of each sample.
        reference: Index of the sample that represents the beginning.
    """
    # Step i leads from sample i to sample i + 1.
    differences = np.diff(scale_statistics(statistics), axis=0)  # [steps, statistics]
    step_sizes = np.sqrt(np.mean(differences**2, axis=1))
    is_isolated_jump = step_sizes > np.maximum(MIN_STEP, MIN_STEP_RATIO * _find_largest_neighbors(step_sizes))

    layout_similarity = np.sum(layouts[:-1] * layouts[1:], axis=1)
    changes_layout = layout_similarity < MAX_SIMILARITY

    is_ordinary = find_ordinary_frames(statistics, reference)
    joins_ordinary_frames = is_ordinary[:-1] & is_ordinary[1:]

    is_cut = is_isolated_jump & changes_layout & joins_ordinary_frames
    return np.concatenate([[False], is_cut])


def _find_largest_neighbors(steps: NDArray[np.float64]) -> NDArray[np.float64]:
    """Return, for each step, the largest of three neighbors: the two steps before it and the one step after it.

    Only one later step is used, to limit how far the result for a frame depends on later frames.
    """
    padded = np.pad(steps, (2, 1))  # Steps outside the video are 0.
    two_before, one_before, _, one_after = sliding_window_view(padded, 4).T
    return np.asarray(np.max([two_before, one_before, one_after], axis=0))


def remove_scene_changes(change: NDArray[np.float64], cuts: NDArray[np.bool_]) -> NDArray[np.float64]:
    """Remove the effect of cuts from `change`, which is each sample's change since the video's beginning.

    The step at each cut is subtracted from that sample and from all later samples. The result is then clipped to lie
    between 0 and `change`. After a cut back to the opening image, `change` is 0, and so is the result.

    Example: the first cut adds 8, which is removed. The second cut returns to the opening image.
        >>> remove_scene_changes(np.array([0.0, 1.0, 9.0, 10.0, 0.0]), np.array([0, 0, 1, 0, 1], bool)).tolist()
        [0.0, 1.0, 1.0, 2.0, 0.0]
    """
    steps_at_cuts = np.where(cuts, np.diff(change, prepend=0), 0)
    within_scenes = change - np.cumsum(steps_at_cuts)
    lowest, highest = np.minimum(change, 0), np.maximum(change, 0)  # between 0 and the original change
    return np.asarray(np.clip(within_scenes, lowest, highest))


def find_ordinary_frames(statistics: Arrays, reference: int | None) -> NDArray[np.bool_]:
    """Return whether each sample looks like a real scene.

    The sample must not be pure noise. In addition, each statistic must be within `ORDINARY_RANGES`, or close to its
    value in the sample `reference`.
    """
    edges_over_grain = statistics["edges"] - statistics["grain"]
    is_ordinary: NDArray[np.bool_] = edges_over_grain >= MIN_EDGES_OVER_GRAIN
    for name, (low, high) in ORDINARY_RANGES.items():
        values = statistics[name]
        is_in_range = (low <= values) & (values <= high)
        if reference is None:
            is_ordinary &= is_in_range
        else:
            resembles_reference = np.abs(values - values[reference]) <= BEGINNING_TOLERANCE * CONTENT_VARIATION[name]
            is_ordinary &= is_in_range | resembles_reference
    return is_ordinary
