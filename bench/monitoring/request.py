"""The messages between the training process and the scoring process.

The scoring process reads one JSON line with a `Request` from standard input, followed by the videos. Each video is a
sequence of arrays and ends with an empty line and a line that says whether it had NaN or infinite values. Each array is
a JSON line with its dtype and shape, followed by its bytes. The `Reply` is written to a file, because libraries print
to standard output.
"""

import math
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import IO, Any

import msgspec
import numpy as np
from numpy.typing import NDArray

from bench.monitoring.writer import Writer


@dataclass(frozen=True)
class Request:
    """One call of `Monitor.log`, without the frames.

    Attributes:
        overrides: overrides of the profile, by dotted key.
        prompts: one per video.
    """

    out: str
    profile: str
    metrics: list[str]
    fps: float
    device: str
    overrides: dict[str, Any]
    step: int
    prompts: list[str]
    seed: int | None
    writer: Writer


@dataclass(frozen=True)
class Reply:
    """The mean scores of a step, or the error that the training process should raise.

    Attributes:
        error: name of a class in `bench.errors` or `metrics.errors`; empty on success.
        arguments: the arguments of its constructor; the message is the last one.
    """

    means: dict[str, float] = field(default_factory=dict)
    error: str = ""
    arguments: tuple[str, ...] = ()


def write_array(stream: IO[bytes], array: NDArray[Any]) -> None:
    """Append a numeric array to the current video."""
    stream.write(msgspec.json.encode((array.dtype.str, array.shape)) + b"\n")
    stream.write(array.tobytes())


def end_video(stream: IO[bytes], *, has_nonfinite: bool) -> None:
    """Mark the end of the current video."""
    stream.write(b"\n" + msgspec.json.encode(has_nonfinite) + b"\n")


def read_video(stream: IO[bytes]) -> Iterator[NDArray[Any]]:
    """Yield the arrays of the next video.

    Raises:
        EOFError: the training process ended before the video was complete.
    """
    for header in _headers(stream):
        dtype, shape = msgspec.json.decode(header, type=tuple[str, tuple[int, ...]])
        size = np.dtype(dtype).itemsize * math.prod(shape)
        content = stream.read(size)
        if len(content) < size:
            raise EOFError
        yield np.frombuffer(content, dtype).reshape(shape)


def read_has_nonfinite(stream: IO[bytes]) -> bool:
    """Return whether the video that `read_video` has just finished had NaN or infinite values."""
    line = stream.readline()
    if not line.endswith(b"\n"):
        raise EOFError
    return msgspec.json.decode(line, type=bool)


def _headers(stream: IO[bytes]) -> Iterator[bytes]:
    while (line := stream.readline()) != b"\n":
        if not line.endswith(b"\n"):
            raise EOFError
        yield line
