"""Convert the score that a metric returns to the plain numbers, strings and lists of a record.

NumPy scalars and arrays become Python values, non-finite numbers become None, and any other type is an error.

Example:
    >>> validate_score(Score(np.float32(1.5)), "mawe").value
    1.5
"""

import math
from collections.abc import Mapping, Sequence
from numbers import Real

import numpy as np

from bench.errors import MetricFailure, sanitize
from bench.store.records import MAX_STORED_INT, Number
from metrics.api import Score

NO_REASON = "the metric gave no value and no reason"
"""The reason that is stored if a metric returns neither a value nor a reason."""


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
