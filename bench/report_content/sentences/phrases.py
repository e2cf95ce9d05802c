"""Write models, metrics, ranges and p-values in a sentence, and shorten a long list."""

from collections.abc import Sequence

from bench._system.console import join_words
from bench.analysis.titles import display_title
from metrics.api import MetricInfo

MAX_NAMED_MODELS = 3
MAX_NAMED_METRICS = 4
"""A sentence lists at most this many models or metrics by name, and counts the rest."""

MIN_PRINTED_P_VALUE = 0.0001


def format_model_list(titles: Sequence[str]) -> str:
    """Join the titles of a few models, or count many."""
    return join_words(titles) if len(titles) <= MAX_NAMED_MODELS else f"{len(titles)} models"


def format_metric_list(columns: Sequence[MetricInfo], last: str = "and") -> str:
    """Join the titles of metrics for a sentence. A long list ends with the number of omitted metrics."""
    titles = [display_title(column) for column in columns]
    if len(titles) <= MAX_NAMED_METRICS + 1:  # "1 more metrics" would be no shorter than the last title.
        return join_words(titles, last)
    return join_words(titles, last, most=MAX_NAMED_METRICS, rest="more metrics")


def format_p_value(p: float) -> str:
    """Return a p-value with two significant digits, or a bound in place of an exponent.

    Example:
        >>> format_p_value(0.0078125), format_p_value(5e-05)
        ('0.0078', '< 0.0001')
    """
    return f"{p:.2g}" if p >= MIN_PRINTED_P_VALUE else f"< {MIN_PRINTED_P_VALUE}"


def describe_p_value(p: float) -> str:
    """Return a phrase such as "p = 0.0078" or "p < 0.0001"."""
    relation = "= " if p >= MIN_PRINTED_P_VALUE else ""
    return f"p {relation}{format_p_value(p)}"


def format_ordinal(number: int) -> str:
    """Return a place in a ranking.

    Example:
        >>> [format_ordinal(number) for number in (1, 2, 3, 4, 12, 21)]
        ['1st', '2nd', '3rd', '4th', '12th', '21st']
    """
    if number % 100 in (11, 12, 13):
        return f"{number}th"
    suffix = {1: "st", 2: "nd", 3: "rd"}.get(number % 10, "th")
    return f"{number}{suffix}"


def format_range(low: str, high: str) -> str:
    """Return "LOW to HIGH" for two formatted numbers, or only one of them if they are equal."""
    return low if low == high else f"{low} to {high}"
