"""A model's own resolution and frame rate, from which its frames are converted to the format of a run.

Example:
    >>> round(cropped_fraction((480, 832), (720, 720)), 2)
    0.42
"""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class NativeFormat:
    """The format in which a model generates a video.

    Attributes:
        height: Height of the model's own picture. It is 0 if the model continues frames that the benchmark has scaled
            and padded for it, because converting these back loses nothing of the picture.
        width: Width of that picture, or 0 likewise.
        fps: The model's frame rate. It is 0 if it is unknown, or if the model generates any requested frame rate.
        cropped: The fraction of the picture that is cut off to fit the requested aspect ratio.
        color_conversion: How a program's file was converted to RGB, or "" if no file holds the whole video.
    """

    height: int = 0
    width: int = 0
    fps: float = 0.0
    cropped: float = 0.0
    color_conversion: str = ""


def find_native_format(method: object, height: int, width: int) -> NativeFormat | None:
    """Return the own format of a method that generates a video of this resolution, or None if it states none."""
    get_format = getattr(type(method), "get_native_format", None)
    native = None if get_format is None else get_format(method, height, width)
    return native if isinstance(native, NativeFormat) else None


def cropped_fraction(size: tuple[int, int], target: tuple[int, int]) -> float:
    """Return the fraction of a picture that a center crop to another aspect ratio removes. Sizes are (H, W)."""
    ratio = (size[1] * target[0]) / (size[0] * target[1])
    return 1 - min(ratio, 1 / ratio)
