"""Write the input frames of an external program, and read windows of training videos.

`metrics.decoding` cannot seek, and this package may not import it. A test keeps the frames of `VideoFile` equal to its.
"""

import math
from array import array
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from fractions import Fraction
from itertools import dropwhile, islice, repeat
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from generators.api import Frames

OPEN_OPTIONS = {"protocol_whitelist": "file", "format_whitelist": "asf,avi,flv,gif,matroska,mov,mpeg,mpegts"}
"""FFmpeg's options that keep it from reading URLs, or playlists that refer to other files."""

SEEK_MARGIN = 16
"""Frames by which a seek aims early, because a frame may be stored after a keyframe that is displayed later."""

ASSUMED_FPS = 25.0
"""The frame rate of a file that has neither timestamps nor a frame rate, as in FFmpeg."""


class VideoFileError(ValueError):
    """Raised when a video file is missing or damaged."""


def write_clip(path: Path, frames: Frames, fps: float) -> None:
    """Write frames [T, H, W, 3] to a lossless MP4 file. The codec is H.264 in RGB, which common decoders support.

    Args:
        path: a path with the extension .mp4.
        frames: frames with an even height and width.
    """
    import av

    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264rgb", rate=Fraction(fps).limit_denominator(1001))
        stream.codec_context.height, stream.codec_context.width = frames.shape[1:3]
        stream.codec_context.pix_fmt = "rgb24"
        stream.codec_context.options = {"qp": "0"}
        for frame in frames:
            container.mux(stream.encode(av.VideoFrame.from_ndarray(np.ascontiguousarray(frame), format="rgb24")))
        container.mux(stream.encode())


def write_images(folder: Path, frames: Frames) -> None:
    """Write frames to `folder` as 00000.png, 00001.png and so on. The folder is created if necessary."""
    from PIL import Image

    folder.mkdir(parents=True, exist_ok=True)
    for number, frame in enumerate(frames):
        Image.fromarray(frame).save(folder / f"{number:05d}.png")


class VideoFile:
    """A video whose frames are decoded on demand. The constructor decodes it once, and rejects it if it is damaged.

    Args:
        fps: sample the video at this frame rate: each frame is the stored frame whose timestamp is nearest. A slower
            video repeats frames. None keeps every stored frame.

    Attributes:
        stored_fps: the mean frame rate of the stored frames.
    """

    def __init__(self, path: Path, fps: float | None = None) -> None:
        self.path = path
        self.fps = fps
        self._timestamps = array("q")
        with self._open() as (container, stream):
            for packet in container.demux(stream):
                frames = packet.decode()
                if packet.is_corrupt or any(frame.is_corrupt for frame in frames):
                    raise VideoFileError(f"{path.name!r} is damaged near frame {len(self._timestamps)}")
                self._timestamps.extend(frame.pts or 0 for frame in frames)
            is_indexed = container.format.name.startswith(("mov", "matroska"))
            self._time_base = float(stream.time_base or 0)
            self._declared_fps = float(stream.average_rate or stream.guessed_rate or ASSUMED_FPS)
        self._can_seek = is_indexed and bool(np.all(np.diff(self._timestamps) > 0))
        times = self._compute_times()
        self.stored_fps = float((len(times) - 1) / times[-1]) if len(times) > 1 else self._declared_fps
        self._length = len(times)
        if fps is not None and len(times):
            end = times[-1] + 0.5 / self.stored_fps  # Until then, the last frame is the nearest one.
            self._length = math.floor(end * fps) + 1

    def __len__(self) -> int:
        return self._length

    def read(self, start: int, count: int) -> Iterator[Frames]:
        """Yield `count` upright frames [H, W, 3], from frame `start` on."""
        positions = self._find_stored_positions(start, count)
        first = positions[0]
        with self._open() as (container, stream):
            stream.codec_context.thread_type = "AUTO"
            frames: Iterator[Any] = islice(container.decode(stream), first, None)
            if self._can_seek and first > SEEK_MARGIN:
                container.seek(self._timestamps[first - SEEK_MARGIN], stream=stream)
                frames = dropwhile(lambda frame: frame.pts < self._timestamps[first], container.decode(stream))
            repeats = Counter(positions)
            for position in range(first, positions[-1] + 1):
                if (frame := next(frames, None)) is None:
                    raise VideoFileError(f"{self.path.name!r} has changed since training started")
                if position in repeats:
                    pixels = np.rot90(frame.to_ndarray(format="rgb24", threads=1), round(frame.rotation / 90))
                    yield from repeat(pixels, repeats[position])

    def _compute_times(self) -> NDArray[np.float64]:
        """Return the time of each stored frame, in seconds after the first."""
        timestamps = np.array(self._timestamps, np.float64)
        times = (timestamps - timestamps[:1]) * self._time_base
        if len(times) > 1 and times[-1] > 0 and np.all(np.diff(times) >= 0):
            return times
        # The timestamps are missing or out of order, as in an AVI file with B-frames.
        return np.arange(len(times), dtype=np.float64) / self._declared_fps

    def _find_stored_positions(self, start: int, count: int) -> list[int]:
        """Return the position in the file of each of `count` frames, from frame `start` on."""
        if self.fps is None:
            return list(range(start, start + count))
        times = self._compute_times()
        midpoints = (times[:-1] + times[1:]) / 2
        wanted_times = np.arange(start, start + count) / self.fps
        return [int(position) for position in np.searchsorted(midpoints, wanted_times)]

    @contextmanager
    def _open(self) -> Iterator[tuple[Any, Any]]:
        import av

        try:
            with av.open(str(self.path.absolute()), options=OPEN_OPTIONS) as container:
                streams = [s for s in container.streams.video if not s.disposition & av.stream.Disposition.attached_pic]
                if not streams:
                    raise VideoFileError(f"{self.path.name!r} has no video stream")
                yield container, streams[0]
        except av.FFmpegError as error:
            raise VideoFileError(f"{self.path.name!r} is damaged or not a video ({error.strerror})") from error
