"""Build a `Report` from the results of a run and the user's options.

Example:
    >>> report = build_full_report(load_results([Store("results/run")]), ReportOptions(sort="mawe"))  # doctest: +SKIP
    >>> report.rows[0].scores["mawe"].mean  # doctest: +SKIP
    52.3
"""

from collections.abc import Collection, Sequence
from dataclasses import replace

import pandas as pd

from bench._system.console import escape_text, log_message
from bench._system.garbage_collection import gc_disabled
from bench.analysis.dataframes.break_rows import describe_detector_agreement, describe_encoding_cuts
from bench.analysis.loader import LoadedResults
from bench.analysis.metric_names import HEADLINE_METRICS
from bench.analysis.ranking.marks import rank_columns, separate_marks, sort_rows
from bench.analysis.ranking.model_tests import compare_models
from bench.analysis.ranking.rows import BLOCKS, TableRow, has_any_mean, table_rows
from bench.analysis.ranking.stability_order import ModelStability, summarize_stability
from bench.analysis.ranking.table_columns import table_columns
from bench.analysis.records.common_duration import describe_uncut
from bench.analysis.records.plugins import describe_changed_directions
from bench.analysis.records.selection import select_metrics
from bench.analysis.results import Results
from bench.analysis.temporal.windows import VIDEO, column_metric, column_reading
from bench.config.training_steps import parse_step_name
from bench.errors import ConfigError
from bench.report_content.scorecard.review_summary import summarize_review
from bench.report_content.sections.drift_column import (
    DriftColumn,
    add_imported_drifts,
    build_protocol_column,
    find_drift_column,
    find_drift_metric,
)
from bench.report_content.sections.main_columns import (
    find_table_1_columns,
    find_variants,
    has_own_main_table,
)
from bench.report_content.sections.protocol_results.build import build_imported_columns, protocol_table
from bench.report_content.sections.protocol_results.lookup import find_protocol, find_protocol_column
from bench.report_content.sections.protocol_results.table import ProtocolTable, keep_named_totals, sort_by_column
from bench.report_content.sections.report import MainTable, Report
from bench.report_content.sections.report_options import (
    ReportOptions,
    find_sort_column,
    find_sort_name,
)
from bench.report_content.sections.selection_notes import list_selection_notes
from bench.report_content.sentences.clip_to_clip import describe_clip_gaps, find_clip_gaps
from bench.report_content.sentences.footnotes import describe_outdated_scores
from bench.report_content.sentences.identical_videos import describe_identical_models
from bench.report_content.sentences.inherited_settings import describe_inherited_settings
from bench.report_content.sentences.joined_clips import describe_joined_clips
from bench.report_content.sentences.notes import Note, make_remarks, make_warnings, pair_warnings
from bench.store.bundles import LISTING_FILE
from bench.store.external_videos import stated_rate
from metrics.aggregation.drift import DRIFTS, why_undefined
from metrics.api import MetricInfo
from metrics.failures.jumps import CUT_DETECTORS
from metrics.failures.rules import find_degradation_metric
from metrics.failures.time_to_failure import TIME_TO_FAILURE
from metrics.stability import STABLE_TIME


@gc_disabled()
def build_short_report(
    results: Results,
    reading: str = VIDEO,
    sort: str = "",
    *,
    all_results: Results | None = None,
    variants: Collection[str] = (),
) -> Report:
    """Build the rows, rankings and tests. `build_full_report` adds the content that only the page and files need.

    Args:
        results: The results of the run.
        reading: "video" for plain scores, "vbench" for VBench's final scale, or a key of `DRIFTS`.
        sort: The metric by which to sort the rows within each block. Empty keeps the order of the published table.
        all_results: The results with every metric, if `results` has only those chosen for display.
        variants: The methods that do not compete in Table 1. The tests still cover them.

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
    table_1_columns = find_table_1_columns(results, columns)
    if any(has_any_mean(rows, column) for column in table_1_columns):
        rows = _set_variants_apart(rows, variants)
    rankings = rank_columns(rows, columns, comparisons, as_printed=table_1_columns)
    stability = summarize_stability(results, rows) if reading == VIDEO and _shows_stability(results) else ()
    if sort in (TIME_TO_FAILURE.name, STABLE_TIME):  # A model that never fails comes first, however short it is.
        flawless = {model.row.method for model in stability if _never_fails(model, sort)}
        rows.sort(key=lambda row: (BLOCKS.index(row.block), row.method not in flawless))

    num_checkpoints = sum(parse_step_name(row.method) is not None for row in rows)
    report = Report(
        results=results,
        reading=reading,
        columns=columns,
        rows=separate_marks(rows, rankings),
        comparisons=comparisons,
        rankings=rankings,
        notes=tuple(make_remarks(*results.notes)),
        stability=stability,
        has_row_order=bool(sort) or num_checkpoints > 1,
    )
    return replace(report, main_table=_choose_main_table(report))


def _choose_main_table(report: Report) -> MainTable:
    """Return the first kind of table that applies to the results, and has the columns that the user chose."""
    has_table_1 = any(has_any_mean(report.rows, own) for own in find_table_1_columns(report.results, report.columns))
    if report.protocol is not None and _can_open_with_protocol(report):
        table = report.protocol
        is_only_implied = table.protocol.name != report.info.profile  # by imported scores
        prefers_metrics = has_table_1 or (is_only_implied and bool(table.further_metrics))
        if not prefers_metrics or _names_protocol_columns(report, table):
            return MainTable.PROTOCOL
    if has_table_1:
        return MainTable.TABLE_1
    has_model = any(model.row.is_model for model in report.stability)
    if has_model and not has_own_main_table(report.results, report.columns):
        return MainTable.STABILITY
    return MainTable.SCORES


def _names_protocol_columns(report: Report, table: ProtocolTable) -> bool:
    """Return whether the user chose a column that only the protocol's table has, such as a total."""
    metrics = {column.name for column in report.columns}
    return table.has_chosen_columns and any(
        name not in metrics and (column.metric not in metrics or column.reading not in (VIDEO, "moving"))
        for name, column in table.columns.items()
    )


def _can_open_with_protocol(report: Report) -> bool:
    """Return whether the protocol's table has values, and no option asks for another table."""
    table = report.protocol
    if table is None or table.ranking is None or report.info.reference:
        return False
    has_values = any(name in row.values for row in table.rows for name in table.columns)
    names_other_metrics = report.has_column_order and not table.has_chosen_columns
    fits_reading = report.reading == VIDEO or not table.has_videos  # For result files, the table has the drifts.
    return has_values and fits_reading and not names_other_metrics


def _set_variants_apart(rows: Sequence[TableRow], variants: Collection[str]) -> list[TableRow]:
    """Move variants below the rule of Table 1, unless fewer than two ranked models would be left, as in an ablation."""
    if sum(row.ranked and row.ok > 0 for row in rows if row.method not in variants) < 2:
        return list(rows)
    return [replace(row, is_variant_below_rule=row.method in variants) for row in rows]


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


def _never_fails(model: ModelStability, column: str) -> bool:
    """Return whether no video of a comparable model has a failure that a survival time counts."""
    if model.has_other_detector or model.row.broken:
        return False
    if column == STABLE_TIME:
        return all(video.degradation_onset is None for video in model.videos.values())
    return not model.onsets


def build_run_report(loaded: LoadedResults) -> Report:
    """Build the report that `run` and `score` print. They draw no curves, so they read no windows of a series."""
    return _assemble_report(loaded, ReportOptions(), missing=())


def build_full_report(loaded: LoadedResults, options: ReportOptions) -> Report:
    """Build the report for some options, including fidelity and the published results of the protocol."""
    return add_series_errors(build_table_report(loaded, options))


def add_series_errors(report: Report) -> Report:
    """Return a report with the notes on its missing curves. Finding these reads all windows of every series."""
    return replace(report, notes=(*report.notes, *make_remarks(*report.results.series_errors)))


def build_table_report(loaded: LoadedResults, options: ReportOptions) -> Report:
    """Build the report behind a paper's tables, which need no notes on curves."""
    for note in (
        *loaded.plugin_notes,
        *describe_changed_directions(loaded.whole, loaded.catalog),
        *list_selection_notes(loaded.whole, options.methods),
    ):
        log_message(f"note: {note}")
    return _assemble_report(loaded, options, loaded.plugin_notes)


def _assemble_report(loaded: LoadedResults, options: ReportOptions, missing: Sequence[str]) -> Report:
    """Build a report on the common duration of the videos. `missing` has the notes on plugins that were not loaded."""
    protocol = find_protocol(loaded.whole)
    if drift_metric := find_drift_metric(loaded.whole.info, protocol, options):
        loaded = add_imported_drifts(loaded, drift_metric, options.drift_definition)
    sources, common, catalog = loaded.whole, loaded.common, loaded.catalog
    all_results = loaded.tabulate(common.sources)
    whole_results = loaded.tabulate(sources) if common.note else all_results
    results = all_results
    named: list[MetricInfo] = []
    column_titles: dict[str, str] = {}
    if options.metrics:
        folders = [str(store) for store in sources.stores if not (store.path / LISTING_FILE).exists()]  # No bundles
        info, column_titles = select_metrics(all_results.info, protocol, options.metrics, folders)
        results = loaded.tabulate(replace(all_results.sources, info=info))
        named = [] if info is all_results.info else [*info.metrics]
    reading = VIDEO if drift_metric else options.drift or options.scale or VIDEO
    sort_column = find_protocol_column(protocol, all_results.info, options.sort)
    sort = "" if sort_column else find_sort_name(options.sort, results, reading)
    variants = () if options.methods else find_variants(catalog)  # The variants that the user chooses compete.
    report = build_short_report(results, reading, sort, all_results=all_results, variants=variants)
    report = _apply_user_order(replace(report, variants=find_variants(catalog)), options)
    if drift_metric and (drift := find_drift_column(all_results, results.info, drift_metric, options)):
        report = _add_drift_column(report, drift)
    if common.note:
        uncut_results = loaded.tabulate(replace(whole_results.sources, info=results.info))
        report = replace(report, duration_note=common.note, uncut_results=uncut_results)

    notes = make_warnings(*describe_identical_models(sources), *describe_inherited_settings(sources))
    notes += make_warnings(*describe_joined_clips(common.sources), in_caption=True)
    notes += make_warnings(*sources.hidden_notes)
    if protocol is not None:
        added = build_imported_columns(protocol, named)
        added |= build_protocol_column(report.drift, protocol, column_titles) if report.drift else {}
        table = protocol_table(protocol, whole_results, report.rows, column_titles, all_results, added)
        table = keep_named_totals(table, column_titles) if options.metrics else table
        shown = {*table.columns, *(column.metric for column in table.columns.values())}
        table = replace(table, further_metrics=tuple(metric.name for metric in named if metric.name not in shown))
        report = _sort_by_column(report, table, sort_column) if sort_column else replace(report, protocol=table)
        report = replace(report, main_table=_choose_main_table(report))
        notes += table.caveats
    gaps = find_clip_gaps(sources, protocol)
    notes += pair_warnings(describe_clip_gaps(gaps), describe_clip_gaps(gaps, advise=False))
    notes += describe_outdated_scores(results.records)
    for metric in common.uncut_metrics:
        sentence = describe_uncut([metric])
        notes.append(Note(sentence, is_warning=True, caption=sentence, metrics=(metric.name,)))
    notes += make_remarks(*common.sources.notes, *missing)
    notes += make_remarks(*describe_detector_agreement(results.records), metrics=CUT_DETECTORS)
    notes += make_remarks(*describe_encoding_cuts(results.records), metrics=("scuts",))
    return replace(report, notes=(*notes, *report.notes), review=summarize_review(results, report.rows))


def _add_drift_column(report: Report, drift: DriftColumn) -> Report:
    """Return a report with a last column, which is tested as in the table of all drifts."""
    column = drift.info
    drifts = {row.method: row for row in table_rows(drift.results, [column])}
    rows = []
    for row in report.rows:
        own = drifts[row.method]
        rows.append(replace(row, scores={**row.scores, **own.scores}, decimals={**own.decimals, **row.decimals}))
    tests = _compare_on_all_columns(drift.results, column_reading(column.name), shown=[column])
    rankings = rank_columns(rows, [column], tests)
    return replace(
        report,
        drift=drift,
        columns=(*report.columns, column),
        rows=separate_marks(rows, rankings),
        comparisons=pd.concat([report.comparisons, tests], ignore_index=True) if len(tests) else report.comparisons,
        rankings={**report.rankings, **rankings},
    )


def require_drift_values(report: Report, options: ReportOptions) -> None:
    """Raise ConfigError if the column of `--drift METRIC:DEFINITION` would be empty."""
    if options.drift_metric is None or any(has_any_mean(report.rows, column) for column in report.drift_columns):
        return
    problem = "this metric has no scores over time. Choose one of those in a report's drift.md"
    if report.drift is not None and (finished := [own for own in report.results.records if own.status == "ok"]):
        longest = max(finished, key=lambda record: record.num_frames)
        cause = why_undefined(DRIFTS[options.drift_definition], longest.num_frames, stated_rate(longest))
        problem = f"no video has this drift: {cause}. Choose another definition"
    raise ConfigError(f"--drift {escape_text(options.drift)}: {problem}")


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
