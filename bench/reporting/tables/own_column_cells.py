"""Add the columns of `report --columns` to a table, between the models' names and their scores."""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from itertools import chain
from pathlib import Path

import pandas as pd

from bench.analysis.dataframes.videos import EXTRA_PREFIX
from bench.analysis.inline_code import without_backticks
from bench.analysis.ranking.marks import Ranking
from bench.analysis.ranking.own_columns import OwnColumn, read_own_columns
from bench.analysis.ranking.rows import TableRow
from bench.analysis.ranking.typed_numbers import UnreadableNumberError, read_numbers
from bench.report_content.sections.report import MainTable, Report
from bench.report_content.sentences.notes import Note, make_warnings
from bench.reporting.tables.table import MISSING, Cell, Column, Row, Table
from metrics.api import MetricInfo


def load_own_columns(report: Report, path: Path | None) -> Report:
    """Return a report with the columns in a file, if there is one. See `read_own_columns`."""
    if path is None:
        return report
    sources = report.results.sources
    shown = [(row.method, row.title) for block in report.protocol_reports for row in block.rows]
    published = [(row.title, row.title) for row in report.protocol.lines if not row.method] if report.protocol else []
    known = [*sources.stored_titles, *((video.row, video.title) for video in sources.hidden), *published]
    columns, citations = read_own_columns(path, shown, known)
    return replace(report, own_columns=columns, citations=citations)


def add_own_columns(table: Table, report: Report) -> Table:
    """Return a table with a report's own columns."""
    own = [column for column in report.own_columns if any(identify_row(row) in column.texts for row in table.rows)]
    if not own:
        return table
    keys, ranked = [*map(identify_row, table.rows)], _list_ranked(report)
    file_cells = [text for column in report.own_columns for text in column.texts.values()]
    by_column, notes = zip(*(_format_cells(column, keys, ranked, file_cells) for column in own), strict=True)

    def extend(row: Row) -> Row:
        return replace(row, cells=[row.cells[0], *(cells[identify_row(row)] for cells in by_column), *row.cells[1:]])

    groups = {heading: [*map(extend, rows)] for heading, rows in table.groups.items()}
    headers = [Column(column.title, column.better) for column in own]
    marked = table.marked
    if not any(cell.mark for row in table.rows for cell in row.cells):
        marked = "stated value"
    columns = [table.columns[0], *headers, *table.columns[1:]]
    return replace(table, columns=columns, groups=groups, marked=marked, notes=[*table.notes, *chain(*notes)])


def identify_row(row: Row) -> str:
    """Return the method of a row, or the title of a published model."""
    return row.key or row.cells[0].text


def _list_ranked(report: Report) -> set[str]:
    """Return the methods that compete in the main table, at every length that they have."""
    rows: list[TableRow] = []
    for block in report.protocol_reports:
        ranking = block.protocol.ranking if block.protocol and block.main_table is MainTable.PROTOCOL else None
        rows += ranking.rows.values() if ranking else block.rows
    excluded = {row.method for row in rows if not row.ranked or not row.ok or row.is_variant_below_rule}
    return {row.method for row in rows} - excluded


def _format_cells(
    column: OwnColumn, keys: Sequence[str], ranked: Collection[str], file_cells: Sequence[str]
) -> tuple[dict[str, Cell], list[Note]]:
    """Return the cell of each row, and a note if a competing row's cell prevents the marks."""
    texts = {key: column.texts.get(key, "") for key in keys}
    competitors = [key for key in texts if key in ranked and column.better != "neither"]
    _, sort_values = _try_reading(texts.values(), file_cells)
    problem, numbers = _try_reading([texts[key] for key in competitors], file_cells)
    competing = [(key, numbers[texts[key]]) for key in competitors if texts[key] in numbers]
    order = sorted(competing, key=lambda item: item[1], reverse=column.better == "higher")
    best = [key for key, number in order if number == order[0][1]]
    ranking = Ranking(MetricInfo("own", column.title, "", column.better, "1"), order, best)
    cells = {
        key: Cell(text, ranking.get_mark(key), value=(sort_values or numbers).get(text)) if text else MISSING
        for key, text in texts.items()
    }
    return cells, make_warnings(problem and without_backticks(f"{column.title} has no marks, because {problem}."))


def _try_reading(texts: Iterable[str], file_cells: Sequence[str]) -> tuple[str, dict[str, float]]:
    """Return why some cells cannot be ordered, or else "" and their numbers."""
    try:
        return "", read_numbers(texts, file_cells)
    except UnreadableNumberError as error:
        return str(error), {}


def add_own_fields(frame: pd.DataFrame, keys: Sequence[str], report: Report) -> pd.DataFrame:
    """Return the DataFrame of a main table with the own columns as text. `keys` has the method of each of its rows."""
    fields = {}
    for column in report.own_columns:
        fields[EXTRA_PREFIX + Column(column.title, column.better).header] = [column.texts.get(key) for key in keys]
    return frame.assign(**fields)
