"""A protocol's table as data: the published results, and the measured models with their totals."""

import math
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace

from bench._system.console import count_noun
from bench.config.protocol import Column, Protocol
from bench.report_content.sections.protocol_results.ranking import ProtocolRanking
from bench.report_content.sections.protocol_results.values import (
    Direction,
    ModelValues,
)
from bench.report_content.sections.protocol_results.video_counts import VideoCount
from bench.report_content.sentences.notes import Note

MEASURED = "measured"
"""The `source` of models that were measured in this run."""


@dataclass(frozen=True)
class ProtocolRow:
    """One model in a protocol's table.

    Attributes:
        title: The model's name.
        values: Its values by column.
        missing: For each total without a value, the columns that it lacks.
        imported: The columns that were imported instead of measured.
        source: The publication of the values, or `MEASURED`.
        count: The number of videos behind the row, and the number that it should have.
        method: The name of a measured model.
        columns: The values of a measured model's videos, in each column that is not a total.
    """

    title: str
    values: Mapping[str, float]
    missing: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    imported: tuple[str, ...] = ()
    source: str = MEASURED
    count: VideoCount = field(default_factory=lambda: VideoCount(0, 0))
    method: str = ""
    columns: ModelValues = field(default_factory=dict, repr=False)

    @property
    def is_wholly_imported(self) -> bool:
        """True if the model has imported columns, and no measured one."""
        return bool(self.imported) and len(self.imported) == len(self.columns)


@dataclass(frozen=True)
class ProtocolTable:
    """A published table, extended with the measured models.

    Attributes:
        protocol: The protocol that defines the table.
        columns: The columns in which at least one model has a value.
        better: "lower", "higher" or "neither" for each column whose direction is known.
        rows: The measured models.
        deviations: How the measurements deviate from the protocol. They are comparable only if there are none.
        ranking: The marks of the measured models, and the tests of the totals. None for StreamingT2V's Table 1, which
            the report ranks by itself.
        has_chosen_columns: Whether the user chose the columns.
        has_videos: False if only result files were read.
        further_metrics: The metrics that the user chose, but that none of `columns` shows.
    """

    protocol: Protocol
    columns: Mapping[str, Column]
    better: Mapping[str, Direction]
    rows: tuple[ProtocolRow, ...]
    deviations: tuple[str, ...]
    ranking: ProtocolRanking | None = None
    has_chosen_columns: bool = False
    has_videos: bool = True
    further_metrics: tuple[str, ...] = ()

    @property
    def caveats(self) -> tuple[Note, ...]:
        """A warning if the measured models deviate from the protocol. A caption omits the settings' identifiers."""
        if not self.deviations:
            return ()
        first, *others = self.deviations
        suffix = f", and {count_noun(len(others), 'more difference')}" if others else ""
        verdict = (
            "Not comparable with the published results of" if self.protocol.published else "Differs from the protocol"
        )
        subject = f"{verdict} {self.protocol.title}"
        caption = f"{subject} ({count_noun(len(self.deviations), 'deviation')})."
        return (Note(f"{subject}: {first}{suffix}.", is_warning=True, caption=caption),)

    @property
    def lines(self) -> list[ProtocolRow]:
        """The published models, followed by the measured ones."""
        published = []
        for table in self.protocol.published:
            for title, values in table.rows.items():
                published.append(ProtocolRow(title, values, source=table.source))
        return [*published, *self.rows]


def sort_by_column(table: ProtocolTable, column: str) -> ProtocolTable:
    """Return a table with the best value of a column first. Models without a value come last."""
    sign = 1 if table.better.get(column) == "lower" else -1
    rows = sorted(table.rows, key=lambda row: sign * row.values[column] if column in row.values else math.inf)
    return replace(table, rows=tuple(rows))


def keep_named_totals(table: ProtocolTable, names: Collection[str]) -> ProtocolTable:
    """Return a table that adds only these totals to the data files."""
    if table.ranking is None:
        return table
    named = tuple(total for total in table.ranking.data_columns if total.name in names)
    return replace(table, ranking=replace(table.ranking, data_columns=named))
