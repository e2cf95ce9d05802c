"""Format scores and model names in the same way for every table and figure."""

from collections.abc import Iterable, Sequence
from dataclasses import replace

from bench._system.console import join_words, pluralize
from bench._system.grouping import group_by
from bench.analysis.ranking.digits import format_value
from bench.analysis.ranking.marks import Ranking
from bench.analysis.ranking.rows import TableRow
from bench.analysis.stats.intervals import Summary
from bench.analysis.titles import display_title
from bench.report_content.sentences import signs
from bench.reporting.tables.table import ARROWS, Cell, Row
from metrics.api import MetricInfo

MAX_LISTED_COUNTS = 6
"""The legend states the number of videos for this many means."""


def format_header(metric: MetricInfo) -> str:
    """Return a metric's title and an arrow that points in the better direction."""
    return f"{metric.title} {ARROWS[metric.better]}".strip()


def format_mean(summary: Summary, videos: int, unit: str = "", decimals: int = 0) -> Cell:
    """Return the mean of a model that has `videos` finished videos, with its interval, median and count.

    Example:
        >>> summary = Summary(mean=52.34, median=52.3, std=None, low=51.0, high=53.0, n=3, undefined=1)
        >>> format_mean(summary, 4).small_print
        '[51.00, 53.00] (3 of 4)'
    """
    interval = ""
    if summary.low is not None and summary.high is not None:
        interval = f"[{format_value(summary.low, unit, decimals)}, {format_value(summary.high, unit, decimals)}]"
    details = []
    if summary.is_skewed:
        details.append(f"median {format_value(summary.median, unit, decimals)}")
    if 0 < summary.n < videos:
        details.append(f"({summary.n} of {videos})")
    text = format_value(summary.mean, unit, decimals)
    return Cell(text, interval=interval, details=tuple(details), value=summary.mean)


def format_score(row: TableRow, ranking: Ranking, *, detailed: bool = False) -> Cell:
    """Return a model's mean in a column, with its mark and signs. Unless `detailed`, signs replace the small print."""
    column = ranking.column
    summary = row.scores[column.name]
    applies = {
        signs.SHARED_LEAD: ranking.shares_lead(row.method),
        signs.NOT_COMPARED: summary.mean is not None and not row.is_compared_on(column.name),
        signs.ENCODING_SIGN: row.is_inflated_by_encoding(column.name),
        signs.HAS_MEDIAN: not detailed and summary.is_skewed,
        signs.FEWER_VIDEOS: not detailed and 0 < summary.n < row.ok,
    }
    cell = replace(
        format_mean(summary, row.ok, column.unit, row.decimals.get(column.name, 0)),
        mark=ranking.get_mark(row.method),
        signs="".join(sign for sign, is_set in applies.items() if is_set),
        is_lower_bound=bool(summary.n) and column.name in row.lower_bounds,
    )
    return cell if detailed else replace(cell, interval="", details=())


def format_name(row: TableRow) -> Cell:
    """Return a model's title with its signs, and with its number of videos if it has fewer than the others."""
    own_signs = (signs.OWN_START if row.own_start else "") + (signs.UNRANKED_SIGN if row.ok and row.unranked else "")
    return Cell(add_count_label(row.title, row.count_label), signs=own_signs, has_doubtful_start=row.has_doubtful_start)


def format_model_name(row: TableRow) -> str:
    """Return a model's title, with a sign if it does not start from the shared first chunk."""
    return f"{row.title} {signs.OWN_START}" if row.own_start else row.title


def format_video_count(row: TableRow) -> str:
    """Return "finished/expected", followed by the numbers of errors, and of skipped and pending videos."""
    count = f"{row.ok}/{row.expected}"
    unfinished = {pluralize(row.failed, "error"): row.failed, "skipped": row.skipped, "pending": row.pending}
    details = [f"{number} {status}" for status, number in unfinished.items() if number]
    return f"{count} ({', '.join(details)})" if details else count


def add_count_label(name: str, label: str) -> str:
    """Return a model's name with its `TableRow.count_label`, if it has one."""
    return f"{name} ({label})" if label else name


def group_rows(rows: Iterable[tuple[TableRow, Sequence[Cell]]]) -> dict[str, list[Row]]:
    """Return the rows with these cells by their heading. The competing models have none."""
    groups: dict[str, list[Row]] = {}
    for row, cells in rows:
        models = "Variants" if row.is_variant_below_rule else ""
        heading = {"systems": models, "floors": "Trivial baselines", "ceiling": "Ground truth"}[row.block]
        groups.setdefault(heading, []).append(Row(row.method, cells, is_muted=not (row.ranked and row.ok)))
    return groups


def explain_signs(rows: Sequence[TableRow], columns: Sequence[MetricInfo]) -> dict[str, str]:
    """Return the explanations that name the unranked models, the medians and the numbers of videos, by sign."""
    medians, counts = [], []
    for column in columns:
        for row in rows:
            summary, subject = row.scores[column.name], f"{display_title(column)} of {row.title}"
            if summary.is_skewed:
                medians.append(f"{subject} {format_value(summary.median, column.unit, row.decimals[column.name])}")
            if 0 < summary.n < row.ok:
                counts.append(f"{summary.n} of {row.ok} in {subject}")
    listed_counts = join_words(counts, most=MAX_LISTED_COUNTS)
    return {
        signs.UNRANKED_SIGN: explain_unranked(rows),
        signs.HAS_MEDIAN: f"{signs.HAS_MEDIAN} A few videos dominate the mean. Median: {', '.join(medians)}.",
        signs.FEWER_VIDEOS: f"{signs.FEWER_VIDEOS} Mean over fewer videos: {listed_counts}.",
    }


def explain_unranked(rows: Iterable[TableRow]) -> str:
    """Return a sentence that names the unranked models with the reasons, or "" if there are none."""
    by_reason = group_by([row for row in rows if row.ok and row.unranked], lambda row: row.unranked)
    clauses = [f"{join_words([row.title for row in models])} ({reason})" for reason, models in by_reason.items()]
    return f"{signs.UNRANKED_SIGN} Not ranked: {'; '.join(clauses)}." if clauses else ""
