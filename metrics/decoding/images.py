"""Reads pictures with Pillow: a folder of them as a video, or one that moves (WebP, APNG)."""

from __future__ import annotations

import re
import struct
import zlib
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from itertools import islice, pairwise, zip_longest
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from metrics.decoding.natural_order import natural_order
from metrics.decoding.sources import Condition, RgbFrame, check_frame_size
from metrics.errors import VideoError

if TYPE_CHECKING:
    from PIL.Image import Image

IMAGE_EXTENSIONS = frozenset({".bmp", ".jpeg", ".jpg", ".png", ".ppm", ".tif", ".tiff", ".webp"})
"""File name endings of the pictures in a folder of frames; whatever else lies there is ignored."""

LOSSY_EXTENSIONS = frozenset({".jpeg", ".jpg", ".webp"})
"""Endings of pictures that were compressed; a WebP without loss is rare, and its name does not tell."""

RUN_ID_DIGITS = 9
"""A number with this many digits before the frame counter is a timestamp or seed, and identifies a series."""

PILLOW_ERRORS = (
    OSError,
    SyntaxError,
    ValueError,
    EOFError,
    KeyError,
    IndexError,
    OverflowError,
    struct.error,
    zlib.error,
)
"""Errors of Pillow at broken files."""


def read_folder_frames(folder: Path, condition: Condition) -> Iterator[RgbFrame]:
    """Yields the pictures of a folder in their order."""
    files = frame_files(folder)
    condition.lossy = any(file.suffix.lower() in LOSSY_EXTENSIONS for file in files)
    for file in files:
        with _open_image(file, "not-a-video") as picture:
            if getattr(picture, "is_animated", False):
                advice = "give a frame a file, or it as the video"
                raise VideoError("not-a-video", f"{file} holds several pictures: {advice}")
            yield _to_upright_rgb(picture, file)
    condition.end_known = True


def read_animation_frames(path: Path, condition: Condition) -> Iterator[RgbFrame]:
    """Yields the pictures of an animation, put together on its canvas as they are shown."""
    from PIL import ImageSequence

    condition.lossy = path.suffix.lower() in LOSSY_EXTENSIONS
    with _open_image(path, "truncated") as picture:
        hidden = int(picture.info.get("default_image", False))  # for viewers that cannot animate
        for frame in islice(ImageSequence.Iterator(picture), hidden, None):
            yield _to_upright_rgb(frame.copy(), path)
    condition.end_known = True


def verify_gif_frames(path: Path, pictures: Iterator[RgbFrame]) -> Iterator[RgbFrame]:
    """Yield FFmpeg's frames of a GIF while Pillow decodes the file too, because FFmpeg conceals corrupt GIF data."""
    from PIL import ImageSequence

    with _open_image(path, "truncated") as image:
        for picture, frame in zip_longest(pictures, ImageSequence.Iterator(image)):
            if picture is None or frame is None:
                raise VideoError("truncated", f"{path} is corrupt: not all of its frames can be decoded")
            frame.load()
            yield picture


def frame_files(folder: Path) -> list[Path]:
    """Returns the picture files of a folder in the order of the numbers in their names (2 before 10)."""
    held = [path for path in folder.iterdir() if not path.name.startswith(".")]
    files = sorted(path for path in held if not path.is_dir())
    frames = [file for file in files if file.suffix.lower() in IMAGE_EXTENSIONS]
    if not frames:
        others = sorted({file.suffix.lower() or "files without an ending" for file in files})
        what = f"It holds {', '.join(others[:5])}." if others else "It is empty."
        if held and not files:
            what = f"It holds folders: name what lies in them, such as '{folder}/*/*.mp4' or '{folder}/*/'."
        wanted = ", ".join(sorted(IMAGE_EXTENSIONS))
        raise VideoError("no-frames", f"{folder} holds no pictures to read as frames ({wanted}). {what}")
    by_stem: dict[str, str] = {}
    for file in frames:
        if (twin := by_stem.setdefault(file.stem, file.name)) != file.name:
            raise VideoError("order", f"{folder} holds {twin!r} and {file.name!r}: keep one file a frame")
    order = natural_order([file.name for file in frames])
    if order.doubt:
        raise VideoError("order", f"{folder}: {order.doubt}: number the frames with equally many digits")
    _check_single_series(folder, order.names)
    return [folder / name for name in order.names]


def _check_single_series(folder: Path, names: Sequence[str]) -> None:
    """Raise `VideoError` if the sorted images of a folder form several series, such as frames and their depth maps.

    Names that differ in more than their numbers are one series only if a single counter runs through all of them.
    """
    stems = [Path(name).stem for name in names]
    series: dict[str, list[str]] = {}
    for name, stem in zip(names, stems, strict=True):
        series.setdefault(_name_pattern(stem), []).append(name)
    if len(series) in (1, len(names)):
        return
    numbers = [[int(digits) for digits in re.findall("[0-9]+", stem)] for stem in stems]
    counters = [*zip(*numbers, strict=False), *zip(*map(reversed, numbers), strict=False)]
    if any(all(earlier < later for earlier, later in pairwise(counter)) for counter in counters):
        return
    largest = sorted(series.values(), key=len, reverse=True)[:2]
    examples = " and ".join(f"{len(members)} named like {members[0]!r}" for members in largest)
    raise VideoError(
        "order",
        f"{folder} holds {len(series)} series of images, such as {examples}. Move the frames of each video into a "
        "folder of their own.",
    )


def _name_pattern(stem: str) -> str:
    """Return a file name with its counters replaced by "#"."""
    pieces = re.split(r"([0-9]+(?:\.[0-9]+)?)", stem)
    for index in range(1, len(pieces), 2):
        if len(pieces[index].partition(".")[0]) < RUN_ID_DIGITS or index == len(pieces) - 2:
            pieces[index] = "#"
    return "".join(pieces)


@contextmanager
def _open_image(file: Path, reason: str) -> Iterator[Image]:
    """Gives a picture; Pillow's errors come out as ours, with this reason."""
    from PIL import Image

    try:
        with Image.open(file) as picture:
            check_frame_size(file, *picture.size)
            yield picture
    except (*PILLOW_ERRORS, Image.DecompressionBombError) as error:
        raise VideoError(reason, f"{file} is not a readable picture: {error}") from error


def _to_upright_rgb(picture: Image, file: Path) -> RgbFrame:
    """Returns a picture upright, as 8-bit RGB [H, W, 3]; transparent pixels keep the colour stored under them."""
    from PIL import ImageOps

    upright = ImageOps.exif_transpose(picture)
    if picture.mode[0] not in "IF":
        return np.asarray(upright.convert("RGB"))
    return _gray_to_uint8(np.asarray(upright), picture, file)[..., None].repeat(3, axis=2)


def _gray_to_uint8(values: np.ndarray, picture: Image, file: Path) -> np.ndarray:
    """Returns 0..255 of a deep grey picture: the high byte of 12 or 16 bits, or real numbers from 0 to 1 scaled."""
    from PIL.TiffImagePlugin import BITSPERSAMPLE, TiffImageFile

    low, high = values.min(), values.max()
    if picture.mode.startswith("I;16"):
        bits = picture.tag_v2[BITSPERSAMPLE][0] if isinstance(picture, TiffImageFile) else 16
        return np.asarray(values >> (bits - 8), np.uint8)
    if picture.mode == "F" and low >= 0 and high <= 1:
        return np.asarray(np.rint(values * 255), np.uint8)
    raise VideoError("depth", f"{file} holds numbers from {low:g} to {high:g}, of no known range: save it with 8 bits")
