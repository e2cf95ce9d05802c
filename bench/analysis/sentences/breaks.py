"""Summarize the breaks of a run in a few sentences for the top of the report.

Example:
    >>> _format_predicate("colour", [2.8, 3.2]), _format_predicate("cut", [1.0])
    ('change color after 3.0 s', 'has cuts')
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Mapping, Sequence
from types import MappingProxyType

import numpy as np

from bench._system.console import join_words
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
        "loop": ("loops", "loop"),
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


def describe_breaks(results: Results, rows: Sequence[TableRow]) -> tuple[str, ...]:
    """Return sentences on the breaks that most models share, then on the models with the most other breaks.

    Examples are "9 of 11 models jump at seams in most of their videos." and "B: 12 of 24 videos have cuts." Models with
    the same finding share a sentence. The headline may show only one sentence, which must not single out one of them.
    Degraded, stagnant and broken videos are left out, because the sentences on stability describe them.
    """
    titles = {metric.name: metric.title for metric in results.info.metrics}
    detector = next((name for name in CUT_DETECTORS if name in titles), "")
    detector_title = titles.get(detector, "")
    models = {row.method: row for row in rows if row.block == "systems" and row.ok}

    # The time of the first break, by method, kind and video.
    onsets: dict[str, dict[str, dict[int, float]]] = {method: {} for method in models}
    breaks = results.breaks
    is_about_stability = breaks["metric"].isin([DEGRADATION, STAGNATION]) | (breaks["kind"] == "broken")
    for event in first_breaks(breaks[breaks["method"].isin(models) & ~is_about_stability]).itertuples():
        cut_count = results.records[event.video].scores.get(detector)
        kind = MISSED_CUT if event.kind == "cut" and cut_count and cut_count.value == 0 else event.kind
        onsets[event.method].setdefault(kind, {})[event.video] = event.seconds

    affected_models: Counter[str] = Counter()
    for method, by_kind in onsets.items():
        affected_models.update(kind for kind, videos in by_kind.items() if 2 * len(videos) > models[method].ok)
    widespread = [kind for kind, count in affected_models.items() if count > max(2, len(models) / 2)]
    sentences = [
        f"{affected_models[kind]} of {len(models)} models {VERBS[kind][1].format(detector_title)} "
        "in most of their videos."
        for kind in widespread
    ]

    findings: dict[tuple[float, str], list[str]] = {}  # model titles by (fraction of videos affected, text)
    for method, by_kind in onsets.items():
        total = models[method].ok
        frequent = {
            kind: videos
            for kind, videos in sorted(by_kind.items(), key=lambda item: -len(item[1]))
            if kind not in widespread and len(videos) >= MIN_REPORTED_FRACTION * total
        }
        if frequent:
            text = join_words(_count_clauses(frequent, total)).format(detector_title)
            fraction = max(map(len, frequent.values())) / total
            findings.setdefault((fraction, text), []).append(models[method].title)
    for (_, text), names in sorted(findings.items(), key=lambda item: -item[0][0])[:MAX_NAMED_MODELS]:
        sentences.append(f"{join_words(names)}{', each' if len(names) > 1 else ''}: {text}.")
    return tuple(sentences)


def _count_clauses(onsets: Mapping[str, Mapping[int, float]], videos: int) -> list[str]:
    """Return a clause such as "3 of 8 videos freeze" for each kind, given the onset times by kind and video."""
    clauses: list[str] = []
    named: set[int] = set()
    for kind, seconds in onsets.items():
        subject = f"{len(seconds)} of {videos} videos"
        if len(seconds) == videos:
            subject = "its video" if videos == 1 else f"all {videos} videos"
        elif len(seconds) == 1:
            subject = "one video"
        if clauses:
            subject = "another" if len(seconds) == 1 and named.isdisjoint(seconds) else subject.split(" video")[0]
        clauses.append(f"{subject} {_format_predicate(kind, [*seconds.values()])}")
        named.update(seconds)
    return clauses


def _format_predicate(kind: str, onsets: Sequence[float]) -> str:
    """Return the verb phrase for a kind of break. Drifts also get their median onset time."""
    verb = VERBS[kind][len(onsets) > 1]
    onset = float(np.median(onsets))
    if kind not in DRIFTS or not math.isfinite(onset):
        return verb
    return f"{verb} after {onset:.1f} s" if round(onset) else f"{verb} from the start"
