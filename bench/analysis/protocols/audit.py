"""Check the totals of a published table by recomputing them from its columns, allowing for rounding.

Example:
    >>> from bench.config.protocol import packaged_protocols
    >>> table = pd.DataFrame({"total": ["84.26", "84.62"], "quality": "85.30", "semantic": "80.09"}, ["A", "B"])
    >>> [(check.system, check.verdict) for check in audit(table, packaged_protocols()["vbench"])]
    [('A', 'comes out'), ('B', 'does not come out')]
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from difflib import SequenceMatcher
from typing import NamedTuple

import pandas as pd

from bench._system.console import abbreviate
from bench.analysis.protocols.printed_tables import extract_numbers
from bench.config.protocol import Protocol
from bench.errors import ConfigError
from metrics.aggregation.totals import totals

MISMATCH = "does not come out"

MIN_HEADER_SIMILARITY = 0.7
"""The `difflib` similarity at which a header matches a column of the protocol."""


class TotalCheck(NamedTuple):
    """The check of one total of one model.

    The verdict is "comes out" if the total matches to the last digit, "within rounding" if the rounding of its columns
    explains the difference, and otherwise `MISMATCH`.
    """

    system: str
    total: str
    printed: str
    recomputed: str
    difference: str
    verdict: str


def match_columns(cells: pd.DataFrame, protocol: Protocol, named: Mapping[str, str]) -> tuple[pd.DataFrame, list[str]]:
    """Return the numbers of a table under the protocol's column names, and notes on how headers were matched.

    Args:
        cells: The table, including its headers. Models may be in rows or in columns.
        protocol: The protocol that defines the columns.
        named: Explicit column names, by header.

    Raises:
        ConfigError: `named` contains an unknown header or column.
    """
    table = max(
        extract_numbers(cells),
        extract_numbers(cells.T),
        key=lambda candidate: len(_match_headers([*candidate], protocol, named)),
    )
    headers = [*table]
    for header, name in named.items():
        if header not in headers or name not in protocol.columns:
            available = f"the headers are {', '.join(headers)}; the column names are {', '.join(protocol.columns)}"
            raise ConfigError(f"--column HEAD=NAME: there is no {name if header in headers else header!r}; {available}")
    columns = _match_headers(headers, protocol, named)
    notes = [f"Read: {'; '.join(f'{headers[index]} as {name}' for index, name in columns.items()) or 'no header'}."]
    if unread := [header for index, header in enumerate(headers) if index not in columns]:
        notes.append(f"Not read: {', '.join(unread)}; map a header to a column with --column 'HEAD=NAME'.")
    for name, total in totals(dict.fromkeys(columns.values(), 0.0), protocol.totals).items():
        if name in columns.values() and total.missing:
            notes.append(f"Not checked: {name}, the table lacks {abbreviate(total.missing, 3)}.")
    return table.iloc[:, [*columns]].set_axis([*columns.values()], axis=1), notes


def _match_headers(headers: Sequence[str], protocol: Protocol, named: Mapping[str, str]) -> dict[int, str]:
    """Map header indices to column names. Explicit names come first, then the most similar, then the leftmost."""
    matches = {headers.index(header): name for header, name in named.items() if header in headers}
    pairs = [
        (-max(_header_similarity(header, name), _header_similarity(header, column.title)), index, name)
        for name, column in protocol.columns.items()
        for index, header in enumerate(headers)
    ]
    for similarity, index, name in sorted(pairs):
        if -similarity >= MIN_HEADER_SIMILARITY and index not in matches and name not in matches.values():
            matches[index] = name
    return dict(sorted(matches.items()))


def _header_similarity(header: str, title: str) -> float:
    """Return the similarity of a header to a title. Abbreviations such as "Dyn." for "Dynamic" score slightly less."""
    header, title = (
        re.sub(r"[\W\d_]+|\bscores?\b", " ", text.lower()).strip() for text in (header.partition("(")[0], title)
    )
    prefix_ratios = [SequenceMatcher(None, header, word[: len(header)]).ratio() for word in title.split() if header]
    return max(SequenceMatcher(None, header, title).ratio(), 0.9 * max(prefix_ratios, default=0.0))


def audit(table: pd.DataFrame, protocol: Protocol) -> Iterator[TotalCheck]:
    """Yield a check of every printed total that can be recomputed.

    Each total is recomputed both from its subtotals and from the base columns, and either may match. A wrong subtotal
    is therefore reported once, and not again in the total above it.

    Args:
        table: The numbers as printed, with one row per model and the protocol's column names. NaN where missing.
        protocol: The protocol that defines the totals.
    """
    numbers = table.astype(float)
    decimals = table.map(lambda digits: len(digits.partition(".")[2]), na_action="ignore").max().astype(int)
    scale = (
        numbers.abs().max().map(lambda largest: 100.0 if largest <= 1 and protocol.full == 100 else 1.0)
    )  # Convert columns of fractions to percentages.
    rounding = scale * 0.5 * 10.0**-decimals
    names = [formula.name for formula in protocol.totals]
    for model, row in (numbers * scale).iterrows():
        printed = row.dropna()
        for name in (name for name in names if name in printed):
            parts = printed.drop(name), printed.drop(names, errors="ignore")
            estimates = [
                estimate for part in parts if (estimate := _recompute_total(name, dict(part), rounding, protocol))
            ]
            if not estimates:
                continue
            total = printed[name]
            tolerance = rounding[name] + 1e-9
            fits = [(value, "comes out") for value, _, _ in estimates if abs(value - total) <= tolerance]
            fits += [
                (value, "within rounding")
                for value, low, high in estimates
                if low - tolerance <= total <= high + tolerance
            ]
            value, verdict = fits[0] if fits else (estimates[0][0], MISMATCH)
            printed_total = total / scale[name]
            recomputed = value / scale[name]
            digits = decimals[name]
            formatted = (
                f"{printed_total:.{digits}f}",
                f"{recomputed:.{digits + 1}f}",
                f"{printed_total - recomputed:+.{digits + 1}f}",
            )
            yield TotalCheck(model, name, *formatted, verdict)


def _recompute_total(
    total: str, values: Mapping[str, float], rounding: Mapping[str, float], protocol: Protocol
) -> tuple[float, float, float] | None:
    """Return a total with the bounds that the rounding of its columns allows, or None if a column is missing."""
    value = totals(values, protocol.totals)[total].value
    if value is None:
        return None
    shifts = [
        (totals({**values, name: number + offset}, protocol.totals)[total].value or 0.0) - value
        for name, number in values.items()
        if protocol.columns[name].decimals  # ratings are integers, so they have no rounding error
        for offset in (-rounding[name], rounding[name])
    ]
    return value, value + sum(min(shift, 0) for shift in shifts), value + sum(max(shift, 0) for shift in shifts)
