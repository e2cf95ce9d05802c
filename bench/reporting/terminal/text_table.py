"""Plain text tables for the terminal.

Example:
    >>> print(text_table([("name", "title"), ("still", "Still")]))
    name   title
    still  Still
"""

from __future__ import annotations

import unicodedata
from collections.abc import Sequence

from bench._system.console import escape_text


def format_text_table(rows: Sequence[tuple[str, ...]]) -> str:
    """Returns rows as lines with columns two blanks apart; what cannot be shown is escaped."""
    rows = [tuple(map(escape_text, row)) for row in rows]
    widths = [max(map(_measure_width, column)) for column in zip(*rows, strict=True)]
    lines = (
        "  ".join(cell + " " * (w - _measure_width(cell)) for cell, w in zip(row, widths, strict=True)) for row in rows
    )
    return "\n".join(line.rstrip() for line in lines)


def _measure_width(text: str) -> int:
    """Returns how many letters of a terminal a text fills: Chinese ones fill two, and marks above a letter none."""
    if text.isascii():
        return len(text)
    wide = sum(unicodedata.east_asian_width(char) in "WF" for char in text)
    return len(text) + wide - sum(map(bool, map(unicodedata.combining, text)))
