"""Estimates chunk boundaries from the video itself: a search for jumps at equal distances.

Only visible joins can be found, so the result is a suggestion.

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
"""Frames in the shortest chunk searched for: no method of the benchmark makes shorter ones."""

NEIGHBOR_PAIRS = 8
"""Pairs on either side of a pair whose median it is compared with."""

SEARCHED_SIGNALS = frozenset({"warp_error", "flow_change", "difference", "clip"})
"""Signals that are searched."""

OUTLIER_THRESHOLD = 3.0
"""Robust standard deviations above the median from which a pair counts for a boundary; below, it counts against."""

MIN_TOTAL_EXCESS = 6.0
"""Smallest sum of the excess over `OUTLIER_THRESHOLD` of all boundaries: hundreds of patterns are tried on every video."""


class BoundaryGuess(NamedTuple):
    """Suggested boundaries: first frames of chunks, a `period` apart.

    `strength` is that of the weakest one, in robust standard deviations above the median.
    """

    boundaries: tuple[int, ...]
    period: int
    strength: float


def guess_boundaries(signals: Mapping[str, NDArray[np.float64]], floors: Mapping[str, float]) -> BoundaryGuess | None:
    """Returns the most likely boundaries by `seams.pair_signals`, or None where nothing stands out."""
    num_frames = 1 + min(len(signal) for signal in signals.values())
    if num_frames < 3 * MIN_CHUNK_FRAMES:
        return None
    score = _robust_z_scores(relative_jumps(signals, floors)) - OUTLIER_THRESHOLD
    candidates = score[MIN_CHUNK_FRAMES - 1 : num_frames - MIN_CHUNK_FRAMES]  # pair b - 1 lies across boundary b
    stands_out = candidates > 0
    best: tuple[float, BoundaryGuess] | None = None
    for period in range(MIN_CHUNK_FRAMES, num_frames // 2 + 1):
        if 2 * period != num_frames and not _ends_with_two_outliers(stands_out, period):
            continue
        patterns = _score_patterns(candidates, period)
        firsts = MIN_CHUNK_FRAMES + np.arange(len(patterns.total))
        # One or two jumps somewhere are cuts, not a pattern; one in the very middle may join two halves.
        halves = (patterns.joins == 1) & (firsts == period) & (2 * firsts == num_frames)
        likely = (patterns.least > 0) & (halves | ((patterns.joins >= 3) & (patterns.total >= MIN_TOTAL_EXCESS)))
        if not likely.any():
            continue
        total = np.where(likely, patterns.total, -np.inf)
        at = int(total.argmax())
        if best is None or total[at] > best[0]:
            boundaries = tuple(range(int(firsts[at]), num_frames - MIN_CHUNK_FRAMES + 1, period))
            best = float(total[at]), BoundaryGuess(boundaries, period, float(patterns.least[at] + OUTLIER_THRESHOLD))
    return None if best is None else best[1]


def _ends_with_two_outliers(stands_out: NDArray[np.bool_], period: int) -> bool:
    """Returns whether two boundaries a period apart stand out at the end: every pattern of three or more has them."""
    last, before = stands_out[-period:], stands_out[-2 * period : -period]
    return len(last) == len(before) and bool((last & before).any())


class _PatternScores(NamedTuple):
    """Boundaries of the patterns of a period, by the first one: how many, the sum of their scores, the least one."""

    joins: NDArray[np.int64]
    total: NDArray[np.float64]
    least: NDArray[np.float64]


def _score_patterns(scores: NDArray[np.float64], period: int) -> _PatternScores:
    """Returns all patterns of one period, given the scores of consecutive boundaries.

    The first chunk may be longer than the others, and the first boundary or two may be invisible: a pattern begins
    within three periods.
    """
    rows = -(-len(scores) // period)

    def behind(fill: float) -> NDArray[np.float64]:
        padded = np.pad(scores, (0, rows * period - len(scores)), constant_values=fill)
        return padded.reshape(rows, period)[::-1]

    begins = min(len(scores), 3 * period - MIN_CHUNK_FRAMES + 1)
    total = np.cumsum(behind(0.0), axis=0)[::-1].reshape(-1)[:begins]
    least = np.minimum.accumulate(behind(np.inf), axis=0)[::-1].reshape(-1)[:begins]
    return _PatternScores((len(scores) - 1 - np.arange(begins)) // period + 1, total, least)


def relative_jumps(signals: Mapping[str, NDArray[np.float64]], floors: Mapping[str, float]) -> NDArray[np.float64]:
    """Returns per pair the mean over signals of the log of the signal over its median around that pair, [P].

    Only signals of `SEARCHED_SIGNALS` count: brightness and colour move for many other reasons.
    """
    logs: list[NDArray[np.float64]] = []
    for name in sorted(SEARCHED_SIGNALS & set(signals)):
        signal = signals[name]
        padded = np.pad(signal, NEIGHBOR_PAIRS, constant_values=np.nan)
        around = np.lib.stride_tricks.sliding_window_view(padded, 2 * NEIGHBOR_PAIRS + 1)
        usual = np.nanmedian(np.delete(around, NEIGHBOR_PAIRS, axis=1), axis=1)
        logs.append(np.log((signal + floors[name]) / (usual + floors[name])))
    mean: NDArray[np.float64] = np.mean(logs, axis=0)
    return mean


def _robust_z_scores(values: NDArray[np.float64]) -> NDArray[np.float64]:
    """Returns the values less their median, in robust standard deviations (1.4826 times the median deviation)."""
    deviation = values - np.median(values)
    standardised: NDArray[np.float64] = deviation / (1.4826 * np.median(np.abs(deviation)) + 1e-2)
    return standardised
