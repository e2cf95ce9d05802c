"""The frame `comparisons`: paired tests of every two ranked rows, on every column that ranks.

Columns: metric (name of the column), first, second, prompts (those that both have), difference (mean over these of
first minus second), low and high (its 95 % interval), std, p, p_holm (corrected for all pairs that were tested
together) and exact. What does not exist is NaN.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import chain, combinations

import numpy as np
import pandas as pd

from bench.analysis.stats.intervals import DECIBELS, Array
from bench.analysis.stats.significance import SIGNIFICANCE_LEVEL, PairedTest, paired_tests
from bench.analysis.temporal.windows import DIFFERENCES, column_metric, column_reading
from metrics.api import MetricInfo

COLUMNS = {
    **dict.fromkeys(("metric", "first", "second"), "str"),
    "prompts": "int64",
    **dict.fromkeys(("difference", "low", "high", "std", "p", "p_holm"), "float64"),
    "exact": "bool",
}
"""Type of every column."""


def compare_pairs(
    methods: Mapping[str, Sequence[str]],
    columns: Sequence[MetricInfo],
    scores: pd.DataFrame,
    *,
    over_metrics: bool = True,
) -> pd.DataFrame:
    """Returns the tests of all pairs of methods, corrected over the pairs of a column.

    There are none where no two rows share a prompt.

    Args:
        methods: those that are compared, by column.
        columns: to compare them on.
        scores: the frame of that name.
        over_metrics: whether two rows alone, or beside others that share no prompt with them, are asked about all
            columns at once, so that their tests are corrected over these.
    """
    prompts = prompt_codes(scores)
    present = scores.groupby(["metric", "reading"], observed=True)["method"].unique().to_dict()
    names, values, levels = list[tuple[str, str, str]](), list[Array](), list[list[bool]]()
    for column in (column for column in columns if column.better != "neither"):
        known = present.get((column_metric(column.name), column_reading(column.name)), ())
        own = [method for method in methods[column.name] if method in known]
        if pairs := list(combinations(range(len(own)), 2)):
            table = paired_values(scores, column.name, own)
            is_level = column.unit == DECIBELS and column_reading(column.name) not in DIFFERENCES
            names += [(column.name, own[first], own[second]) for first, second in pairs]
            values.append(table[np.array(pairs).T])
            levels.append([is_level] * len(pairs))
    blocks = zip(values, levels, strict=True)
    tests = [test for (first, second), own in blocks for test in paired_tests(first, second, prompts, own)]
    if over_metrics and len({name[1:] for name, test in zip(names, tests, strict=True) if test.n}) == 1:
        first, second = np.concatenate(values, axis=1)
        tests = paired_tests(first, second, prompts, list(chain(*levels)))
    if over_metrics and not any(test.n for test in tests):
        names, tests = [], []
    told = [[*name, *_test_to_row(test)] for name, test in zip(names, tests, strict=True)]
    return pd.DataFrame(told, columns=[*COLUMNS]).astype(COLUMNS)


def paired_values(scores: pd.DataFrame, column: str, methods: Sequence[str]) -> Array:
    """Returns the values of methods on the same prompts and seeds, [methods, places]; NaN where there is none."""
    own = scores[(scores["metric"] == column_metric(column)) & (scores["reading"] == column_reading(column))]
    rows = pd.Index(methods).get_indexer(own["method"])
    table, known = np.full((len(methods), scores["place"].max() + 1 if len(scores) else 0), np.nan), rows >= 0
    table[rows[known], own["place"].to_numpy()[known]] = own["value"].to_numpy()[known]
    return table


def prompt_codes(scores: pd.DataFrame) -> list[int]:
    """Returns the number of the prompt of every place."""
    prompts = np.zeros(scores["place"].max() + 1 if len(scores) else 0, dtype=int)
    prompts[scores["place"]] = scores["prompt"]
    numbers: list[int] = prompts.tolist()
    return numbers


def _test_to_row(test: PairedTest) -> list[object]:
    return [test.n, test.difference, test.low, test.high, test.std, test.p, test.p_holm, test.exact]


def significant_pairs(comparisons: pd.DataFrame) -> pd.DataFrame:
    """Returns the pairs whose corrected p is below the level of the tests."""
    return comparisons[comparisons["p_holm"] < SIGNIFICANCE_LEVEL]


def holm_family_size(comparisons: pd.DataFrame) -> tuple[int, str]:
    """Returns how many tests were corrected together at most, and of what they are: pairs of rows, or metrics."""
    tested = comparisons[comparisons["prompts"] > 0]
    if len(tested[["first", "second"]].drop_duplicates()) == 1:
        return len(tested), "metrics"
    return int(tested.groupby("metric").size().max()) if len(tested) else 0, "pairs of a metric"
