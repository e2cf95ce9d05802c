"""The joint correction, and the intervals that follow from its levels."""

import numpy as np
import pytest

from bench.analysis.stats.significance import SIGNIFICANCE_LEVEL, paired_tests
from bench.analysis.stats.westfall_young import correct_jointly
from bench.studies.calibration.simulation import DISTRIBUTIONS


def test_one_cut_in_twelve_videos_gets_the_uncorrected_interval():
    (test,) = paired_tests(np.eye(1, 12), np.zeros((1, 12)), range(12), correct=correct_jointly)
    assert (test.low, test.high, test.p_adjusted) == pytest.approx((0, 0.25, 1))


@pytest.mark.parametrize("kind", DISTRIBUTIONS)
@pytest.mark.parametrize("primary", [None, 0])
def test_a_correction_never_narrows_an_interval(kind, primary):
    """Prompts have one to three seeds. Some scores tie, and some are missing."""
    rng = np.random.default_rng(0)
    num_intervals = 0
    for num_prompts in [*range(3, 17), 7, 8, 9, 10, 11, 12]:
        prompts = np.repeat(range(num_prompts), rng.integers(1, 4, num_prompts)).tolist()
        old, new = DISTRIBUTIONS[kind].draw(rng, (2, rng.integers(1, 4), len(prompts)))
        new = np.where(rng.random(new.shape) < rng.choice([0, 0.5, 0.9]), old, new)
        new[rng.random(new.shape) < rng.choice([0, 0.2])] = np.nan

        def correct(losses):
            correction = correct_jointly(losses, primary)
            assert correction.levels.max() <= SIGNIFICANCE_LEVEL
            return correction

        for row, corrected in enumerate(paired_tests(new, old, prompts, correct=correct)):
            (alone,) = paired_tests(new[[row]], old[[row]], prompts)
            if corrected.low is not None:
                num_intervals += 1
                assert corrected.low <= alone.low + 1e-9
                assert corrected.high >= alone.high - 1e-9
    assert num_intervals >= 10
