r"""Parse a table copied from a paper or README: Markdown, LaTeX, delimited text or an XLSX workbook.

Formatting (bold, underline, color, links) is removed, and a cell that spans several columns is repeated in each.

Example:
    >>> extract_numbers(parse_cells("| Method | Total ↑ |\n|---|---|\n| Ours | **84.31** |")).to_dict()
    {'Total ↑': {'Ours': '84.31'}}
    >>> extract_numbers(parse_cells(r"Method & Total \\ \midrule Ours & \textbf{84.31} \\")).to_dict()
    {'Total': {'Ours': '84.31'}}
"""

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
    r"""[~≈<>*†‡§\s]*                               # leading marks
    (?P<number>[+-]?(?:\d{1,3}(?:,\d{3})+(?:\.\d+)?|\d+(?:[.,]\d+)?|[.,]\d+))
    \s*%?\s*(?:[±(\[↑↓▲▼*†‡§¹²³+].*)?               # a trailing deviation, difference or marks""",
    re.VERBOSE,
)

COMMAND = re.compile(
    r"\\(?>([A-Za-z]+)\*?\s*(?:\([lr]+\))?((?:\[[^\]]*\]|\{[^{}]*\})*))(?!\{)"
    r"|(?<![\w}\]*])\{([^{}]*)\}"
)
"""Matches a LaTeX command whose arguments contain no braces, or an innermost brace group without a command."""

IGNORED_COMMANDS = re.compile(
    r"(cell|row|column|arrayrule)?color|cite[pt]?|ref|label|(table)?footnote(mark)?|cmidrule|cline|(special)?rule"
    r"|vspace|hspace|fontsize|setlength|begin|end|caption|addlinespace"
)
"""LaTeX commands whose arguments are not part of the cell's text."""

SYMBOLS = {"uparrow": "↑", "downarrow": "↓", "pm": "±", "times": "×", "Delta": "Δ", "dagger": "†", "ddagger": "‡"}
"""LaTeX commands that print a symbol."""


def read_cells(source: str) -> pd.DataFrame:
    """Read the table in a file, or in the first sheet of a workbook that has one. "-" reads standard input.

    Raises:
        ConfigError: The file is unreadable or contains no table.
    """
    content = sys.stdin.buffer.read() if source == "-" else read_file_bytes(Path(source), f"table {source}")
    if content.startswith(b"PK"):  # a workbook
        tables = [clean_cells(row for _, row in sheet) for sheet in parse_workbook(content, source).values()]
    else:
        tables = [parse_cells(decode_text(content, source))]
    cells = next((table for table in tables if len(table) > 1), None)
    if cells is None:
        raise ConfigError(f"{source} contains no table. Pass CSV, XLSX, Markdown or LaTeX with a header row")
    return cells


def parse_cells(text: str) -> pd.DataFrame:
    """Split a text into table cells, without rules and empty rows."""
    is_latex = re.search(r"(?<!\\)&", text) and "\\\\" in text
    if is_latex:
        return clean_cells(_split_latex(text))
    lines = [line.strip() for line in text.splitlines() if line.strip()]
    is_markdown = sum("|" in line for line in lines) >= 2
    if is_markdown:
        return clean_cells(_split_markdown(lines))
    for delimiter in "\t;,":
        if sum(delimiter in line for line in lines) > len(lines) / 2:
            return clean_cells(csv.reader(text.splitlines(), delimiter=delimiter))
    return clean_cells(re.split(r"\s{2,}", line) for line in lines)


def _split_latex(text: str) -> list[list[str]]:
    without_comments = re.sub(r"(?<!\\)%.*", "", text)
    one_line = " ".join(without_comments.split()).replace(r"\&", "and")
    one_line_per_row = re.sub(r"\\\\\*?(\s*\[[^\]]*\])?", "\n", one_line)
    return [row.split("&") for row in _latex_to_text(one_line_per_row).split("\n")]


def _split_markdown(lines: Sequence[str]) -> list[list[str]]:
    rows = []
    for line in lines:
        is_rule = re.fullmatch(r"[|\s:-]+", line)
        if line.count("|") > 1 and not is_rule:
            rows.append(re.split(r"(?<!\\)\|", line.strip("|")))
    return rows


def clean_cells(rows: Iterable[Sequence[str]]) -> pd.DataFrame:
    """Return the cells as a DataFrame, without markup and empty rows."""
    cleaned = ([_strip_markup(cell) for cell in row] for row in rows)
    return pd.DataFrame([row for row in cleaned if any(row)]).fillna("")


def extract_numbers(cells: pd.DataFrame) -> pd.DataFrame:
    """Return the numbers as strings, indexed by model and innermost header. Rows that are mostly text are dropped."""
    numbers = cells.map(_extract_digits)
    number_counts = numbers.iloc[:, 1:].count(axis=1)
    filled_counts = cells.iloc[:, 1:].ne("").sum(axis=1)
    is_data_row = (number_counts > 0) & (2 * number_counts >= filled_counts)

    # A row with a single distinct text labels a group of models and is not a header.
    header_rows = cells[~is_data_row.cummax() & (cells[cells != ""].nunique(axis=1) > 1)]
    headers = [_choose_header(header_rows[column].tolist()) for column in cells]
    texts = cells.where(numbers.isna() & (cells != ""))
    leftmost_texts = texts.bfill(axis=1).iloc[:, 0]
    models = leftmost_texts.fillna(cells.iloc[:, 0])
    labeled = numbers.set_axis(models).set_axis(headers, axis=1)
    table = labeled[is_data_row.to_numpy()].iloc[:, 1:].dropna(axis=1, how="all")

    # Commas separate thousands if the table has decimal points. Otherwise they are decimal commas.
    has_points = any("." in cell for cell in cells[is_data_row].iloc[:, 1:].to_numpy().flat)
    return table.map(lambda digits: digits.replace(",", "" if has_points else "."), na_action="ignore")


def _choose_header(cells: Sequence[str]) -> str:
    """Return the lowest header cell of a column that has a letter or digit, which skips arrows such as "↑"."""
    for cell in reversed(cells):
        if re.search(r"\w", cell):
            return cell
    return ""


def _extract_digits(cell: str) -> str | None:
    match = NUMBER.fullmatch(cell.replace("−", "-"))
    return match["number"] if match else None


def _latex_to_text(text: str) -> str:
    """Convert LaTeX to plain text. A multi-column cell is repeated in each of its columns."""
    replacements = 1
    while replacements:  # from the innermost braces outwards
        text, replacements = COMMAND.subn(_expand_command, text)
    return re.sub(r"\\(?=[%_#])|[{}$~]|(?<!\\)[_^]", " ", text)


def _expand_command(command: re.Match[str]) -> str:
    name, arguments, group = command.groups()
    if name is None:
        return str(group)
    texts = re.findall(r"\{([^{}]*)\}", arguments)
    if IGNORED_COMMANDS.fullmatch(name):
        return ""
    text = texts[-1].replace("\n", " ") if texts else SYMBOLS.get(name, " ")
    if name == "multicolumn":
        return " & ".join([text] * int(texts[0]))
    return text


def _strip_markup(cell: str) -> str:
    """Remove Markdown, HTML and LaTeX markup from a cell, and collapse whitespace."""
    if re.search(r"\\[A-Za-z]|\$", cell):
        cell = _latex_to_text(cell)
    cell = re.sub(r"</?[A-Za-z][^<>]*>", " ", html.unescape(cell))  # HTML tags
    cell = re.sub(r"!?\[([^\]]*)\]\([^)]*\)", r"\1", cell)  # links and images
    cell = re.sub(r"(\*{1,3}|_{2,3}|~~|`)(?=\S)(.+?)(?<=\S)\1", r"\2", cell)  # emphasis and code
    return " ".join(cell.replace("\\|", "|").split())
