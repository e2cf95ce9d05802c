"""Find the picture: the part of the frame that shows the video, without bars and without a still image beside it.

Only bands along the border are removed, and only if they end at a straight edge. The motionless background of a fixed
shot has no such edge, and stays part of the picture. The picture is found once, in the samples of the first 5 s (the
opening), and all samples are cropped to it.

Example: black bars of 28 rows at the top and the bottom. One more row is removed with each, in case of blur.
    >>> images = np.random.default_rng(0).integers(60, 200, (10, 224, 224, 3), np.uint8)
    >>> images[:, :28] = images[:, -28:] = 0
    >>> picture = find_picture(images)
    >>> picture.rows, picture.notes
    (slice(29, 195, None), ('bars',))
"""

from dataclasses import dataclass

import numpy as np

from metrics.api import Frames
from metrics.runtime.opencv import cv2
from metrics.stability.features.bars import measure_bar
from metrics.stability.features.grids import is_grid
from metrics.stability.features.lines import MIN_PICTURE_FRACTION, Lines, skip_first_second
from metrics.stability.features.sampling import OPENING_SAMPLES, SAMPLE_SIZE, FrameSampler, Image, resize_square
from metrics.stability.features.still_images import measure_still_image

PICTURE_NOTES = ("bars", "fixed_region", "grid")
"""The notes that a picture can have: bars were removed, a still image was removed, or it is a grid of videos."""


@dataclass(frozen=True)
class Picture:
    """The part of a sample that shows the video, and the identifiers of the notes that apply."""

    rows: slice
    columns: slice
    notes: tuple[str, ...]

    def crop(self, image: Image) -> Image:
        """Return the picture at the size of a sample."""
        cropped = image[self.rows, self.columns]
        return image if cropped.shape == image.shape else resize_square(cropped, SAMPLE_SIZE)


class PictureSampler:
    """Sample a stream like `FrameSampler`, and crop the samples to the picture that the opening shows.

    Attributes:
        picture: None until the opening is complete. The first samples are held back until then.
    """

    def __init__(self, fps: float) -> None:
        self.picture: Picture | None = None
        self._sampler = FrameSampler(fps, SAMPLE_SIZE)
        self._opening: list[Image] = []

    @property
    def indices(self) -> list[int]:
        """The frame index of every sample so far."""
        return self._sampler.indices

    def push(self, frames: Frames) -> list[Image]:
        """Return the samples that are ready after the next frames."""
        return self._crop(self._sampler.push(frames), min_samples=OPENING_SAMPLES)

    def finish(self) -> list[Image]:
        """Return the remaining samples."""
        return self._crop(self._sampler.finish(), min_samples=1)

    def _crop(self, images: list[Image], min_samples: int) -> list[Image]:
        """Return the cropped images that are ready.

        Until the picture is known, collect the images and return none. Once `min_samples` have been collected, find the
        picture in them and return them all.
        """
        if self.picture is None:
            self._opening += images
            if len(self._opening) < min_samples:
                return []
            self.picture = find_picture(np.array(self._opening[:OPENING_SAMPLES]))
            images, self._opening = self._opening, []
        return [self.picture.crop(image) for image in images]


def find_picture(images: Frames) -> Picture:
    """Return the picture of a video, given the samples of its opening."""
    gray = np.array([cv2.cvtColor(image, cv2.COLOR_RGB2GRAY) for image in images], np.int16)  # [samples, H, W]
    # Trim the top and the bottom. Then swap the axes to trim the left and the right side in the same way.
    rows, row_notes = _trim_borders(gray)
    columns, column_notes = _trim_borders(gray[:, rows].swapaxes(1, 2))
    if column_notes:
        # A band at the side can hide the bars above and below the video, so search the remaining columns again.
        rows, row_notes = _trim_borders(gray[:, :, columns])
    inside = skip_first_second(gray[:, rows, columns])
    notes = {*row_notes, *column_notes}
    if is_grid(inside):
        notes.add("grid")
    return Picture(rows, columns, tuple(sorted(notes)))


def _trim_borders(lines: Lines) -> tuple[slice, set[str]]:
    """Return the slice of rows or columns that remains without bars and still images, and the notes on what was cut."""
    num_lines = lines.shape[1]
    start, stop = 0, num_lines
    notes = set()
    for note, measure_band in (("bars", measure_bar), ("fixed_region", measure_still_image)):
        remaining = lines[:, start:stop]
        leading = measure_band(remaining)
        trailing = measure_band(remaining[:, ::-1])
        leaves_a_picture = stop - start - leading - trailing >= MIN_PICTURE_FRACTION * num_lines
        if (leading or trailing) and leaves_a_picture:
            start += leading
            stop -= trailing
            notes.add(note)
    return slice(start, stop), notes
