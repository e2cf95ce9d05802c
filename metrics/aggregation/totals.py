"""Totals of a table: weighted means of its columns, as papers print them.

A total that lacks a column has no value and names what it lacks; a sum over the rest would look like a real one.

Example:
    >>> total = Formula("total", {"quality": 4, "semantic": 1})
    >>> totals({"quality": 85.0, "semantic": 80.0}, [total])["total"].value
    84.0
    >>> totals({"quality": 85.0}, [total])["total"]
    Total(value=None, missing=('semantic',))
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

__all__ = ["Formula", "Total", "totals"]


@dataclass(frozen=True)
class Formula:
    """How a total is made of columns, and of the totals before it.

    Attributes:
        name: of the total.
        weights: weight of every column, or earlier total, by name.
        divisor: what the weighted sum is divided by; None for the sum of the weights, which makes it a mean.
        ranges: columns that are stretched first: their (lowest, highest) value becomes 0 and `full`; not clamped.
        full: highest value of the table's scale: 1 for fractions, 100 for percent.
        steps: for a score in steps, its lowest and highest one: the sum is rounded up to a whole number between them.
    """

    name: str
    weights: Mapping[str, float]
    divisor: float | None = None
    ranges: Mapping[str, tuple[float, float]] = field(default_factory=dict)
    full: float = 1.0
    steps: tuple[float, float] | None = None

    def of(self, columns: Mapping[str, float]) -> float:
        """Returns the total of columns that are all there."""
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
    """A total, or the columns that it lacks: columns of the table, not totals between."""

    value: float | None
    missing: tuple[str, ...] = ()


def totals(columns: Mapping[str, float | None], formulas: Sequence[Formula]) -> dict[str, Total]:
    """Returns every total by name; each formula stands after those that it builds on.

    A total that stands among the columns is taken as it is by the totals that build on it.
    """
    known = {name: value for name, value in columns.items() if value is not None}
    lacking: dict[str, tuple[str, ...]] = {}
    found: dict[str, Total] = {}
    for formula in formulas:
        unknown = [name for name in formula.weights if name not in known]
        missing = tuple(dict.fromkeys(column for name in unknown for column in lacking.get(name, (name,))))
        if missing:
            found[formula.name], lacking[formula.name] = Total(None, missing), missing
            continue
        value = formula.of(known)
        found[formula.name] = Total(value)
        known.setdefault(formula.name, value)
    return found
