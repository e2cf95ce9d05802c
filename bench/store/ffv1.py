"""Write and read generated videos as lossless FFV1 in Matroska. The same frames always give the same bytes.

The stored frames must equal the scored ones, so RGB is kept as `bgr0`, which FFV1 encodes without loss. External videos
are decoded by `metrics.decoding` instead.

Example:
    >>> with VideoWriter(Path("a.mkv"), fps=10.0) as video:
    ...     video.write(np.zeros((24, 32, 32, 3), np.uint8))
    >>> [len(frames) for frames in read_video(Path("a.mkv"))]
    [16, 8]
"""

import hashlib
import io
from collections.abc import Collection, Iterator
from contextlib import ExitStack, contextmanager
from fractions import Fraction
from itertools import islice
from pathlib import Path
from types import TracebackType
from typing import Any, Self

import numpy as np

from bench.errors import CorruptFileError, TransientStorageError
from bench.store.file_operations import read_bytes, read_error
from bench.store.mounts import atomic_seekable_write
from generators.api import Frames

DECODER_THREADS = 4
"""FFmpeg's default grows with the cores, up to 16, although other videos keep those cores busy."""


class VideoWriter:
    """A context manager that writes a video. The file gets its final name only if the block succeeds."""

    def __init__(self, path: Path, fps: float) -> None:
        self.path = path
        self.fps = fps
        self.num_frames = 0
        self._stack = ExitStack()
        self._container: Any = None
        self._stream: Any = None

    def __enter__(self) -> Self:
        """Open the file under a temporary name."""
        temporary = self._stack.enter_context(atomic_seekable_write(self.path))
        self._container = self._stack.enter_context(_open_container(str(temporary)))
        return self

    def write(self, frames: Frames) -> None:
        """Append frames [t, H, W, 3]. The first call sets the resolution."""
        if self._stream is None:
            self._stream = _add_stream(self._container, frames, self.fps)
        _encode_frames(self._stream, frames)
        self.num_frames += len(frames)

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        """Finish the file and move it into place, or remove it if the block failed."""
        if kind is None and self._stream is not None:
            self._container.mux(self._stream.encode())
        self._stack.__exit__(kind, error, trace)


def encode_video(frames: Frames, fps: float) -> bytes:
    """Return the file that `VideoWriter` would write for a short video."""
    file = io.BytesIO()
    with _open_container(file) as container:
        stream = _add_stream(container, frames, fps)
        _encode_frames(stream, frames)
        container.mux(stream.encode())
    return file.getvalue()


def _open_container(file: str | io.BytesIO) -> Any:
    import av

    # `bitexact` omits the random segment ID and the library version, so that the bytes are reproducible.
    return av.open(file, "w", format="matroska", options={"fflags": "bitexact"})


def _add_stream(container: Any, frames: Frames, fps: float) -> Any:
    stream = container.add_stream("ffv1", rate=Fraction(fps).limit_denominator(1001))
    stream.codec_context.height, stream.codec_context.width = frames.shape[1:3]
    stream.codec_context.pix_fmt = "bgr0"
    stream.codec_context.thread_count = 1  # The thread count determines the slices, and thus the bytes.
    stream.codec_context.options = {"level": "3", "slicecrc": "1", "flags": "bitexact"}
    return stream


def _encode_frames(stream: Any, frames: Frames) -> None:
    import av

    for frame in np.ascontiguousarray(frames):
        stream.container.mux(stream.encode(av.VideoFrame.from_ndarray(frame, format="rgb24")))


def read_video(path: Path, chunk: int = 16) -> Iterator[Frames]:
    """Yield the frames of a stored video in order, as arrays [t, H, W, 3] with t <= `chunk`."""
    with _open_decoder(path) as decoded_frames:
        frames = _convert_to_rgb(decoded_frames)
        while batch := list(islice(frames, chunk)):
            yield np.stack(batch)


def decode_video(path: Path) -> Iterator[Any]:
    """Yield the frames of a stored video as PyAV frames, without converting them."""
    with _open_decoder(path) as decoded_frames:
        yield from decoded_frames


def _convert_to_rgb(decoded_frames: Iterator[Any]) -> Iterator[Frames]:
    from av.video.reformatter import VideoReformatter

    # Creating a converter and waking its threads takes much longer than decoding a small frame.
    converter = VideoReformatter()
    for frame in decoded_frames:
        yield np.asarray(converter.reformat(frame, format="rgb24", threads=1).to_ndarray(), np.uint8)


def read_verified_video(path: Path, num_frames: int) -> Iterator[Frames]:
    """Like `read_video`, for a video whose hash was just verified. Any failure is therefore a storage error.

    Decoders mistake a read error for the end of the video or for corruption, so both raise TransientStorageError here.
    """
    count = 0
    try:
        for frames in read_video(path):
            count += len(frames)
            yield frames
    except CorruptFileError as cause:
        raise TransientStorageError(f"{path}: cannot be read ({cause}). Run the command again.") from cause
    if count != num_frames:
        raise TransientStorageError(
            f"{path}: only {count} of {num_frames} frames could be read. Run the command again."
        )


def read_whole_video(path: Path) -> Frames:
    """Return all frames [T, H, W, 3] of a short stored video.

    The file is read completely before decoding, because decoders mistake a read error for the end of the video.
    """
    with _open_decoder(path, read_bytes(path)) as decoded_frames:
        frames = list(_convert_to_rgb(decoded_frames))
    if len({frame.shape for frame in frames}) != 1:
        raise CorruptFileError(f"{path}: corrupt (no frames, or mixed resolutions); `run` regenerates it")
    return np.stack(frames)


def pick_frames(path: Path, wanted: Collection[int]) -> dict[int, Frames]:
    """Return the frames [H, W, 3] at the given indices of a stored video. Decoding stops after the last one."""
    frames: dict[int, Frames] = {}
    with _open_decoder(path) as decoded_frames:
        for index, video_frame in enumerate(decoded_frames):
            if index in wanted:
                frames[index] = video_frame.to_ndarray(format="rgb24")
            if len(frames) == len(wanted):
                break
    return frames


@contextmanager
def _open_decoder(path: Path, content: bytes | None = None) -> Iterator[Iterator[Any]]:
    """Open an iterator over the decoded frames of a video file, or of `content` if the file is already read."""
    import av

    try:
        # The content may come from a bundle. With a fixed format, it cannot be a playlist that names other files.
        opened = av.open(str(path)) if content is None else av.open(io.BytesIO(content), format="matroska")
        with opened as container:
            container.streams.video[0].codec_context.thread_count = DECODER_THREADS
            yield container.decode(video=0)
    except (av.error.FFmpegError, OSError, IndexError) as cause:
        if isinstance(cause, OSError) and content is None:
            raise read_error(path, cause) from cause
        raise CorruptFileError(f"{path}: corrupt ({cause}); `run` regenerates it") from cause


def frames_digest(frames: Frames) -> str:
    """Return the SHA-256 of the frames' shape and pixels, which does not depend on the storage format."""
    digest = hashlib.sha256(repr(frames.shape).encode())
    digest.update(np.ascontiguousarray(frames).data)
    return digest.hexdigest()
