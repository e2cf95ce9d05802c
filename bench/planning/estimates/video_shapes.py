"""Read the headers of a few external videos, which stand for the others in estimates of time and memory."""

import math
from collections.abc import Sequence
from typing import NamedTuple

from bench.store.cell import ExternalVideo
from metrics.decoding import DEFAULT_FPS, FrameFormat
from metrics.decoding.headers import read_header
from metrics.errors import VideoError

FRAME_OVERHEAD_PIXELS = 20_000
"""The fixed cost of scoring a frame, expressed in pixels. It dominates for very small frames."""


class VideoShape(NamedTuple):
    """The frames that the metrics receive from a video, after `--size`, `--rate` and `--frames`.

    Attributes:
        source_size: The height and width of a frame as it is decoded.
    """

    num_frames: float
    fps: float
    width: int
    height: int
    source_size: tuple[int, int]

    @property
    def pixels(self) -> int:
        """The pixels of a frame as it is scored."""
        return self.width * self.height

    @property
    def largest_pixels(self) -> int:
        """The pixels of a frame before or after resizing, whichever is more."""
        return max(self.pixels, math.prod(self.source_size))

    @property
    def work_pixels(self) -> float:
        """The size of the whole video, as a measure of the work of decoding it and of the pixel metrics."""
        return self.num_frames * (self.largest_pixels + FRAME_OVERHEAD_PIXELS)


def sample_shapes(videos: Sequence[ExternalVideo], most: int) -> list[VideoShape]:
    """Return the shapes of at most `most` evenly spaced videos. Unreadable videos are left out."""
    count = min(len(videos), most)
    shapes = []
    for index in range(count):
        try:
            shapes.append(_read_shape(videos[index * len(videos) // count]))
        except VideoError, OSError:  # Scoring reports this error for the video.
            continue
    return shapes


def _read_shape(video: ExternalVideo) -> VideoShape:
    header = read_header(video.path)
    wanted = video.wanted or FrameFormat()
    source_fps = video.fps or header.fps or DEFAULT_FPS
    fps = min(wanted.rate or source_fps, source_fps)
    num_frames = min(header.num_frames * fps / source_fps, video.num_frames or header.num_frames)
    width = wanted.width or header.width
    height = wanted.height or header.height
    return VideoShape(num_frames, fps, width, height, (header.height, header.width))
