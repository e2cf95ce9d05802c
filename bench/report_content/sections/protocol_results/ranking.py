"""Rank the measured models in a protocol's table: mark each column as in Table 1, and test the totals.

A total is corrected only for the pairs of models, so it changes no test of a metric.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import combinations
from typing import NamedTuple

import numpy as np
import pandas as pd

from bench._system.console import join_words
from bench.analysis.dataframes.comparisons import compare_values, prompt_codes
from bench.analysis.exclusion_rules.contest import ProtocolEntry
from bench.analysis.exclusion_rules.rules import find_protocol_exclusions, get_rule
from bench.analysis.exclusions import Exclusion, select_exclusions
from bench.analysis.ranking.marks import Ranking, rank_models, sort_rows, withhold_tests
from bench.analysis.ranking.rows import TableRow
from bench.analysis.results import Results
from bench.analysis.stats.intervals import NO_SUMMARY, Array, Summary, summarize
from bench.analysis.stats.total_shares import WeightedSum, split_for_paired_test, split_total
from bench.analysis.temporal.windows import READINGS, VIDEO, column_name
from bench.config.protocol import Column, Protocol
from bench.report_content.sections.protocol_results.values import (
    ColumnSum,
    ColumnValues,
    Direction,
    ModelValues,
    align_values,
    describe_column,
    expand_column,
    explain_untestable,
)
from bench.report_content.sentences.clip_to_clip import find_clip_gaps
from bench.report_content.sentences.phrases import format_model_list
from metrics.api import MetricInfo


@dataclass(frozen=True, eq=False)
class ProtocolRanking:
    """The marks and the tests of the measured models.

    Attributes:
        rows: The models by method. Their scores and exclusions are those of the protocol's columns.
        columns: The ranking of each column in which a model has a value.
        totals: The totals that some model has, with the main one first.
        comparisons: The paired tests of these totals. See `bench.analysis.dataframes.comparisons`.
        notes: Why a total has no test, or no rows in the data files.
        data_columns: The totals that the data files list. A metric of the same name takes precedence.
        tested_rows: `rows` with the totals on the common duration of the videos, which the tests cover.
        terms: The tested values of each column's terms as [terms, videos], by column and method.
    """

    rows: Mapping[str, TableRow]
    columns: Mapping[str, Ranking]
    totals: tuple[MetricInfo, ...]
    comparisons: pd.DataFrame
    notes: tuple[str, ...]
    data_columns: tuple[MetricInfo, ...]
    tested_rows: Mapping[str, TableRow]
    terms: Mapping[str, Mapping[str, Array]]


class RankedValues(NamedTuple):
    """The models' values in a protocol's columns, by method: the means with the totals, and the values per video."""

    means: Mapping[str, Mapping[str, float]]
    videos: Mapping[str, ModelValues]


def rank_protocol(
    protocol: Protocol,
    results: Results,
    rows: Sequence[TableRow],
    columns: Mapping[str, Column],
    better: Mapping[str, Direction],
    shown: RankedValues,
    tested: RankedValues,
) -> ProtocolRanking:
    """Return the ranking of some models.

    Args:
        protocol: The protocol.
        results: The results of the run, with all its metrics.
        rows: The models that have videos.
        columns: The columns that the table shows.
        better: The direction of each column for which it is known.
        shown: The values in the table, which cover the whole videos.
        tested: The values on the common duration of the videos.
    """
    means, values = shown
    sums = {name: expand_column(protocol, name) for name in columns if any(name in row for row in means.values())}
    infos = {name: describe_column(name, columns[name], better.get(name, "neither")) for name in sums}
    totals = [infos[name] for name in sort_totals(protocol, sums)]
    exclusions = find_protocol_exclusions(_describe_entries(protocol, results, rows, values))
    after_tests = [exclusion for exclusion in exclusions if get_rule(exclusion).keeps_p_values]
    rows = [replace(row, exclusions=translate_exclusions(protocol, row.exclusions, values[row.method])) for row in rows]
    rows = _exclude(rows, [exclusion for exclusion in exclusions if exclusion not in after_tests], sums)
    prompts = prompt_codes(results.scores_with(()))

    summaries: dict[str, dict[str, Summary]] = {row.method: {} for row in rows}
    terms = {}
    pairs = {}
    obstacles = {}
    for name, column_sum in sums.items():
        obstacles[name] = {
            method: explain_untestable(protocol, column_sum, values[method])
            or explain_untestable(protocol, column_sum, tested.videos[method])
            for method in values
        }
        testable = [row for row in rows if not obstacles[name][row.method]]
        by_method = _align_models(results, testable, values, column_sum)
        for method, by_column in summaries.items():
            summary = NO_SUMMARY
            if infos[name] in totals and column_sum.formula is not None and method in by_method:
                summary = _summarize_total(column_sum.formula, by_method[method], prompts)
            by_column[name] = replace(summary, mean=means[method].get(name))
        terms[name] = _align_models(results, testable, tested.videos, column_sum)
        competitors = {row.method: terms[name][row.method] for row in testable if row.is_ranked_on(name)}
        pairs[name] = _split_pairs(column_sum, competitors, prompts)
    comparisons = withhold_tests(compare_values(pairs, prompts), rows)

    decimals = {name: columns[name].decimals for name in sums}
    rows = [replace(row, scores=summaries[row.method], decimals=decimals) for row in rows]
    rows = _exclude(rows, after_tests, sums)
    rankings = {name: _rank_column(rows, info, comparisons, obstacles[name]) for name, info in infos.items()}
    metric_names = {metric.name for metric in results.info.metrics}
    notes = _explain_untested(rows, totals, obstacles)
    notes += [
        f"In the CSV files and in `compare`, {total.name} is the metric of that name, and not the total {total.title}."
        for total in totals
        if total.name in metric_names
    ]
    is_total = comparisons["metric"].isin([total.name for total in totals])
    return ProtocolRanking(
        rows={row.method: row for row in rows},
        columns=rankings,
        totals=tuple(totals),
        comparisons=comparisons[is_total & (comparisons["prompts"] > 0)],
        notes=tuple(notes),
        data_columns=tuple(total for total in totals if total.name not in metric_names),
        tested_rows={row.method: _with_means(row, tested.means[row.method]) for row in rows},
        terms=terms,
    )


def _align_models(
    results: Results, rows: Sequence[TableRow], values: Mapping[str, ModelValues], column_sum: ColumnSum
) -> dict[str, Array]:
    """Return the terms of a column or total as [columns, videos], by method."""
    methods = [row.method for row in rows]
    aligned = align_values(results, [values[method] for method in methods], column_sum.columns)
    return dict(zip(methods, aligned, strict=True))


def _with_means(row: TableRow, means: Mapping[str, float]) -> TableRow:
    return replace(row, scores={name: replace(summary, mean=means.get(name)) for name, summary in row.scores.items()})


def _exclude(
    rows: Sequence[TableRow], exclusions: Sequence[Exclusion], sums: Mapping[str, ColumnSum]
) -> list[TableRow]:
    """Return the rows with further exclusions, which also cover the totals of their columns."""
    extended = [replace(exclusion, columns=_add_totals(exclusion.columns or (), sums)) for exclusion in exclusions]
    return [replace(row, exclusions=(*row.exclusions, *select_exclusions(extended, row.method))) for row in rows]


def _add_totals(columns: Collection[str], sums: Mapping[str, ColumnSum]) -> frozenset[str]:
    return frozenset(name for name, column_sum in sums.items() if any(term in columns for term in column_sum.columns))


def sort_totals(protocol: Protocol, columns: Mapping[str, object]) -> list[str]:
    """Return the totals among some columns in the same order, except that the terms of another total come last."""
    formulas = {formula.name: formula for formula in protocol.totals if formula.name in columns}
    terms = {term for formula in formulas.values() for term in formula.weights}
    return sorted((name for name in columns if name in formulas), key=lambda name: name in terms)


def _describe_entries(
    protocol: Protocol, results: Results, rows: Sequence[TableRow], values: Mapping[str, ModelValues]
) -> dict[str, ProtocolEntry]:
    """Return what the rules need to know about each model's values."""
    gaps = [gap for gap in find_clip_gaps(results.sources, protocol) if gap.is_unequal]
    entries = {}
    for row in rows:
        own = values[row.method]
        entries[row.method] = ProtocolEntry(
            is_ranked=row.ranked,
            hardware=row.hardware,
            measured_speeds=[name for name in own if protocol.columns[name].speed and not own[name].is_imported],
            partly_replaced=[name for name in own if own[name].is_partly_replaced],
            incomplete=[gap.dimension for gap in gaps if gap.method == row.method],
        )
    return entries


def translate_exclusions(
    protocol: Protocol, exclusions: Sequence[Exclusion], values: ModelValues
) -> tuple[Exclusion, ...]:
    """Return a model's exclusions with the names of a protocol's columns. A total has the exclusions of its terms."""
    sums = {name: expand_column(protocol, name) for name in protocol.columns}
    names = {name: _name_table_column(protocol.columns[name], own) for name, own in values.items()}
    translated = []
    for exclusion in exclusions:
        columns = _add_totals([name for name in values if exclusion.covers(names[name])], sums)
        translated.append(exclusion if exclusion.columns is None else replace(exclusion, columns=columns))
    return tuple(translated)


def _name_table_column(column: Column, values: ColumnValues) -> str:
    """Return the column of the results table that has the scores behind a protocol's column."""
    return column_name(values.metric, column.reading if column.reading in READINGS else VIDEO)


def _summarize_total(total: WeightedSum, values: Array, prompts: Sequence[int]) -> Summary:
    """Summarize one model's total, given its values as [columns, videos]."""
    (shares,) = split_total(total, values[None])
    has_share = np.isfinite(shares)
    summary = summarize(shares[has_share].tolist(), np.array(prompts)[has_share].tolist())
    if np.isfinite(values[:, has_share]).all():
        return summary
    return replace(summary, median=None, std=None)  # A video that lacks a column has no total of its own.


def _split_pairs(
    column_sum: ColumnSum, values: Mapping[str, Array], prompts: Sequence[int]
) -> dict[tuple[str, str], Array]:
    """Return the shares to test for each pair of models, given each model's values as [columns, videos]."""
    if column_sum.formula is None:
        return {}
    return {
        (first, second): split_for_paired_test(column_sum.formula, np.stack([values[first], values[second]]), prompts)
        for first, second in combinations(values, 2)
    }


def _rank_column(
    rows: Sequence[TableRow], column: MetricInfo, comparisons: pd.DataFrame, obstacles: Mapping[str, str]
) -> Ranking:
    """Rank the printed values of a column. If a competitor has only a mean, the means alone decide the marks."""
    printed = []
    for row in sort_rows(rows, column):  # Values that print alike keep the order of their means.
        summary = row.scores[column.name]
        if summary.mean is not None and row.is_ranked_on(column.name):
            mean = round(summary.mean, row.decimals[column.name])
            printed.append(replace(row, scores={column.name: replace(summary, mean=mean)}))
    return rank_models(printed, column, comparisons, by_means=any(obstacles[row.method] for row in printed))


def _explain_untested(
    rows: Sequence[TableRow], totals: Sequence[MetricInfo], obstacles: Mapping[str, Mapping[str, str]]
) -> list[str]:
    """Return one note for each reason why totals with a value have no interval and no test."""
    affected: dict[str, list[tuple[str, str]]] = {}
    for total in totals:
        for row in rows:
            obstacle = obstacles[total.name][row.method]
            if obstacle and row.scores[total.name].mean is not None:
                affected.setdefault(obstacle, []).append((total.title, row.title))
    notes = []
    for obstacle, cells in affected.items():
        titles, models = (list(dict.fromkeys(names)) for names in zip(*cells, strict=True))
        owners = f" of {format_model_list(models)}" if len(models) < len(rows) else ""
        notes.append(f"{join_words(titles)}{owners} cannot be tested: {obstacle}.")
    return notes
