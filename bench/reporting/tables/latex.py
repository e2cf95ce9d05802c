r"""Format the score and cost tables as LaTeX with booktabs, scaled down to the text width if necessary.

Captions explain the marks in a table. The report's other notes are written as comments above the table.

Example:
    >>> print(escape_latex("50 % of $x_1"))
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
"""Maximum number of models for which confidence intervals are shown. A longer table would not fit on a page."""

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
        "[": "{[}",  # At the start of a row, [ and * would be parsed as arguments of the preceding \\.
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
"""The cells of a table row, as LaTeX source."""


@dataclass(frozen=True)
class TexTable:
    """A full-width LaTeX table.

    Attributes:
        caption: The caption, as LaTeX source.
        headers: The headers of all columns but the first, as plain text.
        groups: The title and the rows of each group. An empty title is omitted.
        notes: Sentences to write as comments above the table.
    """

    caption: str
    headers: Sequence[str]
    groups: Sequence[tuple[str, Sequence[TexRow]]]
    notes: Sequence[str] = ()


def render_tex_tables(tables: Sequence[TexTable]) -> str:
    """Render tables as LaTeX source."""
    # Jinja's default delimiters clash with LaTeX's braces and percent signs.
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
    scored = [
        column for column in report.columns if any(row.scores[column.name].mean is not None for row in report.rows)
    ]
    columns = scored or report.columns
    show_counts = len({f"{row.ok}/{row.planned}" for row in report.rows}) > 1
    headers = [*map(format_header, columns), *(["n"] if show_counts else [])]
    shared = find_shared_flags(report.rows)
    groups = []
    for block, rows in group_by_block(report.rows):
        lines: list[TexRow] = []
        for row in rows:
            row_without_shared_flags = replace(row, flags=tuple(flag for flag in row.flags if flag not in shared))
            lines += _format_model_rows(
                row_without_shared_flags, columns, show_counts, len(report.rows) <= MAX_ROWS_WITH_INTERVALS
            )
        groups.append(("" if block == "systems" else BLOCK_TITLES[block], lines))
    shared_notes = [f"Every model: {', '.join(flag.word for flag in shared)}."] if shared else []
    caption = " ".join([_write_caption(report), *map(escape_latex, [*shared_notes, *remarks])])
    run_note = f"Profile {report.profile}; seeds {', '.join(map(str, report.results.seeds))}."
    return TexTable(caption, headers, groups, (run_note, *report.notes))


def _build_first_seconds_tables(report: Report) -> Iterator[TexTable]:
    if table := build_first_seconds_table(report):
        yield TexTable(
            f"{FIRST_SECONDS_CAPTION}.", table[0][1:], [("", [[*map(escape_latex, cells)] for cells in table[1:]])]
        )


def format_costs_latex(report: Report) -> str:
    """Return `costs.tex`: the cost of generation, and the speed of playback during generation."""
    generation = _build_cost_tables(report, GENERATION_COSTS, "Generation cost: mean per video, and peak memory.")
    return render_tex_tables(
        [*generation, *_build_cost_tables(report, LIVE_COSTS, "Playback during generation: mean per video.")]
    )


def _build_cost_tables(report: Report, costs: Mapping[str, str], caption: str) -> list[TexTable]:
    """Return a list with one cost table, or an empty list if none of the costs was measured."""
    headers = select_cost_headers(report.rows, costs)
    groups = [
        (
            "" if hardware == UNKNOWN_HARDWARE else f"Generated on {hardware}",
            [
                [escape_latex(format_cost_label(row)), *(escape_latex(format_cost(row.cost[key])) for key in headers)]
                for row in rows
            ],
        )
        for hardware, rows in group_by_hardware(report.rows)
    ]
    return [TexTable(caption, list(headers.values()), groups)] if headers else []


def escape_latex(text: str) -> str:
    """Escape text so that LaTeX prints it literally."""
    return escape_text(text.replace("\n", " ")).translate(_LATEX_ESCAPES)


def _format_model_rows(
    row: TableRow, columns: Sequence[MetricInfo], show_counts: bool, show_intervals: bool
) -> list[TexRow]:
    """Return a row with a model's means and, if needed, a row in small print with its flags, intervals and counts."""
    cells = [format_score(row, column) for column in columns]
    count_cells = [f"{row.ok}/{row.planned}"] if show_counts else []
    flags = " ".join(rf"\emph{{({escape_latex(flag.word)})}}" for flag in row.flags)
    small_print = [flags, *(cell.annotation if show_intervals else cell.count for cell in cells)]
    lines: list[TexRow] = [[escape_latex(format_model_name(row)), *map(_format_marked_mean, cells), *count_cells]]
    if any(small_print):
        lines.append([*(rf"{{\tiny {text}}}" if text else "" for text in small_print), *("" for _ in count_cells)])
    return lines


def _format_marked_mean(cell: FormattedScore) -> str:
    number = escape_latex(cell.number)
    marked = {"best": rf"\textbf{{{number}}}", "second": rf"\underline{{{number}}}"}
    return marked.get(cell.mark, number) + escape_latex(cell.sign)


def _write_caption(report: Report) -> str:
    """Return a caption with the caveats, the sample size and an explanation of every mark in the table."""
    num_prompts = len(report.info.prompts)
    prompts = f"{num_prompts} prompt{'s' * (num_prompts != 1)} ({escape_latex(report.info.prompt_set)})"
    videos = {row.ok for row in report.rows}
    number = f"$n={videos.pop()}$" if len(videos) == 1 else "$n$"
    seeds = f", {len(report.results.seeds)} seeds" if len(report.results.seeds) > 1 else ""
    sentences = [
        *map(escape_latex, report.caveats),
        f"Mean over {number} videos per model: {prompts}{seeds}.",
        *(
            [r"Best in \textbf{bold}, second best \underline{underlined}."]
            if any(row.marks for row in report.rows)
            else []
        ),
        *(escape_latex(note.text.replace("`", "")) for note in report.footnotes if note.kind in CAPTION_NOTES),
    ]
    return " ".join(sentences)
