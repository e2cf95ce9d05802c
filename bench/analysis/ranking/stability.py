"""Order the models of a table by how long their videos last."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from bench.analysis.ranking.flags import FlagKind
from bench.analysis.ranking.rows import BLOCKS, TableRow
from bench.analysis.results import Results
from bench.analysis.stats.intervals import NO_SUMMARY
from bench.analysis.temporal.stability import StabilityStatistics, read_model_stability
from bench.analysis.temporal.switch_scores import CUTS_MADE, RESPONSE
from metrics.api import MetricInfo
from metrics.stability import ONSET_METRICS


@dataclass(frozen=True)
class ModelStability(StabilityStatistics):
    """The stability of one model's videos, together with the model's row in the table."""

    row: TableRow

    @property
    def is_static(self) -> bool:
        """True if the model is not ranked because its videos are frozen or loop."""
        return any(flag.kind is FlagKind.STATIC and flag.unranked for flag in self.row.flags)

    @property
    def has_other_detector(self) -> bool:
        """True if the model was scored with another version or other settings than the models beside it."""
        return not self.row.incomparable.isdisjoint(ONSET_METRICS)


def summarize_stability(results: Results, rows: Sequence[TableRow]) -> tuple[ModelStability, ...]:
    """Return the stability of every model that has such scores, the longest-lasting first within each block.

    See `_rank_key` for the order. The result is empty if the user's selection of metrics has none of `ONSET_METRICS`.
    """
    if not any(metric.name in ONSET_METRICS for metric in results.info.metrics):
        return ()
    models = []
    for row in rows:
        statistics = read_model_stability(results.finished(row.method))
        if statistics is not None:
            models.append(ModelStability(statistics.videos, row))
    return tuple(sorted(models, key=_rank_key))


def is_comparable(row: TableRow) -> bool:
    """Return whether a model's stable time may be compared with the other models' stable times."""
    return not row.is_incomparable and row.incomparable.isdisjoint(ONSET_METRICS)


def _rank_key(model: ModelStability) -> tuple[float, ...]:
    """Sort by stable time, and break ties by how well a model follows prompt switches, and then by degradation.

    Models that never degrade come first however short their videos are, because their stable time is only a lower
    bound. Within each of the two groups, comparable models precede the others. Models that were scored with another
    detector come after both groups, and frozen and looping models come last.
    """
    row = model.row
    is_ranked = row.ranked and is_comparable(row)
    return (
        BLOCKS.index(row.block),
        model.is_static,  # False sorts first.
        model.has_other_detector,
        bool(model.onsets),
        not is_ranked,
        -round(model.restricted_mean.seconds, 6),
        -_mean_or_zero(row, CUTS_MADE),
        -_mean_or_zero(row, RESPONSE),
        model.mean_severity,
    )


def _mean_or_zero(row: TableRow, column: MetricInfo) -> float:
    return row.scores.get(column.name, NO_SUMMARY).mean or 0.0
