"""The fitted coefficients that turn measured changes into a severity from 0 to 3.

A signal is one measured kind of change, such as a loss of contrast. A variant is the model that judges the frames.

`python -m bench.studies.stability fit` writes the coefficients to `coefficients.json`.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from importlib import resources

import msgspec
import numpy as np

from metrics.stability.damage import DamageModel
from metrics.stability.features.sampling import Curve
from metrics.stability.severity import CLEAR, COLLAPSE

COEFFICIENTS_FILE = "coefficients.json"

KNOT_SEVERITIES = (0.0, 0.25, CLEAR, 2.75, COLLAPSE)
"""A sample's distance from the beginning (`compute_distance`) is mapped to a severity, linearly between five knots:

    distance                               severity
    0                                      0
    the median of clean videos             0.25
    the threshold for clear degradation    1.5 (`CLEAR`)
    the median of collapsed videos         2.75
    twice that median                      3 (`COLLAPSE`)
"""


@dataclass(frozen=True)
class Calibration:
    """Coefficients of all variants of `degradation`, of `stagnation` and of `subject_drift`.

    Attributes:
        scales: The typical size of each signal at the end of real videos. Signals are divided by it.
        knots: By variant, the distances that map to `KNOT_SEVERITIES`.
        stagnant_similarity: The similarity above which a video shows no progress.
        damage_models: The linear models on the features of the texture network and of DINOv2, by variant.
        changed_subject_distance: The value of `subject_drift` from which the subject counts as changed.
    """

    scales: Mapping[str, float]
    knots: Mapping[str, Sequence[float]]
    stagnant_similarity: float
    damage_models: Mapping[str, DamageModel]
    changed_subject_distance: float


@cache
def load_calibration() -> Calibration:
    """Return the shipped coefficients."""
    data = resources.files("metrics.stability").joinpath(COEFFICIENTS_FILE).read_bytes()
    return msgspec.json.decode(data, type=Calibration)


def compute_distance(signals: Mapping[str, Curve], scales: Mapping[str, float]) -> Curve:
    """Return each sample's distance from the beginning of the video: the root mean square of the scaled signals.

    On videos from held-out sources, equal weights gave a better ranking than weights fitted to the labels.
    """
    scaled = np.array([curve / scales[name] for name, curve in signals.items()])  # [signals, samples]
    return np.asarray(np.sqrt(np.mean(scaled**2, axis=0)))


def map_to_severity(distance: Curve, knots: Sequence[float]) -> Curve:
    """Map distances to severities, linearly between the knots."""
    return np.asarray(np.interp(distance, knots, KNOT_SEVERITIES))
