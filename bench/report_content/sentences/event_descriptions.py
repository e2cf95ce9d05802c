"""Describe the events that a model shows under different prompts.

Example:
    >>> from bench.analysis.model_events.fault_kinds import PAUSE
    >>> pauses = ModelEvent("a", PAUSE, 16.0, (56, 137, 218), period=81.0, videos=10, total=13, width=32)
    >>> name_event(pauses)
    'pauses for 2 s every 81 frames'
    >>> describe_model_events([pauses], {"a": "Wan"})
    ['Wan pauses for 2 s every 5.06 s (81 frames) in 10 of 13 videos.']
"""

import math
from collections.abc import Mapping, Sequence

from bench._system.console import count_noun, join_words
from bench.analysis.model_events.pooling import ModelEvent

MAX_EVENTS_PER_SENTENCE = 3


def name_event(event: ModelEvent) -> str:
    """Return the fault, its size, and its period or time, in a phrase that fits into a table cell."""
    time = _describe_time(event) if event.period is None else f"every {round(event.period, 1):g} frames"
    return f"{name_fault(event)} {time}"


def name_fault(event: ModelEvent) -> str:
    """Return the fault and its size, such as "jumps in contrast by 12%"."""
    verb = event.fault.verb
    match event.fault.unit:
        case "duration" if event.fps:
            return f"{verb} for {round(event.width / event.fps, 1):g} s"
        case "duration":
            return f"{verb} for {event.width} frames"
        case "ratio":
            return f"{verb} by {math.exp(event.size):.1f}× its motion"
        case "fraction":
            return f"{verb} by {event.size:.0%}"
        case _:
            return verb


def describe_model_events(events: Sequence[ModelEvent], titles: Mapping[str, str]) -> list[str]:
    """Return a sentence for each model and kind of event, the most widespread first. `titles` is by method."""
    groups: dict[tuple[str, str], list[ModelEvent]] = {}
    for event in sorted(events, key=lambda event: -event.videos / event.total):
        groups.setdefault((event.method, event.fault.name), []).append(event)
    sentences = []
    for (method, _), group in groups.items():
        first, *others = map(_describe_event, group[:MAX_EVENTS_PER_SENTENCE])
        if len(group) > MAX_EVENTS_PER_SENTENCE:
            others.append(f"at {count_noun(len(group) - MAX_EVENTS_PER_SENTENCE, 'other time')}")
        clauses = [f"{first} videos", *others]
        sentences.append(f"{titles[method]} {name_fault(group[0])} {join_words(clauses)}.")
    return sentences


def _describe_event(event: ModelEvent) -> str:
    return f"{_describe_time(event)} in {event.videos} of {event.total}"


def _describe_time(event: ModelEvent) -> str:
    if event.period is None and len(event.frames) > 1:
        return f"at {len(event.frames)} seams"
    if event.period is None:
        (frame,) = event.frames
        return f"at {frame / event.fps:.1f} s" if event.fps else f"at frame {frame}"
    frames = f"{round(event.period, 1):g} frames"
    return f"every {round(event.period / event.fps, 2):g} s ({frames})" if event.fps else f"every {frames}"
