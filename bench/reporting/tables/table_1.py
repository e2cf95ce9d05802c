"""StreamingT2V's Table 1: MAWE, SCuts and CLIP. On the screen and the page, the trend and a finding follow them."""

from collections.abc import Collection, Sequence
from dataclasses import replace

from bench.analysis.exclusions import STATIC_ROWS
from bench.analysis.temporal.windows import column_metric
from bench.report_content.scorecard.verdict import describe_scope
from bench.report_content.sections.report import Report
from bench.report_content.sections.stability_curves import DRIFT_METRIC, find_shared_seconds
from bench.report_content.sections.table_1_content import Table1Analysis
from bench.report_content.sentences.notes import make_remarks, order_notes
from bench.report_content.sentences.phrases import format_range
from bench.report_content.sentences.signs import LEGEND, UNRANKED_SIGN
from bench.report_content.sentences.unfinished import describe_unfinished
from bench.reporting.tables.display import label_toy_models, select_scored_columns
from bench.reporting.tables.drift_cells import format_drift, scale_curves
from bench.reporting.tables.mean_scores import describe_sample, tabulate_means
from bench.reporting.tables.own_column_cells import add_own_columns
from bench.reporting.tables.scorecard_table import FINDING_COLUMN
from bench.reporting.tables.table import Cell, Column, Table
from metrics.api import MetricInfo

TREND_TITLE = "CLIP trend"
"""The title of the signed change of CLIP. A "drift" is a column of `--drift`, which has other windows."""


def build_table_1(report: Report, *, detailed: bool = False, linked: Collection[str] = ()) -> Table:
    """Return Table 1 for the screen or, if `detailed`, for the page. The findings of the `linked` methods are links."""
    table = _add_drifts(_tabulate(report, _list_columns(report), detailed=detailed), report)
    return _add_findings(replace(table, notes=order_notes([*table.notes, *report.scorecard.notes])), report, linked)


def build_paper_table_1(report: Report) -> Table:
    """Return Table 1 for `table1.tex` and `table1.md`. Toy models are labeled, because the files get shared.

    Any further columns that `--metrics` names follow the paper's three.
    """
    named = select_scored_columns(report) if report.has_column_order else ()
    table = _tabulate(label_toy_models(report), _list_columns(report, named))
    frames = [record.num_frames for record in report.results.records if record.status == "ok"]
    length = f"{format_range(str(min(frames)), str(max(frames)))} frames"
    return replace(table, caption=describe_sample(report, length))


def _get_analysis(report: Report) -> Table1Analysis:
    assert report.table_1 is not None
    return report.table_1


def _list_columns(report: Report, further: Sequence[MetricInfo] = ()) -> list[MetricInfo]:
    columns = (*_get_analysis(report).columns, *further, *report.drift_columns)
    return list({column.name: column for column in columns}.values())


def _tabulate(report: Report, columns: Sequence[MetricInfo], *, detailed: bool = False) -> Table:
    analysis = _get_analysis(report)
    table = tabulate_means(report, columns, detailed=detailed, is_table_1=True)
    toys = "toy models, " if any(row.is_toy and row.ok for row in report.rows) else ""
    table = replace(
        table,
        name="table1",
        title=f"Table 1 ({toys}{describe_scope(report.results)})",
        answer=analysis.answer,
        status=describe_unfinished(report.rows, report.results),
        notes=order_notes([*table.notes, *analysis.notes]),
    )
    return add_own_columns(table, report)


def _add_drifts(table: Table, report: Report) -> Table:
    if any(column_metric(column.name) == DRIFT_METRIC for column in report.drift_columns):  # The user has chosen one.
        return table
    analysis = _get_analysis(report)
    drifts = analysis.curves.drifts
    heights = scale_curves(drifts)
    start = " generated one" if find_shared_seconds(report.results) else ""
    legend = f"{TREND_TITLE}: the last of a video's {analysis.drift_windows} minus the first{start}."
    cells = {
        method: Cell(format_drift(curve), value=curve[-1] - curve[0], curve=tuple(heights[method]))
        for method, curve in drifts.items()
    }
    return table.add_column(Column(TREND_TITLE, legend=legend), cells)


def _add_findings(table: Table, report: Report, linked: Collection[str]) -> Table:
    rows = [row for row in report.scorecard.rows if row.table_1_findings]
    meanings = make_remarks(*(finding.meaning for row in rows for finding in row.table_1_findings))
    caveat = " (untested on toys)" if any(row.is_toy for row in report.rows) else ""
    legend = f"Findings: faults of most videos{caveat}." if meanings else ""

    cells = {}
    for row in rows:
        method = row.model.method
        cells[method] = Cell(row.table_1_finding_text, link=f"#failures-{method}" if method in linked else "")
    table = table.add_column(replace(FINDING_COLUMN, legend=legend), cells)
    is_only_static = all(row.without_exclusions(*STATIC_ROWS).ranked for row in report.rows if row.unranked)
    if rows and is_only_static:  # The findings already give these reasons.
        table = replace(table, signs={**table.signs, UNRANKED_SIGN: LEGEND[UNRANKED_SIGN]})
    return replace(table, notes=order_notes([*table.notes, *meanings]))
