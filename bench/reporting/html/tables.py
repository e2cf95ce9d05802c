"""Choose the tables of the page. A note that several of them share appears only below the first."""

from collections.abc import Collection
from dataclasses import replace

from bench.analysis.metric_names import is_time_to_failure
from bench.report_content.sections.report import MainTable, Report
from bench.reporting.tables.ablation_table import build_ablation_table
from bench.reporting.tables.cost_tables import build_cost_tables
from bench.reporting.tables.display import split_columns
from bench.reporting.tables.mean_scores import build_scores_table
from bench.reporting.tables.over_time import build_first_seconds_tables, build_prompt_segment_tables
from bench.reporting.tables.protocol_table import build_protocol_table
from bench.reporting.tables.review_table import build_review_tables
from bench.reporting.tables.scorecard_table import build_scorecard_table
from bench.reporting.tables.table import Table
from bench.reporting.tables.table_1 import build_table_1


def build_page_tables(report: Report, with_failures: Collection[str] = ()) -> dict[str, list[Table]]:
    """Return the tables of each part of the page. `with_failures` has the methods whose failures the page lists."""
    parts: dict[str, list[Table]] = {"ablation": [], "table_1": [], "main": [], "protocol": []}
    if report.ablation is not None:
        parts["ablation"] = [build_ablation_table(report)]
    if report.main_table is MainTable.TABLE_1:
        parts["table_1"] = [build_table_1(report, detailed=True, linked=with_failures)]
    if report.main_table is MainTable.PROTOCOL:
        parts["main"] = [build_protocol_table(report)]
    if report.results.sources.has_videos:
        parts = {**parts, **_build_video_tables(report), "protocol": []}
    if report.protocol is not None:
        parts["protocol"] = [build_protocol_table(report, with_published=True)]

    warned: set[str] = set()
    remarked: set[str] = set()
    for tables in parts.values():
        for index, table in enumerate(tables):
            notes = [
                note for note in table.notes if note.text not in (warned if note.is_warning else warned | remarked)
            ]
            warned.update(table.warnings)
            remarked.update(table.remarks)
            tables[index] = replace(table, notes=notes, highlight=report.highlight or None)
    return parts


def _build_video_tables(report: Report) -> dict[str, list[Table]]:
    has_table_1 = report.main_table is MainTable.TABLE_1
    has_scorecard = report.scorecard.shows_failures if has_table_1 else True
    if report.main_table is MainTable.PROTOCOL:
        has_scorecard = any(map(is_time_to_failure, report.columns))
    main_columns, other_columns = split_columns(report)
    other_scores = [build_scores_table(report, other_columns, detailed=True)] if other_columns else []
    return {
        "scorecard": [build_scorecard_table(report)] if has_scorecard else [],
        "review": build_review_tables(report),
        "first_seconds": build_first_seconds_tables(report),
        "scores": [] if has_table_1 else [build_scores_table(report, main_columns, detailed=True)],
        "other_scores": [replace(table, title="More scores") for table in other_scores],
        "segments": build_prompt_segment_tables(report, detailed=True),
        "costs": build_cost_tables(report),
    }
