"""Find the moments at which a video gets worse, from its stored scores.

This module combines the findings of `metrics.failures.events` with drifts. Drifts of the image
(color, exposure, sharpness, noise, structure) start at the onset that the `degradation` metric reports. Other metrics
declare the break that starts at their onset, such as a change of the subject.
A change that a later prompt requests is not a break.

Example: a video that freezes after its twentieth frame.
    >>> series = {"difference": [5.0] * 20 + [0.0] * 20, "frozen": [0.0] * 20 + [1.0] * 20}
    >>> [found.kind for found in find_breaks({"stillness": StoredScore(50.0, series=series)}, fps=10.0)]
    ['freeze']
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from types import MappingProxyType
from typing import get_args

from bench.analysis.temporal.onset_breaks import (
    find_declared_onsets,
    find_degradation,
    find_stagnation,
    has_degradation,
)
from bench.analysis.temporal.subject_change import find_subject_change
from bench.store.records import StoredScore
from metrics.api import MetricInfo, OnsetKind
from metrics.continuity.opening import OPENING_SERIES
from metrics.continuity.replay_matching import REPLAY_SERIES
from metrics.failures.break_types import LOOP, RESET, Finding, Kind, SeriesByMetric
from metrics.failures.events import find_events, list_checkable_events
from metrics.failures.motion import find_flagged_loop
from metrics.failures.switches import NO_SWITCHES, Switches
from metrics.features.rigid_motion import RIGID_SERIES
from metrics.motion.local_change import LOCAL_CHANGE
from metrics.stability import DEGRADATION, STAGNATION
from metrics.stability.variants import ScoreLike

KINDS: Mapping[Kind, str] = MappingProxyType(
    {
        "cut": "the picture jumps",
        "seam": "a jump where two chunks were joined",
        RESET: "a jump back to the beginning",
        "freeze": "the video freezes",
        "colour": "the colors drift",
        "exposure": "the brightness drifts",
        "sharpness": "the image loses contrast and detail",
        "noise": "the image becomes noisy",
        "text": "the video drifts away from the prompt",
        "identity": "the subject changes",
        "flash": "contrast or brightness jumps within the same scene",
        "structure": "objects lose their shape",
        "stagnation": "the video stops making progress",
        "broken": "the video is broken from the start",
        LOOP: "the video replays earlier frames",
        "reversal": "the video plays backwards",
        "moving_still": "a still image that only pans or zooms",
    }
)
"""A description of each kind of break. Only plugins find the kind "text"."""


@dataclass(frozen=True)
class Break:
    """A moment at which a video gets worse.

    Attributes:
        frame: The first affected frame.
        seconds: Its time, or None if the frame rate is unknown.
        kind: A key of `KINDS`.
        certainty: 0.5 at the detection threshold, approaching 1 far above it.
        metric: The metric whose series shows the break.
        size: The size of the effect, in `unit`.
        unit: The unit of `size`.
        label: The name to display: "reset" for the kind "loop", "loop" for "repeat", "jump" for a "cut" within one
            scene, the kinds of degradation as that metric names them, and otherwise `kind` in words.
    """

    frame: int
    seconds: float | None
    kind: Kind
    certainty: float
    metric: str
    size: float
    unit: str
    label: str = ""


DRIFTS: frozenset[Kind] = frozenset(get_args(OnsetKind))
"""The kinds of breaks that persist once they have started."""

LASTING_KINDS: frozenset[Kind] = DRIFTS | {"stagnation", LOOP, "reversal", "moving_still"}
"""The kinds of breaks that describe a span of the video, and not one moment."""

FIRST_FRAME_OF_SERIES = MappingProxyType({"clip": 0, "exposure": 0, "subject_consistency": 1})
"""The metrics in whose series drifts are found, with the frame that the first value belongs to."""


def find_breaks(
    scores: Mapping[str, ScoreLike],
    fps: float,
    seams: Sequence[int] = (),
    switches: Switches = NO_SWITCHES,
    *,
    metrics: Sequence[MetricInfo] = (),
) -> list[Break]:
    """Return the breaks of a video, the most certain first.

    Args:
        scores: The scores of the video by metric.
        fps: The frame rate, or 0 if it is unknown.
        seams: The declared first frames of chunks.
        switches: The prompt switches. Requested cuts are not breaks, and neither is a new subject after a switch.
        metrics: The descriptions of the metrics. Needed only for plugins that declare an onset.
    """
    series = {name: score.series for name, score in scores.items()}
    onsets_by_kind = find_declared_onsets(scores, metrics)
    onsets = [finding for findings in onsets_by_kind.values() for finding in findings]
    onsets += find_flagged_loop(scores.get("stillness"))
    findings = find_events(series, fps, seams, switches)
    if has_degradation(scores):
        findings += find_degradation(scores[DEGRADATION])
    findings += onsets
    if "identity" not in onsets_by_kind:
        findings += find_subject_change(_slice_first_prompt(series, switches))
    last_frozen = max((finding.frame + finding.size for finding in findings if finding.kind == "freeze"), default=0)
    is_frozen_at_end = last_frozen > len(series.get("stillness", {}).get("frozen", ()))
    if not is_frozen_at_end:  # a final freeze is the same event as the stagnation
        findings += find_stagnation(scores.get(STAGNATION))
    return to_breaks(findings, fps)


def checkable_kinds(scores: Mapping[str, ScoreLike]) -> frozenset[Kind]:
    """Return which of resets, loops, reversals and moving stills the scores of a video can show."""
    return list_checkable_events({name: score.series for name, score in scores.items()})


def drop_newer_series(scores: Mapping[str, StoredScore]) -> dict[str, StoredScore]:
    """Return the scores without the series that not all stored videos have, to judge all by the same rules."""
    reduced = dict(scores)
    for metric, newer in (("collapse", OPENING_SERIES), ("stillness", (*REPLAY_SERIES, *RIGID_SERIES, LOCAL_CHANGE))):
        if metric in scores:
            reduced[metric] = drop_series(scores[metric], newer)
    return reduced


def drop_series(score: StoredScore, names: Collection[str]) -> StoredScore:
    """Return a score without some of its series."""
    return replace(score, series={name: values for name, values in score.series.items() if name not in names})


def to_breaks(findings: Sequence[Finding], fps: float) -> list[Break]:
    """Convert the findings of the detectors to breaks, the most certain first."""
    breaks = []
    for finding in findings:
        event = Break(
            frame=finding.frame,
            seconds=finding.frame / fps if fps else None,
            kind=finding.kind,
            certainty=1 - 0.5 / max(1.0, finding.evidence),
            metric=finding.metric,
            size=finding.size,
            unit=finding.unit,
            label=finding.label or finding.kind,
        )
        breaks.append(event)
    return sorted(breaks, key=lambda event: (-event.certainty, event.frame))


def _slice_first_prompt(series: SeriesByMetric, switches: Switches) -> SeriesByMetric:
    """Return the series in which drifts are found, up to the first switch. Later frames may differ from the opening."""
    sliced = {}
    for metric, first_frame in FIRST_FRAME_OF_SERIES.items():
        if metric in series:
            end = switches.frames[0] - first_frame if switches.frames else None
            sliced[metric] = {name: values[:end] for name, values in series[metric].items()}
    return sliced
