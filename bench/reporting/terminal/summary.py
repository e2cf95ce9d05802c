"""The text that `run` and `report` print: the scorecard and, in a pipe or with `--details`, the tables before it."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence

from bench._system.console import count_noun, escape_lines
from bench.analysis.leaderboard.main_columns import omit_diagnostics
from bench.analysis.leaderboard.report import Report, build_run_report
from bench.analysis.leaderboard.segments import build_segment_tables
from bench.analysis.ranking.rows import TableRow
from bench.analysis.records.sources import gather
from bench.analysis.scorecard.card import ScorecardRow
from bench.analysis.scorecard.findings import NOT_RANKED
from bench.analysis.titles import display_title
from bench.reporting.tables.display import arrange_for_display, split_columns
from bench.reporting.tables.first_seconds import build_first_seconds_table
from bench.reporting.tables.formatting import format_header, format_value
from bench.reporting.tables.protocol import format_protocol_text
from bench.reporting.tables.scorecard import format_plain_score
from bench.reporting.terminal.scorecard import format_scorecard
from bench.reporting.terminal.screen import PIPE, Screen
from bench.store.store import Store
from metrics.api import MetricInfo

TERMINAL_TABLE_FILE = "table1.txt"
"""File name of the text in the folder of a report."""

MAX_TERMINAL_COLUMNS = 8
"""Number of metrics in the table of scores. The page shows all metrics."""


def format_run_summary(store: Store, screen: Screen = PIPE, requested: Collection[str] = ()) -> str:
    """Return the summary of everything in a results folder. See `format_summary`."""
    return format_summary(build_run_report(gather([store])), screen, requested)


class InterimSummary:
    """Formats the summary of an unfinished run, but only if its answer has changed. See `format_summary`."""

    def __init__(self, store: Store, screen: Screen, requested: Collection[str]) -> None:
        self._store = store
        self._screen = screen
        self._requested = requested
        self._shown_first: set[str] = set()
        self._shown_leaders: set[str] = set()

    def format_if_new(self) -> str:
        """Return the summary if a model tops the table or leads significantly for the first time, otherwise ""."""
        report = build_run_report(gather([self._store]))
        models = [row.model for row in report.scorecard.rows if row.model.ok and row.model.block == "systems"]
        first = {model.method for model in models[:1]}
        leaders = {model.method for model in models if model.leads}
        if first <= self._shown_first and leaders <= self._shown_leaders:
            return ""
        self._shown_first |= first
        self._shown_leaders |= leaders
        return format_summary(report, self._screen, self._requested)


def format_summary(
    report: Report, screen: Screen = PIPE, requested: Collection[str] = (), *, all_columns: bool = False
) -> str:
    """Return the scorecard, after the tables that the screen asks for. Empty if there is no metric or no video.

    Args:
        report: The content.
        screen: Where the text is printed.
        requested: The metrics that the user named. If the scorecard lacks one, the table of scores precedes it.
        all_columns: Whether a report that opens with Table 1 also has its other metrics in the table of scores.
    """
    paragraphs = []
    has_scores = bool(report.columns) and any(row.ok for row in report.rows)
    if screen.details and (first_seconds := build_first_seconds_table(report)):
        paragraphs.append(screen.format_table(first_seconds))
    if has_scores and (screen.details or not report.scorecard.shows_all(requested)):
        paragraphs.append(_format_scores(report, screen, all_columns=all_columns or not screen.details))
    if screen.details:
        paragraphs.append(_format_segments(report, screen))
    if screen.details and report.protocol is not None:
        paragraphs.append(format_protocol_text(report.protocol, screen))
    if has_scores:
        paragraphs.append(format_scorecard(report.scorecard, screen))
    return escape_lines("\n\n".join(paragraph for paragraph in paragraphs if paragraph))


def _format_scores(report: Report, screen: Screen, *, all_columns: bool) -> str:
    """Return a table of each model's scores, numbers of videos and findings, with the notes on its columns."""
    main_columns, other_columns = split_columns(arrange_for_display(report))
    if all_columns:
        main_columns, other_columns = (*main_columns, *other_columns), ()
    metrics = omit_diagnostics(main_columns)
    num_hidden = len(metrics[MAX_TERMINAL_COLUMNS:]) + len(other_columns)
    del metrics[MAX_TERMINAL_COLUMNS:]

    rows = report.ordered_rows
    columns = [("model", *(row.title for row in rows))]
    for metric in metrics:
        columns.append((format_header(metric), *(format_plain_score(row, metric) for row in rows)))
    columns += _count_videos(rows)
    columns.append(("", *("; ".join(_list_remarks(row, metrics)) for row in report.scorecard.rows)))
    table = screen.format_table(list(zip(*columns, strict=True)))
    if num_hidden:
        hidden = count_noun(num_hidden, "more metric is", "more metrics are")
        table += "\n" + screen.wrap(f"{hidden} in the report. `report --metrics` chooses the columns.")
    notes = screen.wrap("\n".join(report.list_column_notes(metrics)))
    return f"{table}\n\n{notes}" if notes else table


def _format_segments(report: Report, screen: Screen) -> str:
    """Return the first table per prompt segment, or "" if no prompt changes or no series were read."""
    tables = build_segment_tables(report.results)
    if not tables:
        return ""
    table = tables[0]
    rows = [(f"{display_title(table.metric)} per prompt", *table.headers)]
    for row in report.ordered_rows:
        if row.ok:
            means = [format_value(summary.mean, table.metric.unit) for summary in table.means[row.method]]
            rows.append((row.title, *means))
    return screen.format_table(rows)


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


def _list_remarks(row: ScorecardRow, columns: Sequence[MetricInfo]) -> Iterator[str]:
    """Yield a model's findings, and the reason if it is not ranked or not compared."""
    model = row.model
    if row.holds_up:
        yield "no failure found"
    yield from (finding for finding in row.findings if finding != NOT_RANKED)
    if model.own_start:
        yield "own first frames"
    scored = [column for column in columns if model.scores[column.name].n]
    not_compared = [column.title for column in scored if not model.is_compared_on(column.name)]
    if model.unranked and model.ok:
        yield f"{NOT_RANKED}: {model.unranked}"
    elif not_compared:
        yield f"not compared on {', '.join(not_compared)}"
