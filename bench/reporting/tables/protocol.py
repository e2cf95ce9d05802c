"""Format a protocol's table as text, Markdown, LaTeX or CSV.

The table lists the published results, then the results of this run, and then every deviation from the protocol.

Example:
    >>> print(format_protocol_text(report.protocol))   # doctest: +SKIP
    Reward Forcing, 60 s
    model        Total  Subject Consistency  …
    SkyReels-V2  75.94  96.43                …
    Ours         –      97.10                …
"""

from collections.abc import Iterator
from itertools import groupby

import pandas as pd

from bench._system.console import count_noun, join_words
from bench.analysis.leaderboard.protocol_table import MEASURED, ProtocolRow, ProtocolTable
from bench.analysis.metric_names import MAWE
from bench.analysis.scorecard.card import NO_VALUE
from bench.reporting.tables.formatting import ARROWS, add_count_label
from bench.reporting.tables.tex_layout import TexRow, TexTable
from bench.reporting.tables.tex_source import escape_latex, render_tex_tables
from bench.reporting.templates import load_markdown_template
from bench.reporting.terminal.screen import PIPE, Screen
from metrics.motion.mawe_formulas import get_formula_by_mode

MAX_TERMINAL_COLUMNS = 7
"""Maximum number of score columns in a terminal. The files have all columns."""

IMPORTED_MARK = "‡"
"""The mark on a value that was imported rather than measured in this run."""


def format_protocol_value(table: ProtocolTable, line: ProtocolRow, name: str) -> str:
    """Format a value with its column's number of decimals, and mark it if it was imported."""
    value = line.values.get(name)
    if value is None:
        return NO_VALUE
    decimals = table.columns[name].decimals
    mark = IMPORTED_MARK if name in line.imported else ""
    return f"{value:.{decimals}f}{mark}"


def format_protocol_headers(table: ProtocolTable) -> dict[str, str]:
    """Return the column headers by name, with an arrow in the better direction if that is known."""
    headers = {}
    for name, column in table.columns.items():
        arrow = ARROWS[table.better.get(name, "neither")]
        headers[name] = f"{column.title} {arrow}".strip()
    return headers


def list_remarks(table: ProtocolTable) -> Iterator[str]:
    """Yield the notes on imported values, missing totals and details that the protocol leaves unspecified."""
    titles = {name: column.title for name, column in table.protocol.columns.items()}
    models_by_gap: dict[tuple[str, tuple[str, ...]], list[str]] = {}
    for row in table.rows:
        if row.imported:
            imported_titles = ", ".join(titles[name] for name in row.imported)
            yield f"{IMPORTED_MARK} Imported, not measured in this run: {row.title}, {imported_titles}."
        for total, missing in row.missing.items():
            models_by_gap.setdefault((total, missing), []).append(row.title)
    for (total, missing), models in models_by_gap.items():
        missing_titles = join_words([titles[name] for name in missing])
        yield f"No {titles.get(total, total)} for {join_words(models)}. Missing scores: {missing_titles}."
    yield from table.protocol.notes
    if table.protocol.unknown:
        yield f"Not specified by the protocol's sources: {'; '.join(table.protocol.unknown)}."


def format_protocol_text(table: ProtocolTable, screen: Screen = PIPE) -> str:
    """Format the table for a terminal, with at most `MAX_TERMINAL_COLUMNS` score columns."""
    names = list(table.columns)[:MAX_TERMINAL_COLUMNS]
    headers = format_protocol_headers(table)
    rows = [("model", *(headers[name] for name in names), "source", "")]
    for line in table.lines:
        values = [format_protocol_value(table, line, name) for name in names]
        rows.append((line.title, *values, _shorten_source(line.source), line.count_label))
    parts = [screen.wrap(table.protocol.title), screen.format_table(rows)]
    num_hidden = len(table.columns) - len(names)
    if num_hidden:
        parts.append(f"{count_noun(num_hidden, 'more column is', 'more columns are')} in the report.")
    return "\n".join([*parts, *map(screen.wrap, _list_notes(table))])


def _list_notes(table: ProtocolTable) -> list[str]:
    """Return the lines that accompany the table: the remarks, the verdict on comparability, and the deviations."""
    deviations = [f"- {sentence}" for sentence in table.deviations]
    return [*list_remarks(table), describe_comparability(table), *deviations]


def describe_comparability(table: ProtocolTable) -> str:
    """Return a sentence on whether the measured results are comparable with the published ones."""
    if table.deviations:
        return "The measured results are not comparable with the published ones:"
    if not table.rows:
        return "No model in this run has a finished video."
    return "The measured results follow every known detail of the protocol."


def format_protocol_markdown(table: ProtocolTable) -> str:
    """Return `protocol.md`."""
    return load_markdown_template("protocol.md.j2").render(**build_template_context(table))


def tabulate_protocol(table: ProtocolTable) -> pd.DataFrame:
    """Return `protocol.csv`: one row per model, with the source of its scores and its imported columns.

    With MAWE, a last column names the formula of the column `mawe`, or else of the first column with that metric.
    """
    rows = []
    for line in table.lines:
        values = [line.values.get(name) for name in table.columns]
        rows.append([line.title, line.source, *values, " ".join(line.imported)])
    frame = pd.DataFrame(rows, columns=["system", "source", *table.columns, "imported"], dtype=object)
    mawe_columns = [column for column in table.columns.values() if column.metric == MAWE]
    if mawe_columns and "mawe_formula" not in frame:
        column = table.columns.get(MAWE, mawe_columns[0])
        formulas = [get_formula_by_mode(column.part) if column.part else line.mawe_formula for line in table.lines]
        frame["mawe_formula"] = [formula.name if formula else "" for formula in formulas]
    return frame


def format_protocol_latex(table: ProtocolTable, shortening_note: str = "") -> str:
    """Return `protocol.tex`. Its caption ends with the note on shortened videos."""
    groups = []
    for source, lines in groupby(table.lines, key=lambda line: line.source):
        title = "Measured here" if source == MEASURED else source
        groups.append((title, [_format_latex_row(table, line) for line in lines]))
    caption = escape_latex(f"{_write_caption(table)} {shortening_note}".rstrip())
    headers = list(format_protocol_headers(table).values())
    return render_tex_tables([TexTable(caption, headers, groups, _list_notes(table), "protocol")])


def _format_latex_row(table: ProtocolTable, line: ProtocolRow) -> TexRow:
    values = [format_protocol_value(table, line, name) for name in table.columns]
    return [escape_latex(text) for text in (add_count_label(line.title, line.count_label), *values)]


def _write_caption(table: ProtocolTable) -> str:
    """Return a caption with the protocol's title, the meaning of the marks and the number of deviations."""
    sentences = [table.protocol.title]
    if any(row.imported for row in table.rows):
        sentences.append(f"{IMPORTED_MARK}: imported, not measured here")
    if table.deviations:
        sentences.append(f"Measured with {count_noun(len(table.deviations), 'deviation')} from the protocol")
    return " ".join(f"{sentence}." for sentence in sentences)


def build_template_context(table: ProtocolTable) -> dict[str, object]:
    """Return the variables of the protocol's HTML and Markdown templates."""
    return {
        "table": table,
        "measured": MEASURED,
        "headers": format_protocol_headers(table),
        "value": lambda line, name: format_protocol_value(table, line, name),
        "remarks": list(list_remarks(table)),
        "comparability": describe_comparability(table),
    }


def _shorten_source(source: str) -> str:
    """Truncate a source at its first comma to fit a narrow column."""
    return source.partition(",")[0]
