"""Fit the coefficients of `degradation` and `stagnation`, and predict with them.

The scales of the signals are not fitted here. Each is the root mean square of its signal over the last quarter of the
136 videos under `videos/` and `originals/`. `more_grain` was set with synthetic noise, and `content_change` is doubled.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np
import pandas as pd
from numpy.typing import NDArray

from bench.errors import ConfigError
from bench.studies.stability.measuring import MeasuredVideo
from metrics.api import Score
from metrics.stability.calibration import Calibration, load_calibration
from metrics.stability.damage import DamageModel
from metrics.stability.degradation import Degradation
from metrics.stability.features.sampling import Curve
from metrics.stability.severity import measure_severity_level
from metrics.stability.stagnation import MIN_SECONDS, measure_similarity, score_stagnation
from metrics.stability.subject_drift import score_subject_drift
from metrics.stability.variants import DINOV2, PIXELS, SIGLIP, TEXTURE, list_simpler_variants

SAMPLES_PER_VIDEO = 10
RIDGE_PENALTIES = {TEXTURE: 0.5, DINOV2: 1.0}
"""The penalty per standardized feature. With 100 failed videos, only a strongly regularized model transfers."""

DAMAGE_GAIN = 3.2
"""Brings the damage of clean videos to the size of their pixel distance, so that both count about equally."""

FALSE_ALARM_RATES = {PIXELS: 0.05, TEXTURE: 0.04, DINOV2: 0.06, SIGLIP: 0.05}
"""The fraction of clean videos that get an onset, each scored by a model of the other sources."""

ORDINARY_QUANTILE = 0.8
"""The fraction of the clean videos whose frames get a damage below 0."""

SUBJECT_FALSE_ALARM_RATE = 0.03
"""The fraction of the videos with a kept subject that get an onset of `subject_drift`. It must stay below 5 %."""

MOVING_QUANTILE = 0.95
"""The threshold of `stagnation` gives an onset to about 5 % of the moving training videos."""


def fit_calibration(videos: Sequence[MeasuredVideo], variant: str) -> tuple[Calibration, dict[str, pd.DataFrame]]:
    """Fit the damage models on all videos, and the knots on distances that leave out one source at a time.

    The simpler variants are fitted together with `variant`. All other coefficients keep their shipped values.

    Returns:
        The calibration, and for each variant the result of `predict` with the damage models of the other sources.
    """
    sources = sorted({video.label.source for video in videos})
    if len(sources) < 2:
        raise ConfigError("Fitting leaves out one source at a time, so it needs two or more sources.")
    shipped = load_calibration()
    variants = (variant, *list_simpler_variants(variant))

    def fit_models(training: Sequence[MeasuredVideo]) -> Calibration:
        models = {name: fit_damage_model(training, name) for name in variants if name in (TEXTURE, DINOV2)}
        return replace(shipped, damage_models={**shipped.damage_models, **models})

    folds = {}  # For each source, the damage models of all other sources.
    for source in sources:
        folds[source] = fit_models([video for video in videos if video.label.source != source])
    knots = dict(shipped.knots)
    for name in variants:
        knots[name] = _fit_knots(videos, name, folds)
    fitted = replace(fit_models(videos), knots=knots, stagnant_similarity=_fit_stagnant_similarity(videos))
    if variant == DINOV2 and any(video.label.subject_changes == 0 for video in videos):
        fitted = replace(fitted, changed_subject_distance=_fit_changed_subject_distance(videos))

    held_out = {source: replace(fitted, damage_models=fold.damage_models) for source, fold in folds.items()}
    tables = {}
    for name in variants:
        predictions = [predict([video], name, held_out[video.label.source]) for video in videos]
        tables[name] = pd.concat(predictions)
    return fitted, tables


def fit_damage_model(videos: Sequence[MeasuredVideo], variant: str) -> DamageModel:
    """Fit a ridge regression from the features of a variant to the labelled severity over time."""
    if variant == TEXTURE:  # Camera moves do not improve this model, and make it more sensitive to compression.
        videos = [video for video in videos if not video.is_camera_move]
    samples = [_select_samples(video, variant) for video in videos]
    frames = np.concatenate([sample.features for sample in samples])
    differences = np.concatenate([sample.differences for sample in samples])
    targets = np.concatenate([sample.severities for sample in samples])
    scale = np.sqrt(np.mean(differences**2, axis=0)) + 1e-4
    center = frames[targets == 0].mean(axis=0)
    rows = np.vstack([differences, frames - center]) / scale  # The frames themselves make scenes comparable.
    values = np.tile(targets, 2)
    penalty = RIDGE_PENALTIES[variant] * SAMPLES_PER_VIDEO * len(scale) * np.eye(len(scale))
    weights = DAMAGE_GAIN * np.linalg.solve(rows.T @ rows + penalty, rows.T @ values) / scale
    clean = [video.changes.features(variant).values for video in videos if video.label.severity == 0]
    levels = _require(np.array([np.median(features @ weights) for features in clean]), "severity 0")
    return DamageModel([_round(weight) for weight in weights], -_round(np.quantile(levels, ORDINARY_QUANTILE)))


class _Samples(NamedTuple):
    """The training rows of one video, one per sampled frame. `differences` are from the video's beginning."""

    features: NDArray[np.float64]
    differences: NDArray[np.float64]
    severities: Curve


def _select_samples(video: MeasuredVideo, variant: str) -> _Samples:
    """Return the training rows for evenly spaced frames of a video."""
    features = video.changes.features(variant)
    values = features.values.astype(np.float64)
    rows = np.linspace(0, len(values) - 1, SAMPLES_PER_VIDEO + 1)[1:].round().astype(int)
    beginning = np.median(values[features.select_reference(video.changes.pixel_changes)], axis=0)
    seconds = video.changes.statistics["frame"][features.samples] / video.facts.fps
    # The severity is slight at the labelled onset, and reaches the label before the end.
    length, severity = seconds[-1], video.label.severity
    onset = length / 2 if np.isnan(video.label.onset_seconds) else min(video.label.onset_seconds, length)
    times = [max(0, onset - max(length / 8, onset / 2)), onset, onset + 0.6 * (length - onset)]
    targets = np.interp(seconds[rows], times, [0, min(1, 0.7 * severity), severity])
    return _Samples(values[rows], values[rows] - beginning, targets)


def _fit_knots(videos: Sequence[MeasuredVideo], variant: str, folds: dict[str, Calibration]) -> list[float]:
    videos = [video for video in videos if not video.is_camera_move]
    curves = [video.changes.distance(variant, folds[video.label.source]) for video in videos]
    distances = np.array([measure_severity_level(c, v.facts.fps).max() for c, v in zip(curves, videos, strict=True)])
    severity = np.array([video.label.severity for video in videos])
    clean = _require(distances[severity == 0], "severity 0")
    collapse = np.median(_require(distances[severity == 3], "severity 3"))
    threshold = np.quantile(clean, 1 - FALSE_ALARM_RATES[variant])
    knots = [_round(knot) for knot in (0, np.median(clean), threshold, collapse, 2 * collapse)]
    if np.any(np.diff(knots) <= 0):
        raise ConfigError(f"The distances do not increase with the labelled severity ({knots}). Check the labels.")
    return knots


def _fit_stagnant_similarity(videos: Sequence[MeasuredVideo]) -> float:
    moving = [video for video in videos if video.label.static == 0 and video.seconds >= MIN_SECONDS]
    curves = [measure_similarity(video.changes.statistics, video.facts.fps) for video in moving]
    # A video gets an onset if nearly all of its last third is above the threshold.
    levels = np.array([np.quantile(curve[2 * len(curve) // 3 :], 0.1) for curve in curves])
    return _round(np.quantile(_require(levels, "static 0"), MOVING_QUANTILE))


def _fit_changed_subject_distance(videos: Sequence[MeasuredVideo]) -> float:
    kept = [video for video in videos if video.label.subject_changes == 0]
    values = [_score_subject_drift(video, threshold=np.inf).value for video in kept]
    distances = np.array([value for value in values if value is not None])
    return _round(np.quantile(_require(distances, "subject_changes 0"), 1 - SUBJECT_FALSE_ALARM_RATE))


def _score_subject_drift(video: MeasuredVideo, threshold: float) -> Score:
    return score_subject_drift(video.changes.statistics, video.changes.embeddings, threshold, video.facts)


def _round(value: float) -> float:
    return float(f"{value:.4g}")


def _require(values: Curve, label: str) -> Curve:
    if len(values) == 0:
        raise ConfigError(f"Fitting needs videos with {label} from two or more sources. Add such videos.")
    return values


def predict(videos: Sequence[MeasuredVideo], variant: str, calibration: Calibration) -> pd.DataFrame:
    """Return one row per video, with its labels and the results of the metrics."""
    rows = []
    for video in videos:
        degradation = Degradation().build_score(video.changes.assess(variant, calibration), video.facts)
        stagnation = score_stagnation(video.changes.statistics, calibration.stagnant_similarity, video.facts)
        subject_drift = Score(None)
        if variant == DINOV2:
            subject_drift = _score_subject_drift(video, calibration.changed_subject_distance)
        rows.append(
            {
                **vars(video.label),
                "seconds": video.seconds,
                "is_camera_move": video.is_camera_move,
                "degradation": degradation.value,
                "degradation_onset": degradation.parts["onset_seconds"],
                "kinds": degradation.parts["kinds"],
                "notes": degradation.parts["notes"],
                "stagnation": stagnation.value,
                "stagnation_onset": stagnation.parts.get("onset_seconds"),
                "subject_drift": subject_drift.value,
                "subject_onset": subject_drift.parts.get("onset_seconds"),
            }
        )
    numbers = ("degradation_onset", "stagnation", "stagnation_onset", "subject_drift", "subject_onset")
    return pd.DataFrame(rows).astype(dict.fromkeys(numbers, float)).set_index("path")
