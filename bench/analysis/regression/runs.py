"""Two versions of a model as the rows `OLD` and `NEW` of one table, and what keeps their scores from being compared.

Example:
    >>> row_of("results/ours:svd"), row_of("s3://bucket/run"), row_of("s3://bucket/run:svd")
    (('results/ours', 'svd'), ('s3://bucket/run', ''), ('s3://bucket/run', 'svd'))
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from bench.analysis.dataframes.seeds import use_name_as_prompt
from bench.analysis.leaderboard import flags
from bench.analysis.leaderboard.inline_code import without_backticks
from bench.analysis.regression.added_metrics import is_added
from bench.analysis.regression.outdated_frames import OUTDATED_FRAMES, OUTDATED_OBSTACLE, flag_outdated
from bench.analysis.results import Results
from bench.analysis.sources import Sources, gather
from bench.analysis.stats.intervals import is_defined
from bench.analysis.temporal import derived_scores as derived
from bench.errors import ConfigError
from bench.store.bundles import open_records
from bench.store.records import Record
from bench.store.run_info import external_method_info

SIDES = OLD, NEW = "old", "new"
"""Names of the rows."""

NO_NOISE_AND_BLUR_NOTE = (
    "Noise and blur are not compared: they are read from the scores of `exposure`, which some videos lack or have from "
    "an earlier release. Score both versions into new folders, with `exposure` among the metrics."
)
"""Note of a comparison that noise or blur would pass unseen."""

NO_BREAKS_NOTE = (
    "Freezes, loops and cuts are not counted: that takes the scores of scuts, stillness, exposure and collapse. Score "
    "both versions with `--profile gate`, which needs neither weights nor optical flow."
)
"""Note of a comparison that frozen videos would pass unseen."""

ABSENT, UNDEFINED = "no video", "undefined"
"""What may stand in place of a score: nobody made the video, or the metric has no value for it."""


def split_run_argument(named: str) -> tuple[str, str]:
    """Returns folder, address or bundle, and the row behind the last colon; an empty row where none is named."""
    where, _, row = named.rpartition(":")
    if not where or Path(named).exists() or "/" in row or "\\" in row:
        return named, ""
    return where, row


def open_versions(*words: str, named: Collection[str] = ()) -> Sources:
    """Returns the rows that one word or two name, `RUN` or `RUN:ROW`, as the old version and the new one.

    A run with several rows needs one; where only one word names it, the other run's row of the same name is taken.
    `named` is as for `combine_versions`.

    Raises:
        ConfigError: a run has several rows, or none of that name.
        StoreError: there is no run, or it cannot be read.
    """
    places = [split_run_argument(word) for word in words]
    runs = [gather([open_records(where)], keep_variants=True) for where, _ in places]
    rows = [_resolve_method(run, row, where) for run, (where, row) in zip(runs, places, strict=True)]
    if places[0][0] != places[-1][0]:
        rows = [rows[0] or rows[1], rows[1] or rows[0]]
    for run, row, word, (where, _) in zip(runs, rows, words, places, strict=True):
        if not run.info.methods:
            raise ConfigError(" ".join((f"{word}: there is no row to compare.", *run.notes)))
        if row not in run.info.methods:
            rows_there = ", ".join(run.info.methods)
            raise ConfigError(f"{word}: it has the rows {rows_there}; name one, such as {where}:{run.info.methods[0]}")
    return combine_versions(*zip(runs, rows, words, strict=True), named=named)


def combine_versions(*versions: tuple[Sources, str, str], named: Collection[str] = ()) -> Sources:
    """Returns rows of some runs as `OLD` and `NEW`; each is given as its run, its name there, and its title.

    Videos without a text go by their names. The metrics are those of the old run, and of the new run those that
    are `named` or were added by a release (see `bench.analysis.regression.added_metrics`).
    """
    records, places, cells, titles = [], {}, [], {}
    for side, (run, row, called) in zip(SIDES, versions, strict=False):
        titles[side] = without_backticks(called)
        cells += [f"{side}/{key}" for method, key in (cell.split("/", 1) for cell in run.info.cells) if method == row]
        for record in (record for record in run.records if record.method == row):
            key = f"{side}-{record.key}"  # two versions of a program make other videos under the same key
            records.append(replace(use_name_as_prompt(record), key=key, method=side, title=titles[side]))
            places[key] = run.places[record.key]
    runs = [run for run, _, _ in versions]
    old = runs[0].info
    in_old = {metric.name for metric in old.metrics}
    only_new = [metric for metric in runs[-1].info.metrics if metric.name not in in_old]
    info = replace(
        old,
        methods=tuple(titles),
        metrics=(*old.metrics, *(metric for metric in only_new if metric.name in named or is_added(metric))),
        cells=tuple(cells),
        method_infos={side: external_method_info(side, called) for side, called in titles.items()},
    )
    notes = tuple(note for run in runs for note in run.notes)
    return Sources(info, flag_outdated(records), places, notes).with_common_variant()


def version_title(results: Results, side: str) -> str:
    """Returns how tables and sentences call a side."""
    return results.method_infos[side].title


def version_videos(results: Results, side: str) -> dict[flags.PairingKey, Record]:
    """Returns the videos of a side by the prompt and seed by which they are paired."""
    return {(record.prompt_key, record.seed): record for record in results.records if record.method == side}


def pair_videos(results: Results) -> list[tuple[Record, Record]]:
    """Returns the old and the new video of every prompt and seed that both sides have.

    Raises:
        ConfigError: there is none.
    """
    old, new = version_videos(results, OLD), version_videos(results, NEW)
    if shared := sorted(old.keys() & new.keys()):
        return [(old[place], new[place]) for place in shared]
    have = "; ".join(
        f"{version_title(results, side)} has {len({text for text, _ in own})} prompts with the seeds "
        f"{', '.join(map(str, sorted({seed for _, seed in own}))) or '(none)'}"
        for side, own in ((OLD, old), (NEW, new))
    )
    raise ConfigError(f"no video of one prompt and seed is on both sides: {have}. Make or score both for the same ones")


def _resolve_method(run: Sources, row: str, where: str) -> str:
    """Returns the name of a row that is named by name or title, of the only row of a run, or nothing."""
    if not row:
        return run.info.methods[0] if len(run.info.methods) == 1 else ""
    titles = {record.title: record.method for record in run.records}
    found = titles.get(row, row)
    if found not in run.info.methods:
        raise ConfigError(f"{where}:{row}: there is no such row, only {', '.join(run.info.methods) or 'none at all'}")
    return found


def add_derived_metrics(sides: Sources) -> Sources:
    """Returns the sides with noise, blur and breaks among their metrics, where every scored video of both tells them.

    Where only some do, a note says so: without them, a noisy or frozen version can pass. Where `exposure` was never
    scored, nobody expects them.
    """
    if not any(derived.EXPOSURE in record.scores for record in sides.records):
        return sides
    count_breaks = partial(
        derived.with_breaks,
        metrics=derived.shared_break_metrics(sides.records),
        flashes=derived.can_detect_flashes(sides.records),
    )
    for derive, metrics, note in (
        (derived.with_noise_and_blur, (derived.NOISE, derived.BLUR), NO_NOISE_AND_BLUR_NOTE),
        (count_breaks, (derived.BREAKS,), NO_BREAKS_NOTE),
    ):
        if any(own.name == metric.name for own in sides.info.metrics for metric in metrics):
            continue  # a plugin metric has this name
        records = tuple(map(derive, sides.records))
        if all(metrics[0].name in record.scores for record in records if record.status == "ok"):
            sides = replace(sides, info=replace(sides.info, metrics=(*sides.info.metrics, *metrics)), records=records)
        else:
            sides = replace(sides, notes=(*sides.notes, note))
    return sides


# -- what keeps two scores from being compared -------------------------------------------------------------------------


def describe_missing_scores(results: Results, metric: str) -> tuple[str, ...]:
    """Returns a clause for every reason why scores of `metric` are missing, with how many on which side.

    A video that only the new side has is no gap, nor is a score that is undefined on both sides. A score that is
    undefined on the new side alone is one: a frozen video must not drop out of the mean.
    """
    old, new = version_videos(results, OLD), version_videos(results, NEW)
    found: dict[tuple[str, str], list[str]] = {}
    for place in old.keys() | new.keys():
        (before, why_before), (now, why_now) = (_score_state(own.get(place), metric) for own in (old, new))
        if before not in ("", UNDEFINED, ABSENT):
            found.setdefault((OLD, before), []).append(why_before)
        if now not in ("", UNDEFINED) or (now == UNDEFINED and not before):
            found.setdefault((NEW, now), []).append(why_now)
    for side in SIDES:
        if (unmade := results.count_pending(side)) > len(found.get((side, ABSENT), ())):
            found[side, ABSENT] = [""] * unmade
    counts: dict[str, list[str]] = {}  # both sides often lack the same weights: that is said once
    for (side, state), reasons in sorted(found.items(), key=lambda gap: (SIDES.index(gap[0][0]), gap[0][1])):
        why = f"{state} ({reason})" if (reason := max(reasons)) else state
        counts.setdefault(why, []).append(f"{version_title(results, side)}: {len(reasons)} ×")
    return tuple(f"{', '.join(sides)} {why}" for why, sides in counts.items())


def is_always_undefined(results: Results, metric: str) -> bool:
    """Returns whether a metric looked at every video of both sides and has no value for any."""
    return all(_score_state(record, metric)[0] == UNDEFINED for record in results.records)


def _score_state(record: Record | None, metric: str) -> tuple[str, str]:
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


def why_incomparable(both: Sequence[Record], metric: str) -> str:
    """Returns why the scores of paired videos mean different things, with what to do; empty if they can be compared."""
    if any(OUTDATED_FRAMES in record.flags for record in both):
        return OUTDATED_OBSTACLE
    differ = {what for what in flags.VIDEO_PROPERTIES if flags.find_mismatched_models(both, what)}
    if "start" in differ:
        return "the videos continue different first chunks"
    if "length" in differ:
        return "the videos have different lengths; `score --frames` reads the first frames only"
    if flags.find_other_settings(both, metric):
        ways = " / ".join(flags.settings_labels(both, metric))
        return f"computed in different ways ({ways}); the command that made the older scores scores them anew"
    by_flow = flags.uses_optical_flow(both, metric)
    for what, words in (("size", "sizes"), ("rate", "frame rates"), ("coding", "codings, one of them with loss")):
        if what in differ and (by_flow or (what == "rate" and flags.depends_on_rate(both, metric))):
            reads = "optical flow" if by_flow else "neighbouring frames"
            return f"it reads {reads}, and the videos have different {words}: bring all to one"
    return ""
