"""The two sides of a comparison: one row of a run folder each, and what keeps their scores from being compared.

Example:
    >>> row_of("results/ours:svd"), row_of("s3://bucket/run"), row_of("s3://bucket/run:svd")
    (('results/ours', 'svd'), ('s3://bucket/run', ''), ('s3://bucket/run', 'svd'))
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import numpy as np

from bench.analysis import flags
from bench.analysis.backticks import without_backticks
from bench.analysis.over_time import derived
from bench.analysis.seeds import paired_by_name, with_paired_seeds
from bench.analysis.sources import Sources, gather
from bench.analysis.statistics import Array, is_defined
from bench.errors import ConfigError
from bench.store.bundles import open_records
from bench.store.records import Record
from bench.store.run_info import RunInfo
from metrics.api import MetricInfo

Place = tuple[str, int]
"""Text and seed of a video, by which two rows are paired."""

NOT_SEEN = (
    "Noise and blur are not compared: they are read from the scores of `exposure`, which some videos lack or have from "
    "an earlier release. Score both versions into new folders, with `exposure` among the metrics."
)
"""Note of a comparison that noise or blur would pass unseen."""

NO_BREAKS = (
    "Freezes, loops and cuts are not counted: that takes the scores of scuts, stillness, exposure and collapse. Score "
    "both versions with `--profile gate`, which needs neither weights nor optical flow."
)
"""Note of a comparison that frozen videos would pass unseen."""

ABSENT, UNDEFINED = "no video", "undefined"
"""What may stand in place of a score: nobody made the video, or the metric has no value for it."""


@dataclass(frozen=True)
class Side:
    """One row of a run.

    Attributes:
        name: how tables and sentences call it.
        metrics: of its run.
        records: its videos by place; those without a text go by their names.
        unmade: videos of its grid that have not been made yet.
        notes: sentences about what is damaged or left out in its folder.
    """

    name: str
    metrics: tuple[MetricInfo, ...]
    records: Mapping[Place, Record]
    unmade: int = 0
    notes: tuple[str, ...] = ()

    def values(self, metrics: Sequence[str], places: Sequence[Place]) -> Array:
        """Returns the scores, [metrics, places]; NaN where there is none."""
        found = [[self.records[place].scores.get(metric) for place in places] for metric in metrics]
        return np.array([[None if score is None else score.value for score in row] for row in found], dtype=np.float64)


def row_of(named: str) -> tuple[str, str]:
    """Returns folder, address or bundle, and the row behind the last colon; an empty row where none is named."""
    where, _, row = named.rpartition(":")
    if not where or Path(named).exists() or "/" in row or "\\" in row:
        return named, ""
    return where, row


def open_sides(old: str, new: str) -> tuple[Side, Side]:
    """Returns the rows that two words name: `RUN` or `RUN:ROW`.

    A run with several rows needs one; where only one word names it, the other run's row of the same name is taken.

    Raises:
        ConfigError: a run has several rows, or none of that name.
        StoreError: there is no run, or it cannot be read.
    """
    words = (old, new)
    places = [row_of(word) for word in words]
    runs = [gather([open_records(where)]) for where, _ in places]
    rows = [_row(run, row, where) for run, (where, row) in zip(runs, places, strict=True)]
    if places[0][0] != places[1][0]:
        rows = [rows[0] or rows[1], rows[1] or rows[0]]
    sides = []
    for run, row, word, (where, _) in zip(runs, rows, words, places, strict=True):
        if not run.info.methods:
            raise ConfigError(" ".join((f"{word}: there is no row to compare.", *run.notes)))
        if row not in run.info.methods:
            rows_there = ", ".join(run.info.methods)
            raise ConfigError(f"{word}: it has the rows {rows_there}; name one, such as {where}:{run.info.methods[0]}")
        sides.append(side(run.info, run.records, row, word, run.notes))
    return _with_paired_seeds(sides[0], sides[1])


def _with_paired_seeds(old: Side, new: Side) -> tuple[Side, Side]:
    """Returns the sides with the seeds by which a report pairs their videos, and its note about them."""
    named = [
        replace(r, method=str(i), title=one.name) for i, one in enumerate((old, new)) for r in one.records.values()
    ]
    paired, notes = with_paired_seeds(named)
    records = [{_place(r): r for r in paired if r.method == str(i)} for i in range(2)]
    return replace(old, records=records[0], notes=(*old.notes, *notes)), replace(new, records=records[1])


def side(info: RunInfo, records: Sequence[Record], row: str, name: str, notes: tuple[str, ...] = ()) -> Side:
    """Returns one row of a run as the side of a comparison."""
    own = [paired_by_name(record) for record in records if record.method == row]
    planned = sum(cell.partition("/")[0] == row for cell in info.cells)
    places = {_place(record): record for record in own}
    return Side(without_backticks(name), info.metrics, places, max(0, planned - len(own)), notes)


def shared_places(old: Side, new: Side) -> list[Place]:
    """Returns the places at which both sides have a video.

    Raises:
        ConfigError: there is none.
    """
    if places := sorted(old.records.keys() & new.records.keys()):
        return places
    have = "; ".join(
        f"{one.name} has {len({text for text, _ in one.records})} prompts with the seeds "
        f"{', '.join(map(str, sorted({seed for _, seed in one.records}))) or '(none)'}"
        for one in (old, new)
    )
    raise ConfigError(f"no video of one prompt and seed is on both sides: {have}. Make or score both for the same ones")


def _place(record: Record) -> Place:
    return record.prompt_key, record.seed


def _row(run: Sources, row: str, where: str) -> str:
    """Returns the name of a row that is named by name or title, of the only row of a run, or nothing."""
    if not row:
        return run.info.methods[0] if len(run.info.methods) == 1 else ""
    titles = {record.title: record.method for record in run.records}
    found = titles.get(row, row)
    if found not in run.info.methods:
        raise ConfigError(f"{where}:{row}: there is no such row, only {', '.join(run.info.methods) or 'none at all'}")
    return found


def with_derived(old: Side, new: Side) -> tuple[Side, Side]:
    """Returns the sides with noise, blur and breaks among their metrics, where every scored video of both tells them.

    Where only some do, the old side says so: without them, a noisy or frozen version can pass. Where `exposure` was
    never scored, nobody expects them.
    """
    if not any(derived.PICTURE in record.scores for one in (old, new) for record in one.records.values()):
        return old, new
    for derive, metrics, note in (
        (derived.with_noise_and_blur, (derived.NOISE, derived.BLUR), NOT_SEEN),
        (derived.with_breaks, (derived.BREAKS,), NO_BREAKS),
    ):
        sides = [
            replace(one, metrics=(*one.metrics, *metrics), records={at: derive(r) for at, r in one.records.items()})
            for one in (old, new)
        ]
        finished = [record for one in sides for record in one.records.values() if record.status == "ok"]
        if all(metrics[0].name in record.scores for record in finished):
            old, new = sides
        else:
            old = replace(old, notes=(*old.notes, note))
    return old, new


# -- what keeps two scores from being compared -------------------------------------------------------------------------


def gaps(old: Side, new: Side, metric: str) -> tuple[str, ...]:
    """Returns a clause for every reason why scores of `metric` are missing, with how many on which side.

    A video that only the new side has is no gap, nor is a score that is undefined on both sides. A score that is
    undefined on the new side alone is one: a frozen video must not drop out of the mean.
    """
    found: dict[tuple[str, str], list[str]] = {}
    for place in old.records.keys() | new.records.keys():
        (before, why_before), (now, why_now) = (_state(s.records.get(place), metric) for s in (old, new))
        if before not in ("", UNDEFINED, ABSENT):
            found.setdefault((old.name, before), []).append(why_before)
        if now not in ("", UNDEFINED) or (now == UNDEFINED and not before):
            found.setdefault((new.name, now), []).append(why_now)
    for which in (old, new):
        if which.unmade > len(found.get((which.name, ABSENT), ())):
            found[which.name, ABSENT] = [""] * which.unmade
    counts: dict[str, list[str]] = {}  # both sides often lack the same weights: that is said once
    for (name, state), reasons in sorted(found.items()):
        why = f"{state} ({reason})" if (reason := max(reasons)) else state
        counts.setdefault(why, []).append(f"{name}: {len(reasons)} ×")
    return tuple(f"scores are missing: {', '.join(sides)} {why}" for why, sides in counts.items())


def undefined_throughout(old: Side, new: Side, metric: str) -> bool:
    """Returns whether a metric looked at every video of both sides and has no value for any."""
    return all(_state(record, metric)[0] == UNDEFINED for one in (old, new) for record in one.records.values())


def _state(record: Record | None, metric: str) -> tuple[str, str]:
    """Returns what became of a score, empty for a number, and the reason that the record gives."""
    if record is None:
        return ABSENT, ""
    if record.status != "ok":
        return f"video {record.status}", record.reason
    score = record.scores.get(metric)
    if score is None:
        return "not scored", ""
    if score.status != "ok":
        return f"score {score.status}", score.reason
    return ("", "") if is_defined(score.value) else (UNDEFINED, score.reason)


def obstacle(old: Side, new: Side, metric: str) -> str:
    """Returns why the scores of both sides mean different things, with what to do; empty if they can be compared."""
    shared = old.records.keys() & new.records.keys()
    both = [replace(one.records[at], method=str(i)) for i, one in enumerate((old, new)) for at in shared]
    differ = {what for what in flags.FACTS if flags.unlike_most(both, what)}
    if "start" in differ:
        return "the videos continue different first chunks"
    if "length" in differ:
        return "the videos have different lengths; `score --frames` reads the first frames only"
    if flags.other_settings(both, metric):
        ways = " / ".join(flags.settings_labels(both, metric))
        return f"computed in different ways ({ways}); the command that made the older scores scores them anew"
    by_flow = flags.computed_by_flow(both, metric)
    for what, words in (("size", "sizes"), ("rate", "frame rates"), ("coding", "codings, one of them with loss")):
        if what in differ and (by_flow or (what == "rate" and flags.depends_on_rate(both, metric))):
            reads = "optical flow" if by_flow else "neighbouring frames"
            return f"it reads {reads}, and the videos have different {words}: bring all to one"
    return ""
