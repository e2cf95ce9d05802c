"""Statistics of every frame: colour, exposure, sharpness, a thumbnail, and how far it is from others.

Seams, stillness, exposure, flickering and repetition read these. All together cost about as much as decoding, and the
difference alone a fifteenth of that, so every column is a feature of its own.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise
from types import MappingProxyType
from typing import Any

import numpy as np
from numpy.typing import NDArray

from metrics.api import Frames
from metrics.features.area_resize import downscale_area
from metrics.features.base import Arrays, PreparingPass
from metrics.features.buffers import FrameRows

THUMBNAIL_SIDE = 16
"""Side of a thumbnail in pixels: small enough that codec noise averages out, large enough to tell poses apart."""

MAX_EXACT_AREA = 2**16
"""Bytes whose sum is exact in float32, in whatever order they are added."""

MAX_ANCHORS = 3
"""First frames that every frame is compared with. Source: LoL (arXiv:2601.16914) anchors on 1 to 3 sink frames."""

LUMA_WEIGHTS = (0.2126, 0.7152, 0.0722)
"""Weights of R, G, B. Source: ITU-R BT.709."""

EDGE_SIDE = 256
"""Shorter side in pixels to which larger frames are shrunk before their edges are measured: it keeps out the grain, and
makes the widths of videos of different sizes comparable."""

NOISE_MASK = np.array([[1, -2, 1], [-2, 4, -2], [1, -2, 1]], np.float32)
"""Difference of two Laplacians: it leaves neither edges nor slopes, only noise."""

NOISE_BLOCK, NOISE_QUANTILE = 8, 0.25
"""Side in pixels of the blocks in which noise is measured, and the share of them that counts as calm."""

CLIPPED_HIGH, CLIPPED_LOW = 252, 3
"""Largest channel from which on, and up to which, a pixel counts as clipped: codecs blur 255 and 0 by this much."""

MAX_GROUP_FRAMES, MAX_GROUP_PIXELS = 4, 2**22
"""Frames whose grey levels are summed together, and how many pixels these have at most: the C library gives larger
pieces of memory back to the kernel each time, and clearing new ones takes longer than the sums."""

STRIP_ROWS = 64
"""Rows of frames that are converted to luma at once: what belongs to them stays in a core's cache."""

STRIP_PIXELS = 100_000
"""Pixels whose saturation and clipping are measured at once."""

EXPOSURE_COLUMNS = ("luma", "saturation", "clipped_high", "clipped_low", "contrast")
"""What `measure_exposure` measures: mean luma, mean saturation, shares of clipped pixels, standard deviation of luma."""

DETAIL_COLUMNS = ("edge_width", "noise")
"""What `measure_detail` measures."""

FRAME_COLUMNS: Mapping[str, tuple[type[np.number[Any]], tuple[int, ...]]] = MappingProxyType(
    {
        "colour": (np.float32, (3,)),
        "thumbnail": (np.uint8, (THUMBNAIL_SIDE, THUMBNAIL_SIDE, 3)),
        "difference": (np.float32, ()),
        "exposure": (np.float64, (len(EXPOSURE_COLUMNS),)),
        "anchor_distance": (np.float64, (MAX_ANCHORS,)),
        "detail": (np.float64, (len(DETAIL_COLUMNS),)),
    }
)
"""Arrays of the pass, with the type of their numbers and the shape of a row."""


@dataclass(frozen=True)
class FrameStatistics:
    """Settings of the frame-statistics pass, which has no weights.

    Attributes:
        column: the one of `FRAME_COLUMNS` that is computed; empty for all.
        anchors: how many first frames every frame is compared with, 1 to `MAX_ANCHORS`.
    """

    column: str = ""
    anchors: int = MAX_ANCHORS

    def identity(self, prompt: str) -> str:
        fewer = f" {self.anchors}" * (self.anchors < MAX_ANCHORS)
        return f"frame statistics 2 {self.column}".rstrip() + fewer

    def load(self) -> FrameStatistics:
        return self

    def begin(self, prompt: str) -> FrameStatisticsPass:
        return FrameStatisticsPass([self.column] if self.column else list(FRAME_COLUMNS), self.anchors)


def frame_columns(tables: Mapping[Any, Arrays], *names: str) -> Arrays:
    """Returns columns of which each was computed as a feature of its own."""
    return {name: tables[FrameStatistics(name)][name] for name in names}


class FrameStatisticsPass(PreparingPass):
    """Statistics of the frames of one video.

    Arrays, those that were asked for:
        colour: float32 [T, 3], mean RGB, 0..255.
        thumbnail: uint8 [T, 16, 16, 3], area-averaged.
        difference: float32 [T - 1], mean absolute difference to the next frame over pixels and channels, 0..255.
        exposure: float64 [T, 5], the columns of `EXPOSURE_COLUMNS`, 0..1 each.
        anchor_distance: float64 [T, anchors], root mean square difference to each of the first frames, grey levels; NaN
            for one that a short video does not have.
        detail: float64 [T, 2], the columns of `DETAIL_COLUMNS`.
    """

    def __init__(self, columns: Sequence[str] = tuple(FRAME_COLUMNS), anchors: int = MAX_ANCHORS) -> None:
        self._rows = {name: FrameRows(FRAME_COLUMNS[name][0]) for name in columns}
        self._num_anchors, self._anchors = anchors, list[NDArray[np.uint8]]()
        self._last: list[NDArray[np.uint8]] = []

    def prepare(self, frames: Frames) -> None:
        # Not an attribute: bound methods would form a reference cycle, which keeps frames alive after the video.
        measures: Mapping[str, Callable[[Frames], Sequence[Any]]] = {
            "colour": lambda frames: list(map(measure_mean_color, frames)),
            "thumbnail": lambda frames: list(map(make_thumbnail, frames)),
            "difference": self._differences,
            "exposure": measure_exposure,
            "anchor_distance": lambda frames: list(map(self._anchor_distances, frames)),
            "detail": measure_detail,
        }
        for name, rows in self._rows.items():
            rows.append(measures[name](frames))

    def take(self, prepared: None) -> None:
        """Has nothing left to do."""

    def _differences(self, frames: Frames) -> list[Any]:
        """Returns the mean absolute difference of each frame to the one before, which the first of a video has not."""
        import cv2

        shown = [*self._last, *frames]
        self._last = [frame.copy() for frame in shown[-1:]]
        return [cv2.norm(frame, before, cv2.NORM_L1) / frame.size for before, frame in pairwise(shown)]

    def _anchor_distances(self, frame: NDArray[np.uint8]) -> list[float]:
        if len(self._anchors) < self._num_anchors:
            self._anchors.append(frame.copy())
        distances = [rms_difference(frame, anchor) for anchor in self._anchors]
        return distances + [np.nan] * (self._num_anchors - len(distances))

    def arrays(self) -> Arrays:
        arrays = {name: rows.array((0, *FRAME_COLUMNS[name][1])) for name, rows in self._rows.items()}
        if "anchor_distance" in arrays:
            first = arrays["anchor_distance"][: self._num_anchors]
            for frame in range(len(first)):  # an anchor that came later is as far from them as they from it
                first[:frame, frame] = first[frame, :frame]
        return arrays


def measure_mean_color(frame: Any) -> list[float]:
    """Returns mean R, G and B: the numbers of `cv2.mean`, which takes three times as long."""
    import cv2

    share = 1 / frame[..., 0].size
    return [share * total for total in cv2.sumElems(frame)[:3]]


def make_thumbnail(frame: NDArray[np.uint8]) -> NDArray[np.uint8]:
    """Returns a frame of `THUMBNAIL_SIDE` pixels a side, area-averaged.

    Where whole pixels fall into each of them, these are summed here: OpenCV's bytes in a third of its time.
    """
    import cv2

    height, width = (side // THUMBNAIL_SIDE for side in frame.shape[:2])
    whole = frame.shape[:2] == (height * THUMBNAIL_SIDE, width * THUMBNAIL_SIDE)
    if not whole or min(height, width) < 3 or height * width > MAX_EXACT_AREA:
        return np.asarray(cv2.resize(frame, (THUMBNAIL_SIDE, THUMBNAIL_SIDE), interpolation=cv2.INTER_AREA), np.uint8)
    parts = frame.reshape(THUMBNAIL_SIDE, height, -1)
    rows = np.stack([cv2.reduce(part, 0, cv2.REDUCE_SUM, dtype=cv2.CV_32F) for part in parts])
    sums: NDArray[np.float32] = np.ones(width, np.float32) @ rows.reshape(THUMBNAIL_SIDE, THUMBNAIL_SIDE, width, 3)
    means: NDArray[np.float32] = np.rint(sums * np.float32(1 / (height * width)))
    return means.astype(np.uint8)


def iter_frame_groups(frames: Frames) -> Iterator[Frames]:
    """Yields a few frames at a time, whose grey levels are then the channels of one picture.

    OpenCV sums the channels of a picture side by side, each as if it were alone: the same bits in half the time.
    """
    size = max(1, min(MAX_GROUP_FRAMES, MAX_GROUP_PIXELS // frames[:1, :, :, 0].size))
    for at in range(0, len(frames), size):
        yield frames[at : at + size]


def measure_exposure(frames: Frames) -> list[tuple[float, ...]]:
    """Returns the exposure of every frame: one number, 0..1, for every name in `EXPOSURE_COLUMNS`.

    Saturation is (max - min) / max of the three channels, 0 for black. All sums but the saturation's and the
    contrast's are of integers, so they are exact.

    Args:
        frames: uint8 [T, H, W, 3].

    Example:
        >>> white = np.full((1, 4, 4, 3), 255, np.uint8)
        >>> [round(number, 6) for number in exposures(white)[0]]
        [1.0, 0.0, 1.0, 0.0, 0.0]

    Source: ours; Self-Forcing++ (arXiv:2510.02283), section 3.4, says why quality scores do not replace it.
    """
    contrasts = (contrast for group in iter_frame_groups(frames) for contrast in _measure_contrast(group))
    return [(*_measure_light(frame), contrast) for frame, contrast in zip(frames, contrasts, strict=True)]


def _measure_light(frame: NDArray[np.uint8]) -> tuple[float, ...]:
    """Returns the mean luma, the mean saturation and both fractions of clipped pixels of a frame.

    The frame is processed in strips that fit in the CPU cache.
    """
    import cv2

    saturation = np.empty(frame.shape[:2], np.float32)
    rows = max(1, STRIP_PIXELS // frame.shape[1])
    strips = [slice(top, top + rows) for top in range(0, len(frame), rows)]
    sums = np.sum([_sum_light(frame[strip], saturation[strip]) for strip in strips], axis=0)
    color = sums[:3] * (1 / saturation.size)
    high, low = sums[3:] / saturation.size
    return float(np.dot(LUMA_WEIGHTS, color)) / 255, cv2.mean(saturation)[0], high, low


def _sum_light(strip: NDArray[np.uint8], saturation: NDArray[np.float32]) -> list[float]:
    """Fills `saturation`, and returns the sums of red, green and blue and the counts of pixels clipped high and low."""
    import cv2

    planes = list(np.empty((3, *strip.shape[:2]), np.uint8))
    cv2.split(strip, planes)  # without preallocated planes, OpenCV makes another copy
    red, green, blue = planes
    largest = np.maximum(np.maximum(red, green), blue)
    chroma = largest - np.minimum(np.minimum(red, green), blue)
    np.divide(chroma, cv2.max(largest, 1), out=saturation, dtype=np.float32)  # 0 / 1 for a black pixel
    sums = [cv2.sumElems(plane)[0] for plane in planes]
    return [*sums, int(np.count_nonzero(largest >= CLIPPED_HIGH)), int(np.count_nonzero(largest <= CLIPPED_LOW))]


def _measure_contrast(group: Frames) -> list[float]:
    """Returns the standard deviation of the luma of a few frames, 0..1."""
    import cv2

    weights = np.array([LUMA_WEIGHTS], np.float32)
    levels = np.empty((*group.shape[1:3], len(group)), np.float32)
    for top in range(0, len(levels), STRIP_ROWS):
        strips = [cv2.transform(frame[top : top + STRIP_ROWS].astype(np.float32), weights) for frame in group]
        cv2.merge(strips, dst=levels[top : top + STRIP_ROWS])
    return [float(deviation) / 255 for deviation in cv2.meanStdDev(levels)[1][:, 0]]


def measure_detail(frames: Frames) -> list[tuple[float, float]]:
    """Returns the edge width (pixels) and the noise (gray levels) of every frame, measured on `to_small_gray`."""
    return [(measure_edge_width(levels), estimate_noise(levels)) for levels in map(to_small_gray, frames)]


def to_small_gray(frame: NDArray[np.uint8]) -> NDArray[np.float32]:
    """Returns the gray levels of a frame, scaled down so that the shorter side has at most `EDGE_SIDE` pixels."""
    import cv2

    gray = cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY)
    if min(gray.shape) > EDGE_SIDE:
        gray = downscale_area(gray, EDGE_SIDE)
    return np.asarray(gray, np.float32)


def measure_edge_width(levels: NDArray[np.float32]) -> float:
    """Returns how wide the edges of a picture [H, W], 0..255, are, in pixels.

    It is the root mean square of the gradient over that of the Laplacian: neither contrast nor brightness changes it,
    and a Gaussian blur widens it by about as much as its sigma grows. One grey level is added to both, so that a flat
    frame has width 1 instead of none.

    Example: an edge over one pixel, and one over eight.
        >>> rows = np.array([[0] * 16 + [200] * 16, [0] * 12 + list(range(0, 200, 25)) + [200] * 12], np.float32)
        >>> [round(edge_width(np.tile(row, (32, 1))), 1) for row in rows]
        [0.7, 2.0]
    """
    import cv2

    gradient = np.square(np.diff(levels, axis=0)).sum() + np.square(np.diff(levels, axis=1)).sum()
    curvature = np.square(cv2.Laplacian(levels, cv2.CV_32F)).sum()
    return float(np.sqrt((gradient + levels.size) / (curvature + levels.size)))


def estimate_noise(levels: NDArray[np.float32]) -> float:
    """Returns the standard deviation of the noise in a picture [H, W], in grey levels.

    It is read where the picture is calm, so that detail is not taken for noise: in the calmest quarter of all blocks.

    Example: noise of ten grey levels in each channel, which is less in their weighted sum.
        >>> grain = np.random.default_rng(0).normal(120, 10, (64, 64, 3)).astype(np.uint8)
        >>> round(noise(to_small_gray(grain))), noise(np.full((64, 64), 120, np.float32))
        (6, 0.0)

    Source: Immerkær (1996), Fast noise variance estimation, Computer Vision and Image Understanding 64(2).
    """
    import cv2

    if min(levels.shape) < NOISE_BLOCK:
        return 0.0
    left = np.abs(cv2.filter2D(levels, cv2.CV_32F, NOISE_MASK, borderType=cv2.BORDER_REFLECT))
    height, width = (side // NOISE_BLOCK for side in left.shape)
    whole = left[: height * NOISE_BLOCK, : width * NOISE_BLOCK]
    blocks = cv2.resize(whole, (width, height), interpolation=cv2.INTER_AREA)
    return float(np.quantile(blocks, NOISE_QUANTILE) * np.sqrt(np.pi / 2) / np.linalg.norm(NOISE_MASK))


def rms_difference(first: NDArray[np.uint8], second: NDArray[np.uint8]) -> float:
    """Returns the root mean square difference of two frames over pixels and channels, in grey levels."""
    import cv2

    return float(cv2.norm(first, second, cv2.NORM_L2)) / float(np.sqrt(first.size))
