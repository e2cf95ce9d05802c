"""Check the totals of a published table by recomputing them from its columns, allowing for rounding.

Example:
    >>> from bench.config.protocol import packaged_protocols
    >>> table = pd.DataFrame({"total": ["84.26", "84.62"], "quality": "85.30", "semantic": "80.09"}, ["A", "B"])
    >>> [(check.system, check.verdict) for check in audit(table, packaged_protocols()["vbench"])]
    [('A', 'comes out'), ('B', 'does not come out')]
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from difflib import SequenceMatcher
from typing import NamedTuple

import pandas as pd

from bench._system.console import abbreviate
from bench.config.protocol import Protocol
from bench.errors import ConfigError
from bench.inputs.tables.printed_tables import extract_numbers
from metrics.aggregation.totals import totals
from metrics.names import find_name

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


class _Estimate(NamedTuple):
    """A recomputed total, with the bounds that the rounding of its columns allows."""

    value: float
    low: float
    high: float


def match_columns(cells: pd.DataFrame, protocol: Protocol, named: Mapping[str, str]) -> tuple[pd.DataFrame, list[str]]:
    """Return the numbers of a table under the protocol's column names, and notes on how headers were matched.

    Args:
        cells: The table, including its headers. Models may be in rows or in columns.
        protocol: The protocol that defines the columns.
        named: Explicit names or titles of columns, by header.

    Raises:
        ConfigError: `named` contains an unknown header or column.
    """
    titles = [(name, column.title) for name, column in protocol.columns.items()]
    named = {header: find_name(text, titles, error=ConfigError) for header, text in named.items()}
    orientations = [extract_numbers(cells), extract_numbers(cells.T)]
    table = max(orientations, key=lambda candidate: len(_match_headers(list(candidate.columns), protocol, named)))
    headers = list(table.columns)
    for header, name in named.items():
        if header not in headers or name not in protocol.columns:
            available = f"the headers are {', '.join(headers)}; the column names are {', '.join(protocol.columns)}"
            unknown = name if header in headers else header
            raise ConfigError(f"--column HEAD=NAME: there is no {unknown!r}; {available}")
    columns = _match_headers(headers, protocol, named)
    matched = "; ".join(f"{headers[index]} as {name}" for index, name in columns.items())
    notes = [f"Read: {matched or 'no header'}."]
    unread = [header for index, header in enumerate(headers) if index not in columns]
    if unread:
        notes.append(f"Not read: {', '.join(unread)}; map a header to a column with --column 'HEAD=NAME'.")
    for name, total in totals(dict.fromkeys(columns.values(), 0.0), protocol.totals).items():
        if name in columns.values() and total.missing:
            notes.append(f"Not checked: {name}, the table lacks {abbreviate(total.missing, 3)}.")
    return table.iloc[:, [*columns]].set_axis([*columns.values()], axis=1), notes


def _match_headers(headers: Sequence[str], protocol: Protocol, named: Mapping[str, str]) -> dict[int, str]:
    """Map header indices to column names. Explicit names come first, then the most similar, then the leftmost."""
    matches = {headers.index(header): name for header, name in named.items() if header in headers}
    candidates = []
    for name, column in protocol.columns.items():
        for index, header in enumerate(headers):
            similarity = max(_header_similarity(header, name), _header_similarity(header, column.title))
            if similarity >= MIN_HEADER_SIMILARITY:
                candidates.append((-similarity, index, name))
    for _, index, name in sorted(candidates):
        if index not in matches and name not in matches.values():
            matches[index] = name
    return dict(sorted(matches.items()))


def _header_similarity(header: str, title: str) -> float:
    """Return the similarity of a header to a title. Abbreviations such as "Dyn." for "Dynamic" score slightly less."""
    header = _keep_words(header.partition("(")[0])
    title = _keep_words(title)
    similarity = SequenceMatcher(None, header, title).ratio()
    if header:
        for word in title.split():
            abbreviation = word[: len(header)]
            similarity = max(similarity, 0.9 * SequenceMatcher(None, header, abbreviation).ratio())
    return similarity


def _keep_words(text: str) -> str:
    """Return a text in lowercase, without digits, symbols and the word "score"."""
    return re.sub(r"[\W\d_]+|\bscores?\b", " ", text.lower()).strip()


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
    # Columns of fractions are converted to percentages.
    scale = numbers.abs().max().map(lambda largest: 100.0 if largest <= 1 and protocol.full == 100 else 1.0)
    rounding = scale * 0.5 * 10.0**-decimals
    total_names = [formula.name for formula in protocol.totals]
    for model, row in (numbers * scale).iterrows():
        printed = row.dropna()
        base_columns = dict(printed.drop(total_names, errors="ignore"))
        for name in total_names:
            if name not in printed:
                continue
            from_subtotals = _recompute_total(name, dict(printed.drop(name)), rounding, protocol)
            from_base_columns = _recompute_total(name, base_columns, rounding, protocol)
            estimates = [estimate for estimate in (from_subtotals, from_base_columns) if estimate is not None]
            if not estimates:
                continue
            value, verdict = _judge_total(printed[name], estimates, tolerance=rounding[name] + 1e-9)
            printed_total = printed[name] / scale[name]
            recomputed = value / scale[name]
            digits = decimals[name]
            yield TotalCheck(
                system=model,
                total=name,
                printed=f"{printed_total:.{digits}f}",
                recomputed=f"{recomputed:.{digits + 1}f}",
                difference=f"{printed_total - recomputed:+.{digits + 1}f}",
                verdict=verdict,
            )


def _judge_total(printed: float, estimates: Sequence[_Estimate], tolerance: float) -> tuple[float, str]:
    """Return the recomputed value that explains a printed total best, and the verdict."""
    for estimate in estimates:
        if abs(estimate.value - printed) <= tolerance:
            return estimate.value, "comes out"
    for estimate in estimates:
        if estimate.low - tolerance <= printed <= estimate.high + tolerance:
            return estimate.value, "within rounding"
    return estimates[0].value, MISMATCH


def _recompute_total(
    total: str, values: Mapping[str, float], rounding: Mapping[str, float], protocol: Protocol
) -> _Estimate | None:
    """Recompute a total from the values of its columns. Return None if a column is missing."""
    value = totals(values, protocol.totals)[total].value
    if value is None:
        return None
    low = high = value
    for name, number in values.items():
        if not protocol.columns[name].decimals:  # Ratings are integers, so they have no rounding error.
            continue
        for offset in (-rounding[name], rounding[name]):
            shifted = totals({**values, name: number + offset}, protocol.totals)[total].value or 0.0
            low += min(shifted - value, 0)
            high += max(shifted - value, 0)
    return _Estimate(value, low, high)
