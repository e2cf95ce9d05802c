"""The digits with which every output prints a score.

A metric has its usual decimals. It gets more if a mark or a verdict would otherwise separate two numbers that look
equal. A user's metric has no known scale, so it gets as many as it takes to tell all models apart.

| Score | Printed digits |
|---|---|
| VBench's scores from 0 to 1, SSIM and LPIPS | Four decimals |
| Other built-in metrics | See `format_value` |
| The time to failure and the motion in a scorecard | One decimal |
| The tables of videos and models that `score` prints | Up to four significant digits, if that is more |
| A protocol's table | The digits of its paper |

MAWE, SCuts and CLIP get no further decimals in a report with Table 1, where equal printed means share their place.

Example:
    >>> format_value(6069.7), format_value(52.34), format_value(0.04), format_value(0.00123), format_value(None)
    ('6069.7', '52.34', '0.04', '0.0012', '–')
    >>> format_value(0.98645, decimals=4), format_value(0.00004, decimals=4)
    ('0.9865', '4e-05')
    >>> format_value(0.99812, decimals=4), format_value(0.0123456, decimals=5), format_value(1.236e-7, decimals=10)
    ('0.9981', '0.01235', '1.236e-07')
"""

import math
from collections.abc import Iterable, Sequence
from itertools import pairwise

from bench.analysis.stats.intervals import DECIBELS
from bench.analysis.temporal.derived_scores import DYNAMIC_DEGREE_LONG
from bench.analysis.temporal.windows import VBENCH, column_metric, column_reading
from bench.analysis.titles import CARDS
from bench.inputs.result_files.imports import is_imported_column
from bench.inputs.result_files.reader import get_video_scale
from metrics.api import MetricInfo
from metrics.reference.fidelity import IDENTICAL_PSNR

MAX_SIGNIFICANT_DIGITS = 7
"""Further digits are rounding errors of 32-bit floats."""

FRACTION_DECIMALS = 4
"""The decimals of a score with a maximum of 1, on which models differ in the third or fourth decimal."""

FRACTION_UNITS = ("cosine", "cosine, fused", "0..1", "1 - difference / 255", "1 if equal", "0 if equal", "imported")
"""The units that mark a plugin's or an imported score as such a fraction. No table rewords their units."""


def get_usual_decimals(column: MetricInfo) -> int:
    """Return the fewest decimals of a column. Those of a built-in metric are on its card, whatever its title and unit.

    Example:
        >>> get_usual_decimals(MetricInfo("flickering@std_2s", "Any title", "any unit", "lower", "1"))
        4
    """
    metric = column_metric(column.name)
    if column.is_built_in and metric in CARDS and CARDS[metric].decimals:
        return CARDS[metric].decimals
    if is_imported_column(column) and get_video_scale(metric) > 1:  # Such as the imaging quality, from 0 to 100
        return 0
    is_derived_fraction = column_reading(column.name) == VBENCH or metric == DYNAMIC_DEGREE_LONG.name
    return FRACTION_DECIMALS if is_derived_fraction or column.unit in FRACTION_UNITS else 0


def choose_decimals(column: MetricInfo, means: Iterable[float | None]) -> int:
    """Return the usual decimals of a column or, for a user's metric, at least those that tell the means apart."""
    usual = get_usual_decimals(column)
    return usual if column.is_built_in or is_imported_column(column) else max(usual, count_decimals(means))


def widen_decimals(decimals: int, pairs: Sequence[tuple[float, float]]) -> int:
    """Raise a number of decimals until the two values of each pair look different, unless they are equal.

    Example:
        >>> widen_decimals(0, [(0.412, 0.414)]), widen_decimals(0, [(0.412, 0.418), (0.3, 0.1 + 0.2)])
        (3, 0)
    """
    unequal = [pair for pair in pairs if not is_same_mean(*pair)]
    while any(round_value(first, decimals) == round_value(second, decimals) for first, second in unequal):
        decimals += 1
    return decimals


def round_value(value: float, decimals: int) -> float:
    """Return the number that `format_value` prints."""
    return float(format_value(value, decimals=decimals))


def is_same_mean(first: float, second: float) -> bool:
    """Return whether two means are equal up to floating-point rounding.

    Example:
        >>> is_same_mean(0.1 + 0.2, 0.3), is_same_mean(0.3, 0.31)
        (True, False)
    """
    return math.isclose(first, second, rel_tol=1e-9, abs_tol=1e-12)


def is_identical(value: float, unit: str) -> bool:
    """Return whether a value is the placeholder PSNR of a video that is identical to its reference."""
    return unit == DECIBELS and value > IDENTICAL_PSNR - 1


def format_value(value: float | None, unit: str = "", decimals: int = 0) -> str:
    """Format a number with one decimal from 100, two decimals from 0.1, and two significant digits below that.

    Args:
        value: The number. None is formatted as a dash.
        unit: The metric's unit, for `is_identical`. It does not affect the digits.
        decimals: The fewest decimals to show. See `choose_decimals`.
    """
    if value is None:
        return "–"
    if is_identical(value, unit):
        return "identical"
    size = abs(value)
    if decimals > 2 and size >= max(0.001, 10 ** (1 - decimals)):  # These decimals show two significant digits.
        return f"{value:.{decimals}f}"
    if size >= 100:
        return f"{value:.{max(1, decimals)}f}"
    if size >= 0.0995 or size == 0:  # Two significant digits would round 0.0995 to 0.1.
        return f"{value:z.{max(2, decimals)}f}"
    return format_significant(value, 2, decimals)


def format_significant(value: float, digits: int, decimals: int = 0) -> str:
    """Format a number with `digits` significant digits, or with more if it needs them to show `decimals` decimals."""
    if not decimals or not value or not math.isfinite(value):
        return f"{value:.{digits}g}"
    needed_digits = decimals + math.floor(math.log10(abs(value))) + 1
    return f"{value:#.{needed_digits}g}" if needed_digits > digits else f"{value:.{digits}g}"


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
