"""Say what a favored model lacks. Slow, washed-out and blurry videos rarely fail, and score well on many metrics."""

from __future__ import annotations

from collections.abc import Sequence

import pandas as pd

from bench._system.console import join_words
from bench.analysis.ranking.marks import list_wins
from bench.analysis.ranking.rows import TableRow
from bench.analysis.ranking.stability import ModelStability
from bench.analysis.results import Results
from bench.analysis.temporal.paired_qualities import describe_losses
from metrics.api import MetricInfo


def describe_losses_of_leaders(results: Results, models: Sequence[ModelStability]) -> list[str]:
    """Return a sentence for each model that holds up or comes first, but that lacks motion, contrast or sharpness."""
    models = [model for model in models if model.row.block == "systems" and not model.is_static]
    sentences = []
    for model in models:
        if model is models[0] or model.holds_up or model.may_hold_up:
            rivals = [other.row for other in models if other is not model]
            sentences += _describe_first_loss(results, model.row, rivals)
    return sentences


def describe_losses_of_winners(
    results: Results, rows: Sequence[TableRow], columns: Sequence[MetricInfo], comparisons: pd.DataFrame
) -> list[str]:
    """Return a sentence for each model that has less motion, contrast or sharpness than a model that it beats."""
    beaten: dict[str, set[str]] = {row.method: set() for row in rows}
    for column in columns:
        for winner, losers in list_wins(column, comparisons[comparisons["metric"] == column.name]).items():
            beaten[winner].update(losers)
    sentences = []
    for row in rows:
        rivals = [other for other in rows if other.method in beaten[row.method]]
        sentences += _describe_first_loss(results, row, rivals)
    return sentences


def _describe_first_loss(results: Results, row: TableRow, rivals: Sequence[TableRow]) -> list[str]:
    for rival in rivals:
        losses = describe_losses(results.finished(row.method), results.finished(rival.method))
        if losses:
            return [f"{row.title} has {join_words(losses)} than {rival.title}."]
    return []
