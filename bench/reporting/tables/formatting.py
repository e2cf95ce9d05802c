"""What every format of a table shares: numbers as people read them, cells, names of rows, and parts of the table.

Example:
    >>> shown_value(6069.7), shown_value(52.34), shown_value(0.04), shown_value(0.00123), shown_value(None)
    ('6069.7', '52.34', '0.04', '0.0012', '–')
    >>> shown_value(0.98645, "cosine"), shown_value(0.00004, "cosine")
    ('0.9865', '4e-05')
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import groupby

from bench.analysis.dataframes.costs import COSTS
from bench.analysis.leaderboard.footnotes import NOT_COMPARED, OWN_START, TIED
from bench.analysis.leaderboard.rows import Block, TableRow
from bench.analysis.protocols.table_1 import TABLE_1
from bench.analysis.stats.intervals import DECIBELS, Summary
from metrics.api import MetricInfo
from metrics.reference.fidelity import IDENTICAL_PSNR

ARROWS = {"lower": "↓", "higher": "↑", "neither": ""}

BLOCK_TITLES = {"systems": "Systems", "floors": "Floors", "ceiling": "Ceiling"}
"""What stands over each part of the table below the first."""

REFERENCE_TITLES = {"floors": "trivial baseline", "ceiling": "upper bound"}
"""What the page and the terminal call a row that is not a model, by block."""

FOUR_DECIMAL_UNITS = frozenset({"cosine", "cosine, fused", "0..1", "1 - difference / 255", "1 if equal", "0 if equal"})
"""Units of metrics that end at 1, where systems differ in the third and fourth decimal."""


def is_identical(value: float, unit: str) -> bool:
    """Returns whether a number stands for videos that equal their reference: it is no measurement to print or draw."""
    return unit == DECIBELS and value > IDENTICAL_PSNR - 1


def format_value(value: float | None, unit: str = "") -> str:
    """Returns a number as tables print it: one decimal from 100 on, two from 0.1 on, two figures below; – if none.

    Args:
        value: the number.
        unit: of its metric; those of `FOUR_DECIMAL_UNITS` have four decimals.
    """
    if value is None:
        return "–"
    if is_identical(value, unit):
        return "identical"
    size = abs(value)
    if unit in FOUR_DECIMAL_UNITS and (size >= 0.001 or size == 0):
        return f"{value:.4f}"
    if size >= 100:
        return f"{value:.1f}"
    if size >= 0.0995 or size == 0:  # what two figures would round to 0.1
        return f"{value:.2f}"
    return f"{value:.2g}"


def format_cost(value: float | None) -> str:
    """Returns a cost as tables print it: nobody pays for less than a thousandth of a second.

    Example:
        >>> shown_cost(0.0000081), shown_cost(0.018), shown_cost(0.0)
        ('< 0.001', '0.018', '0.00')
    """
    return "< 0.001" if value is not None and 0 < value < 0.001 else format_value(value)


def format_header(metric: MetricInfo) -> str:
    """Returns the column head of a metric: its title and an arrow towards better."""
    return f"{metric.title} {ARROWS[metric.better]}".strip()


@dataclass(frozen=True)
class FormattedScore:
    """A mean as tables show it; every format marks it in its own way.

    Attributes:
        number: the mean, – if there is none.
        mark: "best" or "second", where the row has earned it.
        sign: `NOT_COMPARED`, or `TIED` where it cannot be told apart from the best; empty for neither.
        interval: "[low, high]"; empty where there is none.
        median: of the same videos, where a few of them decide the mean; else empty.
        count: how many videos it is over where these are not all that exist, such as "3 of 4".
    """

    number: str
    mark: str = ""
    sign: str = ""
    interval: str = ""
    median: str = ""
    count: str = ""

    @property
    def beside(self) -> str:
        """What stands behind the number in small print."""
        median, count = f"median {self.median}" if self.median else "", f"({self.count})" if self.count else ""
        return " ".join(filter(None, (self.interval, median, count)))


def format_mean(summary: Summary, videos: int, unit: str = "", mark: str = "", sign: str = "") -> FormattedScore:
    """Returns a mean over some of so many videos as text.

    Example:
        >>> mean_cell(Summary(mean=52.34, median=52.3, std=None, low=51.0, high=53.0, n=3, undefined=1), 4).beside
        '[51.00, 53.00] (3 of 4)'
    """
    known = summary.low is not None and summary.high is not None
    ends = f"[{format_value(summary.low, unit)}, {format_value(summary.high, unit)}]" if known else ""
    count = "" if summary.n in (0, videos) else f"{summary.n} of {videos}"
    median = format_value(summary.median, unit) if summary.is_skewed else ""
    return FormattedScore(format_value(summary.mean, unit), mark, sign, ends, median, count)


def format_score(row: TableRow, column: MetricInfo) -> FormattedScore:
    """Returns the score of a row in a column of Table 1."""
    summary, sign = row.scores[column.name], TIED if column.name in row.tied else ""
    if summary.mean is not None and not row.is_compared_on(column.name):
        sign = NOT_COMPARED
    return format_mean(summary, row.ok, column.unit, row.marks.get(column.name, ""), sign)


def format_video_count(row: TableRow) -> str:
    """Returns how many videos exist of those planned, with what became of the others."""
    lost = [(row.failed, "failed"), (row.skipped, "skipped"), (row.pending, "not made yet")]
    rest = ", ".join(f"{number} {what}" for number, what in lost if number)
    return f"{row.ok}/{row.planned}" + (f" ({rest})" if rest else "")


def format_published(row: TableRow) -> str:
    """Returns the published values of a row as "MAWE / SCuts / CLIP", or nothing."""
    return " / ".join(f"{row.published[metric]:g}" for metric in TABLE_1) if row.published else ""


def format_model_name(row: TableRow) -> str:
    """Returns the title of a row, marked if it makes its own first frames."""
    return f"{row.title} {OWN_START}" if row.own_start else row.title


def format_cost_label(row: TableRow) -> str:
    """Returns the name of a row in a table of costs, which says whose times hold the loading of the weights."""
    return f"{format_model_name(row)} (with loading)" if row.with_loading else format_model_name(row)


def group_by_block(rows: Sequence[TableRow]) -> Iterator[tuple[Block, list[TableRow]]]:
    """Yields the parts of the table in order, each with its rows; rows of one block stand together."""
    for block, members in groupby(rows, key=lambda row: row.block):
        yield block, list(members)


def select_cost_headers(rows: Sequence[TableRow], costs: Mapping[str, str] = COSTS) -> dict[str, str]:
    """Returns the heads of the cost columns that some row has a value of."""
    return {key: title for key, title in costs.items() if any(row.cost[key] is not None for row in rows)}


def group_by_hardware(rows: Sequence[TableRow]) -> list[tuple[str, list[TableRow]]]:
    """Returns the rows that have videos by the hardware that made these: costs of one group may be compared."""
    found: dict[str, list[TableRow]] = {}
    for row in (row for row in rows if row.ok):
        found.setdefault(row.hardware, []).append(row)
    return list(found.items())
