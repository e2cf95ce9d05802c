"""Extrapolate the time of a long computation from a few calls of its expensive functions.

A video repeats the same calls of its networks thousands of times. Only the first calls with each shape of arguments
run. The others return the last result at once, and count with the measured time.
"""

import statistics
from collections.abc import Callable, Hashable
from dataclasses import dataclass, field
from functools import wraps
from typing import Any

from torch import Tensor

MIN_SECONDS = 0.5
MAX_CALLS = 5
"""After one call that warms up, calls are timed until they have taken `MIN_SECONDS`, or until there are `MAX_CALLS`."""


@dataclass(eq=False)
class _Sample:
    """The calls of a function with one shape of arguments."""

    seconds: list[float] = field(default_factory=list)
    result: Any = None

    @property
    def is_complete(self) -> bool:
        timed = self.seconds[1:]
        return sum(timed) >= MIN_SECONDS or len(timed) >= MAX_CALLS

    @property
    def typical_seconds(self) -> float:
        return statistics.median(self.seconds[1:] or self.seconds)


class CallSampler:
    """Times a computation as if every call of the wrapped functions ran, warmed up. These must not call each other.

    Args:
        read_clock: Waits until the device has finished its work, and returns the time in seconds.
    """

    def __init__(self, read_clock: Callable[[], float]) -> None:
        self._read_clock = read_clock
        self._calls: list[_Sample] = []
        self._executed_seconds = 0.0

    def wrap(self, function: Callable[..., Any]) -> Callable[..., Any]:
        """Return a function that calls `function` only until its time is known."""
        samples: dict[Hashable, _Sample] = {}

        @wraps(function)
        def call(*arguments: Any, **options: Any) -> Any:
            shapes = tuple(value.shape for value in (*arguments, *options.values()) if isinstance(value, Tensor))
            sample = samples.setdefault(shapes, _Sample())
            self._calls.append(sample)
            if not sample.is_complete:
                sample.result = None  # It must not add to the peak memory.
                start = self._read_clock()
                sample.result = function(*arguments, **options)
                sample.seconds.append(self._read_clock() - start)
                self._executed_seconds += sample.seconds[-1]
            return sample.result

        return call

    def measure[T](self, compute: Callable[[], T]) -> tuple[T, float]:
        """Return the result of a computation, and its extrapolated time in seconds."""
        self._calls.clear()
        self._executed_seconds = 0.0
        start = self._read_clock()
        result = compute()
        other_seconds = self._read_clock() - start - self._executed_seconds
        return result, other_seconds + sum(sample.typical_seconds for sample in self._calls)
