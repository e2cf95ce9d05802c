"""The regression gate: test whether a new version of a model is worse than the old one, and by how much.

Example:
    >>> parse_margins("mawe=5%,clip=0.5")
    {'mawe': Margin(size=5.0, relative=True), 'clip': Margin(size=0.5, relative=False)}
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import chain
from typing import Any

import numpy as np
import pandas as pd

from bench._system.console import split_commas
from bench.analysis.broken import describe_broken_videos
from bench.analysis.dataframes.comparisons import (
    censor_stable_times,
    compare_pairs,
    paired_durations,
    paired_values,
    prompt_codes,
)
from bench.analysis.metric_names import EXPOSURE, is_stable_time
from bench.analysis.ranking.flags import find_static_flag
from bench.analysis.records.sources import Sources
from bench.analysis.regression import runs
from bench.analysis.regression.added_metrics import ADDED_METRICS, describe_too_few_prompts, drop_unusable, is_added
from bench.analysis.regression.broken_videos import compare_broken_videos
from bench.analysis.regression.metric_comparison import Change, Margin, MarginTest, MetricComparison, Verdict
from bench.analysis.regression.runs import NEW, OLD
from bench.analysis.results import Results
from bench.analysis.stats.intervals import (
    DECIBELS,
    DECIBELS_PER_RELATIVE_ERROR,
    Array,
    bootstrap_intervals,
    cluster_codes,
    db_to_mse,
    mean_defined,
    mse_to_db,
)
from bench.analysis.stats.sample_size import estimate_prompts_needed, format_estimate
from bench.analysis.stats.significance import (
    SIGNIFICANCE_LEVEL,
    PairedTest,
    detectable_difference,
    fewest_prompts,
    mean_per_prompt,
    paired_tests,
    prompts_needed,
)
from bench.analysis.temporal.derived_scores import BLUR, NOISE
from bench.analysis.temporal.switch_scores import JUMP, find_excused_metrics
from bench.errors import ConfigError
from metrics.api import MetricInfo
from metrics.cards import load_cards

__all__ = [
    "Change",
    "CompareOptions",
    "Margin",
    "MarginTest",
    "MetricComparison",
    "Verdict",
    "VersionComparison",
    "compare_versions",
    "parse_margins",
]

MIN_VISIBLE_LOSS = {EXPOSURE: 0.4, NOISE.name: 0.25, BLUR.name: 0.1}
"""The smallest loss that counts, in the metric's unit.

Smaller losses are invisible, and re-encoding alone can cause them.
"""

MIN_RESOLVABLE_LOSS = {name: card.resolution for name, card in load_cards().items() if card.resolution} | {
    JUMP.name: 0.1
}
"""The smallest loss that these built-in metrics can resolve. Does not apply to plugins of the same names."""

NO_GAIN_METRICS = frozenset({NOISE.name, BLUR.name})
"""Metrics whose improvement does not count as "better". Compression, for example, also removes noise."""


def parse_margins(text: str, option: str = "--margin") -> dict[str, Margin]:
    """Parse margins such as "mawe=5%,clip=0.5" into a mapping by metric.

    Raises:
        ConfigError: A margin is not a positive number.
    """
    margins = {}
    for word in split_commas(text):
        name, _, amount = (part.strip() for part in word.partition("="))
        relative = amount.endswith("%")
        try:
            size = float(amount.removesuffix("%"))
        except ValueError:
            size = math.nan
        if not name or not 0 < size < math.inf:
            raise ConfigError(f"{option} {word!r}: expected METRIC=NUMBER or METRIC=PERCENT% above 0, such as mawe=5%")
        margins[name] = Margin(size, relative)
    return margins


@dataclass(frozen=True, kw_only=True)
class CompareOptions:
    """The options of `bench.compare`, which documents them."""

    metrics: Sequence[str] = ()
    margins: Mapping[str, Margin] = field(default_factory=dict)
    fail_if_worse: bool | None = None
    allow_missing: bool = False

    @property
    def named(self) -> tuple[str, ...]:
        """The metrics that the user requested, with or without a margin."""
        return tuple(dict.fromkeys((*self.metrics, *self.margins)))

    def decides(self, metric: str) -> bool:
        """Return whether a metric can fail the gate."""
        return metric in self.margins or (not self.margins if self.fail_if_worse is None else self.fail_if_worse)


@dataclass(frozen=True)
class VersionComparison:
    """The comparison of two versions of a model on the same prompts and seeds.

    Attributes:
        old: The name of the old version.
        new: The name of the new version.
        table: One `Change` per metric. If any video is broken, the first row is `broken_videos`.
        pairs: Number of videos that both versions have.
        prompts: Number of distinct prompts among these videos.
        only_old: Number of videos that only the old version has.
        only_new: Number of videos that only the new version has.
        notes: Notes on corrupt records and omitted metrics.
        metrics: The rows of `table` as objects, with the full tests.
    """

    old: str
    new: str
    table: pd.DataFrame
    pairs: int
    prompts: int
    only_old: int
    only_new: int
    notes: tuple[str, ...] = ()
    metrics: tuple[MetricComparison, ...] = field(default=(), repr=False)

    @property
    def rows(self) -> list[Any]:
        """The rows of the table as named tuples, with None where there is no value."""
        return [row._replace(failures=tuple(row.failures)) for row in _to_named_tuples(self.table)]

    @property
    def failures(self) -> dict[str, tuple[str, ...]]:
        """The reasons why the gate fails, by metric. Empty if it passes."""
        return {row.metric: row.failures for row in self.rows if row.failures}

    @property
    def passed(self) -> bool:
        """True if there is no newly broken video, visibly worse metric, missed margin or missing score."""
        return not self.failures


def compare_versions(versions: Sources, options: CompareOptions) -> VersionComparison:
    """Compare two versions, as returned by `runs.open_versions`, on each metric.

    Raises:
        ConfigError: No videos can be paired, or a requested metric is unknown or diagnostic.
    """
    results = Results(runs.add_derived_metrics(versions))
    runs.pair_videos(results)  # raises if the versions have no video in common
    selected, notes = drop_unusable(results, choose_metrics(results, options), options.named)
    if not selected:
        raise ConfigError(" ".join(("The two versions have no ranking metric in common.", *notes)))
    no_gain_note = _explain_no_gain(results)
    comparisons = _compare_metrics(results, selected, options, no_gain=bool(no_gain_note))
    if _is_undecidable(comparisons):
        subset = _compare_decidable_subset(results, selected, options, no_gain=bool(no_gain_note))
        if subset:
            kept = [comparison.metric for comparison in subset]
            dropped = [metric for metric in selected if metric not in kept]
            prompts = max(comparison.test.n for comparison in comparisons)
            notes.append(describe_too_few_prompts(dropped, prompts, fewest_prompts(_count_tests(comparisons))))
            comparisons = subset
    notes += describe_broken_videos(results.records)
    return assemble_comparison(results, comparisons, [*notes, *filter(None, [no_gain_note])])


def _compare_decidable_subset(
    results: Results, metrics: Sequence[MetricInfo], options: CompareOptions, *, no_gain: bool
) -> list[MetricComparison]:
    """Compare the established metrics and as many added ones as the number of prompts allows.

    Returns an empty list if leaving out added metrics does not make the comparison decidable.
    """
    optional = [metric for metric in metrics if is_added(metric) and metric.name not in options.named]
    kept = [metric for metric in metrics if metric not in optional]
    if not optional or not kept:
        return []
    best = _compare_metrics(results, kept, options, no_gain=no_gain)
    if _is_undecidable(best):
        return []
    for candidate in sorted(optional, key=lambda metric: ADDED_METRICS.index(metric.name)):
        extended = [metric for metric in metrics if metric in kept or metric == candidate]
        comparisons = _compare_metrics(results, extended, options, no_gain=no_gain)
        if not _is_undecidable(comparisons):
            kept = extended
            best = comparisons
    return best


def _count_tests(comparisons: Sequence[MetricComparison]) -> int:
    return max(1, sum(comparison.test.n > 0 for comparison in comparisons))


def _is_undecidable(comparisons: Sequence[MetricComparison]) -> bool:
    """Return whether some metric has too few prompts to show any loss after the Holm correction."""
    num_tests = _count_tests(comparisons)
    return any(_has_too_few_prompts(comparison, num_tests) for comparison in comparisons)


def _has_too_few_prompts(comparison: MetricComparison, num_tests: int) -> bool:
    if comparison.margin is not None or comparison.verdict in ("equal", "not compared", "worse"):
        return False
    return comparison.test.n < fewest_prompts(num_tests)


def _compare_metrics(
    results: Results, metrics: Sequence[MetricInfo], options: CompareOptions, *, no_gain: bool
) -> list[MetricComparison]:
    """Test metrics as one Holm family, and decide on which of them the gate fails."""
    paired = [*chain(*zip(*runs.pair_videos(results), strict=True))]
    obstacles = {metric.name: runs.why_incomparable(paired, metric.name) for metric in metrics}
    tested = compare_pairs(
        {name: () if obstacle else (NEW, OLD) for name, obstacle in obstacles.items()},
        metrics,
        results.scores,
        durations=results.durations,
    )
    tests = {
        row.metric: PairedTest(row.difference, row.low, row.high, row.p, row.prompts, row.exact, row.std, row.p_holm)
        for row in _to_named_tuples(tested)
    }
    num_tests = max(1, sum(test.n > 0 for test in tests.values()))
    tolerate_missing = options.allow_missing and bool(tested["prompts"].any())
    comparisons = []
    for metric in metrics:
        test = tests.get(metric.name, PairedTest(None, None, None, None, 0, exact=True))
        comparison = _compare_metric(
            results, metric, test, num_tests, options.margins.get(metric.name), no_gain=no_gain
        )
        if obstacles[metric.name]:
            comparison = replace(comparison, obstacle=obstacles[metric.name], missing=())
        lacks = () if tolerate_missing and not comparison.obstacle else comparison.lacks
        failures = (*lacks, *comparison.failures) if options.decides(metric.name) else ()
        comparisons.append(replace(comparison, failures=failures))
    return comparisons


def _compare_metric(
    results: Results, metric: MetricInfo, test: PairedTest, num_tests: int, margin: Margin | None, *, no_gain: bool
) -> MetricComparison:
    """Complete the paired test of one metric with means, verdict and margin test."""
    values = paired_values(results.scores, metric.name, runs.SIDES)
    horizon = np.full(values.shape[1], np.inf)
    if is_stable_time(metric):
        durations = paired_durations(results.scores, runs.SIDES, results.durations)
        values = censor_stable_times(values, durations)
        horizon = durations.min(axis=0)
    prompts = prompt_codes(results.scores)
    old, new = np.where(np.isfinite(values).all(axis=0) & (test.n > 0), values, np.nan)
    comparison = MetricComparison(
        metric,
        old=_mean_over_prompts(metric, old, prompts),
        new=_mean_over_prompts(metric, new, prompts),
        videos=int(np.isfinite(old).sum()),
        test=test if metric.unit == DECIBELS else _with_fallback_interval(test, new - old, prompts),
        p=test.p_holm,
        smallest=_detectable_difference(metric, test, num_tests),
        missing=runs.describe_missing_scores(results, metric.name),
        verdict=_decide_verdict(metric, test, no_gain),
        lower_bounds=(bool(np.any(old >= horizon)), bool(np.any(new >= horizon))),
    )
    if comparison.verdict == "no difference shown":
        comparison = replace(
            comparison, prompts_needed=estimate_prompts_needed(test.difference, test.std, test.n, num_tests)
        )
    if margin and (limit := margin.of(comparison.old or 0.0)):  # a relative margin is undefined if the mean is 0
        margin_test, failure = _test_margin(metric, old, new, prompts, margin, limit)
        return replace(comparison, margin=margin_test, failures=(failure,) if failure else ())
    if comparison.verdict == "worse":
        return replace(comparison, failures=(comparison.worse_by,))
    if _has_too_few_prompts(comparison, num_tests):
        failure = (
            f"{test.n} {'prompt is' if test.n == 1 else 'prompts are'} too few to detect any loss: at least "
            f"{fewest_prompts(num_tests)} are needed for a significant result, and usually many more for 80% power"
        )
        return replace(comparison, failures=(failure,))
    return comparison


def _with_fallback_interval(test: PairedTest, differences: Array, prompts: Sequence[int]) -> PairedTest:
    """Add a bootstrap interval to a test that has no sign-flip interval. See `Change.interval`."""
    if test.low is not None or not test.n:
        return test
    (means,) = mean_per_prompt(differences[None], cluster_codes(prompts))
    ((low, high),) = bootstrap_intervals(means[np.isfinite(means)][None], np.arange(test.n))
    return replace(test, low=low, high=high, bootstrapped=True)


def assemble_comparison(
    results: Results, comparisons: Sequence[MetricComparison], notes: Sequence[str]
) -> VersionComparison:
    """Assemble the comparison of two versions from its metrics and its broken videos, and count the videos."""
    pairs = runs.pair_videos(results)
    if broken := compare_broken_videos(results):
        comparisons = [broken, *comparisons]
    table = pd.DataFrame([comparison.to_row() for comparison in comparisons]).astype({"prompts_needed": "Int64"})
    table["failures"] = [list(comparison.failures) for comparison in comparisons]
    return VersionComparison(
        runs.version_title(results, OLD),
        runs.version_title(results, NEW),
        table,
        pairs=len(pairs),
        prompts=len({old.prompt_key for old, _ in pairs}),
        only_old=len(runs.version_videos(results, OLD)) - len(pairs),
        only_new=len(runs.version_videos(results, NEW)) - len(pairs),
        notes=tuple(dict.fromkeys((*results.sources.notes, *results.notes, *notes))),
        metrics=tuple(comparisons),
    )


def choose_metrics(results: Results, options: CompareOptions) -> list[MetricInfo]:
    """Return the metrics to compare.

    The default is every ranking metric of the old run, so that a metric missing from the new run fails the gate. Left
    out are metrics that are undefined for all videos, such as `seams` without declared seams, metrics that would punish
    a change that the prompts request, and reference metrics if the old version is the reference itself.
    """
    known = {metric.name: metric for metric in results.info.metrics}
    scored = {name for record in results.finished(OLD) for name in record.scores}
    excused = find_excused_metrics(results.info.metrics, results.records)
    ranking = [
        name
        for name, metric in known.items()
        if metric.better != "neither" and name not in excused and not runs.is_always_undefined(results, name)
        if not metric.needs_reference or name in scored
    ]
    chosen = list(dict.fromkeys((*(options.metrics or ranking), *options.margins)))
    for name in chosen:
        if name not in known:
            raise ConfigError(f"no metric {name!r} in either run. Available: {', '.join(known) or 'none'}")
        if known[name].better == "neither":
            raise ConfigError(f"{name} is a diagnostic metric without a better direction, so it cannot be compared")
    if not chosen:
        old = runs.version_title(results, OLD)
        raise ConfigError(
            f"{old} has no scores on a ranking metric, so there is nothing to compare. Score it with --metrics first"
        )
    return [known[name] for name in chosen]


def _to_named_tuples(table: pd.DataFrame) -> list[Any]:
    cells = table.to_numpy(object, na_value=None)
    return list(pd.DataFrame(cells, columns=table.columns, dtype=object).itertuples(index=False))


def _explain_no_gain(results: Results) -> str:
    """Return a note if so many new videos are broken or static that no improvement counts. Empty otherwise."""
    videos = results.finished(NEW)
    new = runs.version_title(results, NEW)
    if videos and 2 * sum(bool(video.broken) for video in videos) >= len(videos):
        return f"No improvement counts, because at least half of the videos of {new} are broken."
    flag = find_static_flag(videos)
    if flag is None or not flag.unranked:
        return ""
    return f"{new}: {flag.unranked}. No improvement counts, because static videos score well on most metrics."


def _decide_verdict(metric: MetricInfo, test: PairedTest, no_gain: bool) -> Verdict:
    """Return the verdict on the new version. With `no_gain`, it is never "better"."""
    if test.difference is None:
        return "not compared"
    if not test.difference and not test.std:
        return "equal"
    if test.p_holm is None or test.p_holm >= SIGNIFICANCE_LEVEL:
        return "no difference shown"
    loss = test.difference if metric.better == "lower" else -test.difference
    if loss > 0:
        thresholds = MIN_RESOLVABLE_LOSS if is_added(metric) else MIN_VISIBLE_LOSS
        return "worse" if loss >= thresholds.get(metric.name, 0.0) else "not worse"
    return "not worse" if no_gain or metric.name in NO_GAIN_METRICS else "better"


def _mean_over_prompts(metric: MetricInfo, values: Array, prompts: Sequence[int]) -> float | None:
    """Average one value per video over seeds and then over prompts. Decibels are averaged as mean squared errors."""
    is_decibels = metric.unit == DECIBELS
    (means,) = mean_per_prompt((db_to_mse(values) if is_decibels else values)[None], cluster_codes(prompts))
    mean = mean_defined(means.tolist())
    return mse_to_db(mean) if is_decibels else mean


def _detectable_difference(metric: MetricInfo, test: PairedTest, num_tests: int) -> float | None:
    """Return the minimum detectable difference of a test. For decibels, convert the relative increase in error."""
    smallest = detectable_difference(test.std, test.n, num_tests)
    if smallest is None or metric.unit != DECIBELS:
        return smallest
    return 10 * math.log10(1 + smallest / DECIBELS_PER_RELATIVE_ERROR)


def _test_margin(
    metric: MetricInfo, old: Array, new: Array, prompts: Sequence[int], margin: Margin, limit: float
) -> tuple[MarginTest, str]:
    """Test whether the loss is smaller than a margin, which is `limit` in the metric's unit.

    All margins must hold at once, so their tests need no correction for multiple comparisons.

    Returns:
        The test, and why it fails the gate (empty if it does not).

    Source: Berger (1982), Multiparameter hypothesis testing and acceptance sampling, Technometrics 24(4).
    """
    first, second = (new, old + limit) if metric.better == "lower" else (old - limit, new)
    (excess,) = paired_tests(first[None], second[None], prompts, [metric.unit == DECIBELS])  # loss minus margin
    if excess.difference is None or excess.p is None:
        return MarginTest(margin, limit, shown=False, prompts=None), ""
    allowed = f"{limit:.3g} ({margin})" if margin.relative else f"{limit:.3g}"
    if excess.difference >= 0:
        failure = f"worse by {excess.difference + limit:.3g}, and the margin allows less than {allowed}"
        return MarginTest(margin, limit, shown=False, prompts=None), failure
    needed = prompts_needed(excess.difference, excess.std, 1)
    if excess.p < SIGNIFICANCE_LEVEL:
        return MarginTest(margin, limit, shown=True, prompts=needed), ""
    failure = f"a loss of {allowed} or more is not ruled out"
    if estimate := estimate_prompts_needed(excess.difference, excess.std, excess.n, 1):
        failure += f": that would take {format_estimate(estimate)}, and there are {excess.n}"
    return MarginTest(margin, limit, shown=False, prompts=needed), failure
