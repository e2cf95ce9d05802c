"""Writes tables of the report as one workbook, in which every text is a text, whatever it begins with.

Example:
    >>> write_workbook({"Table 1": pd.DataFrame({"method": ["=1+1"]})}, Path("tables.xlsx"))   # doctest: +SKIP
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from pathlib import Path

import pandas as pd

from bench.errors import ConfigError
from bench.reporting.export.csv_text import FORMULA_PREFIXES, strip_control_characters

WORKBOOK_FILE = "tables.xlsx"
"""File name of the workbook in the folder of a report."""

MAX_CELL_LENGTH = 32_767
"""Characters that a cell of a workbook holds; of a longer text the beginning stands there."""

MAX_EXACT_INTEGER = 2**53
"""Largest number whose digits a spreadsheet keeps: larger ones, such as seeds, are texts."""


def require_openpyxl() -> None:
    """Raises ConfigError if the package that writes workbooks is missing."""
    try:
        import openpyxl  # noqa: F401 - whether it is there
    except ImportError as cause:
        raise ConfigError("--xlsx: needs a package more: pip install 'longvideo-bench[xlsx]'") from cause


def write_workbook(sheets: Mapping[str, pd.DataFrame], path: Path) -> None:
    """Writes one sheet per table, its heads frozen above its rows."""
    from openpyxl import Workbook
    from openpyxl.cell import WriteOnlyCell

    book = Workbook(write_only=True)
    for title, frame in sheets.items():
        sheet = book.create_sheet(title)
        sheet.freeze_panes = "A2"
        for row in (tuple(frame.columns), *frame.astype(object).where(frame.notna(), None).itertuples(index=False)):
            cells = []
            for value in map(_to_cell_value, row):
                cell = WriteOnlyCell(sheet, value)
                if isinstance(value, str):
                    cell.data_type = "s"
                    cell.quotePrefix = value.startswith(
                        FORMULA_PREFIXES
                    )  # a text stays one when somebody edits its cell
                cells.append(cell)
            sheet.append(cells)
    book.save(path)


def _to_cell_value(value: object) -> object:
    """Returns what a cell holds: nothing for an undefined number."""
    if isinstance(value, str):
        return strip_control_characters(value)[:MAX_CELL_LENGTH]
    if isinstance(value, int) and abs(value) > MAX_EXACT_INTEGER:
        return str(value)
    return None if isinstance(value, float) and not math.isfinite(value) else value
