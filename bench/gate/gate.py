"""The regression gate: test whether a new version of a model is worse than the old one, and by how much.

Example:
    >>> parse_margins("mawe=5%,clip=0.5")
    {'mawe': Margin(size=5.0, relative=True), 'clip': Margin(size=0.5, relative=False)}
"""

import math
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Self

import numpy as np
import pandas as pd

from bench._system.console import join_words, pluralize, split_commas
from bench.analysis.broken import describe_broken_videos, describe_lost_videos, describe_suspect_videos
from bench.analysis.dataframes.comparisons import pair_scores, paired_durations
from bench.analysis.exclusion_rules.rules import get_rule
from bench.analysis.exclusions import Level, Output, find_obstacle, select_exclusions
from bench.analysis.loader import LoadedResults
from bench.analysis.metric_names import MAWE, MAWE_SCRIPT, is_survival_time, is_time_to_failure
from bench.analysis.ranking.broken_pairs import find_broken_pairs, tie_broken_pairs
from bench.analysis.records.comparison_scores import add_derived_metrics
from bench.analysis.records.failure_column import describe_unchecked_videos
from bench.analysis.records.sources import Sources
from bench.analysis.results import Results
from bench.analysis.stats.joint_test import PairedScores
from bench.analysis.temporal.switch_scores import find_excused_metrics
from bench.analysis.titles import display_title
from bench.errors import ConfigError
from bench.gate import runs
from bench.gate.lost_videos import compare_with_and_without, find_lost_pairs
from bench.gate.metric_comparison import Change, Margin, MetricComparison
from bench.gate.new_events import compare_model_events
from bench.gate.new_failures import compare_failure_counts, compare_frozen_videos, describe_causes
from bench.gate.newly_broken import (
    HOW_BROKEN_PAIRS_COUNT,
    compare_broken_videos,
    describe_unpaired_broken_videos,
)
from bench.gate.overview import Overview, build_overview
from bench.gate.runs import NEW, OLD
from bench.gate.total_comparison import Totals, compare_totals, find_totals, list_compared_titles
from bench.report_content.sentences.clip_to_clip import describe_clip_gaps, find_clip_gaps
from bench.report_content.sentences.detector import describe_checks, warn_about_bars
from bench.report_content.sentences.formulas import explain_formulas
from metrics.api import MetricInfo
from metrics.cards import metrics_for_question
from metrics.failures.time_to_failure import TIME_TO_FAILURE
from metrics.names import Titles, find_name, find_names


def parse_margins(text: str, option: str = "--margin") -> dict[str, Margin]:
    """Parse margins such as "mawe=5%,clip=0.5" into a mapping by metric.

    A metric's title may contain commas, so the metrics are checked later, by `CompareOptions.resolve_titles`.

    Raises:
        ConfigError: A margin is not a positive number.
    """
    margins = {}
    for word in _split_margins(text):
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


def _split_margins(text: str) -> list[str]:
    """Split a list of margins at the commas that follow an amount."""
    words: list[str] = []
    for word in split_commas(text):
        if words and "=" not in words[-1]:
            words[-1] += f", {word}"
        else:
            words.append(word)
    return words


@dataclass(frozen=True, kw_only=True)
class CompareOptions:
    """The options of `bench.compare`, which documents them."""

    metrics: Sequence[str] = ()
    margins: Mapping[str, Margin] = field(default_factory=dict)
    fail_if_worse: bool | None = None
    allow_missing: bool = False
    all_runs: bool = False

    @property
    def named(self) -> tuple[str, ...]:
        """The metrics that the user requested, with or without a margin."""
        return tuple(dict.fromkeys((*self.metrics, *self.margins)))

    def resolve_titles(self, titles: Titles) -> Self:
        """Return these options with the name for each title."""
        metrics = find_names(self.metrics, titles, error=ConfigError)
        margins: dict[str, Margin] = {}
        for text, margin in self.margins.items():
            name = find_name(text, titles, error=ConfigError)
            if margins.setdefault(name, margin) != margin:
                advice = f"The script's formula is {MAWE_SCRIPT}" if name == MAWE else "Keep one of them"
                raise ConfigError(f"{name} has two margins, under different spellings of its name. {advice}")
        for name in margins:
            if "," in name:
                raise ConfigError(
                    f"margin of {name!r}: no metric has this title. Write METRIC=NUMBER or METRIC=PERCENT% for each "
                    "metric, such as mawe=5%,clip=0.5"
                )
        return replace(self, metrics=metrics, margins=margins)

    def decides(self, metric: str) -> bool:
        """Return whether a metric can fail the gate. A margin on `mawe` also stands for the script's formula."""
        if metric in self.margins:
            return True
        if metric == MAWE_SCRIPT and MAWE in self.margins and metric not in self.metrics:
            return False
        if self.fail_if_worse is None:
            return not self.margins
        return self.fail_if_worse


@dataclass(frozen=True)
class VersionComparison:
    """The comparison of two versions of a model on the same prompts and seeds.

    Attributes:
        old: The name of the old version.
        new: The name of the new version.
        table: One `Change` per metric. If a paired video is broken, the first row is `broken_videos`. A failure that
            most videos newly show also gets a row, such as `freeze_videos`. So does a new fault that lines up across
            prompts, such as `pause_at_joins`.
        pairs: Number of videos that both versions have.
        prompts: Number of distinct prompts among these videos.
        only_old: Number of videos that only the old version has.
        only_new: Number of videos that only the new version has.
        notes: Notes on corrupt records and omitted metrics.
        metrics: The rows of `table` as objects, with the full tests.
        checks_prompt_following: Whether the gate includes a metric of prompt following, such as `clip`. None for a
            frame-by-frame comparison, which needs none.
        overview: The failed videos and the motion of both versions.
        leading_notes: The notes on videos that shortened their pairs, or that have fewer checks than the others.
        scope_notes: The notes on broken or stored videos that the comparison does not cover.
        totals: The comparisons on the totals of the protocol. Only those that were requested are also in `table`.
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
    checks_prompt_following: bool | None = None
    overview: Overview = field(default_factory=Overview, repr=False)
    leading_notes: tuple[str, ...] = field(default=(), repr=False)
    scope_notes: tuple[str, ...] = field(default=(), repr=False)
    totals: tuple[MetricComparison, ...] = field(default=(), repr=False)

    @property
    def further_totals(self) -> list[Change]:
        """The totals that were not requested. They affect neither the verdict nor the gate."""
        return [total.to_row() for total in self.totals if total.metric.name not in set(self.table["metric"])]

    @property
    def rows(self) -> list[Any]:
        """The rows of the table as named tuples, with None where there is no value."""
        return [row._replace(failures=tuple(row.failures)) for row in _to_named_tuples(self.table)]

    @property
    def failures(self) -> dict[str, tuple[str, ...]]:
        """The reasons why the gate fails, by metric. Empty if it passes or is inconclusive."""
        return {row.metric: row.failures for row in self.rows if row.failures}

    @property
    def passed(self) -> bool:
        """True if everything was compared, and the gate neither fails nor is inconclusive."""
        return not self.failures and not self.inconclusive

    @property
    def inconclusive(self) -> bool:
        """True if nothing fails the gate, but more prompts are needed to pass it."""
        return not self.failures and any(row.inconclusive for row in self.rows)


def compare_versions(versions: Sources, options: CompareOptions) -> VersionComparison:
    """Compare two versions, as returned by `runs.open_versions`, on each metric.

    Raises:
        ConfigError: No videos can be paired, or a requested metric is unknown or diagnostic.
    """
    common = LoadedResults(versions, list_pairs=runs.pair_videos).common
    sources = add_derived_metrics(replace(common.sources, notes=(common.note, *common.sources.notes)))
    results = Results(sources, output=Output.GATE)
    options = options.resolve_titles(list_compared_titles(results))
    totals = find_totals(results)
    selected = choose_metrics(results, options, totals.columns)
    omission_notes = [] if options.metrics else _describe_skipped_metrics(results, selected)
    if not selected and totals.columns.keys().isdisjoint(options.named):
        raise ConfigError(" ".join(("The two versions have no ranking metric in common.", *omission_notes)))

    no_gain_note = _explain_no_gain(results)
    compared_totals, total_notes = _test_totals(results, totals, options, gains_count=not no_gain_note)
    rows = [
        *_compare_failures(results, options),
        *_compare_metrics(results, selected, options, gains_count=not no_gain_note),
        *(total for total in compared_totals if total.metric.name in options.named),
    ]
    unchecked = describe_unchecked_videos(results.records)
    formulas = [explain_formulas([row.metric], results.records) for row in rows]
    notes = [*omission_notes, *total_notes, *_describe_videos(results, options), no_gain_note, *unchecked, *formulas]
    return replace(
        assemble_comparison(results, rows, notes),
        checks_prompt_following=_checks_prompt_following(rows, options),
        overview=build_overview(results),
        leading_notes=(common.note, *unchecked),
        totals=compared_totals,
    )


def _describe_skipped_metrics(results: Results, compared: Sequence[MetricInfo]) -> list[str]:
    """Return a note on the metrics that both versions lack because of missing weights."""
    skipped = {name for video in results.records for name, score in video.scores.items() if score.status == "skipped"}
    lacking = [metric for metric in results.info.metrics if runs.is_lacking_in_both(results, metric.name)]
    titles = [display_title(metric) for metric in lacking if metric.name in skipped and metric not in compared]
    if not titles:
        return []
    return [
        f"{join_words(titles)} {pluralize(len(titles), 'is', 'are')} left out: the weights were missing for both "
        "versions. `python -m bench doctor` shows how to get them."
    ]


def _test_totals(
    results: Results, totals: Totals, options: CompareOptions, *, gains_count: bool
) -> tuple[tuple[MetricComparison, ...], list[str]]:
    """Return the comparisons on the totals, and notes on those without a test. Only a named total can fail the gate."""
    names = [name for name in totals.columns if name in options.named or not options.metrics]
    compared = []
    untested: dict[str, list[str]] = {}
    for total in compare_totals(results, totals, names, options.margins, gains_count=gains_count):
        name = total.metric.name
        if name in options.named:
            allow_missing = options.allow_missing and total.videos > 0
            compared.append(_apply_options(total, can_fail=options.decides(name), allow_missing=allow_missing))
        elif total.obstacle:
            untested.setdefault(total.obstacle, []).append(total.metric.title)
        elif total.videos:
            compared.append(replace(total, failures=()))
    notes = [f"{join_words(titles)} cannot be tested: {obstacle}." for obstacle, titles in untested.items()]
    return tuple(compared), [*filter(None, [totals.note]), *notes]


def _describe_videos(results: Results, options: CompareOptions) -> Iterator[str]:
    """Yield the notes on omitted checks, on broken, lost and suspect videos, and on how these count."""
    if _includes_failure_kinds(options):
        yield describe_checks(results.records)
    yield from describe_broken_videos([video for pair in runs.pair_finished_videos(results) for video in pair])
    if find_broken_pairs(results, runs.SIDES):
        yield HOW_BROKEN_PAIRS_COUNT
    yield from describe_lost_videos(results.records, results.exclusions)
    yield from describe_suspect_videos(results.records)


def _includes_failure_kinds(options: CompareOptions) -> bool:
    return not options.metrics or TIME_TO_FAILURE.name in options.named


def _compare_metrics(
    results: Results, metrics: Sequence[MetricInfo], options: CompareOptions, *, gains_count: bool
) -> list[MetricComparison]:
    """Compare the scores that both versions have, describe the others, and apply the user's options."""
    if not metrics:
        return []
    obstacles = [runs.explain_obstacle(results, metric.name) for metric in metrics]
    broken_pairs = find_broken_pairs(results, runs.SIDES)
    scores = []
    for metric, obstacle in zip(metrics, obstacles, strict=True):
        paired = pair_scores(results.scores, metric, runs.SIDES, results.durations)
        scores.append(_discard_values(paired) if obstacle else tie_broken_pairs(paired, broken_pairs))
    lost_pairs = [find_lost_pairs(results, [metric.name]) for metric in metrics]
    judged = compare_with_and_without(results, scores, lost_pairs, options.margins, gains_count=gains_count)

    # A gate that has compared nothing must not pass.
    allow_missing = options.allow_missing and any(paired.num_pairs for paired in scores)
    comparisons = []
    for comparison, paired, obstacle in zip(judged, scores, obstacles, strict=True):
        name = paired.metric.name
        missing = () if obstacle else runs.describe_missing_scores(results, name)
        described = replace(
            comparison,
            obstacle=obstacle,
            missing=missing,
            lower_bounds=_find_bounds(results, paired),
            cause=describe_causes(results) if is_time_to_failure(paired.metric) and paired.num_pairs else "",
        )
        can_fail = options.decides(name) and not _is_waived(results, name, options)
        comparisons.append(_apply_options(described, can_fail=can_fail, allow_missing=allow_missing))
    return comparisons


def _is_waived(results: Results, metric: str, options: CompareOptions) -> bool:
    """Return whether a metric that is not tested lets the gate pass. The new version must still show its margin."""
    exclusion = find_obstacle(results.exclusions, runs.SIDES, metric)
    if exclusion is None or get_rule(exclusion).fails_gate:
        return False
    return NEW not in exclusion.methods or metric not in options.margins


def _compare_failures(results: Results, options: CompareOptions) -> list[MetricComparison]:
    """Return a row for frozen videos, and for each new kind of failure. A margin on the time to failure overrules."""
    is_overruled = TIME_TO_FAILURE.name in options.margins
    rows = []
    if _includes_failure_kinds(options):
        can_fail = options.decides(TIME_TO_FAILURE.name) and not is_overruled
        kinds = [*compare_failure_counts(results), *compare_model_events(results)]
        rows = [_apply_options(row, can_fail=can_fail, allow_missing=True) for row in kinds]
    if any(row.metric.name == "freeze_videos" and row.failures for row in rows):
        return rows
    frozen = compare_frozen_videos(results, counts_freezes=_includes_failure_kinds(options))
    return [*(_apply_options(row, can_fail=not is_overruled, allow_missing=True) for row in frozen), *rows]


def _apply_options(comparison: MetricComparison, *, can_fail: bool, allow_missing: bool) -> MetricComparison:
    """Keep a metric that is only displayed from deciding. Any other metric also fails for the scores it lacks."""
    if not can_fail:
        return replace(comparison, failures=(), inconclusive=False)
    is_comparable = not comparison.obstacle
    if allow_missing and is_comparable:
        return comparison
    return replace(comparison, failures=(*comparison.lacks, *comparison.failures))


def _discard_values(paired: PairedScores) -> PairedScores:
    undefined = np.full_like(paired.old, np.nan)
    return PairedScores(paired.metric, undefined, undefined)


def _checks_prompt_following(comparisons: Sequence[MetricComparison], options: CompareOptions) -> bool:
    """Return whether videos that ignore their prompts could have failed the gate on a built-in metric."""
    compared = {comparison.metric.name for comparison in comparisons if comparison.videos}
    return any(name in compared and options.decides(name) for name in metrics_for_question("prompt"))


def _find_bounds(results: Results, paired: PairedScores) -> tuple[bool, bool]:
    """Return whether the old and the new mean are lower bounds: stable times of videos that never degrade."""
    if not is_survival_time(paired.metric):
        return False, False
    horizon = paired_durations(results.scores, runs.SIDES, results.durations).min(axis=0)
    return bool(np.any(paired.old >= horizon)), bool(np.any(paired.new >= horizon))


def assemble_comparison(
    results: Results, comparisons: Sequence[MetricComparison], notes: Sequence[str]
) -> VersionComparison:
    """Assemble the comparison of two versions from its metrics and its broken videos, and count the videos."""
    pairs = runs.pair_videos(results)
    if broken := compare_broken_videos(results):
        comparisons = [broken, *comparisons]
    table = pd.DataFrame([comparison.to_row() for comparison in comparisons]).astype({"prompts_needed": "Int64"})
    table["failures"] = [list(comparison.failures) for comparison in comparisons]
    scope_notes = (*describe_unpaired_broken_videos(results), *results.sources.hidden_notes)
    scope_notes += tuple(describe_clip_gaps(find_clip_gaps(results.sources, find_totals(results).protocol)))
    bars_note = warn_about_bars([video for pair in pairs for video in pair])
    all_notes = (bars_note, *results.sources.notes, *results.notes, *notes, *scope_notes)
    return VersionComparison(
        runs.version_title(results, OLD),
        runs.version_title(results, NEW),
        table,
        pairs=len(pairs),
        prompts=len({old.prompt_key for old, _ in pairs}),
        only_old=len(runs.version_videos(results, OLD)) - len(pairs),
        only_new=len(runs.version_videos(results, NEW)) - len(pairs),
        notes=tuple(dict.fromkeys(filter(None, all_notes))),
        scope_notes=scope_notes,
        metrics=tuple(comparisons),
    )


def choose_metrics(results: Results, options: CompareOptions, totals: Collection[str] = ()) -> list[MetricInfo]:
    """Return the metrics to compare. The options may also name `totals`, which the caller compares.

    The default is every ranking metric of either run, so that a metric that only one of them has fails the gate. Left
    out are metrics that both lack, such as `seams` without declared seams, metrics that would punish a change that the
    prompts request, and reference metrics if the old version is the reference itself.
    """
    known = {metric.name: metric for metric in results.info.metrics}
    scored = {name for record in results.finished(OLD) for name in record.scores}
    excused = find_excused_metrics(results.info.metrics, results.records)
    ranking = []
    for name, metric in known.items():
        ranks_models = metric.better != "neither" and name not in excused
        lacks_reference = metric.needs_reference and name not in scored
        if ranks_models and not lacks_reference and not runs.is_lacking_in_both(results, name):
            ranking.append(name)
    chosen = list(dict.fromkeys((*(options.metrics or ranking), *options.margins)))
    metric_names = [name for name in chosen if name not in totals]
    for name in metric_names:
        if name not in known:
            raise ConfigError(f"no metric {name!r} in either run. Available: {', '.join([*known, *totals]) or 'none'}")
        if known[name].better == "neither":
            raise ConfigError(f"{name} is a diagnostic metric without a better direction, so it cannot be compared")
    if not chosen:
        old = runs.version_title(results, OLD)
        raise ConfigError(
            f"{old} has no scores on a ranking metric, so there is nothing to compare. Score it with --metrics first"
        )
    return [known[name] for name in metric_names]


def _to_named_tuples(table: pd.DataFrame) -> list[Any]:
    cells = table.to_numpy(object, na_value=None)
    return list(pd.DataFrame(cells, columns=table.columns, dtype=object).itertuples(index=False))


def _explain_no_gain(results: Results) -> str:
    """Return a note if the new version's paired videos are such that no improvement counts, or else ""."""
    for exclusion in select_exclusions(results.exclusions, NEW):
        if exclusion.level is Level.NOT_RANKED:
            new = runs.version_title(results, NEW)
            return f"{new}: {exclusion.reason}. No improvement counts, because such a model is not ranked."
    return ""
