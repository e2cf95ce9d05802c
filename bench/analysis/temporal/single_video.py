"""Score a single video with the metrics needed to find its breaks, such as cuts, freezes and drifts.

Example:
    >>> scored, found = score_and_find_breaks(Path("clip.mp4"))  # doctest: +SKIP
"""

from __future__ import annotations

from collections.abc import Sequence
from importlib.util import find_spec
from pathlib import Path

from bench.analysis.temporal.breaks import Break, find_breaks
from bench.analysis.temporal.sampled_subject import CroppedSubjectConsistency, SubsampledSubjectConsistency
from bench.analysis.temporal.subject_change import SUBJECT
from generators.weights import MissingWeightsError, resolve_weights
from metrics.api import AssumedFps, Metric
from metrics.errors import WeightsError, explain_missing_packages
from metrics.features.networks import transnet_version
from metrics.files import ScoredFile, score_file
from metrics.motion.stillness import Stillness
from metrics.registry import resolve_metrics
from metrics.stability import DEGRADATION, STABLE_TIME, STAGNATION

WEIGHT_FREE_METRICS = ("scuts", "exposure", "collapse")
"""Metrics that show breaks and need no weights. `stillness` is added separately, without optical flow."""

STABILITY = (DEGRADATION, STAGNATION, STABLE_TIME)
"""The metrics whose onsets are listed as drifts."""

SUBJECT_WEIGHTS = "hub:facebook/dinov2-small"
"""The feature extractor for subject changes. It is four times faster than VBench's."""


def has_cut_network() -> bool:
    """Return whether TransNetV2 is installed. Its package includes the weights."""
    return transnet_version() != "missing"


def score_and_find_breaks(
    video: Path,
    prompt: str = "",
    seams: Sequence[int] = (),
    profile: str = "",
    num_frames: int | None = None,
    *,
    networks: bool = True,
) -> tuple[ScoredFile, list[Break]]:
    """Score a video file, and return the scores and its breaks, most certain first.

    Args:
        video: A video file or a folder of images.
        prompt: The video's prompt. Without one, CLIP is skipped.
        seams: The first frame of every chunk after the first.
        profile: The profile with the metrics' settings. Empty for the defaults.
        num_frames: The maximum number of frames to read, or None for all.
        networks: Whether to also run the neural detectors of cuts and subject changes, which take most of the time.

    Raises:
        VideoError: The video cannot be read.
        SettingError: The profile does not exist.
    """
    names = [
        *WEIGHT_FREE_METRICS,
        *STABILITY,
        *(["tcuts"] if networks and has_cut_network() else []),
        *(["clip"] if prompt else []),
    ]
    metrics = resolve_metrics([Stillness(flow=""), *names], profile)
    if networks:
        metrics[SUBJECT] = _load_subject_metric(profile)
    scored = score_file(video, metrics, prompt, seams, num_frames)
    rate = 0.0 if isinstance(scored.probe.fps, AssumedFps) else scored.probe.fps
    return scored, find_breaks(scored.scores, rate, seams, legacy=False)


def _load_subject_metric(profile: str) -> Metric | WeightsError:
    """Return subsampled subject consistency, with the profile's model or `SUBJECT_WEIGHTS`."""
    if profile:
        metric = resolve_metrics([SUBJECT], profile)[SUBJECT]
        return metric if isinstance(metric, WeightsError) else SubsampledSubjectConsistency(metric)
    try:
        with explain_missing_packages(SUBJECT):
            if find_spec("torch") is None:  # do not download weights that cannot be used
                raise ModuleNotFoundError(name="torch")
        return SubsampledSubjectConsistency(CroppedSubjectConsistency(str(resolve_weights(SUBJECT_WEIGHTS))))
    except (MissingWeightsError, WeightsError) as missing:
        return WeightsError(str(missing))
