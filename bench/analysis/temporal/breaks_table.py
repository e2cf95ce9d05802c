"""The frame `breaks`, a row per break of a run's videos; and the cuts that the two detectors see in them.

Columns: video (position of its record), method, and the fields of `bench.analysis.temporal.breaks.Break`.
The surest break of a video stands first.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import astuple, fields, replace

import pandas as pd

from bench.analysis.leaderboard.flags import STILLNESS
from bench.analysis.temporal.breaks import CUT_DETECTORS, DRIFTS, Break, find_breaks
from bench.store.external_videos import stated_rate
from bench.store.records import Record

FIELDS = [field.name for field in fields(Break)]
"""Columns of the break itself."""

CUT_TOLERANCE_FRAMES = 2
"""Frames by which two detectors may differ on one cut: a dissolve has no exact frame."""


def build_breaks_table(records: Sequence[Record], shared: Callable[[Record], int]) -> pd.DataFrame:
    """Returns the breaks of all finished videos; `shared` says how many frames of one are the shared first chunk."""
    rows = [
        (video, record.method, *astuple(one))
        for video, record in enumerate(records)
        if record.status == "ok"
        for one in _breaks_after_first_chunk(record, shared(record))
    ]
    return pd.DataFrame(rows, columns=["video", "method", *FIELDS]).astype({"video": int, "seconds": float})


def _breaks_after_first_chunk(record: Record, shared: int) -> list[Break]:
    """Returns what a method is to blame for: no jump in the first chunk counts, and drifts begin where that ends."""
    fps = stated_rate(record)
    own = [
        one if one.frame >= shared else replace(one, frame=shared, seconds=shared / fps if fps else None)
        for one in find_breaks(record.scores, fps, record.seams)
        if one.frame >= shared or one.kind in DRIFTS or one.kind == "stagnation"
    ]
    return [*own, *_find_repetition(record, own)]


def _find_repetition(record: Record, found: Sequence[Break]) -> Iterator[Break]:
    """Yields where a video begins to repeat itself, if the stillness measure calls it a loop and nothing else does."""
    score = record.scores.get(STILLNESS)
    if score is None or score.parts.get("flag") != "loop" or any(one.kind == "loop" for one in found):
        return
    period, share = (float(score.parts.get(name) or 0) for name in ("period", "repeated_share"))
    fps, certainty = stated_rate(record), max(0.5, min(1.0, share))
    seconds = period / fps if fps else None
    yield Break(int(period), seconds, "loop", certainty, STILLNESS, 100 * share, "% of its frames repeat")


def first_breaks(breaks: pd.DataFrame) -> pd.DataFrame:
    """Returns the first break of each kind in every video."""
    return breaks.sort_values(["video", "frame"], kind="stable").drop_duplicates(["video", "kind"])


def summarize_break_kinds(breaks: pd.DataFrame) -> pd.DataFrame:
    """Returns the surest break of each method and kind, the most frequent kinds first.

    Further columns: videos (how many have one), and first (the second at which it comes first, median over these).
    """
    names = ["method", "kind"]
    surest = breaks.loc[breaks.groupby(names, sort=False)["certainty"].idxmax()] if len(breaks) else breaks
    counts = first_breaks(breaks).groupby(names)["seconds"].agg(videos="size", first="median")
    return surest.join(counts, on=names).sort_values("videos", ascending=False, kind="stable")


def merge_cuts(record: Record) -> list[tuple[int, str]]:
    """Returns the first frame after every cut of a video, with who sees it: "scuts", "tcuts" or "both"."""
    first, second = (_read_cuts(record, name) for name in CUT_DETECTORS)
    found = []
    for cut in first:
        near = [other for other in second if abs(other - cut) <= CUT_TOLERANCE_FRAMES]
        if near:
            second.remove(min(near, key=lambda other: abs(other - cut)))
        found.append((cut, "both" if near else CUT_DETECTORS[0]))
    return sorted([*found, *((cut, CUT_DETECTORS[1]) for cut in second)])


def _read_cuts(record: Record, detector: str) -> list[int]:
    score = record.scores.get(detector)
    cuts = () if score is None or score.value is None else score.series["cuts"]
    return [int(cut) for cut in cuts if cut is not None]


def describe_detector_agreement(records: Sequence[Record]) -> tuple[str, ...]:
    """Returns a sentence about how far the detectors agree, nothing where no video has both opinions."""
    twice = [r for r in records if all(name in r.scores and r.scores[name].value is not None for name in CUT_DETECTORS)]
    if not twice:
        return ()
    seen = Counter(by for record in twice for _, by in merge_cuts(record))
    return (
        f"Of the cuts in {len(twice)} videos that SCuts and TCuts both scored, both see {seen['both']}, SCuts alone "
        f"{seen['scuts']}, TCuts alone {seen['tcuts']}: `cuts.csv` names them.",
    )
