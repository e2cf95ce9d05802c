"""Validation and chunking of frames that are passed in memory, as an array or an iterator."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

import numpy as np

from metrics.api import Frames
from metrics.errors import VideoError

FRAMES_PER_CHUNK = 16
"""Number of frames passed to the metrics at a time. Scores do not depend on it."""


def frame_chunks(frames: Frames | Iterable[Frames]) -> Iterator[Frames]:
    """Validate frames and yield them in chunks of uint8 RGB [t, H, W, 3], using constant memory.

    `frames` is an array [T, H, W, 3], or an iterable of such arrays or of single frames [H, W, 3].
    """
    size: tuple[int, ...] = ()
    count = 0
    for part in [frames] if isinstance(frames, np.ndarray) else frames:
        chunk = _validate_chunk(part, count)
        if size and chunk.shape[1:] != size:
            raise VideoError(
                "resized",
                f"frame {count} has {chunk.shape[1]} x {chunk.shape[2]} pixels, but earlier frames have {size[0]} x "
                f"{size[1]}. All frames must have the same resolution.",
            )
        size = chunk.shape[1:]
        count += len(chunk)
        for start in range(0, len(chunk), FRAMES_PER_CHUNK):
            yield chunk[start : start + FRAMES_PER_CHUNK]
    if count < 2:
        raise VideoError("no-frames" if not count else "one-frame", f"a video needs at least two frames, got {count}")


def _validate_chunk(part: object, position: int) -> Frames:
    """Validate an array and return it as [t, H, W, 3]. `position` is its first frame's index, used in errors."""
    if not isinstance(part, np.ndarray):
        kind = type(part).__name__
        raise VideoError("not-frames", f"frame {position} is a {kind}: pass NumPy arrays, such as np.asarray(frame)")
    if part.dtype != np.uint8:
        raise VideoError("not-frames", f"frame {position} has dtype {part.dtype}: expected uint8 from 0 to 255")
    chunk = part[None] if part.ndim == 3 else part
    if chunk.ndim != 4 or chunk.shape[-1] != 3 or 0 in chunk.shape[1:]:
        shape = list(part.shape)
        raise VideoError("not-frames", f"frame {position} has shape {shape}: expected RGB [T, H, W, 3] or [H, W, 3]")
    return chunk
