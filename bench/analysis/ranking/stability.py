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
    return tuple(sorted(filter(None, (_read_model(row, results) for row in rows)), key=_rank_key))


def _read_model(row: TableRow, results: Results) -> ModelStability | None:
    statistics = read_model_stability(results.finished(row.method))
    return None if statistics is None else ModelStability(statistics.videos, row)


def is_comparable(row: TableRow) -> bool:
    """Return whether a model's stable time may be compared with that of the other models."""
    return not row.is_incomparable and row.incomparable.isdisjoint(ONSET_METRICS)


def _rank_key(model: ModelStability) -> tuple[float, ...]:
    """Sort by stable time, and break ties by how well a model follows prompt switches, and then by degradation.

    Models that never degrade come first however short their videos are, because their stable time is only a lower
    bound. Within each of the two groups, comparable models precede the others. Models that were scored with another
    detector come after both groups, and frozen and looping models come last.
    """
    row = model.row
    is_ranked = row.ranked and is_comparable(row)
    group = BLOCKS.index(row.block), model.is_static, model.has_other_detector, bool(model.onsets), not is_ranked
    obedience = (row.scores.get(column.name, NO_SUMMARY).mean or 0.0 for column in (CUTS_MADE, RESPONSE))
    return *group, -round(model.restricted_mean.seconds, 6), *(-mean for mean in obedience), model.mean_severity
