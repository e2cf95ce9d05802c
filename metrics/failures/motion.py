"""Find the spans in which a video shows nothing new, from the stored series of the metric `stillness`.

- A loop plays earlier frames again, and a reversal plays them backwards. Both are called replays.
- A moving still is a single image that only pans, zooms or rotates.
"""

from collections.abc import Collection, Iterator

from metrics.continuity.replays import find_replays, has_replay_series
from metrics.failures.break_types import LOOP, Finding, SeriesByMetric
from metrics.motion.moving_stills import find_still_spans
from metrics.motion.stillness import MIN_LOOP_FRACTION
from metrics.stability.variants import ScoreLike

SEAM_TOLERANCE_SECONDS = 0.75
"""The start of a replay is only an estimate. If there are jumps this close to it, the earliest jump is used instead."""


def find_repeats(series: SeriesByMetric, fps: float, jumps: Collection[int]) -> Iterator[Finding]:
    """Yield the start of every loop and reversal. `jumps` holds the first frame after each jump or reset."""
    for replay in find_replays(series.get("stillness", {}), fps):
        nearby_jumps = [jump for jump in jumps if abs(jump - replay.start) <= SEAM_TOLERANCE_SECONDS * fps]
        start = min(nearby_jumps, default=replay.start)
        if replay.is_reversed:
            yield Finding(
                frame=start,
                kind="reversal",
                evidence=replay.evidence,
                metric="stillness",
                size=float(replay.stop - start),
                unit="frames",
            )
        else:
            yield Finding(
                frame=start,
                kind=LOOP,
                evidence=replay.evidence,
                metric="stillness",
                size=float(replay.lag),
                unit="frames per loop",
                label="loop",
            )


def find_flagged_loop(stillness: ScoreLike | None) -> Iterator[Finding]:
    """Yield the loop, if any, that a score of `stillness` without replay series has.

    Such a score records an exact loop of the whole video in `parts` instead.
    """
    if stillness is None or stillness.parts.get("flag") != "loop" or has_replay_series(stillness.series):
        return
    frames_per_loop = int(stillness.parts.get("period") or 0)
    repeated_fraction = float(stillness.parts.get("repeated_share") or 0)
    if frames_per_loop:
        first_repeated_frame = frames_per_loop  # The loop begins at frame 0, so it first repeats one period later.
        yield Finding(
            frame=first_repeated_frame,
            kind=LOOP,
            evidence=repeated_fraction / MIN_LOOP_FRACTION,
            metric="stillness",
            size=100 * repeated_fraction,
            unit="% of its frames repeat",
            label="loop",
        )


def find_moving_stills(series: SeriesByMetric, fps: float) -> Iterator[Finding]:
    """Yield the start of every span in which one image only pans, zooms or rotates."""
    for span in find_still_spans(series.get("stillness", {}), fps):
        yield Finding(
            frame=span.start,
            kind="moving_still",
            evidence=span.evidence,
            metric="stillness",
            size=float(span.stop - span.start),
            unit="frames",
            label="moving still",
        )
