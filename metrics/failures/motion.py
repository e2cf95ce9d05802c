"""Find the spans in which a video shows nothing new: loops, reversals and moving stills.

All of them are read from the series of `stillness`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator

from metrics.continuity.replays import find_replays, has_replay_series
from metrics.failures.findings import LOOP, Finding, SeriesByMetric
from metrics.motion.moving_stills import find_still_spans
from metrics.motion.stillness import MIN_LOOP_FRACTION
from metrics.stability.variants import ScoreLike

SEAM_TOLERANCE_SECONDS = 0.75
"""A jump this close to the estimated start of a replay is its exact start."""


def find_repeats(series: SeriesByMetric, fps: float, jumps: Collection[int]) -> Iterator[Finding]:
    """Yield the start of every loop and reversal. `jumps` holds the first frame after each jump or reset."""
    for replay in find_replays(series.get("stillness", {}), fps):
        nearby_jumps = [jump for jump in jumps if abs(jump - replay.start) <= SEAM_TOLERANCE_SECONDS * fps]
        start = min(nearby_jumps, default=replay.start)
        if replay.is_reversed:
            yield Finding(start, "reversal", replay.evidence, "stillness", float(replay.stop - start), "frames")
        else:
            yield Finding(start, LOOP, replay.evidence, "stillness", float(replay.lag), "frames per loop", "loop")


def find_flagged_loop(stillness: ScoreLike | None) -> Iterator[Finding]:
    """Yield the exact loop that releases up to 0.6.0 stored in `parts`, without a series."""
    if stillness is None or stillness.parts.get("flag") != "loop" or has_replay_series(stillness.series):
        return
    period = int(stillness.parts.get("period") or 0)
    fraction = float(stillness.parts.get("repeated_share") or 0)
    evidence = fraction / MIN_LOOP_FRACTION
    if period:
        yield Finding(period, LOOP, evidence, "stillness", 100 * fraction, "% of its frames repeat", "loop")


def find_moving_stills(series: SeriesByMetric, fps: float) -> Iterator[Finding]:
    """Yield the start of every span in which one image only pans, zooms or rotates."""
    for span in find_still_spans(series.get("stillness", {}), fps):
        length = float(span.stop - span.start)
        yield Finding(span.start, "moving_still", span.evidence, "stillness", length, "frames", "moving still")
