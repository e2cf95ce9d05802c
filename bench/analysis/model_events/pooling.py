"""Pool the videos of each model, and find the times and the periods at which their events coincide.

The prompt is the unit of every test, because the videos of one prompt may all show what that prompt asks for. The
significance level is divided among all tests of a report.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from statistics import median_low

import numpy as np

from bench.analysis.model_events.coincidence import MIN_SAMPLES, Positions, Sample, find_coincidences, mark_surroundings
from bench.analysis.model_events.periods import Period, find_period
from bench.analysis.model_events.videos import VideoEvents
from bench.analysis.stats.significance import SIGNIFICANCE_LEVEL
from metrics.failures.findings import ASSUMED_FPS, Kind

Family = Mapping[Kind, str]

FAMILIES: Sequence[Family] = (
    {"loop": "returns to its opening"},
    {"reversal": "starts to play backwards"},
    {"repeat": "starts to replay earlier frames"},
    {"freeze": "freezes"},
    {"flash": "flashes", "cut": "jumps"},
)
"""The kinds of breaks that are pooled, with their verbs. One cause can show as any kind of its family.

An earlier family explains a later one at the same time. Drifts have no exact time, and seams line up by definition.
"""

WIDE_TOLERANCE_SECONDS = 0.5
NARROW_TOLERANCE_FRAMES = 2
"""Both are tried. The wide tolerance suits gradual events, and the narrow one needs fewer prompts.

A narrower one would mistake the four frames that an autoencoder decodes at once for a coincidence.
"""

PERIOD_TOLERANCE_FRAMES = 1
"""Periods that differ by this much are equal. A rate conversion rounds each interval up or down."""

TESTS_PER_FAMILY = 4
"""A test for a time and a test for a period, each with a narrow and a wide tolerance."""

CHANCE_RADIUS_SECONDS = 8.0
"""By chance, an event could have happened this much earlier or later."""


@dataclass(frozen=True)
class ModelEvent:
    """An event that a model shows at the same time, or with the same period, under different prompts.

    Attributes:
        method: The model.
        verb: What the model does, from `FAMILIES`.
        fps: The frame rate, or 0 if it is unknown.
        frames: The frame of the event. For a periodic event, the frames that half of the affected videos share.
        period: The interval in frames, or None for an event at one time.
        videos: The number of videos that show the event.
        total: The number of videos that are long enough to show it.
    """

    method: str
    verb: str
    fps: float
    frames: tuple[int, ...]
    period: float | None
    videos: int
    total: int


def pool_events(videos: Sequence[VideoEvents]) -> list[ModelEvent]:
    """Return the events of all models. The probability that any is due to chance is at most `SIGNIFICANCE_LEVEL`."""
    groups: dict[tuple[str, int], list[VideoEvents]] = defaultdict(list)
    for video in videos:
        groups[video.method, round(video.fps)].append(video)
    families_by_group = {key: _select_testable_families(group) for key, group in groups.items()}
    num_tests = TESTS_PER_FAMILY * sum(map(len, families_by_group.values()))
    events: list[ModelEvent] = []
    for key, families in families_by_group.items():
        if families:
            events += _pool_model(groups[key], families, SIGNIFICANCE_LEVEL / num_tests)
    return events


def _select_testable_families(videos: Sequence[VideoEvents]) -> list[Family]:
    families = []
    for family in FAMILIES:
        affected_prompts = {video.prompt for video in videos if len(video.select(family))}
        if len(affected_prompts) >= MIN_SAMPLES:
            families.append(family)
    return families


def _pool_model(videos: Sequence[VideoEvents], families: Sequence[Family], level: float) -> Iterator[ModelEvent]:
    """Yield the events of one model. The frames of each event are hidden from later tests, so it is reported once."""
    wide = max(NARROW_TOLERANCE_FRAMES, round(WIDE_TOLERANCE_SECONDS * (videos[0].fps or ASSUMED_FPS)))
    for family in families:
        periodic = list(_find_periodic(videos, family, PERIOD_TOLERANCE_FRAMES, level))
        if not periodic:
            periodic = list(_find_periodic(videos, family, wide, level))
        yield from periodic
        videos = _hide_events(videos, periodic, 2 * wide)
        for tolerance in (wide, NARROW_TOLERANCE_FRAMES):
            simultaneous = list(_find_simultaneous(videos, family, tolerance, level))
            yield from simultaneous
            videos = _hide_events(videos, simultaneous, 2 * wide)


def _hide_events(videos: Sequence[VideoEvents], events: Sequence[ModelEvent], radius: int) -> list[VideoEvents]:
    frames = [frame for event in events for frame in event.frames]
    return [
        replace(video, is_observed=video.is_observed & ~mark_surroundings(frames, radius, len(video.is_observed)))
        for video in videos
    ]


def _find_simultaneous(
    videos: Sequence[VideoEvents], family: Family, tolerance: int, level: float
) -> Iterator[ModelEvent]:
    frames = {video: video.select(family) for video in videos}
    samples = _merge_by_prompt({video: Sample(frames[video], video.is_observed) for video in videos})
    radius = round(CHANCE_RADIUS_SECONDS * (videos[0].fps or ASSUMED_FPS))
    for anchor in find_coincidences(samples, tolerance, lambda _: radius, level):
        matches = {}
        for video in videos:
            nearby = frames[video][np.abs(frames[video] - anchor) <= tolerance]
            if len(nearby):
                matches[video] = nearby
        frame = median_low(int(nearby[0]) for nearby in matches.values())
        yield ModelEvent(
            method=videos[0].method,
            verb=_choose_verb(family, matches),
            fps=videos[0].fps,
            frames=(frame,),
            period=None,
            videos=len(matches),
            total=sum(video in matches or frame < len(video.is_observed) for video in videos),
        )


def _find_periodic(videos: Sequence[VideoEvents], family: Family, tolerance: int, level: float) -> Iterator[ModelEvent]:
    """Yield the periods that many videos share. A scene can have a period of its own, such as a blinking light."""
    periods: dict[VideoEvents, Period] = {}
    samples = {}
    for video in videos:
        num_frames = len(video.is_observed)
        lengths = []
        if period := find_period(video.select(family), num_frames, tolerance):
            periods[video] = period
            lengths.append(round(period.length))
        samples[video] = Sample(np.array(lengths, np.int64), np.ones(num_frames, bool))

    # By chance, a period could have been shorter or longer by half.
    by_prompt = _merge_by_prompt(samples)
    for anchor in find_coincidences(by_prompt, PERIOD_TOLERANCE_FRAMES, lambda length: length // 2, level):
        matching = [video for video, period in periods.items() if abs(round(period.length) - anchor) <= tolerance]
        matches = {video: periods[video].frames for video in matching}
        yield ModelEvent(
            method=videos[0].method,
            verb=_choose_verb(family, matches),
            fps=videos[0].fps,
            frames=_find_shared_frames(list(matches.values()), tolerance),
            period=median_low(periods[video].length for video in matching),
            videos=len(matches),
            total=sum(video in matches or 2 * anchor < len(video.is_observed) for video in videos),
        )


def _merge_by_prompt(samples: Mapping[VideoEvents, Sample]) -> list[Sample]:
    """Return one sample for each prompt, with the points of all its videos, on the axis of the longest video."""
    length = max(len(sample.is_observed) for sample in samples.values())
    merged: dict[str, Sample] = {}
    for video, sample in samples.items():
        points, is_observed = merged.get(video.prompt, (sample.points, np.zeros(length, bool)))
        is_observed[: len(sample.is_observed)] |= sample.is_observed
        merged[video.prompt] = Sample(np.union1d(points, sample.points), is_observed)
    return list(merged.values())


def _choose_verb(family: Family, matches: Mapping[VideoEvents, Positions]) -> str:
    """Return the verb for the most frequent kind among the matching events."""

    def count(kind: Kind) -> int:
        return sum(int(np.isin(frames, video.select([kind])).sum()) for video, frames in matches.items())

    return family[max(family, key=count)]


def _find_shared_frames(frames_by_video: Sequence[Positions], tolerance: int) -> tuple[int, ...]:
    """Return the frames around which at least half of the videos have an event."""
    frames = np.sort(np.concatenate(frames_by_video))
    clusters = np.split(frames, np.flatnonzero(np.diff(frames) > tolerance) + 1)
    return tuple(int(np.median(cluster)) for cluster in clusters if 2 * len(cluster) >= len(frames_by_video))
