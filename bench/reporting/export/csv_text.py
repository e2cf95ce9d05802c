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

FORMULA = ("=", "+", "-", "@", "\t", "\n")
"""Beginnings of cells that spreadsheets take for a formula, some of them after a tab or a return."""

NUMBER = re.compile(r"[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d+)?")
"""A text that may begin so: a column of a manifest holds numbers as they were typed."""

CONTROLS = re.compile(r"\x1b\[[0-?]*[ -/]*[@-~]|\x1b[\]PX^_][^\x07\x1b]*(?:\x07|\x1b\\)|[\x00-\x08\x0b-\x1f\x7f-\x9f]")
"""Escape codes of terminals, and control characters but for tabs and line feeds."""


def frame_csv(frame: pd.DataFrame) -> str:
    """Returns a table as CSV text; NaN becomes an empty field, floats keep every digit, texts are `harmless`."""
    texts = {name: column.map(harmless) for name, column in frame.items() if column.dtype.kind not in "iufb"}
    heads = list(map(harmless, frame.columns))
    text: str = frame.assign(**texts).to_csv(index=False, lineterminator="\n", header=heads)
    return text


def harmless(cell: object) -> object:
    r"""Returns a cell; a text without control characters, its lines ending in line feeds, and no formula.

    Example:
        >>> harmless("=1+1"), harmless("-0.5"), harmless("\x1b[1mbold"), harmless(-0.5)
        ("'=1+1", '-0.5', 'bold', -0.5)
    """
    if not isinstance(cell, str):
        return cell
    text = printed(cell)
    return f"'{text}" if text.startswith(FORMULA) and NUMBER.fullmatch(text) is None else text


def printed(text: str) -> str:
    """Returns a text without escape codes and control characters, its lines ending in line feeds."""
    # Python 3.11 leaves a lone carriage return without quotes, and readers take it for the end of the row.
    return CONTROLS.sub("", text.replace("\r\n", "\n").replace("\r", "\n"))
