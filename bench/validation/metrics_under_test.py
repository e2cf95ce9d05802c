"""The metrics and flow estimators under validation, derived from the metric cards in `metrics.cards`.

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
from pkgutil import resolve_name
from typing import Literal

from bench.config.provenance import installed_version
from generators.mini.renderer import FPS
from generators.weights import find_weights, resolve_weights, weights_table
from metrics.aggregation.drift import DRIFTS
from metrics.api import Metric, Score, mean_or_none
from metrics.cards import load_cards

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
        tool: which of the `create_metrics` gives the score.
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
        value = _compute_luma_drift(score, self.drift) if self.drift else value
        return float(value) if isinstance(value, int | float) and math.isfinite(value) else math.nan


def _list_measurements() -> tuple[Measurement, ...]:
    """Return the measurements that the metric cards ask for, followed by one for each definition of drift."""
    measurements = []
    for name, card in load_cards().items():
        for spec in card.validation:
            better = spec.better or resolve_name(card.class_path).info.better
            tool = spec.score_from or spec.name
            measurements.append(Measurement(spec.name, name, spec.title, better, spec.part, tool, spec.min_change))
    for drift in DRIFTS:
        title = f"luma by `{drift}`"
        measurements.append(Measurement(f"luma_{drift}", "exposure", title, "lower", "", "exposure", drift=drift))
    return tuple(measurements)


MEASUREMENTS = _list_measurements()
"""The rows of the table that shows how each metric responds to each corruption."""

MEASUREMENTS_BY_NAME = {reading.name: reading for reading in MEASUREMENTS}


def _compute_luma_drift(score: Score, name: str) -> float | None:
    """Returns the size of a drift of the mean luma, in percent of the range, or relative where the definition is."""
    luma = [100 * (value or 0.0) for value in score.series["luma"]]
    drift = DRIFTS[name].read(lambda start, stop: mean_or_none(luma[start:stop]), len(luma), FPS)
    return None if drift is None else abs(drift)


def create_metrics(network: bool = False) -> dict[str, Metric]:
    """Create the metrics under validation, by `Measurement.tool`. Toy models replace the pretrained ones.

    A metric whose optional package is not installed is skipped.

    Args:
        network: Whether to include the metrics that run a slow model, such as RAFT or TransNetV2.
    """
    placeholders = {
        "$flow_size": FLOW_SIZE,
        "$raft": str(resolve_weights(RAFT)),
        "$clip": str(resolve_weights(CLIP)),
        "$encoder": str(resolve_weights(ENCODER)),
    }
    metrics: dict[str, Metric] = {}
    for card in load_cards().values():
        for spec in card.validation:
            if spec.score_from or (spec.slow and not network):
                continue
            metric_class = resolve_name(card.class_path)
            if metric_class.info.package and not installed_version(metric_class.info.package):
                continue
            settings = {key: placeholders.get(value, value) for key, value in spec.settings.items()}
            metrics[spec.name] = metric_class(**settings)
    return metrics


def find_flow_estimators() -> dict[str, str]:
    """Returns the flow estimators whose weights are on this machine, with these weights."""
    found = {"dis": "", "mini": str(resolve_weights(RAFT))}
    for entry in weights_table():
        if entry.repository.startswith("Raft_Large") and (file := find_weights(entry)):
            found["raft_large"] = str(file)
    return found
