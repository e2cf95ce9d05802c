"""Sentences on degradation that is weak evidence: too rare to tell from false alarms, passing, or only at the end."""

from __future__ import annotations

from collections.abc import Sequence

from bench._system.console import count_noun, join_words, pluralize
from bench.analysis.ranking.stability import ModelStability
from bench.analysis.sentences.names import format_model_list
from bench.analysis.sentences.outcomes import COURSES

MAX_COUNTED_MODELS = 4
"""Up to this many models each get their own count of videos."""


def describe_possibly_flawless(models: Sequence[ModelStability]) -> list[str]:
    """Return a sentence on the models whose only failures may be false alarms, if there are any."""
    counts = []
    for model in models:
        if model.may_hold_up:
            counts.append(f"{model.row.title} ({len(model.degraded)} of {len(model.videos)} flagged as degraded)")
    if not counts:
        return []
    return [f"{join_words(counts)} may hold up: the detector's false alarms alone could flag that many videos."]


def describe_false_alarms(models: Sequence[ModelStability]) -> list[str]:
    """Return a sentence on those of some failing models whose degraded videos may be false alarms."""
    titles = [model.row.title for model in models if model.degrades_by_chance]
    if not titles:
        return []
    verb = pluralize(len(titles), "degrades", "degrade")
    return [f"{format_model_list(titles)} {verb} no more often than the detector's false alarms could explain."]


def describe_courses(models: Sequence[ModelStability]) -> list[str]:
    """Return a sentence on the videos that first fail by a degradation which does not simply last."""
    clauses = []
    for course, phrase in COURSES.items():
        counts = {}
        for model in models:
            count = sum(video.persistence == course for video in model.degraded)
            if count and model.row.block == "systems":
                counts[model.row.title] = count
        if len(counts) > MAX_COUNTED_MODELS:
            clauses.append(f"{phrase} in {sum(counts.values())} videos of {len(counts)} models")
        elif counts:
            videos = [f"{count_noun(count, 'video')} of {title}" for title, count in counts.items()]
            clauses.append(f"{phrase} in {join_words(videos)}")
    return [f"The degradation {', and '.join(clauses)}."] if clauses else []
