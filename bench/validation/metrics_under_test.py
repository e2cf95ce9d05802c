"""The metrics and flow estimators under validation, derived from the metric cards in `metrics.cards`.

Example:
    >>> sorted({*create_metrics(network=True)} - {*create_metrics()})[:3]
    ['dynamic', 'jumps', 'mawe_script_mini']
    >>> [measurement.name for measurement in MEASUREMENTS if measurement.metric == "stillness"]
    ['stillness']
"""

import math
from collections.abc import Collection, Mapping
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
"""The side length in pixels at which optical flow is computed, as in the `mini` profile."""

RAFT = "mini:raft"
"""The toy optical flow model."""

CLIP = "mini:clip_score"
"""The toy model that replaces CLIP ViT-B/32."""

ENCODER = "mini:svd/image_encoder"
"""The toy model that replaces DINO and DINOv2."""


@dataclass(frozen=True)
class Measurement:
    """A number that is extracted from a metric's score and validated.

    Attributes:
        name: The identifier in tables and in `numbers.json`.
        metric: The name of the metric.
        title: The label in tables and figures.
        better: The good direction.
        part: The key in `Score.parts`, or empty for the score's value.
        tool: The key in `create_metrics()` of the metric instance that computes the score.
        least: The smallest change that matters, in the number's unit. If 0, only the spread among clean videos counts.
        drift: A key of `metrics.aggregation.drift.DRIFTS` to apply to the frames' mean luma, or empty.
        tolerance: The absolute change that a harmless change of the video may cause, or None if it is relative.
    """

    name: str
    metric: str
    title: str
    better: Literal["lower", "higher"]
    part: str
    tool: str
    least: float = 0.0
    drift: str = ""
    tolerance: float | None = None

    @property
    def card(self) -> str:
        """The name of the page that shows this measurement."""
        return "drift" if self.drift else self.metric

    def extract(self, scores: Mapping[str, Score]) -> float:
        """Return this measurement from a video's scores, or NaN if it is undefined."""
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
            measurements.append(
                Measurement(
                    spec.name, name, spec.title, better, spec.part, tool, spec.min_change, tolerance=spec.tolerance
                )
            )
    for drift in DRIFTS:
        title = f"luma by `{drift}`"
        measurements.append(Measurement(f"luma_{drift}", "exposure", title, "lower", "", "exposure", drift=drift))
    return tuple(measurements)


MEASUREMENTS = _list_measurements()
"""The rows of the table that shows how each metric responds to each corruption."""

MEASUREMENTS_BY_NAME = {measurement.name: measurement for measurement in MEASUREMENTS}


def _compute_luma_drift(score: Score, name: str) -> float | None:
    """Return the absolute drift of the mean luma, in percent of the range unless the definition is relative."""
    luma = [100 * (value or 0.0) for value in score.series["luma"]]
    drift = DRIFTS[name].read(lambda start, stop: mean_or_none(luma[start:stop]), len(luma), FPS)
    return None if drift is None else abs(drift)


def find_metric_versions(measurements: Collection[str]) -> dict[str, str]:
    """Return the current version of each metric behind the named measurements."""
    names = [measurement.metric for measurement in MEASUREMENTS if measurement.name in measurements]
    return {name: resolve_name(load_cards()[name].class_path).info.version for name in names}


def create_metrics(network: bool = False, names: Collection[str] | None = None) -> dict[str, Metric]:
    """Create the metrics under validation, by `Measurement.tool`. Toy models replace the pretrained ones.

    A metric whose optional package is not installed is skipped.

    Args:
        network: Whether to include the metrics that run a slow model, such as RAFT or TransNetV2.
        names: The metrics to create, or None for all.
    """
    placeholders = {
        "$flow_size": FLOW_SIZE,
        "$raft": str(resolve_weights(RAFT)),
        "$clip": str(resolve_weights(CLIP)),
        "$encoder": str(resolve_weights(ENCODER)),
    }
    metrics: dict[str, Metric] = {}
    for name, card in load_cards().items():
        if names is not None and name not in names:
            continue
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
    """Return the weights path of each flow estimator that is available locally."""
    weights = {"dis": "", "mini": str(resolve_weights(RAFT))}
    for entry in weights_table():
        if entry.repository.startswith("Raft_Large") and (file := find_weights(entry)):
            weights["raft_large"] = str(file)
    return weights
