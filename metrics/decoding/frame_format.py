"""Brings videos of different make to one size and one rate while they are read.

Example:
    >>> wide = np.zeros((2, 8, 3), np.uint8)
    >>> fitted(wide, FrameFormat(width=4, height=4)).shape
    (4, 4, 3)
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import astuple, dataclass

import numpy as np

from metrics.decoding.sources import Condition, Picture

SLACK = 0.001
"""Seconds by which a frame may come early: Matroska rounds its times to milliseconds."""


@dataclass(frozen=True)
class FrameFormat:
    """Size and rate of the frames that are read from a video; 0 for those of its file.

    Attributes:
        rate: frames per second; others are left out, and none is made up.
        stated_fps: frames per second of the file, where it states none or a wrong rate.
    """

    width: int = 0
    height: int = 0
    rate: float = 0.0
    stated_fps: float = 0.0

    @property
    def identity(self) -> str:
        """Everything that decides which frames are read, as a part of a file name."""
        return "-".join(map(repr, astuple(self)))

    def __str__(self) -> str:
        """Returns what it changes, a few words such as "576x320, 8 fps"."""
        size = f"{self.width}x{self.height}" if self.width else ""
        return ", ".join(filter(None, [size, f"{self.rate:g} fps" if self.rate else ""]))


def fitted(picture: Picture, wanted: FrameFormat) -> Picture:
    """Returns a picture in a size: scaled until that is covered, then cropped in the middle."""
    from PIL import Image, ImageOps

    if not wanted.width or picture.shape[:2] == (wanted.height, wanted.width):
        return picture
    return np.asarray(ImageOps.fit(Image.fromarray(picture), (wanted.width, wanted.height)))


def picked(pictures: Iterator[Picture], condition: Condition, fps: float, wanted: FrameFormat) -> Iterator[Picture]:
    """Yields the first picture from each moment of the wanted rate on.

    The condition knows when the last picture is shown, unless the user states another rate than the file's, `fps`.
    """
    due = 0
    for number, picture in enumerate(pictures):
        known = condition.seconds if not wanted.stated_fps else None
        seconds = number / fps if known is None else known
        if seconds + SLACK >= due / wanted.rate:
            due = math.floor((seconds + SLACK) * wanted.rate) + 1
            yield picture
