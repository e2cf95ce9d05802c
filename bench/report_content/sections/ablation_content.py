"""The content of an ablation table, which `ablation` builds."""

from collections.abc import Mapping
from dataclasses import dataclass, field

import pandas as pd

from bench.analysis.ranking.rows import TableRow
from bench.analysis.stats.intervals import Array
from bench.analysis.stats.joint_test import PairedScores
from metrics.api import MetricInfo


@dataclass(frozen=True)
class AblationColumn:
    """A metric, or a column of a protocol.

    Attributes:
        info: Its description.
        rows: The rows that have its means, by method.
        scores: The scores of each model that can be tested against the baseline, by method.
        values: Each model's scores on all its videos, in the same arrangement, if they are known.
        scale: The factor that converts a tested difference to the unit of the means.
        is_from_protocol: Whether it is a column of the report's protocol.
        is_total: Whether it is a protocol's total.
    """

    info: MetricInfo
    rows: Mapping[str, TableRow]
    scores: Mapping[str, PairedScores] = field(repr=False)
    values: Mapping[str, Array] = field(default_factory=dict, repr=False)
    scale: float = 1.0
    is_from_protocol: bool = False
    is_total: bool = False


@dataclass(frozen=True)
class AblationBlock:
    """The baseline and the variants that are tested on the same videos, or else the rows without a test.

    Attributes:
        rows: These rows, starting with the baseline.
        means: The rows that have their means on these videos, by column and method.
        num_videos: The number of these videos. It is 0 without a test, and each mean then covers all its videos.
        num_prompts: The number of their prompts.
    """

    rows: tuple[TableRow, ...]
    means: Mapping[str, Mapping[str, TableRow]]
    num_videos: int
    num_prompts: int


@dataclass(frozen=True, eq=False)
class AblationGroup:
    """A baseline and the models that are tested against it. All groups of an ablation have the same columns."""

    baseline: TableRow
    variants: tuple[TableRow, ...]
    columns: tuple[AblationColumn, ...]
    blocks: tuple[AblationBlock, ...]


@dataclass(frozen=True, eq=False)
class Ablation:
    """A group for each baseline, and the paired tests of all groups, in which `second` is always a baseline."""

    groups: tuple[AblationGroup, ...]
    comparisons: pd.DataFrame

    @property
    def metrics(self) -> list[MetricInfo]:
        """The description of each column."""
        return [column.info for column in self.groups[0].columns]
