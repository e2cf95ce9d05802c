"""Encode the videos of a blind study in one format, so that no property of a file reveals its model.

Models differ in resolution and frame rate, and often by a few frames in length. Every preview is therefore scaled onto
the same canvas, and its frames are repeated to reach the same frame rate. No frame is dropped or blended.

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
from av.video.reformatter import VideoReformatter

from bench.errors import StoreError
from bench.formats.common_format import nearly_equal
from bench.reporting.html.previews import STRIP_HEIGHT, Preview, choose_strip_frames, collect_thumbnails, draw_strip
from bench.reporting.html.transcode import decode_plain_video, encode_preview
from bench.store.records import Record
from bench.store.reviews import find_source_frame
from generators.api import Frames

SCREEN_RATE = 60.0
"""Most screens show this many frames per second, so this rate adds no visible judder to any video."""

QUALITY = 23
"""The constant rate factor of x264. It is lower than that of the previews, to add few artifacts to theirs."""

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


def choose_format(records: Sequence[Record], previews: Mapping[str, Preview]) -> BlindFormat:
    """Return a format that holds every frame of the previews of some videos."""
    rates = {record.fps for record in records}
    fps = choose_frame_rate(rates)
    lengths = {record.key: int(record.num_frames * (fps / record.fps)) for record in records}
    # At different frame rates, a cut to the common duration leaves differences of up to one original frame.
    return BlindFormat(
        height=max(previews[record.key].height for record in records),
        width=max(previews[record.key].width for record in records),
        fps=fps,
        num_frames=equalize(lengths, tolerance=fps / min(rates)),
    )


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


def write_blind_video(record: Record, preview: Path, target: BlindFormat, video: Path, strip: Path) -> None:
    """Convert a preview to the format of its study, and write it with its filmstrip.

    Raises:
        StoreError: The preview is corrupt.
    """
    num_frames = target.num_frames[record.key]
    thumbnails: dict[int, Frames] = {}
    try:
        frames = _fit_to_canvas(decode_plain_video(preview, record.num_frames), target.height, target.width)
        frames = _repeat_frames(frames, record.fps, target.fps, num_frames)
        frames = collect_thumbnails(frames, choose_strip_frames(num_frames), thumbnails, STRIP_HEIGHT)
        encode_preview(frames, video, (target.height, target.width), target.fps, quality=QUALITY)
    except av.FFmpegError as cause:
        raise StoreError(f"{preview}: cannot be read ({cause}). Delete it, and run `report` again.") from cause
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
        pixels = converter.reformat(frame, 2 * columns, 2 * rows, "yuv420p", threads=1).to_ndarray().ravel()
        luma, chroma = np.split(pixels, [4 * rows * columns])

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
