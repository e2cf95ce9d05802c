"""Compare the drift definitions and HeliosBench's ratings with the outputs of the official code."""

import json
import math
from itertools import pairwise

import numpy as np
import pytest

from metrics.aggregation.drift import DRIFTS, segment_starts, vde
from metrics.aggregation.helios import eight_frames_at_both_ends, rating
from tests.conftest import golden
from tests.parity.clips import matching_names

DRIFT = json.loads(golden("quality", "drift.json").read_text(encoding="utf-8"))

with np.load(golden("quality", "aesthetic.npz")) as _file:
    AESTHETIC = {clip: _file[f"{clip}__per_frame"] for clip in matching_names("(.+)__per_frame", _file.files)}


def mean_window(series):
    return lambda start, stop: float(np.mean(series[start:stop])) if stop > start else None


@pytest.mark.parametrize("name", DRIFT["derived_series"])
def test_definitions_on_given_series(name):
    case = DRIFT["derived_series"][name]
    window, frames, fps = mean_window(case["series"]), len(case["series"]), float(case["fps"])
    expected = {
        "start_end_15": case["framepack_15pct"],
        "first_last_5s": case["first5s_last5s_abs"],
        "std_2s": case["reward_forcing_std_population"],
        "std_2s_sample": case["reward_forcing_std_sample"],
    }
    for definition, value in expected.items():
        assert DRIFTS[definition].read(window, frames, fps) == pytest.approx(value, abs=1e-6), definition
    segments = [window(*ends) for ends in pairwise([*segment_starts(frames, fps), frames])]
    assert segments == pytest.approx(case["segments_10s_means"], abs=1e-6)


@pytest.mark.parametrize("case", DRIFT["vde"], ids=lambda case: f"{case['kind']}-{case['weights']}")
def test_video_drift_error(case):
    actual = vde(case["chunk_scores"], case["weights"])
    assert actual == pytest.approx(float(case["vde"]), rel=1e-6, abs=1e-6)  # the file stores "inf" as a string


def test_infinite_drift_error_is_undefined():
    series = [0.0] * 10 + [0.5] * 90
    assert math.isinf(vde([0.0, 0.5]))
    assert DRIFTS["vde"].read(mean_window(series), 100, 10.0) is None


@pytest.mark.parametrize("case", DRIFT["helios_semantic_frames"], ids=lambda case: str(case["frames"]))
def test_helios_frames(case):
    assert eight_frames_at_both_ends(case["frames"]) == (case["first"], case["last"])


@pytest.mark.parametrize("clip", [clip for clip in DRIFT["helios_aesthetic"] if clip in AESTHETIC])
def test_helios_aesthetic_drift_of_the_golden_scores(clip):
    case = DRIFT["helios_aesthetic"][clip]
    scores = AESTHETIC[clip].astype(np.float64) / 10
    assert len(scores) == case["frames"]
    actual = DRIFTS["start_end_15"].read(mean_window(scores), len(scores), 10.0)
    assert actual == pytest.approx(case["drift"], abs=1e-5)  # the golden scores were recomputed, to within 2e-7


@pytest.mark.parametrize("dimension", DRIFT["helios_ratings_long"])
def test_helios_ratings(dimension):
    for mean, expected in DRIFT["helios_ratings_long"][dimension]:
        assert rating(dimension, mean) == expected, mean
