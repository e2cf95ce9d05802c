"""Find the part of the frame that shows the video, without bars and without a still image beside it.

Only bands along the border are removed, and only if they end at a straight edge. The motionless background of a fixed
shot has no such edge, and stays part of the picture.

Example:
    >>> images = np.random.default_rng(0).integers(60, 200, (10, 224, 224, 3), np.uint8)
    >>> images[:, :28] = images[:, -28:] = 0
    >>> picture = find_picture(images)
    >>> picture.rows, picture.notes
    (slice(29, 195, None), ('bars',))
"""

from __future__ import annotations

from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from metrics.api import Frames
from metrics.stability.features.sampling import OPENING_SAMPLES, SAMPLE_SIZE, FrameSampler, Image, resize_square

Lines = NDArray[np.int16]
"""Gray levels [samples, lines, pixels]. The lines are rows or columns, counted from one border of the frame."""

PICTURE_NOTES = ("bars", "fixed_region", "grid")
"""The identifiers in `metrics.stability.notes` that a picture can have."""

MIN_BAR_LINES = 4
BAR_TOLERANCE = 6
"""Gray levels by which compression may change a bar."""

MIN_FIXED_FRACTION = 0.08
MAX_FIXED_CHANGE = 2.0
"""Mean range of gray levels over time in a line that never changes. Compression causes this much."""

MAX_HALVES_DIFFERENCE = 0.25
"""Variance of the difference between two copies of an image, relative to that between unrelated images."""

MIN_PICTURE_FRACTION = 0.2
MIN_EDGE_FRACTION = 0.5
"""Fraction of a line along which an edge must run to count as straight."""

GRID_POSITIONS = (1 / 2, 1 / 3, 2 / 3)
MIN_GRID_FRACTION = 0.6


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
        if self.picture is None:
            self._opening += images
            if len(self._opening) < min_samples:
                return []
            self.picture = find_picture(np.array(self._opening[:OPENING_SAMPLES]))
            images, self._opening = self._opening, []
        return [self.picture.crop(image) for image in images]


def find_picture(images: Frames) -> Picture:
    """Return the picture of a video, given the samples of its opening."""
    import cv2

    gray = np.array([cv2.cvtColor(image, cv2.COLOR_RGB2GRAY) for image in images], np.int16)
    rows, row_notes = _trim_borders(gray)
    columns, column_notes = _trim_borders(gray[:, rows].transpose(0, 2, 1))
    if columns != slice(0, gray.shape[2]):  # A still image beside the video may have hidden the video's own bars.
        rows, row_notes = _trim_borders(gray[:, :, columns])
    inside = _skip_first_second(gray[:, rows, columns])
    notes = {*row_notes, *column_notes}
    if _has_divider(inside) or _has_divider(inside.transpose(0, 2, 1)):
        notes.add("grid")
    return Picture(rows, columns, tuple(sorted(notes)))


def _trim_borders(lines: Lines) -> tuple[slice, set[str]]:
    """Return the lines without the bands at both ends, and the kinds of band that were removed."""
    count = lines.shape[1]
    start, stop = 0, count
    notes = set()
    for note, measure in (("bars", _measure_bar), ("fixed_region", _measure_fixed_band)):
        first, last = measure(lines[:, start:stop]), measure(lines[:, start:stop][:, ::-1])
        if (first or last) and stop - start - first - last >= MIN_PICTURE_FRACTION * count:
            start, stop = start + first, stop - last
            notes.add(note)
    return slice(start, stop), notes


def _skip_first_second(lines: Lines) -> Lines:
    """Leave out the samples that may be garbled or fade in, unless the video is very short."""
    return lines[2:] if len(lines) > 5 else lines


def _measure_bar(lines: Lines) -> int:
    """Return the number of lines in a bar of one gray level, including its blurred edge, or 0 if there is no bar."""
    lines = _skip_first_second(lines)
    level = int(np.median(lines[:, 0]))
    differs = (np.abs(lines - level) > BAR_TOLERANCE).any(axis=0).mean(axis=1)
    length = _count_leading(differs < 0.02)
    if not MIN_BAR_LINES <= length < len(differs) - 3 or differs[length : length + 3].max() < MIN_EDGE_FRACTION:
        return 0
    # A clear sky is flat too. Unlike a sky, a gray or colored bar has a counterpart at the opposite border.
    is_black_or_white = level <= 20 or level >= 235
    return length + 1 if is_black_or_white or differs[-length + 1 :].max() < 0.02 else 0


def _measure_fixed_band(lines: Lines) -> int:
    """Return the number of lines in a band that never changes, including its blurred edge, or 0 if there is none."""
    settled = _skip_first_second(lines)
    change = np.ptp(settled, axis=0)
    count = len(change)
    line_change = change.mean(axis=1)
    length = _count_leading(line_change <= MAX_FIXED_CHANGE)
    half = count // 2
    shows_input_image = length >= half - 4 and _has_equal_halves(lines[0])
    if shows_input_image and line_change[half + 2 :].mean() > 2 * line_change[: half - 4].mean() + 0.5:
        return half + 1
    if not MIN_FIXED_FRACTION * count <= length <= (1 - MIN_PICTURE_FRACTION) * count:
        return 0
    # Compression spreads the change of the video a few lines into the band.
    edges = _measure_edges(settled)[length - 2 : length + 4]
    edge = length - 2 + int(edges.argmax())
    moves = np.mean(change[edge + 2 : edge + 6] > 2 * MAX_FIXED_CHANGE)
    return edge + 2 if min(edges.max(), moves) >= MIN_EDGE_FRACTION else 0


def _has_equal_halves(image: NDArray[np.int16]) -> bool:
    """Return whether the first and the last half of the lines show the same image, as an input and its video do."""
    half = len(image) // 2
    first, second = (part - part.mean(axis=0) for part in (image[:half], image[-half:]))
    return bool(np.var(first - second) < MAX_HALVES_DIFFERENCE * (np.var(first) + np.var(second)))


def _has_divider(lines: Lines) -> bool:
    """Return whether straight edges or blank gaps divide the lines into halves or thirds."""
    image = lines.mean(axis=0)
    blank = np.maximum((image >= 245).mean(axis=1), (image <= 10).mean(axis=1))
    gaps = blank - np.maximum(np.roll(blank, 12), np.roll(blank, -12))
    dividers = np.maximum(_measure_edges(lines), gaps)
    places = [round(position * len(dividers)) for position in GRID_POSITIONS]
    half, *thirds = (dividers[place - 2 : place + 2].max() for place in places)
    return bool(max(half, min(thirds)) >= MIN_GRID_FRACTION)


def _measure_edges(lines: Lines) -> NDArray[np.float64]:
    """Return, for each line, the fraction of its pixels at which the image jumps more than it does nearby."""
    steps = np.abs(lines[:, 2:] - lines[:, :-2]).mean(axis=0)
    padded = np.pad(steps, ((5, 5), (0, 0)), mode="edge")
    nearby = np.maximum(padded[1:-9] + padded[:-10], padded[9:-1] + padded[10:]) / 2
    return np.asarray(np.pad((steps > 1.5 * nearby + 3).mean(axis=1), 1))


def _count_leading(flags: NDArray[np.bool_]) -> int:
    return len(flags) if flags.all() else int(flags.argmin())
