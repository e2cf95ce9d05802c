"""Checks the totals of a printed table: computed again from its own columns, rounding considered.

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
"""Likeness (`difflib`) from which on a head means a column."""


class TotalCheck(NamedTuple):
    """One total of one system; it "comes out" to the last digit, "within rounding" of its columns, or is `MISMATCH`."""

    system: str
    total: str
    printed: str
    recomputed: str
    difference: str
    verdict: str


def match_columns(cells: pd.DataFrame, protocol: Protocol, named: Mapping[str, str]) -> tuple[pd.DataFrame, list[str]]:
    """Returns the numbers of a table under the names of a protocol's columns, and sentences on how heads were read.

    Args:
        cells: of the table with its heads; systems may stand in rows or in columns.
        protocol: names the columns.
        named: columns by the head that means them, where a head does not say it.

    Raises:
        ConfigError: `named` has a head or a column that does not exist.
    """
    table = max(
        extract_numbers(cells), extract_numbers(cells.T), key=lambda one: len(_match_headers([*one], protocol, named))
    )
    heads = [*table]
    for head, name in named.items():
        if head not in heads or name not in protocol.columns:
            there = f"the heads are {', '.join(heads)}; the names {', '.join(protocol.columns)}"
            raise ConfigError(f"--column HEAD=NAME: there is no {name if head in heads else head!r}; {there}")
    columns = _match_headers(heads, protocol, named)
    notes = [f"Read: {'; '.join(f'{heads[place]} as {name}' for place, name in columns.items()) or 'no head'}."]
    if unread := [head for place, head in enumerate(heads) if place not in columns]:
        notes.append(f"Not read: {', '.join(unread)}; say what a head means with --column 'HEAD=NAME'.")
    for name, total in totals(dict.fromkeys(columns.values(), 0.0), protocol.totals).items():
        if name in columns.values() and total.missing:
            notes.append(f"Not checked: {name}, the table lacks {abbreviate(total.missing, 3)}.")
    return table.iloc[:, [*columns]].set_axis([*columns.values()], axis=1), notes


def _match_headers(heads: Sequence[str], protocol: Protocol, named: Mapping[str, str]) -> dict[int, str]:
    """Returns the column of a protocol by the place of its head: as `named`, else the most alike, else the first."""
    found = {heads.index(head): name for head, name in named.items() if head in heads}
    pairs = [
        (-max(_header_similarity(head, name), _header_similarity(head, column.title)), place, name)
        for name, column in protocol.columns.items()
        for place, head in enumerate(heads)
    ]
    for likeness, place, name in sorted(pairs):
        if -likeness >= MIN_HEADER_SIMILARITY and place not in found and name not in found.values():
            found[place] = name
    return dict(sorted(found.items()))


def _header_similarity(head: str, title: str) -> float:
    """Returns how alike a head is to a title, or a little less to how one of its words begins: "Dyn." is "Dynamic"."""
    head, title = (
        re.sub(r"[\W\d_]+|\bscores?\b", " ", text.lower()).strip() for text in (head.partition("(")[0], title)
    )
    beginnings = [SequenceMatcher(None, head, word[: len(head)]).ratio() for word in title.split() if head]
    return max(SequenceMatcher(None, head, title).ratio(), 0.9 * max(beginnings, default=0.0))


def audit(table: pd.DataFrame, protocol: Protocol) -> Iterator[TotalCheck]:
    """Yields a check of every printed total that can be computed again.

    It is computed from the totals below it, and from the columns alone, and the closer one counts: so a wrong total in
    between is found by itself, and not once more in the total above it.

    Args:
        table: numbers as printed, missing where there is none; a row per system, columns by the protocol's names.
        protocol: has the formulas.
    """
    numbers = table.astype(float)
    decimals = table.map(lambda digits: len(digits.partition(".")[2]), na_action="ignore").max().astype(int)
    times = numbers.abs().max().map(lambda most: 100.0 if most <= 1 and protocol.full == 100 else 1.0)  # fractions
    rounding = times * 0.5 * 10.0**-decimals
    names = [formula.name for formula in protocol.totals]
    for system, row in (numbers * times).iterrows():
        printed = row.dropna()
        for name in (name for name in names if name in printed):
            parts = printed.drop(name), printed.drop(names, errors="ignore")
            ways = [way for part in parts if (way := _recompute_total(name, dict(part), rounding, protocol))]
            if not ways:
                continue
            total, half = printed[name], rounding[name] + 1e-9
            fits = [(value, "comes out") for value, _, _ in ways if abs(value - total) <= half]
            fits += [(value, "within rounding") for value, low, high in ways if low - half <= total <= high + half]
            value, verdict = fits[0] if fits else (ways[0][0], MISMATCH)
            shown, again, digits = total / times[name], value / times[name], decimals[name]
            texts = f"{shown:.{digits}f}", f"{again:.{digits + 1}f}", f"{shown - again:+.{digits + 1}f}"
            yield TotalCheck(system, name, *texts, verdict)


def _recompute_total(
    total: str, values: Mapping[str, float], rounding: Mapping[str, float], protocol: Protocol
) -> tuple[float, float, float] | None:
    """Returns a total with its lowest and highest value before its columns were rounded; None if it lacks one."""
    value = totals(values, protocol.totals)[total].value
    if value is None:
        return None
    moves = [
        (totals({**values, name: number + by}, protocol.totals)[total].value or 0.0) - value
        for name, number in values.items()
        if protocol.columns[name].decimals  # ratings are whole
        for by in (-rounding[name], rounding[name])
    ]
    return value, value + sum(min(move, 0) for move in moves), value + sum(max(move, 0) for move in moves)
