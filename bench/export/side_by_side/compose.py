"""Play videos in the cells of a grid by one clock, and encode the result as H.264. Only a few frames are in memory."""

from collections.abc import Generator, Iterator, Mapping, Sequence
from contextlib import closing
from fractions import Fraction
from itertools import count
from pathlib import Path

import av
import numpy as np
from av import VideoFrame
from av.video.reformatter import ColorRange, Colorspace, VideoReformatter
from numpy.typing import NDArray
from PIL import Image

from bench.export.encoding import BT601, BT709, MP4_OPTIONS, SRGB, X264_OPTIONS, X264_THREADS
from bench.export.side_by_side.clips import Clip
from bench.export.side_by_side.layout import BACKGROUND, Box, Grid, plan_grid
from metrics.decoding.prefetch import read_ahead
from metrics.decoding.rates import TIME_TOLERANCE

MIN_FPS, MAX_FPS = 1, 60
"""A file has the highest frame rate of its videos, within these limits."""

NEUTRAL_CHROMA = 128


def encode_grid(clips: Mapping[int, Clip], titles: Sequence[Image.Image], target: Path) -> Generator[None]:
    """Write the videos of some cells as one MP4 file. Yields after each frame, so that the caller can stop."""
    grid = plan_grid(titles, max(clip.width for clip in clips.values()), max(clip.height for clip in clips.values()))
    fastest = max(clip.fps for clip in clips.values())
    rate = Fraction(min(max(fastest, MIN_FPS), MAX_FPS)).limit_denominator(1001)
    with av.open(str(target), "w", format="mp4", options=MP4_OPTIONS) as container:
        stream = container.add_stream("libx264", rate=rate, options=X264_OPTIONS)
        encoder = stream.codec_context
        (encoder.width, encoder.height), encoder.pix_fmt = grid.size, "yuv420p"
        encoder.colorspace, encoder.color_range = BT601, ColorRange.MPEG
        encoder.color_primaries, encoder.color_trc = BT709, SRGB
        encoder.thread_type, encoder.thread_count = "FRAME", X264_THREADS
        with closing(read_ahead(_compose_frames(clips, titles, grid, rate))) as frames:
            for frame in frames:
                container.mux(stream.encode(frame))
                yield
        container.mux(stream.encode())


def _compose_frames(
    clips: Mapping[int, Clip], titles: Sequence[Image.Image], grid: Grid, rate: Fraction
) -> Iterator[VideoFrame]:
    """Yield the frames of the grid until the longest video ends."""
    canvas = _Canvas(*grid.size)
    for cell, title in enumerate(titles):
        canvas.draw_gray(title, grid.locate_title(cell))
    playing = [_Player(clip, grid.locate_video(cell, clip.width, clip.height)) for cell, clip in clips.items()]
    for index in count():
        playing = [player for player in playing if player.show(float(index / rate), canvas)]
        if not playing:
            return
        frame = canvas.copy_frame()
        frame.pts, frame.time_base = index, 1 / rate
        yield frame


class _Canvas:
    """A picture in YUV with 4:2:0 chroma, which starts blank."""

    def __init__(self, width: int, height: int) -> None:
        self._pixels = np.empty((height * 3 // 2, width), np.uint8)
        self._planes = [self._pixels[:height], *self._pixels[height:].reshape(2, height // 2, width // 2)]
        self.clear(Box(0, 0, width, height))

    def _crop(self, box: Box) -> Iterator[NDArray[np.uint8]]:
        for plane, step in zip(self._planes, (1, 2, 2), strict=True):
            left, top, width, height = (value // step for value in box)
            yield plane[top : top + height, left : left + width]

    def clear(self, box: Box) -> None:
        for area, value in zip(self._crop(box), (_to_luma(BACKGROUND), NEUTRAL_CHROMA, NEUTRAL_CHROMA), strict=True):
            area[:] = value

    def draw_gray(self, image: Image.Image, box: Box) -> None:
        luma = next(self._crop(box))
        luma[:] = np.asarray(image.resize((box.width, box.height), Image.Resampling.BICUBIC).point(_to_luma))

    def draw_frame(self, frame: VideoFrame, box: Box) -> None:
        for area, plane in zip(self._crop(box), frame.planes, strict=True):
            area[:] = np.frombuffer(plane, np.uint8).reshape(-1, plane.line_size)[:, : plane.width]

    def copy_frame(self) -> VideoFrame:
        return VideoFrame.from_numpy_buffer(self._pixels.copy(), format="yuv420p")


def _to_luma(gray: int) -> int:
    """Convert a gray level to the limited range of video."""
    return round(16 + gray * 219 / 255)


class _Player:
    """Draws one video into its box."""

    def __init__(self, clip: Clip, box: Box) -> None:
        self._frames = clip.frames
        self._box = box
        self._converter = VideoReformatter()
        self._shown_until = 0.0

    def show(self, seconds: float, canvas: _Canvas) -> bool:
        """Draw the frame that the video displays at this time. If it has ended, clear its box and return False."""
        seconds += TIME_TOLERANCE
        if seconds < self._shown_until:
            return True
        for frame, end in self._frames:
            if seconds < end:
                self._shown_until = end
                canvas.draw_frame(self._convert(frame), self._box)
                return True
        canvas.clear(self._box)
        return False

    def _convert(self, frame: VideoFrame) -> VideoFrame:
        return self._converter.reformat(
            frame,
            self._box.width,
            self._box.height,
            "yuv420p",
            dst_colorspace=Colorspace.ITU601,
            dst_color_range=ColorRange.MPEG,
            interpolation="BICUBIC",
            threads=1,
        )
