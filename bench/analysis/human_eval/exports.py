"""Decide which rows of the imported files are the same answer, so that each person's answer counts once.

The page gives each answer a random id. In a table from another tool, `id` may also number the rows or the tasks:

| Rows, as id:answer | Meaning | Answers |
|---|---|---|
| `1:a 1:a` | A repeated row | 1 |
| `1:a 1:b` | The ids number tasks, so every distinct row counts | 2 |
| `1:a` and, in another file, `1:a 2:b` | The files agree, so one continues the other | 2 |
| `1:a 2:a` and, in another file, `1:a 2:b` | The files disagree, so each has its own ids | 4 |

Example:
    >>> alice = Export(Path("alice.json"), {"answers": [{"id": 1, "answer": "a"}, {"id": 2, "answer": "a"}]})
    >>> bob = Export(Path("bob.json"), {"answers": [{"id": 1, "answer": "a"}, {"id": 2, "answer": "b"}]})
    >>> len(list_counted_answers([alice, alice])), len(list_counted_answers([alice, bob]))
    (2, 4)
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence, Set
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

from bench._system.containers import group_by
from bench.inputs.tables.columns import TableSchema
from bench.inputs.tables.reader import MISSING_VALUES

COLUMNS = TableSchema("judgements", ("a", "b", "answer", "id"), ("answer",))

CHOICE_COLUMNS = frozenset({"a", "b", "answer"})

PERSON_COLUMN = re.compile("judge|rater|annotator|reviewer|worker|participant|person|user|^name$", re.IGNORECASE)

CHANGING_COLUMN = re.compile("export|status|updated|modified|approv|reject", re.IGNORECASE)
"""The columns that a tool may change between two exports of the same answer."""

TAKEN_BACK = "taken_back"
"""The export field with the space-separated ids of retracted answers. Absent in earlier releases."""

PAGE_ID = re.compile(r"[0-9a-f]{16}")
"""The random id that the page gives an answer."""

Cells = frozenset[tuple[str, str]]
"""Some column names of a row, with their values."""


@dataclass(frozen=True, eq=False)
class Answer:
    """One row of an export.

    Attributes:
        path: The export's file.
        number: The row's position, counted from 1.
        id: Its id, or "".
        cells: Its other nonempty values as strings, which are equal in all file formats.
        fields: The row as it is stored.
    """

    path: Path
    number: int
    id: str
    cells: Mapping[str, str]
    fields: Mapping[str, Any]

    def select(self, columns: Set[str]) -> Cells:
        """Return the cells in some columns."""
        return frozenset((name, value) for name, value in self.cells.items() if name in columns)


@dataclass(frozen=True, eq=False)
class Export:
    """A file of answers, from the page or from another tool."""

    path: Path
    content: Mapping[str, Any]

    @cached_property
    def answers(self) -> list[Answer]:
        """All rows, including repeated ones."""
        answers = []
        for number, fields in enumerate(self.content["answers"], start=1):
            cells = _normalize_cells({"judge": self.content.get("judge"), **fields})
            answer_id = cells.pop("id", "")
            answers.append(Answer(self.path, number, answer_id, cells, fields))
        return answers

    @cached_property
    def columns(self) -> set[str]:
        """The nonempty columns other than `id`."""
        return {name for answer in self.answers for name in answer.cells}

    @cached_property
    def by_id(self) -> Mapping[str, Sequence[Answer]]:
        """The rows that have an id."""
        return group_by((answer for answer in self.answers if answer.id), lambda answer: answer.id)

    @cached_property
    def ambiguous_ids(self) -> list[str]:
        """The ids that have different answers or pairs. One of them proves that `id` does not identify answers."""
        return [name for name, rows in self.by_id.items() if len(_count_rows(rows, CHOICE_COLUMNS)) > 1]

    @cached_property
    def is_from_page(self) -> bool:
        """Whether the page has exported the file, so that its ids identify answers in all files."""
        has_page_fields = "run" in self.content or TAKEN_BACK in self.content
        has_page_ids = all(PAGE_ID.fullmatch(answer.id) for answer in self.answers)
        return has_page_fields and has_page_ids and not self.ambiguous_ids

    @cached_property
    def distinct_answers(self) -> list[Answer]:
        """The rows that do not repeat an earlier row. Equal rows without an id are answers of several people."""
        columns = self.columns if self.ambiguous_ids else set()
        groups = group_by(self.answers, lambda answer: (answer.id or answer.number, answer.select(columns)))
        return [rows[0] for rows in groups.values()]

    def split_field(self, name: str) -> list[str]:
        """Return the space-separated values of a top-level field."""
        return str(self.content.get(name, "")).split()

    def find_shared_ids(self, other: Export) -> set[str]:
        """Return the ids that occur in both files."""
        return self.by_id.keys() & other.by_id.keys()

    def disagrees_on(self, answer_id: str, other: Export) -> bool:
        """Return whether each file has a row with this id that the other lacks. A task may gain further answers."""
        columns = CHOICE_COLUMNS if self.is_from_page or other.is_from_page else self._find_compared_columns(other)
        own = {answer.select(columns) for answer in self.by_id[answer_id]}
        others = {answer.select(columns) for answer in other.by_id[answer_id]}
        return not (own <= others or others <= own)

    def find_repeats(self, other: Export) -> set[Answer]:
        """Return the rows whose answers another file has too."""
        shared_ids = self.find_shared_ids(other)
        has_global_ids = self.is_from_page or other.is_from_page
        if not has_global_ids and any(self.disagrees_on(answer_id, other) for answer_id in shared_ids):
            return set()
        columns = self._find_compared_columns(other) if self.ambiguous_ids else set()
        repeats: set[Answer] = set()
        for answer_id in shared_ids:
            known = _count_rows(other.by_id[answer_id], columns)
            repeats.update(answer for answer in self.by_id[answer_id] if answer.select(columns) in known)
        return repeats

    def may_be_version_of(self, other: Export) -> bool:
        """Return whether editing or renumbering can explain the difference between two files."""
        if self.find_shared_ids(other):
            return True
        if self.is_from_page or other.is_from_page:  # All judges download their answers under the same name.
            return False
        columns = self._find_compared_columns(other)
        own, others = _count_rows(self.answers, columns), _count_rows(other.answers, columns)
        if self.by_id and other.by_id:
            return own == others
        if own <= others or others <= own:
            return True
        # Without ids, only a name tells a corrected answer from another person's answer on the same pair.
        has_names = any(map(PERSON_COLUMN.search, columns))
        columns -= {"answer"}
        return has_names and bool(_count_rows(self.answers, columns) & _count_rows(other.answers, columns))

    def _find_compared_columns(self, other: Export) -> set[str]:
        return {name for name in self.columns & other.columns if not CHANGING_COLUMN.search(name)}


def list_counted_answers(exports: Sequence[Export]) -> list[Answer]:
    """Return each answer once, without the retracted ones. A table takes priority over the page's export."""
    taken_back = list_taken_back(exports)
    ordered = sorted(exports, key=lambda export: (export.is_from_page, -len(export.distinct_answers)))
    counted = []
    for position, export in enumerate(ordered):
        repeats = {answer for earlier in ordered[:position] for answer in export.find_repeats(earlier)}
        counted += [answer for answer in export.distinct_answers if answer not in repeats]
    return [answer for answer in counted if answer.id not in taken_back]


def list_taken_back(exports: Iterable[Export]) -> set[str]:
    """Return the ids of the answers that a judge has undone on the page."""
    return {answer_id for export in exports for answer_id in export.split_field(TAKEN_BACK)}


def _count_rows(answers: Iterable[Answer], columns: Set[str]) -> Counter[Cells]:
    return Counter(answer.select(columns) for answer in answers)


def _normalize_cells(fields: Mapping[str, Any]) -> dict[str, str]:
    cells = {}
    for name, value in fields.items():
        is_other_spelling = name not in COLUMNS.columns and COLUMNS.match_exact(name)  # `ID` is also stored as `id`.
        text = "" if value is None else str(value).removesuffix(".0")  # pandas turns integers with gaps into floats.
        if text not in MISSING_VALUES and not is_other_spelling:
            cells[name] = text.lower() if name == "answer" else text
    return cells
