"""Format a protocol's table for a terminal or a pipe: the models of this run alone, or below the published ones.

Example:
    >>> print(format_protocol_text(lay_out_protocol(report)))   # doctest: +SKIP
    Reward Forcing, 60 s
    model        Total ↑  Subject ↑  …  source
    SkyReels-V2  75.94    96.43      …  arXiv:2512.04678
    Ours         –        97.10      …  measured
"""

import textwrap
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from itertools import zip_longest

from bench._system.console import count_noun, join_words
from bench.analysis.leaderboard.content import Report
from bench.analysis.leaderboard.protocol.answer import ProtocolLead
from bench.analysis.metric_names import STABILITY_METRICS
from bench.analysis.sentences.caveats import list_skipped_checks
from bench.analysis.sentences.signs import LEGEND, NOT_COMPARED
from bench.analysis.temporal.derived_scores import source_metric
from bench.reporting.tables.protocol import Cell, Line, ProtocolLayout, lay_out_protocol
from bench.reporting.terminal.scorecard import RESERVED_LINES, align_right, format_card, format_scorecard
from bench.reporting.terminal.screen import PIPE, Screen, Table
from bench.reporting.terminal.table_1 import MARKS
from metrics.failures.time_to_failure import TIME_TO_FAILURE

HEADER_WIDTH = 8
"""The width to which headers are wrapped if the table is too wide for the screen."""

MAX_PUBLISHED_COLUMNS = 7
"""Beyond this many columns, the screen shows only those in which a model of this run has a value."""


def format_protocol_lead(report: Report, lead: ProtocolLead, screen: Screen, *, with_table: bool = True) -> str:
    """Return the answer, the measured rows and their notes. The scorecard of failures follows if there is one.

    If the answer scrolls away, it is repeated at the end. In a pipe, the usual scorecard precedes the answer without
    its own verdict, because programs read its cells. Pass `with_table=False` after `format_protocol_text`.
    """
    layout = lay_out_protocol(report)
    assert layout is not None
    notes = [*lead.shorter_answers, *(layout.legend if with_table else [f"{lead.title}."])]

    def format_with_table(notes: Sequence[str]) -> str:
        if not with_table:
            return screen.wrap("\n".join(filter(None, [lead.answer, *notes])))
        table = _tabulate(layout, wraps_headers=False)
        if not screen.fits(table):
            table = _tabulate(layout, wraps_headers=True)
        return format_card(lead.answer, table, notes, screen, f"{lead.title}. {_explain_marks(layout)}".rstrip())

    logged = report.results.sources.import_warnings  # These are already on standard error.
    warnings = [warning for warning in lead.warnings if warning not in logged]
    if not layout.table.has_videos:
        return format_with_table([*notes, *warnings])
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
        return f"{scorecard}\n\n{format_with_table([*notes, verdict])}".rstrip()

    notes += warnings
    if screen.details:
        notes += lead.further_notes
    if lead.failures is None:
        hint = [] if screen.details else ["Published results, deviations and more scores: --details"]
        text = format_with_table([*notes, *hint])
    else:
        summary = format_with_table(notes)
        height = None if screen.height is None else screen.height - len(summary.splitlines()) - 1
        text = f"{summary}\n\n{format_scorecard(lead.failures, replace(screen, height=height), brief=True)}"
    return text if screen.has_room(text, RESERVED_LINES) else f"{text}\n\n{screen.wrap(lead.answer)}"


def format_protocol_text(layout: ProtocolLayout, screen: Screen = PIPE) -> str:
    """Return the published rows and those of this run, followed by the table's notes and deviations."""
    headers = layout.headers
    shown = {*list(headers)[:MAX_PUBLISHED_COLUMNS], *layout.measured_headers}
    names = [name for name in headers if name in shown]
    rows = [("model", *(headers[name] for name in names), "source", "")]
    for length, lines in [("", layout.published), *layout.blocks.items()]:
        for line in lines:
            cells = [line.cells[name] for name in names]
            if screen.width is None:  # Programs read these cells, so words replace the marks.
                name, remark = f"{line.row.title} {line.sign}".rstrip(), "; ".join(_list_remarks(layout, line))
                values = [cell.number + cell.sign.removesuffix(NOT_COMPARED) for cell in cells]
            else:
                name, remark = line.name, ""
                values = [_format_cell(cell).rstrip() for cell in cells]
            rows.append((_add_length(name, length), *values, line.source.partition(",")[0], remark))
    notes = [layout.explain_marks() if screen.width is None else _explain_marks(layout)]
    if num_hidden := len(headers) - len(names):
        notes.append(f"{count_noun(num_hidden, 'more column is', 'more columns are')} in the report.")
    notes += [*layout.remarks, layout.comparability, *(f"- {sentence}" for sentence in layout.deviations)]
    if screen.width is None:
        notes = [note for note in notes if note != LEGEND[NOT_COMPARED]]
    return "\n".join([screen.wrap(layout.title), screen.format_table(rows), *map(screen.wrap, filter(None, notes))])


def _list_remarks(layout: ProtocolLayout, line: Line) -> Iterator[str]:
    """Yield a row's label and marks in words."""
    if line.row.count.label:
        yield line.row.count.label
    cells = [(layout.table.columns[name].title, cell) for name, cell in line.cells.items()]
    for mark, words in (("best", "best"), ("second", "second-best")):
        if titles := [title for title, cell in cells if cell.mark == mark]:
            yield f"{words} {join_words(titles)}"
    if titles := [title for title, cell in cells if NOT_COMPARED in cell.sign]:
        yield f"not compared on {join_words(titles)}"


def _explain_marks(layout: ProtocolLayout) -> str:
    return layout.explain_marks(f"{MARKS['best']} {{}}", f"{MARKS['second']} {{}}")


def _add_length(name: str, length: str) -> str:
    return f"{length}: {name}" if length else name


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
            rows.append((_add_length(line.name, length), *(_format_cell(line.cells[column]) for column in headers)))
    return align_right(rows)


def _wrap_header(header: str) -> list[str]:
    return textwrap.wrap(header, HEADER_WIDTH, break_long_words=False)


def _format_cell(cell: Cell) -> str:
    """Return a value with its signs. A space replaces a missing mark, so that the digits line up."""
    return cell.number + cell.sign + MARKS.get(cell.mark, " ")
