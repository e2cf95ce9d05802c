"""The table for the body of a paper: one number per cell, and a block for each length."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from bench._system.console import pluralize
from bench.analysis.metric_names import is_time_to_failure
from bench.analysis.protocols.published_table_1 import TABLE_1
from bench.analysis.titles import display_unit
from bench.report_content.sections.lengths import merge_sentences
from bench.report_content.sections.report import MainTable, Report
from bench.report_content.sentences.detector import find_detector_accuracies
from bench.report_content.sentences.notes import make_remarks, make_scope_notes, order_notes
from bench.report_content.sentences.outcomes import count_first_failures
from bench.reporting.tables.blocks import stack_blocks
from bench.reporting.tables.display import arrange_for_display, label_toy_models, select_scored_columns
from bench.reporting.tables.mean_scores import (
    describe_sample,
    has_detector_column,
    list_standing_warnings,
    tabulate_means,
)
from bench.reporting.tables.own_column_cells import add_own_columns
from bench.reporting.tables.review_table import describe_review
from bench.reporting.tables.scorecard_table import add_motion, format_times
from bench.reporting.tables.table import Cell, Column, Table
from metrics.api import MetricInfo
from metrics.motion.motion_amplitude import MotionAmplitude
from metrics.stability import STABLE_TIME
from metrics.vbench.dynamic_degree import DynamicDegree

SHORT_UNITS = ("s", "%", "dB")
"""A header names its unit if the unit starts with one of these words."""

FULL_UNITS = (DynamicDegree.info.unit, MotionAmplitude.info.unit)
"""A header names these units in full, because papers print other quantities under the same titles."""


def build_paper_table(report: Report, omitted: Collection[str] | None = None, *, with_findings: bool = True) -> Table:
    """Return `paper-table.tex`: the ranked or chosen metrics, any blind review, the motion and the main failure.

    Args:
        report: The report.
        omitted: The names of the columns to leave out. Defaults to `list_omitted_columns`.
        with_findings: Whether the review, the motion and the main failure follow the metrics.
    """
    omitted = list_omitted_columns(report) if omitted is None else omitted
    blocks = {
        length: _build_block(label_toy_models(block), omitted, with_findings=with_findings)
        for length, block in report.blocks.items()
    }
    return add_own_columns(_stack_lengths(blocks) if report.shorter else blocks[report.length], report)


def list_omitted_columns(report: Report) -> set[str]:
    """Return the columns that a paper can do without, unless the user chose the columns, or none would remain.

    These are the stable time, which resembles the time to failure, and the metrics that are 0 for every model at every
    length, except for those of Table 1.
    """
    if report.has_column_order:
        return set()
    means: dict[str, set[float | None]] = {}
    for block in report.blocks.values():
        for column in _select_columns(block):
            means.setdefault(column.name, set()).update(row.scores[column.name].mean for row in block.rows if row.ok)
    kept = {*TABLE_1, *(column.name for column in report.drift_columns)}
    zeros = {name for name, values in means.items() if values == {0} and name not in kept}
    return next((names for names in ({STABLE_TIME, *zeros}, {STABLE_TIME}) if means.keys() - names), set())


def _select_columns(report: Report) -> Sequence[MetricInfo]:
    """Return the scored columns that the user chose, or else those that rank the models."""
    arranged = arrange_for_display(report)
    columns = select_scored_columns(arranged)
    if report.has_column_order:
        return columns
    return [own for own in columns if own.better != "neither" or own in arranged.drift_columns] or columns


def _build_block(report: Report, omitted: Collection[str], *, with_findings: bool) -> Table:
    columns = [column for column in _select_columns(report) if column.name not in omitted]
    table = tabulate_means(report, columns)
    names, *headers = table.columns
    headers = [replace(header, unit=shorten_unit(column)) for header, column in zip(headers, columns, strict=True)]
    table = replace(table, name="paper-table", title="Scores", columns=[names, *headers])

    notes = [*list_standing_warnings(report, columns), *table.notes]
    if report.length:  # The headings of the blocks give the lengths.
        notes = [note for note in notes if note.text not in (report.shortening_note, report.length_note)]
        notes += make_scope_notes(report.duration_note)
    table = replace(table, caption=describe_sample(report, *_name_detectors(report, columns)), notes=order_notes(notes))
    return _add_findings(table, report, columns) if with_findings else table


def _add_findings(table: Table, report: Report, columns: Sequence[MetricInfo]) -> Table:
    if report.review and report.review.rows:
        reviewed = report.review.rows
        table = table.add_column(Column("Reviewed time", "higher"), format_times(reviewed, report.review.ranking))
        failures = {method: Cell(row.failed_text) for method, row in reviewed.items()}
        table = table.add_column(Column("Reviewed failures", unit="(videos)"), failures)
        table = replace(table, notes=[*table.notes, *make_remarks(describe_review(report.review), in_caption=True)])
    if report.main_table is MainTable.STABILITY:
        table = add_motion(table, report.scorecard)
    if any(map(is_time_to_failure, columns)):
        table = table.add_column(Column("Main failure", unit="(videos)"), _name_main_causes(report))
    return table


def shorten_unit(column: MetricInfo) -> str:
    """Return the unit for a header in the body of a paper, or "" if papers print none."""
    unit = display_unit(column)
    if unit in FULL_UNITS:
        return f"({unit})"
    first_word = unit.partition(" ")[0].removesuffix(";")
    return f"({first_word})" if first_word in SHORT_UNITS else ""


def _name_main_causes(report: Report) -> dict[str, Cell]:
    """Return the most frequent first failure of each model that fails."""
    causes = {}
    for row in report.rows:
        if phrases := count_first_failures(report.results.finished(row.method)):
            causes[row.method] = Cell(f"{phrases[0]} ({row.reference_note})" if row.reference_note else phrases[0])
    return causes


def _name_detectors(report: Report, columns: Sequence[MetricInfo]) -> list[str]:
    detectors = list(find_detector_accuracies(report.results.records)) if has_detector_column(columns) else []
    return [f"degradation {pluralize(len(detectors), 'detector')}: {'; '.join(detectors)}"] if detectors else []


def _stack_lengths(blocks: Mapping[str, Table]) -> Table:
    """Return one table with the rows of each length below its heading. `blocks` ends with the longest."""
    table = stack_blocks(blocks, model=[*blocks.values()][-1])
    captions = merge_sentences({length: [block.caption] for length, block in blocks.items()})
    captions.append("Each block scores the beginning of the same videos, and has its own marks.")
    if any(len(block.columns) < len(table.columns) for block in blocks.values()):
        captions.append("A dash: the score cannot be derived for that length.")
    return replace(table, caption=" ".join(captions), marked="mean of the competing models")
