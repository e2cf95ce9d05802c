"""Fit the coefficients of `degradation` and `stagnation`, and predict with them."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np
import pandas as pd

from bench.errors import ConfigError
from bench.studies.stability.measuring import MeasuredVideo
from metrics.stability.calibration import Calibration
from metrics.stability.degradation import Degradation
from metrics.stability.pixel_changes import Curve
from metrics.stability.severity import worst_quarter
from metrics.stability.stagnation import Stagnation
from metrics.stability.variants import PIXELS, SIGLIP

CLEAN_QUANTILE = 0.92
DEGRADED_QUANTILES = {PIXELS: 0.35, SIGLIP: 0.15}
"""The goal is an onset for at most 8 % of the clean videos, and for 65 % (pixels) or 85 % (SigLIP) of the clearly
degraded ones. The threshold is the geometric mean of these two quantiles, which leaves the same margin to both."""

GRAIN_SCALE = 0.4
"""The scale of `more_grain` is not fitted. Few labelled videos show plain noise, so a fitted scale would be so small
that a camera move onto a textured surface would count as noise. This value was chosen with synthetic noise."""

SCALE_FACTORS = {"content_change": 2.0}
"""Signals that count less. Camera motion also changes the content, so at full weight this one raises false alarms."""

MOVING_QUANTILE = 0.9
STATIC_QUANTILE = 0.25
"""The same for `stagnation`: an onset for at most 10 % of the moving videos, and for 75 % of the static ones."""


def fit_calibration(videos: Sequence[MeasuredVideo]) -> Calibration:
    """Fit one scale per signal, the knots of each variant, and the stagnation threshold.

    Without SigLIP features, `siglip_knots` is empty.
    """
    signals = [{**video.changes.pixels.signals, **video.changes.siglip} for video in videos]
    scales = {"more_grain": GRAIN_SCALE}
    for name in sorted(signals[0].keys() - scales.keys()):
        late_values = np.array([_mean_of_last_quarter(curves[name]) for curves in signals])
        scales[name] = _round(SCALE_FACTORS.get(name, 1) * np.sqrt(np.mean(late_values**2)))
        if scales[name] == 0:
            raise ConfigError(f"No video shows the change {name!r}, so its scale cannot be fitted. Add more videos.")
    siglip_knots = _fit_knots(videos, SIGLIP, scales) if videos[0].changes.siglip else []
    return Calibration(scales, _fit_knots(videos, PIXELS, scales), siglip_knots, _fit_stagnant_similarity(videos))


def _fit_knots(videos: Sequence[MeasuredVideo], variant: str, scales: dict[str, float]) -> list[float]:
    curves = [video.changes.distance(variant, scales) for video in videos]
    distances = np.array([curve[worst_quarter(curve)].mean() for curve in curves])
    severity = np.array([video.label.severity for video in videos])
    clean = _require(distances[severity == 0], "severity 0")
    collapsed = _require(distances[severity == 3], "severity 3")
    degraded = distances[severity >= 2]
    threshold = np.sqrt(np.quantile(clean, CLEAN_QUANTILE) * np.quantile(degraded, DEGRADED_QUANTILES[variant]))
    knots = [
        0.0,
        _round(np.median(clean)),
        _round(threshold),
        _round(np.median(collapsed)),
        _round(2 * np.median(collapsed)),
    ]
    if np.any(np.diff(knots) <= 0):
        raise ConfigError(f"The distances do not increase with the labelled severity ({knots}). Check the labels.")
    return knots


def _fit_stagnant_similarity(videos: Sequence[MeasuredVideo]) -> float:
    # A video gets an onset if nearly all of its last third is above the threshold.
    change = 1 - np.array([np.quantile(video.similarity[2 * len(video.similarity) // 3 :], 0.1) for video in videos])
    static = np.array([video.label.static for video in videos])
    moving_limit = np.quantile(_require(change[static == 0], "static 0"), 1 - MOVING_QUANTILE)
    static_limit = np.quantile(_require(change[static == 1], "static 1"), 1 - STATIC_QUANTILE)
    return _round(1 - np.sqrt(moving_limit * static_limit))


def _mean_of_last_quarter(curve: Curve) -> float:
    return float(curve[-max(1, len(curve) // 4) :].mean())


def _round(value: float) -> float:
    return float(f"{value:.4g}")


def _require(values: Curve, label: str) -> Curve:
    if len(values) == 0:
        raise ConfigError(f"Fitting needs videos with {label}; cross-validation needs them from two or more sources.")
    return values


def predict(videos: Sequence[MeasuredVideo], variant: str, calibration: Calibration) -> pd.DataFrame:
    """Return one row per video, with its labels and the results of the metrics."""
    rows = []
    for video in videos:
        degradation = Degradation().build_score(video.changes.assess(variant, calibration), video.facts)
        stagnation = Stagnation().build_score(
            video.changes.frames, video.similarity, calibration.stagnant_similarity, video.facts
        )
        rows.append(
            {
                **vars(video.label),
                "seconds": video.facts.num_frames / video.facts.fps,
                "degradation": degradation.value,
                "degradation_onset": degradation.parts["onset_seconds"],
                "kinds": degradation.parts["kinds"],
                "stagnation": stagnation.value,
                "stagnation_onset": stagnation.parts["onset_seconds"],
            }
        )
    return pd.DataFrame(rows).astype({"degradation_onset": float, "stagnation_onset": float}).set_index("path")


def cross_validate(videos: Sequence[MeasuredVideo], variant: str) -> pd.DataFrame:
    """Return `predict` for every source, with coefficients that were fitted on all other sources."""
    sources = sorted({video.label.source for video in videos})
    if len(sources) < 2:
        raise ConfigError("Cross-validation leaves out one source at a time, so it needs two or more sources.")
    folds = []
    for source in sources:
        calibration = fit_calibration([video for video in videos if video.label.source != source])
        folds.append(predict([video for video in videos if video.label.source == source], variant, calibration))
    return pd.concat(folds).loc[[video.label.path for video in videos]]
