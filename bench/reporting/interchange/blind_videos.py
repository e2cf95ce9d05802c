"""Encode the videos of a blind study in one format, so that no property of a file reveals its model.

Models differ in resolution and frame rate, and often by a few frames in length. Every video is therefore scaled onto
the same canvas, and its frames are repeated to reach the same frame rate. No frame is dropped or blended. The canvas
has the lowest of the resolutions, because a sharper picture would reveal a model too.

Example:
    >>> choose_frame_rate([16, 16]), choose_frame_rate([16, 24]), choose_frame_rate([16, 25])
    (16, 48, 60.0)
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

import av
import numpy as np
from av import VideoFrame
from av.video.reformatter import ColorRange, Colorspace, VideoReformatter

from bench.errors import StoreError
from bench.formats.common_format import nearly_equal
from bench.reporting.html.previews import (
    STRIP_HEIGHT,
    Preview,
    choose_strip_frames,
    collect_thumbnails,
    draw_strip,
    round_to_even,
)
from bench.reporting.html.transcode import decode_plain_video, encode_preview
from bench.store.records import Record
from bench.store.reviews import find_source_frame
from generators.api import Frames

SCREEN_RATE = 60.0
"""Most screens show this many frames per second, so this rate adds no visible judder to any video."""

QUALITY = 23
"""The constant rate factor of x264. It is lower than that of the previews, because people judge the picture."""

MAX_SHORT_SIDE, MAX_LONG_SIDE = 720, 1280

BLACK_LUMA = 16
NEUTRAL_CHROMA = 128


@dataclass(frozen=True)
class BlindFormat:
    """The format of all videos of a study.

    Attributes:
        height: The height of the canvas in pixels.
        width: Its width.
        fps: The frame rate.
        num_frames: The length of each video at this rate, by record key.
    """

    height: int
    width: int
    fps: float
    num_frames: Mapping[str, int]


def choose_format(records: Sequence[Record], previews: Mapping[str, Preview], *, has_originals: bool) -> BlindFormat:
    """Return a format that holds every frame of some videos, or of their previews if the originals are missing."""
    small = [(previews[record.key].height, previews[record.key].width) for record in records]
    sizes = [(record.height, record.width) for record in records] if has_originals else small
    height, width = choose_canvas(sizes, min_side=max(map(max, small)))
    rates = {record.fps for record in records}
    fps = choose_frame_rate(rates)
    lengths = {record.key: int(record.num_frames * (fps / record.fps)) for record in records}
    # At different frame rates, a cut to the common duration leaves differences of up to one original frame.
    return BlindFormat(height, width, fps, num_frames=equalize(lengths, tolerance=fps / min(rates)))


def choose_canvas(sizes: Sequence[tuple[int, int]], min_side: int) -> tuple[int, int]:
    """Return the (height, width) that holds all videos, once their longer sides are scaled to the shortest of them.

    The canvas is at most 720p. Its longer side is at least `min_side`, so that one tiny video does not blur all others.

    Example:
        >>> choose_canvas([(480, 832), (720, 1280)], 384), choose_canvas([(1920, 1080)], 384)
        ((480, 832), (1280, 720))
    """
    height, width = (max(size[axis] / max(size) for size in sizes) for axis in (0, 1))
    common_side = max(min_side, min(map(max, sizes)))
    side = min(common_side, MAX_LONG_SIDE, MAX_SHORT_SIDE / min(height, width))
    return round_to_even(side * height), round_to_even(side * width)


def choose_frame_rate(rates: Collection[float]) -> float:
    """Return the lowest common multiple of some frame rates, or `SCREEN_RATE` if that is lower."""
    highest = max(rates)
    for factor in range(1, int(SCREEN_RATE / highest) + 1):
        candidate = factor * highest
        if all(nearly_equal(candidate, round(candidate / rate) * rate) for rate in rates):
            return candidate
    return max(SCREEN_RATE, highest)


def equalize(frames: Mapping[str, int], tolerance: float) -> dict[str, int]:
    """Replace frame numbers that differ by at most `tolerance` with the lowest of them.

    Example:
        >>> equalize({"a": 481, "b": 480, "c": 960}, tolerance=2)
        {'a': 480, 'b': 480, 'c': 960}
    """
    equalized = {}
    lowest = min(frames.values())
    for key, frame in sorted(frames.items(), key=lambda item: item[1]):
        if frame - lowest > tolerance:
            lowest = frame
        equalized[key] = lowest
    return {key: equalized[key] for key in frames}


def read_preview(preview: Path, record: Record) -> Iterator[VideoFrame]:
    """Yield the frames of a video's preview.

    Raises:
        StoreError: The preview is corrupt.
    """
    try:
        yield from decode_plain_video(preview, record.num_frames)
    except av.FFmpegError as cause:
        raise StoreError(f"{preview}: cannot be read ({cause}). Delete it, and run `report` again.") from cause


def write_blind_video(
    record: Record, frames: Iterable[VideoFrame], target: BlindFormat, video: Path, strip: Path
) -> None:
    """Convert the frames of a video to the format of its study, and write them with their filmstrip."""
    num_frames = target.num_frames[record.key]
    thumbnails: dict[int, Frames] = {}
    frames = _fit_to_canvas(frames, target.height, target.width)
    frames = _repeat_frames(frames, record.fps, target.fps, num_frames)
    frames = collect_thumbnails(frames, choose_strip_frames(num_frames), thumbnails, STRIP_HEIGHT)
    try:
        encode_preview(frames, video, (target.height, target.width), target.fps, quality=QUALITY)
    except av.FFmpegError as cause:
        raise StoreError(f"{video}: cannot be written ({cause}). Free some space there, or set TMPDIR.") from cause
    draw_strip(list(thumbnails.values()), strip)


def _fit_to_canvas(frames: Iterable[VideoFrame], height: int, width: int) -> Iterator[VideoFrame]:
    """Scale frames to fit a black canvas, and center them. The new frames carry none of the old ones' metadata."""
    converter = VideoReformatter()
    for frame in frames:
        scale = min(height / frame.height, width / frame.width)
        # The two chroma planes have half the resolution, so all sizes and offsets are computed for them.
        rows = max(1, round(frame.height * scale / 2))
        columns = max(1, round(frame.width * scale / 2))
        top = (height // 2 - rows) // 2
        left = (width // 2 - columns) // 2
        scaled = converter.reformat(
            frame,
            2 * columns,
            2 * rows,
            "yuv420p",
            dst_colorspace=Colorspace.ITU601,
            dst_color_range=ColorRange.MPEG,
            interpolation="BICUBIC",
            threads=1,
        )
        luma, chroma = np.split(scaled.to_ndarray().ravel(), [4 * rows * columns])

        canvas_luma = np.full((height, width), BLACK_LUMA, np.uint8)
        canvas_luma[2 * top : 2 * (top + rows), 2 * left : 2 * (left + columns)] = luma.reshape(2 * rows, -1)
        canvas_chroma = np.full((2, height // 2, width // 2), NEUTRAL_CHROMA, np.uint8)
        canvas_chroma[:, top : top + rows, left : left + columns] = chroma.reshape(2, rows, columns)
        planes = np.concatenate([canvas_luma.ravel(), canvas_chroma.ravel()])
        yield VideoFrame.from_ndarray(planes.reshape(-1, width), format="yuv420p")


def _repeat_frames(frames: Iterable[VideoFrame], fps: float, new_fps: float, num_frames: int) -> Iterator[VideoFrame]:
    """Yield the first `num_frames` frames at a frame rate that is no lower than `fps`."""
    position = 0
    for index, frame in enumerate(frames):
        while position < num_frames and find_source_frame(position, new_fps, fps) <= index:
            yield frame
            position += 1
