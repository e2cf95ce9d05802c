"""Put the comparison of two versions into words: one verdict, the videos that newly fail, and notes."""

import math
import re
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from typing import Any

from bench._system.console import abbreviate, count_noun, join_words, pluralize
from bench.analysis.metric_names import MAWE, STABILITY_METRICS
from bench.analysis.stats.joint_test import MIN_PROMPTS
from bench.analysis.stats.sample_size import MAX_STATED_PROMPTS, format_estimate
from bench.analysis.stats.significance import SIGNIFICANCE_LEVEL
from bench.analysis.titles import display_title
from bench.gate.gate import VersionComparison
from bench.gate.newly_broken import BROKEN_VIDEOS
from metrics.api import MetricInfo
from metrics.failures.time_to_failure import TIME_TO_FAILURE
from metrics.stability import DEGRADATION

MAX_NAMED_METRICS = 3

RECOMMENDED_PROMPTS = 24
"""With this many prompts, equal versions are rarely inconclusive."""


def name_versions(comparison: VersionComparison) -> tuple[str, str]:
    """Return the names of the old and the new version without the folders and the run that they share."""
    old, new = (re.findall(r"[/\\:]*[^/\\:]+[/\\:]*", name) for name in (comparison.old, comparison.new))
    while len(old) > 1 and len(new) > 1 and old[0] == new[0]:
        del old[0], new[0]
    return "".join(old), "".join(new)


def apply_display_titles(comparison: VersionComparison) -> VersionComparison:
    """Return the comparison with the titles that `report` displays. Titles that name a detector are kept."""
    titles = []
    for row in comparison.rows:
        if row.metric in STABILITY_METRICS:
            titles.append(row.title)
        else:
            titles.append(display_title(MetricInfo(row.metric, row.title, row.unit, row.better, version="")))
    return replace(comparison, table=comparison.table.assign(title=titles))


def find_ranked_mawe(comparison: VersionComparison) -> Any | None:
    """Return the row of `mawe`, if it was compared."""
    return next((row for row in comparison.rows if row.metric == MAWE and row.videos), None)


def format_title(comparison: VersionComparison) -> str:
    """Return the full names of both versions."""
    return f"{comparison.new} against {comparison.old}"


def summarize_comparison(comparison: VersionComparison, gate: bool = False) -> str:
    """Return one sentence on whether the new version is worse. With `gate`, it starts with the gate's outcome."""
    _, num_prompts = _count_compared(comparison)
    sentence = f"{_state_verdict(comparison, gate)} ({count_noun(num_prompts, 'prompt')})."
    if gate and comparison.failures:
        return f"FAILS: {sentence}"
    if comparison.inconclusive:
        return f"INCONCLUSIVE: {sentence} {describe_deciding_prompts(comparison.rows)}"
    return f"PASSES: {sentence}" if gate else sentence


def describe_deciding_prompts(rows: Sequence[Any]) -> str:
    """Return a sentence on the prompts that would show every margin, or else confirm one large loss, with 80% power."""
    undecided = [row for row in rows if row.inconclusive]
    if any(row.prompts < MIN_PROMPTS for row in undecided):
        return f"Deciding takes at least {MIN_PROMPTS} prompts, and {RECOMMENDED_PROMPTS} are recommended."
    for_margins = [row.prompts_needed or math.inf for row in undecided if row.margin is not None]
    needed = max(for_margins, default=min(row.prompts_needed or math.inf for row in undecided))
    amount = f"about {needed}" if needed <= MAX_STATED_PROMPTS else f"over {MAX_STATED_PROMPTS}"
    return f"Deciding takes {amount} prompts."


def _count_compared(comparison: VersionComparison) -> tuple[int, int]:
    """Return the numbers of pairs and prompts that have scores in both versions. Without a test, count all of them."""
    tested = [row for row in comparison.rows if row.p is not None]
    if not tested:
        return comparison.pairs, comparison.prompts
    return max(row.videos for row in tested), max(row.prompts for row in tested)


def _state_verdict(comparison: VersionComparison, gate: bool) -> str:
    """Return the most important fact. A loss comes first, then an open question, then a gain."""
    old, new = name_versions(comparison)
    rows = _sort_for_sentence(comparison.rows)
    small_gains = _find_small_gains(comparison)
    better = [row for row in _select(rows, "better") if row.metric not in small_gains]
    if gate and comparison.failures:  # Beside a margin, a loss on another metric may not be the reason.
        rows = [row for row in rows if row.failures]
    if worse := _select(rows, "worse"):
        gains = f", but better on {_name_metrics(better)}" if better else ""
        return f"{new} is worse on {_name_metrics(worse)}{gains}"
    if any(map(_has_too_few_prompts, rows)) and not (gate and comparison.failures):
        if comparison.overview.new_failed > comparison.overview.old_failed:
            return f"{new} looks worse, but there are too few prompts to tell"
        return f"there are too few prompts to tell whether {new} is worse"
    if missed := [row for row in rows if row.margin_kept is False and row.videos and not (gate and row.lacks)]:
        return f"{new} is not shown to be within the margin on {_name_metrics(missed)}"
    incomplete = [row for row in rows if row.lacks and row.failures]
    compared = [row for row in rows if row.verdict != "not compared"]
    if not compared or (gate and incomplete):
        return f"{new} cannot be fully compared with {old} on {_name_metrics(incomplete or rows)}"
    if large_losses := [row for row in rows if row.inconclusive]:
        return f"{new} looks worse on {_name_metrics(large_losses)}, but not significantly"
    if better:
        return f"{new} is better on {_name_metrics(better)}"
    if any(row.metric == BROKEN_VIDEOS.name and row.old == row.new == row.videos for row in rows):
        return f"every compared video of both {old} and {new} is broken"
    if all(row.verdict == "equal" for row in compared):
        return f"{new} is equal to {old} on every compared metric"
    if kept := [row for row in rows if row.margin_kept]:
        return f"{new} is within the margin on {_name_metrics(kept)}"
    return f"{new} is not clearly worse or better than {old}"


def _select(rows: Sequence[Any], verdict: str) -> list[Any]:
    return [row for row in rows if row.verdict == verdict]


def _find_small_gains(comparison: VersionComparison) -> set[str]:
    return {compared.metric.name for compared in comparison.metrics if compared.is_small_gain}


def _sort_for_sentence(rows: Sequence[Any]) -> list[Any]:
    return sorted(rows, key=lambda row: (row.metric != MAWE, row.metric != TIME_TO_FAILURE.name))


def _name_metrics(rows: Sequence[Any]) -> str:
    return join_words([row.title for row in rows], most=MAX_NAMED_METRICS)


def _has_too_few_prompts(row: Any) -> bool:
    return row.verdict == "no difference shown" and row.smallest is None and row.prompts < MIN_PROMPTS


def describe_further_totals(comparison: VersionComparison) -> str:
    """Say that the totals below the metrics decide nothing, and how to change that. Empty without such totals."""
    totals = comparison.further_totals
    if not totals:
        return ""
    subject = f"{_name_metrics(totals)} {pluralize(len(totals), 'does', 'do')} not affect the result"
    return f"{subject} unless named, as in `--metrics {totals[0].metric}`."


def describe_new_failures(comparison: VersionComparison, most: int) -> str:
    """Name at most `most` videos that fail only in the new version, the earliest first. Empty if there is none."""
    videos = []
    for video, cause, seconds in comparison.overview.new_failures:
        caveat = ", after the compared part" if video in comparison.overview.late_failures else ""
        videos.append(f"{video} ({cause} at {seconds:.1f} s{caveat})")
    return f"Newly failing: {abbreviate(videos, most)}" if videos else ""


def list_comparison_notes(
    comparison: VersionComparison, gate: bool = False, *, shown: Collection[str] | None = None
) -> list[str]:
    """Return the notes, the most important first.

    Args:
        comparison: The comparison of the two versions.
        gate: If true, also state why the regression gate fails.
        shown: The metrics of a short table beside the notes, or None for the full table. Other metrics are then named
            only if they fail or lack scores, and long lists of them are shortened.
    """
    rows = comparison.rows
    brief = shown is not None
    shown_rows = [row for row in rows if shown is None or row.metric in shown]
    # The table explains a significant loss. Any other problem needs its note.
    significant = [row for row in rows if _is_significant_loss(row) and row.margin is None and not row.lacks]
    others = [row for row in rows if row not in significant]
    times = [row for row in rows if row.metric == TIME_TO_FAILURE.name]
    notes = [
        *comparison.leading_notes,
        *_describe_problems(others, gate, brief=brief),
        *comparison.scope_notes,
        _describe_unpaired(comparison),
        *_describe_blind_spots(comparison, gate),
        *comparison.notes,
        *_describe_uncounted_changes(shown_rows, _find_small_gains(comparison)),
        *(f"Fails earlier than before: {row.cause}." for row in times if row.cause),
        "" if comparison.inconclusive else _describe_prompts_needed(comparison, shown_rows),
        *_describe_problems(significant if gate else [], gate, brief=brief),
        _describe_sample(comparison),
    ]
    return list(dict.fromkeys(filter(None, notes)))


def _is_significant_loss(row: Any) -> bool:
    return row.verdict == "worse" and row.p_adjusted is not None and row.p_adjusted < SIGNIFICANCE_LEVEL


def _describe_problems(rows: Sequence[Any], gate: bool, *, brief: bool) -> Iterator[str]:
    """Yield one line for each failure and each gap in the scores, with all the metrics to which it applies."""
    titles: dict[tuple[str, str], list[str]] = {}
    for row in rows:
        for reason in dict.fromkeys((*row.failures, *row.lacks)):
            prefix = "FAILS on " if gate and reason in row.failures else ""
            titles.setdefault((prefix, reason), []).append(row.title)
    for (prefix, reason), names in titles.items():
        is_long = brief and len(names) > MAX_NAMED_METRICS
        metrics = join_words(names, most=MAX_NAMED_METRICS) if is_long else ", ".join(names)
        yield f"{prefix}{metrics}: {reason}."


def _describe_unpaired(comparison: VersionComparison) -> str:
    if not comparison.only_old and not comparison.only_new:
        return ""
    old, new = name_versions(comparison)
    return f"Unpaired videos: {comparison.only_old} of {old}, {comparison.only_new} of {new}."


def _describe_prompts_needed(comparison: VersionComparison, rows: Sequence[Any]) -> str:
    """Return the number of prompts for one undecided row: degradation, or else the one that needs the fewest."""
    titles = {row.metric: row.title for row in rows}
    estimates = {}
    for compared in comparison.metrics:
        if compared.metric.name not in titles:
            continue
        if compared.prompts_needed and not compared.margin:
            estimates[compared.metric.name] = compared.prompts_needed
    if not estimates:
        return ""
    name = DEGRADATION if DEGRADATION in estimates else min(estimates, key=lambda name: estimates[name].prompts)
    return f"Detecting the difference in {titles[name]} with 80% power takes {format_estimate(estimates[name])}."


def _describe_blind_spots(comparison: VersionComparison, gate: bool) -> Iterator[str]:
    """Yield the regressions that a met margin or a pass does not rule out."""
    if not gate:
        return
    met = [row for row in _sort_for_sentence(comparison.rows) if row.unseen_failure_rate is not None]
    if met:
        weakest = min(met, key=lambda row: row.prompts)
        yield (
            f"The margin is met on {_name_metrics(met)}, but {weakest.prompts} prompts cannot "
            f"exclude a failure that affects up to {100 * weakest.unseen_failure_rate:.2g}% of all prompts."
        )
    if comparison.passed and comparison.checks_prompt_following is False:
        yield "Prompt following was not checked; the metric `clip` does that."


def _describe_uncounted_changes(rows: Sequence[Any], small_gains: Collection[str]) -> Iterator[str]:
    """Yield the significant changes that the first sentence calls neither worse nor better."""
    rows = _sort_for_sentence(rows)
    tested = [row for row in _select(rows, "not worse") if row.difference is not None]  # `--reference` has no test.
    losses = [row for row in tested if (row.difference > 0) == (row.better == "lower")]
    gains = [row for row in tested if row not in losses]
    if losses:
        yield f"The loss on {_name_metrics(losses)} is significant, but too small to count as worse."
    if gains:
        yield f"The gain on {_name_metrics(gains)} is significant, but does not count as better."
    if small := [row for row in rows if row.metric in small_gains]:
        yield f"The gain on {_name_metrics(small)} is significant, but a loss of this size would be too small to count."


def _describe_sample(comparison: VersionComparison) -> str:
    """Return a sentence on the number of videos and prompts, and on the meaning of the p-values."""
    totals = {total.metric.name: total.metric.title for total in comparison.totals if total.videos}
    tested = [row for row in comparison.rows if row.p_adjusted is not None]
    num_tests = sum(row.metric not in totals for row in tested)
    num_pairs, num_prompts = _count_compared(comparison)
    clauses = [f"{count_noun(num_pairs, 'pair')} of videos from {count_noun(num_prompts, 'prompt')}"]
    if comparison.overview.checked and comparison.overview.duration:
        clauses.append(f"times cover {comparison.overview.duration}")
    if num_tests > 1:
        clauses.append(f"p is corrected for {num_tests} tests (Westfall-Young)")
    if totals:
        clauses.append(f"{join_words(list(totals.values()))} {pluralize(len(totals), 'is', 'are each')} tested alone")
    if tested:
        clauses.append(f"worse and better mean p < {SIGNIFICANCE_LEVEL:g}")
    return f"{format_title(comparison)}: {'; '.join(clauses)}."
