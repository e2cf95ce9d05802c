"""Build the `comparisons` DataFrame: paired tests of every two ranked models on every ranking column.

Columns (NaN where undefined):

- metric, first, second: the table column and the two methods.
- prompts: the number of prompts that both have.
- difference, std: mean and standard deviation of first minus second over these prompts.
- low, high: the 95 % confidence interval of the difference.
- p, p_holm: the p-value before and after Holm's correction.
- exact: whether all sign flips were enumerated.
- p_adjusted: the corrected p-value that decides significance, and with which the interval agrees.
- correction: "Holm" over the pairs of models on one column or, for two models, "Westfall-Young" over their metrics.
  In an ablation, "Westfall-Young" covers all pairs and metrics.
- family_size: the number of tests that the correction covers. For two models, it includes the metrics that only
  `compare` shows.
- equivalent_tests: the size of the Bonferroni family from which the number of prompts needed is estimated.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from itertools import combinations
from typing import NamedTuple

import numpy as np
import pandas as pd

from bench.analysis.metric_names import is_survival_time
from bench.analysis.stats.intervals import DECIBELS, Array
from bench.analysis.stats.joint_test import MIN_PROMPTS, PairedScores, bound_interval, run_joint_test
from bench.analysis.stats.significance import SIGNIFICANCE_LEVEL, PairedTest, fewest_prompts, paired_tests
from bench.analysis.temporal.paired_qualities import RELATIVE_METRICS, relative_to_larger
from bench.analysis.temporal.windows import DIFFERENCES, VIDEO, column_metric, column_reading
from metrics.api import MetricInfo

HOLM = "Holm"
WESTFALL_YOUNG = "Westfall-Young"

COLUMNS = {
    **dict.fromkeys(("metric", "first", "second"), "str"),
    "prompts": "int64",
    **dict.fromkeys(("difference", "low", "high", "std", "p", "p_holm"), "float64"),
    "exact": "bool",
    "p_adjusted": "float64",
    "correction": "str",
    **dict.fromkeys(("family_size", "equivalent_tests"), "int64"),
}
"""The dtype of every column."""


class _Row(NamedTuple):
    metric: str
    first: str
    second: str
    test: PairedTest
    correction: str
    family_size: int
    equivalent_tests: int

    def to_dict(self) -> dict[str, object]:
        return {**self._asdict(), **vars(self.test), "prompts": self.test.n}


def compare_pairs(
    methods: Mapping[str, Sequence[str]],
    columns: Sequence[MetricInfo],
    scores: pd.DataFrame,
    *,
    over_metrics: bool = True,
    durations: Array | None = None,
    derive_scores: Callable[[Sequence[str]], list[PairedScores]] | None = None,
) -> pd.DataFrame:
    """Test all pairs of models on each column, with Holm's correction over the pairs of that column.

    Args:
        methods: The methods to compare, by column name.
        columns: The columns to compare them on.
        scores: The `scores` DataFrame.
        over_metrics: If only one pair of models shares prompts, use the joint test of `compare` instead. If no pair
            does, return no rows.
        durations: The duration of each record's video in seconds. See `censor_stable_times`.
        derive_scores: Given two methods, returns further metrics for their joint test. These get no rows.
    """
    # Every test scans the table, and most rows are sliding windows.
    scores = scores[scores["reading"].isin({VIDEO, *(column_reading(column.name) for column in columns)})]
    scored = scores.groupby(["metric", "reading"], observed=True)["method"].unique().to_dict()
    by_name = {column.name: as_tested(column) for column in columns if column.better != "neither"}
    rows = []
    for name, column in by_name.items():
        available = scored.get((column_metric(name), column_reading(name)), ())
        rows += _test_column(scores, column, [method for method in methods[name] if method in available], durations)

    tested = [row for row in rows if row.test.n]
    tested_pairs = {(row.first, row.second) for row in tested}
    if over_metrics and not tested_pairs:
        rows = []
    elif over_metrics and len(tested_pairs) == 1:
        ((first, second),) = tested_pairs
        old_and_new = (second, first)  # A difference is first minus second here, and new minus old in the joint test.
        family = [pair_scores(scores, by_name[row.metric], old_and_new, durations) for row in tested]
        if derive_scores is not None:
            family += derive_scores(old_and_new)
        joint = _test_jointly([((first, second), paired) for paired in family], prompt_codes(scores))
        joint_rows = {row.metric: row for row in joint}
        rows = [joint_rows[row.metric] if row.test.n else row for row in rows]
    return _tabulate(rows)


def compare_values(values: Mapping[str, Mapping[tuple[str, str], Array]], prompts: Sequence[int]) -> pd.DataFrame:
    """Test values that are not in the `scores` DataFrame, with Holm's correction over the pairs of each column.

    Args:
        values: The values of two models as [2, videos], by column and then by the two methods.
        prompts: [videos] The prompt of each pair of videos.
    """
    rows = []
    for name, by_pair in values.items():
        if by_pair:
            rows += _test_pairs(name, list(by_pair), np.stack(list(by_pair.values()), axis=1), prompts)
    return _tabulate(rows)


def compare_named_pairs(family: Sequence[tuple[tuple[str, str], PairedScores]], prompts: Sequence[int]) -> pd.DataFrame:
    """Test models against their baselines, with one Westfall-Young correction over all pairs and metrics.

    The further column `is_range` is true where `low` and `high` are the uncorrected range of `bound_interval`.

    Args:
        family: The methods of a model and of its baseline, and their scores, for each test. The baseline has the old
            scores, and is `second` in the result.
        prompts: [videos] The prompt of each pair of videos.
    """
    tested = [(pair, paired) for pair, paired in family if paired.num_pairs]
    rows = _test_jointly(tested, prompts) if tested else []
    bounded = [
        row._replace(test=bound_interval(row.test, paired, prompts))
        for row, (_, paired) in zip(rows, tested, strict=True)
    ]
    table = _tabulate(bounded)
    return table.assign(is_range=table["low"].notna() & _tabulate(rows)["low"].isna())


def _tabulate(rows: Sequence[_Row]) -> pd.DataFrame:
    return pd.DataFrame([row.to_dict() for row in rows], columns=[*COLUMNS]).astype(COLUMNS)


def as_tested(column: MetricInfo) -> MetricInfo:
    """Return a column without its unit if it holds differences. Only levels in decibels are tested as errors."""
    return replace(column, unit="") if column_reading(column.name) in DIFFERENCES else column


def _test_column(
    scores: pd.DataFrame, column: MetricInfo, methods: Sequence[str], durations: Array | None
) -> list[_Row]:
    """Test all pairs of models on one column, as one Holm family."""
    pairs = list(combinations(range(len(methods)), 2))
    if not pairs:
        return []
    pair_indices = np.array(pairs).T
    values = paired_values(scores, column.name, methods)[pair_indices]  # [2, pairs, videos]
    if durations is not None and is_survival_time(column):
        values = censor_stable_times(values, paired_durations(scores, methods, durations)[pair_indices])
    method_pairs = list(combinations(methods, 2))
    return _test_pairs(column.name, method_pairs, values, prompt_codes(scores), in_decibels=column.unit == DECIBELS)


def _test_pairs(
    name: str, pairs: Sequence[tuple[str, str]], values: Array, prompts: Sequence[int], *, in_decibels: bool = False
) -> list[_Row]:
    """Test values of the shape [2, pairs, videos] as one Holm family."""
    tests = paired_tests(values[0], values[1], prompts, [in_decibels] * len(pairs))
    family_size = sum(test.n > 0 for test in tests)
    return [
        _Row(name, first, second, test, HOLM, family_size, equivalent_tests=family_size)
        for (first, second), test in zip(pairs, tests, strict=True)
    ]


def _test_jointly(family: Sequence[tuple[tuple[str, str], PairedScores]], prompts: Sequence[int]) -> list[_Row]:
    """Test the scores of some pairs of methods as one Westfall-Young family."""
    joint = run_joint_test([paired for _, paired in family], prompts)
    family_size = sum(test.n > 0 for test, _ in joint)
    return [
        _Row(paired.metric.name, first, second, test, WESTFALL_YOUNG, family_size, equivalent_tests)
        for ((first, second), paired), (test, equivalent_tests) in zip(family, joint, strict=True)
    ]


def pair_scores(
    scores: pd.DataFrame, metric: MetricInfo, old_and_new: Sequence[str], durations: Array | None
) -> PairedScores:
    """Return the scores of two methods as they are tested, for the pairs in which both videos have one."""
    values = paired_values(scores, metric.name, old_and_new)
    if durations is not None and is_survival_time(metric):
        values = censor_stable_times(values, paired_durations(scores, old_and_new, durations))
    return pair_values(metric, values)


def pair_values(metric: MetricInfo, values: Array) -> PairedScores:
    """Return the old and the new values, given as [2, videos], for the pairs in which both are defined."""
    if metric in RELATIVE_METRICS:
        values = relative_to_larger(values)
    old, new = np.where(np.isfinite(values).all(axis=0), values, np.nan)
    return PairedScores(metric, old, new)


def paired_values(scores: pd.DataFrame, column: str, methods: Sequence[str]) -> Array:
    """Return a column's values aligned by prompt and seed, with shape [methods, videos] and NaN where missing."""
    selected = scores[(scores["metric"] == column_metric(column)) & (scores["reading"] == column_reading(column))]
    rows = pd.Index(methods).get_indexer(selected["method"])
    table = np.full((len(methods), _count_prompt_seeds(scores)), np.nan)
    is_requested = rows >= 0
    columns = selected["prompt_seed"].to_numpy()
    table[rows[is_requested], columns[is_requested]] = selected["value"].to_numpy()[is_requested]
    return table


def _count_prompt_seeds(scores: pd.DataFrame) -> int:
    """Return the number of distinct pairs of a prompt and a seed."""
    return int(scores["prompt_seed"].max()) + 1 if len(scores) else 0


def paired_durations(scores: pd.DataFrame, methods: Sequence[str], durations: Array) -> Array:
    """Arrange the duration of each record's video like `paired_values`."""
    videos = scores[scores["reading"] == VIDEO].drop_duplicates("video")
    videos = videos.assign(metric="duration", value=durations[videos["video"].to_numpy()])
    return paired_values(videos, "duration", methods)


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
    return np.where(durations[0] == durations[1], stable_times, np.minimum(stable_times, np.fmin(*durations)))


def prompt_codes(scores: pd.DataFrame) -> list[int]:
    """Return the prompt index of each column of `paired_values`."""
    prompts = np.zeros(_count_prompt_seeds(scores), dtype=int)
    prompts[scores["prompt_seed"]] = scores["prompt"]
    numbers: list[int] = prompts.tolist()
    return numbers


def significant_pairs(comparisons: pd.DataFrame) -> pd.DataFrame:
    """Return the comparisons that are significant after their correction."""
    return comparisons[comparisons["p_adjusted"] < SIGNIFICANCE_LEVEL]


def _is_joint_test(comparisons: pd.DataFrame) -> bool:
    return bool((comparisons["correction"] == WESTFALL_YOUNG).any())


def holm_family_size(comparisons: pd.DataFrame) -> tuple[int, str]:
    """Return the size of the largest family of tests, and a phrase for its members (metrics or pairs of models)."""
    members = "metrics" if _is_joint_test(comparisons) else "pairs of a metric"
    return int(max(comparisons["family_size"], default=0)), members


def name_test(comparisons: pd.DataFrame) -> str:
    """Return the name of the test and of its correction, for a note under a table."""
    family_size, members = holm_family_size(comparisons)
    if family_size <= 1:
        return "paired sign-flip test"
    correction = WESTFALL_YOUNG if _is_joint_test(comparisons) else HOLM
    return f"paired sign-flip test, {correction}-corrected over the {family_size} tested {members}"


def count_fewest_prompts(comparisons: pd.DataFrame) -> int:
    """Return the number of prompts below which no difference can be significant, however large it is."""
    family_size, _ = holm_family_size(comparisons)
    return MIN_PROMPTS if _is_joint_test(comparisons) else fewest_prompts(max(1, family_size))


def has_too_few_prompts(comparisons: pd.DataFrame) -> bool:
    """Return whether every pair of models shares fewer prompts than `count_fewest_prompts`."""
    return int(comparisons["prompts"].max()) < count_fewest_prompts(comparisons)
