"""Measure how long each video and each model lasts, from the scores `degradation`, `stable_time` and `stagnation`."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto
from functools import cached_property
from statistics import fmean, median

from bench.analysis.leaderboard.columns import DEGRADATION, STABLE_TIME, STAGNATION, is_stable_time
from bench.analysis.leaderboard.flags import FlagKind
from bench.analysis.leaderboard.rows import BLOCKS, TableRow
from bench.analysis.results import Results
from bench.analysis.stats.survival import SurvivalStep, estimate_survival, median_survival
from bench.store.external_videos import stated_rate
from bench.store.records import Record, StoredScore
from metrics.api import MetricInfo, Score
from metrics.stability.kinds import parse_kinds
from metrics.stability.variants import PIXELS, SIGLIP

MAX_KINDS = 2
"""Kinds of degradation that are named for a model."""

DETECTORS = {PIXELS: "image statistics (pixels)", SIGLIP: "SigLIP"}
"""The variants of the degradation metric, in words."""


@dataclass(frozen=True)
class VideoStability:
    """The stability of one video.

    Attributes:
        length: Duration in seconds.
        onset: Second at which degradation becomes clear, or None if it never does.
        kinds: Kinds of degradation, strongest first. Keys of `metrics.stability.kinds.KINDS`.
        severity: The `degradation` score, or None if only `stable_time` was scored.
        stagnation_onset: Second from which the video shows no progress until its end, or None.
    """

    length: float
    onset: float | None
    kinds: tuple[str, ...]
    severity: float | None
    stagnation_onset: float | None

    @property
    def stable_seconds(self) -> float:
        """The onset, or the whole length if there is none."""
        return self.length if self.onset is None else self.onset


def read_stability(scores: Mapping[str, Score | StoredScore], num_frames: int, fps: float) -> VideoStability | None:
    """Return how long a video lasts, or None if that was not scored or its frame rate is unknown (`fps` is 0)."""
    # A plugin may have one of these names. Its score has no onset, which must not count as "never degrades".
    defined = {
        name: score for name, score in scores.items() if score.value is not None and "onset_frame" in score.parts
    }
    degradation = defined.get(DEGRADATION)
    source = degradation or defined.get(STABLE_TIME)
    if source is None or not fps:
        return None
    return VideoStability(
        length=num_frames / fps,
        onset=_read_onset(source, fps),
        kinds=parse_kinds(str(source.parts.get("kinds") or "")),
        severity=degradation.value if degradation else None,
        stagnation_onset=_read_onset(defined.get(STAGNATION), fps),
    )


def read_record_stability(record: Record) -> VideoStability | None:
    """Return how long the video of a record lasts, or None if that is unknown."""
    return read_stability(record.scores, record.num_frames, stated_rate(record))


def _read_onset(score: Score | StoredScore | None, fps: float) -> float | None:
    frame = score.parts.get("onset_frame") if score else None
    return None if frame is None else float(frame) / fps


class Outcome(Enum):
    """The overall result for a model's videos."""

    HOLDS = auto()
    """No video degrades."""
    MOSTLY_HOLDS = auto()
    """Some videos degrade, but fewer than half."""
    DEGRADES = auto()
    """Half of the videos or more degrade."""


@dataclass(frozen=True)
class ModelStability:
    """The stability of one model's videos.

    Attributes:
        row: The model's row in the table.
        videos: Its videos with a score, by record key. Never empty.
        survival: Their Kaplan-Meier curve.
    """

    row: TableRow
    videos: Mapping[str, VideoStability]
    survival: tuple[SurvivalStep, ...]

    @cached_property
    def onsets(self) -> list[float]:
        """The onset of every video that degrades, in ascending order."""
        return sorted(video.onset for video in self.videos.values() if video.onset is not None)

    @property
    def median_seconds(self) -> float | None:
        """The time by which half of the videos have degraded, or None if fewer do."""
        return median_survival(self.survival)

    @property
    def outcome(self) -> Outcome:
        """The extent of degradation: none, some or most of the videos."""
        if not self.onsets:
            return Outcome.HOLDS
        return Outcome.MOSTLY_HOLDS if self.median_seconds is None else Outcome.DEGRADES

    @property
    def lengths(self) -> list[float]:
        """The duration of every video in seconds."""
        return [video.length for video in self.videos.values()]

    @property
    def mean_stable_seconds(self) -> float:
        """The mean stable time."""
        return fmean(video.stable_seconds for video in self.videos.values())

    @property
    def mean_severity(self) -> float:
        """The mean degradation score, or 0 if it was not scored."""
        return fmean(video.severity or 0.0 for video in self.videos.values())

    @property
    def stagnant(self) -> int:
        """The number of videos that end in a stagnant segment."""
        return sum(video.stagnation_onset is not None for video in self.videos.values())

    @property
    def mostly_stagnates(self) -> bool:
        """True if at least half of the videos stagnate."""
        return 2 * self.stagnant >= len(self.videos)

    @property
    def is_static(self) -> bool:
        """True if the model is not ranked because its videos are frozen or loop."""
        return any(flag.kind is FlagKind.STATIC and flag.unranked for flag in self.row.flags)

    @property
    def kinds(self) -> list[str]:
        """The typical kinds of degradation, most prominent first. A video's n-th kind has the weight 1/n."""
        weights: dict[str, float] = {}
        for video in self.videos.values():
            for rank, kind in enumerate(video.kinds, start=1):
                weights[kind] = weights.get(kind, 0.0) + 1 / rank
        ordered = sorted(weights, key=lambda kind: -weights[kind])
        return [kind for kind in ordered[:MAX_KINDS] if 2 * weights[kind] >= weights[ordered[0]]]

    def outlasts(self, other: ModelStability) -> bool:
        """Return whether this model has the higher mean stable time within the duration that both models cover."""
        horizon = min(max(self.lengths), max(other.lengths))
        first, second = (
            fmean(min(video.stable_seconds, horizon) for video in model.videos.values()) for model in (self, other)
        )
        return first > second

    def pick_typical_video(self, candidates: Collection[str]) -> str | None:
        """Return the key of the candidate whose stable time is closest to the model's median, or None without one."""
        videos = {key: video for key, video in self.videos.items() if key in candidates}
        should_degrade = self.outcome is Outcome.DEGRADES
        target = self.median_seconds or median(self.lengths)

        def distance(key: str) -> tuple[bool, float, float]:
            video = videos[key]
            is_atypical = (video.onset is not None) != should_degrade
            return is_atypical, abs(video.stable_seconds - target), abs((video.severity or 0.0) - severity)

        severity = self.mean_severity
        return min(videos, key=distance, default=None)


def summarize_stability(results: Results, rows: Sequence[TableRow]) -> tuple[ModelStability, ...]:
    """Return the stability of every model that has such scores, the longest-lasting first within each block.

    See `_rank_key` for the order. The result is empty if the user's selection of metrics leaves out both `degradation`
    and `stable_time`.
    """
    if {DEGRADATION, STABLE_TIME}.isdisjoint(metric.name for metric in results.info.metrics):
        return ()
    models = []
    for row in rows:
        records = results.finished(row.method)
        videos = {record.key: video for record in records if (video := read_record_stability(record))}
        if not videos:
            continue
        prompts = len({record.prompt_key for record in records if record.key in videos})
        seconds = [video.stable_seconds for video in videos.values()]
        degraded = [video.onset is not None for video in videos.values()]
        models.append(ModelStability(row, videos, estimate_survival(seconds, degraded, prompts)))
    return tuple(sorted(models, key=_rank_key))


def with_survival_mean(row: TableRow, columns: Sequence[MetricInfo], results: Results) -> TableRow:
    """Return a row whose stable time is marked as a lower bound if a video ends before it degrades."""
    videos = filter(None, map(read_record_stability, results.finished(row.method)))
    if any(map(is_stable_time, columns)) and any(video.onset is None for video in videos):
        return replace(row, lower_bounds=frozenset({STABLE_TIME}))
    return row


def describe_detector(records: Sequence[Record]) -> str:
    """Return a sentence that names the variant of the degradation metric, or "" if no score states one."""
    scores = (record.scores.get(name) for record in records for name in (DEGRADATION, STABLE_TIME))
    variants = sorted({str(score.parts["variant"]) for score in scores if score and "variant" in score.parts})
    names = [DETECTORS.get(variant, variant) for variant in variants]
    return f"Degradation is detected with {' and '.join(names)}." if names else ""


def is_comparable(row: TableRow) -> bool:
    """Return whether a model's stable time may be compared with that of the other models."""
    return row.is_compared_on(STABLE_TIME) and row.is_compared_on(DEGRADATION)


def _rank_key(model: ModelStability) -> tuple[int, bool, bool, bool, float, float]:
    """Sort by stable time, and break ties by degradation.

    Models that never degrade come first however short their videos are, because their stable time is only a lower
    bound. Within each of the two groups, comparable models precede the others. Frozen and looping models come last.
    """
    row = model.row
    is_ranked = row.ranked and is_comparable(row)
    stable_seconds = round(model.mean_stable_seconds, 6)
    block = BLOCKS.index(row.block)
    return block, model.is_static, bool(model.onsets), not is_ranked, -stable_seconds, model.mean_severity
