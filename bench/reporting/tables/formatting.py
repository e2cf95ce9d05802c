"""Format scores and model names, and group rows, in the same way for every output format."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import groupby

from bench._system.console import join_words, pluralize
from bench._system.containers import group_by
from bench.analysis.dataframes.costs import COSTS
from bench.analysis.metric_names import GUARD_METRICS
from bench.analysis.protocols.table_1 import TABLE_1
from bench.analysis.ranking.precision import format_value
from bench.analysis.ranking.rows import Block, TableRow
from bench.analysis.sentences.signs import ENCODING_SIGN, LOWER_BOUND, NOT_COMPARED, OWN_START, UNRANKED_SIGN
from bench.analysis.stats.intervals import Summary
from bench.reporting.tables.table import ARROWS
from metrics.api import MetricInfo

TABLE_1_FILE = "mawe-scuts-clip.tex"
"""The file with the three metrics of Table 1. `table1.tex` has all metrics."""

TABLE_1_MARKDOWN_FILE, TABLE_1_CSV_FILE = "mawe-scuts-clip.md", "mawe-scuts-clip.csv"
"""The same table in other formats."""

BLOCK_TITLES = {"systems": "Models", "floors": "Trivial baselines", "ceiling": "Ground truth"}
"""The heading of each block of rows in the Markdown and LaTeX tables."""


def format_cost(value: float | None) -> str:
    """Format a cost. Positive values below 0.001 are negligible and appear as "< 0.001".

    Example:
        >>> format_cost(0.0000081), format_cost(0.018), format_cost(0.0)
        ('< 0.001', '0.018', '0.00')
    """
    if value is not None and 0 < value < 0.001:
        return "< 0.001"
    return format_value(value)


def format_header(metric: MetricInfo) -> str:
    """Return a metric's column header: its title and an arrow that points in the better direction."""
    return f"{metric.title} {ARROWS[metric.better]}".strip()


@dataclass(frozen=True)
class FormattedScore:
    """The parts of a table cell as strings. Each output format styles them in its own way.

    Attributes:
        number: The mean, or a dash if it is undefined.
        mark: "best" if the number is bold (see `is_bold`), otherwise empty. Table 1 also has "second".
        sign: `NOT_COMPARED`, `ENCODING_SIGN`, both or neither.
        interval: The confidence interval as "[low, high]", or empty.
        median: The median if a few outliers dominate the mean, otherwise empty.
        count: The number of videos in the mean, such as "3 of 4". Empty if the mean includes all videos.
        bound: `LOWER_BOUND` if the number is only a lower bound, otherwise empty. It precedes the number.
    """

    number: str
    mark: str = ""
    sign: str = ""
    interval: str = ""
    median: str = ""
    count: str = ""
    bound: str = ""

    @property
    def annotation(self) -> str:
        """The small print after the number: confidence interval, median and video count."""
        parts = []
        if self.interval:
            parts.append(self.interval)
        if self.median:
            parts.append(f"median {self.median}")
        if self.count:
            parts.append(f"({self.count})")
        return " ".join(parts)


def format_mean(summary: Summary, videos: int, unit: str = "", decimals: int = 0) -> FormattedScore:
    """Format the summary of a model that has `videos` finished videos.

    Example:
        >>> summary = Summary(mean=52.34, median=52.3, std=None, low=51.0, high=53.0, n=3, undefined=1)
        >>> format_mean(summary, 4).annotation
        '[51.00, 53.00] (3 of 4)'
    """
    interval = median = count = ""
    if summary.low is not None and summary.high is not None:
        interval = f"[{format_value(summary.low, unit, decimals)}, {format_value(summary.high, unit, decimals)}]"
    if summary.is_skewed:
        median = format_value(summary.median, unit, decimals)
    if summary.n not in (0, videos):
        count = f"{summary.n} of {videos}"
    return FormattedScore(format_value(summary.mean, unit, decimals), interval=interval, median=median, count=count)


def is_bold(row: TableRow, column: MetricInfo) -> bool:
    """Return whether a mean is printed in bold, which has the same meaning in all score tables of a report.

    A report with Table 1 follows the paper, and marks the best mean. Other reports mark the significant leads.
    """
    if row.is_in_table_1:
        is_best = row.marks.get(column.name) == "best" or column.name in row.first_places
        return is_best and column.name not in GUARD_METRICS
    return column.name in row.leads


def format_score(row: TableRow, column: MetricInfo) -> FormattedScore:
    """Format a model's score in one column of the results table."""
    summary = row.scores[column.name]
    sign = ""
    if summary.mean is not None and not row.is_compared_on(column.name):
        sign = NOT_COMPARED
    if row.is_inflated_by_encoding(column.name):
        sign += ENCODING_SIGN
    mark = "best" if is_bold(row, column) else ""
    bound = LOWER_BOUND if summary.n and column.name in row.lower_bounds else ""
    score = format_mean(summary, row.ok, column.unit, row.decimals.get(column.name, 0))
    return replace(score, mark=mark, sign=sign, bound=bound)


def format_video_count(row: TableRow) -> str:
    """Return "finished/expected", followed by the numbers of errors, and of skipped and pending videos."""
    count = f"{row.ok}/{row.expected}"
    unfinished = {pluralize(row.failed, "error"): row.failed, "skipped": row.skipped, "pending": row.pending}
    details = [f"{number} {status}" for status, number in unfinished.items() if number]
    if not details:
        return count
    return f"{count} ({', '.join(details)})"


def format_published(row: TableRow) -> str:
    """Return a model's published scores as "MAWE / SCuts / CLIP", or "" if there are none."""
    if not row.published:
        return ""
    return " / ".join(f"{row.published[metric]:g}" for metric in TABLE_1)


def format_unranked_sign(row: TableRow) -> str:
    """Return the sign that follows the name of a model that has videos but is not ranked, or ""."""
    return UNRANKED_SIGN if row.ok and row.unranked else ""


def format_model_name(row: TableRow) -> str:
    """Return a model's title, with a footnote mark if it does not start from the shared first chunk."""
    return f"{row.title} {OWN_START}" if row.own_start else row.title


def format_counted_name(row: TableRow) -> str:
    """Return `format_model_name` for a table or legend without a column of counts, such as "Ours (6/12 videos)"."""
    return add_count_label(format_model_name(row), row.count_label)


def format_table_1_name(row: TableRow) -> str:
    """Return a model's name with all of its signs, for Table 1 in LaTeX and for the legend of its curves."""
    return f"{format_counted_name(row)} {format_unranked_sign(row)}".rstrip()


def add_count_label(name: str, label: str) -> str:
    """Return a model's name with its `TableRow.count_label`, if it has one."""
    return f"{name} ({label})" if label else name


def list_medians(rows: Sequence[TableRow], columns: Sequence[MetricInfo]) -> str:
    """Return the medians of the means that a few videos dominate, such as "median MAWE: SVD 8.02". Empty if none."""
    clauses = []
    for column in columns:
        medians = [f"{row.title} {median}" for row in rows if (median := format_score(row, column).median)]
        if medians:
            clauses.append(f"median {column.title}: {', '.join(medians)}")
    return "; ".join(clauses)


def explain_best_means(rows: Sequence[TableRow]) -> str:
    """Return what bold means in a report with Table 1, for a table that has no rule above the variants."""
    variants = [row.title for row in rows if row.is_variant_below_rule and row.ranked and row.ok]
    meaning = "best mean" if all(row.ranked for row in rows) else "best mean of the ranked models"
    exception = f", without the {pluralize(len(variants), 'variant')} {join_words(variants)}" if variants else ""
    return f"{meaning}, significant or not{exception}"


def format_cost_label(row: TableRow) -> str:
    """Return a model's name for a cost table, noting if its times include loading the weights."""
    labels = [row.count_label, "with loading" if row.with_loading else ""]
    return add_count_label(format_model_name(row), ", ".join(filter(None, labels)))


def group_by_block(rows: Sequence[TableRow]) -> Iterator[tuple[Block, list[TableRow]]]:
    """Yield each block of the table with its rows. The rows of a block must be consecutive."""
    for block, members in groupby(rows, key=lambda row: row.block):
        yield block, list(members)


def select_cost_headers(rows: Sequence[TableRow], costs: Mapping[str, str] = COSTS) -> dict[str, str]:
    """Return the headers of the cost columns in which at least one model has a value, by cost key."""
    headers = {}
    for key, title in costs.items():
        if any(row.cost[key] is not None for row in rows):
            headers[key] = title
    return headers


def group_by_hardware(rows: Sequence[TableRow]) -> list[tuple[str, list[TableRow]]]:
    """Group the models that have videos by hardware. Costs are comparable only within a group."""
    with_videos = [row for row in rows if row.ok]
    return list(group_by(with_videos, lambda row: row.hardware).items())
