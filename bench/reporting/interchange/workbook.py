"""Export the report's tables as an Excel workbook. Strings are stored as text and never evaluated as formulas."""

import io
import math
import zipfile
from collections.abc import Mapping
from datetime import datetime
from pathlib import Path
from typing import Any, BinaryIO

import pandas as pd

from bench.errors import ConfigError
from bench.reporting.interchange.csv_text import FORMULA_PREFIXES, strip_control_characters

WORKBOOK_FILE = "tables.xlsx"
"""File name of the workbook in the report's folder."""

SHEETS = {"Table 1": "table1.csv", "Scores": "scores.csv", "Tests": "comparisons.csv", "Videos": "videos.csv"}
"""The CSV file that each sheet repeats, by sheet name."""

FIXED_TIMESTAMP = (1980, 1, 1, 0, 0, 0)
"""Modification time of every ZIP entry, so that the same report gives the same bytes."""

MAX_CELL_LENGTH = 32_767
"""Maximum number of characters in an Excel cell. Longer strings are truncated."""

MAX_EXACT_INTEGER = 2**53
"""Largest integer that a spreadsheet stores exactly. Larger integers, such as seeds, are written as text."""


def require_openpyxl() -> None:
    """Raise `ConfigError` if openpyxl is not installed."""
    try:
        import openpyxl  # noqa: F401 - only checks that it is installed
    except ImportError as cause:
        raise ConfigError('--xlsx needs openpyxl. Install it with: pip install "longvideo-bench[xlsx]"') from cause


def write_workbook(tables: Mapping[str, pd.DataFrame], path: Path | BinaryIO) -> None:
    """Write the tables of `SHEETS`, given by file name, with frozen header rows. Equal tables give equal bytes."""
    from openpyxl import Workbook
    from openpyxl.writer.excel import ExcelWriter

    book = Workbook(write_only=True)
    for title, name in SHEETS.items():
        table = tables[name]
        sheet = book.create_sheet(title)
        sheet.freeze_panes = "A2"
        sheet.append([_create_cell(sheet, header) for header in table.columns])
        values = table.astype(object).where(table.notna(), None)
        for row in values.itertuples(index=False):
            sheet.append([_create_cell(sheet, value) for value in row])
    book.properties.created = book.properties.modified = datetime(*FIXED_TIMESTAMP)
    content = io.BytesIO()
    ExcelWriter(book, zipfile.ZipFile(content, "w")).save()  # `Workbook.save` would store the current time.
    with zipfile.ZipFile(content) as saved, zipfile.ZipFile(path, "w") as workbook:
        for name in saved.namelist():
            workbook.writestr(zipfile.ZipInfo(name, FIXED_TIMESTAMP), saved.read(name), zipfile.ZIP_DEFLATED)


def _create_cell(sheet: Any, value: object) -> Any:
    """Return an openpyxl cell with a value. A string is always stored as text."""
    from openpyxl.cell import WriteOnlyCell

    value = _to_cell_value(value)
    cell = WriteOnlyCell(sheet, value)
    if isinstance(value, str):
        cell.data_type = "s"
        cell.quotePrefix = value.startswith(FORMULA_PREFIXES)  # stays text after the cell is edited
    return cell


def _to_cell_value(value: object) -> object:
    """Convert a value to one that a cell can store. NaN and infinity become empty cells."""
    if isinstance(value, str):
        return strip_control_characters(value)[:MAX_CELL_LENGTH]
    if isinstance(value, int) and abs(value) > MAX_EXACT_INTEGER:
        return str(value)
    if isinstance(value, float) and not math.isfinite(value):
        return None
    return value
