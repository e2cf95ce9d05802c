"""Compare two versions on the totals of their protocol.

Each total is tested on its own, as in a report of two models. It thus changes no p-value of a metric.
"""

from collections.abc import Collection, Mapping
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from bench.analysis.dataframes.comparisons import prompt_codes
from bench.analysis.ranking.broken_pairs import find_broken_pairs, tie_broken_pairs
from bench.analysis.results import Results
from bench.analysis.stats.intervals import Array
from bench.analysis.stats.joint_test import PairedScores
from bench.analysis.stats.total_shares import split_for_paired_test
from bench.analysis.titles import list_column_titles
from bench.config.protocol import Protocol
from bench.errors import ConfigError
from bench.gate import runs
from bench.gate.lost_videos import compare_with_and_without, find_lost_pairs
from bench.gate.metric_comparison import Margin, MetricComparison
from bench.report_content.sections.protocol_results.lookup import find_protocol
from bench.report_content.sections.protocol_results.values import (
    align_values,
    describe_column,
    expand_column,
    explain_untestable,
    find_directions,
    read_model_values,
)
from metrics.api import MetricInfo


class Totals(NamedTuple):
    """The protocol of the old version, its totals by name, and a note if the stored protocol is invalid."""

    protocol: Protocol | None
    columns: Mapping[str, MetricInfo]
    note: str = ""


def find_totals(results: Results) -> Totals:
    """Return the totals that are columns of the protocol. A metric of the same name takes precedence."""
    try:
        protocol = find_protocol(results.sources)
    except ConfigError as error:  # The metrics can be compared all the same.
        return Totals(None, {}, f"The protocol's totals are not compared: {error}.")
    if protocol is None:
        return Totals(None, {})
    names = {formula.name for formula in protocol.totals} - {metric.name for metric in results.info.metrics}
    better = find_directions(protocol, results.info.metrics)
    columns = {
        name: describe_column(name, column, better[name]) for name, column in protocol.columns.items() if name in names
    }
    return Totals(protocol, columns)


def list_compared_titles(results: Results) -> list[tuple[str, str]]:
    """Return the names and titles of the metrics of two versions, and of the totals of their protocol."""
    totals = find_totals(results).columns
    return [*list_column_titles(results.info), *((name, total.title) for name, total in totals.items())]


def compare_totals(
    results: Results, totals: Totals, names: Collection[str], margins: Mapping[str, Margin], *, gains_count: bool
) -> list[MetricComparison]:
    """Compare the versions on some totals. One that cannot be tested gets an `obstacle`."""
    protocol = totals.protocol
    if protocol is None or not names:
        return []
    values = [read_model_values(protocol, results, side) for side in runs.SIDES]
    prompts = prompt_codes(results.scores)
    comparisons = []
    for name in names:
        total = expand_column(protocol, name)
        metrics = dict.fromkeys(side[column].metric for side in values for column in total.columns if column in side)
        obstacles = [explain_untestable(protocol, total, side) for side in values]
        obstacles += [runs.explain_obstacle(results, metric) for metric in metrics]
        obstacle = next(filter(None, obstacles), "")

        aligned = align_values(results, values, total.columns)
        old, new = np.full((2, len(prompts)), np.nan)
        if total.formula is not None and not obstacle:
            old, new = split_for_paired_test(total.formula, aligned, prompts)
        paired = tie_broken_pairs(PairedScores(totals.columns[name], old, new), find_broken_pairs(results, runs.SIDES))
        lost_pairs = find_lost_pairs(results, metrics)
        (comparison,) = compare_with_and_without(results, [paired], [lost_pairs], margins, gains_count=gains_count)
        missing = () if obstacle else _describe_missing_values(results, aligned, metrics)
        comparisons.append(replace(comparison, obstacle=obstacle, missing=missing))
    return comparisons


def _describe_missing_values(results: Results, aligned: Array, metrics: Collection[str]) -> tuple[str, ...]:
    """Return a clause on the new videos that lack a value of the old ones, given [versions, columns, videos]."""
    old, new = np.isfinite(aligned)
    new[:, find_lost_pairs(results, metrics, [runs.NEW])] = False
    num_lacking = int((old & ~new).any(axis=0).sum())
    if not num_lacking:
        return ()
    return (f"{runs.version_title(results, runs.NEW)}: {num_lacking} × a column of the total has no value",)
