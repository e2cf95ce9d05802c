r"""The detailed LaTeX tables of scores and costs. `paper_table` has the plain table.

In a score table, each model has a row of means. Up to two rows in small print follow if they have any content:

    Ours       \textbf{52.34}   0.25            the means, with their marks and signs
    (static)   [51.00, 53.00]   (3 of 4)        flags, confidence intervals, and counts of videos with a value
               median 40.10                     medians, where a few videos dominate the mean

The caption states the sample and explains the marks that the table contains. Advice and the report's other notes are
comments above the table. The label of a table is `tab:` followed by the name of its file.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from bench._system.console import join_words
from bench.analysis.dataframes.costs import GENERATION_COSTS, LIVE_COSTS
from bench.analysis.hardware import UNKNOWN_HARDWARE
from bench.analysis.leaderboard.report import Report
from bench.analysis.ranking.rows import TableRow
from bench.analysis.records.sources import STORED_LABELS
from bench.analysis.sentences.caveats import write_caveats
from bench.analysis.sentences.footnotes import NOT_COMPARED, NoteKind
from bench.reporting.tables.display import (
    arrange_for_display,
    find_shared_flags,
    keep_decided_marks,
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
from bench.reporting.tables.tex_source import SmallPrint, TexRow, TexTable, escape_latex, render_tex_tables
from metrics.api import MetricInfo
from metrics.stability import DEGRADATION, STABLE_TIME

MAX_ROWS_WITH_INTERVALS = 24
"""Maximum number of models for which confidence intervals are shown. A longer table would not fit on a page.

A row of medians counts as half a model.
"""

MAX_NAMED_COLUMNS = 3
"""Maximum number of columns that a caption lists by title."""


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
    report = keep_decided_marks(report)
    columns = select_scored_columns(report)
    show_counts = len({(row.ok, row.planned) for row in report.rows}) > 1
    num_median_rows = sum(any(row.scores[column.name].is_skewed for column in columns) for row in report.rows)
    show_intervals = len(report.rows) + num_median_rows / 2 <= MAX_ROWS_WITH_INTERVALS
    shared_flags = find_shared_flags(report.rows)  # The caption states these.

    def format_model(row: TableRow) -> Iterator[TexRow]:
        cells = [format_score(row, column) for column in columns]
        flags = " ".join(rf"\emph{{({escape_latex(flag.word)})}}" for flag in row.flags if flag not in shared_flags)
        count = [f"{row.ok}/{row.planned}"] if show_counts else []
        yield [escape_latex(format_model_name(row)), *map(format_marked_mean, cells), *count]
        for texts in filter(any, _list_small_print(flags, cells, show_intervals)):
            yield SmallPrint(rf"{{\tiny {text}}}" if text else "" for text in [*texts, *[""] * len(count)])

    groups = [
        ("" if block == "systems" else BLOCK_TITLES[block], [line for row in rows for line in format_model(row)])
        for block, rows in group_by_block(report.rows)
    ]
    headers = [*map(format_header, columns), *(["n"] if show_counts else [])]
    units = [*(column.unit for column in columns), *(["videos"] if show_counts else [])]
    caption = " ".join([*_describe_sample(report, columns), *_explain_marks(report, columns, show_intervals)])
    return TexTable(caption, headers, groups, list_comments(report), label, units if with_units else ())


def list_comments(report: Report) -> list[str]:
    """Return the notes to write as comments above a score table."""
    run_note = f"Profile {report.profile}; seeds {', '.join(map(str, report.results.seeds))}."
    return [*dict.fromkeys((run_note, *report.caveats, *report.notes))]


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


def _list_small_print(flags: str, cells: Sequence[FormattedScore], show_intervals: bool) -> list[list[str]]:
    """Return the rows below a model's means. Beside the interval, a median would double the width of its column."""
    if not show_intervals:
        return [[flags, *(cell.count for cell in cells)]]
    return [
        [flags, *(replace(cell, median="").annotation for cell in cells)],
        ["", *(f"median {cell.median}" if cell.median else "" for cell in cells)],
    ]


def format_marked_mean(cell: FormattedScore) -> str:
    """Return a mean in bold if it is the best, underlined if it is the second best, and with its signs."""
    number = escape_latex(cell.number)
    marked = {"best": rf"\textbf{{{number}}}", "second": rf"\underline{{{number}}}"}
    bound = rf"{escape_latex(cell.bound)}\," if cell.bound else ""
    sign = rf"\rlap{{{escape_latex(cell.sign)}}}" if cell.sign else ""  # Without a width, so that the digits align.
    return bound + marked.get(cell.mark, number) + sign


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
        return ", where a metric has a significant winner"
    return escape_latex(f", except for {join_words(titles)}") if titles else ""


def _explain_marks(report: Report, columns: Sequence[MetricInfo], show_intervals: bool) -> Iterator[str]:
    """Yield an explanation of every mark that appears in the table."""
    cells = [format_score(row, column) for row in report.rows for column in columns]
    has_marks = any(cell.mark for cell in cells)
    if has_marks:
        yield rf"Best in \textbf{{bold}}, second best \underline{{underlined}}{_describe_unmarked(report, columns)}."
    elif len(report.comparisons):
        yield "No metric has a significant winner."
    if any(cell.sign == NOT_COMPARED for cell in cells):
        yield escape_latex(f"{NOT_COMPARED}: not compared with the other models.")
    applies = {
        NoteKind.OWN_START: True,
        NoteKind.OUTDATED_FRAMES: True,
        NoteKind.TESTS: has_marks,
        NoteKind.LOWER_BOUND: any(cell.bound for cell in cells),
        NoteKind.INTERVALS: show_intervals and any(cell.interval for cell in cells),
        NoteKind.MEDIAN: show_intervals and any(cell.median for cell in cells),
    }
    yield from (escape_latex(note.text.replace("`", "")) for note in report.footnotes if applies.get(note.kind))
