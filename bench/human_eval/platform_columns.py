"""Find the person, the submission and its status in a row from MTurk, Prolific, Google Forms or another tool.

Example:
    >>> row = {"AssignmentId": "3QX1", "WorkerId": "A7", "AssignmentStatus": "Rejected"}
    >>> find_person(row), find_submission(row), find_status(row)
    ('A7', '3QX1', 'voided')
"""

import re
from collections.abc import Iterator, Mapping
from functools import lru_cache
from typing import Literal

from bench.inputs.tables.columns import normalize_column_name

Row = Mapping[str, str]
"""The nonempty cells of a row by their columns. The patterns below match the normalized names of these columns."""

Status = Literal["voided", "approved", ""]
"""A platform's decision on a submission. Empty if it is pending or unknown."""

_STATUSES: Mapping[str, Status] = {
    "rejected": "voided",
    "returned": "voided",
    "timedout": "voided",
    "approved": "approved",
}

_ROLES = ("rater", "annotator", "participant", "worker", "evaluator", "judge", "reviewer", "person", "user")

_FORM_QUESTION = "(whatis|(please)?(enter|provide))?(your)?"

_PERSON_COLUMNS = (
    *(role + suffix for role in _ROLES for suffix in ("id", "", "name")),
    "email",
    ".*(prolificp?id|mturkid|workerid).*",
    f"{_FORM_QUESTION}email(address)?",
    "emailadresse|adresseemail|direccióndecorreoelectrónico|endereçodeemail|电子邮件地址|メールアドレス|이메일주소",
    f"{_FORM_QUESTION}(full)?name",
    *(f"{role}email" for role in _ROLES),  # Last, so that stored rows with a name or an ID keep their person.
)
"""The columns that name a person. The first one that a row has is used."""

_PROLIFIC_PERSON_COLUMN = "participantid|.*prolificp?id.*"

_SUBMISSION_COLUMN = "assignmentid|(prolific)?submissionid"

_SESSION_COLUMN = "(prolific)?sessionid"
"""Prolific passes the submission's id to a study as `SESSION_ID`. Other tools number their rounds in this column."""

_PROLIFIC_ID = re.compile("[0-9a-f]{24}")

_STATUS_COLUMN = "(assignment|submission|prolific)?status[xy]?"
"""pandas appends `_x` and `_y` if it joins two tables that both have a status."""

_TASK_COLUMNS = ("hitid", "(prolific)?studyid", _SESSION_COLUMN)
"""The columns that tell one person's submissions apart."""

_DATE_AND_TIME = re.compile(r"\d+[-/.]\d+[-/.]\d+\D+\d+[:.]\d\d")


def find_person(row: Row) -> str:
    """Return the person's name as the row spells it, or ""."""
    columns = _list_person_columns(tuple(row))
    return row[columns[0]] if columns else ""


@lru_cache(maxsize=1000)  # Most rows of a table have the same columns.
def _list_person_columns(columns: tuple[str, ...]) -> list[str]:
    return [column for pattern in _PERSON_COLUMNS for column in _match_columns(columns, pattern)]


def find_submission(row: Row) -> str:
    """Return the id that the platform has given the submission, or ""."""
    sessions = filter(_PROLIFIC_ID.fullmatch, _select(row, _SESSION_COLUMN))
    return next(_select(row, _SUBMISSION_COLUMN), "") or next(sessions, "")


def find_submission_time(row: Row) -> str:
    """Return the date and time at which a form was submitted, as the row spells them, or ""."""
    return next(filter(_DATE_AND_TIME.match, _select(row, "timestamp|submittime")), "")


def find_status(row: Row) -> Status:
    """Return the platform's decision on the row's submission."""
    words = map(normalize_column_name, _select(row, _STATUS_COLUMN))
    return next((_STATUSES[word] for word in words if word in _STATUSES), "")


def find_task(row: Row) -> dict[str, str]:
    """Return the HIT, the study and the session of a row, as far as it states them."""
    return {pattern: value for pattern in _TASK_COLUMNS for value in _select(row, pattern)}


def is_from_prolific(row: Row) -> bool:
    """Return whether a row names a participant of Prolific, who submits all answers of a study at once."""
    return any(_select(row, _PROLIFIC_PERSON_COLUMN))


def describes_submission(column: str) -> bool:
    """Return whether a column has the id or the status of a submission, or names its person or its task."""
    patterns = (*_PERSON_COLUMNS, _SUBMISSION_COLUMN, _STATUS_COLUMN, *_TASK_COLUMNS)
    return any(_match_columns((column,), pattern) for pattern in patterns)


def _select(row: Row, pattern: str) -> Iterator[str]:
    return (row[column] for column in _match_columns(tuple(row), pattern))


@lru_cache(maxsize=10_000)
def _match_columns(columns: tuple[str, ...], pattern: str) -> list[str]:
    return [column for column in columns if re.fullmatch(pattern, normalize_column_name(column))]
