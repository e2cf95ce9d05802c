"""The metrics and flow estimators under validation, by the weights on this machine, and the numbers read from them.

Example:
    >>> sorted({*instruments(network=True)} - {*instruments()})[:3]
    ['dynamic', 'jumps', 'mawe_mini']
    >>> [reading.name for reading in MEASUREMENTS if reading.metric == "stillness"]
    ['stillness', 'repeated']
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Literal

from generators.mini.renderer import FPS
from generators.weights import find_weights, resolve_weights, weights_table
from metrics.aggregation.drift import DRIFTS
from metrics.alignment.clip import ClipScore
from metrics.api import Metric, Score, mean_or_none
from metrics.appearance.color_drift import ColorDrift
from metrics.appearance.exposure import Exposure
from metrics.continuity.repetition import Repetition, SinkCollapse
from metrics.continuity.scuts import SceneCuts
from metrics.continuity.seams import Seams
from metrics.continuity.tcuts import TransNetCuts
from metrics.features.networks import transnet_version
from metrics.motion.chunk_discontinuity import ChunkDiscontinuity
from metrics.motion.mawe import Mawe
from metrics.motion.motion_drift import MotionDrift
from metrics.motion.stillness import Stillness
from metrics.stability.degradation import Degradation
from metrics.stability.stable_time import StableTime
from metrics.stability.stagnation import Stagnation
from metrics.vbench.consistency import BackgroundConsistency, SubjectConsistency
from metrics.vbench.dynamic_degree import DynamicDegree
from metrics.vbench.flickering import Flickering
from metrics.vbench.long import BackgroundConsistencyLong, SubjectConsistencyLong

FLOW_SIZE = 128
"""Side in pixels that frames are resized to for optical flow, as in the mini profile."""

RAFT, CLIP, ENCODER = "mini:raft", "mini:clip_score", "mini:svd/image_encoder"
"""Miniature networks: of flow; of CLIP scores, which also stands in for ViT-B/32; and in place of DINO and DINOv2."""


@dataclass(frozen=True)
class Measurement:
    """One number of a score.

    Attributes:
        name: identifier in tables and JSON.
        metric: the metric it belongs to.
        title: for people.
        better: which way is good.
        part: entry of `Score.parts`; empty for the value.
        tool: which of the `instruments` gives the score.
        least: smallest change that matters, in its unit; 0 to measure by the spread of videos without a fault alone.
        drift: name in `metrics.aggregation.drift.DRIFTS`, applied to the mean luma of the frames; empty for none.
    """

    name: str
    metric: str
    title: str
    better: Literal["lower", "higher"]
    part: str
    tool: str
    least: float = 0.0
    drift: str = ""

    @property
    def card(self) -> str:
        """Name of its page."""
        return "drift" if self.drift else self.metric

    def of(self, scores: Mapping[str, Score]) -> float:
        """Returns the number, NaN where it is undefined."""
        score = scores[self.tool]
        value = score.parts.get(self.part) if self.part else score.value
        value = _drift_of_luma(score, self.drift) if self.drift else value
        return float(value) if isinstance(value, int | float) and math.isfinite(value) else math.nan


MEASUREMENTS = (
    Measurement("mawe", "mawe", "MAWE (official, DIS flow)", "lower", "", "mawe"),
    Measurement("mawe_mini", "mawe", "MAWE (official, mini RAFT)", "lower", "", "mawe_mini"),
    Measurement("mawe_paper", "mawe", "MAWE (paper, DIS flow)", "lower", "paper", "mawe"),
    Measurement("warp_error", "mawe", "warp error alone (DIS flow)", "lower", "mean_warp_error", "mawe"),
    Measurement("scuts", "scuts", "SCuts", "lower", "", "scuts", 0.5),
    Measurement("clip", "clip", "CLIP score", "higher", "", "clip", 0.5),
    Measurement("seams", "seams", "seam contrast", "lower", "", "seams", 0.1),
    Measurement("stillness", "stillness", "frozen pairs, %", "lower", "", "stillness", 2.0),
    Measurement("repeated", "stillness", "repeated share", "lower", "repeated_share", "stillness", 0.1),
    Measurement("degradation", "degradation", "degradation (pixels)", "lower", "", "degradation", 0.25),
    Measurement("stable_time", "stable_time", "stable time, s (pixels)", "higher", "", "stable_time", 0.5),
    Measurement("stagnation", "stagnation", "stagnation, %", "lower", "", "stagnation", 5.0),
    Measurement("exposure", "exposure", "exposure drift", "lower", "", "exposure", 1.0),
    Measurement("flickering", "flickering", "flickering (VBench)", "higher", "", "flickering", 0.002),
    Measurement("collapse", "collapse", "sink collapse, %", "lower", "", "collapse", 5.0),
    Measurement("repetition", "repetition", "largest return, %", "lower", "", "repetition", 5.0),
    Measurement("tcuts", "tcuts", "TCuts (TransNetV2)", "lower", "", "tcuts", 0.5),
    Measurement("subject", "subject_consistency", "subject consistency (mini)", "higher", "", "subject", 0.002),
    Measurement("subject_long", "subject_consistency_long", "subject, long (mini)", "higher", "", "subject_long"),
    Measurement("background", "background_consistency", "background consistency (mini)", "higher", "", "background"),
    Measurement(
        "background_long", "background_consistency_long", "background, long (mini)", "higher", "", "background_long"
    ),
    Measurement("dynamic", "dynamic_degree", "dynamic degree (mini RAFT)", "higher", "", "dynamic", 0.02),
    Measurement("colours", "color_drift", "hues kept, %", "higher", "", "colours", 1.0),
    Measurement("moving", "motion_drift", "motion kept (mini RAFT)", "higher", "", "moving"),
    Measurement("jumps", "chunk_discontinuity", "chunk jumps (mini RAFT)", "lower", "", "jumps", 0.1),
    *(
        Measurement(f"luma_{name}", "exposure", f"luma by `{name}`", "lower", "", "exposure", 0.0, name)
        for name in DRIFTS
    ),
)
"""Rows of the dose-response table."""

READINGS = {reading.name: reading for reading in MEASUREMENTS}


def _drift_of_luma(score: Score, name: str) -> float | None:
    """Returns the size of a drift of the mean luma, in percent of the range, or relative where the definition is."""
    luma = [100 * (value or 0.0) for value in score.series["luma"]]
    drift = DRIFTS[name].read(lambda start, stop: mean_or_none(luma[start:stop]), len(luma), FPS)
    return None if drift is None else abs(drift)


def instruments(network: bool = False) -> dict[str, Metric]:
    """Returns the metrics by the name of their tool, with the miniature networks in place of the released ones.

    Args:
        network: whether those of a slow network are among them: RAFT, TransNetV2, the encoder between long clips.
    """
    raft, clip, encoder = (str(resolve_weights(place)) for place in (RAFT, CLIP, ENCODER))
    found: dict[str, Metric] = {
        "mawe": Mawe(flow="dis", size=FLOW_SIZE),
        "scuts": SceneCuts(),
        "seams": Seams(flow="dis", size=FLOW_SIZE, clip_model=ClipScore.model, clip_weights=clip),
        "stillness": Stillness(flow="dis", size=FLOW_SIZE),
        "degradation": Degradation(),
        "stable_time": StableTime(),
        "stagnation": Stagnation(),
        "exposure": Exposure(),
        "flickering": Flickering(),
        "collapse": SinkCollapse(),
        "repetition": Repetition(),
        "colours": ColorDrift(),
        "clip": ClipScore(weights=clip),
        "background": BackgroundConsistency(weights=clip),
        "background_long": BackgroundConsistencyLong(weights=clip),
        "subject": SubjectConsistency(weights=encoder),
    }
    if network:
        found |= {
            "subject_long": SubjectConsistencyLong(weights=encoder, long_weights=encoder),
            "mawe_mini": Mawe(flow="mini", flow_weights=raft, size=FLOW_SIZE),
            "dynamic": DynamicDegree(flow="mini", flow_weights=raft),
            "moving": MotionDrift(flow="mini", flow_weights=raft),
            "jumps": ChunkDiscontinuity(flow="mini", flow_weights=raft),
        }
        found |= {"tcuts": TransNetCuts()} if transnet_version() != "missing" else {}
    return found


def estimators() -> dict[str, str]:
    """Returns the flow estimators whose weights are on this machine, with these weights."""
    found = {"dis": "", "mini": str(resolve_weights(RAFT))}
    for entry in weights_table():
        if entry.repository.startswith("Raft_Large") and (file := find_weights(entry)):
            found["raft_large"] = str(file)
    return found
