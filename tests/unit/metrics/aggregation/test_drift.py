"""Sensitivity, blind spots and undefined cases of the drift definitions."""

from functools import partial

import numpy as np
import pytest
from scipy.stats import theilslopes

from metrics.aggregation.drift import DRIFTS, theil_sen, vde, vde_even, window_value
from metrics.alignment.clip import ClipScore
from metrics.continuity.scuts import SceneCuts
from metrics.continuity.seams import Seams
from metrics.continuity.tcuts import TransNetCuts, cut_boundaries


def compute_drift(name, series, fps=10.0):
    window = lambda start, stop: float(np.mean(series[start:stop])) if stop > start else None  # noqa: E731
    return DRIFTS[name].read(window, len(series), fps)


STEADY = np.full(200, 50.0)
DECLINE = STEADY - np.arange(200) / 10
DIP = np.where((np.arange(200) >= 80) & (np.arange(200) < 120), 20.0, 50.0)


@pytest.mark.parametrize("name", DRIFTS)
def test_a_steady_series_does_not_drift(name):
    assert compute_drift(name, STEADY) == pytest.approx(0.0)


@pytest.mark.parametrize("name", DRIFTS)
def test_steady_decline_is_detected(name):
    assert abs(compute_drift(name, DECLINE)) > 0.1


@pytest.mark.parametrize("fps", [0.3, 1.25, 2.3, 7.3, 10.0])
def test_slope_accounts_for_windows_rounded_to_whole_frames(fps):
    falling = DRIFTS["slope_10s"].read(lambda start, stop: -(start + stop - 1) / 2, 200, fps)
    assert falling == pytest.approx(-10 * fps)


def test_dip_is_missed_by_start_end_definitions_but_not_by_std():
    assert (
        compute_drift("start_end_15", DIP)
        == compute_drift("first_last_5s", DIP)
        == compute_drift("helios_8_frames", DIP)
        == 0
    )
    assert compute_drift("std_2s", DIP) > 10
    assert compute_drift("vde_even", DIP) > 0.1


def test_standard_deviation_ignores_order():
    shuffled = np.random.default_rng(0).permutation(DECLINE.reshape(-1, 20)).ravel()
    assert compute_drift("std_2s", shuffled) == pytest.approx(compute_drift("std_2s", DECLINE))
    assert abs(compute_drift("slope_10s", shuffled)) < abs(compute_drift("slope_10s", DECLINE))


def test_vde_emphasizes_early_degradation_and_vde_even_does_not():
    early, late = [0.6, 0.3, *[0.6] * 8], [*[0.6] * 9, 0.3]
    assert vde(early) == pytest.approx(9 * vde(late))
    assert vde(late, "log") == 0
    assert vde_even(early) == pytest.approx(vde_even(late))


@pytest.mark.parametrize("name", DRIFTS)
@pytest.mark.parametrize("frames", [0, 1])
def test_too_few_frames_have_no_drift(name, frames):
    assert compute_drift(name, STEADY[:frames]) is None


def test_an_undefined_window_makes_the_drift_undefined():
    window = lambda start, stop: None if start <= 100 < stop else 1.0  # noqa: E731
    assert DRIFTS["std_2s"].read(window, 200, 10.0) is None
    assert DRIFTS["vde"].read(window, 200, 10.0) is None
    assert DRIFTS["start_end_15"].read(window, 200, 10.0) == 0


def test_time_based_drift_is_undefined_for_short_videos():
    assert compute_drift("first_last_5s", STEADY[:49]) is None
    assert compute_drift("first_last_5s", STEADY[:50]) == 0
    assert compute_drift("std_2s", STEADY[:39]) is None


def test_drift_is_computed_from_a_metric_series():
    series = {"cosine": [0.5] * 100 + [0.25] * 100}
    result = DRIFTS["start_end_15"].read(partial(window_value, ClipScore(), series), 200, 10.0)
    assert result == pytest.approx(25.0)


@pytest.mark.parametrize("metric", [SceneCuts(), TransNetCuts()])
@pytest.mark.parametrize("cut", [97, 98, 99, 100, 101, 102])
def test_a_cut_near_an_edge_counts_in_one_segment(metric, cut):
    window = partial(window_value, metric, {"cuts": [40.0, float(cut), 160.0]})
    result = [window(0, 100), window(100, 200), window(200, 240)]
    assert sum(result) == window(0, 240) == 3
    if cut >= 100:
        assert result == [1, 2, 0]  # a cut belongs to the segment that it starts


@pytest.mark.parametrize(
    ("probabilities", "cuts"),
    [([0.0, 0.84, 0.17], []), ([0.0, 0.0, 0.84], []), ([0.84, 0.84, 0.0], []), ([0.0, 0.84, 0.17, 0.0, 0.84], [2])],
)
def test_cut_needs_a_shot_on_both_sides(probabilities, cuts):
    assert cut_boundaries(probabilities, 0.1) == cuts


@pytest.mark.parametrize("metric", [SceneCuts(), TransNetCuts()])
def test_cut_right_after_the_first_chunk_is_counted(metric):
    assert partial(window_value, metric, {"cuts": [16.0, 120.0]})(16, 240) == 2


@pytest.mark.parametrize("metric", [SceneCuts(), TransNetCuts()])
def test_cut_count_is_undefined_for_single_frame_windows(metric):
    window = partial(window_value, metric, {"cuts": [float(i) for i in range(2, 60)]})
    assert window(20, 21) is None
    assert DRIFTS["helios_8_frames"].read(window, 240, 10.0) is None


def test_seam_counts_in_the_window_where_its_chunk_starts():
    window = partial(window_value, Seams(), {"seam": [16.0, 100.0], "contrast": [3.0, 5.0]})
    assert [window(0, 100), window(100, 200), window(200, 240)] == [3, 5, None]
    assert window(16, 240) == 4


def test_both_ends_are_read_from_the_series():
    cosine = [0.3] * 60 + [0.1] * 60
    metric = ClipScore()
    series = {"cosine": cosine}
    window = partial(window_value, metric, series)
    read = DRIFTS["first_last_5s"].read
    assert read(window, 120, 8.0) == pytest.approx(30 - 10)
    assert read(window, 70, 8.0) == pytest.approx(30 - 25)  # the two 40-frame windows overlap by ten frames
    assert read(window, 39, 8.0) is None


def test_theil_sen_ignores_an_outlier_and_undefined_points():
    x = np.arange(20)
    y = 0.5 * x
    y[7] = 1e6
    assert theil_sen(x, y) == pytest.approx(0.5)
    assert theil_sen([1, 1], [0, 5]) is None
    assert theil_sen([], []) is None


@pytest.mark.parametrize("points", [2, 3, 4, 5, 236])
def test_theil_sen_equals_scipy(points):
    rng = np.random.default_rng(points)
    x = rng.permutation(points).tolist()
    y = rng.random(points).tolist()
    assert theil_sen(x, y) == pytest.approx(theilslopes(y, x).slope, rel=1e-12)


def test_theil_sen_of_a_constant_is_not_negative_zero():
    assert str(theil_sen([3, 2, 1, 0], [5, 5, 5, 5])) == "0.0"


def test_theil_sen_subsamples_long_inputs():
    x = np.arange(50_000)
    assert theil_sen(x.tolist(), (3.0 * x).tolist()) == pytest.approx(3)
