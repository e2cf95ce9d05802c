"""Motion smoothness with random weights: streaming, windows, unsupported frames and invalid weight files."""

import re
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
def checkpoint(tmp_path_factory):
    """A checkpoint in the official format, whose dictionary type torch rejects by default."""
    file = tmp_path_factory.mktemp("amt") / "amt-s.pth"
    torch.manual_seed(0)
    weights = typing.OrderedDict()
    weights.update(AmtS().state_dict())
    torch.save({"state_dict": weights, "epoch": 3}, file)
    return str(file)


def make_moving_frames(num_frames, height=113, width=130):
    texture = np.random.default_rng(0).integers(0, 256, (24, 48, 3), dtype=np.uint8).repeat(8, 0).repeat(8, 1)
    return np.stack([texture[:height, 2 * i : 2 * i + width] for i in range(num_frames)])


def score_in_chunks(metric, frames, chunk):
    scorer = VideoScorer({"it": metric}, "", fps=8.0)
    for start in range(0, len(frames), chunk):
        scorer.update(frames[start : start + chunk])
    return scorer.compute()["it"]


@pytest.mark.slow
def test_score_ignores_chunking_and_windows_use_whole_triplets(checkpoint):
    metric, frames = MotionSmoothness(checkpoint), make_moving_frames(7)
    score = score_in_chunks(metric, frames, 7)
    assert score == score_in_chunks(metric, frames, 2)
    assert len(score.series["error"]) == 3
    assert metric.window(score.series, 2, 7) == score_in_chunks(metric, frames[2:], 5).value
    assert metric.window(score.series, 1, 6) == metric.window(score.series, 2, 5)
    assert metric.window(score.series, 3, 6) is None
    assert (
        score_in_chunks(metric, frames[:6], 6).series["error"] == score.series["error"][:2]
    )  # the last frame has no neighbor


def test_at_most_three_frames_are_buffered(checkpoint):
    running = InterpolationErrors(checkpoint).load().begin("")
    for frame in make_moving_frames(6):
        running.update(frame[None])
        assert len(running._held) <= 2


@pytest.mark.parametrize(
    ("frames", "words"),
    [(make_moving_frames(2), "has 2 frames"), (make_moving_frames(5, height=112), "112 x 130 are too small: .* 113")],
)
def test_undefined_score_has_a_reason(checkpoint, frames, words):
    score = score_in_chunks(MotionSmoothness(checkpoint), frames, 3)
    assert score.value is None
    assert re.search(words, score.reason)


def test_frames_that_are_not_finite_have_no_value(monkeypatch, checkpoint):
    monkeypatch.setattr(InterpolationPass, "interpolate", lambda self, frames: torch.full(frames[1:].shape, torch.nan))
    score = score_in_chunks(MotionSmoothness(checkpoint), make_moving_frames(3), 3)
    assert score.value is None
    assert "not finite" in score.reason


class CodeRunningPickle:
    """An object whose pickle calls a function when it is loaded unsafely."""

    def __reduce__(self):
        return print, ("this file ran code",)


@pytest.mark.slow
@pytest.mark.usefixtures("without_downloaded_weights")
def test_invalid_weight_files_are_rejected_without_running_code(tmp_path, capsys):
    cases = {
        "code.pth": ({"state_dict": CodeRunningPickle()}, "cannot be read as weights"),
        "other.pth": ({"state_dict": {"layer.weight": torch.zeros(2)}}, "does not contain AMT-S's weights"),
        "more.pth": ({"epoch": 3}, "not a plain state dict"),
    }
    for name, (content, message) in cases.items():
        torch.save(content, tmp_path / name)
        with pytest.raises(WeightsError, match=message):
            MotionSmoothness(str(tmp_path / name)).begin("", 8.0)
    assert capsys.readouterr().out == ""
    with pytest.raises(WeightsError, match="fetch vbench"):
        MotionSmoothness().begin("", 8.0)


def test_frames_may_be_a_reversed_view(checkpoint):
    rgb = make_moving_frames(3, 128)[..., ::-1]
    metric = MotionSmoothness(checkpoint)
    accumulator = metric.begin("", 8.0)
    accumulator.update(rgb)
    assert accumulator.compute().value == score_in_chunks(metric, rgb.copy(), 3).value
