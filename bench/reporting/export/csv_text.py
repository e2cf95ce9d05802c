"""CSV as text that a spreadsheet can open: no text of others runs there as a formula, or steers a terminal.

A text that begins like a formula gets an apostrophe in front; Parquet, JSON and `load` have it as it was typed.

Example:
    >>> frame_csv(pd.DataFrame({"method": ["=still"], "mean": [None]})).splitlines()
    ['method,mean', "'=still,"]
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import pandas as pd

FORMULA_PREFIXES = ("=", "+", "-", "@", "\t", "\n")
"""Beginnings of cells that spreadsheets take for a formula, some of them after a tab or a return."""

NUMBER_PATTERN = re.compile(r"[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d+)?")
"""A text that may begin so: a column of a manifest holds numbers as they were typed."""

CONTROL_PATTERN = re.compile(
    r"\x1b\[[0-?]*[ -/]*[@-~]|\x1b[\]PX^_][^\x07\x1b]*(?:\x07|\x1b\\)|[\x00-\x08\x0b-\x1f\x7f-\x9f]"
)
"""Escape codes of terminals, and control characters but for tabs and line feeds."""


def format_csv(frame: pd.DataFrame) -> str:
    """Returns a table as CSV text; NaN becomes an empty field, floats keep every digit, texts are `escape_csv_cell`."""
    texts = {name: column.map(escape_csv_cell) for name, column in frame.items() if column.dtype.kind not in "iufb"}
    heads = list(map(escape_csv_cell, frame.columns))
    text: str = frame.assign(**texts).to_csv(index=False, lineterminator="\n", header=heads)
    return text


def escape_csv_cell(cell: object) -> object:
    r"""Returns a cell; a text without control characters, its lines ending in line feeds, and no formula.

    Example:
        >>> harmless("=1+1"), harmless("-0.5"), harmless("\x1b[1mbold"), harmless(-0.5)
        ("'=1+1", '-0.5', 'bold', -0.5)
    """
    if not isinstance(cell, str):
        return cell
    text = strip_control_characters(cell)
    return f"'{text}" if text.startswith(FORMULA_PREFIXES) and NUMBER_PATTERN.fullmatch(text) is None else text


def strip_control_characters(text: str) -> str:
    """Returns a text without escape codes and control characters, its lines ending in line feeds."""
    # Python 3.11 leaves a lone carriage return without quotes, and readers take it for the end of the row.
    return CONTROL_PATTERN.sub("", text.replace("\r\n", "\n").replace("\r", "\n"))
