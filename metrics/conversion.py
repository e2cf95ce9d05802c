"""Conversion of arrays, tensors and images to uint8 RGB frames, for NumPy files, videos in memory and methods.

Floats run from 0 to 1 or from -1 to 1. Unclamped decoders overshoot their range, so the range is detected from the
fraction of negative values, not from the smallest one. Frames with a few clearly negative values count
as -1 to 1, with a warning. Values that fit neither range raise an error.

This module imports none of the benchmark's packages. `bench.Monitor` loads it by path, because a training repository
may have its own `metrics` package. It does not import torch either.

Example:
    >>> video = np.linspace(-1, 1, 3 * 20 * 8 * 12, dtype=np.float32).reshape(1, 3, 20, 8, 12)
    >>> [(chunk.shape, chunk.dtype.name) for chunk in convert_video(video, PixelConverter())]
    [((16, 8, 12, 3), 'uint8'), ((4, 8, 12, 3), 'uint8')]
"""

import math
import os
import warnings
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import chain
from numbers import Real
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

ValueRange = tuple[float, float]
"""The values that stand for black and for white."""

LAYOUTS = ("THWC", "TCHW", "CTHW")
"""The supported orders of the axes time, height, width and color."""

FRAMES_PER_CHUNK = 16
"""Number of frames that are converted at a time, so that no whole video is copied. Scores do not depend on it."""

UNIT_RANGE = (0.0, 1.0)
SIGNED_RANGE = (-1.0, 1.0)

MAX_OVERSHOOT = 0.5
"""No value may exceed a detected range by more than this."""

UNIT_TOLERANCE = (-0.02, 1.25)
MAX_OUTLIER_FRACTION = 0.001
"""The range is 0..1 if at most this fraction of the values lies outside of `UNIT_TOLERANCE`."""

CLEARLY_NEGATIVE = -0.25
MIN_NEGATIVE_FRACTION = 0.02
"""The range is -1..1 if at least this fraction of the values lies below `CLEARLY_NEGATIVE`. Snow scenes have 5%."""

MATCH_RATIO = 2
"""A known frame decides the range if the other range gives at least this many times the error."""

MAX_BLOCK_VALUES = 2**22
"""Number of values that are compared at a time, so that no mask of a whole video is allocated."""

_RANGE_ADVICE = "Pass the values of black and white as `value_range`, such as value_range=(-1, 1) or (0, 255)."


class FramesError(ValueError):
    """Frames cannot be converted. Callers raise it as a `metrics.VideoError` with the same `reason`."""

    def __init__(self, reason: str, message: str) -> None:
        super().__init__(message)
        self.reason = reason


def _warn(message: str) -> None:
    warnings.warn(message, stacklevel=3)


def convert_video(video: Any, pixels: PixelConverter, layout: str = "") -> Iterator[NDArray[np.uint8]]:
    """Yield a video as chunks of uint8 RGB [t, H, W, 3]. See `metrics.score_frames` for `video` and `layout`."""
    if layout and layout not in LAYOUTS:
        raise FramesError("not-frames", f"layout must be one of {', '.join(LAYOUTS)}, not {layout!r}")
    video = _unwrap_output(video)
    if pixels.value_range is None:
        pixels.detect_range(_list_arrays(video), is_whole_video=True)
    for frames in _AxisSorter(layout, "pass layout='TCHW' or layout='CTHW'").sort(video):
        for start in range(0, len(frames), FRAMES_PER_CHUNK):
            yield pixels.convert(_to_numpy(frames[start : start + FRAMES_PER_CHUNK]))


class ChunkConverter:
    """Converts the chunks that a method generates for one video. All chunks share one range.

    Args:
        value_range: The range of all frames that are not uint8, or None to detect it.

    Example:
        >>> bright = np.full((4, 8, 8, 3), 0.6)
        >>> [int(ChunkConverter().convert(bright, np.full((8, 8, 3), known)).max()) for known in (150, 200)]
        [153, 204]
    """

    def __init__(self, value_range: ValueRange | None = None) -> None:
        advice = "Return uint8 frames, or set the method's attribute `value_range`, such as (-1, 1) or (0, 255)."
        self._pixels = PixelConverter(value_range, advice)
        self._axes = _AxisSorter("", "the time and color axes are ambiguous, so return the frames as [T, H, W, 3]")

    def convert(self, chunk: Any, known_frame: NDArray[np.uint8] | None = None) -> NDArray[np.uint8]:
        """Return a chunk as uint8 RGB [t, H, W, 3].

        Args:
            chunk: Frames in any form that `convert_video` accepts.
            known_frame: A frame [H, W, 3] that the chunk's first frame repeats or continues. It tells bright frames
                from -1 to 1, which have no negative values, from darker ones from 0 to 1.
        """
        parts = [_to_numpy(part) for part in self._axes.sort(_unwrap_output(chunk))]
        if not parts:
            raise FramesError("no-frames", "the chunk is empty, but at least one frame was expected")
        sizes = dict.fromkeys(f"{part.shape[1]} x {part.shape[2]}" for part in parts)
        if len(sizes) > 1:
            raise FramesError("resized", f"the frames have {' and '.join(sizes)} pixels, but must have one resolution")
        if self._pixels.value_range is None and known_frame is not None:
            self._pixels.match_range(parts, known_frame)
        if self._pixels.value_range is None:
            self._pixels.detect_range(parts)
        converted = [_to_rgb(part) if part.dtype == np.uint8 else self._pixels.convert(part) for part in parts]
        return np.concatenate(converted)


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


def detect_batch_range(batch: Any, warn: Callable[[str], None] = _warn) -> ValueRange | None:
    """Return the range of a float array with several videos, or None if each video's range is detected on its own.

    One bright video from -1 to 1 may have no negative value, but the other videos of its batch do. Videos with NaN or
    infinite values are ignored, because their other values may have diverged too.

    Raises:
        FramesError: The videos of a list seem to have different ranges.
    """
    videos = [_list_arrays(video) for video in split_batch(batch)]
    finite_videos = [arrays for arrays in videos if all(map(_is_finite, arrays))]
    if _is_array(_unwrap_output(batch)):
        return PixelConverter(warn=warn).detect_range(chain.from_iterable(finite_videos))
    converters = [PixelConverter(warn=lambda _: None) for _ in finite_videos]  # Each video warns when it is converted.
    ranges = {pixels.detect_range(arrays) for pixels, arrays in zip(converters, finite_videos, strict=True)}
    if not ranges >= {UNIT_RANGE, SIGNED_RANGE}:
        return None
    if not all(pixels.may_be_signed for pixels in converters if pixels.value_range == UNIT_RANGE):
        raise FramesError("depth", f"some videos seem to range from 0 to 1, and others from -1 to 1. {_RANGE_ADVICE}")
    warn(f"some videos have few negative values, but all are read as -1 to 1. {_RANGE_ADVICE}")
    return SIGNED_RANGE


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
        warn: Receives a message if the range is a guess.

    Attributes:
        may_be_signed: Whether the detected range is 0 to 1, although a few values are clearly negative.
        has_nonfinite: Whether a NaN or infinite value was seen. From then on, no value is too far out of range.
    """

    def __init__(
        self,
        value_range: ValueRange | None = None,
        advice: str = _RANGE_ADVICE,
        *,
        allow_nonfinite: bool = False,
        warn: Callable[[str], None] = _warn,
    ) -> None:
        if value_range is not None and not _is_range(value_range):
            message = f"value_range must be two increasing numbers, such as (-1, 1), not {value_range!r}"
            raise FramesError("depth", message)
        self.value_range = value_range
        self.has_nonfinite = False
        self.may_be_signed = False
        self._warn = warn
        self._allow_nonfinite = allow_nonfinite
        self._is_detected = value_range is None
        self._is_settled = False
        self._advice = advice

    def detect_range(self, arrays: Iterable[Any], *, is_whole_video: bool = False) -> ValueRange | None:
        """Set `value_range` from the values of the float arrays, if there are any, and return it."""
        floats = (array for array in arrays if _is_float(array) and math.prod(array.shape))
        first = next(floats, None)
        if first is None:
            return self.value_range
        self._is_settled = is_whole_video
        values = self._measure(chain([first], floats))
        if values.suggests(SIGNED_RANGE):
            self.value_range = SIGNED_RANGE
        elif values.suggests(UNIT_RANGE):
            self.value_range = UNIT_RANGE
            self.may_be_signed = values.low < CLEARLY_NEGATIVE
        elif values.allows_signed_range():
            self.value_range = SIGNED_RANGE
            self._warn(f"{values.describe()}, so they are read as -1 to 1. {self._advice}")
        elif self.has_nonfinite:
            self.value_range = SIGNED_RANGE if values.negative >= MIN_NEGATIVE_FRACTION else UNIT_RANGE
        else:
            raise FramesError(
                "depth",
                f"{values.describe()}, so their range is unclear. Expected uint8, or floats from 0 to 1 or from -1 to "
                f"1. {self._advice}",
            )
        return self.value_range

    def match_range(self, arrays: Sequence[NDArray[Any]], known_frame: NDArray[np.uint8]) -> None:
        """Set `value_range` if only one range makes the first frame of these float arrays resemble a known frame."""
        if not all(map(_is_float, arrays)) or arrays[0].shape[1:3] != known_frame.shape[:2]:
            return
        values = self._measure(arrays)
        errors = {
            value_range: np.abs(_rescale(arrays[0][0], value_range).astype(np.int16) - known_frame).mean()
            for value_range in (UNIT_RANGE, SIGNED_RANGE)
        }
        best, other = sorted(errors, key=errors.__getitem__)
        if MATCH_RATIO * errors[best] < errors[other] and values.fits(best):
            self.value_range = best
            self._is_settled = True

    def convert(self, frames: NDArray[Any]) -> NDArray[np.uint8]:
        """Return RGB or gray frames [..., H, W, C] as uint8 RGB."""
        if frames.dtype != np.uint8 or not self._is_detected:
            black, white = self._check_range(frames)
            if self.has_nonfinite:
                frames = np.nan_to_num(frames, nan=black).clip(black, white)
            frames = _rescale(frames, (black, white))
        return _to_rgb(frames)

    def _check_range(self, frames: NDArray[Any]) -> ValueRange:
        """Return the range of some frames. A detected range must also fit the frames that were not seen before."""
        if frames.dtype.kind not in ("f" if self._is_detected else "fiu"):
            raise FramesError("not-frames", f"the frames have dtype {frames.dtype}, not uint8 or float. {self._advice}")
        if self.value_range is None:
            self.detect_range([frames])
        assert self.value_range is not None
        values = self._measure([frames])
        # Later frames from -1 to 1 may be bright, but a guess of 0 to 1 is refuted by many negative values.
        is_guess = self.value_range == UNIT_RANGE and not self._is_settled
        agrees = values.suggests(self.value_range) if is_guess else values.fits(self.value_range)
        if agrees or self.has_nonfinite or not self._is_detected:
            return self.value_range
        black, white = self.value_range
        problem = f"the frames seemed to range from {black:g} to {white:g}, but in some of them {values.describe()}"
        if not (is_guess and self.may_be_signed and values.fits(SIGNED_RANGE)):
            raise FramesError("depth", f"{problem}. {self._advice}")
        if values.suggests(SIGNED_RANGE) or not values.fits(UNIT_RANGE):
            self.value_range = SIGNED_RANGE
            self._warn(f"{problem}. From there on, they are read as -1 to 1, so the brightness jumps. {self._advice}")
        return self.value_range

    def _measure(self, arrays: Iterable[Any]) -> _ValueStatistics:
        """Return the statistics of some arrays, and record or reject values that are not finite."""
        values = _measure_values(arrays)
        if not (math.isfinite(values.low) and math.isfinite(values.high)):
            if not self._allow_nonfinite:
                message = "the frames contain NaN or infinity. If float16 overflowed, use bfloat16 or float32."
                raise FramesError("depth", message)
            self.has_nonfinite = True
        return values


class _ValueStatistics(NamedTuple):
    """The extreme values of some frames, and the fractions below `CLEARLY_NEGATIVE` and outside `UNIT_TOLERANCE`."""

    low: float
    high: float
    negative: float
    outliers: float

    def fits(self, value_range: ValueRange) -> bool:
        """Return whether no value exceeds a range by more than `MAX_OVERSHOOT`."""
        black, white = value_range
        return black - MAX_OVERSHOOT <= self.low and self.high <= white + MAX_OVERSHOOT

    def suggests(self, value_range: ValueRange) -> bool:
        """Return whether the values are typical of a range."""
        if value_range == SIGNED_RANGE:
            return self.fits(value_range) and self.negative >= MIN_NEGATIVE_FRACTION
        return self.fits(value_range) and self.outliers <= MAX_OUTLIER_FRACTION

    def allows_signed_range(self) -> bool:
        """Return whether the values could be bright frames from -1 to 1, such as a small dark object in the sky."""
        return self.low < CLEARLY_NEGATIVE and self.fits(SIGNED_RANGE)

    def describe(self) -> str:
        """Return a clause for an error message."""
        extremes = f"the values run from {self.low:.3g} to {self.high:.3g}"
        return f"{extremes}, with {100 * self.outliers:.2g}% well outside 0 to 1" if self.low < 0 else extremes


def _measure_values(arrays: Iterable[Any]) -> _ValueStatistics:
    """Return the statistics of arrays or tensors. The extreme values are NaN if any value is."""
    extremes = []
    num_negative = 0
    num_outliers = 0
    total = 0
    lowest, highest = UNIT_TOLERANCE
    for block in chain.from_iterable(map(_split_blocks, arrays)):
        low, high = _find_extremes(block)
        extremes += [low, high]
        total += math.prod(block.shape)
        if not (lowest <= low and high <= highest):
            num_negative += _count_true(block < CLEARLY_NEGATIVE)
            num_outliers += _count_true(block < lowest) + _count_true(block > highest)
    return _ValueStatistics(
        float(np.min(extremes)), float(np.max(extremes)), num_negative / total, num_outliers / total
    )


def _split_blocks(array: Any) -> Iterator[Any]:
    """Yield views that cover an array, each with at most `MAX_BLOCK_VALUES` values."""
    values_per_item = math.prod(array.shape[1:])
    if math.prod(array.shape) <= MAX_BLOCK_VALUES:
        yield array
    elif values_per_item > MAX_BLOCK_VALUES:
        for item in array:
            yield from _split_blocks(item)
    else:
        step = MAX_BLOCK_VALUES // values_per_item
        for start in range(0, len(array), step):
            yield array[start : start + step]


def _count_true(mask: Any) -> int:
    return int(mask.count_nonzero() if hasattr(mask, "count_nonzero") else np.count_nonzero(mask))


def _rescale(frames: NDArray[Any], value_range: ValueRange) -> NDArray[np.uint8]:
    """Map a range to 0..255, round, and clip the values beyond it."""
    black, white = value_range
    scaled = (frames.astype(np.float32) - np.float32(black)) * np.float32(255 / (white - black))
    pixels: NDArray[np.uint8] = np.rint(scaled, out=scaled).clip(0, 255, out=scaled).astype(np.uint8)
    return pixels


def _to_rgb(frames: NDArray[np.uint8]) -> NDArray[np.uint8]:
    return frames if frames.shape[-1] == 3 else frames.repeat(3, axis=-1)


class _AxisSorter:
    """Brings the parts of one video into the layout THWC.

    Args:
        layout: The layout of all parts. If it is empty, each part's layout is detected from its shape.
        advice: What the user can do if a shape fits several layouts.
    """

    def __init__(self, layout: str, advice: str) -> None:
        self._stated_layout = layout
        self._previous_layout = ""
        self._advice = advice
        self._position = 0

    def sort(self, video: Any) -> Iterator[Any]:
        """Yield a view [t, H, W, C] of each frame or chunk that is not empty."""
        for part in _split_parts(video):
            array = _to_array(part, self._position)
            if math.prod(array.shape):
                self._previous_layout = self._stated_layout or self._detect_layout(tuple(array.shape))
                frames = _to_channels_last(array, self._previous_layout, self._position)
                self._position += len(frames)
                yield frames

    def _detect_layout(self, shape: tuple[int, ...]) -> str:
        """Return the layout of a frame or a chunk. Among several that fit, the previous part's layout is chosen."""
        layouts = find_layouts((1, *shape) if len(shape) == 3 else shape) if len(shape) in (3, 4) else []
        if self._previous_layout in layouts:
            return self._previous_layout
        if len(layouts) == 1:
            return layouts[0]
        problem = self._advice if layouts else f"expected RGB in the layout {', '.join(LAYOUTS)}"
        raise FramesError("not-frames", f"frame {self._position} has shape {list(shape)}: {problem}")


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
