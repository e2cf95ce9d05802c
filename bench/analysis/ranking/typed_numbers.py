"""Read the numbers in a column that a user has typed for print, such as `12,500`, `0.69†`, `1.3B` or `4.2 s`.

Example:
    >>> read_numbers(["950", "12,500", "0.69†", "n/a"]), read_numbers(["1.3B", "600M"])
    ({'950': 950.0, '12,500': 12500.0, '0.69†': 0.69}, {'1.3B': 1300000000.0, '600M': 600000000.0})
"""

import re
from collections.abc import Iterable, Sequence
from decimal import Decimal
from typing import NamedTuple

MULTIPLIERS = {"k": 10**3, "K": 10**3, "M": 10**6, "B": 10**9, "G": 10**9, "T": 10**12}

_MISSING = re.compile(r"[-‐‑‒–—―−]*|n/a|n\.a\.|na|nan|oom|/", re.IGNORECASE)

_NUMBER = re.compile(
    r"""(?P<sign>[-+−]?)(?:(?P<currency>[$€£¥])\s?)?
    (?: (?P<grouped>[1-9][0-9]{0,2}(?:,[0-9]{3})+(?:\.[0-9]+)? | [1-9][0-9]{0,2}(?:\s[0-9]{3})+(?:\.[0-9]+)?)
      | (?P<decimal_comma>[0-9]+,[0-9]+)
      | (?P<plain>(?:[0-9]+\.?[0-9]*|\.[0-9]+)(?:[eE][-+]?[0-9]{1,2})?) )
    (?:\s?±\s?[0-9.,]+)?
    \s?(?P<suffix>[A-Za-zµμ%×/$€£¥]*)
    (?:\s?±\s?[$€£¥]?[0-9.,]+\s?[A-Za-zµμ%×/$€£¥]*)?
    \s?[*†‡§¶]*""",
    re.VERBOSE,
)

_UNIT_WORD = re.compile(r"(x|fps)|(step|frame|token|gpu|nfe|sec|second|min|minute|hour|day)s?", re.IGNORECASE)
"""The units whose case and plural mean nothing. Others must be equal as typed, because of Mb and MB, or m and ms."""

_ONE_SEPARATOR = re.compile(r"[1-9][0-9]{0,2}[.,][0-9]{3}")
"""A number whose separator may mark either the thousands or the decimals."""


class UnreadableNumberError(ValueError):
    """The cells of a column cannot be ordered with certainty. The message is a clause that quotes the cause."""


class _TypedNumber(NamedTuple):
    text: str
    digits: str
    multiplier: int
    unit: str
    value: float


def is_missing(text: str) -> bool:
    """Return whether a cell states no value: it is empty, a dash, a slash, `n/a` or `OOM`."""
    return _MISSING.fullmatch(text) is not None


def read_numbers(texts: Iterable[str], file_cells: Iterable[str] = ()) -> dict[str, float]:
    """Return the number in each cell of a column that is not missing, by its text.

    A file has one decimal separator, so a decimal comma in any of `file_cells` also counts for this column.

    Raises:
        UnreadableNumberError: A cell is no number, or the other cells give it a second reading.
    """
    numbers = [_parse(text) for text in texts if not is_missing(text)]
    for number in numbers:
        _refuse_other_unit(number, numbers)
    _refuse_second_reading(numbers, [*(number.text for number in numbers), *file_cells])
    return {number.text: number.value for number in numbers}


def _parse(text: str) -> _TypedNumber:
    match = _NUMBER.fullmatch(text)
    if match is None:
        raise UnreadableNumberError(f"“{text}” is not a number")
    digits = match["grouped"] or match["decimal_comma"] or match["plain"]
    has_decimal_comma = bool(match["decimal_comma"])
    magnitude = Decimal(digits.replace(",", ".") if has_decimal_comma else re.sub(r"[,\s]", "", digits))
    multiplier = MULTIPLIERS.get(match["suffix"], 1)
    value = float(magnitude * multiplier) * (-1 if match["sign"] in ("-", "−") else 1)
    unit = (match["currency"] or "") + (_normalize_unit(match["suffix"]) if multiplier == 1 else "")
    if "€" in unit and "." in digits and _ONE_SEPARATOR.fullmatch(digits):
        raise UnreadableNumberError(f"the point in “{text}” may mark the thousands or the decimals")
    return _TypedNumber(text, digits, multiplier, unit, value)


def _normalize_unit(unit: str) -> str:
    word = _UNIT_WORD.fullmatch(unit.replace("×", "x"))
    return (word[1] or word[2]).lower() if word else unit


def _refuse_other_unit(number: _TypedNumber, column: Sequence[_TypedNumber]) -> None:
    for other in column:
        lacks_multiplier = number.multiplier == 1 < other.multiplier and 0 < abs(number.value) < other.multiplier / 1000
        if number.unit != other.unit or lacks_multiplier:  # Beside 1.3B, 14 may mean 14B.
            raise UnreadableNumberError(f"“{number.text}” and “{other.text}” may have different units")


def _refuse_second_reading(column: Sequence[_TypedNumber], file_cells: Iterable[str]) -> None:
    """Refuse `1,250` and `1.250` in a file with a decimal comma, unless both readings give the column one order."""
    ambiguous = [number for number in column if _ONE_SEPARATOR.fullmatch(number.digits)]
    separators = {"," in number.digits for number in ambiguous}
    if not ambiguous or (len(ambiguous) == len(column) and len(separators) == 1):
        return
    for cell in file_cells:
        if (match := _NUMBER.fullmatch(cell)) and match["decimal_comma"]:
            raise UnreadableNumberError(f"“{ambiguous[0].text}” has two readings beside the decimal comma of “{cell}”")
