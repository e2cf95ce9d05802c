"""`python -m bench.studies.readme results/RUN`: writes the table of a run's report between two marks of `README.md`."""

from __future__ import annotations

import argparse
from itertools import dropwhile, takewhile
from pathlib import Path

from bench.errors import ConfigError
from bench.reporting.tables.formatting import BLOCK_TITLES

BEGIN, END = "<!-- table: begin -->\n", "<!-- end -->\n"
"""What the table stands between in the README."""

SHOWN = ("Method", "MAWE ↓", "SCuts ↓", "CLIP ↑", "Seams ↓")
"""Columns of the README's table."""


def short_table(table: str) -> str:
    """Returns some columns of a report's table, without its floors.

    Args:
        table: `table1.md` of the report.
    """
    lines = takewhile(bool, dropwhile(lambda line: not line.startswith("|"), table.splitlines()))
    cells = [[cell.strip() for cell in line.strip("|").split(" | ")] for line in lines]
    columns = [cells[0].index(name) for name in SHOWN]
    part, kept = "", []
    for row in ([line[column] for column in columns] for line in cells):
        part = row[0] if row[0].startswith("*") else part
        if part != f"*{BLOCK_TITLES['floors']}*" and row[0] != part:
            kept.append(f"| {' | '.join(row)} |")
    return "\n".join(kept) + "\n"


def write_between(readme: Path, table: str) -> None:
    """Puts the table between the marks of a README.

    Raises:
        ConfigError: the marks are not there.
    """
    before, begin, rest = readme.read_text(encoding="utf-8").partition(BEGIN)
    _, end, after = rest.partition(END)
    if not begin or not end:
        raise ConfigError(f"{readme}: lacks the marks {BEGIN.strip()!r} and {END.strip()!r}")
    readme.write_text(before + begin + "\n" + table + "\n" + end + after, encoding="utf-8")


def main() -> None:
    """Reads the command line."""
    parser = argparse.ArgumentParser(prog="python -m bench.studies.readme", description=__doc__)
    parser.add_argument("run", type=Path, help="folder of a run with its report")
    options = parser.parse_args()
    table = (options.run / "report" / "table1.md").read_text(encoding="utf-8")
    write_between(Path("README.md"), short_table(table))


if __name__ == "__main__":
    main()
