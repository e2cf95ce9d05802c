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
from bench.reporting.tables.latex import TexTable, tex, tex_tables
from bench.reporting.templates import markdown_template
from bench.reporting.terminal.text_table import text_table

NONE = "–"
"""What stands where there is no value."""

MOST_COLUMNS = 7
"""Columns beside each other in a terminal; the files have all of them."""

IMPORTED = "‡"
"""Mark of a value that was not measured here but imported."""


def shown(table: ProtocolTable, line: ProtocolRow, name: str) -> str:
    """Returns a value with the decimals of its column, and with a mark if it is imported."""
    value = line.values.get(name)
    mark = IMPORTED if name in line.imported else ""
    return NONE if value is None else f"{value:.{table.columns[name].decimals}f}{mark}"


def heads(table: ProtocolTable) -> dict[str, str]:
    """Returns the heads of the columns by name, with an arrow towards better where that is known."""
    return {
        name: f"{column.title} {ARROWS[table.better.get(name, 'neither')]}".strip()
        for name, column in table.columns.items()
    }


def remarks(table: ProtocolTable) -> Iterator[str]:
    """Yields what stands below the table, without the deviations."""
    titles = {name: column.title for name, column in table.protocol.columns.items()}
    lacking: dict[tuple[str, tuple[str, ...]], list[str]] = {}
    for row in table.rows:
        if row.imported:
            yield (
                f"{IMPORTED} not measured here but imported: {row.title}, "
                f"{', '.join(titles[name] for name in row.imported)}."
            )
        for total, missing in row.missing.items():
            lacking.setdefault((total, missing), []).append(row.title)
    for (total, missing), rows in lacking.items():
        lacks = join_words([titles[name] for name in missing])
        yield f"No {titles.get(total, total)} of {join_words(rows)}, for lack of {lacks}."
    if table.protocol.unknown:
        yield f"No source says: {'; '.join(table.protocol.unknown)}."


def terminal_text(table: ProtocolTable) -> str:
    """Returns the table for a terminal, with its first columns."""
    names = list(table.columns)[:MOST_COLUMNS]
    rows = [(line.title, *(shown(table, line, name) for name in names), _short(line.source)) for line in table.lines]
    top = ("system", *(heads(table)[name] for name in names), "from")
    more = len(table.columns) - len(names)
    return "\n".join(
        [
            table.protocol.title,
            text_table([top, *rows]),
            *([f"{more} more columns are in the report."] if more else []),
            *remarks(table),
            comparability(table),
            *(f"- {sentence}" for sentence in table.deviations),
        ]
    )


def comparability(table: ProtocolTable) -> str:
    """Returns whether measured rows may be read beside the published ones."""
    if table.deviations:
        return "Measured rows are not comparable with the published ones:"
    if not table.rows:
        return "No row of this run has a finished video."
    return "Measured rows deviate in nothing that is known of the protocol."


def markdown(table: ProtocolTable) -> str:
    """Returns the table as Markdown."""
    return markdown_template("protocol.md.j2").render(**context(table))


def frame(table: ProtocolTable) -> pd.DataFrame:
    """Returns the table for programs: one row per system, with the source of its numbers and its imported columns."""
    rows = [
        [line.title, line.source, *(line.values.get(name) for name in table.columns), " ".join(line.imported)]
        for line in table.lines
    ]
    return pd.DataFrame(rows, columns=["system", "source", *table.columns, "imported"], dtype=object)


def latex(table: ProtocolTable) -> str:
    """Returns the table as LaTeX."""
    groups = [
        (
            "Measured here" if source == MEASURED else source,
            [[tex(line.title), *(tex(shown(table, line, name)) for name in table.columns)] for line in of],
        )
        for source, of in groupby(table.lines, key=lambda line: line.source)
    ]
    notes = [*remarks(table), comparability(table), *(f"- {sentence}" for sentence in table.deviations)]
    return tex_tables([TexTable(tex(_caption(table)), list(heads(table).values()), groups, notes)])


def _caption(table: ProtocolTable) -> str:
    """Returns the title, what the marks mean, and how many deviations stand as comments above the table."""
    number = len(table.deviations)
    found = [table.protocol.title]
    if any(row.imported for row in table.rows):
        found.append(f"{IMPORTED}: imported, not measured here")
    if number:
        found.append(f"Measured with {number} deviation{'s' * (number != 1)} from the protocol")
    return " ".join(f"{sentence}." for sentence in found)


def context(table: ProtocolTable) -> dict[str, object]:
    """Returns what the templates of the table read."""
    return {
        "table": table,
        "measured": MEASURED,
        "heads": heads(table),
        "value": lambda line, name: shown(table, line, name),
        "remarks": list(remarks(table)),
        "comparability": comparability(table),
    }


def _short(source: str) -> str:
    """Returns a source up to its first comma, for a narrow column."""
    return source.partition(",")[0]
