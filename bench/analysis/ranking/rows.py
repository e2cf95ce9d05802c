"""The rows of the results table: one per model, with its mean scores, costs and flags."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from statistics import median_high
from typing import Literal

from bench._system.console import count_noun
from bench.analysis.dataframes.break_rows import are_most_cuts_from_encoding
from bench.analysis.dataframes.costs import summarize_costs
from bench.analysis.dataframes.summary import index_summaries, is_lower_bound
from bench.analysis.exclusion_rules.flags import (
    Flag,
    FlagKind,
    collect_flags,
)
from bench.analysis.exclusions import Cause, Exclusion, Level, select_exclusions
from bench.analysis.metric_names import MAWE, MAWE_SCRIPT, is_mawe
from bench.analysis.protocols.published_table_1 import find_published_row
from bench.analysis.ranking.digits import choose_decimals, get_usual_decimals
from bench.analysis.results import Results
from bench.analysis.stats.intervals import NO_SUMMARY, Summary, has_heavy_tail
from bench.analysis.temporal.windows import VIDEO, column_reading
from bench.store.records import Opening, Record
from bench.store.run_info import RunInfo, settings_of_runs
from generators.api import MethodInfo
from metrics.api import MetricInfo

Block = Literal["systems", "floors", "ceiling"]
"""A section of the table: models, trivial baselines or the ground truth. Only models are ranked and tested."""

BLOCKS: tuple[Block, ...] = ("systems", "floors", "ceiling")
"""The sections of the table, from top to bottom."""

BLOCK_BY_GROUP: Mapping[str, Block] = {"floor": "floors", "ceiling": "ceiling"}
"""The section for a method's declared group. All other groups are regular models."""

RowOpening = Literal[Opening, "unchecked", ""]

OPENING_PRECEDENCE: tuple[RowOpening, ...] = ("last frame", "other", "unchecked", "chunk")
"""A row has the first of these results that one of its videos has."""

TOY_WEIGHTS_PREFIX = "mini:"
"""The prefix of the names of this project's toy weights."""


@dataclass(frozen=True)
class TableRow:
    """The facts on one model in the results table. Its marks are in each column's `Ranking`.

    Attributes:
        method: The name used on the command line.
        title: The name shown in tables.
        group: The model's group in the published table, or empty if it is not listed there.
        block: The section of the table.
        own_start: True if others continue the shared first chunk, and this model is not known to.
        scores: The summary of each column.
        exclusions: The exclusions of the model. See `bench.analysis.exclusion_rules.rules`.
        cost: Costs by key of `COSTS`. None if not measured.
        planned: Number of videos in the grid.
        ok: Number of finished videos.
        failed: Number of videos whose generation raised an error.
        skipped: Number of videos whose method could not run on this machine.
        flags: Warnings about the model's videos.
        published: Published means by metric. Empty if the model is not in the published table.
        profile: The profile or profiles that it was scored with. Empty without scores.
        hardware: The hardware that generated most of its videos. `cost` covers only those videos.
        with_loading: True if the times of all its videos include loading the weights.
        is_toy: True if its videos come from our toy weights instead of the pretrained ones.
        broken: The kind of each broken video. See `metrics.content.KINDS`.
        lower_bounds: Columns whose mean is only a lower bound, because some videos end before they fail.
        usual_count: The median number of finished videos among the models that have any.
        largest_count: The largest number of finished videos of any model.
        decimals: The fewest decimals to print, by column and by metric. See `bench.analysis.ranking.digits`.
        is_variant_below_rule: True for a variant that Table 1 shows below its horizontal rule. It does not compete.
        has_encoding_cuts: True if most of the cuts that SCuts counts are keyframes or repeated frames.
        has_heavy_tailed_mawe: True if its MAWE varies so much between prompts that its interval is too narrow.
        opening: What its external videos begin with; see `_summarize_openings`. Empty for generated videos.
        has_toy_videos: True for a toy model, and for any other method that was run in the toy benchmark.
    """

    method: str
    title: str
    group: str
    block: Block
    own_start: bool
    scores: Mapping[str, Summary]
    exclusions: tuple[Exclusion, ...]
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
    broken: tuple[str, ...] = ()
    lower_bounds: frozenset[str] = frozenset()
    usual_count: int = 0
    largest_count: int = 0
    decimals: Mapping[str, int] = field(default_factory=dict)
    is_variant_below_rule: bool = False
    has_encoding_cuts: bool = False
    has_heavy_tailed_mawe: bool = False
    has_toy_videos: bool = False
    opening: RowOpening = ""

    @property
    def has_doubtful_start(self) -> bool:
        """True if the model has `own_start`, although nothing shows that it generates its own first frames."""
        return self.own_start and self.opening in ("unchecked", "last frame")

    @property
    def is_model(self) -> bool:
        """False for a trivial baseline and for the ground truth."""
        return self.block == "systems"

    def find_exclusion(self, level: Level, column: str | None = None) -> Exclusion | None:
        """Return the first exclusion at a level or above, in a column or for the whole row."""
        return next((own for own in self.exclusions if own.level >= level and own.covers(column)), None)

    def is_excluded_for(self, *causes: Cause) -> bool:
        """Return whether one of some rules applies to the model, in any column."""
        return any(exclusion.cause in causes for exclusion in self.exclusions)

    def without_exclusions(self, *causes: Cause) -> TableRow:
        """Return the row as if some rules did not apply."""
        return replace(self, exclusions=tuple(own for own in self.exclusions if own.cause not in causes))

    @property
    def ranked(self) -> bool:
        """True if the model takes part in rankings and tests."""
        return self.is_ranked_on(None)

    def is_ranked_on(self, column: str | None) -> bool:
        """Return whether the model takes part in the ranking and the tests of a column."""
        return self.is_model and self.find_exclusion(Level.NOT_RANKED, column) is None

    @property
    def unranked(self) -> str:
        """A few words on why the model is not ranked. Empty for ranked models and for baselines."""
        exclusion = self.find_exclusion(Level.NOT_RANKED) if self.is_model else None
        return "" if exclusion is None else exclusion.label or exclusion.reason

    @property
    def is_below_rule(self) -> bool:
        """True if Table 1 shows the row only for reference: a variant, a trivial baseline or the ground truth."""
        return not self.is_model or self.is_variant_below_rule

    @property
    def reference_note(self) -> str:
        """The note that a trivial baseline or the ground truth declares to explain its scores. Empty for a model."""
        if self.is_model:
            return ""
        return next((flag.word for flag in self.flags if flag.kind is FlagKind.REMARK), "")

    def is_inflated_by_encoding(self, column: str) -> bool:
        """Return whether the model's mean in a column mostly counts cuts that come from the encoding."""
        return self.has_encoding_cuts and column == "scuts"

    def is_compared_on(self, column: str | None) -> bool:
        """Return whether the model's mean in a column, or given None any mean, can be compared with the others."""
        return self.find_exclusion(Level.NOT_COMPARED, column) is None

    @property
    def pending(self) -> int:
        """The number of planned videos that have not been attempted yet."""
        return self.planned - self.ok - self.failed - self.skipped

    @property
    def expected(self) -> int:
        """The number of videos that the model should have: those planned, or as many as the other models have."""
        return max(self.planned, self.usual_count)

    @property
    def lacks_videos(self) -> bool:
        """True if some of its videos raised an error, were skipped, are pending or were never planned."""
        return self.ok < self.expected

    @property
    def count_label(self) -> str:
        """A label such as "6/12 videos" if it lacks videos, or "6 videos" if another model has more. Otherwise ""."""
        if self.lacks_videos:
            return f"{self.ok}/{self.expected} videos"
        return count_noun(self.ok, "video") if self.ok < self.largest_count else ""


def find_block(method: MethodInfo | None) -> Block:
    """Return the section of the table for a method. One without a description is a regular model."""
    return BLOCK_BY_GROUP.get(method.group, "systems") if method else "systems"


def table_rows(results: Results, columns: Sequence[MetricInfo]) -> list[TableRow]:
    """Return one row per model: those of StreamingT2V's Table 1 in its order, other models, then the baselines."""
    info = results.info
    records = results.records
    readings = {column_reading(column.name) for column in columns}
    means = index_summaries(results.summary_with(readings), readings) if columns else {}
    heavy_tailed = _find_heavy_tailed_models(results, columns)
    shared_starts = {record.start for record in records if record.start}
    rows = []
    for name in info.methods:
        videos = results.videos[results.videos["method"] == name]
        finished = videos[videos["status"] == "ok"]
        finished_records = results.finished(name)
        statuses = videos["status"].tolist()
        method = results.method_infos.get(name)
        paper = find_published_row(name)
        block = find_block(method)
        method_title = method.title if method else name
        hardware, cost = summarize_costs(finished, finished_records)
        is_generated = any(not record.source for record in finished_records)
        exclusions = select_exclusions(results.exclusions, name)
        own_records = [records[index] for index in results.indices_by_method.get(name, ())]
        opening = _summarize_openings(own_records, shared_starts)
        continues_start = method is None or method.continues_start or opening == "chunk"
        rows.append(
            TableRow(
                method=name,
                title=videos["title"].iloc[0] if len(videos) else method_title,
                group=paper.group,
                block=block,
                own_start=bool(shared_starts) and not continues_start,
                opening=opening,
                scores={column.name: means.get((column.name, name, 0), NO_SUMMARY) for column in columns},
                exclusions=exclusions,
                cost=cost,
                planned=len(videos) + results.count_pending(name),
                ok=len(finished),
                failed=statuses.count("failed"),
                skipped=statuses.count("skipped"),
                flags=collect_flags(own_records, method, exclusions),
                published=paper.values,
                profile=_scoring_profiles(finished_records),
                hardware=hardware,
                with_loading=len(finished) > 0 and bool(finished["with_loading"].all()),
                is_toy=block == "systems" and _uses_toy_weights(info, name),
                broken=tuple(record.broken for record in finished_records if record.broken),
                has_encoding_cuts=are_most_cuts_from_encoding(finished_records),
                has_heavy_tailed_mawe=name in heavy_tailed,
                has_toy_videos=_uses_toy_weights(info, name) or (is_generated and _has_toy_first_chunk(info)),
                lower_bounds=frozenset(column.name for column in columns if is_lower_bound(column, finished_records)),
            )
        )
    usual_count = median_high([row.ok for row in rows if row.ok] or [0])
    largest_count = max((row.ok for row in rows if row.is_model), default=0)
    decimals = {metric.name: get_usual_decimals(metric) for metric in info.metrics}
    decimals |= {column.name: _choose_column_decimals(rows, column) for column in columns}
    rows = [replace(row, usual_count=usual_count, largest_count=largest_count, decimals=decimals) for row in rows]
    return sorted(rows, key=lambda row: (BLOCKS.index(row.block), find_published_row(row.method).position))


def _summarize_openings(records: Sequence[Record], shared_starts: Collection[str]) -> RowOpening:
    """Return "chunk" if all of a model's external videos begin with one of some first chunks, or else why not."""
    if not any(record.source for record in records):
        return ""
    checks = (record.opening for record in records if record.status == "ok")
    results = {check.result if check and check.start in shared_starts else "unchecked" for check in checks}
    return next((result for result in OPENING_PRECEDENCE if result in results), "unchecked")


def _find_heavy_tailed_models(results: Results, columns: Sequence[MetricInfo]) -> set[str]:
    """Return the methods whose MAWE has a heavy tail. Of two formulas, the one that Table 1 ranks decides."""
    metrics = {column.name for column in columns if is_mawe(column)}
    if MAWE in metrics:
        metrics.discard(MAWE_SCRIPT)
    methods = set()
    for metric in metrics:
        scores = results.scores_with([VIDEO])
        mawe = scores[(scores["metric"] == metric) & (scores["reading"] == VIDEO)]
        for method, videos in mawe.groupby("method", observed=True):
            if has_heavy_tail(videos.groupby("prompt")["value"].mean().to_numpy()):
                methods.add(str(method))
    return methods


def _choose_column_decimals(rows: Sequence[TableRow], column: MetricInfo) -> int:
    """Return the decimals of a column. Those of a user's metric also separate the two ends of each interval."""
    summaries = [row.scores[column.name] for row in rows]
    for_means = choose_decimals(column, [summary.mean for summary in summaries])
    for_intervals = [choose_decimals(column, [summary.low, summary.high]) for summary in summaries]
    return max([for_means, *for_intervals])


def has_any_mean(rows: Iterable[TableRow], column: MetricInfo) -> bool:
    """Return whether at least one model has a value in a column."""
    return any(row.scores[column.name].mean is not None for row in rows)


def ranked_methods(rows: Sequence[TableRow], columns: Sequence[MetricInfo]) -> dict[str, list[str]]:
    """Return the methods that are tested against each other, by column."""
    return {column.name: [row.method for row in rows if row.is_ranked_on(column.name)] for column in columns}


def _scoring_profiles(finished: Sequence[Record]) -> str:
    """Return the names of the profiles that the videos were scored with, joined by " + "."""
    profiles = []
    for record in finished:
        profiles += [score.profile for score in record.scores.values() if score.status == "ok" and score.profile]
    return " + ".join(dict.fromkeys(profiles))


def _uses_toy_weights(info: RunInfo, method: str) -> bool:
    return any(_names_toy_weights(run.get("methods", {}).get(method, {})) for run in settings_of_runs(info))


def _has_toy_first_chunk(info: RunInfo) -> bool:
    return any(_names_toy_weights(run.get("first_chunk") or {}) for run in settings_of_runs(info))


def _names_toy_weights(settings: Mapping[str, object]) -> bool:
    return any(str(value).startswith(TOY_WEIGHTS_PREFIX) for value in settings.values())
