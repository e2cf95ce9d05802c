"""Estimation of chunk boundaries from the video alone, by searching for evenly spaced jumps.

Only visible seams can be found, so the result is a suggestion.

Example: a jump every 5 frames from frame 7 on.
    >>> jumps = np.ones(30)
    >>> jumps[[6, 11, 16, 21, 26]] = 9.0
    >>> guess_boundaries({"warp_error": jumps}, {"warp_error": 1.0}).boundaries
    (7, 12, 17, 22, 27)
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

__all__ = [
    "MIN_CHUNK_FRAMES",
    "MIN_TOTAL_EXCESS",
    "NEIGHBOR_PAIRS",
    "OUTLIER_THRESHOLD",
    "SEARCHED_SIGNALS",
    "BoundaryGuess",
    "guess_boundaries",
    "relative_jumps",
]

MIN_CHUNK_FRAMES = 4
"""Shortest chunk length to search for. No model in the benchmark generates shorter chunks."""

NEIGHBOR_PAIRS = 8
"""Number of frame pairs on each side that form a pair's local median."""

SEARCHED_SIGNALS = frozenset({"warp_error", "flow_change", "difference", "clip"})
"""The signals used in the search. Luminance and color are excluded, because they change for many other reasons."""

OUTLIER_THRESHOLD = 3.0
"""Robust z-score above which a frame pair is evidence for a boundary, and below which it is evidence against."""

MIN_TOTAL_EXCESS = 6.0
"""Minimum sum of all boundaries' z-scores in excess of `OUTLIER_THRESHOLD`.

Hundreds of patterns are tried on every video, so weak evidence would produce false positives.
"""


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
    if num_frames < 3 * MIN_CHUNK_FRAMES:
        return None
    score = _robust_z_scores(relative_jumps(signals, floors)) - OUTLIER_THRESHOLD
    candidates = score[MIN_CHUNK_FRAMES - 1 : num_frames - MIN_CHUNK_FRAMES]  # pair b - 1 spans boundary b
    is_outlier = candidates > 0
    best: tuple[float, BoundaryGuess] | None = None
    for period in range(MIN_CHUNK_FRAMES, num_frames // 2 + 1):
        if 2 * period != num_frames and not _ends_with_two_outliers(is_outlier, period):
            continue
        patterns = _score_patterns(candidates, period)
        first_boundaries = MIN_CHUNK_FRAMES + np.arange(len(patterns.total))
        # One or two jumps are usually cuts. The exception is one jump exactly in the middle, which may join two chunks.
        halves = (patterns.num_boundaries == 1) & (first_boundaries == period) & (2 * first_boundaries == num_frames)
        likely = (patterns.weakest > 0) & (
            halves | ((patterns.num_boundaries >= 3) & (patterns.total >= MIN_TOTAL_EXCESS))
        )
        if not likely.any():
            continue
        total = np.where(likely, patterns.total, -np.inf)
        index = int(total.argmax())
        if best is None or total[index] > best[0]:
            boundaries = tuple(range(int(first_boundaries[index]), num_frames - MIN_CHUNK_FRAMES + 1, period))
            best = (
                float(total[index]),
                BoundaryGuess(boundaries, period, float(patterns.weakest[index] + OUTLIER_THRESHOLD)),
            )
    return None if best is None else best[1]


def _ends_with_two_outliers(is_outlier: NDArray[np.bool_], period: int) -> bool:
    """Return whether the last two periods have outliers one period apart, as any pattern of three or more must."""
    last, before = is_outlier[-period:], is_outlier[-2 * period : -period]
    return len(last) == len(before) and bool((last & before).any())


class _PatternScores(NamedTuple):
    """The patterns of one period, indexed by their first boundary.

    Attributes:
        num_boundaries: The number of boundaries in each pattern.
        total: The sum of their scores.
        weakest: Their lowest score.
    """

    num_boundaries: NDArray[np.int64]
    total: NDArray[np.float64]
    weakest: NDArray[np.float64]


def _score_patterns(scores: NDArray[np.float64], period: int) -> _PatternScores:
    """Score all patterns with this period, given the score of every candidate boundary.

    A pattern may start anywhere within three periods, because the first chunk can be longer than the others and the
    first one or two seams can be invisible.
    """
    rows = -(-len(scores) // period)

    def reversed_rows(fill: float) -> NDArray[np.float64]:
        padded = np.pad(scores, (0, rows * period - len(scores)), constant_values=fill)
        return padded.reshape(rows, period)[::-1]

    num_starts = min(len(scores), 3 * period - MIN_CHUNK_FRAMES + 1)
    total = np.cumsum(reversed_rows(0.0), axis=0)[::-1].reshape(-1)[:num_starts]
    weakest = np.minimum.accumulate(reversed_rows(np.inf), axis=0)[::-1].reshape(-1)[:num_starts]
    return _PatternScores((len(scores) - 1 - np.arange(num_starts)) // period + 1, total, weakest)


def relative_jumps(signals: Mapping[str, NDArray[np.float64]], floors: Mapping[str, float]) -> NDArray[np.float64]:
    """Return each frame pair's log ratio to its local median, averaged over `SEARCHED_SIGNALS`. Shape [P]."""
    logs: list[NDArray[np.float64]] = []
    for name in sorted(SEARCHED_SIGNALS & set(signals)):
        signal = signals[name]
        padded = np.pad(signal, NEIGHBOR_PAIRS, constant_values=np.nan)
        neighborhoods = np.lib.stride_tricks.sliding_window_view(padded, 2 * NEIGHBOR_PAIRS + 1)
        local_median = np.nanmedian(np.delete(neighborhoods, NEIGHBOR_PAIRS, axis=1), axis=1)
        logs.append(np.log((signal + floors[name]) / (local_median + floors[name])))
    mean: NDArray[np.float64] = np.mean(logs, axis=0)
    return mean


def _robust_z_scores(values: NDArray[np.float64]) -> NDArray[np.float64]:
    """Subtract the median and divide by the robust standard deviation (1.4826 * median absolute deviation)."""
    deviation = values - np.median(values)
    z_scores: NDArray[np.float64] = deviation / (1.4826 * np.median(np.abs(deviation)) + 1e-2)
    return z_scores
