"""Test the ranked models of a table against each other. Two models get the same test as in `compare`."""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

import pandas as pd

from bench.analysis.dataframes.comparisons import compare_pairs, pair_scores
from bench.analysis.exclusions import Level, Output, find_excluded
from bench.analysis.ranking.marks import withhold_tests
from bench.analysis.ranking.rows import TableRow, ranked_methods
from bench.analysis.records.comparison_scores import add_derived_metrics
from bench.analysis.results import Results
from bench.analysis.stats.joint_test import PairedScores
from bench.analysis.temporal.windows import VIDEO, column_reading
from metrics.api import MetricInfo


def compare_models(results: Results, rows: Sequence[TableRow], columns: Sequence[MetricInfo]) -> pd.DataFrame:
    """Return the `comparisons` DataFrame. Pass all columns, even those that are not displayed."""
    has_plain_scores = all(column_reading(column.name) == VIDEO for column in columns)
    methods = ranked_methods(rows, columns)
    scores = results.scores_with({column_reading(column.name) for column in columns})
    comparisons = compare_pairs(
        methods,
        columns,
        scores,
        durations=results.durations,
        derive_scores=partial(_derive_scores, results) if has_plain_scores else None,
    )
    return withhold_tests(comparisons, rows)


def _derive_scores(results: Results, methods: Sequence[str]) -> list[PairedScores]:
    """Return the scores of two models on the metrics that `compare` adds to those of the table."""
    sources = results.sources
    records = tuple(record for record in sources.records if record.method in methods)
    pair = add_derived_metrics(replace(sources, records=records))
    metrics = [metric for metric in pair.info.metrics if metric not in sources.info.metrics]
    if not metrics:
        return []
    exclusions = Results(pair, output=Output.GATE).exclusions
    metrics = [metric for metric in metrics if not find_excluded(exclusions, Level.NOT_COMPARED, metric.name)]

    # The other models stay in the table, so that its prompts and seeds keep their indices.
    extended = iter(pair.records)
    all_records = tuple(next(extended) if record.method in methods else record for record in sources.records)
    derived = Results(replace(pair, records=all_records), exclusions=results.exclusions)
    return [pair_scores(derived.scores, metric, methods, derived.durations) for metric in metrics]
