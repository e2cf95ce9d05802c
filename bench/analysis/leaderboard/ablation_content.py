"""The content of an ablation table, which `ablation` builds."""

from collections.abc import Mapping
from dataclasses import dataclass, field

import pandas as pd

from bench.analysis.ranking.rows import TableRow
from bench.analysis.stats.joint_test import PairedScores
from metrics.api import MetricInfo


@dataclass(frozen=True)
class AblationColumn:
    """A metric, or a column of a protocol.

    Attributes:
        info: Its description.
        rows: The rows that have its means, by method.
        scores: The scores of each model that can be tested against the baseline, by method.
        scale: The factor that converts a tested difference to the unit of the means.
        is_from_protocol: Whether it is a column of the report's protocol.
        is_total: Whether it is a protocol's total.
    """

    info: MetricInfo
    rows: Mapping[str, TableRow]
    scores: Mapping[str, PairedScores] = field(repr=False)
    scale: float = 1.0
    is_from_protocol: bool = False
    is_total: bool = False


@dataclass(frozen=True, eq=False)
class Ablation:
    """A baseline, the other models, and their paired tests, in which `second` is always the baseline."""

    baseline: TableRow
    variants: tuple[TableRow, ...]
    columns: tuple[AblationColumn, ...]
    comparisons: pd.DataFrame
