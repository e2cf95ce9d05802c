"""The sample of frame pairs covers the whole video, and does not lock onto a chunk period."""

import numpy as np
import pytest

from metrics.flow.pair_sampling import PairSampler


def sample(length, seed=0, num_pairs=40):
    sampler = PairSampler(num_pairs, seed)
    sampler.extend(length)
    return sampler.segments


@pytest.mark.parametrize("length", [0, 1, 40, 41, 99, 476, 641, 4000])
def test_segments_cover_the_video_evenly(length):
    segments = sample(length)
    assert len(segments) == min(length, 40)
    assert [pair for segment in segments for pair in range(segment.start, segment.stop)] == list(range(length))
    assert all(segment.start <= segment.pair < segment.stop for segment in segments)
    assert all(segment.stop - segment.start <= max(1, 2 * length / 40) for segment in segments)


@pytest.mark.slow
@pytest.mark.parametrize("period", [4, 8, 12, 15, 16])
def test_seams_are_sampled_as_often_as_they_occur(period):
    length = 20 * period
    fractions = [
        sum(segment.stop - segment.start for segment in sample(length, seed, 10) if segment.pair % period == 0) / length
        for seed in range(300)
    ]
    standard_error = np.sqrt((period - 1) / period**2 / 10 / len(fractions))
    assert np.mean(fractions) == pytest.approx(1 / period, abs=4 * standard_error)
    assert max(fractions) < 0.9
