"""Choose how many decimals a table needs to tell its models apart on a user's metric, whose scale is unknown."""

from __future__ import annotations

import math
from collections.abc import Iterable
from itertools import pairwise

MAX_SIGNIFICANT_DIGITS = 7
"""Further digits are rounding errors of 32-bit floats."""


def count_decimals(values: Iterable[float | None]) -> int:
    """Return the number of decimals at which the two closest values differ by at least one unit.

    Example:
        >>> count_decimals([0.9981, 0.9987, 0.95]), count_decimals([12.0, 30.0]), count_decimals([0.3, 0.1 + 0.2, None])
        (4, 0, 0)
    """
    numbers = sorted(value for value in values if value is not None and math.isfinite(value))
    decimals = 0
    for low, high in pairwise(numbers):
        gap = high - low
        if gap > max(abs(low), abs(high)) * 10**-MAX_SIGNIFICANT_DIGITS:
            exponent = round(math.log10(gap), 6)  # 0.998 - 0.997 may be slightly less than 0.001.
            decimals = max(decimals, -math.floor(exponent))
    return decimals
