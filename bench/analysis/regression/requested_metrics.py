"""Replace the titles in the options `metrics` and `margin` of a comparison with the names of the metrics."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from bench.analysis.regression.totals import find_totals
from bench.analysis.results import Results
from bench.analysis.titles import list_column_titles
from bench.errors import ConfigError
from metrics.names import Titles, find_name, find_names

if TYPE_CHECKING:
    from bench.analysis.regression.gate import CompareOptions


def resolve_titles(options: CompareOptions, titles: Titles) -> CompareOptions:
    """Return the options with the name for each title."""
    metrics = find_names(options.metrics, titles, error=ConfigError)
    margins = {find_name(text, titles, error=ConfigError): margin for text, margin in options.margins.items()}
    return replace(options, metrics=metrics, margins=margins)


def list_compared_titles(results: Results) -> list[tuple[str, str]]:
    """Return the names and titles of the metrics of two versions, and of the totals of their protocol."""
    totals = find_totals(results).columns
    return [*list_column_titles(results.info), *((name, total.title) for name, total in totals.items())]
