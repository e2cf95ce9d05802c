"""Summarize the breaks of a run in a few sentences for the top of the report.

Example:
    >>> _format_predicate("colour", [2.8, 3.2]), _format_predicate("cut", [1.0])
    ('change color after 3.0 s', 'has cuts')
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from types import MappingProxyType

import numpy as np

from bench._system.console import join_words, pluralize
from bench.analysis.dataframes.breaks import first_breaks
from bench.analysis.ranking.rows import TableRow
from bench.analysis.results import Results
from bench.analysis.sentences.names import MAX_NAMED_MODELS
from bench.analysis.temporal.breaks import CUT_DETECTORS, DRIFTS
from metrics.stability import DEGRADATION, STAGNATION

MISSED_CUT = "missed cut"
"""A separate kind of break for cuts in videos in which the table's cut detector found no cut."""

VERBS: Mapping[str, tuple[str, str]] = MappingProxyType(
    {
        "cut": ("has cuts", "have cuts"),
        MISSED_CUT: ("has cuts that {} misses", "have cuts that {} misses"),
        "seam": ("jumps at seams", "jump at seams"),
        "loop": ("returns to its opening", "return to their opening"),
        "repeat": ("loops", "loop"),
        "reversal": ("plays backwards", "play backwards"),
        "moving_still": ("only pans or zooms a still image", "only pan or zoom a still image"),
        "freeze": ("freezes", "freeze"),
        "colour": ("changes color", "change color"),
        "exposure": ("changes brightness", "change brightness"),
        "sharpness": ("loses sharpness", "lose sharpness"),
        "noise": ("becomes noisy", "become noisy"),
        "text": ("drifts away from its prompt", "drift away from their prompt"),
        "identity": ("changes its subject", "change their subject"),
        "flash": ("has flashes", "have flashes"),
    }
)
"""The singular and plural verb phrase for each kind of break."""

MIN_REPORTED_FRACTION = 0.25
"""A kind of break is mentioned if it affects at least this fraction of a model's videos."""


Onsets = dict[str, dict[int, float]]
"""The second of the first break of one model's videos, by kind of break and index of the video."""


def describe_breaks(results: Results, rows: Sequence[TableRow]) -> tuple[str, ...]:
    """Return sentences on the breaks that most models share, then on the models with the most other breaks.

    Examples are "9 of 11 models jump at seams in most of their videos." and "B: 12 of 24 videos have cuts." Models with
    the same finding share a sentence. The headline may show only one sentence, which must not single out one of them.
    Degraded, stagnant and broken videos are left out, because the sentences on stability describe them.
    """
    metric_titles = {metric.name: metric.title for metric in results.info.metrics}
    detector = next((name for name in CUT_DETECTORS if name in metric_titles), "")
    detector_title = metric_titles.get(detector, "")
    models = {row.method: row for row in rows if row.block == "systems" and row.ok}
    onsets = _collect_onsets(results, models, detector)

    sentences = []
    widespread = _find_widespread_kinds(onsets, models)
    for kind, num_models in widespread.items():
        _, plural_verb = VERBS[kind]
        predicate = plural_verb.format(detector_title)
        sentences.append(f"{num_models} of {len(models)} models {predicate} in most of their videos.")

    titles_by_finding: dict[tuple[float, str], list[str]] = {}  # by (fraction of videos affected, text)
    for method, row in models.items():
        frequent = _select_frequent_kinds(onsets[method], row.ok, excluded=widespread)
        if frequent:
            fraction = max(map(len, frequent.values())) / row.ok
            text = join_words(_count_clauses(frequent, row.ok)).format(detector_title)
            titles_by_finding.setdefault((fraction, text), []).append(row.title)
    worst_findings = sorted(titles_by_finding, key=lambda finding: -finding[0])[:MAX_NAMED_MODELS]
    for fraction, text in worst_findings:
        titles = titles_by_finding[fraction, text]
        subject = titles[0] if len(titles) == 1 else f"{join_words(titles)}, each"
        sentences.append(f"{subject}: {text}.")
    return tuple(sentences)


def _collect_onsets(results: Results, methods: Collection[str], detector: str) -> dict[str, Onsets]:
    """Return the onsets of each method. `detector` is the metric that counts the cuts in the table."""
    breaks = results.breaks
    is_about_stability = breaks["metric"].isin([DEGRADATION, STAGNATION]) | (breaks["kind"] == "broken")
    selected = breaks[breaks["method"].isin(methods) & ~is_about_stability]
    onsets: dict[str, Onsets] = {method: {} for method in methods}
    for event in first_breaks(selected).itertuples():
        kind = event.kind
        cut_count = results.records[event.video].scores.get(detector)
        if kind == "cut" and cut_count is not None and cut_count.value == 0:
            kind = MISSED_CUT
        onsets[event.method].setdefault(kind, {})[event.video] = event.seconds
    return onsets


def _find_widespread_kinds(onsets: Mapping[str, Onsets], models: Mapping[str, TableRow]) -> dict[str, int]:
    """Return the kinds that affect most videos of most models (three or more), each with its number of models."""
    affected_models: Counter[str] = Counter()
    for method, row in models.items():
        for kind, videos in onsets[method].items():
            if 2 * len(videos) > row.ok:
                affected_models[kind] += 1
    return {kind: count for kind, count in affected_models.items() if count > max(2, len(models) / 2)}


def _select_frequent_kinds(onsets: Onsets, videos: int, excluded: Collection[str]) -> Onsets:
    """Return the kinds that are worth a mention for a model with this many videos, the most frequent first."""
    frequent = {}
    for kind in sorted(onsets, key=lambda kind: -len(onsets[kind])):
        if kind not in excluded and len(onsets[kind]) >= MIN_REPORTED_FRACTION * videos:
            frequent[kind] = onsets[kind]
    return frequent


def _count_clauses(onsets: Onsets, videos: int) -> list[str]:
    """Return a clause such as "3 of 8 videos freeze" for each kind. Only the first clause has the word "videos"."""
    clauses: list[str] = []
    mentioned_videos: set[int] = set()
    for kind, seconds in onsets.items():
        count = len(seconds)
        if not clauses:
            subject = f"{_format_share(count, videos)} {pluralize(count, 'video')}"
        elif count == 1 and mentioned_videos.isdisjoint(seconds):
            subject = "another"
        else:
            subject = _format_share(count, videos)
        clauses.append(f"{subject} {_format_predicate(kind, list(seconds.values()))}")
        mentioned_videos.update(seconds)
    return clauses


def _format_share(count: int, videos: int) -> str:
    if videos == 1:
        return "its"
    if count == videos:
        return f"all {videos}"
    if count == 1:
        return "one"
    return f"{count} of {videos}"


def _format_predicate(kind: str, onsets: Sequence[float]) -> str:
    """Return the verb phrase for a kind of break. Drifts also get their median onset time."""
    verb = pluralize(len(onsets), *VERBS[kind])
    onset = float(np.median(onsets))
    if kind not in DRIFTS or not math.isfinite(onset):
        return verb
    if round(onset) == 0:
        return f"{verb} from the start"
    return f"{verb} after {onset:.1f} s"
