"""Natural order of file names: frame_2 before frame_10, and t0.25 before t0.5.

A number in a name is a run of the digits 0 to 9. A dot between digits can be a separator (scene 1, frame 10) or a
decimal point (1.10 seconds). Where the two order the names differently, the reading without repeated numbers is taken,
or the one with equal steps. If that does not decide, or two names have the same number, `NaturalOrder.doubt` says so.

Example:
    >>> natural_order(["frame_10.png", "frame_2.png"]).names
    ('frame_2.png', 'frame_10.png')
    >>> natural_order(["t0.5.png", "t0.25.png", "t0.png"]).names
    ('t0.png', 't0.25.png', 't0.5.png')
    >>> natural_order(["frame_1.png", "frame_01.png"]).doubt
    "'frame_01.png' and 'frame_1.png' carry the same number"
"""

from __future__ import annotations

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
"""Of every part of a path: text and numbers in turn, text first."""


@dataclass(frozen=True)
class NaturalOrder:
    """Names in order, and any doubt about it.

    Attributes:
        names: ascending; names whose order is unsure stand by their characters, so that the order is always the same.
        doubt: half a sentence that names the files whose order cannot be known; empty if all of it is sure.
    """

    names: tuple[str, ...]
    doubt: str


def natural_order(names: Sequence[str]) -> NaturalOrder:
    """Returns names, or paths, in the order of the numbers in them."""
    by_whole, by_decimal = _sort_names(names, _INTEGER), _sort_names(names, _DECIMAL)
    if by_whole == by_decimal:
        return NaturalOrder(by_whole, _describe_tie(by_whole, _INTEGER))
    tied = _describe_tie(by_whole, _INTEGER), _describe_tie(by_decimal, _DECIMAL)
    whole = not tied[0] and (bool(tied[1]) or _has_equal_steps(by_whole, _INTEGER))
    decimal = not tied[1] and (bool(tied[0]) or _has_equal_steps(by_decimal, _DECIMAL))
    if whole != decimal:
        return NaturalOrder(by_whole if whole else by_decimal, "")
    first, second = next((a, b) for a, b in zip(by_whole, by_decimal, strict=True) if a != b)
    return NaturalOrder(by_whole, f"the dots in {first!r} and {second!r} can be decimal points or separators")


def _sort_names(names: Sequence[str], numbers: re.Pattern[str]) -> tuple[str, ...]:
    return tuple(sorted(names, key=lambda name: (_sort_key(name, numbers), name)))


def _sort_key(name: str, numbers: re.Pattern[str]) -> SortKey:
    """Returns what names are compared by. The ending comes last: else "t0.png" would follow "t0.5.png"."""
    path = PurePath(name)
    last = (path.stem, path.suffix) if any(map(str.isalpha, path.suffix)) else (path.name, "")
    return tuple(_split_numbers(part, numbers) for part in (*path.parts[:-1], *last))


def _split_numbers(text: str, numbers: re.Pattern[str]) -> tuple[str | Decimal, ...]:
    convert: tuple[Callable[[str], str], type[Decimal]] = str, Decimal
    return tuple(convert[i % 2](piece) for i, piece in enumerate(numbers.split(text)))


def _describe_tie(ordered: Sequence[str], numbers: re.Pattern[str]) -> str:
    for one, other in pairwise(ordered):
        if one != other and _sort_key(one, numbers) == _sort_key(other, numbers):
            return f"{one!r} and {other!r} carry the same number"
    return ""


def _has_equal_steps(ordered: Sequence[str], numbers: re.Pattern[str]) -> bool:
    """Returns whether one number grows by the same step from name to name while all else stays.

    Seconds are rounded in names (0.333, 0.667, 1): steps of decimals may differ by two units in the last place.
    """
    flat = [[piece for part in _sort_key(name, numbers) for piece in part] for name in ordered]
    if len({len(pieces) for pieces in flat}) != 1:
        return False
    moving = [column for column in zip(*flat, strict=True) if len(set(column)) > 1]
    values = [Fraction(value) for column in moving for value in column if isinstance(value, Decimal)]
    if len(moving) != 1 or len(values) != len(ordered):
        return False
    steps = [b - a for a, b in pairwise(values)]
    digits = max(len(run.partition(".")[2]) for name in ordered for run in numbers.findall(name))
    return max(steps) - min(steps) <= (Fraction(2, 10**digits) if digits else 0)
