"""Lay out Table 1 for the page, and reduce the scorecard to what Table 1 does not show."""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from markupsafe import Markup

from bench.analysis.leaderboard.content import Report
from bench.analysis.protocols.table_1 import TABLE_1
from bench.analysis.ranking.flags import Flag, FlagKind
from bench.analysis.ranking.rows import TableRow
from bench.analysis.scorecard.card import Scorecard
from bench.analysis.sentences.footnotes import describe_intervals
from bench.reporting.figures.saving import SavedFigure
from bench.reporting.figures.table_1_curves import CUMULATIVE_FIGURE, WINDOWS_FIGURE
from bench.reporting.tables.display import find_shared_flags
from bench.reporting.tables.drift import DRIFT_HEADER, format_drift, scale_curves
from bench.reporting.tables.formatting import format_unranked_sign
from bench.reporting.tables.legend import explain_marks, explain_signs

CURVE_WIDTH, CURVE_HEIGHT = 64, 18
"""The size of a model's curve in pixels."""


def describe_table_1(report: Report) -> dict[str, object]:
    """Return the variables of `table_1.html.j2` and `stability_curves.html.j2`. `table_1` is None without Table 1."""
    table = report.table_1
    if table is None:
        return {"table_1": None}
    heights = scale_curves(table.curves.drifts)
    drawn = {row.method for row in report.curve_rows}
    marks = explain_marks(table.models, table.columns, best="<b>{}</b>", second="<u>{}</u>")
    signs = explain_signs(table.models, table.columns, is_table_1=True)
    return {
        "table_1": table,
        "table_1_marks": Markup(marks),  # noqa: S704 (it has no text of the user)
        "table_1_signs": signs,
        "table_1_legend": [table.drift_legend, *table.finding_legend],
        "table_1_flags": _select_flags(report.rows),
        "table_1_intervals": describe_intervals(report.rows, table.columns, report.results.records),
        "format_unranked_sign": format_unranked_sign,
        "drift_header": DRIFT_HEADER,
        "drifts": {method: format_drift(curve).replace("-", "−") for method, curve in table.curves.drifts.items()},
        "drift_points": {method: _list_points(curve) for method, curve in heights.items()},
        "undrawn_models": [row.title for row in report.rows if row.ok and row.is_model and row.method not in drawn],
    }


def _select_flags(rows: Sequence[TableRow]) -> dict[str, list[Flag]]:
    """Return the flags that tell a model from the others, by method, except those that its row already states."""
    shared = find_shared_flags(rows)
    flags = {}
    for row in rows:
        stated = {FlagKind.STATIC, FlagKind.FEWER_VIDEOS} if row.lacks_videos else {FlagKind.STATIC}
        if row.is_model:
            flags[row.method] = [flag for flag in row.flags if flag not in shared and flag.kind not in stated]
    return flags


def _list_points(heights: Sequence[float]) -> str:
    """Return the `points` of an SVG polyline."""
    step = CURVE_WIDTH / (len(heights) - 1)
    return " ".join(f"{index * step:.1f},{CURVE_HEIGHT * (1 - height):.1f}" for index, height in enumerate(heights))


def omit_repeated_figures(figures: Mapping[str, SavedFigure]) -> dict[str, SavedFigure]:
    """Return the figures that add something to Table 1's curves. The files of the others are still written."""
    windows = [f"window-{metric}" for metric in TABLE_1]
    repeated = {WINDOWS_FIGURE, CUMULATIVE_FIGURE, "breaks", *windows}
    return {name: figure for name, figure in figures.items() if name not in repeated and not name.startswith("curve-")}


def keep_failures(scorecard: Scorecard) -> Scorecard:
    """Return the scorecard with the time to failure instead of Table 1's columns, and without Table 1's notes."""
    return replace(
        scorecard, columns=(), formula_legend="", all_notes=(*scorecard.notes_on_checks, *scorecard.notes_on_events)
    )
