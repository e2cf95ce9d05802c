"""Compare exposure, flickering, repetition and collapse with golden values, streaming frames in uneven chunks."""

import json

import numpy as np
import pytest

from metrics.appearance.exposure import Exposure
from metrics.continuity.repetition import SinkCollapse, lag_distances, largest_return
from metrics.decoding import probe
from metrics.scoring import VideoScorer
from metrics.vbench.flickering import Flickering
from tests.conftest import golden
from tests.parity.clips import clip_path, read_clip

pytestmark = pytest.mark.slow


EXPOSURE = json.loads(golden("quality", "exposure.json").read_text(encoding="utf-8"))
FLICKER = json.loads(golden("quality", "flicker.json").read_text(encoding="utf-8"))
REPETITION = json.loads(golden("quality", "repetition.json").read_text(encoding="utf-8"))


def scores(name, **metrics):
    frames = read_clip(name)
    scorer = VideoScorer(metrics, "", probe(clip_path(name)).fps)
    for start in range(0, len(frames), 7):
        scorer.update(frames[start : start + 7])
    return scorer.compute()


@pytest.mark.parametrize("clip", EXPOSURE)
def test_exposure(clip):
    expected = EXPOSURE[clip]
    actual = scores(clip, exposure=Exposure())["exposure"]
    assert actual.value == pytest.approx(expected["value"], abs=1e-4)  # in percent, so 1e-6 as a fraction
    assert actual.parts["frames_per_end"] == expected["portion_frames"]
    for name, change in expected["delta"].items():
        assert actual.parts[f"{name}_change"] == pytest.approx(change, abs=1e-6), name
    for name, slope in expected["slope_per_10s"].items():
        assert actual.parts[f"{name}_per_10s"] == pytest.approx(slope, abs=1e-6), name
    for name, series in expected["series"].items():
        np.testing.assert_allclose(actual.series[name], series, atol=1e-6, err_msg=name)


@pytest.mark.parametrize("clip", FLICKER)
def test_flickering(clip):
    actual = scores(clip, flickering=Flickering())["flickering"]
    np.testing.assert_allclose(actual.series["difference"], FLICKER[clip]["pair_mae"], atol=1e-5)
    assert actual.value == pytest.approx(FLICKER[clip]["score"], abs=1e-7)


@pytest.mark.parametrize("clip", REPETITION)
def test_collapse_towards_the_first_frames(clip):
    frames = read_clip(clip)
    unit_scale = np.sqrt(frames[0].size) / 255
    for sinks in (1, 3):
        expected = REPETITION[clip][f"sink_{sinks}"]
        actual = scores(clip, it=SinkCollapse(sink_frames=sinks))["it"]
        np.testing.assert_allclose(np.array(actual.series["distance"]) * unit_scale, expected["distance"], atol=1e-6)
        assert actual.value == pytest.approx(expected["drop_percent"], abs=1e-6)
        assert actual.parts["frame"] == expected["drop_frame"]


@pytest.mark.parametrize("clip", REPETITION)
def test_repetition_by_lag(clip):
    expected = REPETITION[clip]["lags"]
    frames = read_clip(clip)
    actual = lag_distances(frames)
    np.testing.assert_allclose(actual, expected["rms_levels_by_lag"], atol=1e-6)
    _, lag = largest_return(actual.tolist(), len(frames))
    assert lag == expected["best_lag"]
