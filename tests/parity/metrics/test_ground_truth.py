"""The metrics against the ground truth of toy videos: exact flow, exact cuts and injected corruptions."""

import numpy as np
import pandas as pd
import pytest
import torch

from bench.validation.cuts import PAN_SPEEDS, measure_cuts
from bench.validation.flow_error import measure_flow_error
from bench.validation.invariances import VIDEO_FAULTS, reencode, upscale
from bench.validation.metrics_under_test import RAFT, create_metrics
from bench.validation.severity_sweep import SEAMS, sweep_severities
from generators.mini.faults import Fault, FaultyClip
from generators.mini.grammar import parse
from generators.mini.renderer import FPS, Clip
from generators.weights import resolve_weights
from metrics.continuity.scuts import SceneCuts
from metrics.flow.warping import pair_numbers
from metrics.scoring import VideoScorer

METRICS = create_metrics()
SCENE = parse("a striped red square sliding left and right on sand, the camera pans left")


def mean_flow_errors(estimator, weights, clips):
    """Return the mean errors of an estimator, by column."""
    rows = [row for clip in range(clips) for row in measure_flow_error(estimator, weights, clip)]
    return pd.DataFrame(rows).mean(numeric_only=True)


def test_the_end_point_error_of_dis_is_below_that_of_no_flow():
    result = mean_flow_errors("dis", "", 8)
    assert result["all"] < 0.7 * result["nothing moves"]
    assert result["visible"] <= result["all"]
    assert result["true flow"] < 0.2 * result["no flow"]


@pytest.mark.slow
def test_toy_raft_is_more_accurate_than_dis():
    assert mean_flow_errors("mini", str(resolve_weights(RAFT)), 4)["all"] < mean_flow_errors("dis", "", 4)["all"]


def test_true_integer_flow_has_no_warp_error():
    clip = Clip(parse("a red square standing still on sand, the camera pans left"), 5)
    step = 2.0 / clip.flow(0, 1)[0][0, 0, 0]  # the time in which the background moves by two pixels
    frames = torch.from_numpy(clip.render_at(np.array([0.0, step]))).permute(0, 3, 1, 2)
    true_flow = torch.from_numpy(clip.flow(0, step)[0])[None]
    true_flow[:, :, 12:] = torch.nan  # exclude the rows that contain the square
    numbers = pair_numbers(frames[:1], frames[1:], true_flow)
    assert int(numbers.known[0]) == 12 * 62
    assert float(numbers.warp_error[0]) < 0.01


@pytest.mark.slow
def test_hard_cuts_are_found_on_the_right_frame():
    cuts = pd.DataFrame([row for video in range(30) for row in measure_cuts("place", video)]).sum()
    assert cuts.true == 60
    assert cuts.right >= 0.95 * max(cuts.true, cuts.found)


@pytest.mark.parametrize("speed", PAN_SPEEDS)
def test_fast_pans_raise_no_alarm(speed):
    assert [row["found"] for video in range(3) for row in measure_cuts("pan", video, speed)] == [0] * 3


def compute_scores(fault, num_frames=64):
    scorer = VideoScorer(METRICS, "", FPS)
    for frames in FaultyClip(SCENE, 7, fault, num_frames).stream():
        scorer.update(frames)
    return scorer.compute(SEAMS)


@pytest.mark.slow
def test_seams_are_seen_by_the_seam_metric_and_not_by_scuts():
    clean, jumping = compute_scores(Fault("seam", 0, 16, 16)), compute_scores(Fault("seam", 2, 16, 16))
    assert jumping["scuts"].value == clean["scuts"].value == 0
    assert jumping["seams"].value > 1.3 * clean["seams"].value


@pytest.mark.slow
def test_freezing_is_seen_by_stillness_and_not_by_the_warp_error():
    clean, frozen = compute_scores(Fault("freeze", 0)), compute_scores(Fault("freeze", 48, 16))
    assert frozen["stillness"].value > 70 > clean["stillness"].value
    assert frozen["stillness"].parts["flag"] == "frozen"
    assert frozen["mawe"].parts["mean_warp_error"] < 0.5 * clean["mawe"].parts["mean_warp_error"]


@pytest.mark.slow
def test_warp_error_increases_with_flicker():
    rows = sweep_severities({"mawe": METRICS["mawe"]}, 2, kinds=("flicker",))
    errors = [row["value"] for row in rows if row["reading"] == "warp_error"]
    assert errors[0] < errors[-1]
    assert errors == sorted(errors)


def test_lossy_compression_does_not_move_cuts():
    scene, fault = SCENE, VIDEO_FAULTS[1]
    frames = FaultyClip(scene, 7, fault, 64).render(0, 64)
    for video in (frames, reencode(upscale(frames, 4), 28)):
        accumulator = SceneCuts().begin("", FPS)
        accumulator.update(video)
        assert accumulator.compute().series["cuts"] == [32.0]
