"""Metrics of long videos: video files or arrays of frames in, scores out.

Example: score a video, here a folder of pictures. The DIS flow needs no weights.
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
    (['mawe', 'scuts'], 0.0, 2.0)

Frames in memory, or an iterator of frames, need no file:
    >>> frames = (texture[:128, 2 * i : 2 * i + 128] for i in range(4))
    >>> score_frames(frames, fps=10, metrics=["scuts"])["scuts"].value
    0.0

`read_frames` gives the frames of a file as `score` sees them. Other ways to decode differ in how they fill in colours,
which moves some scores by half:
    >>> [chunk.shape for chunk in read_frames(folder)]
    [(4, 128, 128, 3)]
"""

from __future__ import annotations

import warnings
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

import numpy as np

from metrics._compat import install as _install_deprecated_names
from metrics.api import Accumulator, AssumedFps, Frames, Metric, MetricInfo, Score, Series, metric
from metrics.errors import MetricError, SettingError, VideoError, WeightsError
from metrics.features.base import FeatureReader, TrackReader
from metrics.per_frame import PerFrame
from metrics.registry import BUILT_IN, GROUPS, resolve_metrics


def score(
    video: str | Path,
    prompt: str = "",
    metrics: Sequence[str | Metric] | None = None,
    *,
    seams: Sequence[int] = (),
    num_frames: int | None = None,
    cache: bool = False,
    profile: str = "",
) -> dict[str, Score]:
    """Returns the scores of a video file by metric name.

    Args:
        video: a video file, or a folder of pictures in the order of the numbers in their names.
        prompt: text the video was made from; CLIP needs it.
        metrics: names of `BUILT_IN` or of an installed package's metrics, for their default settings (ours have the
            paper's), or metric objects for others; None for MAWE and SCuts, or for those of `profile`.
        seams: first frame of every chunk but the first, if the video was made in chunks.
        num_frames: score no more than this many frames from the start, at least two; None for all.
        cache: keep optical flow numbers and CLIP features on disk, to score the same file again in seconds.
        profile: gives metrics that are named the settings and weights that `python -m bench score --profile` gives
            them, such as "paper" or "mini"; empty for their defaults.

    Warns:
        UserWarning: the file can be read but has faults, such as "2 damaged frames" or "completeness unknown"; or a
            metric has no value because its weights are missing.

    Raises:
        VideoError: if the file is not a readable video.
        SettingError: for an unknown metric or profile, two metrics of one name, or fewer than two frames.
        WeightsError: if the weights of all metrics are missing; the text says which file, and where to put it.
    """
    from metrics.features.cache import FeatureCache, default_folder
    from metrics.files import score_file

    if num_frames is not None and num_frames < 2:
        raise SettingError(f"num_frames must be 2 or more, not {num_frames!r}: a video has at least two frames")
    named = resolve_metrics(metrics, profile)
    store = FeatureCache(default_folder()) if cache else None
    scored = score_file(video, named, prompt, seams, num_frames, store)
    if flags := scored.condition.flags():
        warnings.warn(f"{video}: {', '.join(flags)}", stacklevel=2)
    for name in scored.lacking:
        warnings.warn(f"{name} is not scored: {scored.scores[name].reason}", stacklevel=2)
    return dict(scored.scores)


def score_frames(
    frames: Frames | Iterable[Frames],
    fps: float,
    prompt: str = "",
    metrics: Sequence[str | Metric] | None = None,
    *,
    seams: Sequence[int] = (),
    profile: str = "",
) -> dict[str, Score]:
    """Returns the scores of frames by metric name.

    Args:
        frames: one uint8 RGB array [T, H, W, 3], T >= 2, or an iterable of such arrays or of single frames [H, W, 3];
            an iterable is read once and never held in memory as a whole.
        fps: frames per second, 0.01 to 1000; a `metrics.api.AssumedFps` if it is unknown, so that metrics that count
            seconds give no value.

    The other arguments, warnings and errors are those of `score`.
    """
    from metrics.arrays import frame_chunks
    from metrics.decoding import PLAUSIBLE_FPS
    from metrics.scoring import VideoScorer

    slowest, fastest = PLAUSIBLE_FPS
    if not isinstance(fps, float | int | np.number) or not slowest <= fps <= fastest:
        raise SettingError(f"fps must be a number from {slowest:g} to {fastest:g}, not {fps!r}")
    named = resolve_metrics(metrics, profile)
    scorer = VideoScorer({}, prompt, fps if isinstance(fps, AssumedFps) else float(fps))
    lacking = scorer.add_all(named)
    for name, score in lacking.items():
        warnings.warn(f"{name} is not scored: {score.reason}", stacklevel=2)
    for chunk in frame_chunks(frames):
        scorer.update(chunk)
    scores = scorer.compute(seams) | lacking
    return {name: scores[name] for name in named}


def read_frames(video: str | Path, chunk: int = 16, num_frames: int | None = None) -> Iterator[Frames]:
    """Yields the frames of a video as `score` sees them, uint8 RGB [t, H, W, 3] with t = chunk but for the last.

    Args:
        video: a video file, or a folder of pictures in the order of the numbers in their names.
        chunk: frames per array, >= 1; no score depends on it.
        num_frames: read no further than this many frames; None for all.

    Raises:
        VideoError: if the file is not a readable video, or turns out to be cut off.
    """
    from metrics.decoding import VideoReader

    yield from VideoReader(video).frames(chunk, num_frames)


__all__ = [
    "BUILT_IN",
    "GROUPS",
    "Accumulator",
    "FeatureReader",
    "Frames",
    "Metric",
    "MetricError",
    "MetricInfo",
    "PerFrame",
    "Score",
    "Series",
    "SettingError",
    "TrackReader",
    "VideoError",
    "WeightsError",
    "metric",
    "read_frames",
    "score",
    "score_frames",
]

_install_deprecated_names(__name__)
