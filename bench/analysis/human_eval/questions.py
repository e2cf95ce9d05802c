"""Warn if the imported answers seem to belong to several questions, such as one on color and one on motion.

The warning does not change which answers count.
"""

import re
from collections import Counter
from collections.abc import Iterable, Sequence

from bench._system.console import abbreviate, escape_text
from bench._system.containers import group_by
from bench.analysis.human_eval.exports import PERSON, ROUND_COLUMN, Answer
from bench.inputs.tables.columns import normalize_column_name

MIN_REPEATED_PAIRS = 2
"""The number of pairs on which a person must have answered every question."""

MIN_FRACTION = 0.8
"""The fraction of a person's repeated pairs that must have each question equally often. A few rows may be repeats."""

_PERIOD_COLUMN = re.compile(r"(batch|day|date)(id|index|no|number)?")

_DATE = re.compile(r"\d{4}-\d\d-\d\d")


def describe_pooled_questions(answers: Iterable[Answer], columns: Iterable[str]) -> list[str]:
    """Return a warning for each of `columns` if people answered the same pairs once per value of the column."""
    by_pair = group_by(answers, lambda answer: answer.select({PERSON, "a", "b"}))
    repeated_pairs = [rows for rows in by_pair.values() if len(rows) > 1]
    warnings = []
    for column in columns:
        if questions := _list_questions(repeated_pairs, column):
            values = abbreviate([repr(question[:40]) for question in questions])
            warnings.append(
                f"warning: the same pairs were answered once per value of the column `{escape_text(column)}` "
                f"({values}), and the results pool these answers. If the values are different questions, remove the "
                "answers with `judge --remove`, and save a table for each question. Then import one table at a time, "
                "and remove it before the next"
            )
    return warnings


def _list_questions(repeated_pairs: Sequence[Sequence[Answer]], column: str) -> list[str]:
    """Return the values of a column if they look like questions, and otherwise an empty list."""
    name = normalize_column_name(column)
    if ROUND_COLUMN.fullmatch(name) or _PERIOD_COLUMN.fullmatch(name):
        return []
    filled_pairs = [rows for rows in repeated_pairs if all(column in row.cells for row in rows)]
    counts = [Counter(row.cells[column] for row in rows) for rows in filled_pairs]
    values = sorted(set().union(*counts))
    num_complete = sum(len(count) == len(values) for count in counts)  # Ids, times and comments differ between pairs.
    if num_complete < MIN_REPEATED_PAIRS or any(map(_DATE.match, values)):
        return []
    num_balanced = sum(len(count) > 1 and len(set(count.values())) == 1 for count in counts)
    return values if num_balanced >= MIN_FRACTION * len(repeated_pairs) else []
