"""The stability scores of a broken video.

The measured values only say that such a video stays as it began. Every table and `metrics.score_frames` replace them.
"""

from collections.abc import Mapping
from dataclasses import replace

from metrics.api import Part, Score
from metrics.stability import DEGRADATION, STABLE_TIME, reports_onset
from metrics.stability.severity import COLLAPSE

FAILED_VALUES = {DEGRADATION: COLLAPSE, STABLE_TIME: 0.0}
FAILED_PARTS: Mapping[str, Part] = {"onset_frame": 0, "onset_seconds": 0.0, "capped": False, "kinds": "", "notes": ""}
FAILED_SAMPLES = {"severity": COLLAPSE, "degraded": 1.0}
"""The values, parts and series values of a video that has collapsed at its first frame."""


def fail_at_start(metric: str, score: Score, kind: str) -> Score:
    """Return the score of a collapse at 0 s, with the part `broken`. Metrics without an onset keep their score."""
    if metric not in FAILED_VALUES or not reports_onset(score):
        return score
    parts = {name: FAILED_PARTS.get(name, part) for name, part in score.parts.items()}
    series = dict(score.series)
    for name in FAILED_SAMPLES.keys() & series.keys():
        series[name] = [FAILED_SAMPLES[name]] * len(series[name])
    return replace(score, value=FAILED_VALUES[metric], parts={**parts, "broken": kind}, series=series)
