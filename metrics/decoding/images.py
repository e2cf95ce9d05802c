"""Decoding of image folders and animated images (WebP, APNG) with Pillow."""

from __future__ import annotations

import os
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
from metrics.decoding.source_checks import OPAQUE_ALPHA, Condition, RgbFrame, check_frame_size
from metrics.errors import VideoError

if TYPE_CHECKING:
    from PIL.Image import Image

IMAGE_EXTENSIONS = frozenset({".bmp", ".jpeg", ".jpg", ".png", ".ppm", ".tif", ".tiff", ".webp"})
"""File extensions of the frames in a folder. Other files are ignored."""

LOSSY_EXTENSIONS = frozenset({".jpeg", ".jpg", ".webp"})
"""File extensions that imply lossy compression. Lossless WebP is rare and has the same extension."""

RUN_ID_DIGITS = 9
"""A number with this many digits before the frame counter is a timestamp or seed, and identifies a series."""

VIDEO_ID_LABEL = re.compile(r"(?i)(?<![a-z])(cam|camera|view|seed|sample|prompt|video)[-_ ]?$")
"""A word after which a number identifies a series, as in `cam1_0007.png`. Chunks and clips may form one video."""

PNG_PIXEL_CHUNKS = (b"IDAT", b"fdAT")
"""The chunks that hold the pixels of a PNG image and of the later frames of an APNG."""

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
"""The exceptions that Pillow raises for corrupt files."""


def read_folder_frames(folder: Path, condition: Condition) -> Iterator[RgbFrame]:
    """Yield the images of a folder in natural order."""
    files = frame_files(folder)
    condition.lossy = any(file.suffix.lower() in LOSSY_EXTENSIONS for file in files)
    for file in files:
        with _open_image(file, "not-a-video") as image:
            if getattr(image, "is_animated", False):
                advice = "save one frame per file, or pass this file as the video"
                raise VideoError("not-a-video", f"{file} contains several images: {advice}")
            yield _to_upright_rgb(image, file)
    condition.end_known = True


def read_animation_frames(path: Path, condition: Condition) -> Iterator[RgbFrame]:
    """Yield the frames of an animated image, composited onto its canvas as a viewer would show them."""
    from PIL import ImageSequence

    condition.lossy = path.suffix.lower() in LOSSY_EXTENSIONS
    with _open_image(path, "truncated") as image:
        num_hidden = int(image.info.get("default_image", False))  # an APNG's fallback image is not a frame
        for frame in islice(ImageSequence.Iterator(image), num_hidden, None):
            yield _to_upright_rgb(frame.copy(), path)
    condition.end_known = True


def has_transparent_first_image(file: Path) -> bool:
    """Return whether an image, or the first frame of an animation, has a pixel that is not opaque."""
    with _open_image(file, "not-a-video") as image:
        image.seek(int(image.info.get("default_image", False)))
        return image.has_transparency_data and bool(np.asarray(image.convert("RGBA"))[..., 3].min() < OPAQUE_ALPHA)


def verify_gif_frames(path: Path, ffmpeg_frames: Iterator[RgbFrame]) -> Iterator[RgbFrame]:
    """Yield FFmpeg's frames of a GIF while Pillow decodes the file too, because FFmpeg conceals corrupt GIF data."""
    from PIL import ImageSequence

    with _open_image(path, "truncated") as image:
        for ffmpeg_frame, pillow_frame in zip_longest(ffmpeg_frames, ImageSequence.Iterator(image)):
            if ffmpeg_frame is None or pillow_frame is None:
                raise VideoError("truncated", f"{path} is corrupt: not all of its frames can be decoded")
            check_frame_size(path, *pillow_frame.size)  # a frame can enlarge the canvas
            pillow_frame.load()
            yield ffmpeg_frame


def frame_files(folder: Path) -> list[Path]:
    """Return the image files of a folder, ordered by the numbers in their names (2 before 10)."""
    entries = [path for path in folder.iterdir() if not path.name.startswith(".")]
    files = sorted(path for path in entries if not path.is_dir())
    frames = [file for file in files if file.suffix.lower() in IMAGE_EXTENSIONS]
    if not frames:
        others = sorted({file.suffix.lower() or "files without an extension" for file in files})
        contents = f"It contains {', '.join(others[:5])}." if others else "It is empty."
        if entries and not files:
            contents = f"It contains only folders. Use a pattern such as '{folder}/*/*.mp4' or '{folder}/*/'."
        extensions = ", ".join(sorted(IMAGE_EXTENSIONS))
        raise VideoError("no-frames", f"{folder} has no images to read as frames ({extensions}). {contents}")
    by_stem: dict[str, str] = {}
    for file in frames:
        if (duplicate := by_stem.setdefault(file.stem, file.name)) != file.name:
            raise VideoError("order", f"{folder} has both {duplicate!r} and {file.name!r}: keep one file per frame")
    order = natural_order([file.name for file in frames])
    if order.doubt:
        raise VideoError("order", f"{folder}: {order.doubt}: rename the frames with zero-padded numbers")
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
        is_run_id = len(pieces[index].partition(".")[0]) >= RUN_ID_DIGITS
        identifies_series = is_run_id or VIDEO_ID_LABEL.search(pieces[index - 1])
        if index == len(pieces) - 2 or not identifies_series:
            pieces[index] = "#"
    return "".join(pieces)


def pillow_errors() -> tuple[type[Exception], ...]:
    """Return the exceptions that Pillow raises for corrupt or oversized files.

    Pillow only warns about some of these files. Its warnings are raised if the caller turns warnings into errors.
    """
    from PIL import Image

    return (*PILLOW_ERRORS, Image.DecompressionBombError, Image.DecompressionBombWarning, UserWarning)


@contextmanager
def _open_image(file: Path, reason: str) -> Iterator[Image]:
    """Open an image, and convert Pillow's exceptions to a `VideoError` with this `reason`."""
    from PIL import Image

    try:
        with Image.open(file) as image:
            check_frame_size(file, *image.size)
            if image.format == "PNG":
                _verify_png_checksums(file, reason)
            yield image
    except pillow_errors() as error:
        raise VideoError(reason, f"{file} is not a readable image: {error}") from error


def _verify_png_checksums(path: Path, reason: str) -> None:
    """Raise `VideoError` if a chunk of pixel data fails its CRC. Pillow decodes such a chunk to wrong pixels.

    Source: PNG specification, third edition, "Chunk layout".
    """
    file_size = path.stat().st_size
    with path.open("rb") as file:
        file.seek(8)
        while len(header := file.read(8)) == 8 and header[4:] != b"IEND":
            size = min(int.from_bytes(header[:4]), file_size)
            if header[4:] not in PNG_PIXEL_CHUNKS:
                file.seek(size + 4, os.SEEK_CUR)
            elif zlib.crc32(file.read(size), zlib.crc32(header[4:])).to_bytes(4) != file.read(4):
                raise VideoError(reason, f"{path} is corrupt: its pixel data fails a checksum. Copy or save it again.")


def _to_upright_rgb(image: Image, file: Path) -> RgbFrame:
    """Convert an image to upright 8-bit RGB [H, W, 3]. The alpha channel is dropped without compositing."""
    from PIL import ImageOps

    upright = ImageOps.exif_transpose(image)
    if image.mode[0] not in "IF":
        return np.asarray(upright.convert("RGB"))
    return _gray_to_uint8(np.asarray(upright), image, file)[..., None].repeat(3, axis=2)


def _gray_to_uint8(values: np.ndarray, image: Image, file: Path) -> np.ndarray:
    """Convert high-bit-depth grayscale to uint8. Keep the top 8 of 12 or 16 bits, or scale floats in [0, 1]."""
    from PIL.TiffImagePlugin import BITSPERSAMPLE, TiffImageFile

    low, high = values.min(), values.max()
    if image.mode.startswith("I;16"):
        bits = image.tag_v2[BITSPERSAMPLE][0] if isinstance(image, TiffImageFile) else 16
        return np.asarray(values >> (bits - 8), np.uint8)
    if image.mode == "F" and low >= 0 and high <= 1:
        return np.asarray(np.rint(values * 255), np.uint8)
    raise VideoError("depth", f"{file} has values from {low:g} to {high:g} in an unknown range: save it as 8-bit")
