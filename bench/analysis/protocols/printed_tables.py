r"""Reads a table as people paste it: Markdown, LaTeX, text with separators, or a workbook.

Marks are taken off the cells (bold, underlines, colours, links), and cells that span several columns are repeated.

Example:
    >>> numbers_of(printed_cells("| Method | Total ↑ |\n|---|---|\n| Ours | **84.31** |")).to_dict()
    {'Total ↑': {'Ours': '84.31'}}
    >>> numbers_of(printed_cells(r"Method & Total \\ \midrule Ours & \textbf{84.31} \\")).to_dict()
    {'Total': {'Ours': '84.31'}}
"""

from __future__ import annotations

import csv
import html
import re
import sys
from collections.abc import Iterable, Sequence
from pathlib import Path

import pandas as pd

from bench.errors import ConfigError
from bench.inputs.tables.file_formats import decode_text, parse_workbook, read_file_bytes

NUMBER = re.compile(
    r"""[~≈<>*†‡§\s]*                               # marks before it
    (?P<number>[+-]?(?:\d{1,3}(?:,\d{3})+(?:\.\d+)?|\d+(?:[.,]\d+)?|[.,]\d+))
    \s*%?\s*(?:[±(\[↑↓▲▼*†‡§¹²³+].*)?               # a deviation, a difference or marks behind it""",
    re.VERBOSE,
)

COMMAND = re.compile(
    r"\\([A-Za-z]++)\*?+\s*+(?:\([lr]+\))?+((?:\[[^\]]*\]|\{[^{}]*\})*+)(?!\{)"
    r"|(?<![\w}\]*])\{([^{}]*)\}"
)
"""A LaTeX command whose arguments hold no braces, or such braces without a command."""

IGNORED_COMMANDS = re.compile(
    r"(cell|row|column|arrayrule)?color|cite[pt]?|ref|label|(table)?footnote(mark)?|cmidrule|cline|(special)?rule"
    r"|vspace|hspace|fontsize|setlength|begin|end|caption|addlinespace"
)
"""LaTeX commands whose arguments are no text of the cell."""

SYMBOLS = {"uparrow": "↑", "downarrow": "↓", "pm": "±", "times": "×", "Delta": "Δ", "dagger": "†", "ddagger": "‡"}
"""LaTeX commands that print a sign."""


def read_cells(source: str) -> pd.DataFrame:
    """Returns the cells of the table in a file, of a workbook in its first sheet with one; "-" is the standard input.

    Raises:
        ConfigError: the file cannot be read, or holds no table.
    """
    content = sys.stdin.buffer.read() if source == "-" else read_file_bytes(Path(source), f"table {source}")
    if content.startswith(b"PK"):  # a workbook
        tables = [clean_cells(row for _, row in sheet) for sheet in parse_workbook(content, source).values()]
    else:
        tables = [parse_cells(decode_text(content, source)[0])]
    cells = next((table for table in tables if len(table) > 1), None)
    if cells is None:
        raise ConfigError(f"{source} holds no table; give CSV, XLSX, Markdown or LaTeX with heads above the numbers")
    return cells


def parse_cells(text: str) -> pd.DataFrame:
    """Returns the cells of the table in a text, without its rules and empty rows."""
    if re.search(r"(?<!\\)&", text) and "\\\\" in text:
        line = " ".join(re.sub(r"(?<!\\)%.*", "", text).split()).replace(r"\&", "and")
        rows = _latex_to_text(re.sub(r"\\\\\*?(\s*\[[^\]]*\])?", "\n", line)).split("\n")
        return clean_cells(row.split("&") for row in rows)
    lines = [line.strip() for line in text.splitlines() if line.strip()]
    if sum("|" in line for line in lines) >= 2:
        rows = [line.strip("|") for line in lines if line.count("|") > 1 and not re.fullmatch(r"[|\s:-]+", line)]
        return clean_cells(re.split(r"(?<!\\)\|", row) for row in rows)
    for mark in "\t;,":
        if sum(mark in line for line in lines) > len(lines) / 2:
            return clean_cells(csv.reader(text.splitlines(), delimiter=mark))
    return clean_cells(re.split(r"\s{2,}", line) for line in lines)


def clean_cells(rows: Iterable[Sequence[str]]) -> pd.DataFrame:
    """Returns cells without marks, and no empty rows."""
    cleaned = ([_strip_markup(cell) for cell in row] for row in rows)
    return pd.DataFrame([row for row in cleaned if any(row)]).fillna("")


def extract_numbers(cells: pd.DataFrame) -> pd.DataFrame:
    """Returns the numbers as printed, by system and lowest head; rows with more words than numbers are left out."""
    numbers = cells.map(_extract_digits)
    counts, filled = numbers.iloc[:, 1:].count(axis=1), cells.iloc[:, 1:].ne("").sum(axis=1)
    rows = (counts > 0) & (2 * counts >= filled)
    above = cells[~rows.cummax() & (cells[cells != ""].nunique(axis=1) > 1)]  # one text alone names a group of systems
    heads = [next((cell for cell in above[place][::-1] if re.search(r"\w", cell)), "") for place in cells]  # not "↑"
    systems = cells.where(numbers.isna() & (cells != "")).bfill(axis=1).iloc[:, 0].fillna(cells.iloc[:, 0])
    table = numbers.set_axis(systems).set_axis(heads, axis=1)[rows.to_numpy()].iloc[:, 1:].dropna(axis=1, how="all")
    comma = "" if any("." in cell for cell in cells[rows].iloc[:, 1:].to_numpy().flat) else "."
    return table.map(lambda digits: digits.replace(",", comma), na_action="ignore")


def _extract_digits(cell: str) -> str | None:
    found = NUMBER.fullmatch(cell.replace("−", "-"))
    return found["number"] if found else None


def _latex_to_text(text: str) -> str:
    """Returns what LaTeX prints; a cell that spans several columns stands in each of them."""
    found = 1
    while found:  # from the innermost braces outwards
        text, found = COMMAND.subn(_expand_command, text)
    return re.sub(r"\\(?=[%_#])|[{}$~]|(?<!\\)[_^]", " ", text)


def _expand_command(command: re.Match[str]) -> str:
    name, arguments, alone = command.groups()
    if name is None:
        return str(alone)
    texts = re.findall(r"\{([^{}]*)\}", arguments)
    if IGNORED_COMMANDS.fullmatch(name):
        return ""
    text = texts[-1].replace("\n", " ") if texts else SYMBOLS.get(name, " ")
    return " & ".join([text] * int(texts[0])) if name == "multicolumn" else text


def _strip_markup(cell: str) -> str:
    """Returns a cell without marks of Markdown, HTML and LaTeX, white space collapsed."""
    cell = _latex_to_text(cell) if re.search(r"\\[A-Za-z]|\$", cell) else cell
    cell = re.sub(r"</?[A-Za-z][^<>]*>", " ", html.unescape(cell))
    cell = re.sub(r"!?\[([^\]]*)\]\([^)]*\)", r"\1", cell)
    cell = re.sub(r"(\*{1,3}|_{2,3}|~~|`)(?=\S)(.+?)(?<=\S)\1", r"\2", cell)
    return " ".join(cell.replace("\\|", "|").split())
