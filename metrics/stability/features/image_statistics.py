"""Color, contrast, detail and texture of two small frames per second, shared by all metrics of this package.

Every statistic is measured on a 112 x 112 image in CIELAB. At that size, resolution and compression hardly matter. Bars
and still images at the border of the frame are left out.

Example:
    >>> values, thumbnail = measure_image(np.zeros((IMAGE_SIZE, IMAGE_SIZE, 3), np.uint8))
    >>> values["lightness"], values["clipped"], thumbnail.shape
    (0.0, 1.0, (28, 28))
"""

from __future__ import annotations

from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from metrics.api import Frames
from metrics.decoding import DEFAULT_FPS
from metrics.features.base import Arrays, PreparingPass
from metrics.features.buffers import FrameRows
from metrics.stability.features.picture import PICTURE_NOTES, PictureSampler
from metrics.stability.features.sampling import Image, resize_square
from metrics.stability.features.texture import Network, describe_texture, load_network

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
"""Names of the values that `measure_image` returns."""

_NEAR_BLACK = np.clip((30 - np.arange(256, dtype=np.float32)) / 25, 0, 1)
_NEAR_WHITE = _NEAR_BLACK[::-1].copy()
"""Closeness of each 8-bit level to clipping, 0 to 1. A soft limit is less sensitive to compression than a hard one."""


@dataclass(frozen=True)
class ImageStatistics:
    """The feature that all stability metrics read.

    Its arrays are `frame` (int64 [N]), `thumbnail` (float32 [N, 28, 28]), `colors` (float16 [N, 196, 3]; see
    `measure_tile_colors`), `STATISTICS` (float64 [N]), `texture` (float16 [N, features]; see `describe_texture`) and
    `notes` (bool, one for each of `PICTURE_NOTES`).
    """

    fps: float = DEFAULT_FPS

    def identity(self, prompt: str) -> str:
        return f"image statistics 5 {float(self.fps)!r}"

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
        return {
            "frame": np.array(self._sampler.indices, np.int64),
            "thumbnail": self._thumbnails.array((0, THUMBNAIL_SIZE, THUMBNAIL_SIZE)),
            "colors": self._colors.array((0, TILES_PER_SIDE**2, 3)),
            "texture": self._textures.array((0, 0)),
            "notes": np.isin(PICTURE_NOTES, notes),
            **dict(zip(STATISTICS, self._values.array((0, len(STATISTICS))).T, strict=True)),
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
    import cv2

    tiles = cv2.resize(image.astype(np.float32) / 255, (TILES_PER_SIDE, TILES_PER_SIDE), interpolation=cv2.INTER_AREA)
    return np.asarray(cv2.cvtColor(tiles, cv2.COLOR_RGB2Lab).reshape(-1, 3), np.float32)


def measure_image(image: Image) -> tuple[dict[str, float], NDArray[np.float32]]:
    """Return the `STATISTICS` of a 112 x 112 image, and a thumbnail of its lightness.

    Amplitudes are logarithms, so their differences are ratios. The constant inside each logarithm is an amplitude that
    is barely visible, which keeps changes in nearly flat images small.
    """
    import cv2

    lab = cv2.cvtColor(image.astype(np.float32) / 255, cv2.COLOR_RGB2Lab)
    lightness, green_red, blue_yellow = cv2.split(lab)
    means, deviations = (column.ravel() for column in cv2.meanStdDev(lab))

    # The finest level of a Laplacian pyramid. Its high-energy tiles contain edges, and its low-energy tiles show grain.
    half = cv2.pyrDown(lab)
    detail = cv2.absdiff(lab, cv2.pyrUp(half))
    tiles = cv2.resize(detail, (TILES_PER_SIDE, TILES_PER_SIDE), interpolation=cv2.INTER_AREA)
    tile_detail = np.sort(tiles[..., 0], axis=None)
    quarter = cv2.pyrDown(half[..., 0])
    coarse_detail = cv2.absdiff(quarter, cv2.pyrUp(cv2.pyrDown(quarter)))

    red, green, blue = cv2.split(image)
    brightest = np.maximum(np.maximum(red, green), blue)
    darkest = np.minimum(np.minimum(red, green), blue)
    values = {
        "lightness": means[0],
        "green_red": means[1],
        "blue_yellow": means[2],
        "chroma": cv2.magnitude(green_red, blue_yellow).mean(),
        "contrast": np.log(deviations[0] + 2),
        "color_spread": np.log(np.hypot(deviations[1], deviations[2]) + 3),
        "edges": np.log(tile_detail[-len(tile_detail) // 10 :].mean() + 0.15),
        "sharpness": np.log((tile_detail.mean() + 0.15) / (coarse_detail.mean() + 0.15)),
        "grain": np.log(tile_detail[: len(tile_detail) // 4].mean() + 0.5),
        "color_detail": np.log(tiles[..., 1:].mean() + 0.3),
        "black": np.sqrt(cv2.LUT(brightest, _NEAR_BLACK).mean() + 0.01),
        "clipped": np.maximum(cv2.LUT(brightest, _NEAR_WHITE), cv2.LUT(darkest, _NEAR_BLACK)).mean(),
    }
    thumbnail = cv2.resize(lightness, (THUMBNAIL_SIZE, THUMBNAIL_SIZE), interpolation=cv2.INTER_AREA)
    return {name: float(value) for name, value in values.items()}, np.asarray(thumbnail, np.float32)
