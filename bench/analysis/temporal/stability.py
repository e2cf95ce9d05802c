"""Measure how long each video and each model lasts, from the scores `degradation`, `stable_time` and `stagnation`."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, replace
from enum import Enum, auto
from functools import cached_property
from statistics import fmean, median

from bench.analysis.stats.survival import RestrictedMean, SurvivalStep, estimate_survival, median_survival
from bench.store.external_videos import stated_rate
from bench.store.records import Record, StoredScore
from metrics.api import Score
from metrics.stability import DEGRADATION, STABLE_TIME, STAGNATION, SUBJECT_DRIFT, reports_onset
from metrics.stability.kinds import parse_kinds
from metrics.stability.severity import COLLAPSE, is_borderline

MAX_KINDS = 2
"""Kinds of degradation that are named for a model."""


@dataclass(frozen=True)
class VideoStability:
    """The stability of one video.

    Attributes:
        length: Duration in seconds.
        onset: Second at which degradation becomes clear, or None if it never does.
        kinds: Kinds of degradation, strongest first. Keys of `metrics.stability.kinds.KINDS`.
        severity: The `degradation` score, or None if only `stable_time` was scored.
        stagnation_onset: Second from which the video shows no progress until its end, or None.
        has_stagnation_score: False if stagnation was not scored or is undefined, as for a short clip.
        broken: How the video is broken from its start (a key of `metrics.content.KINDS`), or "". Its onset is then 0.
        prompt: The key of its prompt.
        subject_onset: Second from which `subject_drift` sees another subject or scene, or None.
    """

    length: float
    onset: float | None
    kinds: tuple[str, ...]
    severity: float | None
    stagnation_onset: float | None
    has_stagnation_score: bool = True
    broken: str = ""
    prompt: str = ""
    subject_onset: float | None = None

    @property
    def stable_seconds(self) -> float:
        """The onset, or the whole length if there is none."""
        return self.length if self.onset is None else self.onset

    @property
    def is_borderline(self) -> bool:
        """True if the severity is so close to the threshold that the opposite verdict is plausible."""
        return self.severity is not None and is_borderline(self.severity)


def read_stability(
    scores: Mapping[str, Score | StoredScore], num_frames: int, fps: float, broken: str = ""
) -> VideoStability | None:
    """Return how long a video lasts, or None if that was not scored or its frame rate is unknown (`fps` is 0)."""
    # A plugin may have one of these names. Its score has no onset, which must not count as "never degrades".
    defined = {name: score for name, score in scores.items() if score.value is not None and reports_onset(score)}
    degradation = defined.get(DEGRADATION)
    source = degradation or defined.get(STABLE_TIME)
    if source is None or not fps:
        return None
    if broken:
        return VideoStability(num_frames / fps, 0.0, (), COLLAPSE, None, has_stagnation_score=False, broken=broken)
    return VideoStability(
        length=num_frames / fps,
        onset=_read_onset(source, fps),
        kinds=parse_kinds(str(source.parts.get("kinds") or "")),
        severity=degradation.value if degradation else None,
        stagnation_onset=_read_onset(defined.get(STAGNATION), fps),
        has_stagnation_score=STAGNATION in defined,
        subject_onset=_read_onset(defined.get(SUBJECT_DRIFT), fps),
    )


def read_record_stability(record: Record) -> VideoStability | None:
    """Return how long the video of a record lasts, or None if that is unknown."""
    video = read_stability(record.scores, record.num_frames, stated_rate(record), record.broken or "")
    if video is None:
        return None
    return replace(video, prompt=record.prompt_key)


def _read_onset(score: Score | StoredScore | None, fps: float) -> float | None:
    if score is None:
        return None
    frame = score.parts.get("onset_frame")
    return None if frame is None else float(frame) / fps


class Outcome(Enum):
    """The overall result for a model's videos."""

    HOLDS = auto()
    """No video degrades."""
    MOSTLY_HOLDS = auto()
    """Some videos degrade or are broken, but fewer than half."""
    DEGRADES = auto()
    """Half of the videos or more degrade or are broken. Each prompt counts once."""


@dataclass(frozen=True)
class StabilityStatistics:
    """The stability of one model's videos.

    Attributes:
        videos: The videos with a score, by record key. Never empty.
    """

    videos: Mapping[str, VideoStability]

    @cached_property
    def survival(self) -> tuple[SurvivalStep, ...]:
        """The Kaplan-Meier curve."""
        return estimate_survival(*self._observe())

    @cached_property
    def onsets(self) -> list[float]:
        """The onset of every video that degrades or is broken, in ascending order."""
        return sorted(video.onset for video in self.videos.values() if video.onset is not None)

    @cached_property
    def degraded(self) -> list[VideoStability]:
        """The videos that start intact and then degrade."""
        return [video for video in self.videos.values() if video.onset is not None and not video.broken]

    @property
    def median_seconds(self) -> float | None:
        """The time by which half of the videos have degraded. None if fewer do, or if it would rest on one video."""
        return median_survival(self.survival)

    @property
    def outcome(self) -> Outcome:
        """The extent of degradation: none, some or most of the videos."""
        if not self.onsets:
            return Outcome.HOLDS
        _, degraded, prompts = self._observe()
        seeds = Counter(prompts)
        fraction = fmean(degraded, [1 / seeds[prompt] for prompt in prompts])
        is_typical = self.median_seconds is not None or round(fraction, 9) >= 0.5
        return Outcome.DEGRADES if is_typical else Outcome.MOSTLY_HOLDS

    @property
    def lengths(self) -> list[float]:
        """The duration of every video in seconds."""
        return [video.length for video in self.videos.values()]

    @cached_property
    def restricted_mean(self) -> RestrictedMean:
        """The mean stable time, as the area under the survival curve."""
        return RestrictedMean(*self._observe())

    @property
    def typical_seconds(self) -> float:
        """The median stable time or, if there is none, the mean."""
        return self.restricted_mean.seconds if self.median_seconds is None else self.median_seconds

    @property
    def is_censored(self) -> bool:
        """True if a video ends before it degrades. The mean stable time is then a lower bound."""
        return len(self.onsets) < len(self.videos)

    @property
    def mean_severity(self) -> float:
        """The mean degradation score, or 0 if it was not scored."""
        return fmean(video.severity or 0.0 for video in self.videos.values())

    @property
    def borderline(self) -> int:
        """The number of videos with a borderline verdict."""
        return sum(video.is_borderline for video in self.videos.values())

    @property
    def is_borderline(self) -> bool:
        """True if only borderline videos decide whether the model holds up."""
        failing = [video for video in self.videos.values() if video.onset is not None]
        return self.borderline > 0 and all(video.is_borderline for video in failing)

    @property
    def stagnant(self) -> int:
        """The number of videos that end in a stagnant segment."""
        return sum(video.stagnation_onset is not None for video in self.videos.values())

    @property
    def checked_for_stagnation(self) -> int:
        """The number of videos with a stagnation score."""
        return sum(video.has_stagnation_score for video in self.videos.values())

    @property
    def mostly_stagnates(self) -> bool:
        """True if at least half of the videos with a stagnation score stagnate."""
        return 0 < self.checked_for_stagnation <= 2 * self.stagnant

    @property
    def kinds(self) -> dict[str, int]:
        """The most frequent kinds of degradation, each with its number of videos. Stronger kinds win a tie."""
        counts: Counter[str] = Counter()
        position_sums: Counter[str] = Counter()  # A video lists its strongest kind first.
        for video in self.degraded:
            for position, kind in enumerate(video.kinds):
                counts[kind] += 1
                position_sums[kind] += position
        ordered = sorted(counts, key=lambda kind: (-counts[kind], position_sums[kind]))
        return {kind: counts[kind] for kind in ordered[:MAX_KINDS]}

    def outlasts(self, other: StabilityStatistics) -> bool:
        """Return whether this model has the higher mean stable time within the duration that both models cover."""
        horizon = min(max(self.lengths), max(other.lengths))
        own_seconds = RestrictedMean(*self._observe(horizon)).seconds
        other_seconds = RestrictedMean(*other._observe(horizon)).seconds
        return round(own_seconds - other_seconds, 6) > 0

    def pick_typical_video(self, candidates: Collection[str]) -> str | None:
        """Return the key of the candidate that best shows the model's outcome, or None if no candidate shows it.

        That is a broken video if the model has one, otherwise a degraded one, and only otherwise a clean one.
        """
        broken = [video for video in self.videos.values() if video.broken]
        examples = broken or self.degraded or [*self.videos.values()]
        seconds = self.median_seconds or median(video.stable_seconds for video in examples)
        severity = fmean(video.severity or 0.0 for video in examples)
        kinds = {*self.kinds}

        def distance(key: str) -> tuple[bool, float, float]:
            video = self.videos[key]
            shows_other_kinds = kinds.isdisjoint(video.kinds)
            time_gap = abs(video.stable_seconds - seconds)
            severity_gap = abs((video.severity or 0.0) - severity)
            return shows_other_kinds, time_gap, severity_gap

        keys = (key for key, video in self.videos.items() if key in candidates and video in examples)
        return min(keys, key=distance, default=None)

    def _observe(self, horizon: float = math.inf) -> tuple[list[float], list[bool], list[str]]:
        """Return the arguments of `estimate_survival` for the first `horizon` seconds of the videos."""
        seconds = []
        degraded = []
        prompts = []
        for video in self.videos.values():
            seconds.append(min(video.stable_seconds, horizon))
            degraded.append(video.onset is not None and video.onset <= horizon)
            prompts.append(video.prompt)
        return seconds, degraded, prompts


def read_model_stability(records: Iterable[Record]) -> StabilityStatistics | None:
    """Return the stability of one model's finished videos, or None if none of them has such a score."""
    videos = {}
    for record in records:
        video = read_record_stability(record) if record.status == "ok" else None
        if video is not None:
            videos[record.key] = video
    return StabilityStatistics(videos) if videos else None
