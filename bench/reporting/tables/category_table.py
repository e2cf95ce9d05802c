"""The main table with a block for each value of a tag, for `report --by`."""

from collections.abc import Sequence
from dataclasses import replace

import pandas as pd

from bench._system.console import count_noun
from bench.report_content.sections.report import Categories, Category, MainTable, Report
from bench.reporting.interchange.data_files import tabulate_results
from bench.reporting.paper_files import name_category_table
from bench.reporting.tables.blocks import stack_blocks
from bench.reporting.tables.own_column_cells import add_own_fields
from bench.reporting.tables.paper_table import build_paper_table, list_omitted_columns
from bench.reporting.tables.protocol_table import build_protocol_table, tabulate_protocol
from bench.reporting.tables.table import Table
from bench.reporting.tables.table_1 import build_paper_table_1

MAX_LINES = 36
"""The rows and headings that leave room for a caption and notes on a page. LaTeX cannot break a table across pages."""


def build_category_tables(report: Report, categories: Categories) -> tuple[Table, list[Table]]:
    """Return the table with all blocks, and the same blocks in as many tables as LaTeX needs pages."""
    main = _build_main_table(report, report)
    blocks = {_name_block(own, report): _build_main_table(_inherit(own, report), report) for own in categories.blocks}
    model = replace(
        main,
        name=name_category_table(report, categories),
        title=f"Results by {categories.tag}",
        caption=_write_caption(report, categories),
        answer="",
        significance="",
    )
    pages: list[dict[str, Table]] = [{}]
    for heading, block in blocks.items():
        if pages[-1] and _count_lines([*pages[-1].values(), block]) > MAX_LINES:
            pages.append({})
        pages[-1][heading] = block
    parts = [stack_blocks(pages[0], model)]
    for number, page in enumerate(pages[1:], 2):
        caption = f"{model.title}, continued."
        parts.append(stack_blocks(page, replace(model, name=f"{model.name}-part-{number}", caption=caption)))
    return stack_blocks(blocks, model), parts


def _inherit(category: Category, report: Report) -> Report:
    return replace(category.report, own_columns=report.own_columns)


def _build_main_table(block: Report, report: Report) -> Table:
    """Return the kind of table with which `report` opens. A block has no published rows, which cover all prompts."""
    if report.main_table is MainTable.PROTOCOL:
        return build_protocol_table(block, with_further=True)
    if report.main_table is MainTable.TABLE_1 and block.main_table is MainTable.TABLE_1:
        return build_paper_table_1(block)
    return build_paper_table(block, list_omitted_columns(report))


def _name_block(category: Category, report: Report) -> str:
    heading = f"{category.value} ({count_noun(category.num_prompts, 'prompt')})"
    has_one_length = (
        report.lengths and len(category.report.protocol_reports) == 1
    )  # The other lengths lack its prompts.
    return f"{heading}: {category.report.protocol_reports[0].length}" if has_one_length else heading


def _write_caption(report: Report, categories: Categories) -> str:
    seeds = f", with {len(report.results.seeds)} seeds per prompt" if len(report.results.seeds) > 1 else ""
    sentences = [f"Means by {categories.tag}{seeds}.", "Each block has its own marks."]
    if categories.has_overlap:
        sentences.append("A prompt with several values counts in each of their blocks.")
    if categories.num_untagged:
        sentences.append(f"{count_noun(categories.num_untagged, 'prompt is', 'prompts are')} in no block.")
    return " ".join(sentences)


def _count_lines(blocks: Sequence[Table]) -> int:
    return sum(len(block.groups) + len(block.rows) for block in blocks)


def tabulate_categories(report: Report, categories: Categories) -> pd.DataFrame:
    """Return `by-TAG.csv`: each value and its number of prompts, before its rows of the main table's CSV file."""
    frames = []
    for category in categories.blocks:
        block = _inherit(category, report)
        if report.main_table is MainTable.PROTOCOL and block.protocol is not None:
            frame = tabulate_protocol(block).tail(len(block.protocol.rows))  # The published rows come first.
        else:
            frame = add_own_fields(tabulate_results(block), [row.method for row in block.rows], block)
        labels = {"tag": categories.tag, "tag_value": category.value, "tag_prompts": category.num_prompts}
        frames.append(pd.concat([pd.DataFrame(labels, index=frame.index), frame], axis=1))
    return pd.concat(frames, ignore_index=True)
