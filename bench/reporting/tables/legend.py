"""The legend of a score table. The terminal, the page, LaTeX and the README differ only in how they set its marks."""

from collections.abc import Sequence

from bench._system.console import join_words
from bench._system.containers import group_by
from bench.analysis.ranking.marks import is_better_mean
from bench.analysis.ranking.rows import TableRow
from bench.analysis.sentences.footnotes import MEDIAN_NOTE, OUTLIERS
from bench.analysis.sentences.signs import ENCODING_SIGN, LEGEND, LOWER_BOUND, NOT_COMPARED, OWN_START, UNRANKED_SIGN
from bench.reporting.tables.formatting import format_score, format_unranked_sign, list_medians
from metrics.api import MetricInfo

BRIEF_LEGEND = {
    OWN_START: f"{OWN_START} Own first frames.",
    NOT_COMPARED: f"{NOT_COMPARED} Not compared.",
    ENCODING_SIGN: f"{ENCODING_SIGN} Most cuts come from the encoding.",
}
"""Shorter explanations of some signs, for a short screen."""


def explain_marks(
    rows: Sequence[TableRow], columns: Sequence[MetricInfo], *, best: str, second: str, brief: bool = False
) -> str:
    """Return the sentence on the best and second-best means of Table 1, or "" if no mean is marked.

    Args:
        rows: The rows of the table.
        columns: Its columns.
        best: The template that sets a word like a best mean, such as "<b>{}</b>".
        second: The template for a second-best mean.
        brief: Whether to leave out that the rows below the divider do not compete.
    """
    marks = {row.marks.get(column.name) for row in rows for column in columns}
    if "best" not in marks:
        return ""
    words = [best.format("Best")]
    if "second" in marks:
        words += ["and", second.format("second-best")]
    words.append("mean")
    above_rule = [row for row in rows if not row.is_below_rule]
    if any(_passes_over_better_mean(above_rule, column) for column in columns):
        words.append("of the ranked models")
    if len(above_rule) < len(rows) and not brief:
        words.append("above the divider")
    return " ".join(words) + "."


def _passes_over_better_mean(rows: Sequence[TableRow], column: MetricInfo) -> bool:
    """Return whether a mean without a mark is better than a marked one. This can happen if a model is frozen."""
    marked, unmarked = [], []
    for row in rows:
        mean = row.scores[column.name].mean
        if mean is not None and column.name in row.marks:
            marked.append(mean)
        elif mean is not None:
            unmarked.append(mean)
    return any(is_better_mean(column, mean, marked_mean) for mean in unmarked for marked_mean in marked)


def explain_signs(
    rows: Sequence[TableRow],
    columns: Sequence[MetricInfo],
    *,
    is_table_1: bool = False,
    median_sign: str = "",
    brief: bool = False,
) -> list[str]:
    """Return a sentence on each sign that occurs in a table.

    Args:
        rows: The rows of the table.
        columns: Its columns.
        is_table_1: Whether the table is Table 1, which has a sign for unranked models.
        median_sign: The sign that replaces a median, which the legend then gives. Empty if the cells have the medians.
        brief: Whether to explain each sign in a few words, and without the medians.
    """
    cells = [format_score(row, column) for row in rows for column in columns]
    occurs = {
        OWN_START: any(row.own_start for row in rows),
        UNRANKED_SIGN: is_table_1 and any(map(format_unranked_sign, rows)),
        NOT_COMPARED: any(NOT_COMPARED in cell.sign for cell in cells),
        ENCODING_SIGN: any(ENCODING_SIGN in cell.sign for cell in cells),
        LOWER_BOUND: any(cell.bound for cell in cells),
    }
    legend = LEGEND | BRIEF_LEGEND if brief else LEGEND
    sentences = [sentence for sign, sentence in legend.items() if occurs.get(sign)]
    if medians := list_medians(rows, columns):
        meaning = "Outliers dominate" if brief else f"{OUTLIERS}; {medians}"
        sentences.append(f"{median_sign} {meaning}." if median_sign else MEDIAN_NOTE)
    return sentences


def explain_unranked(rows: Sequence[TableRow], *, with_sign: bool = True) -> str:
    """Return a sentence that names the unranked models with the reasons, or "" if there are none."""
    by_reason = group_by(filter(format_unranked_sign, rows), lambda row: row.unranked)
    clauses = [f"{join_words([row.title for row in models])} ({reason})" for reason, models in by_reason.items()]
    if not clauses:
        return ""
    sentence = f"Not ranked: {'; '.join(clauses)}."
    return f"{UNRANKED_SIGN} {sentence}" if with_sign else sentence
