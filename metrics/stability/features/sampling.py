"""Select frames by time and normalize them, so that scores do not depend on the frame rate or the resolution.

A selected frame is called a sample. There are two samples per second. Below 2 fps, every frame is a sample.

Example:
    >>> sampler = FrameSampler(fps=8.0, size=4)
    >>> len(sampler.push(np.zeros((10, 16, 16, 3), np.uint8))), sampler.indices
    (3, [0, 4, 8])
"""

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray

from metrics.api import Frames
from metrics.per_frame import Columns
from metrics.runtime.opencv import cv2

SAMPLES_PER_SECOND = 2
SAMPLE_SIZE = 224

OPENING_SAMPLES = 5 * SAMPLES_PER_SECOND
"""The number of samples at the start of a video that are searched for borders and for a fade-in.

They cover 5 s, because the result for a frame must not depend on frames more than 5 s later.
"""

TARGET_LEVEL = 0.5
"""The root mean square level, from 0 to 1, to which `normalize_exposure` scales an image."""

MIN_LEVEL = 0.1
"""Darker images are not brightened further, because that would only amplify compression artifacts."""

INPUT_MEAN, INPUT_STD = 0.45, 0.225
"""The normalization that the networks expect: about the mean and the standard deviation of ImageNet's pixels."""

Image = NDArray[np.uint8]
"""One RGB frame [H, W, 3]."""

Curve = NDArray[np.float64]
"""One value per sample."""


class FrameSampler:
    """Select the frames nearest to a regular time grid from a stream, and resize them to a square.

    Args:
        fps: Frame rate of the video.
        size: Side of the returned images, in pixels. The aspect ratio is not preserved, so nothing is cropped.

    Attributes:
        indices: Frame index of every sample so far.
    """

    def __init__(self, fps: float, size: int) -> None:
        self.indices: list[int] = []
        self._frames_per_sample = max(1.0, fps / SAMPLES_PER_SECOND)
        self._size = size
        self._num_frames = 0
        self._last_frame: Image | None = None

    def push(self, frames: Frames) -> list[Image]:
        """Return the samples among the next frames."""
        start = self._num_frames
        self._num_frames += len(frames)
        samples = []
        while (index := self._find_next_index()) < self._num_frames:
            self.indices.append(index)
            samples.append(resize_square(frames[index - start], self._size))
        # If the video ends before its second sample, `finish` returns its last frame instead.
        may_need_last_frame = len(self.indices) == 1 and self._num_frames > 1
        self._last_frame = frames[-1].copy() if may_need_last_frame else None
        return samples

    def finish(self) -> list[Image]:
        """Return the last frame as a second sample, if a video of several frames has only one sample so far.

        The metrics need at least two samples to compare. For any other video, return [].
        """
        if self._last_frame is None:
            return []
        self.indices.append(self._num_frames - 1)
        return [resize_square(self._last_frame, self._size)]

    def _find_next_index(self) -> int:
        """Return the frame that is nearest to the time of the next sample. A tie goes to the later frame."""
        return int(len(self.indices) * self._frames_per_sample + 0.5)


def resize_square(frame: Image, size: int) -> Image:
    """Resize a frame to `size` x `size`. Area averaging removes the detail that depends on resolution and codec."""
    interpolation = cv2.INTER_AREA if min(frame.shape[:2]) >= size else cv2.INTER_LINEAR
    return np.asarray(cv2.resize(frame, (size, size), interpolation=interpolation), np.uint8)


def normalize_exposure(image: Image) -> NDArray[np.float32]:
    """Scale an image to a fixed root mean square level, and then to about zero mean and unit variance.

    The networks then judge texture and structure, and not darkness.
    """
    rms_level = cv2.norm(image) / np.sqrt(image.size) / 255  # from 0 to 1
    gain = TARGET_LEVEL / max(rms_level, MIN_LEVEL) / 255  # It also converts 8-bit values to the range from 0 to 1.
    # This is (gain * image - mean) / std, in two passes over the image.
    return np.asarray(image * np.float32(gain / INPUT_STD) - np.float32(INPUT_MEAN / INPUT_STD), np.float32)


def fill_missing_fps(stored_fps: float | None) -> float:
    """Return the frame rate that is stored with a score. If it is None or 0, assume one frame per sample: 2 fps."""
    return stored_fps or SAMPLES_PER_SECOND


def window_values(
    frames: NDArray[np.float64], values: NDArray[np.float64], start: int, stop: int
) -> NDArray[np.float64]:
    """Return the values of the samples in frames start <= i < stop, or one interpolated value if there is no sample.

    `values` has the shape [samples], or [videos, samples] for videos that were sampled at the same `frames`.
    """
    is_inside = (frames >= start) & (frames < stop)
    if is_inside.any():
        return values.compress(is_inside, axis=-1)
    middle = (start + stop - 1) / 2
    interpolated = [np.interp(middle, frames, curve) for curve in np.atleast_2d(values)]
    return np.reshape(interpolated, (*values.shape[:-1], 1))


def share_samples(series: Columns) -> bool:
    """Return whether all videos of a batch were sampled at the same frame indices and have the same frame rate.

    Return False if the videos have no samples.
    """
    if "frame" not in series:
        return False
    timing = [series[name] for name in ("frame", "fps") if name in series]  # each with one row per video
    return all(rows.size > 0 and (rows == rows[0]).all() for rows in timing)


def running_median(values: NDArray[np.float64]) -> NDArray[np.float64]:
    """Return the median of each sample and its two neighbors, which removes flashes."""
    triples = sliding_window_view(np.pad(values, 1, mode="edge"), 3)  # [samples, 3]
    return np.asarray(np.median(triples, axis=1), np.float64)
