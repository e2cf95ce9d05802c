"""The short table that `run` and `report` print, with the same headline as the page. It needs no legend."""

from __future__ import annotations

from collections.abc import Sequence

from bench._system.console import count_noun
from bench.analysis.leaderboard.main_columns import omit_diagnostics
from bench.analysis.leaderboard.report import Report, build_run_report
from bench.analysis.leaderboard.segments import build_segment_tables
from bench.analysis.metric_names import is_time_to_failure
from bench.analysis.ranking.rows import TableRow
from bench.analysis.records.sources import gather
from bench.analysis.scorecard.findings import REFERENCE_TITLES
from bench.analysis.sentences.detector import advise_on_detector
from bench.analysis.sentences.outcomes import parenthesize
from bench.analysis.titles import display_title
from bench.reporting.tables.display import arrange_for_display, split_columns
from bench.reporting.tables.formatting import format_header, format_score, format_value
from bench.reporting.terminal.text_table import format_text_table
from bench.store.store import Store
from metrics.api import MetricInfo

TERMINAL_TABLE_FILE = "table1.txt"
"""File name of the table in the folder of a report."""

MAX_TERMINAL_COLUMNS = 8
"""Number of metrics that fit side by side in a terminal. The page shows all metrics."""

MAX_TERMINAL_WIDTH = 160
"""If the notes on the models would make the table wider than this, they form a second table."""


def format_run_summary(store: Store) -> str:
    """Return the table of everything in a results folder."""
    return format_summary(build_run_report(gather([store])))


def format_summary(report: Report, *, all_columns: bool = False) -> str:
    """Return the caveats, the table with its notes, and the headline, or "" if there is no metric or no video.

    With `all_columns`, a report that opens with Table 1 also shows its other metrics.
    """
    report = arrange_for_display(report)
    main_columns, other_columns = split_columns(report)
    if all_columns:
        main_columns, other_columns = (*main_columns, *other_columns), ()
    metrics = omit_diagnostics(main_columns)
    if not metrics or not any(row.ok for row in report.rows):
        return ""
    lines = [*report.caveats, _format_table(report, metrics[:MAX_TERMINAL_COLUMNS])]
    num_hidden = len(metrics[MAX_TERMINAL_COLUMNS:]) + len(other_columns)
    if num_hidden > 0:
        hidden = count_noun(num_hidden, "more metric is", "more metrics are")
        lines.append(f"{hidden} in the report. `report --metrics` chooses the columns.")
    lines += report.unscored_notes
    shows_failures = bool(report.stability) or any(map(is_time_to_failure, metrics))
    if report.detector and shows_failures:
        lines.append(report.detector)
    if advice := advise_on_detector(report.results.records):
        lines.append(advice)
    paragraphs = [
        "\n".join(lines).rstrip(),
        _format_segments(report),
        "\n".join(report.headline + report.event_summary),
    ]
    return "\n\n".join(paragraph for paragraph in paragraphs if paragraph)


def _format_table(report: Report, metrics: Sequence[MetricInfo]) -> str:
    """Return a table with a row per model: its scores, its numbers of videos, and a note."""
    columns = [("model", *(row.title for row in report.rows))]
    for metric in metrics:
        scores = [_format_score(row, metric) for row in report.rows]
        columns.append((format_header(metric), *scores))
    columns += _count_videos(report.rows)
    notes = [_write_note(report, row, metrics) for row in report.rows]
    with_notes = format_text_table(list(zip(*columns, ("", *notes), strict=True)))
    if not any(notes) or max(map(len, with_notes.splitlines())) <= MAX_TERMINAL_WIDTH:
        return with_notes
    noted = [(row.title, note) for row, note in zip(report.rows, notes, strict=True) if note]
    return format_text_table(list(zip(*columns, strict=True))) + "\n\n" + format_text_table(noted) + "\n"


def _format_segments(report: Report) -> str:
    """Return the first table per prompt segment, or "" if no prompt changes or no series were read."""
    tables = build_segment_tables(report.results)
    if not tables:
        return ""
    table = tables[0]
    rows = [(f"{display_title(table.metric)} per prompt", *table.headers)]
    for row in report.rows:
        if row.ok:
            means = [format_value(summary.mean, table.metric.unit) for summary in table.means[row.method]]
            rows.append((row.title, *means))
    return format_text_table(rows)


def _format_score(row: TableRow, column: MetricInfo) -> str:
    cell = format_score(row, column)
    text = cell.number
    if cell.bound:
        text = f"{cell.bound} {text}"
    if cell.count:
        text += f" ({cell.count})"
    return text


def _count_videos(rows: Sequence[TableRow]) -> list[tuple[str, ...]]:
    """Return the columns that count videos, omitting uninformative ones. `excluded` is failed plus skipped."""
    counts = {}
    if len({row.ok for row in rows}) > 1:
        counts["n"] = [row.ok for row in rows]
    if any(row.failed + row.skipped for row in rows):
        counts["excluded"] = [row.failed + row.skipped for row in rows]
    if any(row.pending for row in rows):
        counts["pending"] = [row.pending for row in rows]
    return [(title, *map(str, values)) for title, values in counts.items()]


def _write_note(report: Report, row: TableRow, columns: Sequence[MetricInfo]) -> str:
    """Return a model's last column: its outcome, and the reason if it is not ranked or not compared."""
    parts = []
    if report.leads_with_stability and row.method in report.outcomes:
        verdict, details = report.outcomes[row.method]
        parts.append(verdict + parenthesize([detail.text for detail in details]))
    if row.block in REFERENCE_TITLES:
        parts.append(REFERENCE_TITLES[row.block])
    if row.own_start:
        parts.append("own first frames")
    scored = [column for column in columns if row.scores[column.name].n]
    not_compared = [column.title for column in scored if not row.is_compared_on(column.name)]
    if row.unranked and row.ok:
        parts.append(f"not ranked: {row.unranked}")
    elif not_compared:
        parts.append(f"not compared on {', '.join(not_compared)}")
    return "; ".join(parts)
