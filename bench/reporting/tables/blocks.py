"""Stack tables into one, with a block of rows for each length or category."""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from bench.report_content.sections.lengths import merge_notes, merge_sentences
from bench.report_content.sentences.signs import LEGEND
from bench.reporting.tables.table import MISSING, Column, Row, Table


def stack_blocks(blocks: Mapping[str, Table], model: Table) -> Table:
    """Return `model` with the rows, signs and notes of some tables, which are given by their headings.

    The columns of `model` come first. A block that lacks a column gets dashes.
    """
    used = dict.fromkeys(key for block in reversed([*blocks.values()]) for key in _identify_columns(block))
    keys = [*dict.fromkeys([*(key for key in _identify_columns(model) if key in used), *used])]
    groups = {}
    for name, block in blocks.items():
        for heading, rows in block.groups.items():
            by_key = [dict(zip(_identify_columns(block), row.cells, strict=True)) for row in rows]
            groups[f"{name}: {heading}" if heading else name] = [
                replace(row, cells=[cells.get(key, MISSING) for key in keys])
                for row, cells in zip(rows, by_key, strict=True)
            ]

    signs = {sign: _explain_sign(sign, blocks) for block in blocks.values() for sign in block.signs}
    return replace(
        model,
        columns=[column for column, _ in keys],
        groups=groups,
        notes=merge_notes({name: block.notes for name, block in blocks.items()}),
        signs=signs,
    )


def select_block(table: Table, name: str) -> dict[str, Sequence[Row]]:
    """Return the rows of one block of a stacked table, under the headings that they had before."""
    prefix = f"{name}: "
    return {
        "" if heading == name else heading.removeprefix(prefix): rows
        for heading, rows in table.groups.items()
        if heading == name or heading.startswith(prefix)
    }


def _explain_sign(sign: str, blocks: Mapping[str, Table]) -> str:
    """Return the general meaning of a sign only once, and then what each block adds to it."""
    texts = {name: block.signs.get(sign, "") if sign in block.used_signs else "" for name, block in blocks.items()}
    general = LEGEND[sign] if any(text.startswith(LEGEND[sign]) for text in texts.values()) else ""
    details = merge_sentences({name: [text.removeprefix(general).strip()] for name, text in texts.items()})
    return " ".join([general, *details]).strip()


def _identify_columns(table: Table) -> list[tuple[Column, int]]:
    """Return each column with the number of earlier columns that look the same."""
    return [(column, table.columns[:index].count(column)) for index, column in enumerate(table.columns)]
