"""The main table with its lengths side by side: a row per model, and a group of columns per length."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import PurePath

from bench.report_content.sections.report import MainTable, Report
from bench.report_content.sentences.notes import make_warnings
from bench.reporting.paper_files import LENGTH_FILE
from bench.reporting.tables.blocks import select_block
from bench.reporting.tables.display import label_toy_models
from bench.reporting.tables.own_column_cells import add_own_columns
from bench.reporting.tables.paper_table import build_paper_table
from bench.reporting.tables.protocol_table import build_paper_protocol_table
from bench.reporting.tables.table import MISSING, Cell, Row, Table


def build_length_table(report: Report) -> Table:
    """Return `by-length.tex`, which rearranges the blocks of the protocol's table or of `paper-table.tex`."""
    bare = replace(report, own_columns=())  # They are the same at every length, and are added only once.
    if report.main_table is MainTable.PROTOCOL:
        stacked = build_paper_protocol_table(bare, with_published=False)
        blocks = {block.length: block for block in report.protocol_reports}
    else:
        stacked = build_paper_table(bare, with_findings=not report.has_column_order)
        blocks = {length: label_toy_models(block) for length, block in report.blocks.items()}

    names, *columns = stacked.columns
    groups: dict[str, list[Row]] = {}
    notes = [*stacked.notes]
    for heading, title, rows in _match_rows(stacked, blocks):
        name = _merge_names([row.cells[0] for row in rows.values()], title)
        counts = [f"{length}: {row.cells[0].text}." for length, row in rows.items() if row.cells[0].text != name.text]
        notes += make_warnings(*counts, in_caption=True)
        cells = [name]
        for length in blocks:
            cells += rows[length].cells[1:] if length in rows else [MISSING] * len(columns)
        keys = [row.key for row in rows.values()]
        groups.setdefault(heading, []).append(Row(report.highlight if report.highlight in keys else keys[0], cells))

    table = replace(
        stacked,
        name=PurePath(LENGTH_FILE).stem,
        title=f"{stacked.title}, by length",
        columns=[names, *(replace(column, group=length) for length in blocks for column in columns)],
        groups=groups,
        notes=notes,
    )
    return add_own_columns(table, report)


def _match_rows(stacked: Table, blocks: Mapping[str, Report]) -> Iterator[tuple[str, str, dict[str, Row]]]:
    """Yield each model's heading, title and rows by length, in the order of the longest length.

    Each length may have its own results folder, so only the title tells which rows show the same model.
    """
    headings: dict[tuple[str, int], str] = {}
    matches: dict[tuple[str, int], dict[str, Row]] = {}
    for length, block in reversed([*blocks.items()]):
        models = {}
        namesakes: Counter[str] = Counter()
        for model in sorted(block.rows, key=lambda own: own.method):
            models[model.method] = model.title, namesakes[model.title]
            namesakes[model.title] += 1
        for heading, rows in select_block(stacked, length).items():
            for row in rows:
                headings.setdefault(models[row.key], heading)
                matches.setdefault(models[row.key], {})[length] = row
    for (title, number), by_length in matches.items():
        yield headings[title, number], title, by_length


def _merge_names(names: Sequence[Cell], title: str) -> Cell:
    """Return one name with the signs of all lengths. It keeps its number of videos only if they all have the same."""
    text = names[0].text if len({name.text for name in names}) == 1 else title
    signs = dict.fromkeys(sign for name in names for sign in name.signs)
    return replace(names[0], text=text, signs="".join(signs))
