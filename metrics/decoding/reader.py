"""Reads a video file or a folder of pictures: frame rate, size, frames in chunks, and damage."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator
from dataclasses import astuple, dataclass, field
from functools import partial
from itertools import chain, islice, repeat
from pathlib import Path

import numpy as np

from metrics.api import AssumedFps, Frames
from metrics.decoding.arrays import read_array_frames
from metrics.decoding.delays import Timeline, read_timeline
from metrics.decoding.images import read_animation_frames, read_folder_frames, verify_gif_frames
from metrics.decoding.rates import FrameSelector, frame_stride, same_rate
from metrics.decoding.sources import DEFAULT_FPS, EVEN_FPS_TOLERANCE, Condition, RgbFrame, absolute_path, source_kind
from metrics.errors import VideoError

CHUNK_PIXELS = 2**28
"""Pixels in one array of frames: sixteen frames of 4K, eight of 8K."""

READER_VERSION = 2
"""Part of every video's key. See `metrics.decoding.revisions` for changes that affect only some videos."""


@dataclass(frozen=True)
class Probe:
    """Frame rate and size of a video; without a stated rate, `fps` is `DEFAULT_FPS` as an `AssumedFps`."""

    fps: float
    height: int
    width: int
    fps_known: bool = True
    lossy: bool | None = field(default=None, repr=False, compare=False)


@dataclass(frozen=True)
class FrameFormat:
    """Size and rate to which frames are brought as they are read; 0 for those of the file.

    Attributes:
        width: with `height`, the size that frames are scaled to cover; what is over is cropped on both sides.
        rate: frames per second; others are left out, and none is made up.
        stated_fps: frames per second of the file, where it states none or a wrong rate.
    """

    width: int = 0
    height: int = 0
    rate: float = 0.0
    stated_fps: float = 0.0

    @property
    def identity(self) -> str:
        """Everything that decides which frames are read, as a part of a file name."""
        return "-".join(map(repr, astuple(self))) + ("-nearest" if self.rate else "")

    def __str__(self) -> str:
        """Returns what it changes, a few words such as "576x320, 8 fps"."""
        size = f"{self.width}x{self.height}" if self.width else ""
        return ", ".join(filter(None, [size, f"{self.rate:g} fps" if self.rate else ""]))

    def fitted(self, picture: RgbFrame) -> RgbFrame:
        """Returns a picture in this size."""
        from PIL import Image, ImageOps

        if not self.width or picture.shape[:2] == (self.height, self.width):
            return picture
        return np.asarray(ImageOps.fit(Image.fromarray(picture), (self.width, self.height)))


class VideoReader:
    """A video file or a folder of pictures, which is read once.

    Args:
        max_damaged: damaged frames that are accepted, >= 0; one more is an error. None to count them only.
        draft_side: If positive, larger frames of a container are scaled down to this longest side, quickly and
            inexactly. For previews only.

    Attributes:
        condition: of what was read; complete once the last chunk was taken.
    """

    def __init__(self, path: str | Path, max_damaged: int | None = None, *, draft_side: int = 0) -> None:
        self._path = absolute_path(path)
        self.condition = Condition()
        self._pictures = _decode_frames(self._path, source_kind(path), self.condition, max_damaged, draft_side)

    def probe(self) -> Probe:
        """Returns rate and size, from the header and the first frame; called before `frames`."""
        first, rate = next(self._pictures), self.condition.rate
        self._pictures = chain([first], self._pictures)
        height, width = first.shape[:2]
        return Probe(rate or AssumedFps(DEFAULT_FPS), height, width, rate is not None, self.condition.lossy)

    def cache_key(self, content: str, wanted: FrameFormat | None = None) -> str:
        """Return the name of these frames in the feature cache, given the file's content hash. Call `probe` first."""
        parts = [content, "expanded" if self.condition.repeated else "", wanted.identity if wanted else ""]
        return " ".join(filter(None, parts))

    def frames(
        self, chunk: int = 16, num_frames: int | None = None, wanted: FrameFormat | None = None
    ) -> Iterator[Frames]:
        """Yields the frames in order, uint8 RGB [t, H, W, 3].

        Args:
            chunk: frames per array, >= 1; fewer where they would have more than `CHUNK_PIXELS` together.
            num_frames: read no further than this many frames; None for all.
            wanted: size and rate to which they are brought first; None for those of the file.
        """
        wanted = wanted or FrameFormat()
        pictures = islice(map(wanted.fitted, self._resample(wanted) if wanted.rate else self._pictures), num_frames)
        for first in pictures:
            size = max(1, min(chunk, CHUNK_PIXELS // math.prod(first.shape[:2])))
            frames, count = np.empty((size, *first.shape), np.uint8), 0
            for picture in chain([first], islice(pictures, size - 1)):  # np.stack would hold every frame twice
                frames[count] = picture
                count += 1
            yield frames[:count]

    def _resample(self, wanted: FrameFormat) -> Iterator[RgbFrame]:
        """Yield the frame nearest to each tick of the wanted frame rate."""
        fps = wanted.stated_fps or self.probe().fps
        check_resampling(self._path, fps, wanted.rate)
        if frame_stride(fps, wanted.rate) is None:
            self.condition.irregular = (fps, wanted.rate)
        selector = FrameSelector(fps, wanted.rate)
        for number, picture in enumerate(self._pictures):
            seconds = number / fps if wanted.stated_fps or self.condition.seconds is None else self.condition.seconds
            if selector.keeps(seconds):
                yield picture


def check_resampling(path: Path, fps: float, rate: float) -> None:
    """Raise `VideoError` unless a video with the frame rate `fps` can be resampled to `rate`."""
    if isinstance(fps, AssumedFps):
        raise VideoError("no-rate", f"{path} states no frame rate, by which frames are picked: state it (--fps)")
    if fps < rate and not same_rate(fps, rate):
        raise VideoError(
            "slow",
            f"{path} has {fps:.4g} frames a second, fewer than {rate:g}, and none are made up: give the lowest rate of "
            "all videos, or a divisor of it (--rate)",
        )


def _decode_frames(
    path: Path, kind: str, condition: Condition, max_damaged: int | None, draft_side: int
) -> Iterator[RgbFrame]:
    """Yield every frame of a video, at least one.

    This is not a method of `VideoReader`: a reader that stops early would be in a reference cycle with its generator,
    and would keep the file and the decoder's buffers until the garbage collector runs.
    """
    from metrics.decoding.containers import read_container_frames

    sources: dict[str, Callable[[Path, Condition], Iterator[RgbFrame]]] = {
        "folder": read_folder_frames,
        "animation": read_animation_frames,
        "array": read_array_frames,
        "container": partial(read_container_frames, draft_side=draft_side),
    }
    pictures = sources[kind](path, condition)
    if kind in ("animation", "container") and (timeline := read_timeline(path)).repeats:
        if timeline.is_gif:
            pictures = verify_gif_frames(path, pictures)
        pictures = _expand_held_frames(pictures, timeline, condition)
    size = None
    for picture in pictures:
        _check_corrupt_frames(path, condition, max_damaged)
        if size not in (None, picture.shape):
            raise VideoError("resized", f"the frames of {path} differ in size: re-encode it at one size")
        size = picture.shape
        yield picture
    if size is None:
        raise VideoError("no-frames", f"{path} holds no frames that can be decoded")
    _check_corrupt_frames(path, condition, max_damaged)


def _expand_held_frames(pictures: Iterator[RgbFrame], timeline: Timeline, condition: Condition) -> Iterator[RgbFrame]:
    """Yield each frame of an animated image as often as it is displayed, and set the frame rate from the delays."""
    condition.repeated = timeline.repeated
    for picture, count in zip(pictures, chain(timeline.repeats, repeat(1)), strict=False):
        # FFmpeg's timing of a GIF averages over held frames, and invents 10 fps if there are no delays.
        condition.rate = timeline.fps
        condition.seconds = None
        yield from repeat(picture, count)
    condition.uneven = None
    condition.pause = 0.0
    if timeline.fps and timeline.repeated:
        shown = sum(timeline.repeats) / timeline.seconds
        if abs(shown / timeline.fps - 1) > EVEN_FPS_TOLERANCE:
            condition.uneven = (timeline.fps, shown)


def _check_corrupt_frames(path: Path, condition: Condition, max_damaged: int | None) -> None:
    if max_damaged is not None and condition.damaged > max_damaged:
        raise VideoError("damaged", f"{path} has more damaged frames than the {max_damaged} that are allowed")


def probe(path: str | Path) -> Probe:
    """Returns rate and size of a video."""
    return VideoReader(path).probe()


def read_frames(
    path: str | Path, chunk: int = 16, num_frames: int | None = None, wanted: FrameFormat | None = None
) -> Iterator[Frames]:
    """Yields the frames of a video; see `VideoReader.frames`."""
    yield from VideoReader(path).frames(chunk, num_frames, wanted)
