"""Total scores: weighted means of a results table's columns, as reported in papers.

If a column is missing, the total is undefined and lists the missing columns. A mean of the remaining columns could be
mistaken for the real total.

Example:
    >>> total = Formula("total", {"quality": 4, "semantic": 1})
    >>> totals({"quality": 85.0, "semantic": 80.0}, [total])["total"].value
    84.0
    >>> totals({"quality": 85.0}, [total])["total"]
    Total(value=None, missing=('semantic',))
"""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field


@dataclass(frozen=True)
class Formula:
    """The definition of a total in terms of columns and earlier totals.

    Attributes:
        name: The name of the total.
        weights: The weight of each column or earlier total, by name.
        divisor: The divisor of the weighted sum. None uses the sum of the weights, which gives a weighted mean.
        ranges: The (min, max) of columns that are first rescaled to the range 0 to `full`, without clamping.
        full: The top of the table's scale: 1 for fractions, 100 for percentages.
        steps: The (min, max) of an integer rating. If given, the total is rounded up and clamped to this range.
    """

    name: str
    weights: Mapping[str, float]
    divisor: float | None = None
    ranges: Mapping[str, tuple[float, float]] = field(default_factory=dict)
    full: float = 1.0
    steps: tuple[float, float] | None = None

    def of(self, columns: Mapping[str, float]) -> float:
        """Compute the total. `columns` must contain every name in `weights`."""
        terms = (weight * self._rescale(name, columns[name]) for name, weight in self.weights.items())
        total = math.fsum(terms) / (math.fsum(self.weights.values()) if self.divisor is None else self.divisor)
        return total if self.steps is None else min(max(math.ceil(total), self.steps[0]), self.steps[1])

    def _rescale(self, name: str, value: float) -> float:
        if name not in self.ranges:
            return value
        low, high = self.ranges[name]
        return self.full * (value - low) / (high - low)


@dataclass(frozen=True)
class Total:
    """The value of a total, or None and the missing columns. Intermediate totals are never listed as missing."""

    value: float | None
    missing: tuple[str, ...] = ()


def totals(columns: Mapping[str, float | None], formulas: Sequence[Formula]) -> dict[str, Total]:
    """Compute all totals by name. Each formula must come after the formulas that it depends on.

    If `columns` already contains a total, later formulas use that value instead of the computed one.
    """
    known = {name: value for name, value in columns.items() if value is not None}
    missing_by_total: dict[str, tuple[str, ...]] = {}
    results: dict[str, Total] = {}
    for formula in formulas:
        unknown = [name for name in formula.weights if name not in known]
        missing = tuple(dict.fromkeys(column for name in unknown for column in missing_by_total.get(name, (name,))))
        if missing:
            results[formula.name] = Total(None, missing)
            missing_by_total[formula.name] = missing
            continue
        value = formula.of(known)
        results[formula.name] = Total(value)
        known.setdefault(formula.name, value)
    return results
