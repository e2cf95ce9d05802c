"""The table of the models' mean scores, on which Table 1, the scorecard and the paper's table build."""

from collections.abc import Iterable, Sequence
from dataclasses import replace

from bench._system.console import count_noun, pluralize
from bench.analysis.exclusion_rules.flags import Flag, FlagKind
from bench.analysis.metric_names import STABILITY_METRICS
from bench.analysis.ranking.rows import TableRow
from bench.analysis.temporal.windows import column_metric
from bench.analysis.titles import display_title, display_unit
from bench.report_content.sections.column_notes import describe_unscored, list_notes
from bench.report_content.sections.report import Report
from bench.report_content.sentences.footnotes import describe_tests, explain_intervals
from bench.report_content.sentences.notes import Note, make_remarks, make_scope_notes, make_warnings, order_notes
from bench.report_content.sentences.phrases import format_range
from bench.report_content.sentences.scope import describe_prompt_count, describe_toys
from bench.report_content.sentences.signs import SHARED_LEAD
from bench.report_content.sentences.unfinished import describe_unfinished
from bench.report_content.sentences.withheld_marks import explain_withheld_marks
from bench.reporting.tables.formatting import explain_signs, format_name, format_score, group_rows
from bench.reporting.tables.table import MODEL_COLUMN, Column, Table
from bench.store.run_info import OWN_PROMPTS
from metrics.api import MetricInfo
from metrics.stability import ONSET_METRICS

MAX_ROWS_WITH_INTERVALS = 24
"""A table for a paper with more models has no small print, which would not fit. A row of medians counts as a half."""


def tabulate_means(
    report: Report, columns: Sequence[MetricInfo], *, detailed: bool = False, is_table_1: bool = False
) -> Table:
    """Return the marked means in some columns, with their notes. The caller adds a name and a title.

    Args:
        report: The report.
        columns: Some of its columns.
        detailed: Whether to add the confidence intervals, medians, counts and flags in small print.
        is_table_1: Whether to omit the shared leads and the flags that its answer and findings replace.
    """
    rows = report.ordered_rows
    shared_flags = find_shared_flags(rows)
    omitted = {FlagKind.UNFINISHED, FlagKind.STATIC, FlagKind.FROZEN_RESULTS} if is_table_1 else {FlagKind.UNFINISHED}
    cells = []
    for row in rows:
        name = format_name(row)
        if detailed and (row.is_model or not is_table_1):
            own_flags = [flag for flag in row.flags if flag not in shared_flags and flag.kind not in omitted]
            name = replace(name, details=(", ".join(flag.label for flag in own_flags),) if own_flags else ())
        means = [format_score(row, report.rankings[column.name], detailed=detailed) for column in columns]
        if is_table_1:
            means = [replace(cell, signs=cell.signs.replace(SHARED_LEAD, "")) for cell in means]
        cells.append((row, [name, *means]))

    notes = list(list_notes(report, columns))
    notes += explain_withheld_marks([report.rankings[column.name] for column in columns], rows)
    if any(SHARED_LEAD in cell.signs for _, own in cells for cell in own):
        notes = [*make_remarks(describe_tests(report.comparisons), in_caption=True), *notes]
    if detailed:
        labels = ", ".join(flag.label for flag in shared_flags if flag.kind is not FlagKind.TRUNCATED)
        notes += make_warnings(f"Every model: {labels}." if labels else "", in_caption=True)
        notes += make_remarks(explain_intervals(rows, columns, report.results.records), in_caption=True)

    marked = "mean of the ranked models" if any(row.ok and row.unranked for row in rows) else "mean"
    if any(row.is_below_rule for row in rows):
        marked += "; the rows below a heading do not compete"
    headers = []
    for own in columns:
        title = display_title(own)
        headers.append(
            Column(title, own.better, definition=own.definition, legend=report.explain_column(own.name, title))
        )
    return Table(
        name="",
        title="",
        columns=[MODEL_COLUMN, *headers],
        groups=group_rows(cells),
        notes=order_notes(notes),
        marked=marked,
        signs=explain_signs(rows, columns),
    )


def build_scores_table(report: Report, columns: Sequence[MetricInfo], *, detailed: bool = False) -> Table:
    """Return the means in some columns with their units, as for `scores.tex`."""
    table = tabulate_means(report, columns, detailed=detailed)
    headers = [replace(header, unit=display_unit(own)) for header, own in zip(table.columns[1:], columns, strict=True)]
    notes = [*list_standing_warnings(report, columns), *table.notes]
    notes += make_warnings(*describe_unscored(report, report.columns))
    if has_detector_column(columns):
        detector_notes = report.detector_notes
        notes = [replace(note, caption=note.text) if note.text in detector_notes else note for note in notes]
    return replace(
        table,
        name="scores",
        title="Scores",
        columns=[MODEL_COLUMN, *headers],
        caption=describe_sample(report),
        notes=order_notes(notes),
    )


def build_appendix_table(report: Report, columns: Sequence[MetricInfo], name: str) -> Table:
    """Return `build_scores_table` with as much small print as fits on a page."""
    num_median_rows = sum(any(row.scores[column.name].is_skewed for column in columns) for row in report.rows)
    has_room = len(report.rows) + num_median_rows / 2 <= MAX_ROWS_WITH_INTERVALS
    table = build_scores_table(report, columns, detailed=has_room)
    opening = f"Profile {report.chosen_profile}; seeds" if report.chosen_profile else "Seeds"
    origin = make_remarks(f"{opening} {', '.join(map(str, report.results.seeds))}.")
    return replace(table, name=name, notes=[*table.notes, *origin])


def select_stability_columns(columns: Iterable[MetricInfo]) -> list[MetricInfo]:
    """Return the columns of `stability.tex`."""
    by_name = {column.name: column for column in columns}
    return [by_name[name] for name in STABILITY_METRICS if name in by_name]


def describe_sample(report: Report, *details: str) -> str:
    """Return the first sentence of a caption, such as "Means over 26 videos per model (13 prompts, 2 seeds)."."""
    counts = [row.ok for row in report.rows if row.ok] or [0]
    videos = format_range(str(min(counts)), str(max(counts)))
    sample = [describe_prompt_count(report.results)]
    if report.info.prompt_set != OWN_PROMPTS:
        source = report.info.prompt_set.removeprefix(f"first {len(report.info.prompts)} of ")  # The count says so.
        sample[0] += f" from {source}"
    if len(report.results.seeds) > 1:
        sample.append(count_noun(len(report.results.seeds), "seed"))
    return f"Means over {videos} {pluralize(max(counts), 'video')} per model ({', '.join([*sample, *details])})."


def list_standing_warnings(report: Report, columns: Sequence[MetricInfo] = ()) -> list[Note]:
    """Return the warnings on an unfinished run and on toys, which every table needs, since it may stand alone."""
    rows, results = report.rows, report.results
    sentences = describe_unfinished(rows, results), describe_toys(rows, columns, results.records)
    return make_scope_notes(*sentences)


def has_detector_column(columns: Sequence[MetricInfo]) -> bool:
    """Return whether a table shows a score that depends on the degradation detector."""
    return any(column_metric(column.name) in ONSET_METRICS for column in columns)


def find_shared_flags(rows: Sequence[TableRow]) -> list[Flag]:
    """Return the flags that every model with videos has. A table states these once instead of in every row."""
    with_videos = [row for row in rows if row.ok]
    if len(with_videos) < 2:
        return []
    first, *others = with_videos
    return [flag for flag in first.flags if all(flag in row.flags for row in others)]
