r"""Format the score and cost tables as LaTeX with booktabs, scaled down to the text width if necessary.

A caption states the sample and explains the marks in its table. Advice and the report's other notes are written as
comments above the table. The label of a table is `tab:` followed by the name of its file.

Example:
    >>> print(escape_latex("50 % of $x_1"))
    50 \% of \$x\_1
"""

from __future__ import annotations

import textwrap
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from bench._system.console import escape_text, join_words, to_one_line
from bench.analysis.dataframes.costs import GENERATION_COSTS, LIVE_COSTS, UNKNOWN_HARDWARE
from bench.analysis.leaderboard.columns import DEGRADATION, STABLE_TIME, is_stable_time
from bench.analysis.leaderboard.footnotes import NOT_COMPARED, OWN_START, TIED, NoteKind
from bench.analysis.leaderboard.ranking import write_caveats
from bench.analysis.leaderboard.report import Report
from bench.analysis.leaderboard.rows import TableRow
from bench.analysis.sources import STORED_LABELS
from bench.reporting.tables.display import (
    arrange_for_display,
    find_lower_bounds,
    find_shared_flags,
    select_scored_columns,
)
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
"""Maximum number of models for which confidence intervals are shown. A longer table would not fit on a page.

A row of medians counts as half a model.
"""

MAX_NAMED_COLUMNS = 3
"""Maximum number of columns that a caption lists by title."""

LOWER_BOUND = r"$\geq$"
"""Precedes a mean stable time that includes videos which end before they degrade."""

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


class SmallPrint(tuple[str, ...]):
    """A table row that annotates the row above it, and is therefore set closer to it."""

    __slots__ = ()


@dataclass(frozen=True)
class TexTable:
    """A full-width LaTeX table.

    Attributes:
        caption: The caption, as LaTeX source.
        headers: The headers of all columns but the first, as plain text.
        groups: The title and the rows of each group. An empty title is omitted.
        notes: Sentences to write as comments above the table.
        label: The label for references, without the prefix `tab:`.
        units: A second row of headers, as plain text. If there is one, long headers and units are wrapped.
    """

    caption: str
    headers: Sequence[str]
    groups: Sequence[tuple[str, Sequence[TexRow]]]
    notes: Sequence[str] = ()
    label: str = ""
    units: Sequence[str] = ()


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
    templates.filters |= {"tex": escape_latex, "comment": to_one_line, "stack": _stack_words}
    templates.tests["small_print"] = lambda cells: isinstance(cells, SmallPrint)
    return templates.get_template("tables.tex.j2").render(tables=tables)


def _stack_words(text: str, width: int, anchor: str) -> str:
    """Wrap a header at `width` characters to keep its column narrow. `anchor` aligns its top ("t") or bottom ("b")."""
    words, arrow = (text[:-2], text[-2:]) if text.endswith((" ↑", " ↓")) else (text, "")
    *lines, last = textwrap.wrap(words, width, break_long_words=False) or [""]
    stacked = r"\\".join(map(escape_latex, [*lines, last + arrow]))
    return rf"\begin{{tabular}}[{anchor}]{{@{{}}r@{{}}}}{stacked}\end{{tabular}}" if lines else stacked


def format_results_latex(report: Report) -> str:
    """Return `table1.tex`: the scores with their stored titles and order, and any distances from a reference run."""
    return render_tex_tables([build_score_table(report, "table1"), *_build_first_seconds_tables(report, "table1")])


def format_scores_latex(report: Report) -> str:
    """Return `scores.tex`: the tables of `table1.tex` with the titles, the order and the units of the page."""
    table = build_score_table(arrange_for_display(report), "scores", with_units=True)
    return render_tex_tables([table, *_build_first_seconds_tables(report, "scores")])


def build_score_table(report: Report, label: str, *, with_units: bool = False) -> TexTable:
    """Return the table of a report's columns.

    Metrics for which no model has a value are left out, unless that would leave no column.
    """
    columns = select_scored_columns(report)
    show_counts = len({f"{row.ok}/{row.planned}" for row in report.rows}) > 1
    num_median_rows = sum(any(row.scores[column.name].is_skewed for column in columns) for row in report.rows)
    show_intervals = len(report.rows) + num_median_rows / 2 <= MAX_ROWS_WITH_INTERVALS
    headers = [*map(format_header, columns), *(["n"] if show_counts else [])]
    units = [*(column.unit for column in columns), *(["videos"] if show_counts else [])]
    shared = find_shared_flags(report.rows)
    lower_bounds = find_lower_bounds(report)
    groups = []
    for block, rows in group_by_block(report.rows):
        lines: list[TexRow] = []
        for row in rows:
            row_without_shared_flags = replace(row, flags=tuple(flag for flag in row.flags if flag not in shared))
            lines += _format_model_rows(
                row_without_shared_flags, columns, show_counts, show_intervals, row.method in lower_bounds
            )
        groups.append(("" if block == "systems" else BLOCK_TITLES[block], lines))
    caption = " ".join([*_describe_sample(report, columns), *_explain_marks(report, columns, show_intervals)])
    run_note = f"Profile {report.profile}; seeds {', '.join(map(str, report.results.seeds))}."
    comments = tuple(dict.fromkeys((run_note, *report.caveats, *report.notes)))
    return TexTable(caption, headers, groups, comments, label, units if with_units else ())


def _build_first_seconds_tables(report: Report, main_label: str) -> Iterator[TexTable]:
    if table := build_first_seconds_table(report):
        groups = [("", [[*map(escape_latex, cells)] for cells in table[1:]])]
        yield TexTable(f"{FIRST_SECONDS_CAPTION}.", table[0][1:], groups, label=f"{main_label}-first-seconds")


def format_costs_latex(report: Report) -> str:
    """Return `costs.tex`: the cost of generation, and the speed of playback during generation."""
    is_scoring_only = set(select_cost_headers(report.rows, GENERATION_COSTS)) == {"metric_seconds"}
    caption = (
        "Scoring time: mean per video." if is_scoring_only else "Generation cost: mean per video, and peak memory."
    )
    return render_tex_tables(
        [
            *_build_cost_tables(report, GENERATION_COSTS, caption, "costs"),
            *_build_cost_tables(report, LIVE_COSTS, "Playback during generation: mean per video.", "costs-playback"),
        ]
    )


def _build_cost_tables(report: Report, costs: Mapping[str, str], caption: str, label: str) -> list[TexTable]:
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
    return [TexTable(caption, list(headers.values()), groups, label=label)] if headers else []


def escape_latex(text: str) -> str:
    """Escape text so that LaTeX prints it literally."""
    return escape_text(text.replace("\n", " ")).translate(_LATEX_ESCAPES)


def _format_model_rows(
    row: TableRow, columns: Sequence[MetricInfo], show_counts: bool, show_intervals: bool, is_lower_bound: bool
) -> list[TexRow]:
    """Return a row with a model's means and, if needed, rows in small print with its flags, intervals and counts."""
    cells = [format_score(row, column) for column in columns]
    count_cells = [f"{row.ok}/{row.planned}"] if show_counts else []
    flags = " ".join(rf"\emph{{({escape_latex(flag.word)})}}" for flag in row.flags)
    small_print = [[flags, *(replace(cell, median="").annotation if show_intervals else cell.count for cell in cells)]]
    if show_intervals:  # Beside the interval, a median would double the width of its column.
        small_print.append(["", *(f"median {cell.median}" if cell.median else "" for cell in cells)])
    means = [
        rf"{LOWER_BOUND}\,{_format_marked_mean(cell)}"
        if is_lower_bound and is_stable_time(column) and row.scores[column.name].mean is not None
        else _format_marked_mean(cell)
        for column, cell in zip(columns, cells, strict=True)
    ]
    lines: list[TexRow] = [[escape_latex(format_model_name(row)), *means, *count_cells]]
    for texts in filter(any, small_print):
        lines.append(SmallPrint(rf"{{\tiny {text}}}" if text else "" for text in [*texts, *[""] * show_counts]))
    return lines


def _format_marked_mean(cell: FormattedScore) -> str:
    number = escape_latex(cell.number)
    marked = {"best": rf"\textbf{{{number}}}", "second": rf"\underline{{{number}}}"}
    sign = rf"\rlap{{{escape_latex(cell.sign)}}}" if cell.sign else ""  # Without a width, so that the digits align.
    return marked.get(cell.mark, number) + sign


def _describe_sample(report: Report, columns: Sequence[MetricInfo]) -> Iterator[str]:
    """Yield the first sentences of a caption: the number of videos, how they were scored, and the caveats."""
    num_prompts = sum(bool(prompt.text) for prompt in report.info.prompts)
    prompts = f"{num_prompts} prompt{'s' * (num_prompts != 1)}"
    if len({frozenset(r.prompt_key for r in report.results.finished(row.method)) for row in report.rows if row.ok}) > 1:
        prompts += " in total"
    if report.info.prompt_set not in STORED_LABELS.values():
        prompts += f" from {escape_latex(report.info.prompt_set)}"
    seeds = f", {len(report.results.seeds)} seeds" if len(report.results.seeds) > 1 else ""
    sample = f" ({prompts}{seeds})" if num_prompts else ""
    counts = {row.ok for row in report.rows}
    videos = f"$n={min(counts)}$ video{'s' * (counts != {1})}" if len(counts) == 1 else "$n$ videos"
    yield f"Mean scores over {videos} per model{sample}."
    shared = find_shared_flags(report.rows)
    has_detector = any(column.name in (STABLE_TIME, DEGRADATION) for column in columns)
    sentences = [
        f"Every model: {', '.join(flag.word for flag in shared)}." if shared else "",
        report.detector if has_detector else "",
        *(report.protocol.caveats if report.protocol else ()),
        *write_caveats(report.rows, columns, report.results.records, advise=False),
    ]
    for sentence in filter(None, sentences):  # A model's name may start with a lowercase letter.
        yield escape_latex(f"Note: {sentence}" if sentence[0].islower() else sentence)


def _describe_unmarked(report: Report, columns: Sequence[MetricInfo]) -> str:
    """Return a clause about the columns in which no score is marked as the best. Empty if there are none."""
    titles = [column.title for column in columns if not any(format_score(row, column).mark for row in report.rows)]
    if len(titles) > MAX_NAMED_COLUMNS:
        return ", in the ranked columns"
    return escape_latex(f", except for {join_words(titles)}") if titles else ""


def _explain_marks(report: Report, columns: Sequence[MetricInfo], show_intervals: bool) -> Iterator[str]:
    """Yield an explanation of every mark that appears in the table."""
    cells = [format_score(row, column) for row in report.rows for column in columns]
    has_marks = any(cell.mark for cell in cells)
    if has_marks:
        yield rf"Best in \textbf{{bold}}, second best \underline{{underlined}}{_describe_unmarked(report, columns)}."
    if any(map(is_stable_time, columns)) and find_lower_bounds(report):
        yield f"{LOWER_BOUND}: lower bound in seconds (some videos never degrade)."
    if any(cell.sign == NOT_COMPARED for cell in cells):
        yield escape_latex(f"{NOT_COMPARED}: not compared with the other models.")
    applies = {
        NoteKind.OWN_START: True,
        NoteKind.OUTDATED_FRAMES: True,
        NoteKind.TESTS: has_marks,
        NoteKind.INTERVALS: show_intervals and any(cell.interval for cell in cells),
        NoteKind.MEDIAN: show_intervals and any(cell.median for cell in cells),
    }
    yield from (escape_latex(note.text.replace("`", "")) for note in report.footnotes if applies.get(note.kind))
