"""Turn the onsets that metrics report into breaks.

A metric declares its break with `metrics.api.Onset`. Two metrics need rules of their own: `degradation` names several
kinds per video, and `stagnation` from the first frame on is not a change for the worse.
"""

from collections.abc import Iterator, Mapping, Sequence
from types import MappingProxyType

from bench.errors import PluginError
from metrics.api import MetricInfo
from metrics.cards import apply_card, metrics_with_onset
from metrics.failures.break_types import Finding, Kind
from metrics.stability import DEGRADATION, STAGNATION, reports_onset
from metrics.stability.kinds import KINDS, parse_kinds
from metrics.stability.remarks import describe_notes
from metrics.stability.severity import CLEAR
from metrics.stability.variants import ScoreLike

BREAK_KINDS: Mapping[str, Kind] = MappingProxyType(
    {
        "oversaturation": "colour",
        "color_cast": "colour",
        "darkening": "exposure",
        "washing_out": "exposure",
        "blur": "sharpness",
        "noise": "noise",
        "loss_of_structure": "structure",
    }
)
"""The value of `Break.kind`, which programs read, for each kind of degradation. Readers see `Break.label`."""

MIN_STAGNANT_PERCENT = 100 / 3
"""The minimum percentage of a video that its final stagnant segment covers."""


def find_declared_onsets(
    scores: Mapping[str, ScoreLike], metrics: Sequence[MetricInfo] = ()
) -> dict[Kind, list[Finding]]:
    """Return the findings of the metrics that declare an onset, by kind. A kind that no score checks has no entry.

    Args:
        scores: The scores of a video by metric.
        metrics: The descriptions of these metrics. Built-in metrics may be left out.
    """
    described = {metric.name: metric for metric in (*metrics_with_onset(), *metrics)}
    findings: dict[Kind, list[Finding]] = {}
    for name, score in scores.items():
        if name not in described or not reports_onset(score):
            continue
        metric = apply_card(described[name])
        onset = metric.onset
        if onset is None:
            continue
        of_kind = findings.setdefault(onset.kind, [])
        frame = score.parts["onset_frame"]
        if frame is None or score.value is None:
            continue
        if isinstance(frame, str) or frame < 0:
            raise PluginError(f"metric {name}: parts['onset_frame'] is {frame!r}; return a frame index or None")
        excess = onset.threshold - score.value if metric.better == "higher" else score.value - onset.threshold
        evidence = 1 + excess / onset.threshold
        unit = onset.unit or metric.unit
        of_kind.append(Finding(int(frame), onset.kind, evidence, name, score.value, unit, onset.label))
    return findings


def has_degradation(scores: Mapping[str, ScoreLike]) -> bool:
    """Return whether a video has a value from the built-in `degradation` metric."""
    score = scores.get(DEGRADATION)
    if score is None or score.value is None:
        return False
    return reports_onset(score) and {"variant", "kinds"} <= score.parts.keys()


def find_degradation(score: ScoreLike) -> Iterator[Finding]:
    """Yield a finding at the onset of degradation for each kind of break that it involves, the strongest first."""
    onset = score.parts["onset_frame"]
    if onset is None or score.value is None:
        return
    labels: dict[Kind, list[str]] = {}
    for name in parse_kinds(str(score.parts["kinds"])):
        labels.setdefault(BREAK_KINDS.get(name, "structure"), []).append(KINDS.get(name, name))
    for kind, names in labels.items():
        label = ", ".join(names)
        yield Finding(int(onset), kind, score.value / CLEAR, DEGRADATION, score.value, "on a scale of 0 to 3", label)


def describe_detector_notes(
    scores: Mapping[str, ScoreLike], metrics: Sequence[str] = (DEGRADATION, STAGNATION)
) -> tuple[str, ...]:
    """Return the distinct remarks of some metrics on a video, such as that black bars were left out."""
    notes: list[str] = []
    for name in metrics:
        if name in scores:
            notes += describe_notes(scores[name].parts.get("notes"))
    return tuple(dict.fromkeys(notes))


def find_stagnation(score: ScoreLike | None, *, from_start: bool = False) -> Iterator[Finding]:
    """Yield where a video stops making progress until its end.

    A video that is static from its first frame never gets worse, so it has a finding only with `from_start`.
    """
    if score is None or score.value is None or "stagnant" not in score.series:
        return
    onset = score.parts.get("onset_frame")
    if onset is None or (onset == 0 and not from_start):
        return
    evidence = score.value / MIN_STAGNANT_PERCENT
    yield Finding(int(onset), "stagnation", evidence, STAGNATION, score.value, "% of the video")
