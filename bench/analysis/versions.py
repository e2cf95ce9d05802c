"""Compares two versions of a model: is the new one worse, by how much, and could these prompts have shown it?

Example:
    >>> margins_of("mawe=5%,clip=0.5")
    {'mawe': Margin(size=5.0, relative=True), 'clip': Margin(size=0.5, relative=False)}
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from itertools import chain
from typing import Any, Literal, NamedTuple

import numpy as np
import pandas as pd

from bench.analysis import sides
from bench.analysis.comparisons import by_place, compared, prompts_of
from bench.analysis.flags import still_flag
from bench.analysis.over_time.derived import BLUR, NOISE, PICTURE
from bench.analysis.results import Results
from bench.analysis.sides import NEW, OLD
from bench.analysis.significance import (
    SIGNIFICANT,
    fewest_prompts,
    paired_tests,
    per_prompt,
    prompts_needed,
    smallest_change,
)
from bench.analysis.sources import Sources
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
from metrics.api import BESIDE, MetricInfo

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


@dataclass(frozen=True, kw_only=True)
class CompareOptions:
    """What `compare` is asked for: `bench.compare` describes it."""

    metrics: Sequence[str] = ()
    margins: Mapping[str, Margin] = field(default_factory=dict)
    fail_if_worse: bool | None = None
    allow_missing: bool = False

    @property
    def named(self) -> tuple[str, ...]:
        """The metrics that were asked for, with a margin or without."""
        return tuple(dict.fromkeys((*self.metrics, *self.margins)))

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
        return _rows(self.table)

    @property
    def failures(self) -> dict[str, tuple[str, ...]]:
        """Why the gate fails, by metric; empty if it passes."""
        return {row.metric: row.failures for row in self.rows if row.failures}

    @property
    def passed(self) -> bool:
        """Whether the gate passes: nothing is visibly worse, every margin is kept, and no score is missing."""
        return not self.failures


def compare_versions(versions: Sources, options: CompareOptions) -> VersionComparison:
    """Returns what changed from one version to the next, metric by metric; `sides.open_sides` gives both.

    Raises:
        ConfigError: no video pairs, or a metric is unknown or ranks nothing.
    """
    results = Results(sides.with_derived(versions))
    chosen, both = chosen_metrics(results, options), [*chain(*zip(*sides.pairs(results), strict=True))]
    obstacles = {metric.name: sides.obstacle(both, metric.name) for metric in chosen}
    tested = compared({name: () if why else (NEW, OLD) for name, why in obstacles.items()}, chosen, results.scores)
    tests = _rows(tested.set_index("metric").reindex([*obstacles]).fillna({"prompts": 0}).astype({"prompts": int}))
    number, still = max(1, sum(test.prompts > 0 for test in tests)), _standstill(results)
    changes = []
    for metric, test, why in zip(chosen, tests, obstacles.values(), strict=True):
        change = _change(results, metric, test, number, options.margins.get(metric.name), still=bool(still))
        lacks = (f"cannot be compared: {why}",) if why else sides.gaps(results, metric.name)
        if not test.prompts and not lacks:
            lacks = ("scores are missing: none is defined on both sides",)
        allowed = options.allow_missing and not why and tested["prompts"].any()
        failures = (*(() if allowed else lacks), *change.failures)
        changes.append(change._replace(failures=failures if options.decides(metric.name) else (), lacks=lacks))
    return comparison_of(results, changes, [still] if still else [])


def _change(
    results: Results, metric: MetricInfo, test: Any, number: int, margin: Margin | None, *, still: bool
) -> Change:
    """Returns the row of a metric from its row in the frame `comparisons`, which is one of `number` tests."""
    values, prompts = by_place(results.scores, metric.name, sides.SIDES), prompts_of(results.scores)
    was, now = np.where(np.isfinite(values).all(axis=0) & (test.prompts > 0), values, np.nan)
    old, verdict = _mean(metric, was, prompts), _verdict(metric, test, still)
    limit = margin.of(old or 0.0) if margin else 0.0  # a share of nothing is no margin
    if margin and limit:
        failure = _beyond(metric, was, now, prompts, limit, f"{limit:.3g}" + f" ({margin})" * margin.relative)
    else:
        failure = _loss(verdict, test, number)
    return Change(
        metric.name,
        verdict,
        old=old,
        new=_mean(metric, now, prompts),
        difference=test.difference,
        low=test.low,
        high=test.high,
        p=test.p,
        p_holm=test.p_holm,
        smallest=_smallest(metric, test, number),
        prompts=test.prompts,
        videos=int(np.isfinite(was).sum()),
        margin=limit or None,
        margin_kept=not failure if limit else None,
        failures=(failure,) if failure else (),
        title=metric.title,
        unit=metric.unit,
        better=metric.better,
    )


def comparison_of(results: Results, changes: Sequence[Change], notes: Sequence[str]) -> VersionComparison:
    """Returns the changes between two versions with the videos that they stand on."""
    pairs = sides.pairs(results)
    return VersionComparison(
        sides.title(results, OLD),
        sides.title(results, NEW),
        pd.DataFrame(changes),
        pairs=len(pairs),
        prompts=len({old.prompt_key for old, _ in pairs}),
        only_old=len(sides.videos(results, OLD)) - len(pairs),
        only_new=len(sides.videos(results, NEW)) - len(pairs),
        notes=tuple(dict.fromkeys((*results.sources.notes, *results.notes, *notes))),
    )


def chosen_metrics(results: Results, options: CompareOptions) -> list[MetricInfo]:
    """Returns the metrics to compare.

    By default these are all that rank in the old run, so that none gets lost on the way, but those that are undefined
    for every video of both: seams where nobody declared any. The reference row has no distance from itself to lose.
    """
    known = {metric.name: metric for metric in results.info.metrics}
    scored = {name for record in results.finished(OLD) for name in record.scores}
    ranking = [
        name
        for name, metric in known.items()
        if metric.better != "neither" and not sides.undefined_throughout(results, name)
        if metric.reads != BESIDE or name in scored
    ]
    chosen = list(dict.fromkeys((*(options.metrics or ranking), *options.margins)))
    for name in chosen:
        if name not in known:
            raise ConfigError(f"no metric {name!r} in either run: there are {', '.join(known) or 'none'}")
        if known[name].better == "neither":
            raise ConfigError(f"{name} is a diagnosis that ranks nothing: neither direction is worse")
    if not chosen:
        old = sides.title(results, OLD)
        raise ConfigError(
            f"{old} has no metric that ranks and has a value, so nothing can be worse; score it with some"
        )
    return [known[name] for name in chosen]


def _rows(table: pd.DataFrame) -> list[Any]:
    return list(table.astype(object).where(table.notna(), None).itertuples(index=False))


def _standstill(results: Results) -> str:
    """Returns a note if the new version is better in nothing, since so many of its videos stand still."""
    flag = still_flag(results.finished(NEW))
    if flag is None or not flag.unranked:
        return ""
    new = sides.title(results, NEW)
    return f"{new}: {flag.unranked}. It counts as better in nothing: a picture that stands still has few faults."


def _verdict(metric: MetricInfo, test: Any, still: bool) -> Verdict:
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


def _mean(metric: MetricInfo, values: Array, prompts: Sequence[int]) -> float | None:
    """Returns the mean over prompts of one value per video; in decibels, that of the errors behind them."""
    is_level = metric.unit == DECIBELS
    (means,) = per_prompt((errors_of(values) if is_level else values)[None], cluster_codes(prompts))
    mean = mean_defined(means.tolist())
    return level_of(mean) if is_level else mean


def _smallest(metric: MetricInfo, test: Any, number: int) -> float | None:
    """Returns the smallest difference that a test would probably show; in decibels, that of so much more error."""
    smallest = smallest_change(test.std, test.prompts, number)
    if smallest is None or metric.unit != DECIBELS:
        return smallest
    return 10 * math.log10(1 + smallest / DECIBELS_PER_SHARE)


def _loss(verdict: Verdict, test: Any, number: int) -> str:
    """Returns why a metric without a margin fails the gate, if it does; `number` tests were made."""
    if verdict == "worse":
        return f"worse by {abs(test.difference or 0.0):.3g}, p = {test.p_holm:.2g}"
    needed = fewest_prompts(number)
    if verdict in ("equal", "not compared") or test.prompts >= needed:
        return ""
    return f"{test.prompts} prompts cannot show a loss, however large: it takes {needed}"


def _beyond(metric: MetricInfo, old: Array, new: Array, prompts: Sequence[int], limit: float, shown: str) -> str:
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
