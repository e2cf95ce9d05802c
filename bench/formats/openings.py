"""Decide whether a video begins with the frames of a first chunk, also after it was compressed or resized.

Thumbnails hide most of the error of compression. The rest is nearly constant over time, so the changes between the
frames are compared too. They tell a slow chunk from a video that only shows the same scene.

Example:
    >>> chunk = np.linspace(0, 240, 4).astype(np.uint8).reshape(4, 1, 1, 1) + np.zeros((4, 8, 8, 3), np.uint8)
    >>> compare_opening(chunk + 2, chunk), compare_opening(chunk[::-1], chunk), compare_opening(chunk // 2, chunk)
    ('chunk', 'last frame', 'other')
"""

from collections.abc import Iterator

import numpy as np
from numpy.typing import NDArray

from bench.store.records import Opening
from generators.api import Frames

MAX_THUMBNAIL_SIDE, MIN_CELL_SIDE = 16, 8
"""The largest side of a thumbnail, and the side of the smallest square of a frame that one of its pixels averages."""

MAX_ERROR = 12.0
"""The largest RMS difference between two thumbnails of one frame, of 255. It allows for a wrong color matrix."""

MIN_NOISE, MAX_NOISE = 0.25, 2.0
"""The bounds of the estimated error of compression, of 255. The estimate is the error of the most similar frame."""

CHANGE_TOLERANCE = 0.5
"""The allowed RMS error in the changes over time, beyond the noise, as a fraction of the chunk's own changes."""

Thumbnails = NDArray[np.float32]


def compare_opening(opening: Frames, chunk: Frames) -> Opening:
    """Return whether a video's first frames are those of a chunk, begin with its last frame, or neither.

    `opening` has as many frames as the chunk, unless the video is shorter.
    """
    results = {_compare_thumbnails(own, shared) for own, shared in _make_thumbnails(opening, chunk)}
    matches: tuple[Opening, ...] = ("chunk", "last frame")
    return next((result for result in matches if result in results), "other")


def _compare_thumbnails(own: Thumbnails, shared: Thumbnails) -> Opening:
    errors = _measure_errors(own[:1], shared)
    is_nearest = errors <= errors.min() + MIN_NOISE  # The frames of the chunk with which the video may begin.
    if is_nearest[0]:
        return "chunk" if _has_same_frames(own, shared[: len(own)]) else "other"
    return "last frame" if errors[-1] <= min(MAX_ERROR, errors.min() + MAX_NOISE / 2) else "other"


def _has_same_frames(own: Thumbnails, shared: Thumbnails) -> bool:
    errors = _measure_errors(own, shared)
    own_changes, shared_changes = own - own.mean(axis=0), shared - shared.mean(axis=0)
    limit = np.clip(errors.min(), MIN_NOISE, MAX_NOISE) + CHANGE_TOLERANCE * np.sqrt(np.mean(shared_changes**2))
    return bool(errors.max() <= MAX_ERROR and _measure_errors(own_changes, shared_changes).max() <= limit)


def _measure_errors(first: Thumbnails, second: Thumbnails) -> NDArray[np.float32]:
    """Return the RMS difference of each frame."""
    return np.asarray(np.sqrt(np.mean((first - second) ** 2, axis=(1, 2, 3))))


def _make_thumbnails(opening: Frames, chunk: Frames) -> Iterator[tuple[Thumbnails, Thumbnails]]:
    """Yield the thumbnails of both for each way to reach the video's proportions: stretching, cropping and padding."""
    side = max(1, min(MAX_THUMBNAIL_SIDE, min(*opening.shape[1:3], *chunk.shape[1:3]) // MIN_CELL_SIDE))
    own, shared = _shrink(opening, side), _shrink(chunk, side)
    yield own, shared
    if opening.shape[1] * chunk.shape[2] != opening.shape[2] * chunk.shape[1]:
        yield own, _shrink(_crop_like(chunk, opening), side)
        yield _shrink(_crop_like(opening, chunk), side), shared


def _crop_like(frames: Frames, other: Frames) -> Frames:
    """Return the center of some frames in the proportions of others."""
    height, width = frames.shape[1:3]
    scale = min(height / other.shape[1], width / other.shape[2])
    top, left = round((height - scale * other.shape[1]) / 2), round((width - scale * other.shape[2]) / 2)
    return frames[:, top : height - top, left : width - left]


def _shrink(frames: Frames, side: int) -> Thumbnails:
    import cv2

    size = (side, side)
    return np.stack([cv2.resize(frame.astype(np.float32), size, interpolation=cv2.INTER_AREA) for frame in frames])
