"""Test whether the mean loss on a metric is smaller than the margin that the user accepts.

All margins must hold at once, so their tests need no correction for multiple comparisons. The test assumes that the
per-prompt losses are symmetric about their mean. Rare collapses violate this, and a small sample often contains none.
A margin that is met therefore comes with the rate of failures that the sample may have missed.

Source: Berger (1982), Multiparameter hypothesis testing and acceptance sampling, Technometrics 24(4).
"""

from bench.analysis.stats.intervals import DECIBELS
from bench.analysis.stats.sample_size import bound_unseen_rate, estimate_practical_prompts
from bench.analysis.stats.significance import SIGNIFICANCE_LEVEL, PairedTest, paired_tests
from bench.gate.measurements import Measurement
from bench.gate.metric_comparison import Margin, MarginTest


def check_margin(measured: Measurement, margin: Margin) -> MarginTest | None:
    """Return the test of a margin, or None for a percentage of an old mean that is 0."""
    limit = margin.of(measured.old_mean or 0.0)
    if not limit:
        return None
    excess = _test_excess(measured, limit)
    if excess.difference is None or excess.p is None:  # The gate reports the missing scores.
        return MarginTest(margin, limit, shown=False)

    if excess.difference >= 0:
        allowed = f"{limit:.3g} ({margin})" if margin.relative else f"{limit:.3g}"
        failure = f"worse by {excess.difference + limit:.3g}, and the margin allows less than {allowed}"
        return MarginTest(margin, limit, shown=False, failure=failure)
    is_equal = not measured.test.difference and not measured.test.std  # This also passes without a margin.
    if is_equal or excess.p < SIGNIFICANCE_LEVEL:
        return MarginTest(margin, limit, shown=True, unseen_failure_rate=bound_unseen_rate(excess.n))
    needed = estimate_practical_prompts(excess.difference, excess.std, excess.n, 1)
    return MarginTest(margin, limit, shown=False, prompts=needed)


def _test_excess(measured: Measurement, limit: float) -> PairedTest:
    """Return the test of the loss minus the limit."""
    scores = measured.scores
    if measured.metric.better == "lower":
        first, second = scores.new, scores.old + limit
    else:
        first, second = scores.old - limit, scores.new
    (excess,) = paired_tests(first[None], second[None], measured.prompts, [measured.metric.unit == DECIBELS])
    return excess
