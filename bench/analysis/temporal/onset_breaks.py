"""Turn the onsets that `degradation` and `stagnation` report into breaks."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from types import MappingProxyType

from bench.analysis.temporal.findings import Finding, Kind
from metrics.stability.kinds import KINDS, parse_kinds
from metrics.stability.severity import CLEAR
from metrics.stability.variants import ScoreLike

DEGRADATION = "degradation"
STAGNATION = "stagnation"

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


def has_degradation(scores: Mapping[str, ScoreLike]) -> bool:
    """Return whether a video has a value from the built-in `degradation` metric."""
    score = scores.get(DEGRADATION)
    return score is not None and score.value is not None and {"variant", "onset_frame", "kinds"} <= score.parts.keys()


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


def find_stagnation(score: ScoreLike | None) -> Iterator[Finding]:
    """Yield where a video stops making progress until its end. A video that is static from the start has no break."""
    if score is None or score.value is None or "stagnant" not in score.series:
        return
    if onset := score.parts.get("onset_frame"):
        evidence = score.value / MIN_STAGNANT_PERCENT
        yield Finding(int(onset), "stagnation", evidence, STAGNATION, score.value, "% of the video")
