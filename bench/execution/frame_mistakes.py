"""Recognize the frames of a wrapper that converts its model's output wrongly.

The first new frame is compared with the first chunk as each mistake would show it. A hard cut resembles none of these.

Example:
    >>> shared = np.linspace(0, 255, 32 * 32 * 3).astype(np.uint8).reshape(1, 32, 32, 3)
    >>> describe_frame_mistake(shared, shared)
    ''
    >>> describe_frame_mistake(255 - shared, shared).partition(".")[0]
    'its frames are inverted'
"""

from collections.abc import Callable, Mapping

import numpy as np
from numpy.typing import NDArray

from generators.api import Frames
from generators.frames import CLEARLY_CLOSER, UNRELATED_DISTANCE, picture_distance
from metrics.content import has_one_color

MAX_ERROR_RATIO = 0.5
"""A mistake must reduce the difference from the first chunk to less than this fraction."""

RANGE_ADVICE = (
    "Yield the model's floats as they are, and state their range in an attribute, as in value_range = (-1, 1)"
)

_WRONG_RANGE = "its frames are in a wrong value range, as if"

VALUE_MISTAKES: Mapping[str, Callable[[NDArray[np.int32]], NDArray[np.integer]]] = {
    "its frames are inverted. A likely cause is multiplying values from 0 to 255 by 255 again": lambda x: 255 - x,
    f"{_WRONG_RANGE} values from 0 to 1 were read as -1 to 1": lambda x: (x + 255) // 2,
    f"{_WRONG_RANGE} values from -1 to 1 were clipped to 0 to 1": lambda x: np.clip(2 * x - 255, 0, 255),
    f"{_WRONG_RANGE} values from -1 to 1 were multiplied by 255": lambda x: 2 * x - 255,
    f"{_WRONG_RANGE} values from -1 to 1 were scaled, but not shifted": lambda x: x - 127,
    f"{_WRONG_RANGE} values from -1 to 1 were cast to uint8": lambda x: np.where(x == 0, 255, 0),
    f"{_WRONG_RANGE} values from 0 to 255 were clipped to 0 to 1": lambda x: 255 * np.clip(x, 0, 1),
}
"""What each mistake makes of the correct levels. Negative results wrap around, as in a cast to uint8."""


def describe_frame_mistake(frames: Frames, shared: Frames) -> str:
    """Return the likely mistake in the frames that a method has generated from a first chunk, or "" if none shows."""
    if sum(map(has_one_color, frames)) > len(frames) / 2:
        return (
            "its frames are blank. Likely causes are NaN values and a wrong value range, such as floats from 0 to 1 "
            f"that are cast to uint8. {RANGE_ADVICE}"
        )
    first = frames[:1]
    errors = {}
    for description, distort in VALUE_MISTAKES.items():
        levels = distort(np.arange(256, dtype=np.int32)).astype(np.uint8)
        distorted = levels[shared]
        error = _find_smallest_error(first, distorted)
        contrast = np.abs(distorted[-1] - distorted[-1].mean(axis=(0, 1))).mean()
        # A small first chunk is nearly flat, so any dark scene would pass for its inverse without the first condition.
        if error < contrast and _find_smallest_distance(first, distorted) < UNRELATED_DISTANCE:
            errors[description] = error
    if errors and min(errors.values()) < MAX_ERROR_RATIO * _find_smallest_error(first, shared):
        return f"{min(errors, key=errors.__getitem__)}. {RANGE_ADVICE}"

    as_rgb = _find_smallest_distance(first, shared)
    as_bgr = _find_smallest_distance(first[..., ::-1], shared)
    if as_bgr < min(UNRELATED_DISTANCE, CLEARLY_CLOSER * as_rgb):
        return (
            "its first frame matches the first chunk better with red and blue swapped. "
            "Frames must be RGB; convert OpenCV's BGR with frames[..., ::-1]"
        )
    return ""


def _find_smallest_distance(frame: Frames, candidates: Frames) -> float:
    return min(picture_distance(frame, candidate[None]) for candidate in candidates)


def _find_smallest_error(frame: Frames, candidates: Frames) -> float:
    """Return the smallest mean absolute difference. Unlike the distance, it depends on brightness and contrast."""
    return min(float(np.abs(frame.astype(np.int16) - candidate).mean()) for candidate in candidates)
