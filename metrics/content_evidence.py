"""Tell blank frames, noise and unrelated frames from ordinary content. `metrics.content` turns this into a verdict.

All limits are in gray levels or pixels of a thumbnail, so they do not depend on the video's resolution.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import IntEnum
from functools import cached_property
from itertools import combinations, pairwise

import numpy as np
from numpy.typing import NDArray

from metrics.runtime.opencv import cv2

Pixels = NDArray[np.uint8]
Image = NDArray[np.float32]

SIZE = 64
"""The side of the images on which everything is measured."""

MARGIN = 4
"""Thumbnail pixels that are dropped on each side, because video decoders leave artifacts at the border."""

THUMBNAIL_SIDE = SIZE + 2 * MARGIN

MAX_BLANK_RANGE = 8
"""A frame is blank if no color channel of its thumbnail varies by more gray levels than this."""

MAX_BLANK_PIXEL_RANGE = 48
"""The same limit for single pixels. Stars are too small to show in a thumbnail."""

MAX_LAYOUT_FRACTION = 0.12
"""A frame has no large shapes if an 8 x 8 grid explains less of its variance."""

MAX_COARSE_LAYOUT_FRACTION = 0.45
MAX_CHANNEL_CORRELATION = 0.4
"""Coarser noise is recognized by its independent color channels, which natural images do not have."""

MIN_NOISE_KURTOSIS = 2.3
MAX_NOISE_KURTOSIS = 4.5
"""Gaussian noise has a kurtosis of 3. The edges of objects give a much higher one, and smooth waves a lower one."""

MAX_ROUNDING_DETAIL = 0.2
"""Rounding to gray levels gives a clean gradient details up to this standard deviation."""

MAX_PARTICLE_LAYOUT_FRACTION = 0.2
MAX_NOISE_SKEWNESS = 0.5
MAX_COLOR_NOISE_SKEWNESS = 1.5
"""The pixels of noise are symmetric around their mean, unless they are clipped. Stars and raindrops are outliers on
one side of a plain background."""

MAX_FAINT_DETAIL = 10.0
MIN_SHADING_RATIO = 6.5
"""A frame is only a gradient with faint noise if no detail is stronger than this many gray levels, and if its contrast
is this many times the contrast of its details. Fog lowers both contrasts alike."""

MIDTONES = (50, 165)
MAX_DULL_CHANNEL_RANGE = 70
"""A failed generation stays near the average image. Fog is brighter, night is darker, and sky or water is bluer."""

MAX_SHIFT = 10
"""The largest motion between two frames that is searched for, in thumbnail pixels."""

MAX_PAN_ACCELERATION = 2.0
"""Faster motion is a camera pan if it changes by at most this many pixels from one pair of frames to the next."""

MIN_TEXTURE_MATCH = 0.5
"""Details that match this well after half a second may belong to a real surface, such as gravel."""

MIN_STATIC_MATCH = 0.95
"""Faint details that match this well belong to a scene. Those of a failed generation keep changing."""

MIN_FROZEN_MATCH = 0.995
"""A camera or a model never repeats a surface this exactly, so such a texture is frozen noise."""

UNRELATED_LIMITS = ((0.75, 0.3), (0.25, 0.5))
"""The shapes of two frames differ if the correlations of their pixels and of their details are below one of these
pairs. Motion lowers only the first correlation, and grain only the second. Blurry frames need the second pair of
limits, because their few details often match by chance."""

MAX_COLOR_LAYOUT_CORRELATION = 0.5
"""Frames that flicker but keep their subject have similar colors in the same places."""

MIN_CHANGE_RATIO = 0.4
MIN_CHANGE = 2.0
"""Frames share their background if the median pixel changes by less than this fraction of the change that chance
would give, or by fewer gray levels."""


class Evidence(IntEnum):
    """The strength of the evidence that some frames show a fault."""

    NONE = 0
    WEAK = 1
    """Ordinary content can look the same."""
    STRONG = 2


@dataclass(frozen=True)
class Thumbnail:
    """A frame at two reductions, each [THUMBNAIL_SIDE, THUMBNAIL_SIDE, 3].

    Attributes:
        averages: The mean of each cell.
        points: One pixel of each cell, which keeps the contrast of small particles.
    """

    averages: Pixels
    points: Pixels

    @classmethod
    def of(cls, frame: Pixels) -> Thumbnail:
        """Reduce a frame, at a cost that does not grow with its resolution."""
        frame = np.ascontiguousarray(frame)
        size = (THUMBNAIL_SIDE, THUMBNAIL_SIDE)
        sampled = cv2.resize(frame, (4 * THUMBNAIL_SIDE, 4 * THUMBNAIL_SIDE), interpolation=cv2.INTER_LINEAR)
        averages = cv2.resize(sampled, size, interpolation=cv2.INTER_AREA)
        points = cv2.resize(frame, size, interpolation=cv2.INTER_NEAREST)
        return cls(np.asarray(averages, np.uint8), np.asarray(points, np.uint8))


@dataclass(frozen=True)
class Picture:
    """A thumbnail without its margin and black bars. `colors` is [SIZE, SIZE, 3], and `points` may be smaller."""

    colors: Image
    points: Pixels

    @cached_property
    def gray(self) -> Image:
        """The brightness minus its mean."""
        return _to_centered_gray(self.colors)

    @cached_property
    def details(self) -> Image:
        """The brightness after a band-pass filter, which removes gradients and grain."""
        return np.asarray(cv2.GaussianBlur(self.gray, (0, 0), 0.8) - cv2.GaussianBlur(self.gray, (0, 0), 3.0))

    @cached_property
    def color_layout(self) -> Image:
        """The mean colors on an 8 x 8 grid, minus the mean color of the picture."""
        grid = self.colors.reshape(8, SIZE // 8, 8, SIZE // 8, 3).mean(axis=(1, 3))
        return np.asarray(grid - grid.mean(axis=(0, 1)), np.float32)

    @cached_property
    def layout_fraction(self) -> float:
        """The fraction of the variance that the 8 x 8 grid explains."""
        variance = self.gray.var()
        return float(self.color_layout.mean(axis=2).var() / variance) if variance else 1.0

    @cached_property
    def has_color_noise(self) -> bool:
        """True if the edges in the three color channels are independent."""
        edges = [np.diff(self.colors[..., channel]) for channel in range(3)]
        return all(abs(_correlate(*pair)) < MAX_CHANNEL_CORRELATION for pair in combinations(edges, 2))

    @cached_property
    def shows_particles(self) -> bool:
        """Whether the picture shows small things on a plain background, such as stars, rain or snow."""
        if self.layout_fraction >= MAX_PARTICLE_LAYOUT_FRACTION:
            return False
        skewness = _standardized_moment(_to_centered_gray(self.points.astype(np.float32)), 3)
        return abs(skewness) > (MAX_COLOR_NOISE_SKEWNESS if self.has_color_noise else MAX_NOISE_SKEWNESS)

    @property
    def has_average_color(self) -> bool:
        """Whether the mean color is a dull midtone."""
        color = self.colors.mean(axis=(0, 1))
        darkest, brightest = MIDTONES
        return bool(darkest <= color.mean() <= brightest and np.ptp(color) <= MAX_DULL_CHANNEL_RANGE)

    @property
    def is_blank(self) -> bool:
        """Whether the picture has one color."""
        if np.ptp(self.colors, axis=(0, 1)).max() > MAX_BLANK_RANGE:
            return False
        return bool(np.ptp(self.points, axis=(0, 1)).max() <= MAX_BLANK_PIXEL_RANGE or not self.shows_particles)

    @property
    def looks_like_noise(self) -> bool:
        """Whether the picture has no large shapes, and a bell-shaped histogram."""
        if self.layout_fraction >= MAX_COARSE_LAYOUT_FRACTION:
            return False
        if _standardized_moment(self.gray, 4) > MAX_NOISE_KURTOSIS or self.shows_particles:
            return False
        return self.has_color_noise or self.layout_fraction < MAX_LAYOUT_FRACTION

    @property
    def is_featureless(self) -> bool:
        """Whether the picture is a smooth gradient with faint noise, and without a single edge."""
        details = self.details[MARGIN:-MARGIN, MARGIN:-MARGIN]  # The filter turns a gradient into edges at the border.
        if np.abs(details).max() >= MAX_FAINT_DETAIL or self.gray.std() <= MIN_SHADING_RATIO * details.std():
            return False
        is_bell_shaped = MIN_NOISE_KURTOSIS < _standardized_moment(details, 4) < MAX_NOISE_KURTOSIS
        return bool(is_bell_shaped and details.std() > MAX_ROUNDING_DETAIL)


def crop_pictures(thumbnails: Sequence[Thumbnail]) -> list[Picture]:
    """Remove the margin, and the letterbox or pillarbox bars that all thumbnails share."""
    averages = np.stack([thumbnail.averages for thumbnail in thumbnails])
    top = _measure_bar(averages) + MARGIN
    left = _measure_bar(averages.swapaxes(1, 2)) + MARGIN
    inside = np.s_[top:-top, left:-left]
    return [
        Picture(cv2.resize(thumbnail.averages[inside], (SIZE, SIZE)).astype(np.float32), thumbnail.points[inside])
        for thumbnail in thumbnails
    ]


def _measure_bar(thumbnails: Pixels) -> int:
    """Return the number of black rows at both the top and the bottom, or 0 if they leave no picture between them."""
    is_lit = thumbnails.max(axis=(0, 2, 3)) > MAX_BLANK_RANGE
    rows = int(min(is_lit.argmax(), is_lit[::-1].argmax()))
    return rows if len(is_lit) - 2 * rows >= SIZE // 4 else 0


def is_blank_frame(frame: Pixels) -> bool:
    """Return whether a frame has one color. A few pixels of its center rule out almost every other frame."""
    height, width = frame.shape[:2]
    center = frame[height // 4 : -height // 4 : max(1, height // 16), width // 4 : -width // 4 : max(1, width // 16)]
    if np.ptp(center[..., 1]) > MAX_BLANK_PIXEL_RANGE:
        return False
    return crop_pictures([Thumbnail.of(frame)])[0].is_blank


def find_noise(pictures: Sequence[Picture]) -> Evidence:
    """Return the evidence that about half a second of video shows noise, alone or on a gradient."""
    first, last = pictures[0], pictures[-1]
    if np.mean([picture.looks_like_noise for picture in pictures]) > 0.5:
        if _is_moving_texture(pictures):
            return Evidence.NONE
        may_be_a_surface = MIN_TEXTURE_MATCH <= _match_details(first, last).max() < MIN_FROZEN_MATCH
        return Evidence.WEAK if may_be_a_surface and not last.has_color_noise else Evidence.STRONG
    if np.mean([picture.is_featureless for picture in pictures]) > 0.5:
        keeps_its_details = _match_details(first, last).max() >= MIN_STATIC_MATCH
        return Evidence.STRONG if last.has_average_color and not keeps_its_details else Evidence.WEAK
    return Evidence.NONE


def _is_moving_texture(pictures: Sequence[Picture]) -> bool:
    """Return whether the first frame reappears shifted in the next frame (fast motion) or the last one (slow)."""
    for later in (pictures[1], pictures[-1]):
        match = _match_details(pictures[0], later)
        if match.max() >= MIN_TEXTURE_MATCH and match.max() > match[MAX_SHIFT, MAX_SHIFT]:
            return True
    return bool(_find_fast_pan(pictures).mean() > 0.5)


def find_unrelated_pairs(pictures: Sequence[Picture]) -> NDArray[np.bool_]:
    """Return for each pair of consecutive pictures whether the second has nothing in common with the first."""
    is_unrelated = np.array([_are_unrelated(first, second) for first, second in pairwise(pictures)])
    if is_unrelated.any():
        is_unrelated &= ~_find_fast_pan(pictures)
    return is_unrelated


def _are_unrelated(first: Picture, second: Picture) -> bool:
    if _correlate(first.color_layout, second.color_layout) >= MAX_COLOR_LAYOUT_CORRELATION:
        return False
    if _share_background(first, second) or (first.shows_particles and second.shows_particles):
        return False
    correlation = _correlate(first.gray, second.gray)
    match = _match_details(first, second).max()
    return any(correlation < max_correlation and match < max_match for max_correlation, max_match in UNRELATED_LIMITS)


def _share_background(first: Picture, second: Picture) -> bool:
    """Return whether most pixels stay the same, as when a subject moves fast in a fixed shot."""
    displaced = np.roll(second.colors, (SIZE // 2, SIZE // 2), axis=(0, 1))
    change = np.median(np.abs(first.colors - second.colors).mean(axis=2))
    change_by_chance = np.median(np.abs(first.colors - displaced).mean(axis=2))
    return bool(change < max(MIN_CHANGE, MIN_CHANGE_RATIO * change_by_chance))


def _find_fast_pan(pictures: Sequence[Picture]) -> NDArray[np.bool_]:
    """Return for each pair of consecutive pictures whether it has the same large shift as a neighboring pair."""
    shifts = np.array([cv2.phaseCorrelate(first.details, second.details)[0] for first, second in pairwise(pictures)])
    is_fast = np.abs(shifts).max(axis=1) > MAX_SHIFT / 2
    is_steady = np.abs(np.diff(shifts, axis=0)).max(axis=1) <= MAX_PAN_ACCELERATION
    return np.asarray(is_fast & (np.append(is_steady, False) | np.insert(is_steady, 0, False)))


def _match_details(first: Picture, second: Picture) -> Image:
    """Return the correlation of the details of two pictures at every shift up to `MAX_SHIFT`."""
    center = second.details[MAX_SHIFT:-MAX_SHIFT, MAX_SHIFT:-MAX_SHIFT]
    return np.asarray(cv2.matchTemplate(first.details, center, cv2.TM_CCOEFF_NORMED), np.float32)


def _to_centered_gray(colors: Image) -> Image:
    gray = (colors[..., 0] + colors[..., 1] + colors[..., 2]) / 3
    return np.asarray(gray - gray.mean(), np.float32)


def _standardized_moment(values: Image, order: int) -> float:
    """Return the skewness (order 3) or the kurtosis (order 4), or 0 if all values are equal."""
    deviation = values.std()
    return float(np.mean(((values - values.mean()) / deviation) ** order)) if deviation else 0.0


def _correlate(first: Image, second: Image) -> float:
    """Return the correlation of two zero-mean images, or 0 if one of them is uniform."""
    norm = np.sqrt(np.mean(first**2) * np.mean(second**2))
    return float(np.mean(first * second) / norm) if norm else 0.0
