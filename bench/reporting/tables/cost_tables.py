"""The cost of generation, and the speed of playback during generation."""

from collections.abc import Mapping

from bench._system.grouping import group_by
from bench.analysis.dataframes.costs import GENERATION_COSTS, LIVE_COSTS
from bench.analysis.ranking.digits import format_value
from bench.analysis.ranking.rows import TableRow
from bench.analysis.timing_conditions import UNKNOWN_HARDWARE
from bench.report_content.sections.report import Report
from bench.report_content.sentences.notes import make_warnings
from bench.report_content.sentences.startup_costs import describe_startup_costs
from bench.reporting.tables.display import select_scored_columns
from bench.reporting.tables.formatting import add_count_label
from bench.reporting.tables.mean_scores import list_standing_warnings
from bench.reporting.tables.table import MODEL_COLUMN, Cell, Column, Row, Table


def build_cost_tables(report: Report) -> list[Table]:
    """Return the tables in which some cost was measured. Costs are comparable only within a group of hardware."""
    generation, live = _select_measured(report, GENERATION_COSTS), _select_measured(report, LIVE_COSTS)
    tables = []
    if generation:
        only_scoring = generation.keys() == {"metric_seconds"}
        title = "Scoring time: mean per video" if only_scoring else "Generation cost: mean per video, and peak memory"
        startup_costs = describe_startup_costs(report.rows, report.results.records)
        tables.append(_tabulate(report, "costs", title, generation, startup_costs))
    if live:
        tables.append(_tabulate(report, "costs-playback", "Playback during generation: mean per video", live))
    return tables


def format_cost(value: float | None) -> str:
    """Format a cost. Positive values below 0.001 are negligible and appear as "< 0.001".

    Example:
        >>> format_cost(0.0000081), format_cost(0.018), format_cost(0.0)
        ('< 0.001', '0.018', '0.00')
    """
    if value is not None and 0 < value < 0.001:
        return "< 0.001"
    return format_value(value)


def _select_measured(report: Report, costs: Mapping[str, str]) -> dict[str, str]:
    return {key: title for key, title in costs.items() if any(row.cost[key] is not None for row in report.rows)}


def _tabulate(report: Report, name: str, title: str, costs: Mapping[str, str], warning: str = "") -> Table:
    groups = {}
    for hardware, rows in group_by([row for row in report.ordered_rows if row.ok], lambda row: row.hardware).items():
        heading = "" if hardware == UNKNOWN_HARDWARE else f"Generated on {hardware}"
        groups[heading] = [_format_row(row, costs) for row in rows]
    timed_metrics = select_scored_columns(report) if "metric_seconds" in costs else ()
    notes = [*make_warnings(warning, in_caption=True), *list_standing_warnings(report, timed_metrics)]
    return Table(name, title, [MODEL_COLUMN, *map(Column, costs.values())], groups, caption=f"{title}.", notes=notes)


def _format_row(row: TableRow, costs: Mapping[str, str]) -> Row:
    labels = ", ".join(filter(None, [row.count_label, "with loading" if row.with_loading else ""]))
    cells = [Cell(format_cost(row.cost[key]), value=row.cost[key]) for key in costs]
    return Row(row.method, [Cell(add_count_label(row.title, labels)), *cells])
