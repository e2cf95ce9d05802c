"""Score a single video with the metrics needed to find its breaks, such as cuts, freezes and drifts."""

from collections.abc import Sequence
from pathlib import Path
from pkgutil import resolve_name

from bench.analysis.temporal.break_detection import Break, find_breaks
from bench.config.degradation_default import DINOV2_METRICS, VARIANT_METRICS, choose_fetched_model
from metrics.api import AssumedFps
from metrics.features.networks import transnet_version
from metrics.files import ScoredFile, score_file
from metrics.motion.stillness import Stillness
from metrics.registry import BUILT_IN, find_profile_color_conversion, resolve_metrics
from metrics.stability import DEGRADATION, STABLE_TIME, STAGNATION
from metrics.stability.variants import DINOV2, variant_of

WEIGHT_FREE_METRICS = ("scuts", "exposure", "collapse")
"""Metrics that show breaks and need no weights. `stillness` is added separately, without optical flow."""

STABILITY = (DEGRADATION, STAGNATION, STABLE_TIME)
"""The metrics whose onsets are listed as drifts."""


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
    names = [*WEIGHT_FREE_METRICS, *STABILITY]
    if networks:
        names += DINOV2_METRICS
    if networks and has_cut_network():
        names.append("tcuts")
    if prompt:
        names.append("clip")
    metrics = resolve_metrics([Stillness(flow=""), *names], profile)
    if networks and not profile:
        model = choose_fetched_model()
        if variant_of(model) == DINOV2:  # The verdict then agrees with the verdict of `score`.
            for name in (*VARIANT_METRICS, *DINOV2_METRICS):
                metrics[name] = resolve_name(BUILT_IN[name])(model=model)
    color_conversion = find_profile_color_conversion(profile)
    scored = score_file(video, metrics, prompt, seams, num_frames, color_conversion=color_conversion)
    rate = 0.0 if isinstance(scored.probe.fps, AssumedFps) else scored.probe.fps
    return scored, find_breaks(scored.scores, rate, seams)
