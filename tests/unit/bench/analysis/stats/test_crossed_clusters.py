"""The interval of a share covers its true value if both the judges and the prompts have effects."""

import numpy as np
import pytest
from scipy import special, stats

from bench.analysis.stats.crossed_clusters import compute_t_95, estimate_share_interval

NUM_STUDIES = 400


@pytest.mark.parametrize("degrees_of_freedom", [1, 1.3, 2, 7.5, 40, 1000])
def test_the_t_quantile_equals_that_of_scipy(degrees_of_freedom):
    assert compute_t_95(degrees_of_freedom) == pytest.approx(stats.t.ppf(0.975, degrees_of_freedom), rel=1e-3)


@pytest.mark.parametrize(("num_judges", "num_prompts", "num_opponents"), [(3, 4, 7), (3, 20, 1), (10, 20, 3)])
def test_the_interval_covers_the_share_of_simulated_judges(num_judges, num_prompts, num_opponents):
    """Each judge and each prompt shifts the log-odds by a standard normal value. A tenth of the answers are ties."""
    rng = np.random.default_rng(0)
    true_share = 0.05 + 0.9 * special.expit(0.5 + np.sqrt(2) * rng.normal(size=100_000)).mean()
    judges, prompts, _ = np.indices((num_judges, num_prompts, num_opponents)).reshape(3, -1)
    shares, intervals = [], []
    for _ in range(NUM_STUDIES):
        log_odds = 0.5 + rng.normal(size=num_judges)[judges] + rng.normal(size=num_prompts)[prompts]
        wins = np.where(rng.random(len(judges)) < 0.1, 0.5, rng.random(len(judges)) < special.expit(log_odds))
        shares.append(wins.mean())
        intervals.append(estimate_share_interval(wins, [prompts.tolist(), judges.tolist()]))
    lows, highs = np.transpose(intervals)
    assert 0.93 <= np.mean((lows <= true_share) & (true_share <= highs)) <= 0.99
    assert np.mean(highs - lows) < 1.4 * (2 * 1.96 * np.std(shares))


def test_unanimous_answers_leave_room_for_doubt():
    low, high = estimate_share_interval(np.ones(12), ["pqrs" * 3, "aaaabbbbcccc"])
    assert (0.5 < low < 0.75, high) == (True, 1.0)
