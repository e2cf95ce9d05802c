"""SCuts against the results of PySceneDetect on the same files, including its version 0.6.2."""

import json

import pytest

from metrics.continuity.scuts import SceneCuts
from tests.conftest import golden, shared_data
from tests.parity.clips import read_clip

pytestmark = pytest.mark.core

GOLDEN = golden("metrics")

NAMES = sorted(path.stem for path in (GOLDEN / "scene").glob("*.json"))


def detect_cuts(frames, fps, rule="installed"):
    accumulator = SceneCuts(rule).begin("", fps)
    accumulator.update(frames)
    return accumulator.compute()


@pytest.mark.parametrize("name", NAMES)
def test_cuts_of_both_rules_and_of_every_prefix(name):
    golden = json.loads((GOLDEN / "scene" / f"{name}.json").read_text())
    fps = json.loads((GOLDEN / "clips" / "meta.json").read_text())[name]["fps"]
    frames = read_clip(name)
    score = detect_cuts(frames, fps)
    assert score.series["cuts"] == golden["cuts"]
    assert score.value == golden["n_cuts"]
    assert [score.parts["detector_height"], score.parts["detector_width"]] == golden["processed_size_hw"]
    assert detect_cuts(frames, fps, "0.6.2").series["cuts"] == golden["cuts_by_version"]["0.6.2"]
    for stop, cuts in golden["cuts_prefix"].items():
        assert SceneCuts().window(score.series, 0, int(stop)) == len(cuts), stop


@pytest.mark.parametrize(
    ("name", "cuts"), [("nasa_13013_multistream.mp4", [127, 202]), ("seine_long_panda_swing_100f.mp4", [])]
)
def test_cuts_of_real_clips(name, cuts):
    """The expected cuts are those of the `AdaptiveDetector` of PySceneDetect 0.7.2."""
    from metrics.decoding import probe, read_frames

    clip = shared_data("clips", name)
    accumulator = SceneCuts().begin("", probe(clip).fps)
    for frames in read_frames(clip):
        accumulator.update(frames)
    assert accumulator.compute().series["cuts"] == cuts
