"""Measure how long each video and each model lasts, from the time to failure and the stability scores."""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property
from statistics import fmean

from bench.analysis.stats.survival import RestrictedMean, SurvivalStep, estimate_survival, median_survival
from bench.analysis.temporal.onset_breaks import find_declared_onsets
from bench.store.external_videos import stated_rate
from bench.store.records import Record, StoredScore
from metrics.api import Score
from metrics.failures.rules import BROKEN, find_degradation_metric
from metrics.failures.time_to_failure import TIME_TO_FAILURE, read_checks, score_video
from metrics.files import ScoredFile
from metrics.stability import DEGRADATION, STAGNATION, reports_onset
from metrics.stability.kinds import parse_kinds
from metrics.stability.persistence import Persistence, classify_persistence
from metrics.stability.severity import COLLAPSE, is_borderline

MAX_KINDS = 2
"""Kinds of degradation that are named for a video."""

MIN_EXCESS_STAGNATION = 1 / 3
"""Stagnation counts against a model if its fraction of stagnant prompts exceeds another model's by this much."""


@dataclass(frozen=True)
class VideoStability:
    """The stability of one video.

    Attributes:
        length: Duration in seconds.
        onset: Second of the first failure, or None if none was found. It exceeds `length` if the video fails in a part
            that the table does not compare. Statistics use `stable_seconds`.
        kinds: Kinds of degradation, strongest first. Keys of `metrics.stability.kinds.KINDS`.
        severity: The `degradation` score, or None if only `stable_time` was scored.
        stagnation_onset: Second from which the video shows no progress until its end, or None.
        has_stagnation_score: False if stagnation was not scored or is undefined, as for a short clip.
        broken: How the video is broken from its start (a key of `metrics.content.KINDS`), or "". Its onset is then 0.
        prompt: The key of its prompt.
        subject_onset: Second from which the video shows another subject or scene, or None.
        cause: The kind of the first failure, or "". A key of `metrics.failures.rules.FAILURE_KINDS`.
        degradation_onset: Second at which degradation becomes clear, even after another failure, or None.
        degradation: The score from which `persistence` is read, or None.
        num_frames: The length of the video in frames.
        has_time: False if it was checked for fewer kinds of failure than other videos of the table.
        has_degradation_score: False if the video was checked only for the other kinds of failure.
        blank_onset: Second at which its first blank stretch begins, or None. That alone does not count as a failure.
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
    cause: str = ""
    degradation_onset: float | None = None
    degradation: Score | StoredScore | None = field(default=None, repr=False)
    num_frames: int = 0
    has_time: bool = True
    has_degradation_score: bool = True
    blank_onset: float | None = None

    @cached_property
    def persistence(self) -> Persistence | None:
        """The course of the degradation: lasting, passing, or only in the last seconds. None if it is unknown."""
        if self.degradation is None or not self.degradation.series or self.degradation_onset is None:
            return None
        return classify_persistence(self.degradation.series, self.num_frames)

    @property
    def stable_seconds(self) -> float:
        """The time to failure as statistics count it: the onset, but at most the length."""
        return self.length if self.onset is None else min(self.onset, self.length)

    @property
    def is_borderline(self) -> bool:
        """True if the severity is so close to the threshold that the opposite verdict is plausible."""
        if self.cause not in ("", DEGRADATION):
            return False
        return self.severity is not None and is_borderline(self.severity)


def read_stability(
    scores: Mapping[str, Score | StoredScore], num_frames: int, fps: float, broken: str = ""
) -> VideoStability | None:
    """Return how long a video lasts, or None if that was not scored or its frame rate is unknown (`fps` is 0)."""
    degradation_metric = find_degradation_metric(scores)
    degradation = scores[degradation_metric] if degradation_metric else None
    failure = scores.get(TIME_TO_FAILURE.name)
    if not read_checks(failure):
        failure = degradation  # Without a time to failure, only degradation counts.
    if failure is None or not fps:
        return None
    length = num_frames / fps
    if broken:
        return VideoStability(length, 0.0, (), COLLAPSE, None, has_stagnation_score=False, broken=broken, cause=BROKEN)
    with_onset = {name: score for name, score in scores.items() if score.value is not None and reports_onset(score)}
    subject_changes = find_declared_onsets(with_onset).get("identity", [])
    onset = _read_onset(failure, fps)
    # The time to failure describes a degradation itself if the other scores end before it.
    kinds = failure.parts.get("kinds") or (degradation.parts.get("kinds") if degradation else None)
    severity = failure.parts.get("severity", with_onset[DEGRADATION].value if DEGRADATION in with_onset else None)
    return VideoStability(
        length=length,
        onset=onset,
        cause="" if onset is None else str(failure.parts.get("cause", DEGRADATION)),
        degradation_onset=_read_onset(degradation, fps),
        kinds=parse_kinds(str(kinds or "")),
        severity=None if severity is None else float(severity),
        stagnation_onset=_read_onset(with_onset.get(STAGNATION), fps),
        has_stagnation_score=STAGNATION in with_onset,
        subject_onset=min((change.frame / fps for change in subject_changes), default=None),
        degradation=degradation,
        num_frames=num_frames,
        has_degradation_score=degradation is not None,
        has_time=failure.value is not None,
    )


def read_file_stability(scored: ScoredFile) -> VideoStability | None:
    """Return how long a video that was scored on its own lasts, or None if that is unknown."""
    if not scored.probe.fps_known or find_degradation_metric(scored.scores) is None:
        return None
    failure = score_video(scored.scores, scored.num_frames, scored.probe.fps, is_broken=bool(scored.broken))
    scores = {**scored.scores, TIME_TO_FAILURE.name: failure}
    return read_stability(scores, scored.num_frames, scored.probe.fps, scored.broken or "")


def read_record_stability(record: Record, *, degradation_only: bool = False) -> VideoStability | None:
    """Return how long the video of a record lasts, or None if that is unknown.

    With `degradation_only`, the onset is the stable time instead of the time to failure.
    """
    if record.status != "ok":
        return None
    scores = dict(record.scores)
    if degradation_only:
        scores.pop(TIME_TO_FAILURE.name, None)
    video = read_stability(scores, record.num_frames, stated_rate(record), record.broken or "")
    if video is None:
        return None
    blank_onsets = [start / stated_rate(record) for start, _ in record.blank_spans if start < record.num_frames]
    return replace(video, prompt=record.prompt_key, blank_onset=min(blank_onsets, default=None))


def _read_onset(score: Score | StoredScore | None, fps: float) -> float | None:
    if score is None:
        return None
    frame = score.parts.get("onset_frame")
    return None if frame is None else float(frame) / fps


@dataclass(frozen=True)
class StabilityStatistics:
    """The stability of one model's videos.

    Attributes:
        videos: The videos with a score, by record key. Never empty.
        stand_ins: What each lost video counts as in the survival curve, by record key.
    """

    videos: Mapping[str, VideoStability]
    stand_ins: Mapping[str, VideoStability] = field(default_factory=dict, kw_only=True)

    def select(self, keys: Collection[str]) -> StabilityStatistics | None:
        """Return the statistics of some of the videos, or None if none of these has a score."""
        videos = {key: video for key, video in self.videos.items() if key in keys}
        stand_ins = {key: video for key, video in self.stand_ins.items() if key in keys}
        return StabilityStatistics(videos, stand_ins=stand_ins) if videos else None

    @cached_property
    def survival(self) -> tuple[SurvivalStep, ...]:
        """The Kaplan-Meier curve."""
        return estimate_survival(*self._observe())

    @cached_property
    def onsets(self) -> list[float]:
        """The onset of every video that fails, in ascending order."""
        return sorted(video.onset for video in self.videos.values() if video.onset is not None)

    @cached_property
    def failed(self) -> list[VideoStability]:
        """The videos that fail, except those that are broken from the start."""
        return [video for video in self.videos.values() if video.onset is not None and not video.broken]

    @property
    def causes(self) -> dict[str, int]:
        """The number of `failed` videos by the kind of their first failure, the most frequent kind first."""
        return dict(Counter(video.cause for video in self.failed).most_common())

    @property
    def main_cause(self) -> str:
        """The most frequent kind of first failure among the `failed` videos, or "" if there are none."""
        return next(iter(self.causes), "")

    @property
    def main_kind(self) -> str:
        """The most frequent kind of degradation among the videos that first fail by it, or "" if none is known."""
        counts: Counter[str] = Counter()
        position_sums: Counter[str] = Counter()  # A video lists its strongest kind first. Stronger kinds win a tie.
        for video in self.failed:
            for position, kind in enumerate(video.kinds if video.cause == DEGRADATION else ()):
                counts[kind] += 1
                position_sums[kind] += position
        return max(counts, key=lambda kind: (counts[kind], -position_sums[kind]), default="")

    @property
    def num_blank(self) -> int:
        """The number of videos that pass the checks, although they have a blank stretch."""
        return sum(video.onset is None and video.blank_onset is not None for video in self.videos.values())

    @property
    def median_seconds(self) -> float | None:
        """The time by which half of the videos have failed. None if fewer do, or if it would rest on one video."""
        return median_survival(self.survival)

    @property
    def lengths(self) -> list[float]:
        """The duration of every video in seconds."""
        return [video.length for video in self.videos.values()]

    @cached_property
    def restricted_mean(self) -> RestrictedMean:
        """The mean time to failure, as the area under the survival curve."""
        return RestrictedMean(*self._observe())

    @property
    def is_censored(self) -> bool:
        """True if a video ends before it fails. The mean time to failure is then a lower bound."""
        return any(video.onset is None or video.onset >= video.length for video in self.videos.values())

    @property
    def mean_severity(self) -> float:
        """The mean degradation score, or 0 if it was not scored."""
        return fmean(video.severity or 0.0 for video in self.videos.values())

    @property
    def borderline(self) -> int:
        """The number of videos with a borderline verdict."""
        return sum(video.is_borderline for video in self.videos.values())

    @property
    def mostly_stagnates(self) -> bool:
        """True if at least half of the videos with a stagnation score stagnate."""
        checked = [video for video in self.videos.values() if video.has_stagnation_score]
        num_stagnant = sum(video.stagnation_onset is not None for video in checked)
        return 0 < len(checked) <= 2 * num_stagnant

    def stagnates_more_than(self, other: StabilityStatistics) -> bool:
        """Return whether this model mostly stagnates, although another model shows that its prompts allow motion."""
        if not self.mostly_stagnates:
            return False
        own, others = self._stagnates_by_prompt, other._stagnates_by_prompt
        shared = own.keys() & others.keys()
        excess = sum(own[prompt] - others[prompt] for prompt in shared)
        return bool(shared) and excess >= MIN_EXCESS_STAGNATION * len(shared)

    @cached_property
    def _stagnates_by_prompt(self) -> dict[str, float]:
        """The fraction of each prompt's videos that stagnate."""
        verdicts: dict[str, list[bool]] = {}
        for video in self.videos.values():
            if video.has_stagnation_score:
                verdicts.setdefault(video.prompt, []).append(video.stagnation_onset is not None)
        return {prompt: fmean(values) for prompt, values in verdicts.items()}

    def _observe(self) -> tuple[list[float], list[bool], list[str]]:
        """Return the arguments of `estimate_survival`."""
        videos = {**self.videos, **self.stand_ins}.values()
        seconds = [video.stable_seconds for video in videos]
        failed = [video.onset is not None for video in videos]
        return seconds, failed, [video.prompt for video in videos]


def read_model_stability(records: Iterable[Record], *, degradation_only: bool = False) -> StabilityStatistics | None:
    """Return the stability of one model's finished videos, or None if none of them has such a score."""
    videos = {}
    for record in records:
        video = read_record_stability(record, degradation_only=degradation_only)
        if video is not None and video.has_time:
            videos[record.key] = video
    return StabilityStatistics(videos) if videos else None
