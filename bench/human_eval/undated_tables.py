"""Count the stored tables of pairwise judgements that have no import time.

Their order is unknown, so two of them that differ in a shared answer both count.
"""

import re
from collections.abc import Hashable, Sequence, Set
from typing import Protocol, Self

STATUS_COLUMN = re.compile("export|status|updated|modified|approv|reject", re.IGNORECASE)
"""The columns that are ignored, because a tool may change them between two exports of the same answer."""


class Row(Protocol):
    """The part of an `Answer` that these rules need."""

    @property
    def id(self) -> str: ...

    def select(self, columns: Set[str]) -> Hashable: ...


class Table(Protocol):
    """The part of an `Export` that these rules need. Its module imports this one."""

    @property
    def is_undated_table(self) -> bool: ...

    @property
    def columns(self) -> frozenset[str]: ...

    @property
    def comparisons(self) -> Sequence[Row]: ...

    def has_changed_repeats(self, other: Self) -> bool: ...


def are_unordered_versions[TableType: Table](first: TableType, second: TableType) -> bool:
    """Return whether two tables differ in a shared answer, and neither is known to be newer. Both then count."""
    are_undated = first.is_undated_table and second.is_undated_table
    return are_undated and first.has_changed_repeats(second) and _have_separate_ids(first, second)


def _have_separate_ids(first: Table, second: Table) -> bool:
    """Return whether two tables use their ids independently: under some id, each has a row that the other lacks."""
    columns = {name for name in first.columns & second.columns if not STATUS_COLUMN.search(name)}

    def find_unmatched_ids(table: Table, other: Table) -> set[str]:
        known = {row.select(columns) for row in other.comparisons}
        return {row.id for row in table.comparisons if row.id and row.select(columns) not in known}

    return bool(find_unmatched_ids(first, second) & find_unmatched_ids(second, first))
