"""Decoding of videos saved by NumPy. Only headers and raw values are read, so pickles are never loaded.

A file with several videos is addressed like a folder: `samples.npz/0` is the first video of a batch, and
`samples.npz/name` is the array of that name.
"""

import hashlib
import math
import zipfile
import zlib
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from itertools import chain, islice
from pathlib import Path
from tokenize import TokenError
from typing import IO, Any

import numpy as np
from numpy.lib import format as npy
from numpy.typing import NDArray

from metrics.conversion import FRAMES_PER_CHUNK, FramesError, PixelConverter, find_layouts
from metrics.decoding.source_checks import Condition, RgbFrame, check_frame_size, stored_file
from metrics.errors import VideoError

MAX_VIDEOS = 1000
"""Maximum number of videos in one file. An .npz has to be read from its start to reach each video of a batch."""

LAYOUTS = "[T, H, W, 3], [T, 3, H, W] or [3, T, H, W], or a batch of them"

_UNREADABLE = (OSError, ValueError, EOFError, RuntimeError, SyntaxError, TokenError, zipfile.BadZipFile, zlib.error)


@dataclass(frozen=True)
class StoredArray:
    """The location and layout of one video in a NumPy file.

    Attributes:
        member: Name of the array's file inside an .npz; empty for an .npy.
        offset: Position of the video's first byte in that file.
        shape: Shape of the video as it is stored.
        channel_axis: Index of the color axis in `shape`.
    """

    member: str
    offset: int
    shape: tuple[int, ...]
    dtype: np.dtype[Any]
    channel_axis: int

    @property
    def num_frames(self) -> int:
        """Length of the time axis."""
        return self.shape[1 if self.channel_axis == 0 else 0]


def array_videos(file: Path) -> list[Path]:
    """Return the path of each video in a NumPy file: the file itself if it holds only one."""
    names = list(_list_videos(file))
    return [file] if len(names) == 1 else [file / name for name in names]


def find_array(path: Path) -> StoredArray:
    """Return the video that a path addresses."""
    file = stored_file(path)
    videos = _list_videos(file)
    if path == file and len(videos) == 1:
        return next(iter(videos.values()))
    if path == file or path.name not in videos:
        example = file / next(iter(videos))
        raise VideoError("not-a-video", f"{file} holds {len(videos)} videos: name one of them, such as {example}")
    return videos[path.name]


def read_array_frames(path: Path, condition: Condition) -> Iterator[RgbFrame]:
    """Yield the frames of a video in a NumPy file. Only the layout [3, T, H, W] is loaded all at once."""
    video = find_array(path)
    frame_size = [size for axis, size in enumerate(video.shape) if axis != video.channel_axis][1:]
    check_frame_size(path, *reversed(frame_size))
    condition.lossy = False
    blocks = _read_blocks(path, video, whole=video.channel_axis == 0)

    def note_guess(message: str) -> None:
        condition.range_guessed = True

    pixels = PixelConverter(advice="Save the frames as uint8.", warn=note_guess)
    try:
        opening = list(islice(blocks, FRAMES_PER_CHUNK if video.dtype.kind == "f" else 0))
        pixels.detect_range(opening)
        if pixels.may_be_signed:
            pixels.detect_range(_read_blocks(path, video, whole=False), is_whole_video=True)
        for block in chain(opening, blocks):
            yield from map(pixels.convert, np.moveaxis(block, video.channel_axis, -1))
    except FramesError as error:
        raise VideoError(error.reason, f"{path}: {error}") from None
    condition.end_known = True


def hash_array(path: Path) -> bytes:
    """Return the SHA-256 of one video in a NumPy file, which does not depend on the other videos in the file."""
    video = find_array(path)
    digest = hashlib.sha256(f"{video.shape} {video.dtype.str}".encode())
    for block in _read_blocks(path, video, whole=False):
        digest.update(block.data)
    return digest.digest()


def _list_videos(file: Path) -> dict[str, StoredArray]:
    """Return the videos in a file by name. Other arrays, such as labels, are ignored."""
    with _reading(file):
        members = [""]
        if file.suffix.lower() == ".npz":
            with zipfile.ZipFile(file) as archive:
                members = [name for name in archive.namelist() if name.endswith(".npy")]
        headers = {member: _read_header(file, member) for member in members[: MAX_VIDEOS + 1]}
    usable = {member: header for member, header in headers.items() if _channel_axis(*header[:2]) is not None}
    if not usable:
        contents = ", ".join(f"{dtype} {list(shape)}" for shape, dtype, _ in list(headers.values())[:3]) or "no array"
        raise VideoError("not-frames", f"{file} holds {contents}. Save frames as uint8 or floats, as {LAYOUTS}.")
    if max(len(members), sum(math.prod(shape[:-4]) for shape, _, _ in usable.values())) > MAX_VIDEOS:
        raise VideoError("too-large", f"{file} holds more than {MAX_VIDEOS} videos: split it into several files")
    videos = {}
    for member, (shape, dtype, offset) in usable.items():
        axis = _channel_axis(shape, dtype)
        assert axis is not None
        video_bytes = math.prod(shape[-4:]) * dtype.itemsize
        key = member.removesuffix(".npy").replace("/", "_").lstrip(".") or "video"
        for index in range(math.prod(shape[:-4])):
            if len(shape) == 4:
                name = key
            elif len(usable) == 1:
                name = str(index)
            else:
                name = f"{key}_{index}"
            if name in videos:
                raise VideoError("order", f"{file} holds two videos named {name!r}: rename one of the arrays")
            videos[name] = StoredArray(member, offset + index * video_bytes, shape[-4:], dtype, axis)
    return videos


def _read_header(file: Path, member: str) -> tuple[tuple[int, ...], np.dtype[Any], int]:
    """Return the shape and type of an array, and the position of its first value."""
    with _open_array(file, member) as stream:
        read = npy.read_array_header_1_0 if npy.read_magic(stream) == (1, 0) else npy.read_array_header_2_0
        shape, fortran_order, dtype = read(stream)
        if fortran_order and len(shape) >= 4:
            raise VideoError("not-frames", f"{file} is in Fortran order: save np.ascontiguousarray(frames) instead")
        return shape, dtype, stream.tell()


def _channel_axis(shape: tuple[int, ...], dtype: np.dtype[Any]) -> int | None:
    """Return the color axis of the videos in an array, or None if it holds none or its layout is ambiguous."""
    if len(shape) not in (4, 5) or min(shape) < 1 or not (dtype == np.uint8 or dtype.kind == "f"):
        return None
    layouts = find_layouts(shape[-4:])
    return layouts[0].index("C") if len(layouts) == 1 else None


def _read_blocks(path: Path, video: StoredArray, whole: bool) -> Iterator[NDArray[Any]]:
    """Yield a video in slices of length one along its first axis, or as a whole."""
    shape = video.shape if whole else (1, *video.shape[1:])
    size = math.prod(shape) * video.dtype.itemsize
    with _reading(path), _open_array(stored_file(path), video.member) as stream:
        stream.seek(video.offset)
        for _ in range(video.shape[0] // shape[0]):
            values = stream.read(size)
            if len(values) < size:
                raise VideoError("truncated", f"{path} is truncated: it has fewer values than its header specifies")
            yield np.frombuffer(values, video.dtype).reshape(shape)


@contextmanager
def _open_array(file: Path, member: str) -> Iterator[IO[bytes]]:
    with ExitStack() as stack:
        if member:
            yield stack.enter_context(stack.enter_context(zipfile.ZipFile(file)).open(member))
        else:
            yield stack.enter_context(file.open("rb"))


@contextmanager
def _reading(path: Path) -> Iterator[None]:
    """Convert the errors of NumPy and zipfile to `VideoError`."""
    try:
        yield
    except (*_UNREADABLE, MemoryError, OverflowError) as error:
        raise VideoError("not-a-video", f"{path} cannot be read as a NumPy file: {error}") from error
