r"""The detailed LaTeX tables of scores and costs. `paper_table` has the plain table.

In a score table, each model has a row of means. Up to two rows in small print follow if they have any content:

    Ours       \textbf{52.34}   0.25            the means, with their signs; see `is_bold`
    (static)   [51.00, 53.00]   (3 of 4)        flags, confidence intervals, and counts of videos with a value
               median 40.10                     medians, where a few videos dominate the mean

The caption states the sample and explains the marks that the table contains. Advice and the report's other notes are
comments above the table. The label of a table is `tab:` followed by the name of its file.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from bench._system.console import count_noun, join_words, pluralize
from bench.analysis.dataframes.costs import GENERATION_COSTS, LIVE_COSTS
from bench.analysis.hardware import UNKNOWN_HARDWARE
from bench.analysis.leaderboard.content import Report
from bench.analysis.metric_names import GUARD_METRICS, STABILITY_METRICS
from bench.analysis.ranking.flags import Flag, FlagKind
from bench.analysis.ranking.marks import rank_models
from bench.analysis.ranking.rows import TableRow
from bench.analysis.sentences.caveats import warn_about_scores
from bench.analysis.sentences.costs import describe_startup_costs
from bench.analysis.sentences.footnotes import (
    Note,
    NoteKind,
    explain_excused_degradation,
    explain_intervals,
    name_encoding_cuts,
    select_notes,
)
from bench.analysis.sentences.formulas import cite_formulas, describe_mawe_deviations
from bench.analysis.sentences.joined_clips import describe_joined_clips
from bench.analysis.sentences.scope import describe_toys
from bench.analysis.sentences.signs import ENCODING_SIGN, LEGEND, NOT_COMPARED
from bench.analysis.sentences.unfinished import describe_unfinished
from bench.analysis.temporal.windows import column_metric
from bench.reporting.renderers.tex_layout import SmallPrint, TexRow, TexTable
from bench.reporting.renderers.tex_source import escape_latex, render_tex_tables
from bench.reporting.tables.display import (
    arrange_for_display,
    find_shared_flags,
    select_scored_columns,
)
from bench.reporting.tables.first_seconds import FIRST_SECONDS_CAPTION, build_first_seconds_table
from bench.reporting.tables.formatting import (
    BLOCK_TITLES,
    TABLE_1_FILE,
    FormattedScore,
    explain_best_means,
    format_cost,
    format_cost_label,
    format_header,
    format_model_name,
    format_score,
    format_unranked_sign,
    group_by_block,
    group_by_hardware,
    is_bold,
    select_cost_headers,
)
from bench.reporting.tables.legend import explain_unranked
from bench.reporting.tables.review import build_review_tables
from bench.store.run_info import OWN_PROMPTS
from metrics.api import MetricInfo
from metrics.stability import ONSET_METRICS

MAX_ROWS_WITH_INTERVALS = 24
"""Maximum number of models for which confidence intervals are shown. A longer table would not fit on a page.

A row of medians counts as half a model.
"""

CAPTION_NOTES = (
    NoteKind.OWN_START,
    NoteKind.OUTDATED_FRAMES,
    NoteKind.NOT_COMPARED,
    NoteKind.LOWER_BOUND,
    NoteKind.INTERVALS,
    NoteKind.MEDIAN,
)
"""The kinds of notes that a caption repeats."""


@dataclass(frozen=True)
class _ScoreLayout:
    """The parts that a score table shows.

    Attributes:
        columns: The metrics, from left to right.
        show_counts: Whether a last column gives each model's number of videos.
        show_intervals: Whether the small print includes confidence intervals and medians.
        shared_flags: The flags of every model. The caption states them, so the rows do not.
        mark_unranked: Whether the name of an unranked model gets a sign. The caption names the model in any case.
    """

    columns: Sequence[MetricInfo]
    show_counts: bool
    show_intervals: bool
    shared_flags: Sequence[Flag]
    mark_unranked: bool


def format_results_latex(report: Report) -> str:
    """Return `table1.tex`: the scores with their stored titles and order, and any distances from a reference run."""
    # Programs parse the cells of this file, so sentences replace the signs for unranked models and encoding cuts.
    rows = tuple(replace(row, has_encoding_cuts=False) for row in report.rows)
    table = build_score_table(replace(report, rows=rows), "table1", mark_unranked=False)
    for sentence in name_encoding_cuts(report.rows, report.columns):
        table = replace(table, caption=f"{table.caption} {escape_latex(sentence)}")
    pointer = f"This table has all metrics. For the three columns of the paper's Table 1, use {TABLE_1_FILE}."
    opening = [pointer if report.has_table_1 else ""]
    table = replace(table, notes=[*filter(None, opening), *table.notes])
    tables = [table, *_build_first_seconds_tables(report, "table1")]
    return render_tex_tables([replace(table, keeps_layout=True) for table in tables])


def format_scores_latex(report: Report) -> str:
    """Return `scores.tex`: the tables of `table1.tex` with the page's titles, order and units."""
    displayed = arrange_for_display(report)
    table = build_score_table(displayed, "scores", with_units=True)
    if deviations := describe_mawe_deviations(displayed.columns, report.results.records):
        table = replace(table, caption=f"{table.caption} {escape_latex(deviations)}")
    further_tables = [*_build_first_seconds_tables(report, "scores"), *_build_review_tables(displayed, "scores")]
    return render_tex_tables([table, *further_tables])


def format_stability_latex(report: Report) -> str:
    """Return `stability.tex`: the stability metrics, in the order of the page."""
    displayed = arrange_for_display(report)
    by_name = {column.name: column for column in displayed.columns}
    columns = [by_name[name] for name in STABILITY_METRICS if name in by_name]
    columns = [replace(column, title=f"{column.title} ({column.unit})") for column in columns]
    table = build_score_table(replace(displayed, columns=tuple(columns)), "stability")
    return render_tex_tables([table, *_build_review_tables(displayed, "stability")])


def build_score_table(report: Report, label: str, *, with_units: bool = False, mark_unranked: bool = True) -> TexTable:
    """Return the table of a report's columns.

    Metrics for which no model has a value are left out, unless that would leave no column.
    """
    columns = select_scored_columns(report)
    layout = _choose_layout(report.rows, columns, mark_unranked=mark_unranked)
    groups = []
    for block, rows in group_by_block(report.rows):
        title = "" if block == "systems" else BLOCK_TITLES[block]
        lines = []
        for row in rows:
            lines += _format_model(row, layout)
        groups.append((title, lines))
    headers = [format_header(column) for column in columns]
    units = [column.unit for column in columns]
    if layout.show_counts:
        headers.append("n")
        units.append("videos")
    sentences = [
        _describe_sample(report),
        *_list_caveats(report, layout),
        *_explain_marks(report, layout),
    ]
    comments = list_comments(report, columns, _list_printed_scores(report, layout))
    table = TexTable(" ".join(sentences), headers, groups, comments, label, units if with_units else ())
    return replace(table, repeats_last_column=layout.show_counts, repeated_caption=format_main_caveats(report, columns))


def _choose_layout(rows: Sequence[TableRow], columns: Sequence[MetricInfo], *, mark_unranked: bool) -> _ScoreLayout:
    num_median_rows = 0
    for row in rows:
        if any(row.scores[column.name].is_skewed for column in columns):
            num_median_rows += 1
    video_counts = {(row.ok, row.planned) for row in rows}
    return _ScoreLayout(
        columns=columns,
        show_counts=len(video_counts) > 1 or any(row.lacks_videos for row in rows),
        show_intervals=len(rows) + num_median_rows / 2 <= MAX_ROWS_WITH_INTERVALS,
        shared_flags=find_shared_flags(rows),
        mark_unranked=mark_unranked,
    )


def _format_model(row: TableRow, layout: _ScoreLayout) -> list[TexRow]:
    """Return a model's row of means, followed by its rows in small print."""
    cells = [format_score(row, column) for column in layout.columns]
    name = format_model_name(row)
    if layout.mark_unranked:
        name = f"{name} {format_unranked_sign(row)}".rstrip()
    means = [escape_latex(name), *map(format_marked_mean, cells)]
    if layout.show_counts:
        means.append(f"{row.ok}/{row.expected}")
    own_flags = [flag for flag in row.flags if flag not in layout.shared_flags]
    flags = " ".join(rf"\emph{{({escape_latex(flag.label)})}}" for flag in own_flags)
    lines: list[TexRow] = [means]
    for texts in _list_small_print(flags, cells, layout.show_intervals):
        if not any(texts):
            continue
        if layout.show_counts:
            texts.append("")
        lines.append(SmallPrint(rf"{{\tiny {text}}}" if text else "" for text in texts))
    return lines


def _list_printed_scores(report: Report, layout: _ScoreLayout) -> list[FormattedScore]:
    """Return every cell of a score table, without the parts that the layout omits."""
    cells = [format_score(row, column) for row in report.rows for column in layout.columns]
    if layout.show_intervals:
        return cells
    return [replace(cell, interval="", median="") for cell in cells]


def list_comments(report: Report, columns: Sequence[MetricInfo], cells: Sequence[FormattedScore]) -> list[str]:
    """Return the notes to write as comments above a table with these columns and cells."""
    seeds = ", ".join(map(str, report.results.seeds))
    opening = f"Profile {report.chosen_profile}; seeds" if report.chosen_profile else "Seeds"
    comments = [f"{opening} {seeds}.", *report.list_caveats(columns)]
    comments += [note.full_text for note in _select_notes(report, columns, cells)]
    return list(dict.fromkeys(comments))


def _select_notes(report: Report, columns: Sequence[MetricInfo], cells: Sequence[FormattedScore]) -> list[Note]:
    """Return the report's notes, except those on other columns, and on marks that do not occur in `cells`."""
    occurs = {
        NoteKind.INTERVALS: any(cell.interval for cell in cells),
        NoteKind.NO_INTERVALS: False,
        NoteKind.MEDIAN: any(cell.median for cell in cells),
        NoteKind.LOWER_BOUND: any(cell.bound for cell in cells),
        NoteKind.NOT_COMPARED: any(NOT_COMPARED in cell.sign for cell in cells),
    }
    notes = [note for note in select_notes(report.footnotes, columns) if occurs.get(note.kind, True)]
    if any(row.has_heavy_tailed_mawe for row in report.rows):  # Only a table that shows MAWE warns of its intervals.
        intervals = explain_intervals(report.rows, columns, report.results.records)
        notes = [intervals if note.kind is NoteKind.INTERVALS else note for note in notes]
    return [*notes, *(Note(NoteKind.OTHER, error) for error in report.results.series_errors)]


def _build_first_seconds_tables(report: Report, main_label: str) -> list[TexTable]:
    """Return a list with the table of the first seconds, or an empty list if the run has no reference."""
    table = build_first_seconds_table(report)
    if not table:
        return []
    header, *rows = table
    escaped_rows = [list(map(escape_latex, row)) for row in rows]
    label = f"{main_label}-first-seconds"
    first_seconds = TexTable(f"{FIRST_SECONDS_CAPTION}.", header[1:], [("", escaped_rows)], label=label)
    return [_add_main_caveats(first_seconds, report, [column for column in report.columns if column.needs_reference])]


def _build_review_tables(report: Report, main_label: str) -> list[TexTable]:
    return [_add_main_caveats(table, report, ()) for table in build_review_tables(report, main_label)]


def list_main_caveats(report: Report, columns: Sequence[MetricInfo]) -> list[str]:
    """Return the sentences on an unfinished run and on toys. Every caption has them, since a table may stand alone."""
    results = report.results
    sentences = [describe_unfinished(report.rows, results), describe_toys(report.rows, columns, results.records)]
    return [sentence for sentence in sentences if sentence]


def format_main_caveats(report: Report, columns: Sequence[MetricInfo]) -> str:
    """Return `list_main_caveats` as LaTeX source."""
    return escape_latex(" ".join(list_main_caveats(report, columns)))


def _add_main_caveats(table: TexTable, report: Report, columns: Sequence[MetricInfo]) -> TexTable:
    caveats = format_main_caveats(report, columns)
    return replace(table, caption=f"{table.caption} {caveats}".rstrip(), repeated_caption=caveats)


def format_costs_latex(report: Report) -> str:
    """Return `costs.tex`: the cost of generation, and the speed of playback during generation."""
    measured_costs = set(select_cost_headers(report.rows, GENERATION_COSTS))
    if measured_costs == {"metric_seconds"}:
        caption = "Scoring time: mean per video."
    else:
        caption = "Generation cost: mean per video, and peak memory."
    if startup_costs := describe_startup_costs(report.rows, report.results.records):
        caption = f"{caption} {escape_latex(startup_costs)}"
    tables = _build_cost_tables(report, GENERATION_COSTS, caption, "costs")
    tables += _build_cost_tables(report, LIVE_COSTS, "Playback during generation: mean per video.", "costs-playback")
    if not tables:
        return (
            "% There is no table, because no finished video in these results has a recorded time or memory use.\n"
            "% `run` and `score` record the costs on your hardware. The published bundles omit them.\n"
        )
    return render_tex_tables(tables)


def _build_cost_tables(report: Report, costs: Mapping[str, str], caption: str, label: str) -> list[TexTable]:
    """Return a list with one cost table, or an empty list if none of the costs was measured."""
    headers = select_cost_headers(report.rows, costs)
    if not headers:
        return []
    groups = []
    for hardware, rows in group_by_hardware(report.rows):
        title = "" if hardware == UNKNOWN_HARDWARE else f"Generated on {hardware}"
        groups.append((title, [_format_cost_row(row, headers) for row in rows]))
    timed_metrics = select_scored_columns(report) if "metric_seconds" in headers else ()
    return [_add_main_caveats(TexTable(caption, list(headers.values()), groups, label=label), report, timed_metrics)]


def _format_cost_row(row: TableRow, keys: Iterable[str]) -> TexRow:
    costs = [format_cost(row.cost[key]) for key in keys]
    return [escape_latex(text) for text in (format_cost_label(row), *costs)]


def _list_small_print(flags: str, cells: Sequence[FormattedScore], show_intervals: bool) -> list[list[str]]:
    """Return the rows below a model's means. Beside the interval, a median would double the width of its column."""
    if not show_intervals:
        counts = [cell.count for cell in cells]
        return [[flags, *counts]]
    intervals_and_counts = [replace(cell, median="").annotation for cell in cells]
    medians = [f"median {cell.median}" if cell.median else "" for cell in cells]
    return [[flags, *intervals_and_counts], ["", *medians]]


def format_marked_mean(cell: FormattedScore, minus_sign: str = "-") -> str:
    """Return a mean with its signs, in bold if its mark is "best", and underlined if it is "second"."""
    text = escape_latex(cell.number)
    if cell.number.startswith("-"):  # The dash of a missing score also starts with "-" once it is escaped.
        text = minus_sign + text.removeprefix("-")
    if cell.mark == "best":
        text = rf"\textbf{{{text}}}"
    elif cell.mark == "second":
        text = rf"\underline{{{text}}}"
    if cell.bound:
        text = rf"{escape_latex(cell.bound)}\,{text}"
    if cell.sign:
        text += rf"\rlap{{{escape_latex(cell.sign)}}}"  # The sign takes no width, so that the digits align.
    return text


def _describe_sample(report: Report) -> str:
    """Return the first sentence of a caption: the numbers of videos, prompts and seeds."""
    counts = {row.ok for row in report.rows}
    if len(counts) == 1:
        (count,) = counts
        videos = f"$n={count}$ {pluralize(count, 'video')}"
    else:
        videos = "$n$ videos"  # The table has a column n.
    prompts = _describe_prompts(report)
    if not prompts:
        return f"Mean scores over {videos} per model."
    return f"Mean scores over {videos} per model ({prompts})."


def _describe_prompts(report: Report) -> str:
    """Return a phrase such as "50 prompts from vbench, 2 seeds", or "" if the videos have no prompts."""
    num_prompts = sum(bool(prompt.text) for prompt in report.info.prompts)
    if not num_prompts:
        return ""
    phrase = count_noun(num_prompts, "prompt")
    if _models_differ_in_prompts(report):
        phrase += " in total"
    if report.info.prompt_set != OWN_PROMPTS:
        phrase += f" from {escape_latex(report.info.prompt_set)}"
    num_seeds = len(report.results.seeds)
    if num_seeds > 1:
        phrase += f", {num_seeds} seeds"
    return phrase


def _models_differ_in_prompts(report: Report) -> bool:
    prompt_sets = set()
    for row in report.rows:
        if row.ok:
            videos = report.results.finished(row.method)
            prompt_sets.add(frozenset(video.prompt_key for video in videos))
    return len(prompt_sets) > 1


def _list_caveats(report: Report, layout: _ScoreLayout) -> Iterator[str]:
    """Yield the sentences of a caption that say how the videos were scored, and what limits the comparison."""
    sentences = []
    if words := ", ".join(flag.label for flag in layout.shared_flags if flag.kind is not FlagKind.TRUNCATED):
        sentences.append(f"Every model: {words}.")
    if report.detector and has_detector_column(layout.columns):
        sentences.append(report.detector)
    if report.protocol:
        sentences += report.protocol.caveats
    sentences += list_coverage_caveats(report, layout.columns)
    sentences += list_main_caveats(report, layout.columns)
    sentences += warn_about_scores(report.rows, layout.columns, report.results.records, advise=False)
    for sentence in sentences:
        if sentence[:1].islower():  # It starts with a model's name, which must keep its spelling.
            yield escape_latex(f"Note: {sentence}")
        else:
            yield escape_latex(sentence)


def list_coverage_caveats(report: Report, columns: Sequence[MetricInfo]) -> list[str]:
    """Return the sentences on the frames and the videos behind some columns, which every caption of scores needs."""
    sentences = [
        report.shortening_note,
        *report.describe_uncut(columns),
        *explain_excused_degradation(report.rows, columns),
        *describe_joined_clips(report.results.sources),
    ]
    return [sentence for sentence in sentences if sentence]


def has_detector_column(columns: Sequence[MetricInfo]) -> bool:
    """Return whether a table shows a score that depends on the degradation detector."""
    return any(column_metric(column.name) in ONSET_METRICS for column in columns)


def explain_bold(report: Report, columns: Sequence[MetricInfo]) -> str:
    """Return LaTeX source on what bold means in these columns, or that nothing is bold. Empty without tests."""
    if report.has_table_1:
        has_bold = any(is_bold(row, column) for row in report.rows for column in columns)
        sentence = f"Bold: {explain_best_means(report.rows)}."
        if guards := [column.title for column in columns if column.name in GUARD_METRICS]:
            sentence += f" No winner is marked in {join_words(guards)}."
        return escape_latex(sentence) if has_bold else ""
    has_leader = [report.has_winner(column.name) for column in columns]
    if not any(has_leader):
        return "No column has a significant leader." if len(report.comparisons) else ""
    rankings = [rank_models(report.rows, column, report.comparisons) for column in columns]
    best = "the best model" if all(row.ranked for row in report.rows) else "the best ranked model"
    sentence = f"Bold: {best}, and those that are not significantly worse on the same prompts."
    if any(ranking.untested for ranking in rankings):
        sentence += " A model with too few prompts for a test is not considered."
    return sentence if all(has_leader) else f"{sentence} Columns without bold have no leader."


def _explain_marks(report: Report, layout: _ScoreLayout) -> Iterator[str]:
    """Yield an explanation of every mark that appears in the table."""
    cells = _list_printed_scores(report, layout)
    marks_significance = not report.has_table_1 and any(cell.mark for cell in cells)
    if bold := explain_bold(report, layout.columns):
        yield bold
    if unranked := explain_unranked(report.rows, with_sign=layout.mark_unranked):
        yield escape_latex(unranked)
    if formulas := cite_formulas(layout.columns, report.results.records):
        yield escape_latex(formulas)
    if any(ENCODING_SIGN in cell.sign for cell in cells):
        yield escape_latex(LEGEND[ENCODING_SIGN])
    for note in _select_notes(report, layout.columns, cells):
        explains_winner = marks_significance and note.kind is NoteKind.TESTS
        if explains_winner or note.kind in CAPTION_NOTES:
            yield escape_latex(note.text.replace("`", ""))
