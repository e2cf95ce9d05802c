"""The RAFT authors' pretrained checkpoint on real frames. These tests are skipped without the shared data."""

import numpy as np
import pytest

from bench.studies.speed import compute_mawe_with_torchvision
from metrics import read_frames, score_frames
from metrics.flow.raft import load_pretrained_raft
from metrics.motion.mawe import MaweScript
from metrics.motion.mawe_fast import MaweFast
from tests.conftest import shared_data

pytestmark = [pytest.mark.core, pytest.mark.slow]


@pytest.fixture(scope="module")
def weights():
    return str(shared_data("weights", "raft-sintel.pth"))


@pytest.fixture(scope="module")
def frames():
    return next(read_frames(shared_data("real", "videos", "fifo", "lavie-seine", "lion.mp4"), chunk=2))


def compute(metric, frames):
    return score_frames(frames, 10.0, metrics=[metric])[metric.info.name]


def test_mawe_matches_a_plain_torchvision_loop(weights, frames):
    expected = compute_mawe_with_torchvision(load_pretrained_raft("raft_large", weights), frames, 136)
    assert compute(MaweScript(flow_weights=weights, size=136), frames).value == pytest.approx(expected, rel=1e-3)


def test_fast_mawe_recovers_a_known_shift_and_detects_flicker(weights, frames):
    shifted = np.stack([frames[0, :200, :200], frames[0, 3:203, 4:204]])
    metric = MaweFast(flow_weights=weights)
    steady = compute(metric, shifted)
    assert steady.parts["mean_motion"] == pytest.approx(5 * 720 / 200, rel=0.05)
    shifted[1] = shifted[1] * 0.8
    assert compute(metric, shifted).value > 10 * steady.value
