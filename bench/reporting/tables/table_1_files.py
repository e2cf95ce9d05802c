"""Write Table 1 as LaTeX, Markdown and CSV. All three files print one `Table1Layout`."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

import pandas as pd

from bench.analysis.leaderboard.content import Report
from bench.analysis.leaderboard.main_columns import find_table_1_columns
from bench.analysis.leaderboard.table_1 import Table1
from bench.analysis.ranking.rows import TableRow
from bench.analysis.sentences.formulas import cite_formulas
from bench.analysis.sentences.names import format_range
from bench.analysis.sentences.scope import describe_prompt_count, describe_toys
from bench.analysis.sentences.signs import HAS_MEDIAN
from bench.reporting.export.csv_text import format_csv
from bench.reporting.renderers.tex_layout import TexRow, TexTable
from bench.reporting.renderers.tex_source import escape_latex, render_tex_tables
from bench.reporting.tables.display import label_toy_models
from bench.reporting.tables.formatting import (
    BLOCK_TITLES,
    TABLE_1_CSV_FILE,
    TABLE_1_FILE,
    TABLE_1_MARKDOWN_FILE,
    FormattedScore,
    format_header,
    format_table_1_name,
)
from bench.reporting.tables.latex import format_marked_mean, list_comments
from bench.reporting.tables.legend import explain_marks, explain_signs
from bench.reporting.tables.paper_table import (
    escape_sentences,
    explain_partial_means,
    format_plain_cell,
    list_caveats,
    list_partial_means,
    replace_details_with_signs,
)
from bench.reporting.tables.protocol import LATEX_MARKS
from bench.reporting.templates import Markdown, load_markdown_template
from metrics.api import MetricInfo

VARIANTS = "Variants"

MARKDOWN_MARKS = {"best": "**{}**", "second": "<ins>{}</ins>"}

CSV_MODEL_COLUMNS = ("block", "ranked", "own_start", "planned", "ok")
"""Attributes of `TableRow` that follow the means, under the same names as in `table1.csv`."""


@dataclass(frozen=True)
class Table1Layout:
    """The content of the files of Table 1. All text is plain.

    Attributes:
        table: The table.
        report: Its report.
        groups: The rows with their printed titles, by heading. The competing models have no heading.
        caption: The sentences above the table.
        caveats: The sentences below the table that precede the explanation of its marks.
        signs: The sentences that follow that explanation.
    """

    table: Table1
    report: Report
    groups: Mapping[str, Sequence[TableRow]]
    caption: Sequence[str]
    caveats: Sequence[str]
    signs: Sequence[str]

    @property
    def rows(self) -> list[TableRow]:
        """The rows of all groups."""
        return [row for rows in self.groups.values() for row in rows]

    @property
    def columns(self) -> Sequence[MetricInfo]:
        """MAWE, SCuts and CLIP."""
        return self.table.paper_columns


def build_table_1_files(table: Table1, report: Report) -> dict[str, str]:
    """Return the contents of `mawe-scuts-clip.tex`, `.md` and `.csv`, by file name."""
    layout = _lay_out(table, label_toy_models(report))
    return {
        TABLE_1_FILE: _format_latex(layout),
        TABLE_1_MARKDOWN_FILE: _format_markdown(layout),
        TABLE_1_CSV_FILE: format_csv(_tabulate(layout)),
    }


def _lay_out(table: Table1, report: Report) -> Table1Layout:
    titles = {row.method: row.title for row in report.rows}
    rows = [replace(model, title=titles[model.method]) for model in table.models]
    columns = table.paper_columns
    groups: dict[str, list[TableRow]] = {}
    for row in rows:
        if not row.is_model:
            heading = BLOCK_TITLES[row.block]
        elif row.is_variant_below_rule:
            heading = VARIANTS
        else:
            heading = ""
        groups.setdefault(heading, []).append(row)

    records = report.results.records
    caption = [
        _describe_means(report),
        describe_toys(table.models, columns, records),
        table.answer,
        table.baseline_note,
    ]
    caveats = [*list_caveats(report, columns), cite_formulas(columns, records)]
    cells = [format_plain_cell(row, column) for row in rows for column in columns]
    signs = [*explain_signs(rows, columns, is_table_1=True, median_sign=HAS_MEDIAN), explain_partial_means(cells)]
    return Table1Layout(table, report, groups, caption, caveats, signs)


def _describe_means(report: Report) -> str:
    """Return the first sentence of the caption, such as "Means over 50 prompts, 240 frames."."""
    sample = [describe_prompt_count(report.results)]
    if len(report.results.seeds) > 1:
        sample.append(f"{len(report.results.seeds)} seeds")
    frames = [record.num_frames for record in report.results.records if record.status == "ok"]
    sample.append(f"{format_range(str(min(frames)), str(max(frames)))} frames")
    return f"Means over {', '.join(sample)}."


def _format_cell(row: TableRow, column: MetricInfo) -> FormattedScore:
    """Return a mean as the paper prints it: the best and the second best are marked, significant or not."""
    return replace_details_with_signs(replace(format_plain_cell(row, column), mark=row.marks.get(column.name, "")))


def _format_latex(layout: Table1Layout) -> str:
    groups = [
        (heading, [_format_latex_row(row, layout.columns) for row in rows]) for heading, rows in layout.groups.items()
    ]
    marks = explain_marks(layout.rows, layout.columns, best=LATEX_MARKS["best"], second=LATEX_MARKS["second"])
    source = TexTable(
        caption=" ".join(escape_sentences(layout.caption, "", ())),
        headers=[format_header(column) for column in layout.columns],
        groups=groups,
        notes=_list_latex_comments(layout),
        label=TABLE_1_FILE.removesuffix(".tex"),
        is_plain=True,
        legend=" ".join(escape_sentences(layout.caveats, marks, layout.signs)),
    )
    return render_tex_tables([source])


def _format_latex_row(row: TableRow, columns: Sequence[MetricInfo]) -> TexRow:
    means = [format_marked_mean(_format_cell(row, column), minus_sign="$-$") for column in columns]
    return [escape_latex(format_table_1_name(row)), *means]


def _list_latex_comments(layout: Table1Layout) -> list[str]:
    """Return the notes for the paper's author."""
    report, rows, columns = layout.report, layout.rows, layout.columns
    metrics = find_table_1_columns(report.results, report.columns)
    cells = [format_plain_cell(row, column) for row in rows for column in columns]
    return [*list_comments(report, metrics, cells), *list_partial_means(rows, columns)]


def _format_markdown(layout: Table1Layout) -> str:
    best, second = MARKDOWN_MARKS["best"], MARKDOWN_MARKS["second"]
    marks = explain_marks(layout.rows, layout.columns, best=best, second=second, brief=True)
    if marks and any(row.is_below_rule for row in layout.rows):  # A Markdown table has no divider.
        marks += " The rows below a heading do not compete."
    return load_markdown_template(f"{TABLE_1_MARKDOWN_FILE}.j2").render(
        layout=layout,
        marks=Markdown(marks),
        format_name=format_table_1_name,
        format_mean=_format_markdown_mean,
    )


def _format_markdown_mean(row: TableRow, column: MetricInfo) -> Markdown:
    cell = _format_cell(row, column)
    number = MARKDOWN_MARKS.get(cell.mark, "{}").format(cell.number)
    return Markdown(f"{cell.bound} {number}{cell.sign}".lstrip())


def _tabulate(layout: Table1Layout) -> pd.DataFrame:
    """Return one row per model: its means at full precision, and then the facts that the other files print as signs."""
    names = [column.name for column in layout.columns]
    lines = []
    for row in layout.rows:
        line: dict[str, object] = {"method": row.method, "title": row.title}
        line |= {name: row.scores[name].mean for name in names}
        line |= {name: getattr(row, name) for name in CSV_MODEL_COLUMNS}
        line["variant"] = row.is_variant_below_rule
        for name in names:
            line[f"{name}_n"] = row.scores[name].n
            line[f"{name}_mark"] = row.marks.get(name, "")
            line[f"{name}_compared"] = row.is_compared_on(name)
        lines.append(line)
    return pd.DataFrame(lines, dtype=object)
