"""Keep default metrics that nobody requested from failing a regression gate.

An older baseline has no scores for a newer metric, or scores from an earlier version of it. Either could fail a gate
that passed before the upgrade. `compare` therefore leaves an added metric out in these cases and prints a note, unless
the user asks for the metric by name. The same goes for a default metric whose weights neither version had.
"""

from collections.abc import Collection, Sequence

from bench._system.console import join_words, pluralize
from bench.analysis.records.comparison_scores import list_versions
from bench.analysis.results import Results
from bench.analysis.titles import display_title
from bench.config.profile import DEFAULT_PROFILE, load_profile
from metrics.api import MetricInfo
from metrics.cards import metrics_with_trait

ADDED_METRICS = (
    *metrics_with_trait("added_default"),
    "time_to_failure",
    "breaks",
    "cuts_made",
    "switch_response",
    "switch_jump",
)
"""Default metrics added since the first release of `compare`. Derived columns have no card, and are listed here."""


def is_added(metric: MetricInfo) -> bool:
    """Return whether a metric is one of `ADDED_METRICS`, and not a plugin of the same name."""
    return metric.name in ADDED_METRICS and metric.is_built_in


def drop_unusable(
    results: Results, metrics: Sequence[MetricInfo], requested: Collection[str]
) -> tuple[list[MetricInfo], list[str]]:
    """Drop the added metrics that were never run on some finished video, or that were run in several versions.

    Also drop the default metrics that both versions skipped for lack of weights. A metric that was run and failed is
    kept, so that it fails the gate like any other metric.

    Args:
        results: Both versions.
        metrics: The metrics selected for the comparison.
        requested: Names of the metrics that the user asked for. These are never dropped.

    Returns:
        The remaining metrics, and notes that name the dropped ones.
    """
    remaining = []
    dropped_titles: dict[str, list[str]] = {}
    for metric in metrics:
        reason = "" if metric.name in requested else _why_unusable(results, metric)
        if reason:
            dropped_titles.setdefault(reason, []).append(display_title(metric))
        else:
            remaining.append(metric)
    notes = [
        f"{join_words(titles)} {pluralize(len(titles), 'is', 'are')} left out: {reason}"
        for reason, titles in dropped_titles.items()
    ]
    return remaining, notes


def _why_unusable(results: Results, metric: MetricInfo) -> str:
    if is_added(metric):
        return _why_outdated(results, metric.name)
    if _is_always_skipped(results, metric.name) and _was_scored_by_default(results, metric):
        return "the weights were missing for both versions. `python -m bench doctor` shows how to get them."
    return ""


def _is_always_skipped(results: Results, metric: str) -> bool:
    scores = [record.scores.get(metric) for record in results.records if record.status == "ok"]
    return bool(scores) and all(score is not None and score.status == "skipped" for score in scores)


def _was_scored_by_default(results: Results, metric: MetricInfo) -> bool:
    """Return whether a run has a metric although the user named neither the metric nor a profile."""
    if results.info.profile_named or metric.name in results.info.named_metrics:
        return False
    return metric.is_built_in and metric.name in load_profile(DEFAULT_PROFILE).run.metrics


def _why_outdated(results: Results, metric: str) -> str:
    unscored = []
    versions = []
    for side in results.info.methods:
        title = results.method_infos[side].title
        videos = results.finished(side)
        if any(metric not in video.scores for video in videos):
            unscored.append(title)
        versions.append(f"{title} has version {join_words(list_versions(videos, metric))}")
    if unscored:
        return f"not all videos of {join_words(unscored)} have such scores. Score them again to add these."
    if len(list_versions(results.records, metric)) > 1:
        return (
            f"different versions of a metric cannot be compared, and {' but '.join(versions)}. Until you score the "
            "older videos again, the gate detects less."
        )
    return ""
