"""Scores a single video just enough to say where it breaks.

Example:
    >>> scored, found = scored_breaks(Path("clip.mp4"))   # doctest: +SKIP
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

WEIGHT_FREE_METRICS = ("scuts", "exposure", "collapse")
"""Metrics without weights whose series show breaks, beside `stillness` without its flow."""

STABILITY = ("degradation", "stagnation", "stable_time")
"""The metrics whose onsets are listed as drifts."""

SUBJECT_WEIGHTS = "hub:facebook/dinov2-small"
"""A small network for it: VBench's takes four times as long."""


def score_and_find_breaks(
    video: Path,
    prompt: str = "",
    seams: Sequence[int] = (),
    profile: str = "",
    num_frames: int | None = None,
    *,
    networks: bool = True,
) -> tuple[ScoredFile, list[Break]]:
    """Returns the scores of a video file and its breaks, the surest first.

    Args:
        video: a video file or a folder of pictures.
        prompt: its text; empty leaves CLIP out.
        seams: first frame of every chunk but the first.
        profile: gives the settings of the metrics; empty for their defaults.
        num_frames: read no more than this many frames; None for all.
        networks: whether networks look for cuts and for another subject, too; they take most of the time.

    Raises:
        VideoError: it is not a readable video.
        SettingError: there is no such profile.
    """
    names = [
        *WEIGHT_FREE_METRICS,
        *STABILITY,
        *(["tcuts"] if networks and transnet_version() != "missing" else []),
        *(["clip"] if prompt else []),
    ]
    metrics = resolve_metrics([Stillness(flow=""), *names], profile)
    if networks:
        metrics[SUBJECT] = _load_subject_metric(profile)
    scored = score_file(video, metrics, prompt, seams, num_frames)
    rate = 0.0 if isinstance(scored.probe.fps, AssumedFps) else scored.probe.fps
    return scored, find_breaks(scored.scores, rate, seams)


def _load_subject_metric(profile: str) -> Metric | WeightsError:
    """Returns subject consistency at a glance, with the network of a profile or a small one."""
    if profile:
        metric = resolve_metrics([SUBJECT], profile)[SUBJECT]
        return metric if isinstance(metric, WeightsError) else SubsampledSubjectConsistency(metric)
    try:
        with explain_missing_packages(SUBJECT):
            if find_spec("torch") is None:  # weights that are fetched for the light installation are in vain
                raise ModuleNotFoundError(name="torch")
        return SubsampledSubjectConsistency(CroppedSubjectConsistency(str(resolve_weights(SUBJECT_WEIGHTS))))
    except (MissingWeightsError, WeightsError) as missing:
        return WeightsError(str(missing))
