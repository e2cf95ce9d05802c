"""Keep regression gates working when a release adds default metrics.

Every compared metric makes the Holm correction stricter. An older baseline has no scores for a newer metric, or scores
from an earlier version of it. Each of these could fail a gate that passed before the upgrade. `compare` therefore
leaves an added metric out in these cases and prints a note, unless the user asks for the metric by name.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence

from bench._system.console import join_words
from bench.analysis.results import Results
from bench.config.catalog import is_from_plugin_file
from bench.store.records import Record
from metrics.api import MetricInfo

ADDED_METRICS = ("breaks", "degradation", "stagnation", "stable_time", "cuts_made", "switch_response", "switch_jump")
"""Default metrics added since the first release of `compare`, in order of priority. Append new default metrics here."""


def is_added(metric: MetricInfo) -> bool:
    """Return whether a metric is one of `ADDED_METRICS`, and not a plugin file's metric of the same name."""
    return metric.name in ADDED_METRICS and not is_from_plugin_file(metric)


def list_versions(records: Sequence[Record], metric: str) -> list[str]:
    """Return the versions of a metric that computed the scores of these videos."""
    scores = (record.scores.get(metric) for record in records if record.status == "ok")
    return sorted({score.version for score in scores if score is not None and score.status == "ok"})


def drop_unusable(
    results: Results, metrics: Sequence[MetricInfo], requested: Collection[str]
) -> tuple[list[MetricInfo], list[str]]:
    """Drop the added metrics that were never run on some finished video, or that were run in several versions.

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
        if is_added(metric) and metric.name not in requested and (reason := _why_unusable(results, metric.name)):
            dropped.setdefault(reason, []).append(metric)
    notes = [f"{_subject(group)} left out: {reason}" for reason, group in dropped.items()]
    remaining = [metric for metric in metrics if not any(metric in group for group in dropped.values())]
    return remaining, notes


def _why_unusable(results: Results, metric: str) -> str:
    titles = {side: results.method_infos[side].title for side in results.info.methods}
    if unscored := [titles[side] for side in titles if any(metric not in r.scores for r in results.finished(side))]:
        return f"not all videos of {join_words(unscored)} have such scores. Score them again to add these."
    if len(list_versions(results.records, metric)) > 1:
        versions = [
            f"{titles[side]} has version {join_words(list_versions(results.finished(side), metric))}" for side in titles
        ]
        return (
            f"different versions of a metric cannot be compared, and {' but '.join(versions)}. Until you score the "
            "older videos again, the gate detects less."
        )
    return ""


def describe_too_few_prompts(dropped: Sequence[MetricInfo], prompts: int, needed: int) -> str:
    """Return the note for added metrics that are left out because the gate could not decide with them."""
    names = ",".join(metric.name for metric in dropped)
    return (
        f"{_subject(dropped)} left out: with more metrics, {prompts} prompts could not show any loss. That takes "
        f"at least {needed} prompts, or fewer metrics at once, as with `--metrics {names}`."
    )


def _subject(metrics: Sequence[MetricInfo]) -> str:
    return f"{join_words([metric.title for metric in metrics])} {'is' if len(metrics) == 1 else 'are'}"
