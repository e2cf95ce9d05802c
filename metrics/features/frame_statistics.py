"""Per-frame pixel statistics: color, exposure, sharpness, a thumbnail, and distances to other frames.

The seam, stillness, exposure, flickering and repetition metrics use these statistics. Computing all of them costs about
as much as decoding, but the frame difference costs only a fifteenth of that. Each column is therefore a separate
feature.
"""

import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from itertools import combinations, pairwise
from types import MappingProxyType
from typing import Any

import numpy as np
from numpy.typing import NDArray

from metrics.api import Frames
from metrics.features.base import Arrays, PreparingPass
from metrics.features.buffers import FrameRows
from metrics.runtime.opencv import cv2

THUMBNAIL_SIDE = 16
"""Side of a thumbnail in pixels: small enough that codec noise averages out, large enough to tell poses apart."""

GRAY_SIDE = 32
"""Side of a grayscale thumbnail in pixels, which has enough detail to tell a replay from similar motion."""

MAX_ANCHORS = 3
"""Number of initial frames (anchors) that every frame is compared with.

Source: LoL (arXiv:2601.16914) anchors on 1 to 3 sink frames.
"""

LUMA_WEIGHTS = (0.2126, 0.7152, 0.0722)
"""Weights of R, G, B. Source: ITU-R BT.709."""

EDGE_SIDE = 256
"""Shorter side in pixels to which larger frames are downscaled before edges are measured.

Downscaling suppresses grain and makes edge widths comparable across resolutions.
"""

NOISE_MASK = np.array([[1, -2, 1], [-2, 4, -2], [1, -2, 1]], np.float32)
"""Difference of two Laplacians, which suppresses edges and gradients and keeps the noise."""

BLOCK_SIDE = 8
"""Side in pixels of the blocks in which noise and edges are measured. Few such blocks touch a border or a caption."""

NOISE_QUANTILE = 0.25
"""The quantile over blocks that is reported as the noise."""

EDGE_ROW_STEP, EDGE_BLOCK_ROWS = 3, 3
"""For speed, the median edge width reads every third row. Three of these rows form a block that is about square."""

FLAT_GRADIENT = 2.0
"""A block has no edge unless its RMS gradient exceeds this many gray levels per pixel."""

SALIENT_GRADIENT = 10.0
"""A block's edge is salient if its RMS gradient exceeds this many times the noise. White noise alone reaches 2."""

MIN_SALIENT_FRACTION = 0.05
"""An image is halved unless more than this fraction of its non-flat blocks is salient. Fewer may be just a caption."""

MIN_HALVED_SIDE = 24
"""An image is not halved to fewer pixels than this on its shorter side."""

HALVED_WIDTH_FACTOR = 1.25
"""Converts the edge width of a halved image. It is below 2 because sharp edges are about a pixel wide at any size.

Source: ours. This and the three values above were chosen on generated videos with added grain and blur.
"""

CLIPPED_HIGH, CLIPPED_LOW = 252, 3
"""A pixel is clipped if its largest channel reaches one of these limits. The margin allows for codec error."""

STRIP_PIXELS = 200_000
"""Number of pixels whose exposure is measured at once, chosen to fit in the CPU cache."""

EXPOSURE_COLUMNS = ("luma", "saturation", "clipped_high", "clipped_low", "contrast")
"""Outputs of `measure_exposure`: mean luma, mean saturation, clipped fractions, standard deviation of luma."""

DETAIL_COLUMNS = ("edge_width", "noise")
"""Outputs of `measure_detail`."""

EXTENDED_DETAIL_COLUMNS = (*DETAIL_COLUMNS, "median_edge_width", "salient_edge_width")
"""Outputs of `measure_extended_detail`. Cached arrays of "detail" lack the last two, so this is another feature."""

FRAME_COLUMNS: Mapping[str, tuple[type[np.number[Any]], tuple[int, ...]]] = MappingProxyType(
    {
        "colour": (np.float32, (3,)),
        "thumbnail": (np.uint8, (THUMBNAIL_SIDE, THUMBNAIL_SIDE, 3)),
        "gray": (np.uint8, (GRAY_SIDE, GRAY_SIDE)),
        "difference": (np.float32, ()),
        "exposure": (np.float64, (len(EXPOSURE_COLUMNS),)),
        "anchor_distance": (np.float64, (MAX_ANCHORS,)),
        "detail": (np.float64, (len(DETAIL_COLUMNS),)),
        "extended_detail": (np.float64, (len(EXTENDED_DETAIL_COLUMNS),)),
    }
)
"""The dtype and row shape of each output array."""

DEFAULT_COLUMNS = ("colour", "thumbnail", "difference", "exposure", "anchor_distance", "detail")
"""The columns that are computed if none is named."""


@dataclass(frozen=True)
class FrameStatistics:
    """Settings of the frame-statistics pass, which has no weights.

    Attributes:
        column: the key of `FRAME_COLUMNS` to compute; empty for `DEFAULT_COLUMNS`.
        anchors: the number of initial frames that every frame is compared with, 1 to `MAX_ANCHORS`.
    """

    column: str = ""
    anchors: int = MAX_ANCHORS

    def identity(self, prompt: str) -> str:
        suffix = f" {self.anchors}" if self.anchors < MAX_ANCHORS else ""
        version = 3 if self.column == "extended_detail" else 2  # Version 2 lacks the salient edge width.
        return f"frame statistics {version} {self.column}".rstrip() + suffix

    def load(self) -> FrameStatistics:
        return self

    def begin(self, prompt: str) -> FrameStatisticsPass:
        return FrameStatisticsPass([self.column] if self.column else DEFAULT_COLUMNS, self.anchors)


EXTENDED_DETAIL = FrameStatistics("extended_detail")


def frame_columns(tables: Mapping[Any, Arrays], *names: str) -> Arrays:
    """Collect the named columns, each of which was computed as a separate feature, or as a part of one."""
    if EXTENDED_DETAIL in tables:
        detail = tables[EXTENDED_DETAIL]["extended_detail"][:, : len(DETAIL_COLUMNS)]
        tables = {FrameStatistics("detail"): {"detail": detail}, **tables}
    return {name: tables[FrameStatistics(name)][name] for name in names}


class FrameStatisticsPass(PreparingPass):
    """Statistics of the frames of one video.

    Arrays (only the requested ones are present):
        colour: float32 [T, 3], mean RGB, 0..255.
        thumbnail: uint8 [T, 16, 16, 3], area-averaged.
        gray: uint8 [T, 32, 32], a grayscale thumbnail.
        difference: float32 [T - 1], mean absolute difference to the next frame over pixels and channels, 0..255.
        exposure: float64 [T, 5], the columns of `EXPOSURE_COLUMNS`, 0..1 each.
        anchor_distance: float64 [T, anchors], root mean square difference to each of the first frames, gray levels; NaN
            if the video is too short to have that anchor.
        detail: float64 [T, 2], the columns of `DETAIL_COLUMNS`.
        extended_detail: float64 [T, 4], the columns of `EXTENDED_DETAIL_COLUMNS`.
    """

    def __init__(self, columns: Sequence[str] = DEFAULT_COLUMNS, anchors: int = MAX_ANCHORS) -> None:
        self._rows = {name: FrameRows(FRAME_COLUMNS[name][0]) for name in columns}
        self._num_anchors = anchors
        self._anchors = list[NDArray[np.uint8]]()
        self._last: list[NDArray[np.uint8]] = []

    def prepare(self, frames: Frames) -> None:
        # Not an attribute: bound methods would form a reference cycle, which keeps frames alive after the video.
        measures: Mapping[str, Callable[[Frames], Sequence[Any]]] = {
            "colour": lambda frames: list(map(measure_mean_color, frames)),
            "thumbnail": lambda frames: list(map(make_thumbnail, frames)),
            "gray": lambda frames: [resize_gray(frame, GRAY_SIDE, GRAY_SIDE) for frame in frames],
            "difference": self._measure_differences,
            "exposure": measure_exposure,
            "anchor_distance": lambda frames: list(map(self._measure_anchor_distances, frames)),
            "detail": measure_detail,
            "extended_detail": measure_extended_detail,
        }
        for name, rows in self._rows.items():
            rows.append(measures[name](frames))

    def take(self, prepared: None) -> None:
        """Do nothing: `prepare` does all the work."""

    def _measure_differences(self, frames: Frames) -> list[Any]:
        """Return each frame's mean absolute difference from the previous one. A video's first frame has none."""
        sequence = [*self._last, *frames]
        self._last = [frame.copy() for frame in sequence[-1:]]
        return [cv2.norm(frame, before, cv2.NORM_L1) / frame.size for before, frame in pairwise(sequence)]

    def _measure_anchor_distances(self, frame: NDArray[np.uint8]) -> list[float]:
        if len(self._anchors) < self._num_anchors:
            self._anchors.append(frame.copy())
        distances = [rms_difference(frame, anchor) for anchor in self._anchors]
        return distances + [np.nan] * (self._num_anchors - len(distances))

    def arrays(self) -> Arrays:
        arrays = {name: rows.array((0, *FRAME_COLUMNS[name][1])) for name, rows in self._rows.items()}
        if "anchor_distance" in arrays:
            first = arrays["anchor_distance"][: self._num_anchors]
            for frame in range(len(first)):  # fill in the distances to later anchors by symmetry
                first[:frame, frame] = first[frame, :frame]
        return arrays


def measure_mean_color(frame: Any) -> list[float]:
    """Return the mean R, G and B."""
    return list(cv2.mean(frame)[:3])


def make_thumbnail(frame: NDArray[np.uint8]) -> NDArray[np.uint8]:
    """Downscale a frame to a square of `THUMBNAIL_SIDE` pixels by area averaging."""
    return np.asarray(cv2.resize(frame, (THUMBNAIL_SIDE, THUMBNAIL_SIDE), interpolation=cv2.INTER_AREA), np.uint8)


def resize_gray(frame: NDArray[np.uint8], width: int, height: int) -> NDArray[np.uint8]:
    """Convert a frame to grayscale, and resize it by area averaging."""
    gray = cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY)
    while gray.shape[0] >= 4 * height and gray.shape[1] >= 4 * width:  # OpenCV has a much faster path for halving.
        gray = cv2.resize(gray, None, fx=0.5, fy=0.5, interpolation=cv2.INTER_AREA)
    return np.asarray(cv2.resize(gray, (width, height), interpolation=cv2.INTER_AREA), np.uint8)


def measure_exposure(frames: Frames) -> list[tuple[float, ...]]:
    """Return the exposure of every frame: one number, 0..1, for every name in `EXPOSURE_COLUMNS`.

    Saturation is (max - min) / max of the three channels, 0 for black. The other values come from integer sums, so
    they are the same on every machine.

    Args:
        frames: uint8 [T, H, W, 3].

    Example:
        >>> white = np.full((1, 4, 4, 3), 255, np.uint8)
        >>> [round(number, 6) for number in measure_exposure(white)[0]]
        [1.0, 0.0, 1.0, 0.0, 0.0]

    Source: ours; Self-Forcing++ (arXiv:2510.02283), section 3.4, says why quality scores do not replace it.
    """
    return [_measure_frame_exposure(frame) for frame in frames]


def _measure_frame_exposure(frame: NDArray[np.uint8]) -> tuple[float, ...]:
    saturation = np.empty(frame.shape[:2], np.float32)
    rows = max(1, STRIP_PIXELS // frame.shape[1])
    strips = [slice(top, top + rows) for top in range(0, len(frame), rows)]
    totals = np.sum([_sum_strip(frame[strip], saturation[strip]) for strip in strips], axis=0)
    sums, squares, squared_differences, clipped = np.split(totals, [3, 6, 9])
    count = saturation.size
    luma = float(np.dot(LUMA_WEIGHTS, sums * (1 / count)))
    high, low = (clipped / count).tolist()
    contrast = _compute_luma_deviation(sums, squares, squared_differences, count)
    return luma / 255, cv2.mean(saturation)[0], high, low, contrast / 255


def _sum_strip(strip: NDArray[np.uint8], saturation: NDArray[np.float32]) -> list[int]:
    """Fill `saturation`, and return the sums that `_measure_frame_exposure` names."""
    planes = list(np.empty((3, *strip.shape[:2]), np.uint8))
    cv2.split(strip, planes)  # without preallocated planes, OpenCV makes another copy
    red, green, blue = planes
    largest = np.maximum(np.maximum(red, green), blue)
    chroma = largest - np.minimum(np.minimum(red, green), blue)
    saturation[:] = chroma  # Converting the operands first is faster than a division that converts them.
    saturation /= cv2.max(largest, 1).astype(np.float32)  # 0 / 1 for a black pixel
    return [
        *(round(cv2.sumElems(plane)[0]) for plane in planes),
        *(round(cv2.norm(plane, cv2.NORM_L2SQR)) for plane in planes),
        *(round(cv2.norm(first, second, cv2.NORM_L2SQR)) for first, second in combinations(planes, 2)),
        int(np.count_nonzero(largest >= CLIPPED_HIGH)),
        int(np.count_nonzero(largest <= CLIPPED_LOW)),
    ]


def _compute_luma_deviation(
    sums: NDArray[np.int64], squares: NDArray[np.int64], squared_differences: NDArray[np.int64], count: int
) -> float:
    """Return the standard deviation of luma, from sums over the color planes and over the pairs of planes.

    For weights w that add up to 1, Var(Σ w_i x_i) = Σ w_i Var(x_i) - Σ_{i<j} w_i w_j Var(x_i - x_j). This takes a tenth
    of the time of computing the luma of every pixel.
    """

    def variance(total: np.int64, total_of_squares: np.int64) -> float:
        return (count * int(total_of_squares) - int(total) ** 2) / count**2

    luma_variance = sum(LUMA_WEIGHTS[i] * variance(sums[i], squares[i]) for i in range(3))
    for (i, j), squared in zip(combinations(range(3), 2), squared_differences, strict=True):
        luma_variance -= LUMA_WEIGHTS[i] * LUMA_WEIGHTS[j] * variance(sums[i] - sums[j], squared)
    return math.sqrt(max(luma_variance, 0))


def measure_detail(frames: Frames) -> list[tuple[float, float]]:
    """Return the edge width (pixels) and the noise (gray levels) of every frame, measured on `to_small_gray`."""
    return [(measure_edge_width(levels), estimate_noise(levels)) for levels in map(to_small_gray, frames)]


def measure_extended_detail(frames: Frames) -> list[tuple[float, ...]]:
    """Return the values of `measure_detail`, and the median and the salient edge width (pixels) of every frame."""
    measures = (measure_edge_width, estimate_noise, measure_median_edge_width, measure_salient_edge_width)
    return [tuple(measure(levels) for measure in measures) for levels in map(to_small_gray, frames)]


def to_small_gray(frame: NDArray[np.uint8]) -> NDArray[np.float32]:
    """Return the gray levels of a frame, scaled down so that the shorter side has at most `EDGE_SIDE` pixels."""
    gray = cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY)
    if min(gray.shape) > EDGE_SIDE:
        scale = EDGE_SIDE / min(gray.shape)
        gray = cv2.resize(gray, None, fx=scale, fy=scale, interpolation=cv2.INTER_AREA)
    return np.asarray(gray, np.float32)


def measure_edge_width(levels: NDArray[np.float32]) -> float:
    """Estimate the width in pixels of the edges in a grayscale image [H, W] with values in 0..255.

    The width is the RMS gradient divided by the RMS Laplacian. It is invariant to contrast and brightness, and grows
    roughly with the sigma of a Gaussian blur. One gray level is added to both terms, so that a flat frame has width 1.

    Example: an edge over one pixel, and one over eight.
        >>> rows = np.array([[0] * 16 + [200] * 16, [0] * 12 + list(range(0, 200, 25)) + [200] * 12], np.float32)
        >>> [round(measure_edge_width(np.tile(row, (32, 1))), 1) for row in rows]
        [0.7, 2.0]
    """
    neighbors = ((levels[1:], levels[:-1]), (levels[:, 1:], levels[:, :-1]))
    gradient = sum(cv2.norm(first, second, cv2.NORM_L2SQR) for first, second in neighbors if first.size)
    curvature = cv2.norm(cv2.Laplacian(levels, cv2.CV_32F), cv2.NORM_L2SQR)
    return float(np.sqrt((gradient + levels.size) / (curvature + levels.size)))


def measure_median_edge_width(levels: NDArray[np.float32]) -> float:
    """Return the median of the ratio of `measure_edge_width` over the blocks of an image that are not flat.

    One hard edge, such as that of a black bar, dominates the ratio of a whole image, but affects only a few blocks. An
    image without any edge has width 1.

    Example: a black line hides soft stripes only from the ratio of the whole image.
        >>> stripes = np.tile(120 + 40 * np.sin(np.arange(64, dtype=np.float32) / 2), (64, 1))
        >>> stripes[-2:] = 0
        >>> round(measure_edge_width(stripes), 1), round(measure_median_edge_width(stripes), 1)
        (0.9, 1.8)
    """
    if not _has_edge_blocks(levels):
        return measure_edge_width(levels)
    _, widths = _measure_edge_blocks(levels)
    return _median(widths) if widths.size else 1.0


def measure_salient_edge_width(levels: NDArray[np.float32]) -> float:
    """Return the median edge width over the blocks of an image whose gradient is not explained by its noise.

    If too few blocks remain, the image is halved, which weakens the noise and steepens blurred edges. An image without
    salient edges at any size has width 1, like a flat image.

    Example: grain makes soft stripes look sharp, unless the blocks between them are skipped.
        >>> stripes = np.tile(120 + 80 * np.tanh(9 * np.sin(np.arange(256, dtype=np.float32) / 16)), (64, 1))
        >>> grainy = stripes + np.random.default_rng(0).normal(0, 2, stripes.shape).astype(np.float32)
        >>> round(measure_median_edge_width(grainy), 1), round(measure_salient_edge_width(grainy), 1)
        (0.5, 1.7)
    """
    if not _has_edge_blocks(levels):
        return measure_edge_width(levels)
    factor = 1.0
    while True:
        gradients, widths = _measure_edge_blocks(levels)
        salient_widths = widths[gradients > (SALIENT_GRADIENT * _estimate_unclipped_noise(levels)) ** 2]
        if salient_widths.size > MIN_SALIENT_FRACTION * widths.size:
            return factor * _median(salient_widths)
        if min(levels.shape) < 2 * MIN_HALVED_SIDE:
            return 1.0
        levels = cv2.resize(levels, None, fx=0.5, fy=0.5, interpolation=cv2.INTER_AREA)
        factor *= HALVED_WIDTH_FACTOR


def _has_edge_blocks(levels: NDArray[np.float32]) -> bool:
    height, width = levels[1:-1:EDGE_ROW_STEP, 1:-1].shape
    return bool(height >= EDGE_BLOCK_ROWS and width >= BLOCK_SIDE)


def _measure_edge_blocks(levels: NDArray[np.float32]) -> tuple[NDArray[np.float32], NDArray[np.float32]]:
    """Return the mean squared gradient and the edge width of each block that is not flat."""
    rows = slice(1, -1, EDGE_ROW_STEP)
    center = levels[rows, 1:-1]
    right = cv2.subtract(levels[rows, 2:], center)
    below = cv2.subtract(levels[2::EDGE_ROW_STEP, 1:-1], center)
    laplacian = cv2.subtract(levels[rows, :-2], center)  # The sum of the differences to the four neighbors.
    laplacian += cv2.subtract(levels[:-2:EDGE_ROW_STEP, 1:-1], center)
    laplacian += right
    laplacian += below
    squares = np.square(right, out=right)
    squares += np.square(below, out=below)
    gradient = _average_blocks(squares, EDGE_BLOCK_ROWS)
    curvature = _average_blocks(np.square(laplacian, out=laplacian), EDGE_BLOCK_ROWS)
    has_edge = gradient > FLAT_GRADIENT**2
    return gradient[has_edge], np.sqrt((gradient + 1) / (curvature + 1))[has_edge]


def _median(values: NDArray[np.float32]) -> float:
    return float(np.sort(values)[values.size // 2])  # np.median takes ten times as long.


def _average_blocks(values: NDArray[Any], height: int) -> NDArray[np.float32]:
    """Return the mean of each complete block of `height` rows and `BLOCK_SIDE` columns, as a flat array."""
    rows, columns = values.shape[0] // height, values.shape[1] // BLOCK_SIDE
    bands = np.full(height, 1 / height, np.float32) @ values[: rows * height].reshape(rows, height, -1)
    blocks = bands[:, : columns * BLOCK_SIDE].reshape(-1, BLOCK_SIDE)
    means: NDArray[np.float32] = blocks @ np.full(BLOCK_SIDE, 1 / BLOCK_SIDE, np.float32)
    return means


def estimate_noise(levels: NDArray[np.float32]) -> float:
    """Return the standard deviation of the noise in an image [H, W], in gray levels.

    The estimate is the lower quartile over blocks, so that textured regions are not mistaken for noise.

    Example: noise of ten gray levels per RGB channel is weaker after the conversion to grayscale.
        >>> grain = np.random.default_rng(0).normal(120, 10, (64, 64, 3)).astype(np.uint8)
        >>> round(estimate_noise(to_small_gray(grain))), estimate_noise(np.full((64, 64), 120, np.float32))
        (6, 0.0)

    Source: Immerkær (1996), Fast noise variance estimation, Computer Vision and Image Understanding 64(2).
    """
    if min(levels.shape) < BLOCK_SIDE:
        return 0.0
    return _residuals_to_noise(_measure_residuals(levels))


def _estimate_unclipped_noise(levels: NDArray[np.float32]) -> float:
    """Estimate the noise without black or white blocks, such as those of bars, in which clipping has removed it."""
    brightness = _average_blocks(levels, BLOCK_SIDE)
    residuals = _measure_residuals(levels)[(brightness > CLIPPED_LOW) & (brightness < CLIPPED_HIGH)]
    return _residuals_to_noise(residuals) if residuals.size else 0.0


def _measure_residuals(levels: NDArray[np.float32]) -> NDArray[np.float32]:
    """Return each block's mean absolute response to `NOISE_MASK`."""
    residual = cv2.filter2D(levels, cv2.CV_32F, NOISE_MASK, borderType=cv2.BORDER_REFLECT)
    return _average_blocks(np.abs(residual, out=residual), BLOCK_SIDE)


def _residuals_to_noise(blocks: NDArray[np.float32]) -> float:
    quantile = np.interp(NOISE_QUANTILE * (len(blocks) - 1), np.arange(len(blocks)), np.sort(blocks))  # as np.quantile
    return float(quantile * np.sqrt(np.pi / 2) / np.linalg.norm(NOISE_MASK))


def rms_difference(first: NDArray[np.uint8], second: NDArray[np.uint8]) -> float:
    """Return the root mean square difference of two frames over pixels and channels, in gray levels."""
    return float(cv2.norm(first, second, cv2.NORM_L2)) / float(np.sqrt(first.size))
