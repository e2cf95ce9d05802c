"""Build the `comparisons` DataFrame: paired tests of every two ranked models on every ranking column.

Columns (NaN where undefined):

- metric, first, second: the table column and the two methods.
- prompts: the number of prompts that both have.
- difference, std: mean and standard deviation of first minus second over these prompts.
- low, high: the 95 % confidence interval of the difference.
- p, p_holm: the p-value before and after Holm's correction.
- exact: whether all sign flips were enumerated.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import combinations

import numpy as np
import pandas as pd

from bench.analysis.metric_names import is_stable_time
from bench.analysis.stats.intervals import DECIBELS, Array
from bench.analysis.stats.significance import SIGNIFICANCE_LEVEL, PairedTest, paired_tests
from bench.analysis.temporal.windows import DIFFERENCES, VIDEO, column_metric, column_reading
from metrics.api import MetricInfo
from metrics.stability import STABLE_TIME

COLUMNS = {
    **dict.fromkeys(("metric", "first", "second"), "str"),
    "prompts": "int64",
    **dict.fromkeys(("difference", "low", "high", "std", "p", "p_holm"), "float64"),
    "exact": "bool",
}
"""The dtype of every column."""


def compare_pairs(
    methods: Mapping[str, Sequence[str]],
    columns: Sequence[MetricInfo],
    scores: pd.DataFrame,
    *,
    over_metrics: bool = True,
    durations: Array | None = None,
) -> pd.DataFrame:
    """Test all pairs of models on each column, with Holm's correction over the pairs of that column.

    Args:
        methods: The methods to compare, by column name.
        columns: The columns to compare them on.
        scores: The `scores` DataFrame.
        over_metrics: If only one pair of models shares prompts, correct over the columns instead. If no pair does,
            return no rows.
        durations: The duration of each record's video in seconds. See `censor_stable_times`.
    """
    prompts = prompt_codes(scores)
    scored = scores.groupby(["metric", "reading"], observed=True)["method"].unique().to_dict()
    labels: list[tuple[str, str, str]] = []
    values: list[Array] = []
    decibel_flags: list[bool] = []
    tests: list[PairedTest] = []
    for column in columns:
        if column.better == "neither":
            continue
        reading = column_reading(column.name)
        available = scored.get((column_metric(column.name), reading), ())
        names = [method for method in methods[column.name] if method in available]
        pairs = list(combinations(range(len(names)), 2))
        if not pairs:
            continue
        pair_indices = np.array(pairs).T
        pair_values = paired_values(scores, column.name, names)[pair_indices]  # [2, pairs, videos]
        if durations is not None and is_stable_time(column):
            pair_values = censor_stable_times(pair_values, paired_durations(scores, names, durations)[pair_indices])
        in_decibels = [column.unit == DECIBELS and reading not in DIFFERENCES] * len(pairs)
        labels += [(column.name, names[first], names[second]) for first, second in pairs]
        values.append(pair_values)
        decibel_flags += in_decibels
        tests += paired_tests(pair_values[0], pair_values[1], prompts, in_decibels)
    tested_pairs = {label[1:] for label, test in zip(labels, tests, strict=True) if test.n}
    if over_metrics and len(tested_pairs) == 1:
        first, second = np.concatenate(values, axis=1)
        tests = paired_tests(first, second, prompts, decibel_flags)
    rows = [[*label, *_test_to_row(test)] for label, test in zip(labels, tests, strict=True)]
    if over_metrics and not tested_pairs:
        rows = []
    return pd.DataFrame(rows, columns=[*COLUMNS]).astype(COLUMNS)


def paired_values(scores: pd.DataFrame, column: str, methods: Sequence[str]) -> Array:
    """Return a column's values aligned by prompt and seed, with shape [methods, videos] and NaN where missing."""
    selected = scores[(scores["metric"] == column_metric(column)) & (scores["reading"] == column_reading(column))]
    rows = pd.Index(methods).get_indexer(selected["method"])
    table = np.full((len(methods), _count_places(scores)), np.nan)
    is_requested = rows >= 0
    table[rows[is_requested], selected["place"].to_numpy()[is_requested]] = selected["value"].to_numpy()[is_requested]
    return table


def _count_places(scores: pd.DataFrame) -> int:
    """Return the number of distinct pairs of a prompt and a seed."""
    return int(scores["place"].max()) + 1 if len(scores) else 0


def paired_durations(scores: pd.DataFrame, methods: Sequence[str], durations: Array) -> Array:
    """Arrange the duration of each record's video like the `paired_values` of `stable_time`."""
    whole_videos = scores[scores["reading"] == VIDEO]
    return paired_values(whole_videos.assign(value=durations[whole_videos["video"].to_numpy()]), STABLE_TIME, methods)


def censor_stable_times(stable_times: Array, durations: Array) -> Array:
    """Cap the stable times of each pair of videos at the duration of the shorter video.

    A video that never degrades scores its own duration. Without the cap, it would lose to a longer video that does
    degrade, although nothing is known about the time after its end.

    Args:
        stable_times: [2, ...] The stable times of the first and the second videos, in seconds.
        durations: [2, ...] Their durations in seconds.

    Example:
        >>> censor_stable_times(np.array([[5.0, 5.0], [10.0, 3.0]]), np.array([[5.0, 5.0], [30.0, 30.0]])).tolist()
        [[5.0, 5.0], [5.0, 3.0]]
    """
    return np.where(durations[0] == durations[1], stable_times, np.minimum(stable_times, durations.min(axis=0)))


def prompt_codes(scores: pd.DataFrame) -> list[int]:
    """Return the prompt index of each column of `paired_values`."""
    prompts = np.zeros(_count_places(scores), dtype=int)
    prompts[scores["place"]] = scores["prompt"]
    numbers: list[int] = prompts.tolist()
    return numbers


def _test_to_row(test: PairedTest) -> list[object]:
    return [test.n, test.difference, test.low, test.high, test.std, test.p, test.p_holm, test.exact]


def significant_pairs(comparisons: pd.DataFrame) -> pd.DataFrame:
    """Return the comparisons that are significant after Holm's correction."""
    return comparisons[comparisons["p_holm"] < SIGNIFICANCE_LEVEL]


def holm_family_size(comparisons: pd.DataFrame) -> tuple[int, str]:
    """Return the size of the largest Holm family, and a phrase for its members (metrics or pairs of models)."""
    tested = comparisons[comparisons["prompts"] > 0]
    if len(tested[["first", "second"]].drop_duplicates()) == 1:
        return len(tested), "metrics"
    pairs_per_metric = tested.groupby("metric").size()
    return int(max(pairs_per_metric, default=0)), "pairs of a metric"
