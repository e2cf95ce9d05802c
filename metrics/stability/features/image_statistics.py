"""Color, contrast, detail and texture of two small frames per second, shared by all metrics of this package.

The `STATISTICS` are measured on a 112 x 112 image, most of them in CIELAB. At that size, resolution and compression
hardly matter. Bars and still images at the border of the frame are left out.

Example:
    >>> values, thumbnail = measure_image(np.zeros((IMAGE_SIZE, IMAGE_SIZE, 3), np.uint8))
    >>> values["lightness"], values["clipped"], thumbnail.shape
    (0.0, 1.0, (28, 28))
"""

import math
from dataclasses import dataclass
from types import MappingProxyType

import numpy as np
from numpy.typing import NDArray

from metrics.api import Frames
from metrics.decoding import DEFAULT_FPS
from metrics.features.base import Arrays, PreparingPass
from metrics.features.buffers import FrameRows
from metrics.runtime.opencv import cv2
from metrics.stability.features.picture import PICTURE_NOTES, PictureSampler
from metrics.stability.features.sampling import Image, resize_square
from metrics.stability.features.texture import Network, describe_texture, load_network

CACHE_VERSION = 5
"""Part of the feature's key in the cache. Raise it whenever the arrays of `ImageStatistics` change."""

IMAGE_SIZE = 112
THUMBNAIL_SIZE = 28
TILES_PER_SIDE = 14

STATISTICS = (
    "lightness",
    "green_red",
    "blue_yellow",
    "chroma",
    "contrast",
    "color_spread",
    "edges",
    "sharpness",
    "grain",
    "color_detail",
    "black",
    "clipped",
)
"""Names of the values that `measure_image` returns.

- `lightness`, `green_red`, `blue_yellow`: The means of L, a and b.
- `chroma`: The mean distance of a color from gray.
- `contrast`, `color_spread`: The standard deviations of the lightness and of the color.
- `edges`: The fine detail in the most detailed 10 % of the image, which is divided into 14 x 14 tiles.
- `grain`: The fine detail in the least detailed 25 % of the image.
- `sharpness`: The ratio of fine to coarse detail.
- `color_detail`: The fine detail in a and b.
- `black`: The square root of the fraction of the image that is nearly black.
- `clipped`: The fraction of the image that has an RGB channel near 0 or 255.

`contrast`, `color_spread`, `edges`, `grain`, `sharpness` and `color_detail` are stored as logarithms.
"""

_FLOORS = MappingProxyType(
    {"contrast": 2, "color_spread": 3, "detail": 0.15, "grain": 0.5, "color_detail": 0.3, "black": 0.01}
)
"""Barely visible amounts, which are added to a statistic before its logarithm or square root is taken.

Without them, a tiny change in a nearly uniform image would cause a large change of the statistic.
"""

_BLACK_LEVEL, _NOT_BLACK_LEVEL = 5, 30
"""Blackness is 1 up to level 5, and falls linearly to 0 at level 30. Compression thus changes it only slightly."""

_LEVELS = np.arange(256, dtype=np.float32)
_NEAR_BLACK = np.clip((_NOT_BLACK_LEVEL - _LEVELS) / (_NOT_BLACK_LEVEL - _BLACK_LEVEL), 0, 1)
_NEAR_WHITE = _NEAR_BLACK[::-1].copy()
"""Lookup tables with the blackness and the whiteness of each 8-bit level."""


@dataclass(frozen=True)
class ImageStatistics:
    """The feature that all stability metrics read.

    Its arrays, for N sampled frames:

    - `frame` (int64 [N]): The frame indices.
    - `thumbnail` (float32 [N, 28, 28]): The lightness.
    - `colors` (float16 [N, 196, 3]): The results of `measure_tile_colors`.
    - `texture` (float16 [N, features]): The results of `describe_texture`.
    - One array (float64 [N]) for each name in `STATISTICS`.
    - `notes` (bool [3]): Whether each of `PICTURE_NOTES` applies.
    """

    fps: float = DEFAULT_FPS

    def identity(self, prompt: str) -> str:
        return f"image statistics {CACHE_VERSION} {float(self.fps)!r}"

    def load(self) -> ImageStatistics:
        return self

    def begin(self, prompt: str) -> ImageStatisticsPass:
        return ImageStatisticsPass(self.fps, load_network())


class ImageStatisticsPass(PreparingPass):
    """Measure the sampled frames of one video."""

    def __init__(self, fps: float, network: Network) -> None:
        self._sampler = PictureSampler(fps)
        self._network = network
        self._values = FrameRows(np.float64)
        self._thumbnails = FrameRows(np.float32)
        self._colors = FrameRows(np.float16)
        self._textures = FrameRows(np.float16)

    def prepare(self, frames: Frames) -> None:
        self._measure(self._sampler.push(frames))

    def take(self, prepared: None) -> None:
        """Do nothing: `prepare` has done all the work."""

    def arrays(self) -> Arrays:
        self._measure(self._sampler.finish())
        notes = self._sampler.picture.notes if self._sampler.picture else ()
        values = self._values.array(empty=(0, len(STATISTICS)))  # [samples, statistics]
        return {
            "frame": np.array(self._sampler.indices, np.int64),
            "thumbnail": self._thumbnails.array(empty=(0, THUMBNAIL_SIZE, THUMBNAIL_SIZE)),
            "colors": self._colors.array(empty=(0, TILES_PER_SIDE**2, 3)),
            "texture": self._textures.array(empty=(0, 0)),
            "notes": np.isin(PICTURE_NOTES, notes),
            **dict(zip(STATISTICS, values.T, strict=True)),
        }

    def _measure(self, images: list[Image]) -> None:
        for image in images:
            small = resize_square(image, IMAGE_SIZE)
            values, thumbnail = measure_image(small)
            self._values.append([[values[name] for name in STATISTICS]])
            self._thumbnails.append(thumbnail[None])
            self._colors.append(measure_tile_colors(small)[None])
            self._textures.append(describe_texture(image, self._network)[None])


def list_picture_notes(statistics: Arrays) -> list[str]:
    """Return the identifiers of the notes on the picture, given the arrays of `ImageStatistics`."""
    return [note for note, applies in zip(PICTURE_NOTES, statistics["notes"], strict=True) if applies]


def measure_tile_colors(image: Image) -> NDArray[np.float32]:
    """Return the mean color of each of 14 x 14 tiles in CIELAB, as [196, 3]."""
    tiles = cv2.resize(image.astype(np.float32) / 255, (TILES_PER_SIDE, TILES_PER_SIDE), interpolation=cv2.INTER_AREA)
    return np.asarray(cv2.cvtColor(tiles, cv2.COLOR_RGB2Lab).reshape(-1, 3), np.float32)


def measure_image(image: Image) -> tuple[dict[str, float], NDArray[np.float32]]:
    """Return the `STATISTICS` of a 112 x 112 image, and a thumbnail of its lightness."""
    lab = np.asarray(cv2.cvtColor(image.astype(np.float32) / 255, cv2.COLOR_RGB2Lab), np.float32)
    values = {**_measure_colors(lab), **_measure_detail(lab), **_measure_clipping(image)}
    lightness = cv2.extractChannel(lab, 0)
    thumbnail = cv2.resize(lightness, (THUMBNAIL_SIZE, THUMBNAIL_SIZE), interpolation=cv2.INTER_AREA)
    return {name: float(value) for name, value in values.items()}, np.asarray(thumbnail, np.float32)


def _measure_colors(lab: NDArray[np.float32]) -> dict[str, float]:
    """Return the statistics of the distribution of colors."""
    _, green_red, blue_yellow = cv2.split(lab)
    means, deviations = (column.ravel() for column in cv2.meanStdDev(lab))  # each for L, a and b
    return {
        "lightness": means[0],
        "green_red": means[1],
        "blue_yellow": means[2],
        "chroma": cv2.magnitude(green_red, blue_yellow).mean(),
        "contrast": np.log(deviations[0] + _FLOORS["contrast"]),
        "color_spread": np.log(np.hypot(deviations[1], deviations[2]) + _FLOORS["color_spread"]),
    }


def _measure_detail(lab: NDArray[np.float32]) -> dict[str, float]:
    """Return the statistics of blur and noise.

    The detail of an image is its absolute difference from a copy that was downscaled by 2 and upscaled again.
    """
    half_size = cv2.pyrDown(lab)
    fine_detail = cv2.absdiff(lab, cv2.pyrUp(half_size))  # [112, 112, 3]
    quarter_size = cv2.pyrDown(half_size[..., 0])
    coarse_detail = cv2.absdiff(quarter_size, cv2.pyrUp(cv2.pyrDown(quarter_size)))  # [28, 28], of the lightness

    # The tiles with the most fine detail contain edges, and those with the least show only grain.
    tiles = cv2.resize(fine_detail, (TILES_PER_SIDE, TILES_PER_SIDE), interpolation=cv2.INTER_AREA)
    lightness_detail = np.sort(tiles[..., 0], axis=None)  # [tiles], ascending
    num_tiles = len(lightness_detail)
    busiest_tenth = lightness_detail[-math.ceil(num_tiles / 10) :]
    calmest_quarter = lightness_detail[: num_tiles // 4]
    color_detail = tiles[..., 1:]  # the channels a and b
    return {
        "edges": np.log(busiest_tenth.mean() + _FLOORS["detail"]),
        "sharpness": np.log((lightness_detail.mean() + _FLOORS["detail"]) / (coarse_detail.mean() + _FLOORS["detail"])),
        "grain": np.log(calmest_quarter.mean() + _FLOORS["grain"]),
        "color_detail": np.log(color_detail.mean() + _FLOORS["color_detail"]),
    }


def _measure_clipping(image: Image) -> dict[str, float]:
    """Return the statistics of the pixels that are near the limits of the 8-bit range."""
    red, green, blue = cv2.split(image)
    brightest_channel = np.maximum(np.maximum(red, green), blue)
    darkest_channel = np.minimum(np.minimum(red, green), blue)
    blackness = cv2.LUT(brightest_channel, _NEAR_BLACK)
    clipped_high = cv2.LUT(brightest_channel, _NEAR_WHITE)
    clipped_low = cv2.LUT(darkest_channel, _NEAR_BLACK)
    return {
        "black": np.sqrt(blackness.mean() + _FLOORS["black"]),
        "clipped": np.maximum(clipped_high, clipped_low).mean(),
    }
