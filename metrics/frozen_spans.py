"""Find the stretches in which a video keeps showing one picture. `metrics.content` does so for every video.

Each frame is compared with the first frame of its stretch. Slow motion therefore adds up and ends the stretch, while
grain and compression do not.

Example: a video of 4 s stops after 1 s.
    >>> search = FrozenSpanSearch(fps=8.0)
    >>> for index in range(32):
    ...     search.add(np.full((64, 64, 3), 20 * min(index, 8), np.uint8))
    >>> search.list_spans(), is_frozen(search.list_spans(), 32), is_frozen(search.list_spans(), 12)
    (((8, 32),), True, False)
"""

from collections.abc import Iterable

import numpy as np
from numpy.typing import NDArray

from metrics.failures.freezes import FREEZE_SECONDS, VISIBLE_CHANGE
from metrics.runtime.opencv import cv2

Span = tuple[int, int]
"""The first frame of a stretch, and the frame after its last."""

SAMPLED_SIDE = 128
THUMBNAIL_SIDE = 32
"""A thumbnail averages a grid of samples, so that its cost does not grow with the resolution."""

MIN_FROZEN_FRACTION = 0.5
"""A video is frozen if such stretches cover this fraction of its frames."""

MIN_SECONDS = 1.0
"""Ordinary motion may not show in a shorter time. A shorter video is frozen only if it never changes."""


class FrozenSpanSearch:
    """The search in one video, whose frames are added in order."""

    def __init__(self, fps: float) -> None:
        self._fps = fps
        self._picture: NDArray[np.uint8] | None = None
        self._start = 0
        self._num_frames = 0
        self._spans: list[Span] = []

    def add(self, frame: NDArray[np.uint8]) -> None:
        """Process the next frame."""
        thumbnail = _make_thumbnail(frame)
        if self._picture is None or cv2.absdiff(thumbnail, self._picture).max() >= VISIBLE_CHANGE:
            if self._num_frames - self._start >= MIN_SECONDS * self._fps:
                self._spans.append((self._start, self._num_frames))
            self._picture, self._start = thumbnail, self._num_frames
        self._num_frames += 1

    def list_spans(self) -> tuple[Span, ...]:
        """Return the stretches that last as long as a freeze or, in a short video, for half of its frames."""
        min_frames = min(FREEZE_SECONDS * self._fps, MIN_FROZEN_FRACTION * self._num_frames)
        min_frames = max(min_frames, min(MIN_SECONDS * self._fps, self._num_frames))
        spans = (*self._spans, (self._start, self._num_frames))
        return tuple((start, stop) for start, stop in spans if stop - start >= min_frames)


def is_frozen(spans: Iterable[Span], num_frames: int) -> bool:
    """Return whether the first `num_frames` frames of a video with these stretches are mostly frozen."""
    frozen_frames = sum(max(0, min(stop, num_frames) - start) for start, stop in spans)
    return frozen_frames >= max(1, MIN_FROZEN_FRACTION * num_frames)


def _make_thumbnail(frame: NDArray[np.uint8]) -> NDArray[np.uint8]:
    sampled = cv2.resize(np.ascontiguousarray(frame), (SAMPLED_SIDE, SAMPLED_SIDE), interpolation=cv2.INTER_LINEAR)
    gray = cv2.cvtColor(sampled, cv2.COLOR_RGB2GRAY)
    return np.asarray(cv2.resize(gray, (THUMBNAIL_SIDE, THUMBNAIL_SIDE), interpolation=cv2.INTER_AREA), np.uint8)
