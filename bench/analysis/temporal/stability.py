"""Measure how long each video and each model lasts, from the scores `degradation`, `stable_time` and `stagnation`."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto
from functools import cached_property
from statistics import fmean, median

from bench._system.console import join_words
from bench.analysis.leaderboard.columns import (
    DEGRADATION,
    ONSET_METRICS,
    STABILITY_METRICS,
    STABLE_TIME,
    STAGNATION,
    is_stable_time,
)
from bench.analysis.leaderboard.flags import FlagKind
from bench.analysis.leaderboard.rows import BLOCKS, TableRow
from bench.analysis.results import Results
from bench.analysis.stats.intervals import NO_SUMMARY
from bench.analysis.stats.survival import RestrictedMean, SurvivalStep, estimate_survival, median_survival
from bench.analysis.temporal.switch_scores import CUTS_MADE, RESPONSE
from bench.store.external_videos import stated_rate
from bench.store.records import Record, StoredScore
from metrics.api import MetricInfo, Score
from metrics.stability.accuracy import DetectorAccuracy, detector_accuracy
from metrics.stability.kinds import parse_kinds
from metrics.stability.notes import describe_notes
from metrics.stability.severity import COLLAPSE, is_borderline
from metrics.stability.variants import LABELS

MAX_KINDS = 2
"""Kinds of degradation that are named for a model."""

MAX_NOTED_MODELS = 3
"""A remark of the detector names this many models. With more, it counts them."""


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
    """

    length: float
    onset: float | None
    kinds: tuple[str, ...]
    severity: float | None
    stagnation_onset: float | None
    has_stagnation_score: bool = True
    broken: str = ""
    prompt: str = ""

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
    defined = {
        name: score for name, score in scores.items() if score.value is not None and "onset_frame" in score.parts
    }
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
    )


def read_record_stability(record: Record) -> VideoStability | None:
    """Return how long the video of a record lasts, or None if that is unknown."""
    video = read_stability(record.scores, record.num_frames, stated_rate(record), record.broken or "")
    return video and replace(video, prompt=record.prompt_key)


def _read_onset(score: Score | StoredScore | None, fps: float) -> float | None:
    frame = score.parts.get("onset_frame") if score else None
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
class ModelStability:
    """The stability of one model's videos.

    Attributes:
        row: The model's row in the table.
        videos: Its videos with a score, by record key. Never empty.
    """

    row: TableRow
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
        return self.borderline > 0 and all(v.is_borderline for v in self.videos.values() if v.onset is not None)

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
    def is_static(self) -> bool:
        """True if the model is not ranked because its videos are frozen or loop."""
        return any(flag.kind is FlagKind.STATIC and flag.unranked for flag in self.row.flags)

    @property
    def has_other_detector(self) -> bool:
        """True if the model was scored with another version or other settings than the models beside it."""
        return not all(map(self.row.is_comparable, ONSET_METRICS))

    @property
    def kinds(self) -> dict[str, int]:
        """The most frequent kinds of degradation, each with its number of videos. Stronger kinds win a tie."""
        counts = Counter(kind for video in self.degraded for kind in video.kinds)
        ranks = {kind: sum(v.kinds.index(kind) for v in self.degraded if kind in v.kinds) for kind in counts}
        ordered = sorted(counts, key=lambda kind: (-counts[kind], ranks[kind]))
        return {kind: counts[kind] for kind in ordered[:MAX_KINDS]}

    def outlasts(self, other: ModelStability) -> bool:
        """Return whether this model has the higher mean stable time within the duration that both models cover."""
        horizon = min(max(self.lengths), max(other.lengths))
        first, second = (RestrictedMean(*model._observe(horizon)).seconds for model in (self, other))
        return round(first - second, 6) > 0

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
            severity_gap = abs((video.severity or 0.0) - severity)
            return kinds.isdisjoint(video.kinds), abs(video.stable_seconds - seconds), severity_gap

        keys = (key for key, video in self.videos.items() if key in candidates and video in examples)
        return min(keys, key=distance, default=None)

    def _observe(self, horizon: float = math.inf) -> tuple[list[float], list[bool], list[str]]:
        """Return the arguments of `estimate_survival` for the first `horizon` seconds of the videos."""
        videos = self.videos.values()
        return (
            [min(video.stable_seconds, horizon) for video in videos],
            [video.onset is not None and video.onset <= horizon for video in videos],
            [video.prompt for video in videos],
        )


def summarize_stability(results: Results, rows: Sequence[TableRow]) -> tuple[ModelStability, ...]:
    """Return the stability of every model that has such scores, the longest-lasting first within each block.

    See `_rank_key` for the order. The result is empty if the user's selection of metrics has none of `ONSET_METRICS`.
    """
    if not any(metric.name in ONSET_METRICS for metric in results.info.metrics):
        return ()
    return tuple(sorted(filter(None, (_read_model(row, results) for row in rows)), key=_rank_key))


def with_survival_mean(row: TableRow, columns: Sequence[MetricInfo], results: Results) -> TableRow:
    """Return a row whose stable time is the area under its survival curve, and is marked if it is a lower bound.

    A plain mean would count the end of a short video as a failure, and would favor prompts with many seeds.
    """
    if not any(map(is_stable_time, columns)) or (model := _read_model(row, results)) is None:
        return row
    summary = row.scores[STABLE_TIME]
    mean = model.restricted_mean
    if summary.mean is not None and summary.n == len(model.videos) and not math.isclose(summary.mean, mean.seconds):
        low, high = mean.interval
        summary = replace(summary, mean=mean.seconds, median=model.median_seconds, low=low, high=high)
    elif model.is_censored or model.median_seconds is None:  # The plain median may be the length of a video.
        summary = replace(summary, median=model.median_seconds)
    lower_bounds = frozenset({STABLE_TIME} if model.is_censored else ())
    return replace(row, scores={**row.scores, STABLE_TIME: summary}, lower_bounds=lower_bounds)


def _read_model(row: TableRow, results: Results) -> ModelStability | None:
    records = results.finished(row.method)
    videos = {record.key: video for record in records if (video := read_record_stability(record))}
    return ModelStability(row, videos) if videos else None


def is_comparable(row: TableRow) -> bool:
    """Return whether a model's stable time may be compared with that of the other models."""
    return all(map(row.is_compared_on, ONSET_METRICS))


def _rank_key(model: ModelStability) -> tuple[float, ...]:
    """Sort by stable time, and break ties by how well a model follows prompt switches, and then by degradation.

    Models that never degrade come first however short their videos are, because their stable time is only a lower
    bound. Within each of the two groups, comparable models precede the others. Models that were scored with another
    detector come after both groups, and frozen and looping models come last.
    """
    row = model.row
    is_ranked = row.ranked and is_comparable(row)
    group = BLOCKS.index(row.block), model.is_static, model.has_other_detector, bool(model.onsets), not is_ranked
    obedience = (row.scores.get(column.name, NO_SUMMARY).mean or 0.0 for column in (CUTS_MADE, RESPONSE))
    return *group, -round(model.restricted_mean.seconds, 6), *(-mean for mean in obedience), model.mean_severity


# -- The detector ------------------------------------------------------------------------------------------------------


def describe_detector(records: Sequence[Record]) -> str:
    """Name the variant of the degradation metric, and what it left out of which videos. "" if it was not scored."""
    labels = sorted({LABELS.get(variant, variant) for variant, _ in _list_detectors(records)})
    if not labels:
        return ""
    variants = f"{join_words(labels)} variant{'s' * (len(labels) > 1)}"
    return " ".join([f"Degradation is detected with the {variants}.", *_describe_detector_notes(records)])


def find_detector_accuracies(records: Sequence[Record]) -> dict[str, DetectorAccuracy | None]:
    """Return the measured accuracy of each detector that scored the videos, by its name. None if it is unknown."""
    return {
        f"{LABELS.get(variant, variant)}, version {version}": detector_accuracy(variant, version)
        for variant, version in sorted(_list_detectors(records))
    }


def _list_detectors(records: Sequence[Record]) -> set[tuple[str, str]]:
    """Return the variants and metric versions of the scores."""
    scores = (record.scores.get(name) for record in records for name in ONSET_METRICS)
    return {(str(score.parts["variant"]), score.version) for score in scores if score and "variant" in score.parts}


def _describe_detector_notes(records: Sequence[Record]) -> Iterator[str]:
    titles_by_note: dict[str, list[str]] = {}
    for record in records:
        scores = (record.scores[name] for name in STABILITY_METRICS if name in record.scores and not record.broken)
        for note in dict.fromkeys(note for score in scores for note in describe_notes(score.parts.get("notes"))):
            titles_by_note.setdefault(note, []).append(record.title)
    for note, titles in titles_by_note.items():
        counts = Counter(titles)
        if len(counts) > MAX_NOTED_MODELS:
            counts = Counter({f"{len(counts)} models": len(titles)})
        videos = [f"{count} video{'s' * (count > 1)} of {title}" for title, count in counts.items()]
        yield f"In {join_words(videos)}, {note}."
