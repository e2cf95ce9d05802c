"""Estimation of chunk boundaries from the video alone, by searching for evenly spaced jumps.

A jump is a frame pair that changes much more than its neighbors. The guess is the evenly spaced sequence of jumps with
the most evidence. Only visible seams can be found, so the result is a suggestion.

Example: a jump every 5 frames from frame 7 on.
    >>> warp_error = np.ones(30)  # one value per frame pair
    >>> warp_error[[6, 11, 16, 21, 26]] = 9.0
    >>> guess_boundaries({"warp_error": warp_error}, {"warp_error": 1.0}).boundaries
    (7, 12, 17, 22, 27)
"""

from collections.abc import Collection, Iterator, Mapping
from itertools import combinations
from typing import NamedTuple

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray

MIN_CHUNK_FRAMES = 4
"""Shortest chunk length to search for. No model in the benchmark generates shorter chunks."""

NEIGHBOR_PAIRS = 8
"""Number of frame pairs on each side that form a pair's local median."""

SEARCHED_SIGNALS = frozenset({"warp_error", "flow_change", "difference", "clip"})
"""The signals used in the search. Luminance and color are excluded, because they change for many other reasons."""

OUTLIER_THRESHOLD = 3.0
"""Robust z-score above which a frame pair is a jump."""

MIN_TOTAL_EXCESS = 6.0
"""A periodic pattern is accepted only if the sum of `z_score - OUTLIER_THRESHOLD` over its jumps reaches this value.

Hundreds of patterns are tried on every video, so weak evidence would produce false positives.
"""

_MIN_CHUNKS = 3
"""A video is searched only if it has room for this many of the shortest chunks."""

_MAX_PERIODS_BEFORE = 3
"""The first jump of a pattern must be within this many periods of the video's start.

More than one period is allowed, because the first chunk can be longer, and early seams can be invisible.
"""

_STD_PER_MAD = 1.4826
"""The standard deviation of a normal distribution, in median absolute deviations."""

_STD_FLOOR = 0.01
"""Added to the robust standard deviation, which is 0 in a frozen video."""


class BoundaryGuess(NamedTuple):
    """Estimated chunk boundaries.

    Attributes:
        boundaries: The first frame of every chunk except the first.
        period: The distance between boundaries, in frames.
        strength: The robust z-score of the weakest boundary.
    """

    boundaries: tuple[int, ...]
    period: int
    strength: float


def guess_boundaries(signals: Mapping[str, NDArray[np.float64]], floors: Mapping[str, float]) -> BoundaryGuess | None:
    """Return the most likely chunk boundaries, or None if the video has no clear pattern of jumps.

    Args:
        signals: The result of `metrics.continuity.seams.pair_signals`.
        floors: The noise floor of each signal.
    """
    num_frames = 1 + min(len(signal) for signal in signals.values())
    if num_frames < _MIN_CHUNKS * MIN_CHUNK_FRAMES:
        return None
    candidates = range(MIN_CHUNK_FRAMES, num_frames - MIN_CHUNK_FRAMES + 1)  # These leave a chunk on each side.
    z_score_by_jump = _find_jumps(signals, floors, candidates)  # The keys are frames.

    def total_excess(pattern: range) -> float:
        return sum(z_score_by_jump[frame] - OUTLIER_THRESHOLD for frame in pattern)

    # A pattern is a range of frames, with the period as its step. It needs at least three jumps, because one or two
    # jumps are usually cuts.
    periodic_patterns = _list_periodic_patterns(z_score_by_jump, candidates.stop)
    patterns = [pattern for pattern in periodic_patterns if total_excess(pattern) >= MIN_TOTAL_EXCESS]

    # The exception is a single jump exactly in the middle, which may join two equal chunks. It needs no minimum excess.
    middle = num_frames // 2
    if num_frames % 2 == 0 and middle in z_score_by_jump:
        only_the_middle = range(middle, num_frames, middle)  # one frame, with half of the video as its period
        patterns.append(only_the_middle)

    if not patterns:
        return None
    best = max(patterns, key=lambda pattern: (total_excess(pattern), -pattern.step))  # The shorter period wins a tie.
    strength = min(z_score_by_jump[frame] for frame in best)
    return BoundaryGuess(boundaries=tuple(best), period=best.step, strength=strength)


def _find_jumps(
    signals: Mapping[str, NDArray[np.float64]], floors: Mapping[str, float], candidates: range
) -> dict[int, float]:
    """Return the z-score of each candidate frame that differs unusually much from the frame before it."""
    z_by_pair = _robust_z_scores(relative_jumps(signals, floors))
    z_by_frame = {frame: float(z_by_pair[frame - 1]) for frame in candidates}  # Pair i ends at frame i + 1.
    return {frame: z_score for frame, z_score in z_by_frame.items() if z_score > OUTLIER_THRESHOLD}


def _list_periodic_patterns(jumps: Collection[int], stop: int) -> Iterator[range]:
    """Yield every sequence of three or more evenly spaced jumps that begins early and continues until frame `stop`.

    Example: the jump at frame 10 does not fit the period.
        >>> [list(pattern) for pattern in _list_periodic_patterns([6, 10, 12, 18, 24], stop=27)]
        [[6, 12, 18, 24], [12, 18, 24]]
    """
    for first, second in combinations(sorted(jumps), 2):
        period = second - first
        begins_early = first <= _MAX_PERIODS_BEFORE * period
        has_third_jump = second + period in jumps
        if period >= MIN_CHUNK_FRAMES and begins_early and has_third_jump:
            pattern = range(first, stop, period)
            if all(frame in jumps for frame in pattern):
                yield pattern


def relative_jumps(signals: Mapping[str, NDArray[np.float64]], floors: Mapping[str, float]) -> NDArray[np.float64]:
    """Return log(signal / local median of the signal) for each frame pair, averaged over `SEARCHED_SIGNALS`.

    The signal's noise floor is added to both the numerator and the denominator.
    """
    log_ratios: list[NDArray[np.float64]] = []
    for name in sorted(SEARCHED_SIGNALS & set(signals)):
        signal = signals[name]
        padded = np.pad(signal, NEIGHBOR_PAIRS, constant_values=np.nan)
        windows = sliding_window_view(padded, 2 * NEIGHBOR_PAIRS + 1)  # one around each pair
        neighbors = np.delete(windows, NEIGHBOR_PAIRS, axis=1)  # without the pair itself
        local_median = np.nanmedian(neighbors, axis=1)
        log_ratios.append(np.log((signal + floors[name]) / (local_median + floors[name])))
    mean: NDArray[np.float64] = np.mean(log_ratios, axis=0)
    return mean


def _robust_z_scores(values: NDArray[np.float64]) -> NDArray[np.float64]:
    """Subtract the median, and divide by a standard deviation that outliers do not inflate."""
    deviations = values - np.median(values)
    robust_std = _STD_PER_MAD * np.median(np.abs(deviations))
    z_scores: NDArray[np.float64] = deviations / (robust_std + _STD_FLOOR)
    return z_scores
