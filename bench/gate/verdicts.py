"""The rules that give each metric its verdict, in the order of docs/reference/ranking-rules.md.

Example: seven of eight videos burn out.
    >>> from metrics.api import MetricInfo
    >>> degradation = MetricInfo("degradation", "Degradation", "0 to 3", "lower", "2")
    >>> old = np.array([0.1, 0.3, 0.2, 0.1, 0.4, 0.2, 0.1, 0.3])
    >>> new = np.array([2.5, 3.0, 1.9, 2.8, 2.2, 3.0, 2.6, 0.2])
    >>> (comparison,) = compare_scores([PairedScores(degradation, old, new)], prompts=range(8))
    >>> comparison.failures
    ('worse by 2.06, p = 0.016',)
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from types import MappingProxyType

import numpy as np

from bench.analysis.metric_names import is_mawe, is_survival_time
from bench.analysis.stats.joint_test import MIN_PROMPTS, PairedScores, is_degradation
from bench.analysis.temporal.paired_qualities import QUALITY_METRICS
from bench.gate.margins import check_margin
from bench.gate.measurements import Measurement, measure_differences
from bench.gate.metric_comparison import Margin, MetricComparison, Verdict, format_loss
from metrics.stability.severity import BORDERLINE_MARGIN, CLEAR

LARGE_TIME_LOSS = Margin(20.0, relative=True)
"""A large loss of the time that videos last. It is relative, because that time depends on their length."""

LARGE_EFFECT = 0.8
"""Without a declared `large_loss`, a loss is large from this many standard deviations between prompts (Cohen's d)."""

LARGE_MAWE_LOSS = Margin(50.0, relative=True)
"""This rise of MAWE is also large. Real MAWE has such a heavy tail that a tenfold rise can have a small Cohen's d."""

LARGE_EFFECT_LEVEL = 0.1
"""Both rules also need an uncorrected p-value below this level, because the size of a loss alone is too noisy."""

COLLAPSE_VIDEOS = 7
COLLAPSE_FRACTION = 2 / 3
"""A version has collapsed if at least this many videos, and this fraction of all pairs, newly fail in the same way.

A collapse needs no test. For equal versions, a pair newly fails in one way with a probability of at most 1/4, so the
rule applies to at most 0.4 % of them.
"""


def decide_verdict(measured: Measurement, *, gains_count: bool) -> Verdict:
    """Return the verdict on one metric. The first rule that applies decides."""
    if not measured.scores.num_pairs:
        return "not compared"
    if not measured.test.difference and not measured.test.std:
        return "equal"
    if _most_videos_newly_degrade(measured):
        return "worse"
    if not measured.is_significant:
        return "no difference shown"
    if measured.loss > 0:
        return "worse" if measured.loss >= _smallest_counted_loss(measured) else "not worse"
    if measured.metric in QUALITY_METRICS or not gains_count:
        return "not worse"
    return "better"


def is_collapse(newly_failed: int, pairs: int) -> bool:
    """Return whether so many videos newly fail in the same way that no test is needed."""
    return newly_failed >= COLLAPSE_VIDEOS and newly_failed / pairs >= COLLAPSE_FRACTION


def _most_videos_newly_degrade(measured: Measurement) -> bool:
    if not is_degradation(measured.metric) or measured.loss <= 0:
        return False
    return is_collapse(_count_newly_degraded(measured), measured.scores.num_pairs)


def _count_newly_degraded(degradation: Measurement) -> int:
    """Return the number of pairs in which only the new video degrades, by a difference that the metric can resolve."""
    scores = degradation.scores
    crosses_threshold = (scores.old < CLEAR) & (scores.new >= CLEAR)
    is_resolvable = scores.new - scores.old >= degradation.metric.resolution
    return int(np.sum(crosses_threshold & is_resolvable))


def _smallest_counted_loss(measured: Measurement) -> float:
    if is_degradation(measured.metric) and not _count_newly_degraded(measured):
        return max(measured.metric.resolution, BORDERLINE_MARGIN)  # Re-encoding alone can cause this much.
    return measured.metric.resolution


def _is_large_loss(measured: Measurement) -> bool:
    """Return whether a loss that is not significant is too large for a plain pass."""
    metric = measured.metric
    if measured.loss <= 0 or measured.loss < metric.resolution:
        return False
    if metric.large_loss:
        return measured.loss >= metric.large_loss
    if is_survival_time(metric):
        return measured.loss >= LARGE_TIME_LOSS.of(measured.old_mean or 0.0)
    if measured.test.p is None or measured.test.p >= LARGE_EFFECT_LEVEL:
        return False
    if is_mawe(metric) and measured.loss >= LARGE_MAWE_LOSS.of(measured.old_mean or 0.0):
        return True
    return measured.loss >= LARGE_EFFECT * measured.std_between_prompts


def _is_small_gain(measured: Measurement) -> bool:
    """Return whether a significant gain would be too small to count as a loss if the versions were swapped."""
    scores = replace(measured.scores, old=measured.scores.new, new=measured.scores.old)
    test = replace(measured.test, difference=-(measured.test.difference or 0.0))
    swapped = replace(measured, scores=scores, test=test)
    return decide_verdict(swapped, gains_count=True) == "not worse"


def _explain_failure(measured: Measurement, verdict: Verdict) -> str:
    """Return why a metric without a margin fails the gate, or "" if it does not."""
    if verdict == "worse" and measured.is_significant:
        return format_loss(measured.loss, measured.p_adjusted)
    if verdict == "worse":
        count = _count_newly_degraded(measured)
        return f"{count} of {measured.scores.num_pairs} videos newly degrade, which counts as worse at any p-value"
    return ""


def compare_scores(
    scores: Sequence[PairedScores],
    prompts: Sequence[int],
    margins: Mapping[str, Margin] = MappingProxyType({}),
    *,
    gains_count: bool = True,
) -> list[MetricComparison]:
    """Return the result of a gate in which every metric takes part, and no score is missing.

    Args:
        scores: The scores of each metric.
        prompts: [videos] The prompt of each pair of videos.
        margins: The largest acceptable loss by metric. A margin, instead of the verdict, decides whether it fails.
        gains_count: If false, no verdict is "better".
    """
    return [
        _judge(measured, margins.get(measured.metric.name), gains_count=gains_count)
        for measured in measure_differences(scores, prompts)
    ]


def _judge(measured: Measurement, margin: Margin | None, *, gains_count: bool) -> MetricComparison:
    verdict = decide_verdict(measured, gains_count=gains_count)
    margin_test = check_margin(measured, margin) if margin else None
    if margin_test:
        failure, prompts_needed = margin_test.failure, margin_test.prompts
        inconclusive = bool(measured.scores.num_pairs) and not margin_test.shown and not failure
    else:
        is_undecided = verdict == "no difference shown"
        failure = _explain_failure(measured, verdict)
        prompts_needed = measured.estimate_prompts() if is_undecided else None
        inconclusive = is_undecided and (measured.test.n < MIN_PROMPTS or _is_large_loss(measured))
    return MetricComparison(
        measured.scores.metric,
        old=measured.old_mean,
        new=measured.new_mean,
        videos=measured.scores.num_pairs,
        test=measured.test,
        smallest=measured.estimate_detectable_difference(),
        margin=margin_test,
        failures=(failure,) if failure else (),
        verdict=verdict,
        prompts_needed=prompts_needed,
        inconclusive=inconclusive,
        is_small_gain=verdict == "better" and _is_small_gain(measured),
    )
