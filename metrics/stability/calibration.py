"""The fitted coefficients that turn measured changes into a severity from 0 to 3.

`python -m bench.studies.stability fit` writes them to `coefficients.json`.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from importlib import resources

import numpy as np

from metrics.stability.pixel_changes import Curve
from metrics.stability.severity import CLEAR, COLLAPSE

COEFFICIENTS_FILE = "coefficients.json"

KNOT_SEVERITIES = (0.0, 0.25, CLEAR, 2.75, COLLAPSE)
"""Severity at five distances: zero, the median clean video, the threshold, the median collapse, and twice that."""


@dataclass(frozen=True)
class Calibration:
    """Coefficients of both variants of `degradation`, and of `stagnation`.

    Attributes:
        scales: The typical size of each signal at the end of the training videos. Signals are divided by it.
        pixels_knots: The pixel distances that map to `KNOT_SEVERITIES`.
        siglip_knots: The combined distances that map to `KNOT_SEVERITIES`.
        stagnant_similarity: The layout similarity above which a video shows no progress.
    """

    scales: Mapping[str, float]
    pixels_knots: Sequence[float]
    siglip_knots: Sequence[float]
    stagnant_similarity: float


@cache
def load_calibration() -> Calibration:
    """Return the shipped coefficients."""
    text = resources.files("metrics.stability").joinpath(COEFFICIENTS_FILE).read_text(encoding="utf-8")
    return Calibration(**json.loads(text))


def compute_distance(signals: Mapping[str, Curve], scales: Mapping[str, float]) -> Curve:
    """Return the root mean square of the scaled signals.

    On videos from held-out sources, equal weights gave a better ranking than weights fitted to the labels.
    """
    return np.asarray(np.sqrt(np.mean([(curve / scales[name]) ** 2 for name, curve in signals.items()], axis=0)))


def combine_distances(pixels: Curve, siglip: Curve) -> Curve:
    """Return the distance that the SigLIP variant uses: the mean of the pixel and the SigLIP distance."""
    return (pixels + siglip) / 2


def map_to_severity(distance: Curve, knots: Sequence[float]) -> Curve:
    """Map distances to severities, linearly between the knots."""
    return np.asarray(np.interp(distance, knots, KNOT_SEVERITIES))
