"""A model's own resolution and frame rate, from which its frames are converted to the format of a run.

Example:
    >>> round(cropped_fraction((480, 832), (720, 720)), 2)
    0.42
"""

import math
from dataclasses import dataclass, replace
from inspect import getattr_static
from numbers import Real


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
    if not isinstance(native, NativeFormat):
        native = None
    if native is not None and native.fps:
        return native
    # A property of this name is not a setting, and may load the model.
    is_setting = "native_fps" in getattr(method, "__dataclass_fields__", ())
    fps = getattr(method, "native_fps", None) if is_setting else getattr_static(method, "native_fps", None)
    if isinstance(fps, Real) and 0 < float(fps) < math.inf:
        return replace(native or NativeFormat(), fps=float(fps))
    return native


def find_crop(size: tuple[int, int], target: tuple[int, int]) -> NativeFormat | None:
    """Return a model's own picture (H, W) if a video crops it. Mere scaling is part of the paper's protocol."""
    return NativeFormat(*size, cropped=cropped_fraction(size, target)) if needs_crop(size, target) else None


def content_box(height: int, width: int, native_height: int, native_width: int) -> tuple[int, int, int, int]:
    """Return the box (top, left, height, width) of a frame that is scaled to fit and centered in a native frame."""
    scale = min(native_height / height, native_width / width)
    inner_height, inner_width = max(1, round(height * scale)), max(1, round(width * scale))
    return (native_height - inner_height) // 2, (native_width - inner_width) // 2, inner_height, inner_width


def needs_crop(size: tuple[int, int], target: tuple[int, int]) -> bool:
    """Return whether the aspect ratios of two resolutions (H, W) differ by more than rounding."""
    return content_box(*target, *size)[2:] != size


def cropped_fraction(size: tuple[int, int], target: tuple[int, int]) -> float:
    """Return the fraction of a picture that a center crop to another aspect ratio removes. Sizes are (H, W)."""
    ratio = (size[1] * target[0]) / (size[0] * target[1])
    return 1 - min(ratio, 1 / ratio)
