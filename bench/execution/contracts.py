"""Checks what plugins return against `generators.api` and `metrics.api`.

Frames must be uint8 arrays of the right size, and exactly as many as asked for. Scores become plain numbers, texts and
lists: NumPy's scalars and arrays are converted, numbers that are not finite become None, anything else is an error.

Example:
    >>> checked_score(Score(np.float32(1.5)), "mawe").value
    1.5
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from numbers import Real

import numpy as np

from bench.errors import MethodFailure, MetricFailure, sanitize
from bench.store.records import MAX_STORED_INT, Number
from generators.api import Frames, InitialChunk, Method, Request
from metrics.api import Score

NO_REASON = "the metric gave no value and no reason"
"""Reason of a score whose metric gives none."""


# -- frames ----------------------------------------------------------------------------------------------------------


def generate_checked_chunks(
    method: Method, name: str, request: Request, start: InitialChunk, shared: int
) -> Iterator[Frames]:
    """Yields the chunks that a method adds to so many `shared` frames; raises MethodFailure at one that is wrong."""
    chunks: object = method.generate(request, start)
    if not isinstance(chunks, Iterable):
        raise MethodFailure(f"{name}: `generate` returned {type(chunks).__name__}; yield arrays of frames in it")
    missing = wanted = request.num_frames - shared
    for chunk in chunks:
        missing -= len(validate_frames(chunk, request, name))
        if missing < 0:
            break
        yield chunk
    if missing:
        what = f"stopped {missing} frames short" if missing > 0 else f"yielded at least {-missing} frames too many"
        less = f" ({request.num_frames} less the {shared} of the first chunk)" if shared else ""
        raise MethodFailure(f"{name} {what}: {wanted} new frames were asked for{less}; yield exactly those")


def validate_frames(frames: object, request: Request, method: str) -> Frames:
    """Returns one chunk, if it is an array of frames of the right type and size."""
    want = f"uint8 [t, {request.height}, {request.width}, 3]"
    if not isinstance(frames, np.ndarray):
        raise MethodFailure(f"{method} yielded {type(frames).__name__}; yield NumPy arrays, {want}")
    if frames.dtype != np.uint8:
        raise MethodFailure(f"{method} yielded {frames.dtype} frames; yield {want}, values 0..255")
    if frames.ndim != 4 or frames.shape[1:] != (request.height, request.width, 3) or not len(frames):
        raise MethodFailure(f"{method} yielded frames of shape {list(frames.shape)}; yield {want} with t >= 1")
    return frames


# -- scores ----------------------------------------------------------------------------------------------------------


def validate_score(score: object, metric: str) -> Score:
    """Returns what `compute` returned as plain values."""
    if not isinstance(score, Score):
        raise MetricFailure(f"{metric} returned {type(score).__name__}; return a metrics.api.Score")
    for mapping in (score.parts, score.series):
        if not isinstance(mapping, Mapping):
            raise MetricFailure(f"{metric} returned {type(mapping).__name__} for parts or series; return a dict")
        for name in mapping:
            if not isinstance(name, str):
                raise MetricFailure(f"{metric} returned parts or series under {name!r}; name them by texts")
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
            sanitize(name): _convert_series(own, f"{metric} returned series[{name!r}]")
            for name, own in score.series.items()
        },
        reason,
    )


def _to_python_scalar(value: object) -> object:
    """Returns NumPy's scalars and arrays of one number as Python's."""
    if isinstance(value, np.generic) or (isinstance(value, np.ndarray) and value.ndim == 0):
        return value.item()
    return value


def _to_float(value: object, what: str) -> float | None:
    """Returns a real number as a float, None if it is not finite."""
    number = _to_python_scalar(value)
    if not isinstance(number, Real):
        raise MetricFailure(f"{what} {_describe_value(value)}; return a float or None")
    try:
        as_float = float(number)
    except OverflowError:
        raise MetricFailure(f"{what} {_describe_value(value)}, which is too large; return a float or None") from None
    return as_float if math.isfinite(as_float) else None


def _convert_part(value: object, what: str) -> Number:
    part = _to_python_scalar(value)
    if part is None or isinstance(part, bool):
        return part
    if isinstance(part, str):
        return sanitize(part)
    if isinstance(part, int) and abs(part) <= MAX_STORED_INT:
        return part
    return _to_float(part, what)


def _convert_series(values: object, what: str) -> Sequence[float | None]:
    numbers = values.tolist() if isinstance(values, np.ndarray) and values.ndim == 1 else values
    if not isinstance(numbers, list | tuple | range):
        raise MetricFailure(f"{what} as {_describe_value(values)}; return a list of floats and None")
    return [None if number is None else _to_float(number, what) for number in numbers]


def _describe_value(value: object) -> str:
    if isinstance(value, np.ndarray):
        return f"an array of shape {list(value.shape)}"
    return f"{type(value).__name__} {sanitize(repr(value))[:80]}"
