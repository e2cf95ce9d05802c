"""The content of a report: the results table, its scorecard and its notes. Output formats only display it."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property

import pandas as pd

from bench.analysis.dataframes.comparisons import compare_pairs
from bench.analysis.leaderboard import fidelity
from bench.analysis.leaderboard.main_columns import (
    find_table_1_columns,
    has_own_main_table,
    omit_diagnostics,
)
from bench.analysis.leaderboard.protocol.table import (
    ProtocolTable,
)
from bench.analysis.leaderboard.stability_curves import select_curve_rows
from bench.analysis.leaderboard.table_1 import Table1, build_table_1
from bench.analysis.metric_names import (
    is_time_to_failure,
)
from bench.analysis.model_events.pooling import ModelEvent, pool_events
from bench.analysis.model_events.videos import collect_videos
from bench.analysis.ranking.rows import BLOCKS, TableRow, ranked_methods
from bench.analysis.ranking.stability import ModelStability
from bench.analysis.records.imported_lengths import mention_imports
from bench.analysis.records.time_to_failure import list_limiting_scores
from bench.analysis.records.training_runs import group_consecutive_runs, list_training_runs
from bench.analysis.results import Results
from bench.analysis.scorecard.build import build_scorecard
from bench.analysis.scorecard.card import Scorecard
from bench.analysis.scorecard.review import ReviewSummary
from bench.analysis.sentences.caveats import warn_about_scores, write_caveats
from bench.analysis.sentences.detector import (
    describe_accuracy_by_length,
    describe_checks,
    describe_detector,
    find_detector_accuracies,
)
from bench.analysis.sentences.footnotes import (
    Note,
    NoteKind,
    explain_excused_degradation,
    name_encoding_cuts,
    select_notes,
)
from bench.analysis.sentences.formulas import explain_formulas
from bench.analysis.sentences.model_events import describe_model_events
from bench.analysis.sentences.names import format_metric_list
from bench.analysis.sentences.scope import describe_shortening
from bench.analysis.sentences.unfinished import qualify_if_unfinished
from bench.analysis.temporal.derived_scores import describe_context
from bench.analysis.temporal.windows import VIDEO, column_metric, column_name
from bench.config.profile import DEFAULT_PROFILE
from bench.store.records import Record
from bench.store.run_info import RunInfo, generated_methods
from metrics.aggregation.drift import DRIFTS
from metrics.api import MetricInfo
from metrics.stability.accuracy import DetectorAccuracy

MAX_SCORECARD_COLUMNS = 3
"""A scorecard shows this many metrics, unless the user chooses them."""


@dataclass(frozen=True, eq=False)
class Report:
    """The results table of a run, with its scorecard and notes.

    Attributes:
        results: The DataFrames behind the table.
        reading: "video" if the table shows plain scores, "vbench" for VBench's final scale, or a drift definition.
        columns: The columns, from left to right.
        rows: One row per model, grouped by block.
        comparisons: The paired tests of the ranked models. See `bench.analysis.dataframes.comparisons`.
        footnotes: The notes under the table.
        protocol: The published table with the measured models added, if the run follows a protocol.
        stability: How long each model lasts, the longest-lasting first. Empty if that was not scored.
        has_row_order: Whether the user chose the order of the rows, or the rows are steps of a training run.
        has_column_order: Whether the user chose the order of the columns.
        title: The heading of the page. Empty for the name of the run.
        highlight: The method that the figures emphasize, or empty.
        duration_note: The caveat that the videos were cut to their common duration, or empty.
        warnings: The caveats on identical videos, settings, the protocol and outdated scores, also in the scorecard.
        uncut_results: The results before that cut, or None if there was no cut.
        review: The result of the blind review, or None if there are no answers.
        variants: The built-in variants of the paper's models. See `set_variants_apart`.
        length: The title of this report's block if there are several lengths, such as "60 s". Otherwise empty.
        shorter: The reports of the shorter lengths, in ascending order. See `bench.analysis.leaderboard.lengths`.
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
    footnotes: tuple[Note, ...]
    protocol: ProtocolTable | None = None
    stability: tuple[ModelStability, ...] = ()
    has_row_order: bool = False
    has_column_order: bool = False
    title: str = ""
    highlight: str = ""
    duration_note: str = ""
    warnings: tuple[str, ...] = ()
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
    def with_whole_videos(self) -> Report:
        """This table with the results of the whole videos, from which the files on single videos are written."""
        return self if self.uncut_results is None else replace(self, results=self.uncut_results)

    def has_winner(self, column: str) -> bool:
        """Return whether some models have a significant lead in a column."""
        return any(column in row.leads for row in self.rows)

    @cached_property
    def leads_with_stability(self) -> bool:
        """True if the report opens with how long the models last, rather than with a paper's table."""
        has_model = any(model.row.is_model for model in self.stability)
        return has_model and not has_own_main_table(self.results, self.columns)

    @cached_property
    def has_table_1(self) -> bool:
        """True if the report opens with StreamingT2V's Table 1: MAWE, SCuts and CLIP."""
        columns = find_table_1_columns(self.results, self.columns)
        return any(row.scores[column.name].mean is not None for row in self.rows for column in columns)

    @cached_property
    def table_1(self) -> Table1 | None:
        """The finished Table 1, which every format prints. None unless `has_table_1`."""
        if self.original is not None:
            return self.original.table_1
        if not self.has_table_1:
            return None
        columns = find_table_1_columns(self.results, self.columns)
        return build_table_1(self.results, self.scorecard, columns, self.comparisons, self.highlight)

    @property
    def ordered_rows(self) -> tuple[TableRow, ...]:
        """The rows as people read them: the longest-lasting first, unless the user or a paper gives the order."""
        if self.has_row_order:
            return tuple(sorted(self.rows, key=lambda row: (BLOCKS.index(row.block), row.is_variant_below_rule)))
        if self.has_table_1:
            return tuple(sorted(self.rows, key=lambda row: (BLOCKS.index(row.block), row.method in self.variants)))
        if not self.leads_with_stability:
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
        shortening = self.duration_note or mention_imports(describe_shortening(self.rows, records), records)
        return f"{shortening} {self.length_note}".strip()

    @cached_property
    def scorecard(self) -> Scorecard:
        """The answer of the report: one sentence, one row per model, and a few notes."""
        if self.original is not None:
            return self.original.scorecard
        scorecard = self.build_scorecard(self._choose_scorecard_columns())
        if self.has_table_1:  # Its own answer says whether it is unfinished.
            return scorecard
        return replace(scorecard, verdict=qualify_if_unfinished(scorecard.verdict, self.rows, self.results))

    def build_scorecard(self, main_columns: Sequence[MetricInfo]) -> Scorecard:
        """Return the scorecard of some columns. Without columns, it shows the time to failure."""
        scorecard = build_scorecard(
            self.results,
            table=self.ordered_rows,
            main_columns=main_columns,
            comparisons=self.comparisons,
            events=self.model_events,
            warnings=(*self.warnings, *fidelity.warn_of_uncompared(self.results)),
            remarks=(self.duration_note, *self._list_column_remarks(main_columns)),
            review=self.review,
        )
        return replace(scorecard, verdict=fidelity.describe_fidelity(self.results) or scorecard.verdict)

    def _choose_scorecard_columns(self) -> Sequence[MetricInfo]:
        if self.leads_with_stability and any(map(is_time_to_failure, self.columns)):
            return ()
        scored = [column for column in self.columns if any(row.scores[column.name].n for row in self.rows)]
        if scored and self.has_column_order:
            return scored
        table_1 = [column for column in find_table_1_columns(self.results, self.columns) if column in scored]
        return table_1 or omit_diagnostics(scored or self.columns)[:MAX_SCORECARD_COLUMNS]

    @property
    def caveats(self) -> tuple[str, ...]:
        """The warnings on the table of all columns."""
        return self.list_caveats(self.columns)

    def list_caveats(self, columns: Sequence[MetricInfo]) -> tuple[str, ...]:
        """Return the warnings on a table that shows these columns."""
        records = self.results.records
        caveats = [*self.warnings, *write_caveats(self.rows, columns, records), self.duration_note]
        if any(map(is_time_to_failure, columns)):
            caveats += list_limiting_scores(self.results.sources)
        return tuple(filter(None, caveats))

    def list_column_notes(self, columns: Sequence[MetricInfo]) -> list[str]:
        """Return what a table of these columns adds to the scorecard's notes, and why some metrics have no column."""
        further_columns = [column for column in columns if not self.scorecard.shows_all([column.name])]
        notes = [
            *warn_about_scores(self.rows, further_columns, self.results.records),
            *self._list_column_remarks(further_columns),
            *self.describe_unscored(self.columns),
            *explain_excused_degradation(self.rows, columns),
            explain_formulas(columns, self.results.records),
            *name_encoding_cuts(self.rows, columns),
        ]
        return [note for note in dict.fromkeys(notes) if note and note not in self.scorecard.all_notes]

    def _list_column_remarks(self, columns: Sequence[MetricInfo]) -> list[str]:
        metrics = [column_metric(column.name) for column in columns]
        context = describe_context(self.results.records, metrics)
        return [*self.describe_unscored(columns), *self.describe_uncut(columns), *context]

    def describe_uncut(self, columns: Sequence[MetricInfo]) -> list[str]:
        """Return a sentence for each of these columns that covers more than the common duration."""
        return [note.text for note in select_notes(self.footnotes, columns) if note.kind is NoteKind.WHOLE_VIDEOS]

    @property
    def notes(self) -> tuple[str, ...]:
        """The text of every note under the table."""
        return (*(note.full_text for note in self.footnotes), *self.results.series_errors)

    @property
    def detector(self) -> str:
        """The variant and accuracy of the degradation metric, and what the checks for failures left out."""
        return describe_detection(self.results, self.stability)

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

    def describe_unscored(self, columns: Sequence[MetricInfo]) -> list[str]:
        """Return a sentence on the columns in which no model has a value, for each reason that their scores give."""
        columns_by_reason: dict[str, list[MetricInfo]] = {}
        for column in columns:
            if not any(row.scores[column.name].n for row in self.rows):
                reason = _find_common_reason(self.results.records, column.name)
                columns_by_reason.setdefault(reason, []).append(column)
        notes = []
        for reason, unscored in columns_by_reason.items():
            note = f"No model in this table has a score for {format_metric_list(unscored)}"
            notes.append(f"{note}: {reason}." if reason else f"{note}.")
        return notes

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
        if self.reading == VIDEO:
            return values
        scores = self.results.scores
        shown = scores.loc[scores["reading"] == self.reading, ["video", "metric", "value"]]
        for video, metric, value in shown.itertuples(index=False):
            record = records[video]
            if metric in record.scores:
                values[record.key][column_name(metric, self.reading)] = None if pd.isna(value) else value
        return values

    @cached_property
    def drift_tests(self) -> pd.DataFrame:
        """The paired tests of every metric under every drift definition."""
        names = {metric.name for metric in self.info.metrics}
        metrics = [metric for metric in self.by_name.values() if metric.name in names]
        drifts = [replace(metric, name=column_name(metric.name, drift)) for metric in metrics for drift in DRIFTS]
        return compare_pairs(ranked_methods(self.rows, drifts), drifts, self.results.scores, over_metrics=False)


def _find_common_reason(records: Sequence[Record], metric: str) -> str:
    """Return why a metric has no value, if all of its scores give the same reason, and otherwise ""."""
    reasons = set()
    for record in records:
        score = record.scores.get(metric)
        if score is not None and score.status == "ok":
            reasons.add(score.reason)
    return reasons.pop() if len(reasons) == 1 else ""


def describe_detection(results: Results, stability: Sequence[ModelStability]) -> str:
    """Return the sentences on the detector of degradation, and on what the checks for failures left out."""
    sentences = []
    if stability:
        rows = [model.row for model in stability]
        sentences += [describe_detector(results.records), *describe_accuracy_by_length(results.records, rows)]
    if stability or any(map(is_time_to_failure, results.info.metrics)):
        sentences.append(describe_checks(results.records))
    return " ".join(filter(None, sentences))
