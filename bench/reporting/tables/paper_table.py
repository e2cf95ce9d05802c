"""The plain LaTeX table for the body of a paper: one number per cell, and a short caption."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from bench._system.console import count_noun, join_words, pluralize
from bench.analysis.leaderboard.content import Report
from bench.analysis.leaderboard.lengths import merge_sentences
from bench.analysis.metric_names import is_time_to_failure
from bench.analysis.ranking.rows import TableRow
from bench.analysis.scorecard.card import NO_VALUE, write_legend
from bench.analysis.sentences.caveats import list_skipped_checks, warn_of_unknown_words, warn_of_unreadable_prompts
from bench.analysis.sentences.detector import find_detector_accuracies
from bench.analysis.sentences.formulas import cite_formulas, describe_mawe_deviations
from bench.analysis.sentences.outcomes import count_first_failures
from bench.analysis.sentences.scope import describe_prompt_count
from bench.analysis.sentences.signs import (
    ENCODING_SIGN,
    FEWER_VIDEOS,
    HAS_MEDIAN,
    LEGEND,
    LOWER_BOUND,
    OWN_START,
    UNRANKED_SIGN,
)
from bench.reporting.renderers.tex_layout import TexRow, TexTable
from bench.reporting.renderers.tex_source import escape_latex, render_tex_tables
from bench.reporting.tables.display import arrange_for_display, label_toy_models, select_scored_columns
from bench.reporting.tables.formatting import BLOCK_TITLES, FormattedScore, format_counted_name, format_score
from bench.reporting.tables.latex import (
    explain_bold,
    format_main_caveats,
    format_marked_mean,
    has_detector_column,
    list_comments,
    list_coverage_caveats,
    list_main_caveats,
)
from bench.reporting.tables.legend import explain_signs
from bench.reporting.tables.review import describe_review, format_mean_time
from bench.reporting.tables.table import ARROWS
from metrics.api import MetricInfo
from metrics.motion.motion_amplitude import MotionAmplitude
from metrics.vbench.dynamic_degree import DynamicDegree

PAPER_TABLE_FILE = "paper-table.tex"

SHORT_UNITS = ("s", "%", "dB")
"""A header names its unit if the unit starts with one of these words."""

FULL_UNITS = (DynamicDegree.info.unit, MotionAmplitude.info.unit)
"""A header names these units in full, because papers print other quantities under the same titles."""

UNRANKED = "Not ranked"


class _Column(NamedTuple):
    """A printed column. `cells` has the LaTeX source by method, and a model without an entry gets a dash."""

    header: str
    unit: str
    cells: Mapping[str, str]


class _Block(NamedTuple):
    """The part of `paper-table.tex` for one length. `caption` has the LaTeX source of each sentence."""

    rows: Sequence[TableRow]
    columns: Sequence[_Column]
    caption: Sequence[str]
    comments: Sequence[str]


def format_paper_table(report: Report) -> str:
    """Return `paper-table.tex`: the ranking or the chosen metrics, the scorecard's motion, and any blind review."""
    blocks = {length: _build_block(label_toy_models(block)) for length, block in report.blocks.items()}
    longest_first = list(reversed(blocks.values()))
    keys = list(dict.fromkeys(key for block in longest_first for key in _identify_columns(block.columns)))
    headers = [header for header, _, _ in keys]
    units = [unit for _, unit, _ in keys]
    if {*units} <= {*ARROWS.values()}:  # Arrows alone need no second line.
        headers = [f"{header} {unit}".strip() for header, unit, _ in keys]
        units = []
    groups = []
    for length, block in blocks.items():
        by_key = dict(zip(_identify_columns(block.columns), block.columns, strict=True))
        columns = [by_key.get(key, _Column("", "", {})) for key in keys]
        for title, rows in _group_rows(block.rows, columns):
            groups.append((": ".join(filter(None, (length, title))), rows))
    caption = merge_sentences({length: block.caption for length, block in blocks.items()})
    if report.shorter:
        caption.append("Each block scores the beginning of the same videos, and has its own marks.")
    if any(len(block.columns) < len(keys) for block in longest_first):
        caption.append("A dash: the score cannot be derived for that length.")
    table = TexTable(
        caption=" ".join(caption),
        headers=headers,
        units=units,
        groups=groups,
        notes=merge_sentences({length: block.comments for length, block in blocks.items()}),
        label=PAPER_TABLE_FILE.removesuffix(".tex"),
        is_plain=True,
        repeated_caption=format_main_caveats(report, _select_columns(arrange_for_display(report))),
    )
    return render_tex_tables([table])


def _identify_columns(columns: Sequence[_Column]) -> list[tuple[str, str, int]]:
    """Return the header and the unit of each column, and the number of earlier columns that have the same."""
    titles = [(column.header, column.unit) for column in columns]
    return [(*title, titles[:index].count(title)) for index, title in enumerate(titles)]


def _build_block(report: Report) -> _Block:
    motion = {}
    if report.scorecard.shows_motion:
        motion = {row.model.method: escape_latex(row.motion_text) for row in report.scorecard.rows}
    report = arrange_for_display(report)
    columns = _select_columns(report)
    cells = [format_plain_cell(row, column) for row in report.rows for column in columns]
    has_reviewed_leader = report.review is not None and any(row.leads for row in report.review.rows.values())
    only_review_has_bold = has_reviewed_leader and not any(cell.mark for cell in cells)
    marks = "" if only_review_has_bold else explain_bold(report, columns)
    return _Block(
        rows=report.rows,
        columns=_list_printed_columns(report, columns, motion),
        caption=_write_caption(report, columns, cells, marks, has_motion=bool(motion)),
        comments=[*list_comments(report, columns, cells), *list_partial_means(report.rows, columns)],
    )


def _list_printed_columns(report: Report, columns: Sequence[MetricInfo], motion: Mapping[str, str]) -> list[_Column]:
    """Return the scores, the motion and the main failure. A review follows the automatic time, or else the scores."""
    printed = []
    review_position = len(columns)
    for column in columns:
        means = {row.method: _format_mean(row, column) for row in report.rows}
        printed.append(_Column(column.title, _format_unit(column), means))
        if is_time_to_failure(column):
            review_position = len(printed)

    reviewed_rows = report.review.rows if report.review else {}
    if reviewed_rows:
        times = {method: format_mean_time(row) for method, row in reviewed_rows.items()}
        failures = {method: row.failed_text for method, row in reviewed_rows.items()}
        printed.insert(review_position, _Column("Reviewed time", "(s) ↑", times))
        printed.insert(review_position + 1, _Column("Reviewed failures", "(videos)", failures))
    if motion:
        printed.append(_Column("Motion", "(relative)", motion))
    if causes := _name_main_causes(report, columns):
        printed.append(_Column("Main failure", "(videos)", causes))
    return printed


def _select_columns(report: Report) -> Sequence[MetricInfo]:
    scored = select_scored_columns(report)
    if report.has_column_order:
        return scored
    ranking = [column for column in scored if column.better != "neither"]
    return ranking or scored


def _name_main_causes(report: Report, columns: Sequence[MetricInfo]) -> dict[str, str]:
    """Return the most frequent first failure of each model that fails, if the table shows the time to failure."""
    if not any(map(is_time_to_failure, columns)):
        return {}
    causes = {}
    for row in report.rows:
        if phrases := count_first_failures(report.results.finished(row.method)):
            note = f" ({row.reference_note})" if row.reference_note else ""
            causes[row.method] = escape_latex(phrases[0] + note)
    return causes


def _group_rows(rows: Sequence[TableRow], columns: Sequence[_Column]) -> list[tuple[str, list[TexRow]]]:
    """Return the title and the rows of each group: ranked models, unranked models, and then the other blocks."""
    has_ranking = any(row.ranked for row in rows)
    groups: dict[str, list[TexRow]] = {"": [], UNRANKED: []}
    for row in rows:
        if not row.is_model:
            title = BLOCK_TITLES[row.block]
        elif has_ranking and row.unranked:
            title = UNRANKED
        else:
            title = ""
        groups.setdefault(title, []).append(_format_row(row, columns))
    return [(title, lines) for title, lines in groups.items() if lines]


def _format_unit(column: MetricInfo) -> str:
    """Return the second line of a header: the unit if it is short or essential, and the arrow."""
    unit = column.unit.partition(" ")[0].removesuffix(";")
    arrow = ARROWS[column.better]
    if column.unit in FULL_UNITS:
        unit = column.unit
    elif unit not in SHORT_UNITS:
        return arrow
    return f"({unit}) {arrow}".strip()


def _format_row(row: TableRow, columns: Sequence[_Column]) -> TexRow:
    cells = [column.cells.get(row.method, escape_latex(NO_VALUE)) for column in columns]
    return [escape_latex(format_counted_name(row)), *cells]


def format_plain_cell(row: TableRow, column: MetricInfo) -> FormattedScore:
    """Return the parts of a score that this table prints. It has no confidence intervals."""
    return replace(format_score(row, column), interval="")


def replace_details_with_signs(cell: FormattedScore) -> FormattedScore:
    """Return a cell with a sign for its median and for its count of videos, which the caption gives."""
    if cell.median:
        cell = replace(cell, sign=HAS_MEDIAN + cell.sign)
    if cell.count:
        cell = replace(cell, sign=FEWER_VIDEOS + cell.sign)
    return cell


def _format_mean(row: TableRow, column: MetricInfo) -> str:
    return format_marked_mean(replace_details_with_signs(format_plain_cell(row, column)), minus_sign="$-$")


def list_partial_means(rows: Sequence[TableRow], columns: Sequence[MetricInfo]) -> list[str]:
    """Return a comment for each model that has means over fewer videos, with the number of videos in each."""
    comments = []
    for row in rows:
        counts = []
        for column in columns:
            count = format_score(row, column).count
            if count:
                counts.append(f"{count} videos for {column.title}")
        if counts:
            comments.append(f"{FEWER_VIDEOS}: {row.title} has a score in {join_words(counts)}.")
    return comments


def _write_caption(
    report: Report, columns: Sequence[MetricInfo], cells: Sequence[FormattedScore], marks: str, *, has_motion: bool
) -> list[str]:
    """Return the sentences in the caption of `paper-table.tex`. `marks` is the source of the one on bold numbers."""
    details = [describe_prompt_count(report.results)]
    detectors = list(find_detector_accuracies(report.results.records))
    if detectors and has_detector_column(columns):
        details.append(f"degradation {pluralize(len(detectors), 'detector')}: {'; '.join(detectors)}")
    sample = f"Mean scores over {_count_videos(report.rows)} per model ({'; '.join(details)})."

    signs = [cite_formulas(columns, report.results.records)]
    if report.review and report.review.rows:
        signs.append(describe_review(report.review))
        if any(LOWER_BOUND in row.time_text for row in report.review.rows.values()):
            signs.append(LEGEND[LOWER_BOUND])
    signs += [
        *explain_signs(report.rows, columns, median_sign=HAS_MEDIAN),
        explain_partial_means(cells),
        write_legend(has_bound=False, motion_reference=report.scorecard.motion_reference if has_motion else ""),
    ]
    caveats = [*list_main_caveats(report, columns), *list_caveats(report, columns)]
    if report.length:  # The titles of the blocks give the lengths.
        caveats = [report.duration_note if caveat == report.shortening_note else caveat for caveat in caveats]
    return escape_sentences([sample, *caveats], marks, signs)


def escape_sentences(opening: Sequence[str], marks: str, signs: Sequence[str]) -> list[str]:
    """Return the source of a caption's sentences, without empty or repeated ones. Only `marks` is already source."""
    sentences = [*dict.fromkeys(filter(None, [*map(escape_latex, opening), marks, *map(escape_latex, signs)]))]
    for sign in map(escape_latex, (OWN_START, UNRANKED_SIGN, HAS_MEDIAN, ENCODING_SIGN)):
        sentences = [sentence.replace(f"{sign} ", f"{sign}~") for sentence in sentences]  # A sign stays with its text.
    return sentences


def list_caveats(report: Report, columns: Sequence[MetricInfo]) -> list[str]:
    """Return the sentences of a caption on how the scores were computed, and what they cover. Some may be empty."""
    return [
        describe_mawe_deviations(columns, report.results.records),
        *list_coverage_caveats(report, columns),
        *list_skipped_checks(report.rows, columns, report.results.records),
        *warn_of_unreadable_prompts(columns, report.results.records, advise=False),
        *warn_of_unknown_words(report.rows, columns, report.results.records, advise=False),
        "Broken videos count as failed." if any(row.broken for row in report.rows) else "",
    ]


def _count_videos(rows: Sequence[TableRow]) -> str:
    """Return the number of videos per model, such as "4 videos" or "3 to 8 videos"."""
    counts = [row.ok for row in rows if row.ok]
    fewest, most = min(counts, default=0), max(counts, default=0)
    if fewest == most:
        return count_noun(most, "video")
    return f"{fewest} to {most} videos"


def explain_partial_means(cells: Sequence[FormattedScore]) -> str:
    """Return the sentence on `FEWER_VIDEOS`, or "" if every mean covers all of its model's videos."""
    counts = {cell.count for cell in cells if cell.count}
    if not counts:
        return ""
    return f"{FEWER_VIDEOS}: mean over {counts.pop() if len(counts) == 1 else 'fewer'} videos."
