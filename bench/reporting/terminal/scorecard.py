"""Lay out a scorecard for the terminal."""

from collections.abc import Sequence
from dataclasses import replace

from rich.cells import cell_len

from bench._system.console import count_noun
from bench.analysis.scorecard.card import Scorecard, ScorecardRow
from bench.analysis.scorecard.findings import OMISSION_SIGN
from bench.analysis.sentences.signs import ENCODING_SIGN
from bench.reporting.tables.formatting import add_count_label
from bench.reporting.tables.scorecard import FINDING_HEADER, tabulate_scorecard, without_signs
from bench.reporting.terminal.screen import Screen, Table, shorten

MAX_SPACED_ROWS = 9
"""A longer table has no blank lines around it, so that the verdict stays on a screen of 24 lines."""

MIN_FINDING_WIDTH = 16
"""With less room than this, the findings continue in a second table instead of being shortened."""

RESERVED_LINES = 4
"""The lines below a scorecard, for the next step and the shell's prompt."""


def format_scorecard(
    scorecard: Scorecard, screen: Screen, *, has_details_option: bool = True, brief: bool = False
) -> str:
    """Return the verdict, the table and the first notes. With details, the other notes precede them.

    Without details, notes are left out if they would push the verdict off the screen, and with `brief` also if they
    are minor. Warnings always stay.
    """
    if screen.width is None:  # Programs read the cells, so a sentence replaces the labels.
        scorecard = without_signs(scorecard)
        legend = f"{scorecard.legend} {_describe_fewer_videos(scorecard.rows)}".strip()
    else:
        scorecard = replace(scorecard, rows=tuple(map(_with_count_label, scorecard.rows)))
        legend = scorecard.legend
    table = tabulate_with_findings(scorecard, screen)
    review = scorecard.review_sentences
    if screen.details:
        card = format_card(scorecard.verdict, table, (*review, *scorecard.notes), screen, legend)
        further_notes = screen.wrap("\n".join([*_list_abridged_findings(scorecard, table), *scorecard.further_notes]))
        return f"{further_notes}\n\n{card}" if further_notes else card

    shown_notes = [note for note in scorecard.notes if not (brief and note in scorecard.minor_notes)]
    num_required = scorecard.num_required_notes
    layouts = [(review, count) for count in reversed(range(num_required, len(shown_notes) + 1))]
    if review:
        layouts.append(((scorecard.brief_review,), num_required))
    cards = []
    for review_lines, count in layouts:
        notes = [*review_lines, *shown_notes[:count]]
        if has_details_option:
            notes.append(_point_to_details(len(scorecard.all_notes) - count, table))
        cards.append(format_card(scorecard.verdict, table, notes, screen, legend))
    return next((card for card in cards if screen.has_room(card, RESERVED_LINES)), cards[0])


def _list_abridged_findings(scorecard: Scorecard, table: Table) -> list[str]:
    """Return a sentence with all findings of each model whose cell leaves some out."""
    sentences = []
    for row, (*_, cell) in zip(scorecard.rows, table[1:], strict=True):
        findings = ", ".join(row.all_findings)
        if findings and findings != cell:
            sentences.append(f"All findings of {row.model.title}: {findings}.")
    return sentences


def _with_count_label(row: ScorecardRow) -> ScorecardRow:
    title = add_count_label(row.model.title, row.model.count_label)
    return replace(row, model=replace(row.model, title=title))


def _describe_fewer_videos(rows: Sequence[ScorecardRow]) -> str:
    names = [add_count_label(row.model.title, row.model.count_label) for row in rows if row.model.count_label]
    return f"Means over fewer videos: {', '.join(names)}." if names else ""


def tabulate_with_findings(scorecard: Scorecard, screen: Screen) -> Table:
    """Return the header and the aligned rows of a scorecard, with the findings that fit the screen."""
    columns = [_make_room_for_sign(cells) for cells in zip(*tabulate_scorecard(scorecard), strict=True)]
    table = align_right(list(zip(*columns, strict=True)))
    if not any(row.findings for row in scorecard.rows):
        return table
    room = screen.count_spare_columns(table)
    findings = [FINDING_HEADER, *(_fit_findings(row, room) for row in scorecard.rows)]
    return [(*cells, finding) for cells, finding in zip(table, findings, strict=True)]


def _make_room_for_sign(cells: Sequence[str]) -> Sequence[str]:
    """If a cell of a column ends with a sign, pad the others, so that the digits still line up."""
    if not any(cell.endswith(ENCODING_SIGN) for cell in cells):
        return cells
    return [cell if cell.endswith(ENCODING_SIGN) else f"{cell} " for cell in cells]


def _shorten_long_names(sentence: str, screen: Screen) -> str:
    if screen.width is None:
        return sentence
    words = sentence.split(" ")
    return " ".join(shorten(word, screen.width) if cell_len(word) > screen.width else word for word in words)


def format_card(verdict: str, table: Table, notes: Sequence[str], screen: Screen, legend: str = "") -> str:
    """Return a sentence, a table with the legend of its signs, and notes, all within the width of the screen."""
    paragraphs = [
        screen.wrap(_shorten_long_names(verdict, screen)),
        f"{screen.format_table(table)}\n{screen.wrap(legend)}".rstrip(),
        screen.wrap("\n".join(notes)),
    ]
    separator = "\n\n" if len(table) <= MAX_SPACED_ROWS else "\n"
    return separator.join(paragraph for paragraph in paragraphs if paragraph)


def align_right(table: Table) -> Table:
    """Pad all columns but the first on the left, so that the digits of their numbers line up."""
    names, *others = zip(*table, strict=True)
    columns = []
    for cells in others:
        width = max(map(cell_len, cells))
        columns.append([" " * (width - cell_len(cell)) + cell for cell in cells])
    return list(zip(names, *columns, strict=True))


def _point_to_details(num_hidden_notes: int, table: Table) -> str:
    has_omissions = any(row[-1].endswith(OMISSION_SIGN) for row in table)
    subject = f"More scores, findings ({OMISSION_SIGN.strip()})" if has_omissions else "More scores"
    notes = f" and {count_noun(num_hidden_notes, 'more note')}" if num_hidden_notes else ""
    return f"{subject}{notes}: --details"


def _fit_findings(row: ScorecardRow, width: int | None) -> str:
    """Return the fullest form of the main findings that fits into a column."""
    if width is None or width < MIN_FINDING_WIDTH or not row.findings:
        return row.finding_text
    sign = OMISSION_SIGN if len(row.all_findings) > 1 else ""
    for text in (row.finding_text, row.format_findings(1), row.findings[0] + sign):
        if cell_len(text) <= width:
            return text
    return shorten(row.brief_finding, width - len(sign)) + sign
