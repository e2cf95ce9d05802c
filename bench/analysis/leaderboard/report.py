"""Assemble the content of a report: the results table, its scorecard and its notes. Output formats only display it.

Example:
    >>> report = build_full_report(gather([Store("results/run")]), ReportOptions(sort="mawe"))  # doctest: +SKIP
    >>> report.rows[0].scores["mawe"].mean  # doctest: +SKIP
    52.3
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property

import pandas as pd

from bench._compat.retrained_weights import describe_mixed_weights
from bench._system.console import log_message
from bench._system.garbage_collection import gc_disabled
from bench.analysis.dataframes.breaks import describe_detector_agreement, describe_encoding_cuts
from bench.analysis.dataframes.comparisons import compare_pairs
from bench.analysis.leaderboard import fidelity
from bench.analysis.leaderboard.main_columns import (
    find_table_1_columns,
    find_variants,
    has_own_main_table,
    omit_diagnostics,
)
from bench.analysis.leaderboard.options import (
    ReportOptions,
    find_sort_column,
    find_sort_name,
    requests_appendix_formula,
)
from bench.analysis.leaderboard.printed_marks import match_marks_and_digits
from bench.analysis.leaderboard.protocol_table import (
    ProtocolTable,
    find_protocol,
    find_protocol_column,
    keep_named_totals,
    protocol_table,
    sort_by_column,
)
from bench.analysis.leaderboard.stability_curves import select_curve_rows
from bench.analysis.leaderboard.table_1 import Table1, build_table_1
from bench.analysis.metric_names import (
    HEADLINE_METRICS,
    STABILITY_METRICS,
    TIME_TO_FAILURE,
    is_derived_formula,
    is_time_to_failure,
)
from bench.analysis.model_events.pooling import ModelEvent, pool_events
from bench.analysis.model_events.videos import collect_videos
from bench.analysis.protocols.table_1 import TABLE_1
from bench.analysis.ranking.columns import table_columns
from bench.analysis.ranking.marks import mark_best, sort_rows
from bench.analysis.ranking.model_tests import compare_models
from bench.analysis.ranking.rows import BLOCKS, TableRow, ranked_methods, table_rows
from bench.analysis.ranking.stability import ModelStability, summarize_stability, withhold_unearned_leads
from bench.analysis.records.common_duration import describe_uncut, keep_common_duration
from bench.analysis.records.formula_scores import with_formula_scores
from bench.analysis.records.imported_lengths import mention_imports
from bench.analysis.records.plugins import describe_changed_directions, load_report_catalog
from bench.analysis.records.selection import select_metrics
from bench.analysis.records.sources import Sources
from bench.analysis.records.time_to_failure import list_limiting_scores, with_time_to_failure
from bench.analysis.records.training_runs import list_training_runs
from bench.analysis.results import Results
from bench.analysis.scorecard.build import build_scorecard
from bench.analysis.scorecard.card import Scorecard
from bench.analysis.scorecard.review import ReviewSummary, summarize_review
from bench.analysis.sentences.caveats import warn_about_scores, write_caveats
from bench.analysis.sentences.clip_to_clip import describe_clip_gaps, find_clip_gaps
from bench.analysis.sentences.detector import (
    describe_accuracy_by_length,
    describe_checks,
    describe_detector,
    find_detector_accuracies,
)
from bench.analysis.sentences.footnotes import (
    Note,
    NoteKind,
    describe_outdated_scores,
    explain_excused_degradation,
    name_encoding_cuts,
    select_notes,
    write_footnotes,
)
from bench.analysis.sentences.formulas import explain_formulas
from bench.analysis.sentences.identical_videos import describe_identical_models
from bench.analysis.sentences.inherited_settings import describe_inherited_settings
from bench.analysis.sentences.joined_clips import describe_joined_clips
from bench.analysis.sentences.model_events import describe_model_events
from bench.analysis.sentences.names import format_metric_list
from bench.analysis.sentences.scope import describe_shortening
from bench.analysis.temporal.derived_scores import describe_context
from bench.analysis.temporal.windows import VIDEO, column_metric, column_name
from bench.config.catalog import Catalog
from bench.config.training_steps import parse_step_name
from bench.planning.scoring_settings import DEFAULT_PROFILE
from bench.store.records import Record
from bench.store.run_info import RunInfo, generated_methods
from metrics.aggregation.drift import DRIFTS
from metrics.api import MetricInfo
from metrics.failures.jumps import CUT_DETECTORS
from metrics.failures.rules import find_degradation_metric
from metrics.stability import STABLE_TIME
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
        hidden_formulas: The derived formulas of MAWE that the user did not name. Table 1 and most files have them.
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
    hidden_formulas: tuple[MetricInfo, ...] = ()
    length: str = ""
    shorter: tuple[Report, ...] = field(default=(), repr=False)
    length_note: str = ""
    protocol_blocks: tuple[Report, ...] = field(default=(), repr=False)
    protocol_block_notes: tuple[str, ...] = ()
    original: Report | None = field(default=None, repr=False)
    event_cache: dict[tuple[Results, frozenset[str]], list[ModelEvent]] = field(default_factory=dict, repr=False)

    @property
    def data_columns(self) -> tuple[MetricInfo, ...]:
        """The columns of the data files."""
        return (*self.columns, *self.hidden_formulas)

    @property
    def blocks(self) -> dict[str, Report]:
        """The report of each length by its title, the shortest first. A single length has an empty title."""
        return {report.length: report for report in (*self.shorter, self)}

    @property
    def protocol_reports(self) -> tuple[Report, ...]:
        """The report behind each block of the protocol's table, the shortest first."""
        return self.protocol_blocks or (*self.shorter, self)

    def hides(self, metric: str) -> bool:
        """Return whether a metric is one of `hidden_formulas`, which get no figures of their own."""
        return any(column_metric(column.name) == metric for column in self.hidden_formulas)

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
        return self.build_scorecard(self._choose_scorecard_columns())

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
        return _describe_detection(self.results, self.stability)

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
    def training_curves(self) -> dict[str, dict[int, TableRow]]:
        """The rows of each training run's checkpoints with videos, by ascending step. Empty for a single checkpoint."""
        curves = {}
        for name, steps in list_training_runs(self.info).items():
            if rows := {steps[row.method]: row for row in self.rows if row.ok and row.method in steps}:
                curves[name] = dict(sorted(rows.items()))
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


@gc_disabled()
def build_short_report(
    results: Results,
    reading: str = VIDEO,
    sort: str = "",
    *,
    all_results: Results | None = None,
    named: Collection[str] = (),
) -> Report:
    """Build the table with its marks and tests. `build_full_report` adds the content that only the page and files need.

    Args:
        results: The results of the run.
        reading: "video" for plain scores, "vbench" for VBench's final scale, or a key of `DRIFTS`.
        sort: The metric by which to sort the rows within each block. Empty keeps the order of the published table.
        all_results: The results with every metric, if `results` has only those chosen for display.
        named: The metrics that the user chose for display.

    Raises:
        ConfigError: `sort` is not a column of the table, or the run has no values for `reading`.
    """
    columns = table_columns(results, reading)
    rows = table_rows(results, columns)
    if sort:
        rows = sort_rows(rows, find_sort_column(columns, sort))
    if all_results is None or all_results is results:
        comparisons = compare_models(results, rows, columns)
    else:
        comparisons = _compare_on_all_columns(all_results, reading, shown=columns)
    rows = mark_best(rows, columns, comparisons)
    formulas = filter(is_derived_formula, columns)
    hidden_formulas = tuple(column for column in formulas if column_metric(column.name) not in (*named, sort))
    columns = tuple(column for column in columns if column not in hidden_formulas)
    models = summarize_stability(results, rows)
    rows = withhold_unearned_leads(rows, models)
    stability = models if reading == VIDEO and _shows_stability(results) else ()
    if sort in (TIME_TO_FAILURE.name, STABLE_TIME):  # A model that never fails comes first, however short it is.
        flawless = {model.row.method for model in stability if _never_fails(model, sort)}
        rows.sort(key=lambda row: (BLOCKS.index(row.block), row.method not in flawless))

    detector = _describe_detection(results, stability)
    footnotes = (
        *write_footnotes(rows, columns, comparisons, results.records),
        *_as_notes([detector], STABILITY_METRICS),
        *_as_notes(results.notes),
    )
    num_checkpoints = sum(parse_step_name(row.method) is not None for row in rows)
    report = Report(
        results=results,
        reading=reading,
        columns=columns,
        rows=tuple(rows),
        comparisons=comparisons,
        footnotes=footnotes,
        stability=stability,
        has_row_order=bool(sort) or num_checkpoints > 1,
        hidden_formulas=hidden_formulas,
    )
    rows = [replace(row, is_in_table_1=report.has_table_1) for row in rows]
    return replace(report, rows=match_marks_and_digits(rows, report.data_columns, comparisons))


def set_variants_apart(report: Report, variants: frozenset[str], *, are_chosen: bool = False) -> Report:
    """Move the variants below the rule of Table 1, and give their marks to the models above it.

    They stay in place if the models `are_chosen` by the user, or if fewer than two ranked models would be left, as in
    an ablation. The tests in `comparisons` still cover all ranked models.
    """
    report = replace(report, variants=variants)
    others = [row for row in report.rows if row.method not in variants]
    num_contenders = sum(row.ranked and row.ok > 0 for row in others)
    if not report.has_table_1 or are_chosen or num_contenders < 2 or len(others) == len(report.rows):
        return report
    marked = mark_best(others, report.data_columns, report.comparisons)
    marked = withhold_unearned_leads(marked, summarize_stability(report.results, marked))
    marks = {row.method: row.marks for row in marked}
    rows = []
    for row in report.rows:
        rows.append(replace(row, marks=marks.get(row.method, {}), is_variant_below_rule=row.method in variants))
    return replace(report, rows=match_marks_and_digits(rows, report.data_columns, report.comparisons))


def _shows_stability(results: Results) -> bool:
    """Return whether degradation was scored, and whether the chosen metrics include one of `HEADLINE_METRICS`."""
    is_chosen = any(metric.name in HEADLINE_METRICS for metric in results.info.metrics)
    return is_chosen and any(find_degradation_metric(record.scores) for record in results.records)


def _compare_on_all_columns(results: Results, reading: str, shown: Sequence[MetricInfo]) -> pd.DataFrame:
    """Return the tests of the shown columns. Hidden columns are tested too, so that hiding one changes no p-value."""
    columns = table_columns(results, reading)
    comparisons = compare_models(results, table_rows(results, columns), columns)
    is_shown = comparisons["metric"].isin([column.name for column in shown])
    return comparisons[is_shown].reset_index(drop=True)


def _describe_detection(results: Results, stability: Sequence[ModelStability]) -> str:
    sentences = []
    if stability:
        rows = [model.row for model in stability]
        sentences += [describe_detector(results.records), *describe_accuracy_by_length(results.records, rows)]
    if stability or any(map(is_time_to_failure, results.info.metrics)):
        sentences.append(describe_checks(results.records))
    return " ".join(filter(None, sentences))


def _never_fails(model: ModelStability, column: str) -> bool:
    """Return whether no video of a comparable model has a failure that a survival time counts."""
    if model.has_other_detector or model.row.broken:
        return False
    if column == STABLE_TIME:
        return all(video.degradation_onset is None for video in model.videos.values())
    return not model.onsets


def _as_notes(sentences: Sequence[str], metrics: tuple[str, ...] = ()) -> tuple[Note, ...]:
    return tuple(Note(NoteKind.OTHER, sentence, metrics=metrics) for sentence in sentences if sentence)


def build_run_report(sources: Sources) -> Report:
    """Build the report that `run` and `score` print. They draw no curves, so a missing plugin needs no note."""
    catalog, _ = load_report_catalog(sources.info, ())
    return _assemble_report(sources, ReportOptions(), catalog, missing=())


def build_full_report(sources: Sources, options: ReportOptions) -> Report:
    """Build the report for some options, including fidelity and the published results of the protocol."""
    catalog, missing = load_report_catalog(sources.info, options.plugins)
    for note in (*missing, *describe_changed_directions(sources, catalog)):
        log_message(f"note: {note}")
    return _assemble_report(sources, options, catalog, missing)


def _assemble_report(sources: Sources, options: ReportOptions, catalog: Catalog, missing: Sequence[str]) -> Report:
    """Build a report on the common duration of the videos. `missing` has the notes on plugins that were not loaded."""
    classes = {name: plugin.cls for name, plugin in catalog.metrics.items()}
    method_infos = {name: plugin.info for name, plugin in catalog.methods.items()}
    sources = with_time_to_failure(sources)
    common = keep_common_duration(sources, classes)
    is_requested = requests_appendix_formula(options)
    all_results = Results(with_formula_scores(common.sources, is_requested=is_requested), classes, method_infos)
    whole_results = all_results
    if common.note:
        whole_results = Results(with_formula_scores(sources, is_requested=is_requested), classes, method_infos)
    protocol = find_protocol(sources)
    results = all_results
    column_titles: dict[str, str] = {}
    named: set[str] = set()
    if options.metrics:
        info, column_titles = select_metrics(all_results.info, protocol, options.metrics)
        named = {metric.name for metric in info.metrics}
        if named.issuperset(TABLE_1):
            formulas = filter(is_derived_formula, all_results.info.metrics)
            info = replace(info, metrics=(*info.metrics, *(metric for metric in formulas if metric.name not in named)))
        results = Results(replace(all_results.sources, info=info), classes, method_infos)
    reading = options.drift or options.scale or VIDEO
    sort_column = find_protocol_column(protocol, all_results.info, options.sort)
    sort = "" if sort_column else find_sort_name(options.sort, results, reading)
    report = build_short_report(results, reading, sort, all_results=all_results, named=named)
    report = _apply_user_order(report, options)
    report = set_variants_apart(report, find_variants(catalog), are_chosen=bool(options.methods))
    if common.note:
        uncut_results = Results(replace(whole_results.sources, info=results.info), classes, method_infos)
        report = replace(report, duration_note=common.note, uncut_results=uncut_results)

    outdated = tuple(describe_outdated_scores(results.records))
    warnings = (*describe_mixed_weights(sources.info, sources.records), *(note.full_text for note in outdated))
    warnings = (*describe_clip_gaps(find_clip_gaps(sources, protocol)), *warnings)
    if protocol is not None:
        table = protocol_table(protocol, whole_results, report.rows, column_titles, all_results)
        table = keep_named_totals(table, column_titles) if options.metrics else table
        report = _sort_by_column(report, table, sort_column) if sort_column else replace(report, protocol=table)
        warnings = (*table.caveats, *warnings)
    setting_notes = (*describe_inherited_settings(sources), *describe_joined_clips(common.sources))
    warnings = (*describe_identical_models(sources), *setting_notes, *sources.hidden_notes, *warnings)
    remarks = [
        *_as_notes([*common.sources.notes, *missing]),
        *_as_notes(describe_detector_agreement(results.records), CUT_DETECTORS),
        *_as_notes(describe_encoding_cuts(results.records), ("scuts",)),
    ]
    for metric in common.uncut_metrics:
        remarks.append(Note(NoteKind.WHOLE_VIDEOS, describe_uncut([metric]), metrics=(metric.name,)))
    footnotes = (*report.footnotes, *outdated, *select_notes(remarks, report.columns))
    review = summarize_review(results, report.rows)
    return replace(report, footnotes=footnotes, warnings=warnings, review=review)


def _sort_by_column(report: Report, table: ProtocolTable, column: str) -> Report:
    """Return a report with a protocol's table, in which all tables start with the best value in one of its columns."""
    table = sort_by_column(table, column)
    places = {row.method: place for place, row in enumerate(table.rows)}
    rows = sorted(report.rows, key=lambda row: (BLOCKS.index(row.block), places.get(row.method, len(places))))
    return replace(report, protocol=table, rows=tuple(rows), has_row_order=True)


def _apply_user_order(report: Report, options: ReportOptions) -> Report:
    """Put the rows of each block and the columns in the order given by `--methods` and `--metrics`."""
    rows = list(report.rows)
    columns = list(report.columns)
    if options.methods and not options.sort:
        rows.sort(key=lambda row: (BLOCKS.index(row.block), report.info.methods.index(row.method)))
    if options.metrics:
        names = [metric.name for metric in report.info.metrics]
        columns.sort(key=lambda column: names.index(column_metric(column.name)))
    return replace(
        report,
        rows=tuple(rows),
        columns=tuple(columns),
        has_row_order=report.has_row_order or bool(options.methods),
        has_column_order=bool(options.metrics),
    )
