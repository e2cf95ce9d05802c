"""Print a workbook's number as its sheet shows it, with a decimal point.

Example:
    >>> format_number(0.853, "0.0%"), format_number(81 / 3.51, "0.00"), format_number(1.3e9, '0.0,,,"B"')
    ('85.3%', '23.08', '1.3B')
    >>> format_number(0.5, "# ?/?") is None
    True
"""

import re
from collections.abc import Sequence
from decimal import ROUND_HALF_UP, Decimal, localcontext

GENERAL_DIGITS = 10
"""The significant digits of a fraction without a format, in a column that is wide enough."""

STORED_DIGITS = 15
"""The significant digits that a spreadsheet keeps before it rounds for display."""

_SECTION_SEPARATOR = re.compile(r';(?=(?:[^"]*"[^"]*")*[^"]*$)')
"""A semicolon outside of quotes. The sections are for positive numbers, negative numbers, zero and text."""

_TOKEN = re.compile(
    r"""(?P<general>General|@)
    | (?P<number>(?P<whole>[#?0]+(?:,[#?0]+)*)?(?:\.(?P<decimals>[#?0]+))?(?<=[#?0])(?P<thousands>,*)
        (?:E\+(?P<exponent>0+))?)
    | "(?P<quoted>[^"]*)" | \\(?P<escaped>.) | \[\$(?P<currency>[^-\]]*)[^\]]*\]
    | (?P<literal>[-+%$€£¥×±†‡~()x\s])
    | [_*]. | \[(?:black|blue|cyan|green|magenta|red|white|yellow|color\s?\d+)\]""",
    re.VERBOSE | re.IGNORECASE,
)
"""One part of a format. Padding and colors print nothing."""


def format_number(value: float, code: str) -> str | None:
    """Return a number in a format such as `0.0%`, or None if that is unsupported, like fractions and conditions.

    Zero stays a number, even if the format shows a dash or nothing for it, as Excel's Comma Style does.
    """
    sections = _SECTION_SEPARATOR.split(code)
    if value:
        return _apply_sections(value, sections)
    texts = (_apply_sections(0, own) for own in (sections, sections[:1]))
    return next((text for text in texts if text is None or "0" in text), "0")


def _apply_sections(value: float, sections: Sequence[str]) -> str | None:
    position = 1 if value < 0 else 2 if value == 0 else 0
    has_own_section = position < len(sections) and sections[position] != "@"
    section = sections[position if has_own_section else 0]
    tokens = list(_TOKEN.finditer(section))
    numbers = [token for token in tokens if token["number"] or token["general"]]
    is_engineering = any(token["exponent"] and token["whole"] != "0" for token in numbers)
    hides_sign = value < 0 and has_own_section and {*"-−("}.isdisjoint(section)  # Only a color may show it.
    if "".join(token[0] for token in tokens) != section or len(numbers) > 1 or is_engineering or hides_sign:
        return None

    magnitude = abs(Decimal(f"{value:.{STORED_DIGITS}g}")) * 100 ** sum(token["literal"] == "%" for token in tokens)
    parts = ["-" if value < 0 and not has_own_section else ""]
    for token in tokens:
        if token["general"]:
            parts.append(f"{float(magnitude):.{GENERAL_DIGITS if magnitude < 10**GENERAL_DIGITS else STORED_DIGITS}g}")
        elif token["number"]:
            parts.append(_format_digits(magnitude / 1000 ** len(token["thousands"]), token))
        else:
            parts.append(token["quoted"] or token["escaped"] or token["currency"] or token["literal"] or "")
    return "".join(parts).strip()


def _format_digits(magnitude: Decimal, token: re.Match[str]) -> str:
    """Fill the placeholders of a number: `0` always prints a digit, and `#` and `?` print only a significant one."""
    whole, decimals = token["whole"] or "", token["decimals"] or ""
    with localcontext(rounding=ROUND_HALF_UP):
        if token["exponent"]:
            mantissa, _, exponent = f"{magnitude:.{len(decimals)}E}".partition("E")
            return f"{mantissa}E{int(exponent) if magnitude else 0:+0{len(token['exponent']) + 1}d}"
        integer, _, fraction = f"{magnitude:{',' if ',' in whole else ''}.{len(decimals)}f}".partition(".")
    fraction = fraction.rstrip("0").ljust(decimals.count("0"), "0")
    return integer.lstrip("0").zfill(whole.count("0")) + (f".{fraction}" if fraction else "")
