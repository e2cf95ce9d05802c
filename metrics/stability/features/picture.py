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
from metrics.stability.features.sampling import (
    OPENING_SAMPLES,
    SAMPLE_SIZE,
    SAMPLES_PER_SECOND,
    FrameSampler,
    Image,
    resize_square,
)

Lines = NDArray[np.int16]
"""Gray levels [samples, lines, pixels]. The lines are rows or columns, counted from one border of the frame."""

PICTURE_NOTES = ("bars", "fixed_region", "grid")
"""The identifiers in `metrics.stability.notes` that a picture can have."""

MIN_BAR_LINES = 4
"""The thinnest bar that is removed."""

BAR_TOLERANCE = 6
"""Gray levels by which compression may change a bar."""

MAX_STRAY_FRACTION = 0.02
"""A line belongs to a bar if less than this fraction of its pixels ever leave the bar's gray level."""

BAR_EDGE_LINES = 3
"""The picture must begin within this many lines after a bar."""

BLACK_BAR_LEVEL, WHITE_BAR_LEVEL = 20, 235
"""The gray levels up to which a bar is black, and from which it is white."""

MIN_FIXED_FRACTION = 0.08
"""The thinnest still image that is removed, as a fraction of the frame."""

MAX_FIXED_CHANGE = 2.0
"""Mean range of gray levels over time in a line that never changes. Compression causes this much."""

MAX_HALVES_DIFFERENCE = 0.25
"""Variance of the difference between two copies of an image, relative to that between unrelated images."""

MIN_PICTURE_FRACTION = 0.2
"""Bands are removed only if this fraction of the lines remains."""

MIN_EDGE_FRACTION = 0.5
"""Fraction of a line along which an edge must run to count as straight."""

EDGE_RATIO, EDGE_MARGIN = 1.5, 3
"""At an edge, the image jumps by this many times its nearby steps, plus this many gray levels."""

MIN_GRID_FRACTION = 0.6
"""Fraction of a line along which an edge or a gap must run to divide a grid of videos."""

BLACK_GAP_LEVEL, WHITE_GAP_LEVEL = 10, 245
"""The gray levels up to which, and from which, a pixel can be part of a gap between the videos of a grid."""

GAP_REACH = 12
"""A gap is narrow: the lines at this distance on both sides of it are not blank."""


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
        """Return the cropped images. Hold the first ones back until there are `min_samples` to find the picture."""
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

    gray = np.array([cv2.cvtColor(image, cv2.COLOR_RGB2GRAY) for image in images], np.int16)  # [samples, H, W]
    rows, row_notes = _trim_borders(gray)
    columns, column_notes = _trim_borders(gray[:, rows].swapaxes(1, 2))
    if column_notes:  # A still image beside the video may have hidden the video's own bars.
        rows, row_notes = _trim_borders(gray[:, :, columns])
    inside = _skip_first_second(gray[:, rows, columns])
    notes = {*row_notes, *column_notes}
    if _has_divider(inside) or _has_divider(inside.swapaxes(1, 2)):
        notes.add("grid")
    return Picture(rows, columns, tuple(sorted(notes)))


def _trim_borders(lines: Lines) -> tuple[slice, set[str]]:
    """Return the lines without the bands at both ends, and the kinds of band that were removed."""
    num_lines = lines.shape[1]
    start, stop = 0, num_lines
    notes = set()
    for note, measure_band in (("bars", _measure_bar), ("fixed_region", _measure_fixed_band)):
        remaining = lines[:, start:stop]
        leading = measure_band(remaining)
        trailing = measure_band(remaining[:, ::-1])
        leaves_a_picture = stop - start - leading - trailing >= MIN_PICTURE_FRACTION * num_lines
        if (leading or trailing) and leaves_a_picture:
            start += leading
            stop -= trailing
            notes.add(note)
    return slice(start, stop), notes


def _skip_first_second(lines: Lines) -> Lines:
    """Leave out the samples that may be garbled or fade in, unless the video is very short."""
    later = lines[SAMPLES_PER_SECOND:]
    return later if len(later) >= 2 * SAMPLES_PER_SECOND else lines


def _measure_bar(lines: Lines) -> int:
    """Return the number of lines in a bar of one gray level, including its blurred edge, or 0 if there is no bar."""
    lines = _skip_first_second(lines)
    level = int(np.median(lines[:, 0]))
    ever_differs = (np.abs(lines - level) > BAR_TOLERANCE).any(axis=0)  # [lines, pixels]
    stray_fractions = ever_differs.mean(axis=1)
    is_bar_line = stray_fractions < MAX_STRAY_FRACTION
    length = _count_leading(is_bar_line)
    if not MIN_BAR_LINES <= length < len(is_bar_line) - BAR_EDGE_LINES:
        return 0

    has_straight_edge = stray_fractions[length : length + BAR_EDGE_LINES].max() >= MIN_EDGE_FRACTION
    # A clear sky is flat too. Unlike a sky, a gray or colored bar has a counterpart at the opposite border.
    is_black_or_white = level <= BLACK_BAR_LEVEL or level >= WHITE_BAR_LEVEL
    has_counterpart = _count_leading(is_bar_line[::-1]) >= length - 1
    if has_straight_edge and (is_black_or_white or has_counterpart):
        return length + 1
    return 0


def _measure_fixed_band(lines: Lines) -> int:
    """Return the number of lines in a band that never changes, including its blurred edge, or 0 if there is none."""
    settled = _skip_first_second(lines)
    pixel_change = np.ptp(settled, axis=0)  # [lines, pixels], the range of gray levels over time
    line_change = pixel_change.mean(axis=1)
    num_lines = len(line_change)
    length = _count_leading(line_change <= MAX_FIXED_CHANGE)
    if _starts_with_input_image(lines[0], line_change, length):
        return num_lines // 2 + 1
    if not MIN_FIXED_FRACTION * num_lines <= length <= (1 - MIN_PICTURE_FRACTION) * num_lines:
        return 0

    # Compression spreads the change of the video a few lines into the band, so the edge is searched for nearby.
    first_candidate = length - 2
    edge_fractions = _measure_edges(settled)[first_candidate : length + 4]
    edge = first_candidate + int(edge_fractions.argmax())
    picture_start = edge + 2
    is_moving = pixel_change[picture_start : picture_start + 4] > 2 * MAX_FIXED_CHANGE

    has_straight_edge = edge_fractions.max() >= MIN_EDGE_FRACTION
    moves_beyond_edge = is_moving.mean() >= MIN_EDGE_FRACTION
    return picture_start if has_straight_edge and moves_beyond_edge else 0


def _starts_with_input_image(first_sample: NDArray[np.int16], line_change: NDArray[np.float64], num_fixed: int) -> bool:
    """Return whether the first half of the lines is a still input image, and the second half is its video.

    Args:
        first_sample: Gray levels [lines, pixels].
        line_change: The mean range of gray levels over time in each line.
        num_fixed: The number of leading lines that never change.
    """
    # The lines around the middle are left out, because compression mixes the halves there.
    half = len(line_change) // 2
    image_stop, video_start = half - 4, half + 2
    if num_fixed < image_stop or not _has_equal_halves(first_sample):
        return False
    image_change = line_change[:image_stop].mean()
    video_change = line_change[video_start:].mean()
    return bool(video_change > 2 * image_change + 0.5)


def _has_equal_halves(image: NDArray[np.int16]) -> bool:
    """Return whether the first and the last half of the lines show the same image, as an input and its video do."""
    half = len(image) // 2
    first = image[:half] - image[:half].mean(axis=0)
    second = image[-half:] - image[-half:].mean(axis=0)
    variance_if_unrelated = np.var(first) + np.var(second)
    return bool(np.var(first - second) < MAX_HALVES_DIFFERENCE * variance_if_unrelated)


def _has_divider(lines: Lines) -> bool:
    """Return whether straight edges or blank gaps divide the lines into halves or thirds."""
    divider_fractions = np.maximum(_measure_edges(lines), _measure_gaps(lines))  # [lines]

    def is_divided_at(position: float) -> bool:
        line = round(position * len(divider_fractions))
        return bool(divider_fractions[line - 2 : line + 2].max() >= MIN_GRID_FRACTION)

    return is_divided_at(1 / 2) or (is_divided_at(1 / 3) and is_divided_at(2 / 3))


def _measure_gaps(lines: Lines) -> NDArray[np.float64]:
    """Return, for each line, how much more of it is black or white than of the lines at some distance on both sides."""
    mean_image = lines.mean(axis=0)
    white_fractions = (mean_image >= WHITE_GAP_LEVEL).mean(axis=1)
    black_fractions = (mean_image <= BLACK_GAP_LEVEL).mean(axis=1)
    blank_fractions = np.maximum(white_fractions, black_fractions)
    blank_nearby = np.maximum(np.roll(blank_fractions, GAP_REACH), np.roll(blank_fractions, -GAP_REACH))
    return np.asarray(blank_fractions - blank_nearby)


def _measure_edges(lines: Lines) -> NDArray[np.float64]:
    """Return, for each line, the fraction of its pixels at which the image jumps more than it does nearby."""
    # A line's step is the difference between its two neighbors, so the outermost lines have none.
    steps = np.abs(lines[:, 2:] - lines[:, :-2]).mean(axis=0)  # [lines - 2, pixels]

    def shift_steps(offset: int) -> NDArray[np.float64]:
        return np.asarray(steps.take(np.arange(len(steps)) + offset, axis=0, mode="clip"))

    # An edge is blurred over a few lines, so it is compared with the steps 4 and 5 lines away.
    steps_before = (shift_steps(-4) + shift_steps(-5)) / 2
    steps_after = (shift_steps(4) + shift_steps(5)) / 2
    is_edge = steps > EDGE_RATIO * np.maximum(steps_before, steps_after) + EDGE_MARGIN
    return np.asarray(np.pad(is_edge.mean(axis=1), 1))


def _count_leading(flags: NDArray[np.bool_]) -> int:
    """Return the number of true flags before the first false one."""
    return len(flags) if flags.all() else int(flags.argmin())
