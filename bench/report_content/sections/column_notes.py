"""Collect the notes that a table needs for its own columns."""

from collections.abc import Iterator, Sequence

from bench.analysis.broken import describe_replaced_scores
from bench.analysis.exclusions import Cause
from bench.analysis.metric_names import STABILITY_METRICS, is_mawe, is_time_to_failure
from bench.analysis.ranking.rows import TableRow
from bench.analysis.records.failure_column import describe_unchecked_videos
from bench.analysis.temporal.derived_scores import describe_context
from bench.analysis.temporal.windows import column_metric
from bench.report_content.sections.fidelity_summary import warn_of_uncompared
from bench.report_content.sections.report import Report
from bench.report_content.sentences import footnotes
from bench.report_content.sentences.caveats import warn_about_scores, warn_of_unknown_words
from bench.report_content.sentences.formulas import cite_formulas, describe_mawe_size, explain_formulas
from bench.report_content.sentences.notes import Note, make_remarks, make_scope_notes, make_warnings
from bench.report_content.sentences.phrases import format_metric_list
from bench.report_content.sentences.scope import describe_toys, describe_truncated_prompts
from bench.store.records import Record
from metrics.api import MetricInfo


def list_notes(report: Report, columns: Sequence[MetricInfo]) -> Iterator[Note]:
    """Yield the notes on a table that shows these columns of a report, the most important first."""
    rows, results, records = report.rows, report.results, report.results.records
    metrics = [column_metric(column.name) for column in columns]
    yield from make_scope_notes(describe_toys(rows, columns, records))
    yield from make_scope_notes(describe_truncated_prompts(columns, records), is_warning=False)
    yield from warn_about_scores([_without_harmless_cuts(row, report) for row in rows], columns, records)
    yield from warn_of_unknown_words(rows, columns, records)
    yield from make_warnings(describe_replaced_scores(results.scores_with(()), records, columns), in_caption=True)
    yield from (note for note in report.notes if not note.metrics or not {*note.metrics}.isdisjoint(metrics))
    yield from make_warnings(*warn_of_uncompared(results), *describe_unscored(report, columns))
    yield from make_warnings(*describe_context(records, metrics))
    if any(map(is_time_to_failure, columns)):
        yield from make_warnings(*describe_unchecked_videos(results.records))
    yield from make_scope_notes(report.shortening_note)
    yield from make_scope_notes(report.length_note, is_warning=False)
    if citations := cite_formulas(columns, records):
        unusual_units = explain_formulas(columns, records)
        yield Note(unusual_units or citations, is_warning=bool(unusual_units), caption=citations)

    excuses = footnotes.explain_excused_degradation(rows, columns)
    yield from make_remarks(describe_mawe_size(columns, records), *excuses, in_caption=True)
    if len(report.comparisons):
        yield from make_remarks(footnotes.describe_tests(report.comparisons))
    yield from make_remarks(
        *footnotes.explain_settings(columns, records),
        *footnotes.explain_flags(rows),
        *(() if {*STABILITY_METRICS}.isdisjoint(metrics) else report.detector_notes),
    )


def _without_harmless_cuts(row: TableRow, report: Report) -> TableRow:
    """Drop a row's exclusion for cuts if the table has tests, and it costs the row neither a mark nor one of them."""
    tests = report.comparisons
    own_tests = tests[((tests["first"] == row.method) | (tests["second"] == row.method)) & (tests["prompts"] > 0)]
    rankings = [own for own in report.rankings.values() if is_mawe(own.column)]
    is_near_top = any(ranking.places.get(row.method) in (1, 2) for ranking in rankings)
    matters = tests.empty or is_near_top or own_tests["p_adjusted"].isna().any()
    return row if matters else row.without_exclusions(Cause.CUTS)


def describe_unscored(report: Report, columns: Sequence[MetricInfo]) -> list[str]:
    """Return a sentence on the columns in which no model has a value, for each reason that their scores give."""
    columns_by_reason: dict[str, list[MetricInfo]] = {}
    for column in columns:
        if not any(row.scores[column.name].n for row in report.rows):
            reason = _find_common_reason(report.results.records, column.name)
            columns_by_reason.setdefault(reason, []).append(column)
    notes = []
    for reason, unscored in columns_by_reason.items():
        note = f"No model in this table has a score for {format_metric_list(unscored)}"
        notes.append(f"{note}: {reason}." if reason else f"{note}.")
    return notes


def _find_common_reason(records: Sequence[Record], metric: str) -> str:
    """Return why a metric has no value, if all of its scores give the same reason, and otherwise ""."""
    reasons = set()
    for record in records:
        score = record.scores.get(metric)
        if score is not None and score.status == "ok":
            reasons.add(score.reason)
    return reasons.pop() if len(reasons) == 1 else ""
