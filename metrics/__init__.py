"""Metrics for long videos. They score video files, image folders and arrays of frames.

Example: score a folder of images. DIS optical flow needs no pretrained weights.
    >>> import numpy as np, pathlib, tempfile
    >>> from PIL import Image
    >>> folder = pathlib.Path(tempfile.mkdtemp())
    >>> texture = np.random.default_rng(0).integers(0, 256, (64, 80, 3), dtype=np.uint8).repeat(4, 0).repeat(4, 1)
    >>> for i in range(4):
    ...     Image.fromarray(texture[:128, 2 * i : 2 * i + 128]).save(folder / f"{i}.png")

    >>> from metrics import score
    >>> from metrics.motion.mawe import Mawe
    >>> scores = score(folder, prompt="a texture moves left", metrics=[Mawe(flow="dis", size=0), "scuts"])
    >>> sorted(scores), scores["scuts"].value, round(scores["mawe"].parts["mean_motion"], 1)
    (['mawe', 'mawe_script', 'scuts'], 0.0, 2.0)

`score_frames` scores an array, a tensor, a list of images or an iterator of frames:
    >>> frames = (texture[:128, 2 * i : 2 * i + 128] for i in range(4))
    >>> score_frames(frames, fps=10, metrics=["scuts"])["scuts"].value
    0.0

`read_frames` decodes a file exactly as `score` does. Other decoders upsample chroma differently, which can change some
scores by as much as half:
    >>> [chunk.shape for chunk in read_frames(folder)]
    [(4, 128, 128, 3)]
"""

import os
import warnings
from collections.abc import Iterator, Sequence
from contextlib import nullcontext
from fractions import Fraction
from pathlib import Path
from typing import Any, Literal

import numpy as np

from metrics.api import Accumulator, AssumedFps, Frames, Metric, MetricInfo, Onset, Score, Series, metric, onset_parts
from metrics.errors import MetricError, SettingError, VideoError, WeightsError
from metrics.features.base import FeatureReader
from metrics.per_frame import PerFrame, PerPair
from metrics.registry import BUILT_IN, GROUPS, find_profile_color_conversion, resolve_metrics
from metrics.runtime.standard_input import withhold_stdin
from metrics.video_scores import VideoScores


def score(
    video: str | Path,
    prompt: str | None = "",
    metrics: str | Metric | Sequence[str | Metric] | None = None,
    *,
    seams: Sequence[int] = (),
    num_frames: int | None = None,
    cache: bool = False,
    profile: str = "",
    color_conversion: Literal["exact", "fast"] | None = None,
) -> VideoScores:
    """Score a video file and return the scores by metric name.

    Args:
        video: A video file, or a folder of images ordered by the numbers in their names.
        prompt: The video's prompt, or None. Required by the CLIP score.
        metrics: One or several metric names or objects, or a string with comma-separated names. See `BUILT_IN` and
            `GROUPS`; installed packages can add more. Built-in metrics default to their published settings. None
            selects the metrics of `profile`, or MAWE and SCuts. "time_to_failure" selects the four metrics from which
            it is derived, as `python -m bench score` configures them. The result has it whenever it has all four.
            "mawe" has the paper's formula, and the result then also has "mawe_script".
        seams: The first frame of every chunk except the first, if the video was generated in chunks.
        num_frames: Score at most this many frames (at least 2) from the start. None scores all frames.
        cache: Whether to cache optical flow statistics and CLIP features on disk, which makes rescoring take seconds.
        profile: A profile such as "paper" or "mini". Metrics given by name then use the same settings and weights as
            with `python -m bench score --profile`.
        color_conversion: How YUV is converted to RGB: "exact", or "fast" as in PyAV and decord. None selects the
            conversion of `profile`, or "exact".

    Warns:
        UserWarning: If the file is readable but has defects, such as "2 damaged frames" or "completeness unknown", if
            a metric is skipped because its weights are missing, or if a video that is scored for degradation is broken
            or partly blank. See `VideoScores.broken` and `VideoScores.warnings`. Also if a model that was trained on
            English gets a prompt in a non-Latin script.

    Raises:
        VideoError: If the file is not a readable video.
        SettingError: If a metric or profile is unknown, two metrics have the same name, or `num_frames` is below 2.
        WeightsError: If the weights of all metrics are missing. The message names the file and its expected location.
    """
    from metrics.features.cache import FeatureCache, default_folder
    from metrics.files import score_file

    if not isinstance(video, str | os.PathLike):
        raise SettingError(f"video must be a path, not a {type(video).__name__}: use score_frames(frames, fps)")
    if num_frames is not None and num_frames < 2:
        raise SettingError(f"num_frames must be 2 or more, not {num_frames!r}: a video has at least two frames")
    metrics_by_name = resolve_metrics(metrics, profile)
    prompt = "" if prompt is None else prompt
    feature_cache = FeatureCache(default_folder()) if cache else None
    conversion = color_conversion or find_profile_color_conversion(profile)
    result = score_file(video, metrics_by_name, prompt, seams, num_frames, feature_cache, color_conversion=conversion)
    if flags := result.condition.flags():
        warnings.warn(f"{video}: {', '.join(flags)}", stacklevel=2)
    for name in result.lacking:
        warnings.warn(f"{name} is not scored: {result.scores[name].reason}", stacklevel=2)
    scores = VideoScores(
        result.scores,
        metrics_by_name,
        result.num_frames,
        result.probe.fps,
        broken=result.broken or "",
        warnings=result.content_warnings,
    )
    _add_time_to_failure(scores, result.num_frames, result.probe.fps)
    return _apply_content_check(str(video), scores)


def score_frames(
    frames: Any,
    fps: float | Fraction,
    prompt: str | None = "",
    metrics: str | Metric | Sequence[str | Metric] | None = None,
    *,
    seams: Sequence[int] = (),
    profile: str = "",
    layout: str = "",
    value_range: tuple[float, float] | None = None,
) -> VideoScores:
    """Score frames in memory and return the scores by metric name.

    Args:
        frames: One RGB video of at least two frames: a NumPy array or a torch tensor on any device, a list of PIL
            images, or the output of a diffusers pipeline. A batch of one video counts as that video. A list or an
            iterator may also yield single frames or chunks. An iterator is never held in memory as a whole.
        fps: The frame rate, from 0.01 to 1000. If it is unknown, pass a `metrics.api.AssumedFps`, so that metrics that
            depend on time return an undefined score.
        layout: The order of the axes: "THWC", "TCHW" or "CTHW". Required only if the shape fits several of them.
        value_range: The values of black and white, such as (-1, 1). By default, uint8 runs from 0 to 255, and floats
            from 0 to 1, or from -1 to 1 if at least 2% of them are clearly negative. Only the first chunk of an
            iterator is checked for that. Values beyond the range are clipped.

    See `score` for the other arguments, warnings and errors.
    """
    from metrics.arrays import frame_chunks
    from metrics.content import ContentCheck
    from metrics.decoding import PLAUSIBLE_FPS
    from metrics.scoring import VideoScorer

    min_fps, max_fps = PLAUSIBLE_FPS
    if not isinstance(fps, float | int | Fraction | np.number) or not min_fps <= float(fps) <= max_fps:
        raise SettingError(f"fps must be a number from {min_fps:g} to {max_fps:g}, not {fps!r}")
    metrics_by_name = resolve_metrics(metrics, profile)
    prompt = "" if prompt is None else prompt
    rate = fps if isinstance(fps, AssumedFps) else float(fps)
    scorer = VideoScorer({}, prompt, rate, may_have_seams=len(seams) > 0)
    with withhold_stdin():
        skipped = scorer.add_all(metrics_by_name)
    for name, score in skipped.items():
        warnings.warn(f"{name} is not scored: {score.reason}", stacklevel=2)
    check = ContentCheck(float(fps))
    num_frames = 0
    # An iterator is the caller's code, and may get its frames from the standard input.
    with nullcontext() if isinstance(frames, Iterator) else withhold_stdin():
        for chunk in check.watch(frame_chunks(frames, layout=layout, value_range=value_range)):
            scorer.update(chunk)
            num_frames += len(chunk)
    with withhold_stdin():
        measured = scorer.compute(seams) | skipped
    findings = check.compute()
    scores = VideoScores(
        {name: measured[name] for name in metrics_by_name},
        metrics_by_name,
        num_frames,
        float(fps),
        broken=findings.broken or "",
        warnings=findings.list_warnings(float(fps)),
    )
    _add_time_to_failure(scores, num_frames, rate)
    return _apply_content_check("the video", scores)


def _add_time_to_failure(scores: VideoScores, num_frames: int, fps: float) -> None:
    from metrics.failures.time_to_failure import TIME_TO_FAILURE, has_all_inputs, score_video

    if has_all_inputs(scores):
        scores[TIME_TO_FAILURE.name] = score_video(scores, num_frames, fps, is_broken=bool(scores.broken))


def _apply_content_check(video: str, scores: VideoScores) -> VideoScores:
    """Count a broken video as failed. Warn about any finding if a score could suggest that the video holds up."""
    from metrics.broken_scores import fail_at_start
    from metrics.content import KINDS
    from metrics.stability import reports_onset

    if not any(map(reports_onset, scores.values())):
        return scores
    if scores.broken:
        scores.update({name: fail_at_start(name, score, scores.broken) for name, score in scores.items()})
        kind = KINDS[scores.broken]
        warnings.warn(f"{video} is broken from the start ({kind}), and counts as failed at 0 s", stacklevel=3)
    for warning in scores.warnings:
        warnings.warn(f"{video} {warning}", stacklevel=3)
    return scores


def read_frames(
    video: str | Path,
    chunk: int = 16,
    num_frames: int | None = None,
    *,
    color_conversion: Literal["exact", "fast"] = "exact",
) -> Iterator[Frames]:
    """Yield the frames that `score` evaluates, as uint8 RGB arrays [t, H, W, 3].

    Args:
        video: A video file, or a folder of images ordered by the numbers in their names.
        chunk: Frames per array, at least 1. The last array may be shorter. Scores do not depend on this value.
        num_frames: Read at most this many frames. None reads all frames.
        color_conversion: See `score`.

    Raises:
        VideoError: If the file is not a readable video or is truncated.
    """
    from metrics.decoding import VideoReader

    yield from VideoReader(video, color_conversion=color_conversion).frames(chunk, num_frames)


__all__ = [
    "BUILT_IN",
    "GROUPS",
    "Accumulator",
    "FeatureReader",
    "Frames",
    "Metric",
    "MetricError",
    "MetricInfo",
    "Onset",
    "PerFrame",
    "PerPair",
    "Score",
    "Series",
    "SettingError",
    "VideoError",
    "VideoScores",
    "WeightsError",
    "metric",
    "onset_parts",
    "read_frames",
    "score",
    "score_frames",
]
