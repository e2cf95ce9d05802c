"""The input and the output of a rule in `bench.analysis.exclusion_rules.rules`."""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import NamedTuple

from bench._system.grouping import group_by
from bench.analysis.exclusions import Exclusion, Level, find_excluded
from bench.analysis.records.sources import Sources
from bench.analysis.temporal.windows import READINGS, column_name
from bench.config.catalog import REFERENCE_GROUPS
from bench.store.records import Record
from generators.api import MethodInfo
from metrics.api import MetricInfo


class Match(NamedTuple):
    """The models to which a rule applies. The fields are those of `Exclusion`."""

    methods: Iterable[str]
    reason: str
    columns: Iterable[str] | None = None
    advice: Sequence[str] = ()
    label: str = ""
    rivals: Iterable[str] = ()


class ProtocolEntry(NamedTuple):
    """The origin of one model's values in a protocol's table. The collections name columns of that table.

    Attributes:
        is_ranked: Whether the row is ranked.
        hardware: The hardware that generated its videos.
        measured_speeds: The speeds that were measured, and not imported.
        partly_replaced: The columns whose result files cover two folders of videos.
        incomplete: The columns that lack a part of the score which other models have.
    """

    is_ranked: bool
    hardware: object
    measured_speeds: Collection[str]
    partly_replaced: Collection[str]
    incomplete: Collection[str]


@dataclass(frozen=True, eq=False)
class Contest:
    """The videos that are compared, and the exclusions that the earlier rules have found.

    Attributes:
        records: The videos as in `Results.records`, on their common duration.
        sources: The runs behind them, or None if only the records are known.
        method_infos: The descriptions of the methods that are known.
        pending: The number of each model's planned videos that have not been attempted yet.
        protocol_entries: Each model's entry in a protocol's table, if that table is being ranked.
        exclusions: Filled by `find_exclusions`.
    """

    records: Sequence[Record]
    sources: Sources | None = None
    method_infos: Mapping[str, MethodInfo] = field(default_factory=dict)
    pending: Mapping[str, int] = field(default_factory=dict)
    protocol_entries: Mapping[str, ProtocolEntry] = field(default_factory=dict)
    exclusions: list[Exclusion] = field(default_factory=list, init=False)

    @cached_property
    def by_method(self) -> dict[str, list[Record]]:
        """The records of each model."""
        return group_by(self.records, lambda record: record.method)

    @cached_property
    def finished(self) -> dict[str, list[Record]]:
        """The finished videos of each model that has any."""
        return group_by((record for record in self.records if record.status == "ok"), lambda record: record.method)

    @cached_property
    def model_videos(self) -> list[Record]:
        """The finished videos without those of trivial baselines and the ground truth."""
        return [record for record in self.records if record.status == "ok" and self.is_model(record.method)]

    @property
    def metrics(self) -> Sequence[MetricInfo]:
        """The descriptions of the metrics."""
        return self.sources.info.metrics if self.sources else ()

    @cached_property
    def metric_names(self) -> list[str]:
        """The metrics of the run and of all scores."""
        scored = (name for record in self.records for name in record.scores)
        return list(dict.fromkeys([*(metric.name for metric in self.metrics), *scored]))

    def is_model(self, method: str) -> bool:
        """Return False for a trivial baseline and for the ground truth."""
        return method not in self.method_infos or self.method_infos[method].group not in REFERENCE_GROUPS

    def list_compared(self) -> list[Record]:
        """Return the records without the rows that an earlier rule does not compare."""
        uncompared = find_excluded(self.exclusions, Level.NOT_COMPARED)
        return [record for record in self.records if record.method not in uncompared]

    def find_minority(self, find: Callable[[Sequence[Record]], frozenset[str]]) -> frozenset[str]:
        """Return the models that differ from the majority. A row that is not compared has no vote on the others."""
        uncompared = find_excluded(self.exclusions, Level.NOT_COMPARED)
        if not uncompared:
            return find(self.records)
        return find(self.list_compared()) | (find(self.records) & uncompared)


def list_columns(metrics: Iterable[str]) -> list[str]:
    """Return the names of all columns that can show these metrics: their scores, their drifts and so on."""
    return [column_name(metric, reading) for metric in metrics for reading in READINGS]
