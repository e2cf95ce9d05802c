"""Follows the colour of a scene over time, without what the camera and moving objects do to the picture.

Example: the camera pans over stripes while the light grows by half a grey level a frame.
    >>> columns = 100 + 60 * np.sin((np.arange(16) + 0.3 * np.arange(40)[:, None]) / 3)
    >>> frames = np.broadcast_to((columns + 0.5 * np.arange(40)[:, None])[:, None, :, None], (40, 16, 16, 3))
    >>> course = 255 * colour_course(frames.round().astype(np.uint8))
    >>> (course[-1] - course[0]).round().tolist()
    [20.0, 20.0, 20.0]
"""

from __future__ import annotations

import numpy as np
from numpy.typing import NDArray

ROUNDING_VARIANCE = np.float32(1 / 6)
"""Variance of the difference of two grey levels that were rounded."""

REWEIGHTING_ROUNDS = 4
"""How often places are weighted anew."""

FRAMES_PER_BLOCK = 256
"""Frames whose errors are summed at once, so that the memory does not grow with the video."""

FloatArray = NDArray[np.float32]


def color_trajectory(thumbnails: NDArray[np.uint8]) -> NDArray[np.float64]:
    """Returns the mean colour of the first frame, and what it becomes by changes that all places share, [T, 3], 0..1.

    From one frame to the next, a shift and a zoom explain what the camera does (least squares on the gradients). Of the
    rest, a place counts the less, the more it usually changes, and the less again where it changes more than that.
    """
    noise = np.ones(thumbnails.shape[1:], np.float32).reshape(-1, 3)
    starts = range(0, len(thumbnails) - 1, FRAMES_PER_BLOCK)
    steps: list[FloatArray] = []
    for _ in range(REWEIGHTING_ROUNDS if starts else 0):
        found = [_estimate_color_steps(thumbnails[at : at + FRAMES_PER_BLOCK + 1], noise) for at in starts]
        steps = [step for block, _ in found for step in block]
        noise = np.sum([squares for _, squares in found], axis=0) / (len(thumbnails) - 1) + ROUNDING_VARIANCE
    course: NDArray[np.float64] = np.cumsum([thumbnails[0].mean(axis=(0, 1)), *steps], axis=0) / 255
    return course


def _estimate_color_steps(thumbnails: NDArray[np.uint8], noise: FloatArray) -> tuple[FloatArray, FloatArray]:
    """Returns the change of colour from frame to frame [T - 1, 3], and the summed squared errors of places [P, 3]."""
    frames = thumbnails.astype(np.float32)
    change = np.diff(frames, axis=0)
    down, right = (np.asarray(side, np.float32) for side in np.gradient((frames[1:] + frames[:-1]) / 2, axis=(1, 2)))
    y, x = (np.linspace(-1, 1, side, dtype=np.float32) for side in change.shape[1:3])
    zoom = y[:, None, None] * down + x[:, None] * right
    motion = np.stack([down, right, zoom], axis=-1).reshape(len(change), -1, 3, 3)
    change = change.reshape(len(change), -1, 3)
    _, errors = _fit_offset_and_motion(change, motion, np.reciprocal(noise)[None])
    steps, errors = _fit_offset_and_motion(change, motion, np.reciprocal(noise + errors**2))
    return steps, (errors**2).sum(axis=0)


def _fit_offset_and_motion(
    change: FloatArray, motion: FloatArray, weights: FloatArray
) -> tuple[FloatArray, FloatArray]:
    """Returns the offsets [T, 3] and errors [T, P, 3] of a weighted least-squares fit: offset + motion · speed.

    `motion` is what each kind of motion does to a place, [T, P, 3, K].
    """
    # NumPy is slow at broadcasting and summing along axes of length 3. `stack` and `einsum` give the same bits faster.
    shares: FloatArray = weights / np.einsum("tpc->tc", weights)[:, None]
    level = np.einsum("tpc->tc", shares * change)
    slopes = np.einsum("tpck->tck", np.stack([shares] * motion.shape[-1], axis=-1) * motion)
    change, motion = change - level[:, None], motion - slopes[:, None]
    flat = motion.reshape(len(motion), -1, motion.shape[-1])
    weighted = (np.stack([weights] * motion.shape[-1], axis=-1) * motion).reshape(flat.shape).transpose(0, 2, 1)
    flatness = 1e-3 * np.eye(flat.shape[-1], dtype=np.float32)  # a picture without gradients shows no motion
    speed = np.linalg.solve(weighted @ flat + flatness, weighted @ change.reshape(len(change), -1, 1))
    return level - (slopes @ speed)[..., 0], change - (flat @ speed).reshape(change.shape)
