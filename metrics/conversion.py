"""Conversion of arrays, tensors and images to uint8 RGB frames, for NumPy files and for videos in memory.

This module imports none of the benchmark's packages. `bench.Monitor` loads it by path, because a training repository
may have its own `metrics` package. It does not import torch either.

Example:
    >>> video = np.linspace(-1, 1, 3 * 20 * 8 * 12, dtype=np.float32).reshape(1, 3, 20, 8, 12)
    >>> [(chunk.shape, chunk.dtype.name) for chunk in convert_video(video, PixelConverter())]
    [((16, 8, 12, 3), 'uint8'), ((4, 8, 12, 3), 'uint8')]
"""

from __future__ import annotations

import math
import os
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain
from numbers import Real
from typing import Any

import numpy as np
from numpy.typing import NDArray

ValueRange = tuple[float, float]
"""The values that stand for black and for white."""

LAYOUTS = ("THWC", "TCHW", "CTHW")
"""The supported orders of the axes time, height, width and color."""

FRAMES_PER_CHUNK = 16
"""Number of frames that are converted at a time, so that no whole video is copied. Scores do not depend on it."""

RANGE_BOUNDS = {(0.0, 1.0): (-0.02, 1.25), (-1.0, 1.0): (-1.5, 1.5)}
"""The ranges that are detected, each with the values that it tolerates. Unclamped decoders overshoot their range."""

SURELY_SIGNED = -0.25
"""A value below this shows that the range is -1..1. A smaller undershoot could also come from the range 0..1."""

_RANGE_ADVICE = "Pass the values of black and white as `value_range`, such as value_range=(-1, 1) or (0, 255)."


class FramesError(ValueError):
    """Frames cannot be converted. Callers raise it as a `metrics.VideoError` with the same `reason`."""

    def __init__(self, reason: str, message: str) -> None:
        super().__init__(message)
        self.reason = reason


def convert_video(video: Any, pixels: PixelConverter, layout: str = "") -> Iterator[NDArray[np.uint8]]:
    """Yield a video as chunks of uint8 RGB [t, H, W, 3]. See `metrics.score_frames` for `video` and `layout`."""
    if layout and layout not in LAYOUTS:
        raise FramesError("not-frames", f"layout must be one of {', '.join(LAYOUTS)}, not {layout!r}")
    value_range = pixels.value_range
    if value_range is not None and not _is_range(value_range):
        raise FramesError("depth", f"value_range must be two increasing numbers, such as (-1, 1), not {value_range!r}")
    video = _unwrap_output(video)
    if value_range is None:
        pixels.detect_range(_list_arrays(video))
    position = 0
    previous = ""
    for part in _split_parts(video):
        array = _to_array(part, position)
        if not math.prod(array.shape):
            continue
        previous = layout or _detect_layout(tuple(array.shape), previous, position)
        frames = _to_channels_last(array, previous, position)
        for start in range(0, len(frames), FRAMES_PER_CHUNK):
            yield pixels.convert(_to_numpy(frames[start : start + FRAMES_PER_CHUNK]))
        position += len(frames)


def split_batch(videos: Any) -> list[Any]:
    """Return the videos of a batch, or a list with the only video. An iterator yields the chunks of one video.

    Example:
        >>> video = np.zeros((8, 32, 32, 3), np.uint8)
        >>> [len(split_batch(videos)) for videos in (video, [video, video], np.stack([video] * 3), list(video), [])]
        [1, 2, 3, 1, 0]
    """
    videos = _unwrap_output(videos)
    if _is_array(videos):
        return list(videos) if videos.ndim > 4 or tuple(videos.shape) == (0,) else [videos]
    if _is_list(videos):
        parts = [_unwrap_output(part) for part in videos]
        if not parts or any(_is_list(part) or getattr(part, "ndim", 0) >= 4 for part in parts):
            return parts
    return [videos]


def detect_batch_range(batch: Any) -> ValueRange | None:
    """Return the range of a float array with several videos, or None if each video's range is detected on its own.

    One bright video from -1 to 1 may have no negative value, but the other videos of its batch do. Videos with NaN or
    infinite values are ignored, because their other values may have diverged too.

    Raises:
        FramesError: The videos of a list seem to have different ranges.
    """
    videos = [_list_arrays(video) for video in split_batch(batch)]
    finite_videos = [arrays for arrays in videos if all(map(_is_finite, arrays))]
    if _is_array(_unwrap_output(batch)):
        return PixelConverter().detect_range(chain.from_iterable(finite_videos))
    if {PixelConverter().detect_range(arrays) for arrays in finite_videos} >= RANGE_BOUNDS.keys():
        raise FramesError("depth", f"some videos seem to range from 0 to 1, and others from -1 to 1. {_RANGE_ADVICE}")
    return None


def find_layouts(shape: Sequence[int]) -> list[str]:
    """Return the layouts that fit the shape of a video. Gray frames have one channel, which must come last.

    Example:
        >>> find_layouts((81, 480, 832, 3)), find_layouts((3, 81, 480, 832)), find_layouts((3, 3, 480, 832))
        (['THWC'], ['CTHW'], ['TCHW', 'CTHW'])
    """
    if shape[3] in (1, 3):
        return ["THWC"]
    return [layout for layout in ("TCHW", "CTHW") if shape[layout.index("C")] == 3]


class PixelConverter:
    """Converts the pixels of one video to uint8. Values beyond the range are clipped.

    Args:
        value_range: The range of the values. None detects the range of floats from the first values that are seen.
        advice: What the user can do if the range cannot be detected.
        allow_nonfinite: Whether to turn NaN into black and clip infinity, instead of raising an error.

    Attributes:
        has_nonfinite: Whether a NaN or infinite value was seen. From then on, no value is too far out of range.
    """

    def __init__(
        self, value_range: ValueRange | None = None, advice: str = _RANGE_ADVICE, *, allow_nonfinite: bool = False
    ) -> None:
        self.value_range = value_range
        self.has_nonfinite = False
        self._allow_nonfinite = allow_nonfinite
        self._is_detected = value_range is None
        self._advice = advice

    def detect_range(self, arrays: Iterable[Any]) -> ValueRange | None:
        """Set `value_range` from the extreme values of the float arrays, if there are any, and return it."""
        extremes = [self._find_extremes(array) for array in arrays if _is_float(array) and math.prod(array.shape)]
        if extremes:
            low, high = min(low for low, _ in extremes), max(high for _, high in extremes)
            self.value_range = (-1.0, 1.0) if low < SURELY_SIGNED else (0.0, 1.0)
            if not self._tolerates(low, high):
                raise FramesError(
                    "depth", f"the values run from {low:g} to {high:g}, so their range is unclear. {self._advice}"
                )
        return self.value_range

    def convert(self, frames: NDArray[Any]) -> NDArray[np.uint8]:
        """Return RGB or gray frames [..., H, W, C] as uint8 RGB."""
        if frames.dtype != np.uint8 or not self._is_detected:
            black, white = self._check_range(frames)
            if self.has_nonfinite:
                frames = np.nan_to_num(frames, nan=black).clip(black, white)
            scaled = (frames.astype(np.float32) - np.float32(black)) * np.float32(255 / (white - black))
            frames = np.rint(scaled, out=scaled).clip(0, 255, out=scaled).astype(np.uint8)
        return frames if frames.shape[-1] == 3 else frames.repeat(3, axis=-1)

    def _check_range(self, frames: NDArray[Any]) -> ValueRange:
        """Return the range of some frames. A detected range must also fit the frames that were not seen before."""
        if frames.dtype.kind not in ("f" if self._is_detected else "fiu"):
            raise FramesError("not-frames", f"the frames have dtype {frames.dtype}, not uint8 or float. {self._advice}")
        if self.value_range is None:
            self.detect_range([frames])
        assert self.value_range is not None
        low, high = self._find_extremes(frames)
        if self._is_detected and not self._tolerates(low, high):
            black, white = self.value_range
            raise FramesError(
                "depth",
                f"the first frames seemed to range from {black:g} to {white:g}, but later values run from {low:g} to "
                f"{high:g}. {self._advice}",
            )
        return self.value_range

    def _tolerates(self, low: float, high: float) -> bool:
        assert self.value_range is not None
        lowest, highest = RANGE_BOUNDS[self.value_range]
        return self.has_nonfinite or (lowest <= low and high <= highest)

    def _find_extremes(self, array: Any) -> tuple[float, float]:
        """Return the smallest and the largest value. If some are not finite, return the range that seems to fit."""
        low, high = _find_extremes(array)
        if math.isfinite(low) and math.isfinite(high):
            return low, high
        if not self._allow_nonfinite:
            message = "the frames contain NaN or infinity. Replace them, for example with `nan_to_num`."
            raise FramesError("depth", message)
        self.has_nonfinite = True
        is_signed = bool((array < SURELY_SIGNED).any())
        return (-1.0, 1.0) if is_signed else (0.0, 1.0)


def _is_range(value: Any) -> bool:
    if not _is_list(value) or len(value) != 2 or not all(isinstance(end, Real) for end in value):
        return False
    return bool(-math.inf < value[0] < value[1] < math.inf)


def _is_array(value: Any) -> bool:
    """Return whether a value is a NumPy array, a torch tensor or an array of a similar library."""
    return hasattr(value, "ndim") and hasattr(value, "dtype")


def _is_float(value: Any) -> bool:
    return _is_array(value) and "float" in str(value.dtype)


def _is_list(value: Any) -> bool:
    return isinstance(value, Sequence) and not isinstance(value, str | bytes)


def _unwrap_output(video: Any) -> Any:
    """Return the attribute `frames` of a diffusers pipeline's output. Any other value is returned unchanged."""
    return video["frames"] if isinstance(video, dict) and "frames" in video else video


def _list_arrays(video: Any) -> list[Any]:
    """Return the parts of a video that can be read twice, which excludes iterators."""
    return list(_split_parts(video)) if _is_array(video) or _is_list(video) else []


def _split_parts(video: Any) -> Iterator[Any]:
    """Yield the arrays and images of a video."""
    if isinstance(video, str | os.PathLike):
        raise FramesError("not-frames", "expected frames, but got a path. To score a file, use `score`.")
    if _is_list(video) and (count := sum(_is_list(part) and len(part) > 0 for part in video)) > 1:
        raise FramesError("not-frames", f"got a batch of {count} videos where one video was expected")
    for part in video if isinstance(video, Iterable) and not _is_array(video) else [video]:
        yield from part if _is_list(part) else [part]


def _to_array(part: Any, position: int) -> Any:
    """Return a frame or a chunk as an array or a tensor. `position` is the index of its first frame."""
    from PIL import Image  # Imported late, because the decoder imports this module.

    if isinstance(part, Image.Image):
        return np.asarray(part)[..., None] if part.mode.startswith(("I", "F")) else np.asarray(part.convert("RGB"))
    if not _is_array(part):
        kind = type(part).__name__
        raise FramesError("not-frames", f"frame {position} is a {kind}: pass arrays, tensors or PIL images")
    if part.ndim == 5 and len(part) > 1:
        raise FramesError("not-frames", f"got a batch of {len(part)} videos where one video was expected")
    return part[0] if part.ndim == 5 and len(part) else part


def _detect_layout(shape: tuple[int, ...], previous: str, position: int) -> str:
    """Return the layout of a frame or a chunk. Among several that fit, the layout of the previous chunk is chosen."""
    layouts = find_layouts((1, *shape) if len(shape) == 3 else shape) if len(shape) in (3, 4) else []
    if previous in layouts:
        return previous
    if len(layouts) == 1:
        return layouts[0]
    problem = "pass layout='TCHW' or layout='CTHW'" if layouts else f"expected RGB in the layout {', '.join(LAYOUTS)}"
    raise FramesError("not-frames", f"frame {position} has shape {list(shape)}: {problem}")


def _to_channels_last(array: Any, layout: str, position: int) -> Any:
    """Return a view of a frame or a chunk in the layout THWC."""
    frames = array
    if array.ndim == 3:
        frames = array[:, None] if layout == "CTHW" else array[None]
    if frames.ndim != 4 or frames.shape[layout.index("C")] not in (1, 3):
        raise FramesError("not-frames", f"frame {position} has shape {list(array.shape)}: expected RGB as {layout}")
    order = tuple(layout.index(axis) for axis in "THWC")
    return frames.permute(order) if hasattr(frames, "permute") else frames.transpose(order)


def _find_extremes(array: Any) -> tuple[float, float]:
    values = array.detach() if hasattr(array, "detach") else array
    return float(values.min()), float(values.max())


def _is_finite(part: Any) -> bool:
    """Return whether a part of a video is free of NaN and infinity."""
    if not _is_float(part) or not math.prod(part.shape):
        return True
    return all(map(math.isfinite, _find_extremes(part)))


def _to_numpy(array: Any) -> NDArray[Any]:
    """Return an array or a tensor on any device as a NumPy array. NumPy has no bfloat16, so floats become float32."""
    if not hasattr(array, "detach"):
        return np.asarray(array, np.float32 if _is_float(array) else None)
    tensor = array.detach().cpu()
    return np.asarray((tensor.float() if _is_float(tensor) else tensor).numpy())
