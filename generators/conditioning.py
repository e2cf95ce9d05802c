"""Let a subclass of an autoregressive model change the frames that condition each chunk.

Example:
    >>> class Brighten(ConditioningMixin):
    ...     def prepare_conditioning(self, frames, start):
    ...         return frames + 1
    >>> padded = np.zeros((1, 2, 4, 3), np.uint8)
    >>> editor = build_editor(Brighten(), InitialChunk(padded, padded), height=2, width=2)
    >>> editor(padded)[0, 0, :, 0].tolist()
    [0, 1, 1, 0]
"""

from collections.abc import Callable
from copy import deepcopy
from dataclasses import dataclass

import numpy as np

from generators.api import Frames, InitialChunk
from generators.native_format import content_box

ConditioningEditor = Callable[[Frames], Frames]
"""Conditioning frames [T, h, w, 3], including any padding -> a new array with the frames that the model gets."""


class ConditioningMixin:
    """The base class of the models that condition each chunk on the last frames of the video."""

    def prepare_conditioning(self, frames: Frames, start: InitialChunk) -> Frames:
        """Change the frames that condition the next chunk, and return them as uint8 [T, H, W, 3].

        It is called before each generated chunk, including the one that continues the shared first chunk. The result
        affects only the model's input for this chunk. The video, the next call and APM's anchor frame keep the
        original frames.

        Args:
            frames: A copy of the conditioning frames, oldest first, which may be changed in place. They have the
                model's own scale, without padding. The result must have the same shape.
            start: The shared first chunk. StreamingT2V continues the unrefined `start.base`. The other models continue
                `start.frames`, whose resolution may differ from that of `frames`. All calls for one video get the
                same copy.
        """
        return frames


@dataclass(frozen=True)
class LengthenedChunk(InitialChunk):
    """A first chunk that a model has lengthened to fill its conditioning. An override gets the `original`."""

    original: InitialChunk


def build_editor(model: object, start: InitialChunk, height: int, width: int) -> ConditioningEditor | None:
    """Return the function that applies a model's `prepare_conditioning` in one video, or None without an override.

    Args:
        model: Any object. It need not derive from `ConditioningMixin`.
        height: Height of the unpadded picture, at any scale.
        width: Its width, at the same scale.
    """
    prepare = getattr(model, "prepare_conditioning", None)
    is_default = getattr(prepare, "__func__", None) is ConditioningMixin.prepare_conditioning
    if is_default or not callable(prepare):
        return None
    start_copy = deepcopy(start.original if isinstance(start, LengthenedChunk) else start)

    def edit(frames: Frames) -> Frames:
        top, left, rows, columns = content_box(height, width, *frames.shape[1:3])
        edited = np.copy(frames)  # This keeps the memory layout, which can affect a network's rounding.
        picture = edited[:, top : top + rows, left : left + columns]
        result = prepare(picture.copy(), start_copy)
        _check_result(result, picture.shape, f"{type(model).__name__}.prepare_conditioning")
        picture[:] = result
        return edited

    return edit


def _check_result(result: object, shape: tuple[int, ...], name: str) -> None:
    """Raise ValueError unless the result of the method `name` is a uint8 array of this shape."""
    if not isinstance(result, np.ndarray):
        returned = "None" if result is None else f"a {type(result).__name__}"
        raise ValueError(f"{name} returned {returned}. Return the frames as a NumPy array, uint8 {list(shape)}")
    if result.shape != shape:
        raise ValueError(
            f"{name} returned the shape {list(result.shape)}, but received {list(shape)}. Keep the number of frames "
            "and their resolution"
        )
    if result.dtype != np.uint8:
        raise ValueError(
            f"{name} returned {result.dtype} frames instead of uint8. Convert values from 0 to 255 with "
            '`.round().clip(0, 255).astype("uint8")`'
        )
