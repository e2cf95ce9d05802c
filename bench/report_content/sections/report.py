"""The content of a report: its rows, rankings and scorecard. `bench.reporting.tables` builds its tables."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum
from functools import cached_property

import pandas as pd

from bench.analysis.dataframes.comparisons import compare_pairs
from bench.analysis.metric_names import (
    MAWE,
    MAWE_SCRIPT,
    is_time_to_failure,
)
from bench.analysis.model_events.model_videos import collect_videos
from bench.analysis.model_events.pooling import ModelEvent, pool_events
from bench.analysis.ranking.marks import Ranking, withhold_tests
from bench.analysis.ranking.own_columns import OwnColumn
from bench.analysis.ranking.rows import BLOCKS, TableRow, ranked_methods
from bench.analysis.ranking.stability_order import ModelStability
from bench.analysis.records.imported_lengths import mention_imports
from bench.analysis.records.training_runs import group_consecutive_runs, list_training_runs
from bench.analysis.results import Results
from bench.analysis.temporal.windows import VIDEO, column_metric, column_name, column_reading
from bench.config.profile import DEFAULT_PROFILE
from bench.report_content.scorecard.build import build_scorecard
from bench.report_content.scorecard.card import Scorecard
from bench.report_content.scorecard.review_summary import ReviewSummary
from bench.report_content.sections import fidelity_summary
from bench.report_content.sections.ablation_content import Ablation
from bench.report_content.sections.drift_column import DriftColumn
from bench.report_content.sections.main_columns import find_table_1_columns, omit_diagnostics
from bench.report_content.sections.protocol_results.table import ProtocolTable
from bench.report_content.sections.stability_curves import WindowCurves, select_curve_rows
from bench.report_content.sections.table_1_content import Table1Analysis, analyze_table_1
from bench.report_content.sentences.detector import (
    describe_accuracy_by_length,
    describe_checks,
    describe_detector,
    find_detector_accuracies,
)
from bench.report_content.sentences.event_descriptions import describe_model_events
from bench.report_content.sentences.notes import Note
from bench.report_content.sentences.scope import describe_shortening
from bench.report_content.sentences.unfinished import qualify_if_unfinished
from bench.store.run_info import RunInfo, generated_methods
from metrics.aggregation.drift import DRIFTS
from metrics.api import MetricInfo
from metrics.stability.accuracy import DetectorAccuracy

MAX_SCORECARD_COLUMNS = 3
"""A scorecard shows this many metrics, unless the user chooses them."""


class MainTable(StrEnum):
    """The kind of table with which a report opens, apart from an ablation."""

    TABLE_1 = "table_1"
    """StreamingT2V's Table 1: MAWE, SCuts and CLIP."""

    PROTOCOL = "protocol"
    """The table of the run's protocol."""

    STABILITY = "stability"
    """The scorecard, which says how long the models last."""

    SCORES = "scores"
    """The mean scores, if no other kind applies."""


@dataclass(frozen=True)
class Category:
    """One value of a tag, with the report on its prompts."""

    value: str
    num_prompts: int
    report: Report


@dataclass(frozen=True)
class Categories:
    """The blocks of `report --by`.

    Attributes:
        tag: The name of the tag.
        blocks: Its values, in natural order.
        num_untagged: The number of prompts without the tag.
        has_overlap: Whether a prompt has several values.
    """

    tag: str
    blocks: tuple[Category, ...]
    num_untagged: int
    has_overlap: bool


@dataclass(frozen=True, eq=False)
class Report:
    """The results table of a run, with its scorecard and notes.

    Attributes:
        results: The DataFrames behind the table.
        reading: "video" if the table shows plain scores, "vbench" for VBench's final scale, or a drift definition.
        columns: The columns, from left to right.
        rows: One row per model, grouped by block.
        comparisons: The paired tests of the ranked models. See `bench.analysis.dataframes.comparisons`.
        rankings: The ranking of each column, by name.
        main_table: The kind of table with which the report opens.
        notes: The notes on the run. `column_notes` adds those that follow from a table's columns.
        protocol: The published table with the measured models added, if the run follows a protocol.
        stability: How long each model lasts, the longest-lasting first. Empty if that was not scored.
        has_row_order: Whether the user chose the order of the rows, or the rows are steps of a training run.
        has_column_order: Whether the user chose the order of the columns.
        title: The heading of the page. Empty for the name of the run.
        label: The text that is appended to each LaTeX label, or empty.
        ablation: The tests against the user's baselines, or None without any.
        categories: The reports on the values of the user's tag, or None without one.
        highlight: The method that the tables and figures emphasize, or empty.
        questions: The questions that the blind comparison asks about each pair.
        own_columns: The user's columns for the main table and the ablation.
        citations: The BibTeX keys of each model, by method or by the title of a published model.
        drift: The drift that stands beside the scores, or None. It is the last of `columns`.
        clip_curves: The curves of the protocol's imported columns, or None.
        duration_note: The caveat that the videos were cut to their common duration, or empty.
        uncut_results: The results before that cut, or None if there was no cut.
        review: The result of the blind review, or None if there are no answers.
        variants: The built-in variants of the paper's models.
        length: The title of this report's block if there are several lengths, such as "60 s". Otherwise empty.
        shorter: The reports of the shorter lengths, in ascending order. See `bench.report_content.sections.lengths`.
        length_note: The sentence for a caption that names the length, if there are shorter ones.
        protocol_blocks: The reports behind the blocks of the protocol's table, if these have different models.
        protocol_block_notes: The sentences on such blocks.
        original: The report that this one only reorders or retitles. Both share its scorecard and its Table 1.
        event_cache: `model_events` by results and models. Copies of a report share it, because pooling is slow.
    """

    results: Results
    reading: str
    columns: tuple[MetricInfo, ...]
    rows: tuple[TableRow, ...]
    comparisons: pd.DataFrame
    rankings: Mapping[str, Ranking]
    main_table: MainTable = MainTable.SCORES
    notes: tuple[Note, ...] = ()
    protocol: ProtocolTable | None = None
    stability: tuple[ModelStability, ...] = ()
    has_row_order: bool = False
    has_column_order: bool = False
    title: str = ""
    label: str = ""
    ablation: Ablation | None = None
    categories: Categories | None = field(default=None, repr=False)
    highlight: str = ""
    questions: tuple[str, ...] = ()
    own_columns: tuple[OwnColumn, ...] = ()
    citations: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    drift: DriftColumn | None = None
    clip_curves: WindowCurves | None = None
    duration_note: str = ""
    uncut_results: Results | None = None
    review: ReviewSummary | None = None
    variants: frozenset[str] = frozenset()
    length: str = ""
    shorter: tuple[Report, ...] = field(default=(), repr=False)
    length_note: str = ""
    protocol_blocks: tuple[Report, ...] = field(default=(), repr=False)
    protocol_block_notes: tuple[str, ...] = ()
    original: Report | None = field(default=None, repr=False)
    event_cache: dict[tuple[Results, frozenset[str]], list[ModelEvent]] = field(default_factory=dict, repr=False)

    @property
    def blocks(self) -> dict[str, Report]:
        """The report of each length by its title, the shortest first. A single length has an empty title."""
        return {report.length: report for report in (*self.shorter, self)}

    @property
    def protocol_reports(self) -> tuple[Report, ...]:
        """The report behind each block of the protocol's table, the shortest first."""
        return self.protocol_blocks or (*self.shorter, self)

    @property
    def lengths(self) -> list[str]:
        """The titles of the main table's lengths, the shortest first. Empty unless there are several."""
        blocks = self.protocol_reports if self.main_table is MainTable.PROTOCOL else [*self.blocks.values()]
        return [block.length for block in blocks] if len(blocks) > 1 else []

    @property
    def drift_columns(self) -> tuple[MetricInfo, ...]:
        """The one of `columns` that is the drift beside the scores, if there is one."""
        return tuple(column for column in self.columns if self.drift and column.name == self.drift.info.name)

    def explain_column(self, name: str, title: str) -> str:
        """Return the legend of a column of this table or of its protocol. Only a drift of `--drift` has one."""
        reading = column_reading(name)
        if self.drift and reading != VIDEO:
            return f"{title}: {self.drift.meaning}."
        return f"Drift: {DRIFTS[reading].title}." if reading in DRIFTS else ""

    @property
    def with_whole_videos(self) -> Report:
        """This table with the results of the whole videos, from which the files on single videos are written."""
        return self if self.uncut_results is None else replace(self, results=self.uncut_results)

    @cached_property
    def table_1(self) -> Table1Analysis | None:
        """The answer and the curves of Table 1. None unless it is the main table."""
        if self.original is not None:
            return self.original.table_1
        if self.main_table is not MainTable.TABLE_1:
            return None
        rankings = [self.rankings[column.name] for column in find_table_1_columns(self.results, self.columns)]
        return analyze_table_1(self.results, self.scorecard.rows, rankings, self.highlight)

    @property
    def ordered_rows(self) -> tuple[TableRow, ...]:
        """The rows as people read them: the longest-lasting first, unless the user or a paper gives the order."""
        if self.has_row_order:
            return tuple(sorted(self.rows, key=lambda row: (BLOCKS.index(row.block), row.is_variant_below_rule)))
        if self.main_table is MainTable.TABLE_1:
            return tuple(sorted(self.rows, key=lambda row: (BLOCKS.index(row.block), row.method in self.variants)))
        if self.main_table is not MainTable.STABILITY:
            return self.rows
        positions = {model.row.method: position for position, model in enumerate(self.stability)}
        rows = sorted(self.rows, key=lambda row: (BLOCKS.index(row.block), positions.get(row.method, len(positions))))
        return tuple(rows)

    @property
    def curve_rows(self) -> list[TableRow]:
        """The rows that the stability curves of Table 1 show."""
        return select_curve_rows(self.ordered_rows, self.highlight)

    @property
    def shortening_note(self) -> str:
        """The sentence for a caption if videos were shortened, whether by an option or to their common duration."""
        records = self.results.records
        return self.duration_note or mention_imports(describe_shortening(self.rows, records), records)

    @cached_property
    def scorecard(self) -> Scorecard:
        """Each model's failures. Without Table 1 or a protocol's table, it is the answer of the report."""
        if self.original is not None:
            return self.original.scorecard
        scorecard = build_scorecard(
            self.results,
            table=self.ordered_rows,
            columns=self._choose_scorecard_columns(),
            rankings=self.rankings,
            comparisons=self.comparisons,
            events=self.model_events,
            review=self.review,
            with_verdict=self.main_table is not MainTable.TABLE_1,
        )
        if self.main_table in (MainTable.TABLE_1, MainTable.PROTOCOL):  # Their answers mention an unfinished run.
            return scorecard
        verdict = fidelity_summary.describe_fidelity(self.results) or scorecard.verdict
        return replace(scorecard, verdict=qualify_if_unfinished(verdict, self.rows, self.results))

    def _choose_scorecard_columns(self) -> Sequence[MetricInfo]:
        has_failure_times = any(map(is_time_to_failure, self.columns))
        if self.main_table is MainTable.TABLE_1 or (has_failure_times and self.main_table is not MainTable.SCORES):
            return ()
        columns = [column for column in self.columns if column not in self.drift_columns]
        scored = [column for column in columns if any(row.scores[column.name].n for row in self.rows)]
        if scored and self.has_column_order:
            return scored
        if any(column.name == MAWE for column in scored):
            scored = [column for column in scored if column.name != MAWE_SCRIPT]
        return omit_diagnostics(scored or columns)[:MAX_SCORECARD_COLUMNS]

    @property
    def detector_notes(self) -> list[str]:
        """The sentences on the variant and accuracy of the degradation metric, and on missing checks for failures."""
        records = self.results.records
        sentences = []
        if self.stability:
            rows = [model.row for model in self.stability]
            sentences += [describe_detector(records), " ".join(describe_accuracy_by_length(records, rows))]
        if self.stability or any(map(is_time_to_failure, self.info.metrics)):
            sentences.append(describe_checks(records))
        return sentences

    @property
    def accuracies(self) -> dict[str, DetectorAccuracy | None]:
        """The accuracy of the time to failure with each detector of degradation, by name. None if not measured."""
        return find_detector_accuracies(self.results.records) if self.stability else {}

    @property
    def model_events(self) -> list[ModelEvent]:
        """The events that a model shows at the same time, or with the same period, under different prompts."""
        methods = frozenset(row.method for row in self.rows if row.is_model)
        key = (self.results, methods)
        if key not in self.event_cache:
            self.event_cache[key] = pool_events(collect_videos(self.results, methods))
        return self.event_cache[key]

    @property
    def event_sentences(self) -> tuple[str, ...]:
        """`model_events` in words, the most widespread first."""
        return tuple(describe_model_events(self.model_events, {row.method: row.title for row in self.rows}))

    @property
    def info(self) -> RunInfo:
        """The description of the run."""
        return self.results.info

    @property
    def by_name(self) -> dict[str, MetricInfo]:
        """All columns and metrics by name, starting with the columns of the table."""
        columns = {column.name: column for column in self.columns}
        return columns | {metric.name: metric for metric in self.info.metrics if metric.name not in columns}

    @property
    def profile(self) -> str:
        """The name of the scoring profile. If there are several, each is listed with its models."""
        titles: dict[str, list[str]] = {}
        for row in self.rows:
            if row.profile:
                titles.setdefault(row.profile, []).append(row.title)
        if len(titles) < 2:
            return next(iter(titles), self.info.profile)
        return "; ".join(f"{profile} for {', '.join(model_titles)}" for profile, model_titles in titles.items())

    @property
    def chosen_profile(self) -> str:
        """`profile`, or "" if only external videos were scored and the user left the profile at its default."""
        is_default = self.profile == DEFAULT_PROFILE and not self.info.profile_named
        return "" if is_default and not generated_methods(self.info) else self.profile

    @property
    def training_curves(self) -> dict[tuple[str, ...], dict[int, TableRow]]:
        """The rows of each curve by ascending step, under the names of its runs. Empty for a single checkpoint."""
        runs = list_training_runs(self.info)
        with_videos = {row.method: row for row in self.rows if row.ok}
        curves = {}
        for group in group_consecutive_runs(runs):
            names = tuple(name for name in group if runs[name].keys() & with_videos.keys())
            steps = {method: step for name in names for method, step in runs[name].items()}
            if rows := {steps[method]: row for method, row in with_videos.items() if method in steps}:
                curves[names] = dict(sorted(rows.items()))
        return curves if sum(map(len, curves.values())) > 1 else {}

    @cached_property
    def summary(self) -> pd.DataFrame:
        """The `summary` DataFrame, sorted like the table."""
        return self.sort_like_table(self.results.summary, ["metric", "method", "reading", "window"])

    def sort_like_table(self, frame: pd.DataFrame, names: list[str]) -> pd.DataFrame:
        """Sort a DataFrame by the columns `names`, with metrics and models in the order of the table."""
        metrics = list(dict.fromkeys((*self.by_name, *frame["metric"].cat.categories)))
        methods = [row.method for row in self.rows]
        ordered = frame.assign(
            metric=frame["metric"].cat.set_categories(metrics, ordered=True),
            method=frame["method"].cat.set_categories(methods, ordered=True),
        )
        return ordered.sort_values(names, ignore_index=True)

    @cached_property
    def values(self) -> dict[str, dict[str, float | None]]:
        """The scores of every video, by record key and column. Includes the drift or scaled values that are shown."""
        records = self.results.records
        values = {}
        for record in records:
            values[record.key] = {name: score.value for name, score in record.scores.items()}
        for name in (column.name for column in self.columns if column_reading(column.name) != VIDEO):
            metric = column_metric(name)
            scores = (self.drift.results if self.drift else self.results).scores
            shown = scores[(scores["reading"] == column_reading(name)) & (scores["metric"] == metric)]
            for video, value in shown[["video", "value"]].itertuples(index=False):
                if metric in records[video].scores:
                    values[records[video].key][name] = None if pd.isna(value) else value
        return values

    @cached_property
    def drift_tests(self) -> pd.DataFrame:
        """The paired tests of every metric under every drift definition."""
        names = {metric.name for metric in self.info.metrics}
        metrics = [metric for metric in self.by_name.values() if metric.name in names]
        drifts = [replace(metric, name=column_name(metric.name, drift)) for metric in metrics for drift in DRIFTS]
        tests = compare_pairs(ranked_methods(self.rows, drifts), drifts, self.results.scores, over_metrics=False)
        return withhold_tests(tests, self.rows)
