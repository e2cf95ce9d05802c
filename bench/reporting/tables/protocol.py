"""The table of a protocol as text, Markdown, LaTeX and CSV: published rows, ours below them, and every deviation.

Example:
    >>> print(terminal_text(protocol_table(report)))   # doctest: +SKIP
    Reward Forcing, 60 s
    system       Total  Subject Consistency  …
    SkyReels-V2  75.94  96.43                …
    Ours         –      97.10                …
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import groupby

import pandas as pd

from bench._system.console import join_words
from bench.analysis.protocols.protocol_table import MEASURED, ProtocolRow, ProtocolTable
from bench.reporting.tables.formatting import ARROWS
from bench.reporting.tables.latex import TexTable, escape_latex, render_tex_tables
from bench.reporting.templates import load_markdown_template
from bench.reporting.terminal.text_table import format_text_table

MISSING_VALUE = "–"
"""What stands where there is no value."""

MAX_TERMINAL_COLUMNS = 7
"""Columns beside each other in a terminal; the files have all of them."""

IMPORTED_MARK = "‡"
"""Mark of a value that was not measured here but imported."""


def format_protocol_value(table: ProtocolTable, line: ProtocolRow, name: str) -> str:
    """Returns a value with the decimals of its column, and with a mark if it is imported."""
    value = line.values.get(name)
    mark = IMPORTED_MARK if name in line.imported else ""
    return MISSING_VALUE if value is None else f"{value:.{table.columns[name].decimals}f}{mark}"


def format_protocol_headers(table: ProtocolTable) -> dict[str, str]:
    """Returns the heads of the columns by name, with an arrow towards better where that is known."""
    return {
        name: f"{column.title} {ARROWS[table.better.get(name, 'neither')]}".strip()
        for name, column in table.columns.items()
    }


def list_remarks(table: ProtocolTable) -> Iterator[str]:
    """Yields what stands below the table, without the deviations."""
    titles = {name: column.title for name, column in table.protocol.columns.items()}
    lacking: dict[tuple[str, tuple[str, ...]], list[str]] = {}
    for row in table.rows:
        if row.imported:
            yield (
                f"{IMPORTED_MARK} not measured here but imported: {row.title}, "
                f"{', '.join(titles[name] for name in row.imported)}."
            )
        for total, missing in row.missing.items():
            lacking.setdefault((total, missing), []).append(row.title)
    for (total, missing), rows in lacking.items():
        lacks = join_words([titles[name] for name in missing])
        yield f"No {titles.get(total, total)} of {join_words(rows)}, for lack of {lacks}."
    if table.protocol.unknown:
        yield f"No source says: {'; '.join(table.protocol.unknown)}."


def format_protocol_text(table: ProtocolTable) -> str:
    """Returns the table for a terminal, with its first columns."""
    names = list(table.columns)[:MAX_TERMINAL_COLUMNS]
    rows = [
        (line.title, *(format_protocol_value(table, line, name) for name in names), _shorten_source(line.source))
        for line in table.lines
    ]
    top = ("system", *(format_protocol_headers(table)[name] for name in names), "from")
    more = len(table.columns) - len(names)
    return "\n".join(
        [
            table.protocol.title,
            format_text_table([top, *rows]),
            *([f"{more} more columns are in the report."] if more else []),
            *list_remarks(table),
            describe_comparability(table),
            *(f"- {sentence}" for sentence in table.deviations),
        ]
    )


def describe_comparability(table: ProtocolTable) -> str:
    """Returns whether measured rows may be read beside the published ones."""
    if table.deviations:
        return "Measured rows are not comparable with the published ones:"
    if not table.rows:
        return "No row of this run has a finished video."
    return "Measured rows deviate in nothing that is known of the protocol."


def format_protocol_markdown(table: ProtocolTable) -> str:
    """Returns the table as Markdown."""
    return load_markdown_template("protocol.md.j2").render(**build_template_context(table))


def tabulate_protocol(table: ProtocolTable) -> pd.DataFrame:
    """Returns the table for programs: one row per system, with the source of its numbers and its imported columns."""
    rows = [
        [line.title, line.source, *(line.values.get(name) for name in table.columns), " ".join(line.imported)]
        for line in table.lines
    ]
    return pd.DataFrame(rows, columns=["system", "source", *table.columns, "imported"], dtype=object)


def format_protocol_latex(table: ProtocolTable) -> str:
    """Returns the table as LaTeX."""
    groups = [
        (
            "Measured here" if source == MEASURED else source,
            [
                [
                    escape_latex(line.title),
                    *(escape_latex(format_protocol_value(table, line, name)) for name in table.columns),
                ]
                for line in of
            ],
        )
        for source, of in groupby(table.lines, key=lambda line: line.source)
    ]
    notes = [*list_remarks(table), describe_comparability(table), *(f"- {sentence}" for sentence in table.deviations)]
    return render_tex_tables(
        [TexTable(escape_latex(_write_caption(table)), list(format_protocol_headers(table).values()), groups, notes)]
    )


def _write_caption(table: ProtocolTable) -> str:
    """Returns the title, what the marks mean, and how many deviations stand as comments above the table."""
    number = len(table.deviations)
    found = [table.protocol.title]
    if any(row.imported for row in table.rows):
        found.append(f"{IMPORTED_MARK}: imported, not measured here")
    if number:
        found.append(f"Measured with {number} deviation{'s' * (number != 1)} from the protocol")
    return " ".join(f"{sentence}." for sentence in found)


def build_template_context(table: ProtocolTable) -> dict[str, object]:
    """Returns what the templates of the table read."""
    return {
        "table": table,
        "measured": MEASURED,
        "heads": format_protocol_headers(table),
        "value": lambda line, name: format_protocol_value(table, line, name),
        "remarks": list(list_remarks(table)),
        "comparability": describe_comparability(table),
    }


def _shorten_source(source: str) -> str:
    """Returns a source up to its first comma, for a narrow column."""
    return source.partition(",")[0]
