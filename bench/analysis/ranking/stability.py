"""Order the models of a table by how long their videos last."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

from bench.analysis.metric_names import HEADLINE_METRICS
from bench.analysis.ranking.flags import FlagKind
from bench.analysis.ranking.rows import BLOCKS, TableRow
from bench.analysis.results import Results
from bench.analysis.stats.intervals import NO_SUMMARY
from bench.analysis.temporal.stability import StabilityStatistics, read_model_stability
from bench.analysis.temporal.switch_scores import CUTS_MADE, RESPONSE
from metrics.api import MetricInfo
from metrics.failures.rules import find_degradation_metric


@dataclass(frozen=True)
class ModelStability(StabilityStatistics):
    """The stability of one model's videos within a table.

    Attributes:
        row: The model's row.
        moving_rivals: The titles of the models that move on prompts on which this one mostly stagnates. If there are
            any, the model neither holds up nor wins, because a video in which nothing happens rarely fails.
    """

    row: TableRow
    moving_rivals: tuple[str, ...] = ()

    @property
    def can_win(self) -> bool:
        """False if the model may last only because it does not move, or because its failures are not counted."""
        return not self.is_static and not self.moving_rivals and not self.uncounted

    @property
    def holds_up(self) -> bool:
        """True if no video fails, and not for lack of motion."""
        return not self.onsets and not self.row.broken and self.can_win

    @property
    def may_hold_up(self) -> bool:
        """True if false alarms of the detector can explain every failure."""
        return self.degrades_by_chance and len(self.degraded) == len(self.onsets) and self.can_win

    @property
    def is_static(self) -> bool:
        """True if the model is not ranked because its videos are frozen or loop."""
        return any(flag.kind is FlagKind.STATIC and flag.unranked for flag in self.row.flags)

    @property
    def has_other_detector(self) -> bool:
        """True if the model was scored with another version or other settings than the models beside it."""
        return not self.row.incomparable.isdisjoint(HEADLINE_METRICS)


def summarize_stability(results: Results, rows: Sequence[TableRow]) -> tuple[ModelStability, ...]:
    """Return the stability of every model that has such scores, the longest-lasting first within each block.

    See `_rank_key` for the order. The result is empty if degradation was not scored, because no model can then be
    said to hold up. It is also empty if the user's selection of metrics has none of `HEADLINE_METRICS`.
    """
    if not any(metric.name in HEADLINE_METRICS for metric in results.info.metrics):
        return ()
    if not any(find_degradation_metric(record.scores) for record in results.records):
        return ()
    models = []
    for row in rows:
        statistics = read_model_stability(results.finished(row.method))
        if statistics is not None:
            models.append(ModelStability(statistics.videos, row))
    rivals = [model for model in models if model.row.block == "systems" and not model.is_static]
    for index, model in enumerate(models):
        titles = tuple(rival.row.title for rival in rivals if model.stagnates_more_than(rival))
        models[index] = replace(model, moving_rivals=titles)
    return tuple(sorted(models, key=_rank_key))


def unmark_stagnant_winners(rows: Sequence[TableRow], models: Sequence[ModelStability]) -> list[TableRow]:
    """Return the rows without any mark in those of `HEADLINE_METRICS` whose best model stagnates where others move."""
    unmarked = set()
    for model in models:
        if model.moving_rivals:
            unmarked |= {name for name in HEADLINE_METRICS if model.row.marks.get(name) == "best"}
    result = []
    for row in rows:
        marks = {name: mark for name, mark in row.marks.items() if name not in unmarked}
        result.append(replace(row, marks=marks, tied=row.tied - unmarked, beaten=row.beaten - unmarked))
    return result


def is_comparable(row: TableRow) -> bool:
    """Return whether a model may be compared with the other models on the time to failure."""
    return not row.is_incomparable and row.incomparable.isdisjoint(HEADLINE_METRICS)


def _rank_key(model: ModelStability) -> tuple[float, ...]:
    """Sort by time to failure. Ties go to the model that moves, that follows prompt switches, and that degrades less.

    Models that never fail come first however short their videos are, because their time to failure is only a lower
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
        bool(model.moving_rivals),
        -_mean_or_zero(row, CUTS_MADE),
        -_mean_or_zero(row, RESPONSE),
        model.mean_severity,
    )


def _mean_or_zero(row: TableRow, column: MetricInfo) -> float:
    return row.scores.get(column.name, NO_SUMMARY).mean or 0.0
