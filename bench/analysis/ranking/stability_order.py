"""Order the models of a table by how long their videos last."""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import IntEnum, auto

from bench.analysis.broken import read_table_stability
from bench.analysis.exclusions import DOUBTFUL_STABILITY, OTHER_FORMATS, STATIC_ROWS, Cause
from bench.analysis.metric_names import HEADLINE_METRICS
from bench.analysis.ranking.rows import BLOCKS, TableRow
from bench.analysis.results import Results
from bench.analysis.stats.intervals import NO_SUMMARY
from bench.analysis.temporal.survival_times import StabilityStatistics
from bench.analysis.temporal.switch_scores import CUTS_MADE, RESPONSE

STATIC_CAUSES = frozenset({"freeze", "moving_still", "loop", "reversal"})
"""The kinds of failure after which a video shows nothing new."""


@dataclass(frozen=True)
class ModelStability(StabilityStatistics):
    """The stability of one model's videos within a table.

    Attributes:
        row: The model's row.
    """

    row: TableRow

    @property
    def holds_up(self) -> bool:
        """True if no video fails, and not for lack of motion or of a check."""
        return not self.onsets and not self.row.broken and not self.row.is_excluded_for(*DOUBTFUL_STABILITY)

    @property
    def has_other_detector(self) -> bool:
        """True if the model was scored with another version or other settings than the models beside it."""
        exclusions = [own for own in self.row.exclusions if own.cause in (Cause.OTHER_SETTINGS, *OTHER_FORMATS)]
        return any(exclusion.covers(metric) for exclusion in exclusions for metric in HEADLINE_METRICS)


def summarize_stability(results: Results, rows: Sequence[TableRow]) -> tuple[ModelStability, ...]:
    """Return the stability of every model whose videos were checked for failures, the best first within each block."""
    models = []
    by_method = read_table_stability(results.records, results.exclusions)
    for row in rows:
        if statistics := by_method.get(row.method):
            models.append(ModelStability(statistics.videos, row, stand_ins=statistics.stand_ins))

    # Each sort keeps the order of the previous one among equal models, so the most important criterion comes last.
    models.sort(key=_break_tie)
    models.sort(key=lambda model: round(model.restricted_mean.seconds, 6), reverse=True)
    models.sort(key=lambda model: (BLOCKS.index(model.row.block), _classify(model)))
    return tuple(models)


class _Standing(IntEnum):
    """The groups of models within a block, from top to bottom. The time to failure orders each group."""

    NEVER_FAILS = auto()  # However short the videos are, because their time to failure is only a lower bound.
    FAILS = auto()
    FAILS_AND_UNRANKED = auto()
    OTHER_DETECTOR = auto()
    STATIC = auto()


def _classify(model: ModelStability) -> _Standing:
    if model.row.is_excluded_for(*STATIC_ROWS):
        return _Standing.STATIC
    if model.has_other_detector:
        return _Standing.OTHER_DETECTOR
    if not model.onsets:
        return _Standing.NEVER_FAILS
    return _Standing.FAILS if model.row.ranked else _Standing.FAILS_AND_UNRANKED


def _break_tie(model: ModelStability) -> tuple[bool, bool, float, float, float]:
    """Order models that last equally long: first the one that is ranked, moves, follows switches, degrades least."""
    stagnates = model.row.is_excluded_for(Cause.STAGNANT)
    requested_cuts = model.row.scores.get(CUTS_MADE.name, NO_SUMMARY).mean or 0.0
    switch_response = model.row.scores.get(RESPONSE.name, NO_SUMMARY).mean or 0.0
    return not model.row.ranked, stagnates, -requested_cuts, -switch_response, model.mean_severity
