"""Find the question to which each answer belongs, such as one on color and one on motion. Each has its own result."""

import re
from collections import Counter
from collections.abc import Sequence

from bench._system.console import to_one_line
from bench._system.grouping import group_by
from bench.errors import ConfigError
from bench.human_eval.answer_files import (
    COLUMNS,
    IDENTITY_COLUMNS,
    PERSON,
    QUESTION_COLUMN,
    ROUND_COLUMN,
    Answer,
)
from bench.human_eval.platform_columns import describes_submission
from bench.inputs.tables.columns import normalize_column_name, split_words

MAX_QUESTIONS = 5
"""The most questions that the page asks about each pair."""

MIN_REPEATED_PAIRS = 2
"""The number of pairs on which a person must have answered every question, if the column's name does not state one."""

MIN_FRACTION = 0.8
"""The fraction of a person's repeated pairs that must have each question equally often. A few rows may be repeats."""

_PERIOD_COLUMN = re.compile(r"(batch|day|date|week|wave|phase|pass|run|attempt|rep|visit)(id|index|no|number)?")

_TIME_WORDS = frozenset({"time", "timestamp", "seconds", "duration"})

_DATE = re.compile(r"\d{4}[-/]\d\d?[-/]\d\d?|\d\d?[-/.]\d\d?[-/.]\d{4}")


def parse_questions(texts: Sequence[str]) -> tuple[str, ...]:
    """Return the distinct values of `--question`, each on one line.

    Raises:
        ConfigError: A question is empty, or there are too many.
    """
    spellings = group_by(map(to_one_line, texts), identify_question)
    if "" in spellings:
        raise ConfigError("--question is empty. Pass its text, such as --question 'Visual quality'")
    if len(spellings) > MAX_QUESTIONS:
        raise ConfigError(
            f"--question: got {len(spellings)} questions, but a comparison asks at most {MAX_QUESTIONS}. "
            "Ask the others in a second report, with its own --out"
        )
    return tuple(first for first, *_ in spellings.values())


def find_questions(answers: Sequence[Answer], *, anonymize: bool = False) -> dict[Answer, str]:
    """Return the question of each answer, or "" if it has none. All spellings of a question become one.

    With `anonymize`, the values of a column that is not named like a question are numbered, since they may be private.
    """
    by_pair = group_by(answers, lambda answer: answer.select({PERSON, "a", "b"}))
    repeated_pairs = [rows for rows in by_pair.values() if len(rows) > 1]
    labels = {}
    spellings: dict[str, str] = {}
    for column in sorted({name for answer in answers for name in answer.cells} - IDENTITY_COLUMNS):
        is_stated = _states_question(column, answers)
        if is_stated or (_alternates(column, repeated_pairs) and not _is_personal(column, answers)):
            values = sorted({answer.cells[column] for answer in answers if column in answer.cells})
            for number, value in enumerate(values, start=1):
                label = str(number) if anonymize and not is_stated else value.strip()
                labels[column, value] = spellings.setdefault(identify_question(label), label)
    return {
        answer: ", ".join(sorted({labels[cell] for cell in answer.cells.items() if cell in labels}))
        for answer in answers
    }


def identify_question(text: str) -> str:
    """Return a form that is equal for the spellings of a question that differ only in case or spacing."""
    return " ".join(text.split()).casefold()


def _states_question(column: str, answers: Sequence[Answer]) -> bool:
    """Return whether a column is named like a question. Survey tools also call each pair of videos a question."""
    match = QUESTION_COLUMN.fullmatch(normalize_column_name(column))
    if match is None or match[1] != "question":
        return match is not None
    filled = [answer for answer in answers if column in answer.cells]

    def has_several_pairs(columns: set[str]) -> bool:
        groups = group_by(filled, lambda answer: answer.select(columns)).values()
        return any(len({frozenset(row.select({"a", "b"})) for row in rows}) > 1 for rows in groups)

    person = {PERSON} if has_several_pairs({PERSON}) else set()
    return has_several_pairs({column, *person}) or not has_several_pairs(set())


def _is_personal(column: str, answers: Sequence[Answer]) -> bool:
    """Return whether several people each have their own values in a column, such as the codes of their visits."""
    cells = {(answer.cells[column], answer.cells.get(PERSON)) for answer in answers if column in answer.cells}
    return len({person for _, person in cells}) > 1 and len({value for value, _ in cells}) == len(cells)


def _alternates(column: str, repeated_pairs: Sequence[Sequence[Answer]]) -> bool:
    """Return whether people answered the same pairs once per value of a column other than a round or a time."""
    name = normalize_column_name(column)
    if COLUMNS.match_exact(column) or ROUND_COLUMN.fullmatch(name) or _PERIOD_COLUMN.fullmatch(name):
        return False
    if split_words(column) & _TIME_WORDS or describes_submission(column):
        return False
    filled_pairs = [rows for rows in repeated_pairs if all(column in row.cells for row in rows)]
    counts = [Counter(row.cells[column] for row in rows) for rows in filled_pairs]
    values = set().union(*counts)
    num_complete = sum(len(count) == len(values) for count in counts)  # Ids, times and comments differ between pairs.
    if num_complete < MIN_REPEATED_PAIRS or any(map(_DATE.match, values)):
        return False
    num_balanced = sum(len(count) > 1 and len(set(count.values())) == 1 for count in counts)
    has_names = all(PERSON in rows[0].cells for rows in filled_pairs)  # Otherwise the values may be people.
    return has_names and num_balanced >= MIN_FRACTION * len(repeated_pairs)
