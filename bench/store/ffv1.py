"""Writes and reads the store's videos: lossless FFV1 in Matroska, where the same frames give the same bytes.

Metrics score the frames that are stored, so RGB is kept as `bgr0`, which FFV1 codes without loss. Videos made elsewhere
are decoded by `metrics.decoding`.

Example:
    >>> with VideoWriter(Path("a.mkv"), fps=10.0) as video:
    ...     video.write(np.zeros((24, 32, 32, 3), np.uint8))
    >>> [len(frames) for frames in read_video(Path("a.mkv"))]
    [16, 8]
"""

from __future__ import annotations

import hashlib
import io
from collections.abc import Collection, Iterator
from contextlib import ExitStack, contextmanager
from fractions import Fraction
from pathlib import Path
from types import TracebackType
from typing import Any, Self

import numpy as np

from bench.errors import CorruptFileError, TransientStorageError
from bench.store.files import atomic_write, read_bytes, read_error
from generators.api import Frames


class VideoWriter:
    """Writes a video file, which appears under its name when the block ends without an error."""

    def __init__(self, path: Path, fps: float) -> None:
        self.path = path
        self.fps = fps
        self.num_frames = 0
        self._stack = ExitStack()
        self._container: Any = None
        self._stream: Any = None

    def __enter__(self) -> Self:
        """Opens the file under a temporary name."""
        import av

        # `bitexact` leaves out the random segment number and the library's version: same frames, same bytes.
        temporary = self._stack.enter_context(atomic_write(self.path))
        container = av.open(str(temporary), "w", format="matroska", options={"fflags": "bitexact"})
        self._container = self._stack.enter_context(container)
        return self

    def write(self, frames: Frames) -> None:
        """Appends frames [t, H, W, 3]; the first call fixes the size."""
        import av

        if self._stream is None:
            self._open_stream(*frames.shape[1:3])
        for frame in np.ascontiguousarray(frames):
            picture = av.VideoFrame.from_ndarray(frame, format="rgb24")
            self._container.mux(self._stream.encode(picture))
        self.num_frames += len(frames)

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        """Finishes the file and moves it into place, or removes it if the block failed."""
        if kind is None and self._stream is not None:
            self._container.mux(self._stream.encode())
        self._stack.__exit__(kind, error, trace)

    def _open_stream(self, height: int, width: int) -> None:
        stream = self._container.add_stream("ffv1", rate=Fraction(self.fps).limit_denominator(1001))
        stream.height, stream.width, stream.pix_fmt = height, width, "bgr0"
        stream.codec_context.thread_count = 1  # the split into slices, and with it the bytes, must not follow the cores
        stream.codec_context.options = {"level": "3", "slicecrc": "1", "flags": "bitexact"}
        self._stream = stream


def read_video(path: Path, chunk: int = 16) -> Iterator[Frames]:
    """Yields the frames of a stored video as [t, H, W, 3] with t <= `chunk`, in order."""
    from av.video.reformatter import VideoReformatter

    converter = VideoReformatter()  # one for all frames: to set it up takes as long as to decode a small frame
    with _open_decoder(path) as pictures:
        pending: list[Frames] = []
        for picture in pictures:
            pending.append(np.asarray(converter.reformat(picture, format="rgb24").to_ndarray(), np.uint8))
            if len(pending) == chunk:
                yield np.stack(pending)
                pending = []
        if pending:
            yield np.stack(pending)


def read_verified_video(path: Path, num_frames: int) -> Iterator[Frames]:
    """Yields what `read_video` does, of a video whose hash was right a moment ago: what fails is the storage.

    A decoder takes a read error for the end of the video, or for damage.
    """
    count = 0
    try:
        for frames in read_video(path):
            count += len(frames)
            yield frames
    except CorruptFileError as cause:
        raise TransientStorageError(f"{path}: cannot be read ({cause}); give the same command again") from cause
    if count != num_frames:
        raise TransientStorageError(
            f"{path}: {count} of {num_frames} frames could be read; give the same command again"
        )


def read_whole_video(path: Path) -> Frames:
    """Returns all frames of a short stored video, [T, H, W, 3].

    Its bytes are read before they are decoded: a decoder takes a read error for the end of the video.
    """
    with _open_decoder(path, read_bytes(path)) as pictures:
        frames = [picture.to_ndarray(format="rgb24") for picture in pictures]
    if len({frame.shape for frame in frames}) != 1:
        raise CorruptFileError(f"{path}: corrupt (no frames of one size in it); run again and it is made anew")
    return np.stack(frames)


def pick_frames(path: Path, wanted: Collection[int]) -> dict[int, Frames]:
    """Returns some frames [H, W, 3] of a stored video by index; decodes none behind the last of them."""
    found: dict[int, Frames] = {}
    with _open_decoder(path) as pictures:
        for index, picture in enumerate(pictures):
            if index in wanted:
                found[index] = picture.to_ndarray(format="rgb24")
            if len(found) == len(wanted):
                break
    return found


@contextmanager
def _open_decoder(path: Path, content: bytes | None = None) -> Iterator[Iterator[Any]]:
    """Yields the pictures of a video file, or of its `content` where that has been read."""
    import av

    try:
        with av.open(str(path) if content is None else io.BytesIO(content)) as container:
            yield container.decode(video=0)
    except (av.error.FFmpegError, OSError, IndexError) as cause:
        if isinstance(cause, OSError) and content is None:
            raise read_error(path, cause) from cause
        raise CorruptFileError(f"{path}: corrupt ({cause}); run again and it is made anew") from cause


def frames_digest(frames: Frames) -> str:
    """Returns the SHA-256 over shape and bytes of frames, which does not depend on how they are stored."""
    digest = hashlib.sha256(repr(frames.shape).encode())
    digest.update(np.ascontiguousarray(frames).data)
    return digest.hexdigest()
