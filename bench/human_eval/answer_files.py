"""Decide which rows of the imported files are the same answer, so that each answer counts once.

An answer is identified by its person, its two videos, its `id`, and its submission, round and question. Other columns
are ignored, and so is a column that one of two tables lacks.

| Both tables have | They share answers |
|---|---|
| The page's random ids | Wherever the ids are equal |
| Names and ids | Wherever the person, the videos and the id are equal |
| Only names | If one table repeats every choice of the other. Otherwise they are two rounds. |
| Only ids | If they agree on every shared id. Otherwise they are from two people. |
| Ids or times of submissions | Also in these submissions, if they agree on each of them |
| None of these | Never |

Within one table, every row without an id counts, and a person's repeated id counts once. If a person has different
answers under one id, the ids number something else, and every distinct row counts.

Example:
    >>> alice = Export(Path("alice.json"), {"answers": [{"id": 1, "answer": "a"}, {"id": 2, "answer": "a"}]})
    >>> bob = Export(Path("bob.json"), {"answers": [{"id": 1, "answer": "a"}, {"id": 2, "answer": "b"}]})
    >>> len(alice.find_repeats(alice)), len(alice.find_repeats(bob))
    (2, 0)
"""

import re
import unicodedata
from collections.abc import Iterable, Mapping, Set
from dataclasses import dataclass, field
from datetime import UTC, datetime
from functools import cached_property
from pathlib import Path
from typing import Any

from bench._system.grouping import group_by
from bench.human_eval.platform_columns import Status, find_person, find_status, find_submission, find_submission_time
from bench.inputs.tables.columns import TableSchema, normalize_column_name
from bench.inputs.tables.reader import MISSING_VALUES

COLUMNS = TableSchema("judgements", ("a", "b", "answer", "id"), ("answer",))

CHOICES = ("a", "b", "tie")

PERSON = "person"
"""The cell with the name of the person who answered, whatever its column is called."""

SUBMISSION = "id of the submission"
"""The cell with the id under which a platform lists the row's submission, whatever its column is called."""

SUBMISSION_TIME = "time of the submission"
"""The cell with the time at which a form was submitted, whatever its column is called."""

CHOICE_COLUMNS = frozenset({"a", "b", "answer"})

IDENTITY_COLUMNS = frozenset({PERSON, "id", "a", "b", "a_video", "b_video"})
"""The cells that identify an answer. `bench.human_eval.video_names` adds the last two."""

QUESTION_COLUMN = re.compile(r"(question|criterion|criteria|dimension|aspect|metric)(id|no|number|name|text|type)?")
"""The normalized names of the columns that state a study's question."""

ROUND_COLUMN = re.compile(r"(round|repeat|repetition|trial|session)(id|index|no|number)?")
"""The normalized names of the columns that tell the repetitions of a question apart."""

SEPARATES_ROUNDS = "separates_rounds"
"""The stored field that lets the round and the question identify a file's answers. Without it, they are ignored."""

HAS_ALIASES = "has_aliases"
"""The stored field of a bundle's file. See `bench.human_eval.shared_answers`."""

BUNDLE = "bundle"
"""The stored field that identifies the bundle of such a file. Its aliases mean other people in other bundles."""

IMPORT_TIME = "imported_at"
"""The stored field that orders the imports, in microseconds since 1970. It may be absent."""

TAKEN_BACK = "taken_back"
"""The export field with the space-separated ids of retracted answers. It may be absent."""

ANSWER_TIME = "time"
"""The column in which the page states when an answer was given, in ISO 8601. It may be absent."""

PAGE_ID = re.compile(r"[0-9a-f]{16}")
"""The random id that the page gives an answer."""

TYPED_FIELDS = frozenset({"judge", "question", "criterion"})
"""The fields of the page and of a bundle that a person has typed. "NA" is a text like any other there."""

_WHOLE_FLOAT = re.compile(r"-?\d+\.0")

Cells = tuple[str, ...]
"""The values of a row in some columns."""

Index = dict[tuple[Cells, int], "Answer"]
"""Answers by their values in some columns, and by the number of earlier answers with the same values."""


@dataclass(frozen=True, eq=False)
class Answer:
    """One row of an export.

    Attributes:
        path: The export's file.
        number: The row's position, counted from 1.
        id: Its id, or "".
        cells: Its nonempty values as strings, which are equal in all file formats.
        fields: The row as it is stored.
    """

    path: Path
    number: int
    id: str
    cells: Mapping[str, str]
    fields: Mapping[str, Any]

    @property
    def person_name(self) -> str:
        """The person's name as the file spells it, or ""."""
        return find_person(self.cells)

    @cached_property
    def status(self) -> Status:
        """The platform's decision on this row's submission."""
        return find_status(self.cells)

    @property
    def time(self) -> float | None:
        """When the answer was given, in seconds since 1970. None if the row has no such time."""
        try:
            time = datetime.fromisoformat(self.cells.get(ANSWER_TIME, ""))
        except ValueError:  # A user's column of that name may hold something else, such as a duration.
            return None
        return time.replace(tzinfo=time.tzinfo or UTC).timestamp()

    def select(self, columns: Set[str]) -> Cells:
        """Return the values in some columns."""
        return tuple(self.cells.get(name, "") for name in sorted(columns))


@dataclass(frozen=True, eq=False)
class Export:
    """A file of answers, from the page or from another tool."""

    path: Path
    content: Mapping[str, Any]
    _indexes: dict[frozenset[str], Index] = field(default_factory=dict, init=False)

    @cached_property
    def rows(self) -> list[Answer]:
        """All rows, including skipped and repeated ones."""
        names = [name for name in self.content if QUESTION_COLUMN.fullmatch(normalize_column_name(name))]
        shared = {name: self.content.get(name) for name in ("judge", *names)}
        verbatim = TYPED_FIELDS if self.has_page_fields else frozenset()
        rows = []
        for number, fields in enumerate(self.content["answers"], start=1):
            cells = _normalize_cells({**shared, **fields}, verbatim)
            if PERSON in cells and HAS_ALIASES in self.content:
                cells[PERSON] += f" of {self.content.get(BUNDLE)}"
            rows.append(Answer(self.path, number, cells.get("id", ""), cells, fields))
        return rows

    @cached_property
    def comparisons(self) -> list[Answer]:
        """The rows without skipped answers, and without attention checks that show one video twice."""
        answered = [row for row in self.rows if row.cells.get("answer") in CHOICES]
        if self.is_from_page:  # A blind archive gives two models' identical videos the same name.
            return answered
        return [row for row in answered if "a" not in row.cells or row.cells["a"] != row.cells.get("b")]

    @cached_property
    def answers(self) -> list[Answer]:
        """The comparisons that do not repeat an earlier row."""
        columns = self.columns if self.ambiguous_ids else self.round_columns | {PERSON}
        groups = group_by(self.comparisons, lambda row: (row.id or row.number, row.select(columns)))
        return [rows[0] for rows in groups.values()]

    @cached_property
    def columns(self) -> frozenset[str]:
        """The nonempty columns."""
        return frozenset(name for row in self.comparisons for name in row.cells)

    @cached_property
    def round_columns(self) -> frozenset[str]:
        """The columns that state the submission, the round or the question."""
        names = self.columns if self.content.get(SEPARATES_ROUNDS) else ()
        return frozenset(name for name in names if name == SUBMISSION or states_round_or_question(name))

    @cached_property
    def has_statuses(self) -> bool:
        """Whether a row voids or approves a submission."""
        return any(row.status for row in self.rows)

    @cached_property
    def ids(self) -> set[str]:
        """The ids of the answers."""
        return {answer.id for answer in self.answers if answer.id}

    @cached_property
    def ambiguous_ids(self) -> list[str]:
        """The ids under which one person has different answers or pairs."""
        return _list_ambiguous_ids(self.comparisons, self.round_columns)

    @cached_property
    def is_from_page(self) -> bool:
        """Whether the page has exported the file, so that its ids identify answers in all files."""
        has_page_ids = all(PAGE_ID.fullmatch(row.id) for row in self.rows)
        return self.has_page_fields and has_page_ids and not _list_ambiguous_ids(self.rows)

    @property
    def has_page_fields(self) -> bool:
        """Whether the file has the top-level fields that the page writes."""
        return "run" in self.content or TAKEN_BACK in self.content

    @property
    def judge(self) -> str:
        """The normalized name that the file states for all of its rows, or ""."""
        return _normalize_cells({"judge": self.content.get("judge")}, TYPED_FIELDS).get(PERSON, "")

    @property
    def import_time(self) -> int:
        """The time of the latest import, or 0 if it is unknown."""
        time = self.content.get(IMPORT_TIME)
        return time if isinstance(time, int) else 0

    @property
    def is_undated_table(self) -> bool:
        """Whether the file comes from another tool, and was stored without the time of its import."""
        return not self.import_time and not self.is_from_page

    def split_field(self, name: str) -> list[str]:
        """Return the space-separated values of a top-level field."""
        return str(self.content.get(name, "")).split()

    def index_by(self, columns: Set[str]) -> Index:
        """Return the answers by their values in some columns. The keys of two files can be compared like multisets."""
        columns = frozenset(columns)
        if columns not in self._indexes:
            groups = group_by(self.answers, lambda answer: answer.select(columns))
            self._indexes[columns] = {
                (cells, position): answer for cells, group in groups.items() for position, answer in enumerate(group)
            }
        return self._indexes[columns]

    def share_columns(self, other: Export, columns: Set[str]) -> frozenset[str]:
        """Return those of some columns, and of the round and the question, that both files have."""
        return self.columns & other.columns & (self.round_columns | other.round_columns | columns)

    def match_rows(self, other: Export, columns: Set[str]) -> dict[Answer, Answer]:
        """Pair answers with those of another file that are equal in some columns, and in their round and question."""
        columns = self.share_columns(other, columns)
        own, others = self.index_by(columns), other.index_by(columns)
        return {own[key]: others[key] for key in own.keys() & others.keys()}

    def find_repeats(self, other: Export) -> dict[Answer, Answer]:
        """Return the answers that another file has too, each with that file's row. See the module's table."""
        common = self.columns & other.columns
        if self.is_from_page or other.is_from_page:
            return self.match_rows(other, {"id"}) if "id" in common else {}
        if PERSON in common and "id" in common:
            return self.match_rows(other, IDENTITY_COLUMNS)
        if PERSON in common:
            repeats = self.match_rows(other, IDENTITY_COLUMNS | {"answer"})
            if len(repeats) in (len(self.answers), len(other.answers)):
                return repeats
        elif self.ids & other.ids and not self.disagrees_with(other):
            return self.match_rows(other, IDENTITY_COLUMNS | {"answer"})
        for column in (SUBMISSION, SUBMISSION_TIME):
            if column in common and not self.disagrees_with(other, column):
                repeats = self.match_rows(other, IDENTITY_COLUMNS | {"answer", column})
                return {answer: row for answer, row in repeats.items() if column in answer.cells}
        return {}

    def disagrees_with(self, other: Export, id_column: str = "id") -> bool:
        """Return whether, under some id, each file has a row that the other lacks. A task may gain further answers."""
        columns = self.share_columns(other, IDENTITY_COLUMNS | {"answer", id_column})
        task = self.share_columns(other, {PERSON, id_column})
        own, others = self.index_by(columns), other.index_by(columns)
        own_tasks = {own[key].select(task) for key in own.keys() - others.keys() if id_column in own[key].cells}
        return any(answer.select(task) in own_tasks and key not in own for key, answer in others.items())

    def has_changed_repeats(self, other: Export) -> bool:
        """Return whether an answer that both files have differs. Without names, any column may tell people apart."""
        columns = self.columns & other.columns
        if PERSON in columns or self.is_from_page or other.is_from_page:
            columns = CHOICE_COLUMNS
        return any(own.select(columns) != row.select(columns) for own, row in self.find_repeats(other).items())


def states_round_or_question(column: str) -> bool:
    """Return whether a column is named like a round or a question."""
    name = normalize_column_name(column)
    return bool(ROUND_COLUMN.fullmatch(name) or QUESTION_COLUMN.fullmatch(name))


def _list_ambiguous_ids(rows: Iterable[Answer], round_columns: Set[str] = frozenset()) -> list[str]:
    groups = group_by((row for row in rows if row.id), lambda row: row.select({PERSON, "id", *round_columns}))
    return [group[0].id for group in groups.values() if len({row.select(CHOICE_COLUMNS) for row in group}) > 1]


def _normalize_cells(fields: Mapping[str, Any], verbatim: Set[str]) -> dict[str, str]:
    cells = {}
    for name, value in fields.items():
        is_other_spelling = name not in COLUMNS.columns and COLUMNS.match_exact(name)  # `ID` is also stored as `id`.
        text = "" if value is None else str(value)
        if _WHOLE_FLOAT.fullmatch(text):  # pandas turns integers with gaps into floats.
            text = text.removesuffix(".0")
        is_missing = not text or (text in MISSING_VALUES and name not in verbatim)
        if not is_missing and not is_other_spelling:
            cells[name] = text.lower() if name == "answer" else text
    derived = {
        PERSON: unicodedata.normalize("NFKC", find_person(cells)).strip().casefold(),
        SUBMISSION: find_submission(cells),
        SUBMISSION_TIME: find_submission_time(cells),
    }
    return cells | {name: text for name, text in derived.items() if text}
