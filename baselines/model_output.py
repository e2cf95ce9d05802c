"""Reading of a model's output, as a file or as frames in memory, by the same rules that `score` uses.

This is the only module of `baselines` that imports `metrics`.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeGuard, cast

import numpy as np

from generators.api import Frames

if TYPE_CHECKING:
    from metrics.decoding import ChunkConverter, ColorConversion


class InvalidFramesError(ValueError):
    """Raised when a model's output cannot be converted to frames. The message names the model."""


class OutputConverter:
    """Converts the arrays, tensors or PIL images that a model generates for one video to uint8 frames.

    Args:
        name: The model's name in error messages.
        value_range: The values of black and white in frames that are not uint8, or None to detect them.
    """

    def __init__(self, name: str, value_range: tuple[float, float] | None = None) -> None:
        self._name = name
        self._value_range = value_range

    def convert(self, output: object, context: Frames) -> Frames:
        """Return a chunk as uint8 RGB [t, H, W, 3]. An array that already has this format is returned as it is.

        Args:
            output: The chunk, in any form that `metrics.score_frames` accepts.
            context: Frames whose last one the chunk's first frame repeats or continues; may be empty.

        Raises:
            InvalidFramesError: The output is not a video, or its layout or range is ambiguous.
        """
        if _is_frames(output):
            return output
        from metrics.decoding import FramesError

        try:
            return self._chunks.convert(output, context[-1] if len(context) else None)
        except FramesError as error:
            raise InvalidFramesError(f"{self._name} returned {_describe_output(output)}: {error}") from None

    @cached_property
    def _chunks(self) -> ChunkConverter:
        from metrics.decoding import ChunkConverter

        return ChunkConverter(self._value_range)


def split_chunks(output: Any) -> Iterable[object]:
    """Return the chunks in a model's output. An array, a list of frames or a pipeline's output is a single chunk."""
    if isinstance(output, Sequence):
        has_chunks = all(getattr(item, "ndim", 0) >= 4 for item in output)
    else:
        has_chunks = isinstance(output, Iterable) and not isinstance(output, dict) and not hasattr(output, "ndim")
    chunks: Iterable[object] = output if has_chunks else [output]
    return chunks


def _is_frames(output: object) -> TypeGuard[Frames]:
    return isinstance(output, np.ndarray) and output.dtype == np.uint8 and output.shape[3:] == (3,)


def _describe_output(output: object) -> str:
    """Return the type of a model's output, with the dtype and shape of an array or tensor."""
    if hasattr(output, "dtype") and hasattr(output, "shape"):
        return f"{output.dtype} {list(output.shape)}"
    if isinstance(output, list | tuple) and output:
        return f"a {type(output).__name__} of {len(output)} x {_describe_output(output[0])}"
    return type(output).__name__


class ProgramOutput:
    """A video file or a folder of images that a program wrote.

    Its attributes are known once the first frame has been read.

    Attributes:
        lossy: Whether the frames were saved with lossy compression.
        size: The height and width of the frames.
        fps: The frame rate, or 0 if the output states none.
    """

    def __init__(self, path: Path, color_conversion: str = "exact") -> None:
        self._path = path
        self._color_conversion = color_conversion
        self.lossy = False
        self.size = (0, 0)
        self.fps = 0.0

    def frames(self) -> Iterator[Frames]:
        """Yield the frames one at a time, as uint8 RGB [H, W, 3].

        Raises:
            ValueError: If the output is not a readable video, or has corrupt frames.
        """
        from metrics.decoding import VideoError, VideoReader

        try:
            reader = VideoReader(
                self._path, max_damaged=0, color_conversion=cast("ColorConversion", self._color_conversion)
            )
            properties = reader.probe()
            self.lossy = bool(properties.lossy)
            self.size = (properties.height, properties.width)
            self.fps = float(properties.fps) if properties.fps_known else 0.0
            for chunk in reader.frames(chunk=1):
                yield chunk[0]
        except VideoError as error:
            raise ValueError(str(error)) from error
