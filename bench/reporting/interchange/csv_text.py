"""Write CSV files that are safe to open in a spreadsheet or print in a terminal.

A string that starts like a formula gets a leading apostrophe, and control characters are removed. Parquet, JSON and
`load` keep the original strings.

Example:
    >>> import pandas as pd
    >>> format_csv(pd.DataFrame({"method": ["=still"], "mean": [None]})).splitlines()
    ['method,mean', "'=still,"]
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import pandas as pd

FORMULA_PREFIXES = ("=", "+", "-", "@", "\t", "\n")
"""First characters that can make a spreadsheet evaluate a cell. Some spreadsheets skip a leading tab or newline."""

NUMERIC_KINDS = "iufb"
"""NumPy's codes for integers, unsigned integers, floats and booleans. Such columns contain no strings."""

NUMBER_PATTERN = re.compile(r"[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d+)?")
"""A numeric string, which may start with a sign. The extra columns of a manifest store numbers as strings."""

CONTROL_PATTERN = re.compile(
    r"\x1b\[[0-?]*[ -/]*[@-~]"  # a control sequence, such as a color
    r"|\x1b[\]PX^_][^\x07\x1b]*(?:\x07|\x1b\\)"  # a control string, such as a window title
    r"|[\x00-\x08\x0b-\x1f\x7f-\x9f]"  # a single control character
)
"""Terminal escape sequences, and all control characters except tab and line feed."""


def format_csv(frame: pd.DataFrame) -> str:
    """Format a DataFrame as CSV. NaN becomes an empty field, floats keep full precision, and strings are escaped."""
    escaped = {}
    for name, column in frame.items():
        if column.dtype.kind not in NUMERIC_KINDS:
            escaped[name] = column.map(escape_csv_cell)
    header = list(map(escape_csv_cell, frame.columns))
    text: str = frame.assign(**escaped).to_csv(index=False, lineterminator="\n", header=header)
    return text


def escape_csv_cell(cell: object) -> object:
    r"""Strip control characters from a string and prevent its evaluation as a formula. Other values are unchanged.

    Example:
        >>> escape_csv_cell("=1+1"), escape_csv_cell("-0.5"), escape_csv_cell("\x1b[1mbold"), escape_csv_cell(-0.5)
        ("'=1+1", '-0.5', 'bold', -0.5)
    """
    if not isinstance(cell, str):
        return cell
    text = strip_control_characters(cell)
    if text.startswith(FORMULA_PREFIXES) and not NUMBER_PATTERN.fullmatch(text):
        return f"'{text}"
    return text


def strip_control_characters(text: str) -> str:
    """Remove escape sequences and control characters, and normalize line endings to line feeds."""
    return CONTROL_PATTERN.sub("", text.replace("\r\n", "\n").replace("\r", "\n"))
