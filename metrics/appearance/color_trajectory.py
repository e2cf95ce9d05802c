"""Estimation of a scene's color over time, compensated for camera and object motion.

Example: the camera pans over stripes while the brightness rises by half a gray level per frame.
    >>> columns = 100 + 60 * np.sin((np.arange(16) + 0.3 * np.arange(40)[:, None]) / 3)
    >>> frames = np.broadcast_to((columns + 0.5 * np.arange(40)[:, None])[:, None, :, None], (40, 16, 16, 3))
    >>> trajectory = 255 * color_trajectory(frames.round().astype(np.uint8))
    >>> (trajectory[-1] - trajectory[0]).round().tolist()
    [20.0, 20.0, 20.0]
"""

import numpy as np
from numpy.typing import NDArray

ROUNDING_VARIANCE = np.float32(1 / 6)
"""Variance of the difference between two gray levels that is caused by rounding them to integers."""

REWEIGHTING_ROUNDS = 4
"""Number of times that the pixel weights are estimated."""

FRAMES_PER_BLOCK = 256
"""Number of frames fitted at a time, which bounds memory use for long videos."""

FloatArray = NDArray[np.float32]


def color_trajectory(thumbnails: NDArray[np.uint8]) -> NDArray[np.float64]:
    """Return the first frame's mean color plus the cumulative global color change, as RGB [T, 3] scaled to [0, 1].

    Between consecutive frames, camera motion is modeled as a translation and a zoom, fitted by least squares on the
    image gradients. The remaining change is averaged over pixels with robust weights. A pixel gets less weight if it
    varies a lot throughout the video, and less again in a frame where its residual is unusually large.
    """
    noise = np.ones(thumbnails.shape[1:], np.float32).reshape(-1, 3)
    starts = range(0, len(thumbnails) - 1, FRAMES_PER_BLOCK)
    steps: list[FloatArray] = []
    for _ in range(REWEIGHTING_ROUNDS if starts else 0):
        fits = [_estimate_color_steps(thumbnails[start : start + FRAMES_PER_BLOCK + 1], noise) for start in starts]
        steps = [step for block, _ in fits for step in block]
        noise = np.sum([squares for _, squares in fits], axis=0) / (len(thumbnails) - 1) + ROUNDING_VARIANCE
    trajectory: NDArray[np.float64] = np.cumsum([thumbnails[0].mean(axis=(0, 1)), *steps], axis=0) / 255
    return trajectory


def _estimate_color_steps(thumbnails: NDArray[np.uint8], noise: FloatArray) -> tuple[FloatArray, FloatArray]:
    """Return the color change per frame pair [T - 1, 3], and each pixel's sum of squared residuals [P, 3]."""
    frames = thumbnails.astype(np.float32)
    change = np.diff(frames, axis=0)
    gradient_y, gradient_x = (
        np.asarray(side, np.float32) for side in np.gradient((frames[1:] + frames[:-1]) / 2, axis=(1, 2))
    )
    y, x = (np.linspace(-1, 1, side, dtype=np.float32) for side in change.shape[1:3])
    zoom = y[:, None, None] * gradient_y + x[:, None] * gradient_x
    motion = np.stack([gradient_y, gradient_x, zoom], axis=-1).reshape(len(change), -1, 3, 3)
    change = change.reshape(len(change), -1, 3)
    _, errors = _fit_offset_and_motion(change, motion, np.reciprocal(noise)[None])
    steps, errors = _fit_offset_and_motion(change, motion, np.reciprocal(noise + errors**2))
    return steps, (errors**2).sum(axis=0)


def _fit_offset_and_motion(
    change: FloatArray, motion: FloatArray, weights: FloatArray
) -> tuple[FloatArray, FloatArray]:
    """Fit change = offset + motion @ speed by weighted least squares. Return offsets [T, 3] and residuals [T, P, 3].

    `motion` has shape [T, P, 3, K]. It is the change of each pixel per unit of each of the K motion components.
    """
    # NumPy is slow at broadcasting and summing along axes of length 3. `stack` and `einsum` give the same bits faster.
    normalized: FloatArray = weights / np.einsum("tpc->tc", weights)[:, None]
    mean_change = np.einsum("tpc->tc", normalized * change)
    mean_motion = np.einsum("tpck->tck", np.stack([normalized] * motion.shape[-1], axis=-1) * motion)
    change, motion = change - mean_change[:, None], motion - mean_motion[:, None]
    flat = motion.reshape(len(motion), -1, motion.shape[-1])
    weighted = (np.stack([weights] * motion.shape[-1], axis=-1) * motion).reshape(flat.shape).transpose(0, 2, 1)
    ridge = 1e-3 * np.eye(flat.shape[-1], dtype=np.float32)  # keeps the system solvable for uniform frames
    speed = np.linalg.solve(weighted @ flat + ridge, weighted @ change.reshape(len(change), -1, 1))
    return mean_change - (mean_motion @ speed)[..., 0], change - (flat @ speed).reshape(change.shape)
