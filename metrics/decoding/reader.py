"""The video reader. It reports a video's frame rate, resolution and defects, and yields its frames in chunks."""

import math
from collections.abc import Callable, Iterator
from dataclasses import astuple, dataclass, field
from functools import partial
from itertools import chain, islice, repeat
from pathlib import Path
from typing import get_args

import numpy as np

from metrics.api import AssumedFps, Frames
from metrics.decoding.delays import Timeline, read_timeline
from metrics.decoding.images import read_animation_frames, read_folder_frames, verify_gif_frames
from metrics.decoding.numpy_files import read_array_frames
from metrics.decoding.rates import FrameSelector, frame_stride, same_rate
from metrics.decoding.source_checks import (
    DEFAULT_FPS,
    EVEN_FPS_TOLERANCE,
    ColorConversion,
    Condition,
    RgbFrame,
    absolute_path,
    source_kind,
)
from metrics.errors import SettingError, VideoError

CHUNK_PIXELS = 2**28
"""Maximum number of pixels in one chunk of frames: 16 frames at 4K, or 8 at 8K."""

READER_VERSION = 2
"""Part of every video's key. See `metrics.decoding.revisions` for changes that affect only some videos."""


@dataclass(frozen=True)
class Probe:
    """The frame rate and resolution of a video. If it specifies no frame rate, `fps` is `AssumedFps(DEFAULT_FPS)`."""

    fps: float
    height: int
    width: int
    fps_known: bool = True
    lossy: bool | None = field(default=None, repr=False, compare=False)


@dataclass(frozen=True)
class FrameFormat:
    """The resolution and frame rate that frames are converted to while reading. A value of 0 keeps the file's.

    Attributes:
        width: The target width. Frames are resized to cover the target resolution and then center-cropped.
        height: The target height.
        rate: The target frame rate. Frames are dropped, but never duplicated or interpolated.
        stated_fps: The file's true frame rate, if its metadata is missing or wrong.
    """

    width: int = 0
    height: int = 0
    rate: float = 0.0
    stated_fps: float = 0.0

    @property
    def identity(self) -> str:
        """A cache key, safe for file names, of all settings that affect the frames."""
        return "-".join(map(repr, astuple(self))) + ("-nearest" if self.rate else "")

    def __str__(self) -> str:
        """Return a short description such as "576x320, 8 fps"."""
        size = f"{self.width}x{self.height}" if self.width else ""
        return ", ".join(filter(None, [size, f"{self.rate:g} fps" if self.rate else ""]))

    def fitted(self, picture: RgbFrame) -> RgbFrame:
        """Resize and center-crop a frame to this resolution."""
        if not self.width or picture.shape[:2] == (self.height, self.width):
            return picture

        from PIL import Image, ImageOps

        return np.asarray(ImageOps.fit(Image.fromarray(picture), (self.width, self.height)))


class VideoReader:
    """A single-use reader of a video file or an image folder.

    Args:
        max_damaged: The number of corrupt frames to tolerate before raising an error. None only counts them.
        draft_side: If positive, larger frames of a container are scaled down to this longest side, quickly and
            inexactly. For previews only.
        color_conversion: How YUV frames are converted to RGB: "exact", or "fast" as in PyAV and decord. Images and
            arrays are not affected.

    Attributes:
        condition: The defects and properties found so far. It is complete after the last chunk has been read.
    """

    def __init__(
        self,
        path: str | Path,
        max_damaged: int | None = None,
        *,
        draft_side: int = 0,
        color_conversion: ColorConversion = "exact",
    ) -> None:
        if color_conversion not in get_args(ColorConversion):
            raise SettingError(f'color_conversion must be "exact" or "fast", not {color_conversion!r}')
        self._path = absolute_path(path)
        self._color_conversion = color_conversion
        self.condition = Condition()
        self._frames = _decode_frames(
            self._path, source_kind(path), self.condition, max_damaged, draft_side, color_conversion
        )

    def probe(self) -> Probe:
        """Return the frame rate and resolution, from the header and the first frame. Call this before `frames`."""
        first = next(self._frames)
        rate = self.condition.rate  # known only after the first frame has been decoded
        self._frames = chain([first], self._frames)
        height, width = first.shape[:2]
        return Probe(rate or AssumedFps(DEFAULT_FPS), height, width, rate is not None, self.condition.lossy)

    def cache_key(self, content: str, wanted: FrameFormat | None = None) -> str:
        """Return the name of these frames in the feature cache, given the file's content hash. Call `probe` first."""
        parts = [content, "expanded" if self.condition.repeated else "", wanted.identity if wanted else ""]
        if self._color_conversion != "exact":
            parts.append(self._color_conversion)
        if wanted and wanted.rate and has_joins(self._path):  # Their correction changes which frames are selected.
            parts.append("joined at keyframes")
        return " ".join(filter(None, parts))

    def frames(
        self, chunk: int = 16, num_frames: int | None = None, wanted: FrameFormat | None = None
    ) -> Iterator[Frames]:
        """Yield the frames in order, as uint8 RGB arrays [t, H, W, 3].

        Args:
            chunk: Frames per array, at least 1. It is reduced if an array would exceed `CHUNK_PIXELS`.
            num_frames: Read at most this many frames. None reads all frames.
            wanted: The resolution and frame rate to convert to. None keeps the file's.
        """
        wanted = wanted or FrameFormat()
        converted = islice(map(wanted.fitted, self._resample(wanted) if wanted.rate else self._frames), num_frames)
        for first in converted:
            size = max(1, min(chunk, CHUNK_PIXELS // math.prod(first.shape[:2])))
            frames = np.empty((size, *first.shape), np.uint8)
            count = 0
            for frame in chain([first], islice(converted, size - 1)):  # np.stack would hold every frame twice
                frames[count] = frame
                count += 1
            yield frames[:count]

    def _resample(self, wanted: FrameFormat) -> Iterator[RgbFrame]:
        """Yield the frame nearest to each frame time of the target frame rate."""
        fps = wanted.stated_fps or self.probe().fps
        check_resampling(self._path, fps, wanted.rate)
        if frame_stride(fps, wanted.rate) is None:
            self.condition.irregular = (fps, wanted.rate)
        selector = FrameSelector(fps, wanted.rate)
        for index, frame in enumerate(self._frames):
            seconds = index / fps if wanted.stated_fps or self.condition.seconds is None else self.condition.seconds
            if selector.keeps(seconds):
                yield frame


def has_joins(path: Path) -> bool:
    """Return whether a video consists of chunks whose joins the reader corrects. Nothing is decoded."""
    from metrics.decoding.containers import read_packet_times

    has_timestamps = source_kind(path) == "container" and not read_timeline(absolute_path(path)).repeats
    return has_timestamps and read_packet_times(absolute_path(path)).has_joins


def check_resampling(path: Path, fps: float, rate: float) -> None:
    """Raise `VideoError` unless a video with the frame rate `fps` can be resampled to `rate`."""
    if isinstance(fps, AssumedFps):
        raise VideoError("no-rate", f"{path} has no frame rate, so it cannot be resampled: specify one with --fps")
    if fps < rate and not same_rate(fps, rate):
        raise VideoError(
            "slow",
            f"{path} has {fps:.4g} fps and cannot be upsampled to {rate:g} fps. Set --rate to the greatest common "
            "divisor of all videos' frame rates, such as 8 for 16 and 24 fps. If it is below 4 fps, omit --rate.",
        )


def _decode_frames(
    path: Path,
    kind: str,
    condition: Condition,
    max_damaged: int | None,
    draft_side: int,
    color_conversion: ColorConversion,
) -> Iterator[RgbFrame]:
    """Yield every frame of a video, at least one.

    This is not a method of `VideoReader`: a reader that stops early would be in a reference cycle with its generator,
    and would keep the file and the decoder's buffers until the garbage collector runs.
    """
    from metrics.decoding.containers import read_container_frames

    decoders: dict[str, Callable[[Path, Condition], Iterator[RgbFrame]]] = {
        "folder": read_folder_frames,
        "animation": read_animation_frames,
        "array": read_array_frames,
        "container": partial(read_container_frames, draft_side=draft_side, color_conversion=color_conversion),
    }
    frames = decoders[kind](path, condition)
    if kind in ("animation", "container") and (timeline := read_timeline(path)).repeats:
        if timeline.is_gif:
            frames = verify_gif_frames(path, frames)
        frames = _expand_held_frames(frames, timeline, condition)
    size = None
    for frame in frames:
        _check_corrupt_frames(path, condition, max_damaged)
        if size not in (None, frame.shape):
            raise VideoError("resized", f"the frames of {path} differ in size: re-encode it at a single resolution")
        size = frame.shape
        yield frame
    if size is None:
        raise VideoError("no-frames", f"{path} has no frames that can be decoded")
    _check_corrupt_frames(path, condition, max_damaged)


def _expand_held_frames(frames: Iterator[RgbFrame], timeline: Timeline, condition: Condition) -> Iterator[RgbFrame]:
    """Yield each frame of an animated image as often as it is displayed, and set the frame rate from the delays."""
    condition.repeated = timeline.repeated
    for frame, count in zip(frames, chain(timeline.repeats, repeat(1)), strict=False):
        # FFmpeg's timing of a GIF averages over held frames, and invents 10 fps if there are no delays.
        condition.rate = timeline.fps
        condition.seconds = None
        condition.is_joined = False
        yield from repeat(frame, count)
    condition.uneven = None
    condition.pause = 0.0
    if timeline.fps and timeline.repeated:
        actual_rate = sum(timeline.repeats) / timeline.seconds
        if abs(actual_rate / timeline.fps - 1) > EVEN_FPS_TOLERANCE:
            condition.uneven = (timeline.fps, actual_rate)


def _check_corrupt_frames(path: Path, condition: Condition, max_damaged: int | None) -> None:
    if max_damaged is not None and condition.damaged > max_damaged:
        raise VideoError("damaged", f"{path} has more corrupt frames than the {max_damaged} allowed by --max-damaged")


def probe(path: str | Path) -> Probe:
    """Return the frame rate and resolution of a video."""
    return VideoReader(path).probe()


def read_frames(
    path: str | Path,
    chunk: int = 16,
    num_frames: int | None = None,
    wanted: FrameFormat | None = None,
    *,
    color_conversion: ColorConversion = "exact",
) -> Iterator[Frames]:
    """Yield the frames of a video. See `VideoReader` and `VideoReader.frames`."""
    yield from VideoReader(path, color_conversion=color_conversion).frames(chunk, num_frames, wanted)
