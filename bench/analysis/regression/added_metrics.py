"""Keep regression gates working when a release adds default metrics.

Every compared metric makes the Holm correction stricter, and an older baseline has no scores for a newer metric. Either
could fail a gate that passed before the upgrade. `compare` therefore leaves an added metric out in these two cases and
prints a note, unless the user asks for the metric by name.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence

from bench._system.console import join_words
from bench.analysis.results import Results
from metrics.api import MetricInfo

ADDED_METRICS = ("breaks", "degradation", "stagnation", "stable_time")
"""Default metrics added since the first release of `compare`, in order of priority. Append new default metrics here."""


def is_added(metric: MetricInfo) -> bool:
    """Return whether a metric is one of `ADDED_METRICS`, and not a plugin file's metric of the same name."""
    is_from_plugin_file = "+" in metric.version  # the catalog appends the hash of the file
    return metric.name in ADDED_METRICS and not is_from_plugin_file


def drop_unscored(
    results: Results, metrics: Sequence[MetricInfo], requested: Collection[str]
) -> tuple[list[MetricInfo], list[str]]:
    """Drop the added metrics that were never run on some finished video.

    A metric that was run and failed is kept, so that it fails the gate like any other metric.

    Args:
        results: Both versions.
        metrics: The metrics selected for the comparison.
        requested: Names of the metrics that the user asked for. These are never dropped.

    Returns:
        The remaining metrics, and notes that name the dropped ones.
    """
    dropped: dict[str, list[MetricInfo]] = {}
    for metric in metrics:
        if not is_added(metric) or metric.name in requested:
            continue
        unscored_sides = [
            results.method_infos[side].title
            for side in results.info.methods
            if any(metric.name not in record.scores for record in results.finished(side))
        ]
        if unscored_sides:
            dropped.setdefault(join_words(unscored_sides), []).append(metric)
    notes = [
        f"{_subject(group)} left out: not all videos of {where} have such scores. Score them again to add these."
        for where, group in dropped.items()
    ]
    remaining = [metric for metric in metrics if not any(metric in group for group in dropped.values())]
    return remaining, notes


def describe_too_few_prompts(dropped: Sequence[MetricInfo], prompts: int, needed: int) -> str:
    """Return the note for added metrics that are left out because the gate could not decide with them."""
    names = ",".join(metric.name for metric in dropped)
    return (
        f"{_subject(dropped)} left out: with more metrics, {prompts} prompts could not show any loss. Use {needed} "
        f"prompts, or compare fewer metrics at once with `--metrics {names}`."
    )


def _subject(metrics: Sequence[MetricInfo]) -> str:
    return f"{join_words([metric.title for metric in metrics])} {'is' if len(metrics) == 1 else 'are'}"
