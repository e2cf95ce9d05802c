"""The plain LaTeX table for the body of a paper: one number per cell, and a caption of one sentence."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from bench.analysis.leaderboard.report import Report
from bench.analysis.ranking.rows import TableRow
from bench.analysis.sentences.footnotes import LOWER_BOUND, NOT_COMPARED, OWN_START
from bench.reporting.tables.display import arrange_for_display, select_scored_columns
from bench.reporting.tables.formatting import ARROWS, BLOCK_TITLES, format_model_name, format_score
from bench.reporting.tables.latex import format_marked_mean, list_comments
from bench.reporting.tables.tex_source import TexRow, TexTable, escape_latex, render_tex_tables
from metrics.api import MetricInfo

PAPER_TABLE_FILE = "paper-table.tex"

SHORT_UNITS = ("s", "%", "dB")
"""A header names its unit if the unit starts with one of these words."""

UNRANKED = "Not ranked"


def format_paper_table(report: Report) -> str:
    """Return `paper-table.tex`. It has the ranking metrics, or the metrics that the user chose."""
    report = arrange_for_display(report)
    scored = select_scored_columns(report)
    columns = [column for column in scored if report.has_column_order or column.better != "neither"] or scored
    has_ranking = any(row.ranked for row in report.rows)
    groups: dict[str, list[TexRow]] = {"": [], UNRANKED: []}
    for row in report.rows:
        title = BLOCK_TITLES[row.block] if row.block != "systems" else UNRANKED if has_ranking and row.unranked else ""
        groups.setdefault(title, []).append(_format_row(row, columns))
    table = TexTable(
        caption=_write_caption(report, columns),
        headers=[column.title for column in columns],
        units=[*map(_format_unit, columns)],
        groups=[(title, rows) for title, rows in groups.items() if rows],
        notes=list_comments(report),
        label="paper-table",
        is_plain=True,
    )
    return render_tex_tables([table])


def _format_unit(column: MetricInfo) -> str:
    unit = column.unit.partition(" ")[0]
    return f"{f'({unit})' if unit in SHORT_UNITS else ''} {ARROWS[column.better]}".strip()


def _format_row(row: TableRow, columns: Sequence[MetricInfo]) -> TexRow:
    cells = [format_score(row, column) for column in columns]
    without_ties = [cell if cell.sign == NOT_COMPARED else replace(cell, sign="") for cell in cells]
    return [escape_latex(format_model_name(row)), *map(format_marked_mean, without_ties)]


def _write_caption(report: Report, columns: Sequence[MetricInfo]) -> str:
    """Return one sentence on the number of videos, the marks, and the signs that the table contains."""
    counts = {row.scores[column.name].n for row in report.rows for column in columns} - {0} or {0}
    videos = " to ".join(map(str, sorted({min(counts), max(counts)})))
    sentence = f"Mean scores over {videos} video{'s' * (counts != {1})} per model"
    if any(report.has_winner(column.name) for column in columns):
        sentence += r", with the best in \textbf{bold} and the second \underline{underlined}"
        if not all(report.has_winner(column.name) for column in columns):
            sentence += " where a metric has a significant winner"
    elif len(report.comparisons):
        sentence += "; no metric has a significant winner"
    cells = [format_score(row, column) for row in report.rows for column in columns]
    remarks = {
        f"{LOWER_BOUND}: lower bound": any(cell.bound for cell in cells),
        f"{NOT_COMPARED}: not comparable": any(cell.sign == NOT_COMPARED for cell in cells),
        f"{OWN_START}: own first frames": any(row.own_start for row in report.rows),
        "broken videos count as failed": any(row.broken for row in report.rows),
    }
    legend = escape_latex("; ".join(remark for remark, applies in remarks.items() if applies))
    return f"{sentence} ({legend})." if legend else f"{sentence}."
