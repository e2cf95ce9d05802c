"""Detect videos that are broken from their start: blank, noise, or a sequence of unrelated frames.

The stability metrics compare a video with its own beginning, so they cannot see these failures. This check needs no
reference and no weights. It splits the first three seconds into half-second segments, and skips the first segment,
which may hold a conditioning image or a fade-in. A video is broken if the next segment is broken, and so are three
quarters of the segments in all. For an intact video, the check ends after one second.

Example:
    >>> noise = np.random.default_rng(0).integers(0, 256, (16, 64, 64, 3), np.uint8)
    >>> check_content(noise, fps=8.0), check_content(np.zeros_like(noise), fps=8.0)
    ('noise', 'blank')
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from itertools import combinations, pairwise
from types import MappingProxyType
from typing import Literal

import numpy as np
from numpy.typing import NDArray

from metrics.api import Frames

BrokenKind = Literal["", "blank", "noise", "unrelated"]
"""The kind of broken video, or empty if intact. The identifiers are stored in results and never change."""

KINDS: Mapping[str, str] = MappingProxyType({"blank": "blank", "noise": "noise", "unrelated": "unrelated frames"})
"""Display names by identifier."""

Image = NDArray[np.float32]

MIN_SIDE = 48
"""Frames with a shorter side are not checked. They have too few pixels to tell noise from content."""

SEGMENT_SECONDS = 0.5
MIN_SEGMENT_FRAMES = 4
NUM_SEGMENTS = 6
MIN_BROKEN_FRACTION = 0.75

SIZE = 64
"""The side of the thumbnails on which everything is measured."""

MARGIN = 4
"""Thumbnail pixels that are dropped on each side, because video decoders leave artifacts at the border."""

MAX_BLANK_RANGE = 8
"""A frame is blank if no color channel of its thumbnail varies by more gray levels than this."""

MAX_LAYOUT_FRACTION = 0.12
"""A frame is noise if an 8 x 8 grid explains less of its variance. The minimum on 159 real openings is 0.19."""

MAX_COLOR_NOISE_LAYOUT_FRACTION = 0.45
MAX_CHANNEL_CORRELATION = 0.4
"""Coarser noise is recognized by its independent color channels, which natural images do not have."""

MAX_NOISE_KURTOSIS = 4.5
"""Gaussian noise has a kurtosis of 3. Stars, sparks and snowflakes on a plain background have a much higher one."""

MAX_SHIFT = 10
"""The largest motion between two frames that is searched for, in thumbnail pixels."""

MIN_MOVING_MATCH = 0.5
"""A texture is content, such as gravel under a moving camera, if a shifted frame matches at least this well."""

UNRELATED_LIMITS = ((0.75, 0.3), (0.25, 0.5))
"""Two frames are unrelated if the correlations of their pixels and of their details are below one of these pairs.

Motion lowers only the first correlation, and grain only the second. Blurry frames need the second pair of limits,
because their few details often match by chance.
"""

MIN_UNRELATED_PAIRS = 3
"""A flash in a short clip gives two unrelated pairs of frames, and does not make the clip broken."""


def check_content(frames: Frames, fps: float) -> BrokenKind | None:
    """Return how a video [T, H, W, 3] is broken. See `ContentCheck.compute`."""
    check = ContentCheck(fps)
    check.update(frames)
    return check.compute()


class ContentCheck:
    """The check of one video whose frames arrive in chunks. The result does not depend on the chunk sizes."""

    def __init__(self, fps: float) -> None:
        self._segment_frames = max(MIN_SEGMENT_FRAMES, round(fps * SEGMENT_SECONDS))
        self._thumbnails: list[NDArray[np.uint8]] = []
        self._is_intact = False

    def update(self, frames: Frames) -> None:
        """Process the next frames."""
        if min(frames.shape[1:3]) < MIN_SIDE:
            return
        for frame in frames[: NUM_SEGMENTS * self._segment_frames - len(self._thumbnails)]:
            if self._is_intact:
                return
            self._thumbnails.append(_make_thumbnail(frame))
            if len(self._thumbnails) == 2 * self._segment_frames:
                self._is_intact = not _classify_segment(self._split_segments()[0])

    def watch(self, chunks: Iterable[Frames]) -> Iterator[Frames]:
        """Process chunks of frames while passing them on."""
        for frames in chunks:
            self.update(frames)
            yield frames

    def compute(self) -> BrokenKind | None:
        """Return how the video is broken, "" if it is not, or None if it is too small or too short to check."""
        if len(self._thumbnails) < 2:
            return None
        if self._is_intact:
            return ""
        segments = self._split_segments()
        kinds = [kind for segment in segments if (kind := _classify_segment(segment))]
        if len(kinds) < MIN_BROKEN_FRACTION * len(segments):
            return ""
        ((kind, _),) = Counter(kinds).most_common(1)
        if kind == "unrelated" and sum(map(_count_unrelated_pairs, segments)) < MIN_UNRELATED_PAIRS:
            return ""
        return kind

    def _split_segments(self) -> list[Image]:
        """Return the complete segments after the first, each with the frame before it, or all of a shorter clip."""
        length = self._segment_frames
        starts = range(length, len(self._thumbnails) - length + 1, length)
        segments = [self._thumbnails[start - 1 : start + length] for start in starts] or [self._thumbnails]
        return [_crop_borders(np.stack(segment)) for segment in segments]


def _make_thumbnail(frame: NDArray[np.uint8]) -> NDArray[np.uint8]:
    """Resize a frame in two steps, so that the cost does not grow with the resolution."""
    import cv2

    side = SIZE + 2 * MARGIN
    sampled = cv2.resize(np.ascontiguousarray(frame), (4 * side, 4 * side), interpolation=cv2.INTER_LINEAR)
    return np.asarray(cv2.resize(sampled, (side, side), interpolation=cv2.INTER_AREA), np.uint8)


def _crop_borders(thumbnails: Frames) -> Image:
    """Remove letterbox or pillarbox bars and the margin, and return frames [T, SIZE, SIZE, 3]."""
    import cv2

    top = _measure_bar(thumbnails) + MARGIN
    left = _measure_bar(thumbnails.swapaxes(1, 2)) + MARGIN
    return np.stack([cv2.resize(frame[top:-top, left:-left], (SIZE, SIZE)) for frame in thumbnails], dtype=np.float32)


def _measure_bar(thumbnails: Frames) -> int:
    """Return the number of black rows at both the top and the bottom, or 0 if they leave no picture between them."""
    is_lit = thumbnails.max(axis=(0, 2, 3)) > MAX_BLANK_RANGE
    rows = int(min(is_lit.argmax(), is_lit[::-1].argmax()))
    return rows if len(is_lit) - 2 * rows >= SIZE // 4 else 0


def _classify_segment(frames: Image) -> BrokenKind:
    ranges = [max(np.ptp(frame[..., channel]) for channel in range(3)) for frame in frames]
    if np.median(ranges) <= MAX_BLANK_RANGE:
        return "blank"
    if np.mean([_is_noise(frame) for frame in frames]) > 0.5 and not _is_moving_texture(frames):
        return "noise"
    return "unrelated" if _count_unrelated_pairs(frames) else ""


def _is_noise(frame: Image) -> bool:
    """Return whether a frame has no large shapes, and a bell-shaped histogram."""
    gray = _to_centered_gray(frame)
    variance = np.mean(gray**2)
    if not variance or np.mean(np.square(gray**2)) > MAX_NOISE_KURTOSIS * variance**2:
        return False
    layout_fraction = gray.reshape(8, SIZE // 8, 8, SIZE // 8).mean(axis=(1, 3)).var() / variance
    edges = [np.diff(frame[..., channel]) for channel in range(3)]
    is_color_noise = all(abs(_correlate(*pair)) < MAX_CHANNEL_CORRELATION for pair in combinations(edges, 2))
    return bool(layout_fraction < (MAX_COLOR_NOISE_LAYOUT_FRACTION if is_color_noise else MAX_LAYOUT_FRACTION))


def _is_moving_texture(frames: Image) -> bool:
    """Return whether the first frame reappears shifted in the next frame (fast motion) or the last one (slow)."""
    matches = (_match_details(frames[0], later) for later in (frames[1], frames[-1]))
    return any(match.max() >= MIN_MOVING_MATCH and match.max() > match[MAX_SHIFT, MAX_SHIFT] for match in matches)


def _count_unrelated_pairs(frames: Image) -> int:
    return sum(_are_unrelated(first, second) for first, second in pairwise(frames))


def _are_unrelated(first: Image, second: Image) -> bool:
    correlation = _correlate(_to_centered_gray(first), _to_centered_gray(second))
    return any(
        correlation < max_correlation and _match_details(first, second).max() < max_match
        for max_correlation, max_match in UNRELATED_LIMITS
    )


def _match_details(first: Image, second: Image) -> Image:
    """Return the correlation of two band-pass filtered frames at every shift up to `MAX_SHIFT`."""
    import cv2

    image, template = (
        cv2.GaussianBlur(gray, (0, 0), 0.8) - cv2.GaussianBlur(gray, (0, 0), 3.0)
        for gray in map(_to_centered_gray, (first, second))
    )
    center = template[MAX_SHIFT:-MAX_SHIFT, MAX_SHIFT:-MAX_SHIFT]
    return np.asarray(cv2.matchTemplate(image, center, cv2.TM_CCOEFF_NORMED), np.float32)


def _to_centered_gray(frame: Image) -> Image:
    gray = (frame[..., 0] + frame[..., 1] + frame[..., 2]) / 3
    return np.asarray(gray - gray.mean(), np.float32)


def _correlate(first: Image, second: Image) -> float:
    """Return the correlation of two zero-mean images, or 0 if one of them is uniform."""
    norm = np.sqrt(np.mean(first**2) * np.mean(second**2))
    return float(np.mean(first * second) / norm) if norm else 0.0
