"""Compares two versions of a model: is the new one worse, by how much, and could these prompts have shown it?

Example:
    >>> margins_of("mawe=5%,clip=0.5")
    {'mawe': Margin(size=5.0, relative=True), 'clip': Margin(size=0.5, relative=False)}
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Literal, NamedTuple

import numpy as np
import pandas as pd

from bench.analysis.flags import still_flag
from bench.analysis.over_time.derived import BLUR, NOISE, PICTURE
from bench.analysis.sides import Side, gaps, obstacle, shared_places, undefined_throughout, with_derived
from bench.analysis.significance import (
    SIGNIFICANT,
    PairedTest,
    fewest_prompts,
    paired_tests,
    per_prompt,
    prompts_needed,
    smallest_change,
)
from bench.analysis.statistics import (
    DECIBELS,
    DECIBELS_PER_SHARE,
    Array,
    cluster_codes,
    errors_of,
    level_of,
    mean_defined,
)
from bench.config.messages import words
from bench.errors import ConfigError
from metrics.api import MetricInfo

Verdict = Literal["worse", "better", "not worse", "equal", "no difference shown", "not compared"]
"""The new version on a metric: "equal" where every pair of scores is, "not worse" where the difference is sure, but no
one would see the loss, or less of a fault is no gain."""

SEEN = {PICTURE: 0.4, NOISE.name: 0.25, BLUR.name: 0.1}
"""Smallest loss that counts, in the metric's unit: nobody sees less, and coding a video again may cost as much."""

NO_GAIN = frozenset({NOISE.name, BLUR.name})
"""Faults of which less is no gain by itself: compression takes noise out, too."""


@dataclass(frozen=True)
class Margin:
    """Largest loss that is accepted: in the metric's unit, or in percent of the old mean."""

    size: float
    relative: bool

    def of(self, mean: float) -> float:
        """Returns the size in the metric's unit, where the old version has this mean."""
        return abs(mean) * self.size / 100 if self.relative else self.size

    def __str__(self) -> str:
        return f"{self.size:g}" + (" %" if self.relative else "")


def margins_of(text: str, option: str = "--margin") -> dict[str, Margin]:
    """Returns the margins in a text such as "mawe=5%,clip=0.5" by metric.

    Raises:
        ConfigError: one is no number above 0.
    """
    margins = {}
    for word in words(text):
        name, _, amount = (part.strip() for part in word.partition("="))
        relative = amount.endswith("%")
        try:
            size = float(amount.removesuffix("%"))
        except ValueError:
            size = math.nan
        if not name or not 0 < size < math.inf:
            raise ConfigError(f"{option} {word!r}: write METRIC=NUMBER or METRIC=PERCENT%, above 0, such as mawe=5%")
        margins[name] = Margin(size, relative)
    return margins


LOSSES = (Margin(5.0, relative=True), Margin(10.0, relative=True), Margin(20.0, relative=True))
"""Sizes of a loss that are asked about where nobody names one."""


@dataclass(frozen=True, kw_only=True)
class CompareOptions:
    """What `compare` is asked for: `bench.compare` describes it."""

    metrics: Sequence[str] = ()
    margins: Mapping[str, Margin] = field(default_factory=dict)
    fail_if_worse: bool | None = None
    allow_missing: bool = False

    def decides(self, metric: str) -> bool:
        """Returns whether the gate looks at a metric."""
        return metric in self.margins or (not self.margins if self.fail_if_worse is None else self.fail_if_worse)


class Change(NamedTuple):
    """A row of `VersionComparison.table`: one metric, over the videos for which both versions have a value.

    Attributes:
        old, new: means.
        difference, low, high, p, p_holm: the paired test of new minus old.
        smallest: difference that these prompts would probably have shown.
        margin: in the metric's unit.
        failures: why the gate fails on this metric.
        lacks: why scores cannot be compared or are missing.
    """

    metric: str
    verdict: Verdict
    old: float | None
    new: float | None
    difference: float | None = None
    low: float | None = None
    high: float | None = None
    p: float | None = None
    p_holm: float | None = None
    smallest: float | None = None
    prompts: int = 0
    videos: int = 0
    margin: float | None = None
    margin_kept: bool | None = None
    failures: tuple[str, ...] = ()
    lacks: tuple[str, ...] = ()
    title: str = ""
    unit: str = ""
    better: str = ""


@dataclass(frozen=True)
class VersionComparison:
    """Two versions of a model on the same prompts and seeds.

    Attributes:
        old: name of the old version.
        new: name of the new one.
        table: a `Change` per metric.
        pairs: videos that both have.
        prompts: of these videos.
        only_old: videos that only the old version has.
        only_new: videos that only the new one has.
        notes: sentences about what is damaged or left out.
    """

    old: str
    new: str
    table: pd.DataFrame
    pairs: int
    prompts: int
    only_old: int
    only_new: int
    notes: tuple[str, ...] = ()

    @property
    def rows(self) -> list[Any]:
        """The rows of the table as named tuples, with None where there is no value."""
        return list(self.table.astype(object).where(self.table.notna(), None).itertuples(index=False))

    @property
    def failures(self) -> dict[str, tuple[str, ...]]:
        """Why the gate fails, by metric; empty if it passes."""
        return {row.metric: row.failures for row in self.rows if row.failures}

    @property
    def passed(self) -> bool:
        """Whether the gate passes: nothing is visibly worse, every margin is kept, and no score is missing."""
        return not self.failures


def compare_versions(old: Side, new: Side, options: CompareOptions | None = None) -> VersionComparison:
    """Returns what changed from one version to the next, metric by metric.

    Raises:
        ConfigError: no video pairs, or a metric is unknown or ranks nothing.
    """
    options = options or CompareOptions()
    old, new = with_derived(old, new)
    chosen = chosen_metrics(old, new, options.metrics, options.margins)
    places = shared_places(old, new)
    prompts = [prompt for prompt, _ in places]
    obstacles = [obstacle(old, new, metric.name) for metric in chosen]
    values = np.array([side.values([metric.name for metric in chosen], places) for side in (old, new)])
    paired = np.isfinite(values).all(axis=0) & np.array([[not why] for why in obstacles])
    before, after = np.where(paired, values, np.nan)
    levels = [metric.unit == DECIBELS for metric in chosen]
    tests, still = paired_tests(after, before, prompts, levels), _standstill(new)
    number = max(1, sum(test.n > 0 for test in tests))
    rows = []
    for metric, was, now, test, why in zip(chosen, before, after, tests, obstacles, strict=True):
        means = [_mean(metric, own, prompts) for own in (was, now)]
        verdict = _verdict(metric, test, bool(still))
        margin = options.margins.get(metric.name)
        limit = margin.of(means[0] or 0.0) if margin else 0.0  # a share of nothing is no margin
        if margin and limit:
            failure = _beyond(metric, was, now, prompts, limit, f"{limit:.3g}" + f" ({margin})" * margin.relative)
        else:
            failure = _loss(verdict, test, number)
        lacks = (f"cannot be compared: {why}",) if why else gaps(old, new, metric.name)
        if not test.n and not lacks:
            lacks = ("scores are missing: none is defined on both sides",)
        allowed = options.allow_missing and not why and paired.any()
        failures = (*(() if allowed else lacks), *([failure] if failure else []))
        rows.append(
            Change(
                metric.name,
                verdict,
                old=means[0],
                new=means[1],
                difference=test.difference,
                low=test.low,
                high=test.high,
                p=test.p,
                p_holm=test.p_holm,
                smallest=_smallest(metric, test, number),
                prompts=test.n,
                videos=int(np.isfinite(was).sum()),
                margin=limit or None,
                margin_kept=not failure if limit else None,
                failures=failures if options.decides(metric.name) else (),
                lacks=lacks,
                title=metric.title,
                unit=metric.unit,
                better=metric.better,
            )
        )
    return comparison_of(old, new, rows, [still] if still else [])


def comparison_of(old: Side, new: Side, changes: Sequence[Change], notes: Sequence[str]) -> VersionComparison:
    """Returns the changes between two versions with the videos that they stand on."""
    places = shared_places(old, new)
    return VersionComparison(
        old.name,
        new.name,
        pd.DataFrame(changes),
        pairs=len(places),
        prompts=len({prompt for prompt, _ in places}),
        only_old=len(old.records) - len(places),
        only_new=len(new.records) - len(places),
        notes=tuple(dict.fromkeys((*old.notes, *new.notes, *notes))),
    )


def chosen_metrics(old: Side, new: Side, names: Sequence[str], margins: Mapping[str, Margin]) -> list[MetricInfo]:
    """Returns the metrics to compare.

    By default these are all that rank in the old run, so that none gets lost on the way, but those that are undefined
    for every video of both: seams where nobody declared any.
    """
    known = {metric.name: metric for one in (new, old) for metric in one.metrics}
    ranking = [m.name for m in old.metrics if m.better != "neither" and not undefined_throughout(old, new, m.name)]
    chosen = list(dict.fromkeys((*(names or ranking), *margins)))
    for name in chosen:
        if name not in known:
            raise ConfigError(f"no metric {name!r} in either run: there are {', '.join(known) or 'none'}")
        if known[name].better == "neither":
            raise ConfigError(f"{name} is a diagnosis that ranks nothing: neither direction is worse")
    if not chosen:
        raise ConfigError(
            f"{old.name} has no metric that ranks and has a value, so nothing can be worse; score it with some"
        )
    return [known[name] for name in chosen]


def _standstill(new: Side) -> str:
    """Returns a note if a version is better in nothing, since so many of its videos stand still; as in a report."""
    flag = still_flag([record for record in new.records.values() if record.status == "ok"])
    if flag is None or not flag.unranked:
        return ""
    return f"{new.name}: {flag.unranked}. It counts as better in nothing: a picture that stands still has few faults."


def _verdict(metric: MetricInfo, test: PairedTest, still: bool) -> Verdict:
    """Returns the new version in words; `still` says that its videos stand still."""
    if test.difference is None:
        return "not compared"
    if not test.difference and not test.std:
        return "equal"
    if test.p_holm is None or test.p_holm >= SIGNIFICANT:
        return "no difference shown"
    loss = test.difference if metric.better == "lower" else -test.difference
    if loss > 0:
        return "worse" if loss >= SEEN.get(metric.name, 0.0) else "not worse"
    return "not worse" if still or metric.name in NO_GAIN else "better"


def _mean(metric: MetricInfo, values: Array, prompts: Sequence[str]) -> float | None:
    """Returns the mean over prompts of one value per video; in decibels, that of the errors behind them."""
    is_level = metric.unit == DECIBELS
    (means,) = per_prompt((errors_of(values) if is_level else values)[None], cluster_codes(prompts))
    mean = mean_defined(means.tolist())
    return level_of(mean) if is_level else mean


def _smallest(metric: MetricInfo, test: PairedTest, number: int) -> float | None:
    """Returns the smallest difference that a test would probably show; in decibels, that of so much more error."""
    smallest = smallest_change(test.std, test.n, number)
    if smallest is None or metric.unit != DECIBELS:
        return smallest
    return 10 * math.log10(1 + smallest / DECIBELS_PER_SHARE)


def _loss(verdict: Verdict, test: PairedTest, number: int) -> str:
    """Returns why a metric without a margin fails the gate, if it does; `number` tests were made."""
    if verdict == "worse":
        return f"worse by {abs(test.difference or 0.0):.3g}, p = {test.p_holm:.2g}"
    needed = fewest_prompts(number)
    if verdict in ("equal", "not compared") or test.n >= needed:
        return ""
    return f"{test.n} prompts cannot show a loss, however large: it takes {needed}"


def _beyond(metric: MetricInfo, old: Array, new: Array, prompts: Sequence[str], limit: float, shown: str) -> str:
    """Returns why a loss is not shown to be smaller than a margin, if it is not; `shown` is the margin as text.

    Every margin has to be kept, so none needs a correction for the others.

    Source: Berger (1982), Multiparameter hypothesis testing and acceptance sampling, Technometrics 24(4).
    """
    first, second = (new, old + limit) if metric.better == "lower" else (old - limit, new)
    (beyond,) = paired_tests(first[None], second[None], prompts, [metric.unit == DECIBELS])  # loss minus margin
    if beyond.difference is None or beyond.p is None:
        return ""
    if beyond.difference >= 0:
        return f"worse by {beyond.difference + limit:.3g}, and the margin allows less than {shown}"
    if beyond.p < SIGNIFICANT:
        return ""
    clause, needed = f"a loss of {shown} or more is not ruled out", prompts_needed(beyond.difference, beyond.std, 1)
    if needed is None:
        return clause
    return f"{clause}: that would take about {max(needed, beyond.n + 1)} prompts, and there are {beyond.n}"


# -- before there is a new version -------------------------------------------------------------------------------------


@dataclass(frozen=True)
class Power:
    """How many prompts losses on one metric take.

    Attributes:
        metric: the metric.
        mean: of the version that is there.
        prompts: by size of the loss; None where the mean is 0, so that a share of it is nothing.
        several_seeds: whether the spread is that of seeds; else it is that of prompts, which is larger.
    """

    metric: MetricInfo
    mean: float
    prompts: Mapping[Margin, int | None]
    several_seeds: bool


def power_of(old: Side, names: Sequence[str], margins: Mapping[str, Margin]) -> list[Power]:
    """Returns how many prompts a loss takes to be shown four times out of five, metric by metric.

    Equal versions differ as two seeds of one do. Where the old version has one video of each prompt, the spread between
    prompts stands for that, and the numbers are the most it can take.

    Args:
        old: the version that is there.
        names: of the metrics to compare; empty for all that rank.
        margins: sizes of a loss, by the metrics that are asked about; empty for all of them and `LOSSES`.

    Raises:
        ConfigError: a metric is unknown or ranks nothing.
    """
    old, _ = with_derived(old, old)
    metrics, places, found = chosen_metrics(old, old, names, margins), list(old.records), []
    for metric in (one for one in metrics if not margins or one.name in margins):
        scores = old.values([metric.name], places)[0]
        scores = errors_of(scores) if metric.unit == DECIBELS else scores
        by_prompt = pd.Series(scores, index=[prompt for prompt, _ in places]).dropna().groupby(level=0)
        means, several = by_prompt.mean(), by_prompt.var().dropna()
        if means.empty:
            continue
        variance = several.mean() if len(several) else means.var() if len(means) > 1 else 0.0
        mean, spread = float(means.mean()), math.sqrt(2 * variance)
        if metric.unit == DECIBELS:
            mean, spread = float(-10 * np.log10(mean)), DECIBELS_PER_SHARE * spread / mean
        sizes = [margins[metric.name]] if margins else LOSSES
        prompts = {size: prompts_needed(size.of(mean), spread, len(metrics)) for size in sizes}
        found.append(Power(metric, mean, prompts, len(several) > 0))
    return found
