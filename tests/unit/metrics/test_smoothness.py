"""Motion smoothness on drawn weights: streaming, windows, frames it cannot read, files it refuses."""

import typing

import numpy as np
import pytest
import torch

from metrics.errors import WeightsError
from metrics.features.amt import AmtS, InterpolationPass
from metrics.features.networks import InterpolationErrors
from metrics.scoring import VideoScorer
from metrics.vbench.smoothness import MotionSmoothness


@pytest.fixture(scope="module")
def released(tmp_path_factory):
    """A file made the way the released one was: its dictionary is a type that torch refuses unless told otherwise."""
    file = tmp_path_factory.mktemp("amt") / "amt-s.pth"
    torch.manual_seed(0)
    weights = typing.OrderedDict()
    weights.update(AmtS().state_dict())
    torch.save({"state_dict": weights, "epoch": 3}, file)
    return str(file)


def moving(num_frames, height=113, width=130):
    texture = np.random.default_rng(0).integers(0, 256, (24, 48, 3), dtype=np.uint8).repeat(8, 0).repeat(8, 1)
    return np.stack([texture[:height, 2 * i : 2 * i + width] for i in range(num_frames)])


def scored(metric, frames, chunk):
    scorer = VideoScorer({"it": metric}, "", fps=8.0)
    for start in range(0, len(frames), chunk):
        scorer.update(frames[start : start + chunk])
    return scorer.compute()["it"]


def test_chunks_change_nothing_and_windows_hold_whole_pairs(released):
    metric, frames = MotionSmoothness(released), moving(7)
    score = scored(metric, frames, 7)
    assert score == scored(metric, frames, 2)
    assert len(score.series["error"]) == 3
    assert metric.window(score.series, 2, 7) == scored(metric, frames[2:], 5).value
    assert metric.window(score.series, 1, 6) == metric.window(score.series, 2, 5)
    assert metric.window(score.series, 3, 6) is None
    assert scored(metric, frames[:6], 6).series["error"] == score.series["error"][:2]  # the last frame has no neighbour


def test_three_frames_are_held_at_most(released):
    running = InterpolationErrors(released).load().begin("")
    for frame in moving(6):
        running.update(frame[None])
        assert len(running._held) <= 2


@pytest.mark.parametrize(
    ("frames", "words"), [(moving(2), "has 2 frames"), (moving(5, height=112), "112 x 130 are too small: .* 113")]
)
def test_no_value_has_a_reason(released, frames, words):
    score = scored(MotionSmoothness(released), frames, 3)
    assert score.value is None
    assert pytest.approx(0) != score.reason
    with pytest.raises(AssertionError, match=words):
        raise AssertionError(score.reason)


def test_frames_that_are_not_finite_have_no_value(monkeypatch, released):
    monkeypatch.setattr(InterpolationPass, "between", lambda self, before, after: torch.full(before.shape, torch.nan))
    score = scored(MotionSmoothness(released), moving(3), 3)
    assert score.value is None
    assert "not finite" in score.reason


class Runs:
    """A pickle of it runs a function when it is read by a loader that trusts it."""

    def __reduce__(self):
        return print, ("this file ran code",)


def test_files_are_data_and_must_be_of_the_network(tmp_path, capsys):
    cases = {
        "code.pth": ({"state_dict": Runs()}, "cannot be read as weights"),
        "other.pth": ({"state_dict": {"layer.weight": torch.zeros(2)}}, "does not contain AMT-S's weights"),
        "more.pth": ({"epoch": 3}, "not a plain state dict"),
    }
    for name, (content, words) in cases.items():
        torch.save(content, tmp_path / name)
        with pytest.raises(WeightsError, match=words):
            MotionSmoothness(str(tmp_path / name)).begin("", 8.0)
    assert capsys.readouterr().out == ""
    with pytest.raises(WeightsError, match="fetch vbench"):
        MotionSmoothness().begin("", 8.0)
