"""Lay out the table with which a report under a protocol opens, for a terminal or a pipe."""

import textwrap
from collections.abc import Collection
from dataclasses import replace
from itertools import zip_longest

from bench.analysis.leaderboard.content import Report
from bench.analysis.leaderboard.protocol_answer import ProtocolLead
from bench.analysis.metric_names import STABILITY_METRICS, TIME_TO_FAILURE
from bench.analysis.sentences.caveats import list_skipped_checks
from bench.analysis.temporal.derived_scores import source_metric
from bench.reporting.tables.protocol import Cell, ProtocolLayout, lay_out_protocol
from bench.reporting.terminal.scorecard import RESERVED_LINES, align_right, format_card, format_scorecard
from bench.reporting.terminal.screen import Screen, Table
from bench.reporting.terminal.table_1 import MARKS

HEADER_WIDTH = 8
"""The width to which headers are wrapped if the table is too wide for the screen."""


def format_protocol_lead(report: Report, lead: ProtocolLead, screen: Screen) -> str:
    """Return the answer, the measured rows and their notes. The scorecard of failures follows if there is one.

    If the answer scrolls away, it is repeated at the end. In a pipe, the usual scorecard precedes the answer without
    its own verdict, because programs read its cells.
    """
    layout = lay_out_protocol(report)
    assert layout is not None
    table = _tabulate(layout, wraps_headers=False)
    if not screen.fits(table):
        table = _tabulate(layout, wraps_headers=True)
    marks = layout.explain_marks(f"{MARKS['best']} {{}}", f"{MARKS['second']} {{}}")
    legend = " ".join(filter(None, [f"{lead.title}.", marks]))
    notes = [*lead.shorter_answers, *layout.legend]
    logged = report.results.sources.import_warnings  # These are already on standard error.
    warnings = [warning for warning in lead.warnings if warning not in logged]
    if not layout.table.has_videos:
        return format_card(lead.answer, table, [*notes, *warnings], screen, legend)
    if screen.width is None:
        verdict = f"Failures: {lead.failures.verdict}" if lead.failures else ""
        card = report.scorecard
        added = [warning for warning in warnings if warning not in card.all_notes]
        if added:  # They repeat the scorecard's warning on frozen videos, with the protocol's columns.
            skipped = list_skipped_checks(report.rows, card.columns, report.results.records, advise=True)
            card = replace(
                card, all_notes=tuple(note for note in card.all_notes if note in warnings or note not in skipped)
            )
        scorecard = format_scorecard(replace(card, verdict=""), screen)
        notes += added
        return f"{scorecard}\n\n{format_card(lead.answer, table, [*notes, verdict], screen, legend)}".rstrip()

    notes += warnings
    if screen.details:
        notes += lead.further_notes
    if lead.failures is None:
        hint = [] if screen.details else ["Published results, deviations and more scores: --details"]
        text = format_card(lead.answer, table, [*notes, *hint], screen, legend)
    else:
        summary = format_card(lead.answer, table, notes, screen, legend)
        height = None if screen.height is None else screen.height - len(summary.splitlines()) - 1
        text = f"{summary}\n\n{format_scorecard(lead.failures, replace(screen, height=height), brief=True)}"
    return text if screen.has_room(text, RESERVED_LINES) else f"{text}\n\n{screen.wrap(lead.answer)}"


def shows_metrics(report: Report, lead: ProtocolLead, metrics: Collection[str]) -> bool:
    """Return whether the protocol's table, or the scorecard below it, shows each of these metrics."""
    columns = report.protocol.columns if report.protocol else {}
    shown = {*columns, *(name for column in columns.values() for name in (column.metric, source_metric(column.metric)))}
    if lead.failures is not None:
        shown |= {TIME_TO_FAILURE.name, *STABILITY_METRICS}
    return shown.issuperset(metrics)


def _tabulate(layout: ProtocolLayout, *, wraps_headers: bool) -> Table:
    headers = layout.measured_headers
    header_lines = [["model"], *(_wrap_header(header) if wraps_headers else [header] for header in headers.values())]
    rows = list(zip_longest(*header_lines, fillvalue=""))
    for length, lines in layout.blocks.items():
        for line in lines:
            name = f"{length}: {line.name}" if length else line.name
            rows.append((name, *(_format_cell(line.cells[column]) for column in headers)))
    return align_right(rows)


def _wrap_header(header: str) -> list[str]:
    return textwrap.wrap(header, HEADER_WIDTH, break_long_words=False)


def _format_cell(cell: Cell) -> str:
    """Return a value with its signs. A space replaces a missing mark, so that the digits line up."""
    return cell.number + cell.sign + MARKS.get(cell.mark, " ")
