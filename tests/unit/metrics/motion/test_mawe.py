"""MAWE's formulas, windows and details against values computed by hand, and the flow statistics behind them."""

from dataclasses import replace

import numpy as np
import pytest
import torch

from metrics import score_frames
from metrics.api import Prefix
from metrics.features.base import VideoFacts
from metrics.features.flow_statistics import FAST_ONLY_SUFFIX, FlowStatistics, FlowStatisticsPass
from metrics.flow.estimators import PairwiseFlow, load_estimator
from metrics.flow.raft import RELEASES
from metrics.flow.warping import pair_numbers
from metrics.motion.mawe import Mawe, MaweScript
from metrics.registry import resolve_metrics
from tests.support.moving_texture import make_moving_frames
from tests.support.small_metrics import RAFT

WARP_ERROR = [8.0, 30.0, 4.0, 6.0]
MOTION = [2.0, 1.0, 4.0, 3.0]
MOTION_SQUARED = [5.0, 2.0, 20.0, 13.0]


def score_pairs(metric, warp_error=WARP_ERROR, motion=MOTION, motion_squared=MOTION_SQUARED):
    """Score frame pairs of 8 pixels, of which the warped frame covers 6."""
    pairs = {
        "warp_error": np.float32(warp_error),
        "motion": np.float32(motion),
        "motion_squared": np.float64(motion_squared),
        "known": np.full(len(motion), 6),
        "cells": np.array([8]),
    }
    return metric.read({metric.flow_feature(): pairs}, VideoFacts("", 10.0, len(motion) + 1, ()))


def test_the_defaults_are_those_of_the_official_script():
    """Source: StreamingT2V, `mawe.py:59-95`."""
    assert Mawe() == Mawe(coeff=9.5, flow="raft_large", size=720, flow_precision="float32")


@pytest.mark.parametrize(("cls", "value"), [(MaweScript, 18.5), (Mawe, 1.2)])
def test_value_and_details(cls, value):
    """With a coefficient of 0.5, the ratios of the pairs are 8, 60, 2 and 4."""
    metric = cls(coeff=0.5, size=64)
    score = score_pairs(metric)
    assert (score.value, score.reason) == (pytest.approx(value), "")
    assert score.parts == pytest.approx(
        {
            "coeff": 0.5,
            "flow": "raft_large",
            "size": 64,
            "flow_pass": "pairs 2 raft_large ff5fadd5 64 float32",
            "pairs": 4,
            "zero_motion_pairs": 0,
            "zero_error_pairs": 0,
            "nonfinite_pairs": 0,
            "unknown_pairs": 0,
            "known_fraction": 6 / 8,
            "official": (8 + 60 + 2 + 4) / 4,
            "paper": 12 / 10,
            "ratio_of_means": 12 / (0.5 * 2.5),
            "mean_warp_error": 12,
            "mean_motion": 2.5,
            "median_pair_ratio": 6,
            "max_pair_ratio": 60,
            "max_pair": 1,
        }
    )


@pytest.mark.parametrize(
    ("start", "stop", "official", "paper"),
    [(0, 2, 4, 8 / 5), (1, 4, 15.5, 17 / 11), (3, 5, 2, 6 / 13), (2, 3, None, None), (0, 0, None, None)],
)
def test_a_window_has_the_pairs_whose_frames_are_both_inside(start, stop, official, paper):
    series = score_pairs(Mawe()).series
    assert MaweScript(coeff=1.0).window(series, start, stop) == pytest.approx(official)
    assert Mawe().window(series, start, stop) == pytest.approx(paper)


def test_a_prefix_gets_the_details_of_its_own_pairs():
    metric = Mawe(coeff=0.5)
    whole = score_pairs(metric)
    series = {name: values[:2] for name, values in whole.series.items()}
    prefix = metric.score_prefix(Prefix(3, 10.0, 34.0, series, whole, 5))
    assert (prefix.value, prefix.series) == (34.0, series)
    assert (prefix.parts["official"], prefix.parts["mean_motion"]) == ((8 + 60) / 2, 1.5)


def test_undefined_pairs_are_left_out_of_the_details():
    score = score_pairs(MaweScript(coeff=1.0), motion=[np.nan, 0.0, 4.0, 2.0])
    assert (score.value, score.reason) == (None, "the flow of 1 of 4 frame pairs is not finite")
    assert score.series["motion"] == [None, 0.0, 4.0, 2.0]
    expected = {"official": None, "ratio_of_means": None, "mean_motion": 2, "median_pair_ratio": 2, "max_pair": 3}
    assert {name: score.parts[name] for name in expected} == expected


def test_one_covered_pixel_is_enough_for_a_warp_error():
    left, right = torch.zeros(2, 1, 3, 2, 3, dtype=torch.uint8)
    right[0, :, 1, 2] = torch.tensor([1, 2, 7])
    flow = torch.tensor([2.0, 1.0]).view(1, 2, 1, 1).expand(1, 2, 2, 3)
    numbers = pair_numbers(left, right, flow)
    assert (int(numbers.known), float(numbers.warp_error)) == (1, (1 + 4 + 49) / 3)


def test_statistics_of_known_flows():
    vectors = iter([(3.0, 4.0), (0.0, 0.0), (-1.0, 0.0)])

    def next_flow(left, right):
        return torch.tensor(next(vectors)).view(2, 1, 1).expand(2, 6, 10)

    statistics = FlowStatisticsPass(PairwiseFlow(lambda: next_flow, "cpu"), size=0)
    statistics.update(np.stack([np.full((6, 10, 3), level, np.uint8) for level in (0, 2, 5, 9)]))
    expected = {
        "warp_error": [4, 9, 16],
        "motion": [5, 0, 1],
        "motion_squared": [25, 0, 1],
        "known": [2 * 7, 6 * 10, 6 * 9],
        "flow_change": [np.nan, 5, 1],
        "cells": [60],
    }
    np.testing.assert_equal(statistics.arrays(), expected)


def compute_statistics(statistics, frames):
    statistics.update(frames)
    return statistics.arrays()


def make_noise(num_frames, height, width):
    return np.random.default_rng(0).integers(0, 256, (num_frames, height, width, 3), np.uint8)


@pytest.mark.parametrize("num_frames", [1, 4])
def test_dis_gives_the_same_statistics_with_numpy_and_with_torch(num_frames):
    frames = make_noise(num_frames, 48, 64)
    actual = compute_statistics(FlowStatistics(flow="dis", size=0).load().begin(""), frames)
    expected = compute_statistics(FlowStatisticsPass(load_estimator("dis"), size=0), frames)
    assert actual.keys() == expected.keys()
    assert (len(actual["motion"]), actual["cells"].tolist()) == (num_frames - 1, [48 * 64 if num_frames > 1 else 0])
    for name, values in expected.items():
        np.testing.assert_allclose(actual[name], values, rtol=1e-5, err_msg=name, strict=True)


@pytest.mark.slow
def test_the_change_of_the_flow_continues_across_batches():
    feature = FlowStatistics(flow="mini", flow_weights=RAFT, size=0)
    frames = make_noise(11, 64, 64)
    stream = load_estimator("mini", RAFT).stream()
    batches = [*stream.push(torch.from_numpy(frames).permute(0, 3, 1, 2)), *stream.flush()]
    assert len(batches) > 1
    flows = np.concatenate([pairs.flow for pairs in batches])
    expected = np.linalg.norm(np.diff(flows, axis=0), axis=1).mean(axis=(1, 2))
    actual = compute_statistics(feature.load().begin(""), frames)["flow_change"]
    np.testing.assert_allclose(actual, [np.nan, *expected], rtol=1e-4)


def test_the_flow_is_unavailable_only_without_torch_or_without_its_default_weights(tmp_path, monkeypatch):
    monkeypatch.setattr("metrics.features.flow_statistics.find_torch_checkpoints", lambda: tmp_path)
    file = tmp_path / RELEASES["raft_large"].file_name
    default = FlowStatistics()
    features = (default, replace(default, flow_weights=str(file)), replace(default, flow="ptlflow:a"))
    dis = FlowStatistics(flow="dis")
    assert [feature.is_unavailable() for feature in features] == [True, False, False]
    file.touch()
    assert [feature.is_unavailable() for feature in features] == [False, False, False]
    file.with_name(file.name + FAST_ONLY_SUFFIX).touch()
    assert [feature.is_unavailable() for feature in features] == [True, True, False]
    monkeypatch.setattr("metrics.features.flow_statistics.is_torch_installed", lambda: False)
    assert [feature.is_unavailable() for feature in (*features, dis)] == [True, True, True, False]


@pytest.mark.parametrize("names", [["mawe", "mawe_script"], ["mawe_script"], ["MAWE (script)"]])
def test_every_name_of_a_formula_scores_mawe(names):
    assert list(resolve_metrics(names)) == ["mawe"]


def test_one_pass_gives_both_formulas():
    frames = make_moving_frames(3, 64)
    frames[1] //= 2
    settings = {"flow": "dis", "size": 0, "coeff": 2.0}
    scores = score_frames(frames, 8, metrics=[Mawe(**settings)])
    script = score_frames(frames, 8, metrics=[MaweScript(**settings)])
    assert list(scores) == ["mawe", "mawe_script"]
    assert scores["mawe"].value == scores["mawe"].parts["paper"] != script["mawe_script"].value
    assert scores["mawe_script"].value == script["mawe_script"].value
    assert scores.over_time("mawe_script").equals(script.over_time("mawe_script"))
