"""The rules on ranked models whose good mean in a column is not to their credit. See `rules`."""

from collections.abc import Iterator
from itertools import permutations

import numpy as np

from bench.analysis.dataframes.comparisons import paired_values
from bench.analysis.dataframes.score_rows import build_scores_table
from bench.analysis.exclusion_rules.contest import Contest, Match
from bench.analysis.exclusion_rules.flags import is_checked_for_stills, is_too_short_to_check
from bench.analysis.exclusions import STATIC_ROWS, Level, find_excluded, find_obstacle
from bench.analysis.metric_names import GUARD_METRICS, HEADLINE_METRICS, MAWE, MAWE_SCRIPT, is_mawe
from bench.analysis.stats.intervals import Array
from bench.analysis.temporal.mawe_without_cuts import remove_cuts
from bench.analysis.temporal.survival_times import StabilityStatistics, read_model_stability
from bench.store.records import Record
from metrics.api import MetricInfo

MAWE_COLUMNS = (MAWE, MAWE_SCRIPT)
"""A moving still wins these columns, because it has motion but almost no warp error."""

MAX_RISE_WITHOUT_CUTS = 0.1
"""If a model's mean MAWE is higher by more than this fraction without its cuts, its leads must hold with that mean."""


def find_stagnant_models(contest: Contest) -> Iterator[Match]:
    """Match the models that stagnate on prompts on which another one moves. A video without events rarely fails."""
    models = _read_stability(contest)
    static = {method for own in contest.exclusions if own.cause in STATIC_ROWS for method in own.methods}
    apart = static | find_excluded(contest.exclusions, Level.NOT_COMPARED)
    rivals = [model for method, model in models.items() if contest.is_model(method) and method not in apart]
    stagnant = [method for method, model in models.items() if any(map(model.stagnates_more_than, rivals))]
    yield Match(stagnant, "is stagnant", HEADLINE_METRICS)


def find_unchecked_degradation(contest: Contest) -> Iterator[Match]:
    """Match the models that may last long only because some of their videos were not checked for degradation."""
    for method, model in _read_stability(contest).items():
        if not all(video.has_degradation_score for video in model.videos.values()):
            yield Match([method], "was not checked for degradation", HEADLINE_METRICS)


def _read_stability(contest: Contest) -> dict[str, StabilityStatistics]:
    models = {method: read_model_stability(videos) for method, videos in contest.finished.items()}
    return {method: model for method, model in models.items() if model is not None}


def find_guard_metrics(contest: Contest) -> Iterator[Match]:
    """Match all models in `GUARD_METRICS`."""
    yield Match(contest.by_method, "leads only in a metric that has no winner", GUARD_METRICS)


def find_short_files(contest: Contest) -> Iterator[Match]:
    """Match the models whose videos are mostly external, and too short to rule out moving stills."""
    for method, videos in contest.finished.items():
        if 2 * sum(bool(video.source) and is_too_short_to_check(video) for video in videos) > len(videos):
            yield Match([method], "was not checked for moving stills", MAWE_COLUMNS)


def find_unchecked_stills(contest: Contest) -> Iterator[Match]:
    """Match the models that lack the check for moving stills in at least half of their videos."""
    for method, videos in contest.finished.items():
        if 2 * sum(map(is_checked_for_stills, videos)) <= len(videos):
            yield Match([method], "was not checked for moving stills", MAWE_COLUMNS)


def find_unchecked_cuts(contest: Contest) -> Iterator[Match]:
    """Match the models for which `scuts` is needed to apply `find_leads_by_cuts`, in at least half of their videos."""
    for method, videos in contest.finished.items():
        if 2 * sum(map(_lacks_cut_check, videos)) >= len(videos):
            yield Match([method], "was not checked for cuts", MAWE_COLUMNS)


def _lacks_cut_check(record: Record) -> bool:
    has_frame_pairs = any(name in record.scores and record.scores[name].series for name in MAWE_COLUMNS)
    return has_frame_pairs and ("scuts" not in record.scores or record.scores["scuts"].value is None)


def find_leads_by_cuts(contest: Contest) -> Iterator[Match]:
    """Match each model with the rivals that it beats in MAWE only through its cuts, which add much squared motion."""
    methods = list(contest.finished)
    metrics = list(filter(is_mawe, contest.metrics))
    if len(methods) < 2 or not metrics:
        return
    without_cuts = [remove_cuts(record, [metric.name for metric in metrics]) for record in contest.records]
    for metric in metrics:
        printed = _read_values(contest, list(contest.records), metric)
        corrected = _read_values(contest, without_cuts, metric)
        beaten: dict[str, list[str]] = {}
        for pair in permutations(range(len(methods)), 2):
            model, rival = (methods[index] for index in pair)
            is_tested = not find_obstacle(contest.exclusions, (model, rival), metric.name)
            if is_tested and _leads_by_cuts(printed[[*pair]], corrected[[*pair]]):
                beaten.setdefault(model, []).append(rival)
        for model, rivals in beaten.items():
            yield Match([model], "owes its lead to its cuts or jumps", [metric.name], rivals=rivals)


def _read_values(contest: Contest, records: list[Record], metric: MetricInfo) -> Array:
    """Return the values that the means count, as [models, videos]."""
    scores, _ = build_scores_table(records, [metric], {}, lambda _: 0, exclusions=contest.exclusions)
    return paired_values(scores, metric.name, list(contest.finished))


def _leads_by_cuts(printed: Array, corrected: Array) -> bool:
    """Return whether the first of two models leads on their shared videos, but only with the pairs at its cuts."""
    is_shared = np.isfinite(printed).all(axis=0)
    if not is_shared.any():
        return False
    means, higher_means = printed[:, is_shared].mean(axis=1), corrected[:, is_shared].mean(axis=1)
    own, other = np.where(higher_means > (1 + MAX_RISE_WITHOUT_CUTS) * means, higher_means, means)
    return bool(means[0] < means[1] and own >= other)
