r"""Lays findings out as LaTeX with booktabs, no wider than the text of a page: scores and costs apart.

A caption says what a reader needs; everything else that the report says stands above the table as comments.

Example:
    >>> print(tex("50 % of $x_1"))
    50 \% of \$x\_1
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from bench._system.console import escape_text, to_one_line
from bench.analysis.dataframes.costs import GENERATION_COSTS, LIVE_COSTS, UNKNOWN_HARDWARE
from bench.analysis.leaderboard.footnotes import NOT_COMPARED, OWN_START, TIED, NoteKind
from bench.analysis.leaderboard.report import Report
from bench.analysis.leaderboard.rows import TableRow
from bench.reporting.tables.display import find_shared_flags
from bench.reporting.tables.first_seconds import FIRST_SECONDS_CAPTION, build_first_seconds_table
from bench.reporting.tables.formatting import (
    BLOCK_TITLES,
    FormattedScore,
    format_cost,
    format_cost_label,
    format_header,
    format_model_name,
    format_score,
    group_by_block,
    group_by_hardware,
    select_cost_headers,
)
from bench.reporting.templates import create_environment
from metrics.api import MetricInfo

MAX_ROWS_WITH_INTERVALS = 24
"""Rows up to which intervals stand below the means: of more, the table would be higher than a page."""

CAPTION_NOTES = frozenset(
    {NoteKind.OWN_START, NoteKind.NOT_COMPARED, NoteKind.TESTS, NoteKind.INTERVALS, NoteKind.MEDIAN}
)
"""The notes that explain marks in the table, and therefore belong in its caption."""

_LATEX_ESCAPES = str.maketrans(
    {
        "\\": r"\textbackslash{}",
        "&": r"\&",
        "%": r"\%",
        "$": r"\$",
        "#": r"\#",
        "_": r"\_",
        "[": "{[}",  # at the head of a row, this and a star would be arguments of the line before
        "*": "{*}",
        "{": r"\{",
        "}": r"\}",
        "~": r"\textasciitilde{}",
        "^": r"\textasciicircum{}",
        "`": r"\textasciigrave{}",
        "<": r"\textless{}",
        ">": r"\textgreater{}",
        "|": r"\textbar{}",
        "–": "--",
        "×": r"$\times$",
        OWN_START: r"\textdagger{}",
        "‡": r"\textdaggerdbl{}",
        TIED: r"$\approx$",
        NOT_COMPARED: r"$\neq$",
        "²": r"\textsuperscript{2}",
        "↓": r"$\downarrow$",
        "↑": r"$\uparrow$",
    }
)

TexRow = Sequence[str]
"""Cells of a line, as LaTeX."""


@dataclass(frozen=True)
class TexTable:
    """A table across the page, which is made smaller where it is wider than the text.

    Attributes:
        caption: as LaTeX.
        heads: of the columns behind the first one, as text.
        groups: title of each part of the table, "" for none, and its lines.
        notes: sentences that stand above it as comments.
    """

    caption: str
    heads: Sequence[str]
    groups: Sequence[tuple[str, Sequence[TexRow]]]
    notes: Sequence[str] = ()


def render_tex_tables(tables: Sequence[TexTable]) -> str:
    """Returns tables as LaTeX."""
    # Tags are << >> and <% %>: braces and percent signs are LaTeX's own.
    templates = create_environment(
        autoescape=False,
        keep_trailing_newline=True,
        variable_start_string="<<",
        variable_end_string=">>",
        block_start_string="<%",
        block_end_string="%>",
        comment_start_string="<#",
        comment_end_string="#>",
    )
    templates.filters |= {"tex": escape_latex, "comment": to_one_line}
    return templates.get_template("tables.tex.j2").render(tables=tables)


def format_results_latex(report: Report) -> str:
    """Return the main results table, followed by the distances from a reference run if there is one."""
    return render_tex_tables([build_score_table(report), *_build_first_seconds_tables(report)])


def build_score_table(report: Report, remarks: Sequence[str] = ()) -> TexTable:
    """Return the table of a report's columns, with `remarks` at the end of its caption.

    Metrics for which no model has a value are left out, unless that would leave no column.
    """
    scored = [c for c in report.columns if any(row.scores[c.name].mean is not None for row in report.rows)]
    columns = scored or report.columns
    counted = len({f"{row.ok}/{row.planned}" for row in report.rows}) > 1
    heads = [*map(format_header, columns), *(["n"] if counted else [])]
    shared = find_shared_flags(report.rows)
    groups = []
    for block, rows in group_by_block(report.rows):
        lines: list[TexRow] = []
        for row in rows:
            own = replace(row, flags=tuple(flag for flag in row.flags if flag not in shared))
            lines += _format_model_rows(own, columns, counted, len(report.rows) <= MAX_ROWS_WITH_INTERVALS)
        groups.append(("" if block == "systems" else BLOCK_TITLES[block], lines))
    everyone = [f"Every model: {', '.join(flag.word for flag in shared)}."] if shared else []
    caption = " ".join([_write_caption(report), *map(escape_latex, [*everyone, *remarks])])
    about = f"Profile {report.profile}; seeds {', '.join(map(str, report.results.seeds))}."
    return TexTable(caption, heads, groups, (about, *report.notes))


def _build_first_seconds_tables(report: Report) -> Iterator[TexTable]:
    if table := build_first_seconds_table(report):
        yield TexTable(
            f"{FIRST_SECONDS_CAPTION}.", table[0][1:], [("", [[*map(escape_latex, cells)] for cells in table[1:]])]
        )


def format_costs_latex(report: Report) -> str:
    """Returns the costs, and the speed at which videos can be watched while they are made."""
    making = _build_cost_tables(report, GENERATION_COSTS, "Cost: means over videos, memory the largest of any video.")
    return render_tex_tables(
        [*making, *_build_cost_tables(report, LIVE_COSTS, "Watched while it is made: means over videos.")]
    )


def _build_cost_tables(report: Report, costs: Mapping[str, str], caption: str) -> list[TexTable]:
    """Returns one table, or none where no cost is known."""
    heads = select_cost_headers(report.rows, costs)
    groups = [
        (
            "" if hardware == UNKNOWN_HARDWARE else f"Made on {hardware}",
            [
                [escape_latex(format_cost_label(row)), *(escape_latex(format_cost(row.cost[key])) for key in heads)]
                for row in rows
            ],
        )
        for hardware, rows in group_by_hardware(report.rows)
    ]
    return [TexTable(caption, list(heads.values()), groups)] if heads else []


def escape_latex(text: str) -> str:
    """Returns text as LaTeX prints it literally."""
    return escape_text(text.replace("\n", " ")).translate(_LATEX_ESCAPES)


def _format_model_rows(row: TableRow, columns: Sequence[MetricInfo], counted: bool, small: bool) -> list[TexRow]:
    """Returns the means of a row, and in small print below them its flags, intervals and numbers of videos."""
    cells = [format_score(row, column) for column in columns]
    beside = [f"{row.ok}/{row.planned}"] if counted else []
    flags = " ".join(rf"\emph{{({escape_latex(flag.word)})}}" for flag in row.flags)
    below = [flags, *(cell.beside if small else cell.count for cell in cells)]
    lines: list[TexRow] = [[escape_latex(format_model_name(row)), *map(_format_marked_mean, cells), *beside]]
    if any(below):
        lines.append([*(rf"{{\tiny {text}}}" if text else "" for text in below), *("" for _ in beside)])
    return lines


def _format_marked_mean(cell: FormattedScore) -> str:
    number = escape_latex(cell.number)
    marked = {"best": rf"\textbf{{{number}}}", "second": rf"\underline{{{number}}}"}
    return marked.get(cell.mark, number) + escape_latex(cell.sign)


def _write_caption(report: Report) -> str:
    """Returns what was measured on what, and the notes on every mark in the table."""
    prompts = f"{len(report.info.prompts)} prompt{'s' * (len(report.info.prompts) != 1)} ({escape_latex(report.info.prompt_set)})"
    videos = {row.ok for row in report.rows}
    number = f"$n={videos.pop()}$" if len(videos) == 1 else "$n$"
    seeds = f", {len(report.results.seeds)} seeds" if len(report.results.seeds) > 1 else ""
    found = [
        *map(escape_latex, report.caveats),
        f"Mean over {number} videos of a method: {prompts}{seeds}.",
        *([r"Best \textbf{bold}, second \underline{underlined}."] if any(row.marks for row in report.rows) else []),
        *(escape_latex(note.text.replace("`", "")) for note in report.footnotes if note.kind in CAPTION_NOTES),
    ]
    return " ".join(found)
