"""Read a video with the time of each frame.

An external video has the resolution and frame rate of its file, even if `score` converted them. Its length is the
scored one.
"""

from collections.abc import Generator, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from itertools import islice
from pathlib import Path

import av
from av import VideoFrame

from bench._system.console import escape_text
from bench.errors import StoreError
from bench.reporting.html.transcode import is_plain_video
from bench.store.external_videos import is_resampled, is_truncated
from bench.store.ffv1 import decode_video
from bench.store.records import Record
from bench.store.store import Store
from metrics.decoding.containers import open_container
from metrics.decoding.rates import same_rate
from metrics.decoding.reader import VideoReader
from metrics.errors import VideoError

type _StampedFrames = Generator[tuple[VideoFrame, float | None]]
"""Frames with their timestamps in seconds from the first frame, or with None if the frame rate gives the time."""


@dataclass(frozen=True)
class Clip:
    """An open video.

    Attributes:
        width: The displayed width, which differs from the stored one if the pixels are not square.
        frames: Each frame with the second at which it ends.
    """

    width: float
    height: int
    fps: float
    frames: Iterator[tuple[VideoFrame, float]]


@contextmanager
def open_clip(store: Store, record: Record) -> Iterator[Clip]:
    """Verify the video of a stored record, and open it. Raise StoreError if it cannot be read, also in the block."""
    with store.temporary_video(record):
        path = store.verified_video(record)
        if record.source:
            with _explain_decoding_errors(path):
                width, height, fps, stamped = _open_external(path, record)
        else:
            width, height, fps = record.width, record.height, record.fps
            stamped = ((frame, None) for frame in decode_video(path))
        with closing(stamped):
            yield Clip(width, height, fps, _add_end_times(stamped, fps, path, record))


def _open_external(path: Path, record: Record) -> tuple[float, int, float, _StampedFrames]:
    """Return the displayed width, the height, the frame rate and the frames of an external video."""
    reader = VideoReader(path)
    probe = reader.probe()
    fps = (record.wanted.stated_fps or probe.fps) if record.wanted and is_resampled(record) else record.fps
    is_intact = record.is_joined is False and not record.damaged
    frames = _decode_plain(path) if is_intact and is_plain_video(path, probe.height, probe.width) else _decode(reader)
    if not same_rate(fps, probe.fps):  # `score --fps` has overruled the timestamps.
        frames = ((frame, None) for frame, _ in frames)
    return probe.width * reader.condition.pixel_aspect, probe.height, fps, frames


def _decode(reader: VideoReader) -> _StampedFrames:
    for (pixels,) in reader.frames(chunk=1):
        yield VideoFrame.from_ndarray(pixels, format="rgb24"), reader.condition.seconds


def _decode_plain(path: Path) -> _StampedFrames:
    """Like `_decode`, but keep the frames in YUV. A round trip through RGB takes almost as long as encoding them."""
    with open_container(path) as container:
        container.streams.video[0].codec_context.thread_count = 1
        start = None
        for frame in container.decode(video=0):
            start = frame.time if start is None else start
            yield frame, None if frame.time is None else frame.time - start


def _add_end_times(
    stamped: _StampedFrames, fps: float, path: Path, record: Record
) -> Iterator[tuple[VideoFrame, float]]:
    """Yield each frame with the time of the next one. The last frame lasts one period of the frame rate."""
    limit = round(record.num_frames * fps / record.fps) if is_truncated(record) else None
    count, shown, shown_since = 0, None, 0.0
    with _explain_decoding_errors(path):
        for frame, timestamp in islice(stamped, limit):
            start = count / fps if timestamp is None else timestamp
            if shown is not None:
                yield shown, start
            count, shown, shown_since = count + 1, frame, start
    if shown is None or count < record.num_frames:  # A decoder mistakes a read error for the end of the video.
        raise StoreError(escape_text(f"{path}: only {count} of {record.num_frames} frames could be read"))
    yield shown, shown_since + 1 / fps


@contextmanager
def _explain_decoding_errors(path: Path) -> Iterator[None]:
    try:
        yield
    except (VideoError, av.FFmpegError) as cause:
        raise StoreError(escape_text(f"{path}: cannot be read ({cause})")) from cause
