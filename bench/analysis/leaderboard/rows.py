"""The rows of the table: a method each, with its means, costs and flags."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Literal

from bench.analysis.dataframes.costs import summarize_costs
from bench.analysis.dataframes.summary import index_summaries
from bench.analysis.leaderboard.flags import Flag, collect_flags, find_incomparable_metrics
from bench.analysis.protocols.table_1 import find_published_row
from bench.analysis.results import Results
from bench.analysis.stats.intervals import NO_SUMMARY, Summary
from bench.analysis.temporal.windows import column_metric, column_reading
from bench.store.records import Record
from bench.store.run_info import RunInfo, settings_of_runs
from metrics.api import MetricInfo

Block = Literal["systems", "floors", "ceiling"]
"""Part of the table a row stands in; only systems are ranked, marked and tested."""

BLOCKS: tuple[Block, ...] = ("systems", "floors", "ceiling")
"""The parts of the table from top to bottom."""

BLOCK_BY_GROUP: Mapping[str, Block] = {"floor": "floors", "ceiling": "ceiling"}
"""Part of the table by the group that a method states; every other group is a system."""

TOY_WEIGHTS_PREFIX = "mini:"
"""Beginning of the names of weights that this project trained."""


@dataclass(frozen=True)
class TableRow:
    """One method.

    Attributes:
        method: name on the command line.
        title: name in tables.
        group: group in the published table, empty for a method that is not in it.
        block: part of the table it stands in.
        own_start: True if it makes its own first frames, where the others continue the shared ones.
        scores: summary by column.
        incomparable: metrics on which the row is not compared: computed with other settings than most rows', or by
            optical flow in frames of another size, rate or coding.
        cost: by key of `COSTS`; None where nothing was measured.
        planned: videos in the grid.
        ok: videos that exist.
        failed: videos whose method raised.
        skipped: videos whose method could not run here.
        flags: warnings.
        published: published mean by metric; empty for a method that is not in the published table.
        profile: name of the profile that its scores are of, or of several; empty without a score.
        hardware: what made most of its videos (`bench.analysis.dataframes.costs.hardware_name`): its costs are of these.
        with_loading: whether the times of every one of them hold the loading of weights.
        is_miniature: whether a small network of ours made its videos in place of the released one.
        marks: "best" or "second" by column, where the row has earned it.
        tied: columns on which the corrected paired test cannot tell the row apart from the best one.
    """

    method: str
    title: str
    group: str
    block: Block
    own_start: bool
    scores: Mapping[str, Summary]
    incomparable: frozenset[str]
    cost: Mapping[str, float | None]
    planned: int
    ok: int
    failed: int
    skipped: int
    flags: tuple[Flag, ...]
    published: Mapping[str, float]
    profile: str
    hardware: str
    with_loading: bool
    is_toy: bool
    marks: Mapping[str, str] = field(default_factory=dict)
    tied: frozenset[str] = frozenset()

    @property
    def ranked(self) -> bool:
        """True for a system that takes part in ranks and tests."""
        return self.block == "systems" and not self.unranked

    @property
    def unranked(self) -> str:
        """Why a system with videos is not ranked, as a clause; empty for one that is, and for references."""
        reasons = [flag.unranked for flag in self.flags if flag.unranked]
        return reasons[0] if reasons and self.block == "systems" else ""

    @property
    def is_incomparable(self) -> bool:
        """True if no score of the row can be compared with those of other rows."""
        return not all(flag.compared for flag in self.flags)

    def is_comparable(self, column: str) -> bool:
        """Returns whether a column was scored as that of other rows."""
        return column_metric(column) not in self.incomparable

    def is_compared_on(self, column: str) -> bool:
        """Returns whether the row's mean of a column may stand beside those of other rows, ranked or not."""
        return self.is_comparable(column) and not self.is_incomparable

    @property
    def pending(self) -> int:
        """Videos of the grid that have not been made yet."""
        return self.planned - self.ok - self.failed - self.skipped


def table_rows(results: Results, columns: Sequence[MetricInfo]) -> list[TableRow]:
    """Returns one row per method: systems in the order of StreamingT2V's Table 1, others, floors, the ceiling."""
    info, records = results.info, results.records
    incomparable = find_incomparable_metrics(records, [column_metric(column.name) for column in columns])
    flags = collect_flags(info.methods, records, results.method_infos)
    means = index_summaries(results.summary, {column_reading(column.name) for column in columns})
    shared = any(record.start for record in records)
    rows = []
    for name in info.methods:
        videos = results.videos[results.videos["method"] == name]
        done, statuses = videos[videos["status"] == "ok"], videos["status"].tolist()
        method, paper = results.method_infos.get(name), find_published_row(name)
        block = BLOCK_BY_GROUP.get(method.group, "systems") if method else "systems"
        hardware, cost = summarize_costs(done)
        rows.append(
            TableRow(
                method=name,
                title=next(iter(videos["title"]), method.title if method else name),
                group=paper.group,
                block=block,
                own_start=shared and method is not None and not method.continues_start,
                scores={column.name: means.get((column.name, name, 0), NO_SUMMARY) for column in columns},
                incomparable=frozenset(incomparable.get(name, ())),
                cost=cost,
                planned=len(videos) + results.count_pending(name),
                ok=len(done),
                failed=statuses.count("failed"),
                skipped=statuses.count("skipped"),
                flags=flags[name],
                published=paper.values,
                profile=_scoring_profiles(results.finished(name)),
                hardware=hardware,
                with_loading=len(done) > 0 and bool(done["with_loading"].all()),
                is_toy=block == "systems" and _uses_toy_weights(info, name),
            )
        )
    return sorted(rows, key=lambda row: (BLOCKS.index(row.block), find_published_row(row.method).place))


def ranked_methods(rows: Sequence[TableRow], columns: Sequence[MetricInfo]) -> dict[str, list[str]]:
    """Returns the methods that are compared with each other, by column."""
    return {c.name: [row.method for row in rows if row.ranked and row.is_comparable(c.name)] for c in columns}


def _scoring_profiles(done: Sequence[Record]) -> str:
    """Returns the names of the profiles that gave the scores of finished videos their settings."""
    scores = (score for record in done for score in record.scores.values() if score.status == "ok")
    return " + ".join(dict.fromkeys(score.profile for score in scores if score.profile))


def _uses_toy_weights(info: RunInfo, method: str) -> bool:
    settings = (run.get("methods", {}).get(method, {}) for run in settings_of_runs(info))
    return any(str(value).startswith(TOY_WEIGHTS_PREFIX) for own in settings for value in own.values())
