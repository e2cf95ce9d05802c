"""Recognize that a video looks different only because a pan, tilt or zoom has brought other content into view.

A sample is one of the frames that are measured, two per second. A step is the motion of the content from one sample to
the next: a shift to the right, a shift down and a zoom. If no such motion explains the difference between two samples,
as when a scene melts or deforms, the step is zero.

Shifts and positions are fractions of the frame's width or height. This unit is called a frame side. Position 0 is the
center of the frame, and its borders are at -0.5 and 0.5. A zoom of 0.1 enlarges the content by 10 %.

Example: the camera pans right by one pixel of 28 per sample, so the content moves left by 1 / 28.
    >>> import cv2
    >>> scene = cv2.GaussianBlur(np.random.default_rng(0).uniform(0, 100, (28, 40)).astype(np.float32), (0, 0), 1)
    >>> views = np.array([scene[:, left : left + 28] for left in range(3)])
    >>> estimate_camera_steps(views)[:, 0].round(3).tolist()
    [0.0, -0.036, -0.036]
"""

import numpy as np
from numpy.typing import NDArray

from metrics.features.base import Arrays
from metrics.runtime.opencv import cv2
from metrics.stability.features.image_statistics import TILES_PER_SIDE
from metrics.stability.features.sampling import Curve

Thumbnail = NDArray[np.float32]
"""The lightness of one sample [28, 28]."""

BLUR_SIGMA = 1.0
"""Blur of the thumbnails before they are compared, in thumbnail pixels."""

BORDER = 2
"""Thumbnail pixels that are left out on each side, because the blur and the gradients are wrong there."""

MAX_SHIFT = 6
"""The largest step that is searched for, in thumbnail pixels. This is a pan by about 40 % of the frame per second."""

MIN_EXPLAINED_FRACTION = 0.85
"""The fraction of the squared difference between two samples that a camera move must explain."""

NEW_VIEW_TRAVEL = 0.3
"""The view is completely new if the camera's net motion (right, down, zoom) since the first sample has this norm."""

DRIFT_LIMITS = (3.0, 6.0)
"""The range of color drift, in CIELAB units, over which the result of `measure_new_view` fades to 0.

Content that stays in view should keep its color. A drift below 3 is normal, and a drift above 6 indicates damage.
"""

MAX_DETAIL_STEP = 0.7
"""A larger change of log sharpness or log grain between two samples is damage, and not new content."""


def measure_new_view(statistics: Arrays) -> Curve:
    """Return, for each sample, how far the camera has moved to new content, from 0 (same view) to 1 (new view).

    The value falls back to 0 if the video shows damage that a camera move cannot explain.

    Args:
        statistics: The arrays of `ImageStatistics`.
    """
    steps = estimate_camera_steps(statistics["thumbnail"])  # [samples, 3]
    travel = np.linalg.norm(np.cumsum(steps, axis=0), axis=1)  # [samples], the distance from the first view
    if not travel.any():
        return np.zeros(len(steps))
    novelty = np.minimum(travel / NEW_VIEW_TRAVEL, 1)

    # `trust` is 1 without damage. It falls to 0 as the colors drift, and is 0 after a jump in blur or noise.
    color_drift = _measure_color_drift(statistics["colors"], steps)
    trust = np.interp(color_drift, DRIFT_LIMITS, [1, 0])
    first_damaged = _find_detail_jump(statistics)
    trust[first_damaged:] = 0
    return np.asarray(novelty * trust)


def _measure_color_drift(colors: NDArray[np.float16], steps: NDArray[np.float64]) -> Curve:
    """Return how far the colors have drifted since the first sample, judged only by content that stayed in view."""
    tiles = colors.astype(np.float32).reshape(-1, TILES_PER_SIDE, TILES_PER_SIDE, 3)
    color_steps = np.zeros((len(steps), 4))  # the change of L, a, b and chroma since the previous sample
    for sample in range(1, len(steps)):
        # Compare the mean color of the content that both samples show. Content that is at position p midway through the
        # step is at p - step / 2 in the earlier sample, and at p + step / 2 in the later one. Both samples are thus
        # read at shifted positions, so the interpolation blurs them equally.
        half_step = steps[sample] / 2
        before = _measure_shared_colors(tiles[sample - 1], offset=-half_step)
        after = _measure_shared_colors(tiles[sample], offset=half_step)
        color_steps[sample] = after - before
    return np.asarray(np.linalg.norm(np.cumsum(color_steps, axis=0), axis=1))


def _find_detail_jump(statistics: Arrays) -> int:
    """Return the first sample at which the blur or the noise changes abruptly, or else the number of samples."""
    sharpness_changes = np.abs(np.diff(statistics["sharpness"]))  # Entry i is the change from sample i to sample i + 1.
    grain_changes = np.abs(np.diff(statistics["grain"]))
    jumps = np.flatnonzero(np.maximum(sharpness_changes, grain_changes) > MAX_DETAIL_STEP)
    return int(jumps[0]) + 1 if len(jumps) else len(statistics["grain"])


def _measure_shared_colors(tiles: NDArray[np.float32], offset: NDArray[np.float64]) -> NDArray[np.float64]:
    """Return one sample's mean L, a, b and chroma, over the content that is visible before and after a step.

    Args:
        tiles: The sample's colors in CIELAB, as [rows, columns, 3].
        offset: The motion (right, down, zoom) by which the positions are shifted before the colors are read.
    """
    right, down, zoom = offset
    x, y = np.meshgrid(_list_shared_positions(right, zoom), _list_shared_positions(down, zoom))
    shared = cv2.remap(tiles, x, y, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REPLICATE)  # [rows, columns, 3]
    chroma = np.hypot(shared[..., 1], shared[..., 2])
    return np.append(shared.mean(axis=(0, 1), dtype=np.float64), chroma.mean())


def _list_shared_positions(shift: float, zoom: float) -> NDArray[np.float32]:
    """Return the positions along one axis at which a sample's colors are read, as fractional tile indices.

    The positions are evenly spaced, and then moved by `shift` and `zoom`. A margin keeps them inside the frame.
    """
    # All positions are in frame sides, until the last line converts them.
    border_position = 0.5
    half_tile = 0.5 / TILES_PER_SIDE
    last_tile_position = border_position - half_tile  # Colors can be interpolated only up to this tile's center.
    shift_margin = abs(shift)
    zoom_margin = abs(zoom) * border_position  # A zoom moves a point by `zoom` times its position.
    max_position = last_tile_position - shift_margin - zoom_margin

    positions = np.linspace(-max_position, max_position, 2 * TILES_PER_SIDE)  # two for each tile
    moved_positions = positions * (1 + zoom) + shift
    return _to_indices(moved_positions, TILES_PER_SIDE).astype(np.float32)


def _to_frame_sides(indices: NDArray[np.int_], size: int) -> NDArray[np.float64]:
    """Convert pixel indices to positions in frame sides. In an image 2 pixels wide, 0 and 1 become -0.25 and 0.25."""
    return (indices + 0.5) / size - 0.5


def _to_indices(positions: NDArray[np.float64], size: int) -> NDArray[np.float64]:
    """Return the fractional indices of positions. This is the inverse of `_to_frame_sides`."""
    return (positions + 0.5) * size - 0.5


def estimate_camera_steps(thumbnails: NDArray[np.float32]) -> NDArray[np.float64]:
    """Return the step from the previous sample to each sample, as [samples, 3]: right, down and zoom."""
    blurred = [cv2.GaussianBlur(thumbnail, (0, 0), BLUR_SIGMA) for thumbnail in thumbnails]
    steps = np.zeros((len(blurred), 3))
    for index in range(1, len(blurred)):
        steps[index] = _estimate_step(blurred[index - 1], blurred[index])
    return steps


def _estimate_step(before: Thumbnail, after: Thumbnail) -> NDArray[np.float64]:
    """Return the motion between two views in frame sides, or zeros if no camera move explains their difference."""
    # First align the views by whole pixels, and keep the part that both show.
    side = len(before)
    right, down = _find_pixel_shift(before, after)
    rows = _list_remaining_pixels(down, side)
    columns = _list_remaining_pixels(right, side)
    overlap_before = before[np.ix_(rows, columns)]
    overlap_after = after[np.ix_(rows + down, columns + right)]

    # The remaining motion is small, so the difference of the images is about their gradient times the motion.
    # Solve that linear equation by least squares (Lucas and Kanade, 1981).
    x, y = np.meshgrid(_to_frame_sides(columns, side), _to_frame_sides(rows, side))
    gradient_y, gradient_x = np.gradient((overlap_before + overlap_after) / 2, 1 / side)
    gradient_zoom = gradient_x * x + gradient_y * y  # A zoom moves each pixel in proportion to its position.
    gradients = np.stack([gradient_x, gradient_y, gradient_zoom], axis=-1).reshape(-1, 3)  # [pixels, 3]
    difference = (overlap_before - overlap_after).ravel()  # [pixels]
    fine_motion = np.linalg.lstsq(gradients, difference)[0]

    error_with_move = np.sum((difference - gradients @ fine_motion) ** 2)
    error_without_move = np.sum((overlap_before - after[np.ix_(rows, columns)]) ** 2)
    max_error = (1 - MIN_EXPLAINED_FRACTION) * error_without_move
    if error_with_move >= max_error:
        return np.zeros(3)
    coarse_motion = np.array([right, down, 0]) / side
    return np.asarray(fine_motion + coarse_motion)


def _list_remaining_pixels(shift: int, side: int) -> NDArray[np.int_]:
    """Return the rows or columns that are at least `BORDER` pixels from the edge, both before and after a shift.

    Example: of the inner pixels 2 to 7, the last two would be shifted into the border.
        >>> _list_remaining_pixels(shift=2, side=10).tolist()
        [2, 3, 4, 5]
    """
    start, stop = BORDER, side - BORDER
    if shift > 0:
        return np.arange(start, stop - shift)
    return np.arange(start + abs(shift), stop)


def _find_pixel_shift(before: Thumbnail, after: Thumbnail) -> tuple[int, int]:
    """Return the whole pixels by which the center of a view has moved to the right and down."""
    center = before[MAX_SHIFT:-MAX_SHIFT, MAX_SHIFT:-MAX_SHIFT]
    errors = cv2.matchTemplate(after, center, cv2.TM_SQDIFF)
    row, column = np.unravel_index(errors.argmin(), errors.shape)  # Without a shift, both are `MAX_SHIFT`.
    return int(column) - MAX_SHIFT, int(row) - MAX_SHIFT
