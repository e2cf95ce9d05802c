"""Validate the frames that a method returns against `generators.api`.

Frames are converted to uint8 arrays, and must have the requested resolution and number.
"""

from collections.abc import Generator, Iterable, Iterator

import numpy as np

from baselines.model_output import InvalidFramesError, OutputConverter, split_chunks
from bench.errors import MethodFailure
from generators.api import Frames, InitialChunk, Method, Request


def generate_checked_chunks(
    method: Method, name: str, request: Request, start: InitialChunk, shared: int
) -> Iterator[Frames]:
    """Yield the validated chunks that a method generates after the `shared` frames of the first chunk.

    Raises:
        MethodFailure: A chunk is invalid, or the total number of frames is wrong.
    """
    chunks: object = method.generate(request, start)
    if not isinstance(chunks, Iterable):
        raise MethodFailure(f"{name}: `generate` returned {type(chunks).__name__}; it must yield arrays of frames")
    missing = expected = request.num_frames - shared
    converter = OutputConverter(name, getattr(method, "value_range", None))
    previous = start.frames[:shared]
    try:
        for output in split_chunks(chunks):
            chunk = validate_frames(converter.convert(output, previous), request, name)
            missing -= len(chunk)
            if missing < 0:
                break
            previous = chunk
            yield chunk
    except InvalidFramesError as error:  # A `ChunkModel` raises it too.
        raise MethodFailure(str(error)) from None
    finally:
        if isinstance(chunks, Generator):  # A rejected method must leave its `with` blocks during its own step.
            chunks.close()
    if missing:
        problem = f"stopped {missing} frames short" if missing > 0 else f"yielded at least {-missing} frames too many"
        breakdown = f" ({request.num_frames} minus the {shared} of the first chunk)" if shared else ""
        raise MethodFailure(f"{name} {problem}: it must yield exactly {expected} new frames{breakdown}")


def validate_frames(frames: object, request: Request, method: str) -> Frames:
    """Return the chunk if it is a uint8 array [t, H, W, 3] at the requested resolution, else raise MethodFailure."""
    expected = f"uint8 [t, {request.height}, {request.width}, 3]"
    if not isinstance(frames, np.ndarray):
        raise MethodFailure(f"{method} yielded {type(frames).__name__}; yield NumPy arrays, {expected}")
    if frames.dtype != np.uint8:
        raise MethodFailure(f"{method} yielded {frames.dtype} frames; yield {expected}, values 0..255")
    if frames.ndim != 4 or frames.shape[1:] != (request.height, request.width, 3) or not len(frames):
        raise MethodFailure(f"{method} yielded frames of shape {list(frames.shape)}; yield {expected} with t >= 1")
    return frames
