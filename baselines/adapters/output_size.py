"""Keep the proportions of the picture if a program or a pipeline returns another resolution than it was asked for."""

import math
from collections.abc import Callable

from baselines.padding import letterbox
from generators.api import Frames
from generators.frames import CLEARLY_CLOSER, UNRELATED_DISTANCE, fit, picture_distance, resize
from generators.native_format import needs_crop

MACROBLOCK = 16
"""imageio, and therefore diffusers' `export_to_video`, stretches each side to the next multiple of this number."""

Resizer = Callable[[Frames, int, int], Frames]


def is_scaled_copy(size: tuple[int, int], expected: tuple[int, int]) -> bool:
    """Return whether a resolution (H, W) is the expected one, scaled evenly or stretched by a video writer."""
    rounded_up = tuple(math.ceil(side / MACROBLOCK) * MACROBLOCK for side in expected)
    return size == rounded_up or not needs_crop(size, expected)


class SizeRestorer:
    """Converts a model's output for one video back to the resolution of its input. The first frame decides how."""

    def __init__(self) -> None:
        self._resizer: Resizer | None = None

    @property
    def keeps_whole_picture(self) -> bool:
        return self._resizer in (None, resize)

    def restore(self, frames: Frames, context: Frames) -> Frames:
        """Return new frames at the resolution of the conditioning frames `context`, which may be empty.

        Without conditioning, frames of another aspect ratio are returned unchanged, so that they are cropped only once.
        """
        height, width = context.shape[1:3]
        if is_scaled_copy(frames.shape[1:3], (height, width)):
            return resize(frames, height, width)
        if not len(context):
            self._resizer = fit
            return frames
        self._resizer = self._resizer or _find_inverse(context[-1:], frames[:1])
        return self._resizer(frames, height, width)


def _find_inverse(given: Frames, generated: Frames) -> Resizer:
    """Find out whether a model has stretched, cropped or padded a frame, and return the function that undoes that."""
    height, width = generated.shape[1:3]
    stretched, cropped, padded = (
        picture_distance(resizer(given, height, width), generated) for resizer in (resize, fit, letterbox)
    )
    if min(stretched, cropped, padded) > UNRELATED_DISTANCE:
        return fit
    if min(cropped, padded) >= CLEARLY_CLOSER * stretched:
        return resize
    return letterbox if cropped < padded else fit  # Cropping a cropped picture would zoom in with every call.
