"""Describe the events that a model shows under different prompts.

Example:
    >>> flashes = ModelEvent("a", "flashes", 16.0, (72, 132, 192), period=60.0, videos=10, total=13)
    >>> describe_model_events([flashes], {"a": "CausVid"})
    ['CausVid flashes every 3.75 s (60 frames) in 10 of 13 videos.']
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from bench._system.console import count_noun, join_words
from bench.analysis.model_events.pooling import ModelEvent

MAX_EVENTS_PER_SENTENCE = 3
MAX_SUMMARY_SENTENCES = 4

SHORT_VERBS = {
    "returns to its opening": "resets",
    "starts to play backwards": "reverses",
    "starts to replay earlier frames": "loops",
}


def name_event(event: ModelEvent) -> str:
    """Return a phrase that fits into a table cell.

    Example:
        >>> name_event(ModelEvent("a", "flashes", 16.0, (72, 132, 192), period=60.0, videos=10, total=13))
        'flashes every 60 frames'
    """
    verb = SHORT_VERBS.get(event.verb, event.verb)
    if event.period is None:
        return f"{verb} {_describe_time(event)}"
    return f"{verb} every {round(event.period, 1):g} frames"


def describe_model_events(events: Sequence[ModelEvent], titles: Mapping[str, str]) -> list[str]:
    """Return a sentence for each model and kind of event, the most widespread first. `titles` is by method."""
    groups: dict[tuple[str, str], list[ModelEvent]] = {}
    for event in sorted(events, key=lambda event: -event.videos / event.total):
        groups.setdefault((event.method, event.verb), []).append(event)
    sentences = []
    for (method, verb), group in groups.items():
        first, *others = map(_describe_event, group[:MAX_EVENTS_PER_SENTENCE])
        if len(group) > MAX_EVENTS_PER_SENTENCE:
            others.append(f"at {count_noun(len(group) - MAX_EVENTS_PER_SENTENCE, 'other time')}")
        clauses = [f"{first} videos", *others]
        sentences.append(f"{titles[method]} {verb} {join_words(clauses)}.")
    return sentences


def _describe_event(event: ModelEvent) -> str:
    return f"{_describe_time(event)} in {event.videos} of {event.total}"


def _describe_time(event: ModelEvent) -> str:
    if event.period is None:
        (frame,) = event.frames
        return f"at {frame / event.fps:.1f} s" if event.fps else f"at frame {frame}"
    frames = f"{round(event.period, 1):g} frames"
    return f"every {round(event.period / event.fps, 2):g} s ({frames})" if event.fps else f"every {frames}"
