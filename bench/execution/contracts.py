"""Validate the frames and scores that plugins return against `generators.api` and `metrics.api`.

Frames are converted to uint8 arrays, and must have the requested resolution and number. Scores are converted to plain
numbers, strings and lists: NumPy scalars and arrays become Python values, non-finite numbers become None, and any other
type is an error.

Example:
    >>> validate_score(Score(np.float32(1.5)), "mawe").value
    1.5
"""

from __future__ import annotations

import math
from collections.abc import Generator, Iterable, Iterator, Mapping, Sequence
from numbers import Real

import numpy as np

from baselines.model_output import InvalidFramesError, OutputConverter, split_chunks
from bench.errors import MethodFailure, MetricFailure, sanitize
from bench.store.records import MAX_STORED_INT, Number
from generators.api import Frames, InitialChunk, Method, Request
from metrics.api import Score

NO_REASON = "the metric gave no value and no reason"
"""The reason that is stored if a metric returns neither a value nor a reason."""


# -- frames ----------------------------------------------------------------------------------------------------------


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


# -- scores ----------------------------------------------------------------------------------------------------------


def validate_score(score: object, metric: str) -> Score:
    """Convert the result of a metric's `compute` to plain Python values. Raise MetricFailure if it is invalid."""
    if not isinstance(score, Score):
        raise MetricFailure(f"{metric} returned {type(score).__name__}; return a metrics.api.Score")
    for mapping in (score.parts, score.series):
        if not isinstance(mapping, Mapping):
            raise MetricFailure(f"{metric} returned {type(mapping).__name__} for parts or series; return a dict")
        for name in mapping:
            if not isinstance(name, str):
                raise MetricFailure(f"{metric} returned parts or series with the key {name!r}; keys must be strings")
    value = None if score.value is None else _to_float(score.value, f"{metric} returned the value")
    reason = sanitize(score.reason) if isinstance(score.reason, str) else ""
    if value is None and not reason:
        reason = f"the value is {score.value}, not a finite number" if score.value is not None else NO_REASON
    return Score(
        value,
        {
            sanitize(name): _convert_part(part, f"{metric} returned parts[{name!r}]")
            for name, part in score.parts.items()
        },
        {
            sanitize(name): _convert_series(values, f"{metric} returned series[{name!r}]")
            for name, values in score.series.items()
        },
        reason,
    )


def _to_python_scalar(value: object) -> object:
    """Convert a NumPy scalar or 0-dimensional array to a Python value. Return other values unchanged."""
    if isinstance(value, np.generic) or (isinstance(value, np.ndarray) and value.ndim == 0):
        return value.item()
    return value


def _to_float(value: object, context: str) -> float | None:
    """Convert a real number to a float, or to None if it is not finite. `context` starts the error message."""
    if type(value) is float:  # The checks below are ten times slower.
        return value if math.isfinite(value) else None
    number = _to_python_scalar(value)
    if not isinstance(number, Real):
        raise MetricFailure(f"{context} {_describe_value(value)}; return a float or None")
    try:
        as_float = float(number)
    except OverflowError:
        raise MetricFailure(f"{context} {_describe_value(value)}, which is too large; return a float or None") from None
    return as_float if math.isfinite(as_float) else None


def _convert_part(value: object, context: str) -> Number:
    part = _to_python_scalar(value)
    if part is None or isinstance(part, bool):
        return part
    if isinstance(part, str):
        return sanitize(part)
    if isinstance(part, int) and abs(part) <= MAX_STORED_INT:
        return part
    return _to_float(part, context)


def _convert_series(values: object, context: str) -> Sequence[float | None]:
    numbers = values.tolist() if isinstance(values, np.ndarray) and values.ndim == 1 else values
    if not isinstance(numbers, list | tuple | range):
        raise MetricFailure(f"{context} as {_describe_value(values)}; return a list of floats and None")
    if set(map(type, numbers)) == {float} and all(map(math.isfinite, numbers)):
        return list(numbers)  # The usual case. Converting thousands of values per video one by one is much slower.
    return [None if number is None else _to_float(number, context) for number in numbers]


def _describe_value(value: object) -> str:
    if isinstance(value, np.ndarray):
        return f"an array of shape {list(value.shape)}"
    return f"{type(value).__name__} {sanitize(repr(value))[:80]}"
