"""Define the ways in which a video can fail, and find the frame at which it fails in each way.

`FAILURE_KINDS`, at the end of this file, lists them all. To add a kind, write a function that finds its first frame,
and add an entry there. Stagnation, a new subject and a single jump are not failures, because a prompt may ask for them.

Example: a video of 10 fps that freezes at frame 21.
    >>> from metrics.api import Score
    >>> series = {"difference": [5.0] * 20 + [0.0] * 40, "frozen": [0.0] * 20 + [1.0] * 40}
    >>> find_failures(ScoredVideo({"stillness": Score(66.7, {}, series)}, num_frames=61, fps=10.0)).first_frames
    {'freeze': 21}
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property, partial
from types import MappingProxyType

from metrics.failures.break_types import LOOP, RESET, Finding, Kind, SeriesByMetric
from metrics.failures.events import find_events, list_checkable_events
from metrics.failures.freezes import find_lasting_freeze
from metrics.failures.jumps import CUT_DETECTORS
from metrics.failures.motion import find_flagged_loop
from metrics.failures.switches import NO_SWITCHES, Switches
from metrics.stability import DEGRADATION, STABLE_TIME, reports_onset
from metrics.stability.persistence import find_degraded_spans
from metrics.stability.severity import summarize_severity
from metrics.stability.variants import ScoreLike

BROKEN = "broken"
STILLNESS = "stillness"

MILD_SEVERITY = 2.0
"""A degradation below this severity is mild. It does not count as a failure if the video recovers from it."""

MAX_EXCUSED_SECONDS = 20.0
"""A video counts as recovered only if it continues for long enough after a degradation has ended.

If the degradation lasted up to this long, one more frame is enough. If it lasted longer, the video must continue for
the excess time. For example, a degradation of 30 s must be followed by 10 s of video.

Do not set this value below 19 s, because some clean videos would then count as failed.
"""

RECURRING_JUMPS = 3
"""Cuts and flashes count as recurring once there have been this many within `RECURRENCE_SECONDS`."""

RECURRENCE_SECONDS = 30.0

SAME_EVENT_SECONDS = 1.0
"""Findings that are closer than this describe one event, such as the start and the end of a flash."""

IGNORED_METRICS = ("seams", *CUT_DETECTORS)
"""Metrics that the rules never read. The time to failure is therefore the same with and without them."""


@dataclass(frozen=True)
class ScoredVideo:
    """The input of the rules.

    Attributes:
        scores: The scores by metric.
        num_frames: The number of scored frames.
        fps: The frame rate, greater than 0.
        is_broken: Whether `metrics.content` found the video broken from its start.
        switches: The prompt switches.
        shared_frames: The length of the first chunk, if all models were given the same one and did not generate it.
        frozen_from: The first frozen frame, if `metrics.content` found the video frozen.
    """

    scores: Mapping[str, ScoreLike]
    num_frames: int
    fps: float
    is_broken: bool = False
    switches: Switches = NO_SWITCHES
    shared_frames: int = 0
    frozen_from: int | None = None

    @cached_property
    def series(self) -> SeriesByMetric:
        """The series by metric, without `IGNORED_METRICS`."""
        return {name: score.series for name, score in self.scores.items() if name not in IGNORED_METRICS}

    @cached_property
    def events(self) -> list[Finding]:
        """The breaks of motion and continuity, in the order in which they happen."""
        events = [
            *find_events(self.series, self.fps, seams=(), switches=self.switches),
            *find_flagged_loop(self.scores.get(STILLNESS)),
        ]
        return sorted(events, key=lambda event: event.frame)


@dataclass(frozen=True)
class Failures:
    """The failures of one whole video.

    Attributes:
        first_frames: The first frame of each kind of failure that the video has, in the order of `FAILURE_KINDS`.
        checked: The kinds of failure for which the video has the required scores.
        num_frames: The number of scored frames.
        fps: The frame rate.
    """

    first_frames: Mapping[str, int]
    checked: tuple[str, ...]
    num_frames: int
    fps: float


@dataclass(frozen=True)
class FailureKind:
    """One way in which a video can fail.

    Attributes:
        noun: Its name in tables and lists.
        verb: What a video or model with this failure does.
        can_check: Whether the stored scores of a video allow the whole check.
        find: The rule. It returns the frame at which a video fails, or None if its scores show no such failure.
    """

    noun: str
    verb: str
    can_check: Callable[[ScoredVideo], bool]
    find: Callable[[ScoredVideo], int | None]


def find_degradation_metric(scores: Mapping[str, ScoreLike]) -> str | None:
    """Return the name of the score that states the onset of degradation, or None if there is none."""
    for name in (DEGRADATION, STABLE_TIME):
        # A plugin may have one of these names. Its score has no onset, which must not count as "never degrades".
        if name in scores and scores[name].value is not None and reports_onset(scores[name]):
            return name
    return None


def _has_degradation_score(video: ScoredVideo) -> bool:
    return find_degradation_metric(video.scores) is not None


def _has_frame_differences(video: ScoredVideo) -> bool:
    return STILLNESS in video.scores and {"frozen", "difference"} <= video.scores[STILLNESS].series.keys()


def _can_find_event(kind: Kind, video: ScoredVideo) -> bool:
    return kind in list_checkable_events(video.series)


def _find_broken_start(video: ScoredVideo) -> int | None:
    return 0 if video.is_broken else None


def _find_degradation(video: ScoredVideo) -> int | None:
    """Return the onset of the first degradation that is more than mild, or from which the video does not recover."""
    metric = find_degradation_metric(video.scores)
    if metric is None:
        return None
    score = video.scores[metric]
    for start, stop in _join_relapses(find_degraded_spans(score, video.num_frames)):
        if not _has_recovered(video, start, stop):
            return start
        severity = summarize_severity(score.series, start, stop) or 0.0
        if severity >= MILD_SEVERITY:
            return start
    return None


def _join_relapses(spans: Sequence[tuple[int, int]]) -> list[tuple[int, int]]:
    """Join degraded spans across every recovery that is shorter than the degradation before it.

    Example: a recovery of 5 frames does not end a degradation of 10 frames, but one of 70 frames does.
        >>> _join_relapses([(0, 10), (15, 30), (100, 110)])
        [(0, 30), (100, 110)]
    """
    joined = list(spans[:1])
    for start, stop in spans[1:]:
        previous_start, previous_stop = joined[-1]
        degraded_frames = previous_stop - previous_start
        recovered_frames = start - previous_stop
        if recovered_frames < degraded_frames:
            joined[-1] = previous_start, stop
        else:
            joined.append((start, stop))
    return joined


def _has_recovered(video: ScoredVideo, start: int, stop: int) -> bool:
    """Return whether the video continues for long enough after a degradation in frames start <= i < stop."""
    degraded_frames = stop - start
    excused_frames = int(MAX_EXCUSED_SECONDS * video.fps)
    required_frames = max(1, degraded_frames - excused_frames)
    remaining_frames = video.num_frames - stop
    return remaining_frames >= required_frames


def _find_first_event(kind: Kind, video: ScoredVideo) -> int | None:
    """Return the frame of the first event of a kind, or the end of the shared first chunk if that is later."""
    for event in video.events:
        if event.kind == kind:
            return max(event.frame, video.shared_frames)
    return None


def _find_lasting_freeze(video: ScoredVideo) -> int | None:
    """Return the first repeated frame of the first lasting freeze, or 0 if the video is frozen from its start."""
    if not _has_frame_differences(video):
        return None if video.frozen_from is None else max(video.frozen_from, video.shared_frames)
    # Frame pair i consists of frames i and i + 1. Start at the pair that ends at the first generated frame.
    last_shared_frame = max(0, video.shared_frames - 1)
    pair_index = find_lasting_freeze(video.series, video.fps, first_pair=last_shared_frame)
    if pair_index is None:
        return None
    if pair_index == 0:
        return 0
    return pair_index + 1  # The second frame of the pair is the first one that repeats.


def _find_recurring_jumps(kind: Kind, video: ScoredVideo) -> int | None:
    """Return the frame at which the video fails by recurring jumps of one kind, "cut" or "flash".

    Find the first group of `RECURRING_JUMPS` cuts and flashes within `RECURRENCE_SECONDS`. If most of the group is of
    this kind, return the frame of its last jump. Otherwise return None. For example, cuts at 5 s and 12 s and a flash
    at 20 s give 20 s for "cut", and None for "flash".
    """
    group = _find_recurring_group(video)
    is_main_kind = sum(jump.kind == kind for jump in group) > RECURRING_JUMPS / 2
    return group[-1].frame if is_main_kind else None


def jumps_at_switches(video: ScoredVideo) -> bool:
    """Return whether most of the jumps by which a video fails are at prompt switches that request no cut."""
    unmarked = tuple(frame for frame in video.switches.frames if frame not in video.switches.cuts)
    if not unmarked:
        return False
    jumps = [jump.frame for jump in _find_recurring_group(video)]
    return len(Switches(unmarked, cuts=unmarked).match_cuts(jumps, video.fps)) > RECURRING_JUMPS / 2


def _find_recurring_group(video: ScoredVideo) -> list[Finding]:
    """Return the first `RECURRING_JUMPS` cuts and flashes within `RECURRENCE_SECONDS`, or [] if there are none."""
    if not _has_frame_differences(video):
        return []
    jumps = _list_separate_jumps(video)
    for first in range(len(jumps) - RECURRING_JUMPS + 1):
        group = jumps[first : first + RECURRING_JUMPS]
        is_recurring = group[-1].frame - group[0].frame <= RECURRENCE_SECONDS * video.fps
        if is_recurring:
            return group
    return []


def _list_separate_jumps(video: ScoredVideo) -> list[Finding]:
    """Return the cuts and flashes after the shared first chunk. Of several that form one event, keep the first."""
    jumps: list[Finding] = []
    for event in video.events:
        if event.kind not in ("cut", "flash") or event.frame < video.shared_frames:
            continue
        is_same_event = bool(jumps) and event.frame - jumps[-1].frame < SAME_EVENT_SECONDS * video.fps
        if not is_same_event:
            jumps.append(event)
    return jumps


def _fail_at_first(kind: Kind, noun: str, verb: str) -> FailureKind:
    """Return a kind of failure for which a single event suffices."""
    return FailureKind(noun, verb, can_check=partial(_can_find_event, kind), find=partial(_find_first_event, kind))


def _fail_if_recurring(kind: Kind, noun: str, verb: str) -> FailureKind:
    """Return a kind of failure that needs `RECURRING_JUMPS` events."""
    return FailureKind(noun, verb, can_check=_has_frame_differences, find=partial(_find_recurring_jumps, kind))


FAILURE_KINDS: Mapping[str, FailureKind] = MappingProxyType(
    {
        BROKEN: FailureKind(noun="broken start", verb="is broken", can_check=lambda _: True, find=_find_broken_start),
        "moving_still": _fail_at_first("moving_still", noun="moving still", verb="is only a moving still image"),
        "freeze": FailureKind(
            noun="freeze", verb="freezes", can_check=_has_frame_differences, find=_find_lasting_freeze
        ),
        "loop": _fail_at_first(LOOP, noun="loop", verb="loops"),
        "reversal": _fail_at_first("reversal", noun="reversal", verb="plays backwards"),
        "reset": _fail_at_first(RESET, noun="reset", verb="returns to its opening"),
        DEGRADATION: FailureKind(
            noun="degradation", verb="degrades", can_check=_has_degradation_score, find=_find_degradation
        ),
        # Users see recurring cuts under the name "recurring jumps", because these cuts often stay within one scene.
        "cuts": _fail_if_recurring("cut", noun="recurring jumps", verb="keeps jumping"),
        "flashes": _fail_if_recurring("flash", noun="recurring flashes", verb="keeps flashing"),
    }
)
"""Every kind of failure by name. If several begin within `SAME_EVENT_SECONDS`, the one listed first is the cause.

See `time_to_failure.score_failures`.
"""


def find_failures(video: ScoredVideo) -> Failures:
    """Return the first frame of each kind of failure. A video that is broken from its start has only that failure."""
    checked = tuple(name for name, kind in FAILURE_KINDS.items() if kind.can_check(video))
    if video.is_broken:
        first_frames = {BROKEN: 0}
    else:
        results = {name: kind.find(video) for name, kind in FAILURE_KINDS.items()}
        first_frames = {name: frame for name, frame in results.items() if frame is not None}
    return Failures(first_frames, checked, video.num_frames, video.fps)
