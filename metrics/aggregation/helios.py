"""HeliosBench's frame selection for drift, and its ratings from 1 to 10.

Both follow the published code, including its defects, so that results are comparable with the leaderboard.

Example:
    >>> rating("drifting_aesthetic", 0.0481), rating("aesthetic", 0.35)
    (6, 1)
"""

from collections.abc import Mapping
from types import MappingProxyType

END_FRAMES = 8
"""Number of frames compared at each end of a video."""


def eight_frames_at_both_ends(num_frames: int) -> tuple[list[int], list[int]]:
    """Return the indices of eight evenly spaced frames in the first 15 % of a video, and eight in the last 15 %.

    A segment shorter than eight frames is extended to eight, or to the whole video if that is shorter.

    Example:
        >>> eight_frames_at_both_ends(81)
        ([0, 1, 3, 4, 6, 7, 9, 10], [68, 69, 71, 72, 74, 76, 77, 79])

    Source: HeliosBench in PKU-YuanGroup/Helios, `eval/utils/utils.py:190-248`.
    """
    stop = min(num_frames, max(int(0.15 * num_frames), END_FRAMES))  # end of the first segment
    start = max(0, min(int(0.85 * num_frames), num_frames - END_FRAMES))  # start of the last segment
    first = [int(i * stop / END_FRAMES) for i in range(END_FRAMES)]
    last = [start + int(i * (num_frames - start) / END_FRAMES) for i in range(END_FRAMES)]
    return first, last


def _descending_thresholds(first: float, step: float) -> tuple[float, ...]:
    """Return nine thresholds that start at `first` and decrease by `step`. A negative step increases them."""
    return tuple(round(first - step * i, 2) for i in range(9))


THRESHOLDS: Mapping[str, tuple[float, ...]] = MappingProxyType(
    {
        # The published list repeats 0.45 and 0.40, so the ratings 3 and 2 never occur.
        "aesthetic": (0.70, 0.65, 0.60, 0.55, 0.50, 0.45, 0.40, 0.45, 0.40),
        "motion_amplitude": _descending_thresholds(0.45, 0.05),
        "motion_smoothness": _descending_thresholds(0.99, 0.01),
        "semantic": _descending_thresholds(0.30, 0.01),
        "naturalness": (0.65, 0.60, 0.55, 0.50, 0.45, 0.40, 0.30, 0.25, 0.20),
        "drifting_aesthetic": _descending_thresholds(0.01, -0.01),
        "drifting_motion_smoothness": _descending_thresholds(0.01, -0.01),
        "drifting_semantic": _descending_thresholds(0.01, -0.01),
        "drifting_naturalness": _descending_thresholds(0.06, -0.02),
    }
)
"""Thresholds of the ratings 10 to 2 for long videos. Source: PKU-YuanGroup/Helios, `eval/9_merge_all_scores.py`."""


def rating(dimension: str, mean: float) -> int:
    """Convert a mean score over videos to a rating from 1 (worst) to 10 (best).

    Args:
        dimension: A key of `THRESHOLDS`. Lower scores are better for the keys that start with "drifting_".
    """
    lower_is_better = dimension.startswith("drifting_")
    for i, threshold in enumerate(THRESHOLDS[dimension]):
        reached = mean <= threshold if lower_is_better else mean >= threshold
        if reached:
            return 10 - i
    return 1
