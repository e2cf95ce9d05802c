"""`mawe_fast` estimates MAWE from a deterministic sample, with a bounded number of buffered frames."""

import numpy as np
import pytest

from generators.weights import resolve_weights
from metrics.errors import SettingError
from metrics.motion.mawe import MaweScript
from metrics.motion.mawe_fast import MaweFast
from tests.support.moving_texture import make_moving_frames

TOY_FLOW = {"flow": "mini", "flow_weights": str(resolve_weights("mini:raft")), "size": 64}


def compute(metric, *chunks):
    accumulator = metric.begin("", 10.0)
    for chunk in chunks:
        accumulator.update(chunk)
    return accumulator.compute()


@pytest.mark.slow
def test_it_equals_the_scripts_mawe_without_sampling_and_downscaling():
    frames = make_moving_frames(5, 64)
    expected = compute(MaweScript(**TOY_FLOW), frames).value
    assert compute(MaweFast(flow_size=64, **TOY_FLOW), frames).value == pytest.approx(expected, rel=1e-3)


def test_motion_is_measured_in_pixels_of_the_full_size():
    frames = make_moving_frames(3, 64, step=(2, 1))
    score = compute(MaweFast(flow_size=64, **TOY_FLOW | {"size": 192}), frames)
    small = compute(MaweFast(flow_size=64, **TOY_FLOW), frames)
    assert score.parts["mean_motion"] == pytest.approx(3 * small.parts["mean_motion"], rel=0.1)


def test_refinement_lowers_the_warp_error_of_a_low_resolution_flow():
    frames = make_moving_frames(3, 192, step=(2, 1))
    plain, refined = (
        compute(MaweFast(flow_size=64, refinements=n, **TOY_FLOW | {"size": 192}), frames) for n in (0, 3)
    )
    assert refined.parts["mean_warp_error"] < plain.parts["mean_warp_error"]


def test_the_score_does_not_depend_on_chunking():
    metric = MaweFast(pairs=4, flow_size=64, **TOY_FLOW)
    frames = make_moving_frames(30, 64)
    whole = compute(metric, frames)
    assert compute(metric, *np.split(frames, [1, 2, 9, 29])) == whole
    assert sum(whole.series["weight"]) == 29
    assert metric.window(whole.series, 0, 30) == whole.value
    assert compute(metric, make_moving_frames(30, 64, seed=1)).series["pair"] != whole.series["pair"]


def test_buffered_frames_are_bounded_and_not_shared_with_the_caller():
    running = MaweFast(pairs=4, flow_size=64, **TOY_FLOW).flow_feature().load().begin("")
    frames = make_moving_frames(16, 64)
    for _ in range(20):
        running.update(frames)
        assert len(running._frames) <= 9
        assert not any(np.shares_memory(frame, frames) for frame in running._frames.values())


def test_a_single_frame_has_no_score():
    score = compute(MaweFast(flow_size=64, **TOY_FLOW), make_moving_frames(1, 64))
    assert score.value is None
    assert "at least two" in score.reason


@pytest.mark.parametrize(
    "change", [{"pairs": 0}, {"size": 0}, {"flow_size": 100}, {"refinements": -1}, {"flow": "dis"}]
)
def test_invalid_settings_are_rejected(change):
    with pytest.raises(SettingError):
        compute(MaweFast(**{**TOY_FLOW, "flow_size": 64, **change}), make_moving_frames(2, 64))
