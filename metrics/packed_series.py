"""Hold the series of many videos in memory. As lists of floats, those of a one-minute video take almost 1 MB.

Example:
    >>> series = PackedSeries({"luma": [0.5, None, 0.25]})
    >>> series["luma"]
    [0.5, None, 0.25]
    >>> to_array(series, "luma")
    array([0.5 ,  nan, 0.25])
"""

import math
import struct
from collections.abc import Iterator, Mapping, Sequence

import numpy as np
from numpy.typing import NDArray

from metrics.api import Series

SeriesLike = Mapping[str, Sequence[float | None] | NDArray[np.float64]]
"""Series as lists, as arrays, or packed."""


class PackedSeries(Mapping[str, Sequence[float | None]]):
    """One score's series in a quarter of the memory of lists.

    Every lookup builds a new list, so look a series up once, outside of loops. Convert the mapping with `dict` before
    passing it to a metric, because plugins expect a plain dict.

    Args:
        series: The values by name. They must be finite or None.
        original: The series that `series` was derived from. A series that was only shortened shares its memory.

    Attributes:
        arrays: The read-only values by name, with NaN where they are undefined.
        incomplete: The names of the series that have undefined values.
    """

    def __init__(self, series: Series, original: PackedSeries | None = None) -> None:
        self.arrays: dict[str, NDArray[np.float64]] = {}
        self.incomplete: tuple[str, ...] = ()
        for name, values in series.items():
            try:
                array = _pack(values)
            except struct.error:  # Some values are None. Searching for them first would triple the time.
                array = _pack([math.nan if value is None else value for value in values])
                self.incomplete += (name,)
            if original is not None and name in original:
                beginning = original.arrays[name][: len(array)]
                if beginning.tobytes() == array.tobytes():
                    array = beginning
            self.arrays[name] = array

    def __getitem__(self, name: str) -> Sequence[float | None]:
        values: list[float] = self.arrays[name].tolist()
        if name in self.incomplete:
            return [None if math.isnan(value) else value for value in values]
        return values

    def __contains__(self, name: object) -> bool:
        return name in self.arrays

    def __iter__(self) -> Iterator[str]:
        return iter(self.arrays)

    def __len__(self) -> int:
        return len(self.arrays)

    def __repr__(self) -> str:
        return f"PackedSeries({dict(self)})"


def _pack(values: Sequence[float | None]) -> NDArray[np.float64]:
    """Return a read-only array, three times faster than `np.array`. Raise `struct.error` if a value is None."""
    return np.frombuffer(struct.pack(f"{len(values)}d", *values), np.float64)


def to_array(series: SeriesLike, name: str) -> NDArray[np.float64]:
    """Return one series as a new array, with NaN for undefined values. Packed series skip the conversion to a list."""
    values = series.arrays[name] if isinstance(series, PackedSeries) else series[name]
    return np.array(values, dtype=np.float64)


def has_values(series: SeriesLike, name: str) -> bool:
    """Return whether a series exists and is not empty."""
    by_name = series.arrays if isinstance(series, PackedSeries) else series
    return name in by_name and len(by_name[name]) > 0


def count_values(series: Series) -> dict[str, int]:
    """Return the length of each series."""
    by_name = series.arrays if isinstance(series, PackedSeries) else series
    return {name: len(values) for name, values in by_name.items()}


def is_complete(series: Series) -> bool:
    """Return whether all values of all series are defined."""
    if isinstance(series, PackedSeries):
        return not series.incomplete
    return not any(None in values for values in series.values())
