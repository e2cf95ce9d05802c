"""Validation and chunking of a video that is passed in memory."""

from collections.abc import Iterator
from typing import Any

from metrics.api import Frames
from metrics.conversion import FramesError, PixelConverter, ValueRange, convert_video
from metrics.errors import VideoError


def frame_chunks(frames: Any, *, layout: str = "", value_range: ValueRange | None = None) -> Iterator[Frames]:
    """Yield a video in chunks of uint8 RGB [t, H, W, 3], using constant memory. See `metrics.score_frames`."""
    size: tuple[int, ...] = ()
    count = 0
    try:
        for chunk in convert_video(frames, PixelConverter(value_range), layout):
            if size and chunk.shape[1:] != size:
                raise VideoError(
                    "resized",
                    f"frame {count} has {chunk.shape[1]} x {chunk.shape[2]} pixels, but earlier frames have {size[0]} "
                    f"x {size[1]}. All frames must have the same resolution.",
                )
            size = chunk.shape[1:]
            count += len(chunk)
            yield chunk
    except FramesError as error:
        raise VideoError(error.reason, str(error)) from None
    if count < 2:
        raise VideoError("no-frames" if not count else "one-frame", f"a video needs at least two frames, got {count}")
