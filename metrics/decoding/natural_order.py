"""Natural ordering of file names: frame_2 before frame_10, and t0.25 before t0.5.

A number is a run of ASCII digits. A dot between digits can be a separator (scene 1, frame 10) or a decimal point (1.10
seconds). If the two interpretations give different orders, the one without duplicate numbers wins, or else the one with
equal steps. `NaturalOrder.doubt` reports a remaining ambiguity, including two names with the same number.

Example:
    >>> natural_order(["frame_10.png", "frame_2.png"]).names
    ('frame_2.png', 'frame_10.png')
    >>> natural_order(["t0.5.png", "t0.25.png", "t0.png"]).names
    ('t0.png', 't0.25.png', 't0.5.png')
    >>> natural_order(["frame_1.png", "frame_01.png"]).doubt
    "'frame_01.png' and 'frame_1.png' have the same number"
"""

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from decimal import Decimal
from fractions import Fraction
from itertools import pairwise
from pathlib import PurePath

_INTEGER = re.compile(r"([0-9]+)")
_DECIMAL = re.compile(r"([0-9]+(?:\.[0-9]+)?)")

SortKey = tuple[tuple[str | Decimal, ...], ...]
"""For each component of a path, its text and numbers in alternation, starting with text."""


@dataclass(frozen=True)
class NaturalOrder:
    """Sorted names, and a description of any ambiguity in their order.

    Attributes:
        names: The names in ascending order. Ties are broken alphabetically, so the order is deterministic.
        doubt: A clause that names files whose order is ambiguous, or "" if there are none.
    """

    names: tuple[str, ...]
    doubt: str


def natural_order(names: Sequence[str]) -> NaturalOrder:
    """Sort names or paths by the numbers in them."""
    by_integer = _sort_names(names, _INTEGER)
    by_decimal = _sort_names(names, _DECIMAL)
    if by_integer == by_decimal:
        return NaturalOrder(by_integer, _describe_tie(by_integer, _INTEGER))
    integer_tie = _describe_tie(by_integer, _INTEGER)
    decimal_tie = _describe_tie(by_decimal, _DECIMAL)
    integers_fit = not integer_tie and (bool(decimal_tie) or _has_equal_steps(by_integer, _INTEGER))
    decimals_fit = not decimal_tie and (bool(integer_tie) or _has_equal_steps(by_decimal, _DECIMAL))
    if integers_fit != decimals_fit:
        return NaturalOrder(by_integer if integers_fit else by_decimal, "")
    first, second = next((a, b) for a, b in zip(by_integer, by_decimal, strict=True) if a != b)
    return NaturalOrder(by_integer, f"the dots in {first!r} and {second!r} can be decimal points or separators")


def _sort_names(names: Sequence[str], numbers: re.Pattern[str]) -> tuple[str, ...]:
    return tuple(sorted(names, key=lambda name: (_sort_key(name, numbers), name)))


def _sort_key(name: str, numbers: re.Pattern[str]) -> SortKey:
    """Return the sort key of a name. The file extension is split off, or "t0.png" would sort after "t0.5.png"."""
    path = PurePath(name)
    last = (path.stem, path.suffix) if any(map(str.isalpha, path.suffix)) else (path.name, "")
    return tuple(_split_numbers(part, numbers) for part in (*path.parts[:-1], *last))


def _split_numbers(text: str, numbers: re.Pattern[str]) -> tuple[str | Decimal, ...]:
    convert: tuple[Callable[[str], str], type[Decimal]] = str, Decimal
    return tuple(convert[i % 2](piece) for i, piece in enumerate(numbers.split(text)))


def _describe_tie(ordered: Sequence[str], numbers: re.Pattern[str]) -> str:
    """Return a clause that names the first two names with equal numbers, or "" if there are none."""
    for first, second in pairwise(ordered):
        if first != second and _sort_key(first, numbers) == _sort_key(second, numbers):
            return f"{first!r} and {second!r} have the same number"
    return ""


def _has_equal_steps(ordered: Sequence[str], numbers: re.Pattern[str]) -> bool:
    """Return whether exactly one number varies across the names, and it increases in equal steps.

    Times in file names are rounded (0.333, 0.667, 1), so decimal steps may differ by two units in the last place.
    """
    flat = [[piece for part in _sort_key(name, numbers) for piece in part] for name in ordered]
    if len({len(pieces) for pieces in flat}) != 1:
        return False
    varying = [column for column in zip(*flat, strict=True) if len(set(column)) > 1]
    values = [Fraction(value) for column in varying for value in column if isinstance(value, Decimal)]
    if len(varying) != 1 or len(values) != len(ordered):
        return False
    steps = [b - a for a, b in pairwise(values)]
    digits = max(len(run.partition(".")[2]) for name in ordered for run in numbers.findall(name))
    return max(steps) - min(steps) <= (Fraction(2, 10**digits) if digits else 0)
