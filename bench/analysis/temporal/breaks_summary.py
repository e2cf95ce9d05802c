"""Sentences on where the videos of a run break, for the answer at the top of a report.

Example:
    >>> _what("colour", [2.9, 3.2]), _what("cut", [1.0])
    ('change colour after 3 s', 'has cuts')
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Mapping, Sequence
from types import MappingProxyType

import numpy as np

from bench._system.console import join_words
from bench.analysis.leaderboard.ranking import MAX_NAMED_MODELS
from bench.analysis.leaderboard.rows import TableRow
from bench.analysis.results import Results
from bench.analysis.temporal.breaks import CUT_DETECTORS, DRIFTS
from bench.analysis.temporal.breaks_table import first_breaks

MISSED_CUT = "missed cut"
"""Stands for a cut of a video in which the detector that counts them for the table sees none."""

VERBS: Mapping[str, tuple[str, str]] = MappingProxyType(
    {
        "cut": ("has cuts", "have cuts"),
        MISSED_CUT: ("has cuts that {} misses", "have cuts that {} misses"),
        "seam": ("jumps at seams", "jump at seams"),
        "loop": ("loops", "loop"),
        "freeze": ("freezes", "freeze"),
        "colour": ("changes colour", "change colour"),
        "exposure": ("changes brightness", "change brightness"),
        "sharpness": ("loses sharpness", "lose sharpness"),
        "noise": ("becomes noisy", "become noisy"),
        "text": ("leaves its text", "leave their text"),
        "identity": ("changes its subject", "change their subject"),
        "flash": ("has flashes", "have flashes"),
        "structure": ("loses structure", "lose structure"),
        "stagnation": ("stagnates", "stagnate"),
    }
)
"""What one video does, and what several do, by kind of break."""

MIN_REPORTED_FRACTION = 0.25
"""Share of a row's videos in which a kind of break occurs that the answer names."""


def describe_breaks(results: Results, rows: Sequence[TableRow]) -> tuple[str, ...]:
    """Returns what most systems do, then a sentence for each of those that break most often in other ways.

    Such as "9 of 11 models jump at seams in most videos.", and "B: 12 of 24 videos have cuts.". Systems of which
    the same is true share their sentence: the top of the page has room for one, and would blame the first alone.
    """
    titles = {metric.name: metric.title for metric in results.info.metrics}
    detector, title = next(((name, titles[name]) for name in CUT_DETECTORS if name in titles), ("", ""))
    systems = {row.method: row for row in rows if row.block == "systems" and row.ok}
    first: dict[str, dict[str, dict[int, float]]] = {method: {} for method in systems}
    for one in first_breaks(results.breaks[results.breaks["method"].isin(systems)]).itertuples():
        counted = results.records[one.video].scores.get(detector)
        kind = MISSED_CUT if one.kind == "cut" and counted and counted.value == 0 else one.kind
        first[one.method].setdefault(kind, {})[one.video] = one.seconds
    usual = Counter(kind for method, own in first.items() for kind in own if 2 * len(own[kind]) > systems[method].ok)
    shared = [kind for kind, count in usual.items() if count > max(2, len(systems) / 2)]
    said: dict[tuple[float, str], list[str]] = {}
    for method, own in first.items():
        videos = systems[method].ok
        common = [kind for kind in own if kind not in shared and len(own[kind]) >= MIN_REPORTED_FRACTION * videos]
        if common := sorted(common, key=lambda kind: -len(own[kind])):
            text = join_words(_count_clauses({kind: own[kind] for kind in common}, videos)).format(title)
            said.setdefault((len(own[common[0]]) / videos, text), []).append(systems[method].title)
    together = (f"{usual[kind]} of {len(systems)} models {VERBS[kind][1].format(title)}" for kind in shared)
    worst = sorted(said.items(), key=lambda item: -item[0][0])[:MAX_NAMED_MODELS]
    single = (f"{join_words(who)}{', each' if len(who) > 1 else ''}: {text}." for (_, text), who in worst)
    return (*(f"{clause} in most of their videos." for clause in together), *single)


def _count_clauses(first: Mapping[str, Mapping[int, float]], videos: int) -> list[str]:
    """Returns how many videos of a row do what, from the first second of each kind of break by video."""
    clauses: list[str] = []
    named: set[int] = set()
    for kind, seconds in first.items():
        who = f"{len(seconds)} of {videos} videos"
        if len(seconds) == videos:
            who = "its video" if videos == 1 else f"all {videos} videos"
        elif len(seconds) == 1:
            who = "one video"
        if clauses:
            who = "another" if len(seconds) == 1 and named.isdisjoint(seconds) else who.split(" video")[0]
        clauses.append(f"{who} {_format_predicate(kind, [*seconds.values()])}")
        named.update(seconds)
    return clauses


def _format_predicate(kind: str, first: Sequence[float]) -> str:
    """Returns what videos do; drifts with the time after which they do in most of them."""
    verb = VERBS[kind][len(first) > 1]
    begin = float(np.median(first))
    if kind not in (*DRIFTS, "stagnation") or not math.isfinite(begin):
        return verb
    return f"{verb} after {begin:.0f} s" if round(begin) else f"{verb} from the start"
