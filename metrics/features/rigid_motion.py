"""Measure how well a pan, zoom or rotation of an earlier frame explains each frame.

In a still image that is moved across the screen, nothing is left to explain. Any real scene leaves a residual, because
its objects move or because a moving camera sees them from a new angle.
"""

from dataclasses import dataclass
from typing import Any

import numpy as np
from numpy.typing import NDArray

from metrics.api import Frames
from metrics.features.base import Arrays, PreparingPass
from metrics.features.buffers import FrameRows
from metrics.features.frame_statistics import resize_gray
from metrics.runtime.opencv import cv2

RIGID_SERIES = ("rigid_shift", "rigid_residual")
"""The arrays of `RigidMotionPass`."""

STEP_SECONDS = 0.5
"""The time between the frames that are tracked."""

SPAN_STEPS = 4
"""A frame is compared with the frame this many steps earlier. Over a shorter time, slow scenes look like stills."""

MAX_PIXELS = 160 * 96
"""Larger frames are downscaled to this area, which removes most noise and compression artifacts."""

BAND_SIGMAS = (1.0, 4.0)
"""The Gaussians of the band-pass filter, in pixels. It removes interpolation errors and changes of brightness."""

PATCH_SIZE = (9, 9)
"""The worst patch gives the residual, so that one small moving object is enough to make a scene real."""

MARGIN = 4
"""The width of the border, in pixels, that is not compared."""

MAX_CORNERS = 60
MIN_CORNERS = 6
"""The largest and smallest number of tracked corners from which a transform is estimated."""

MIN_OVERLAP = 0.2
"""The fraction of the image that two frames must share to be compared."""

FLAT_ENERGY = 0.05
MAX_FLAT_AREA = 0.6
"""A patch with less than this fraction of the mean energy is flat. If more than this area is flat, a pan cannot be told
from an object that moves across a plain background."""

Gray = NDArray[np.uint8]

Transform = NDArray[np.float64]
"""A similarity transform [3, 3] from the pixel coordinates of one frame to those of another."""

UNEXPLAINED = (0.0, 1.0)
"""The row of a frame that cannot be aligned."""


@dataclass(frozen=True)
class RigidMotion:
    """Settings of the pass, which has no weights.

    Attributes:
        step: The number of frames between tracked frames.
    """

    step: int = 8

    @classmethod
    def at(cls, fps: float) -> RigidMotion:
        """Return the settings for a frame rate."""
        return cls(max(1, round(STEP_SECONDS * fps)))

    def identity(self, prompt: str) -> str:
        return f"rigid motion 1 {self.step}"

    def load(self) -> RigidMotion:
        return self

    def begin(self, prompt: str) -> RigidMotionPass:
        return RigidMotionPass(self.step)


class RigidMotionPass(PreparingPass):
    """The alignment of one video's frames with those `SPAN_STEPS` steps earlier.

    Arrays, each float64 [T]. Frames between two steps repeat the last value.
        rigid_shift: The mean displacement by the transform, in percent of the image diagonal.
        rigid_residual: The squared error after alignment in the worst patch, relative to the energy of the band-passed
            image. 0 is a perfect match, and 1 means no match.
    """

    def __init__(self, step: int) -> None:
        self._step = step
        self._num_frames = 0
        self._history: list[tuple[Gray, Transform]] = []  # recent images, each with its transform to the latest one
        self._rows = FrameRows(np.float64)

    def prepare(self, frames: Frames) -> None:
        first = -self._num_frames % self._step
        self._rows.append([self._measure(_downscale(frame)) for frame in frames[first :: self._step]])
        self._num_frames += len(frames)

    def take(self, prepared: None) -> None:
        """Do nothing: `prepare` does all the work."""

    def _measure(self, image: Gray) -> tuple[float, float]:
        """Compare an image with the oldest one in the history. The path of the steps in between is the first guess."""
        movement = estimate_transform(self._history[-1][0], image) if self._history else None
        history = [] if movement is None else [(earlier, movement @ path) for earlier, path in self._history]
        row = UNEXPLAINED
        if len(history) == SPAN_STEPS:
            earlier, path = history.pop(0)
            row = compare_aligned(earlier, image, path)
        self._history = [*history, (image, np.eye(3))]
        return row

    def arrays(self) -> Arrays:
        rows = self._rows.array((0, len(RIGID_SERIES))).repeat(self._step, axis=0)[: self._num_frames]
        return dict(zip(RIGID_SERIES, rows.T, strict=True))


def _downscale(frame: NDArray[np.uint8]) -> Gray:
    height, width = frame.shape[:2]
    scale = min(1.0, (MAX_PIXELS / (height * width)) ** 0.5)
    return resize_gray(frame, max(1, round(scale * width)), max(1, round(scale * height)))


def estimate_transform(source: Gray, target: Gray, mask: Gray | None = None, levels: int = 3) -> Transform | None:
    """Fit a transform to corners within `mask`, tracked over `levels` pyramid levels. Return None if too few agree."""
    corners = cv2.goodFeaturesToTrack(
        source, MAX_CORNERS, qualityLevel=0.003, minDistance=min(source.shape) / 12, mask=mask
    )
    if corners is None or len(corners) < MIN_CORNERS:
        return None
    tracked, _, _ = cv2.calcOpticalFlowPyrLK(source, target, corners, corners.copy(), winSize=(11, 11), maxLevel=levels)
    matrix, inliers = cv2.estimateAffinePartial2D(corners, tracked, ransacReprojThreshold=0.5, maxIters=100)
    if matrix is None or inliers.sum() < MIN_CORNERS:
        return None
    return np.vstack([matrix, [0.0, 0.0, 1.0]])


def compare_aligned(earlier: Gray, image: Gray, guess: Transform) -> tuple[float, float]:
    """Refine the transform from `earlier` to `image`, and return the values that `RigidMotionPass` describes."""
    correction = estimate_transform(_warp(earlier, guess), image, _find_overlap(image, guess), levels=1)
    if correction is None:
        return UNEXPLAINED
    transform = correction @ guess
    overlap = _find_overlap(image, transform)
    if overlap.mean() < MIN_OVERLAP:
        return UNEXPLAINED
    expected = _band_pass(_warp(earlier.astype(np.float32), transform), overlap)
    actual = _band_pass(image.astype(np.float32), overlap)
    errors = cv2.blur(np.square(expected - actual) / 2, PATCH_SIZE)
    mean_energy = 1 / np.count_nonzero(overlap)
    energies = cv2.blur(np.square(actual), PATCH_SIZE)
    if np.mean(energies[overlap > 0] < FLAT_ENERGY * mean_energy) > MAX_FLAT_AREA:
        return UNEXPLAINED
    residuals = errors / (energies + mean_energy)  # The mean keeps noise in flat patches from counting.
    return _measure_shift(transform, image), min(1.0, float(residuals.max()))


def _warp(image: NDArray[Any], transform: Transform) -> NDArray[Any]:
    warped = cv2.warpAffine(
        image, transform[:2], image.shape[::-1], flags=cv2.INTER_CUBIC, borderMode=cv2.BORDER_REPLICATE
    )
    return np.asarray(warped)


def _find_overlap(image: Gray, transform: Transform) -> Gray:
    """Return a mask that is 1 where both frames show the scene."""
    inner = np.zeros_like(image)
    inner[MARGIN:-MARGIN, MARGIN:-MARGIN] = 1
    moved = cv2.warpAffine(inner, transform[:2], image.shape[::-1], flags=cv2.INTER_NEAREST)
    return inner & np.asarray(moved, np.uint8)


def _band_pass(image: NDArray[np.float32], mask: Gray) -> NDArray[np.float32]:
    """Filter the pixels within a mask, ignoring all others, and scale the result to unit norm."""
    weights = mask.astype(np.float32)

    def blur(sigma: float) -> NDArray[np.float32]:
        total_weights = np.maximum(cv2.GaussianBlur(weights, (0, 0), sigma), 1e-6)
        return np.asarray(cv2.GaussianBlur(image * weights, (0, 0), sigma) / total_weights, np.float32)

    fine, coarse = map(blur, BAND_SIGMAS)
    band: NDArray[np.float32] = (fine - coarse) * weights
    band /= max(float(np.linalg.norm(band)), 1e-6)
    return band


def _measure_shift(transform: Transform, image: Gray) -> float:
    """Return the mean displacement of the image's four corners, in percent of its diagonal."""
    height, width = image.shape
    corners = np.array([[0, width, 0, width], [0, 0, height, height], [1, 1, 1, 1]])
    displacements = np.linalg.norm(transform @ corners - corners, axis=0)
    return float(100 * displacements.mean() / np.hypot(height, width))
