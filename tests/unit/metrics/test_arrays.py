"""Scoring of frames in memory, and metrics installed by other packages."""

import copy
import os
import pickle
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import bench
from bench.config.profile import load_profile
from bench.store.ffv1 import VideoWriter
from generators.weights import resolve_weights
from metrics import Score, SettingError, VideoError, WeightsError, score, score_frames
from metrics.alignment.clip import ClipScore
from metrics.api import AssumedFps, PromptSchedule
from metrics.features.base import Feature
from metrics.features.networks import DinoFeatures, MusiqScores
from metrics.motion.mawe import Mawe
from metrics.registry import metric_entry_points
from metrics.vbench.dynamic_degree import DynamicDegree
from tests.conftest import shared_data

PLUGIN_SOURCE = """
from dataclasses import dataclass
from metrics.api import Score, metric

@metric(name="length", title="Length", unit="frames", better="neither", version="1")
@dataclass
class Length:
    def begin(self, prompt, fps):
        return Count(fps)

    def window(self, series, start, stop):
        return None

class Count:
    def __init__(self, fps):
        self.fps, self.calls, self.count = fps, [], 0

    def update(self, frames):
        self.calls.append(len(frames))
        self.count += len(frames)

    def compute(self, seams=()):
        return Score(float(self.count), {"fps": self.fps, "longest": max(self.calls), "seams": list(seams)})
"""
PLUGIN_ENTRY_POINTS = """[bench.metrics]
length = elsewhere:Length
misnamed = elsewhere:Length
absent = elsewhere:Absent
homeless = no_such_module:Length
"""


def install_plugin(folder: Path) -> None:
    """Write a package with a metric into a folder, as `pip install` would."""
    (folder / "elsewhere.py").write_text(PLUGIN_SOURCE)
    info = folder / "elsewhere-1.dist-info"
    info.mkdir()
    (info / "METADATA").write_text("Metadata-Version: 2.1\nName: elsewhere\nVersion: 1\n")
    (info / "entry_points.txt").write_text(PLUGIN_ENTRY_POINTS)


@pytest.fixture
def installed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Put a package with a metric on the import path."""
    install_plugin(tmp_path)
    monkeypatch.syspath_prepend(str(tmp_path))
    yield
    sys.modules.pop("elsewhere", None)


def make_moving_frames(count: int) -> np.ndarray[Any, np.dtype[np.uint8]]:
    texture = np.random.default_rng(3).integers(0, 256, (24, 40, 3), dtype=np.uint8).repeat(4, 0).repeat(4, 1)
    return np.stack([texture[:96, i : i + 96] for i in range(count)])


@pytest.mark.usefixtures("installed")
def test_installed_metric_is_found_by_name(tmp_path: Path) -> None:
    frames = np.zeros((40, 8, 8, 3), np.uint8)
    result = score_frames(frames, 12, metrics=["length", "scuts"], seams=(16,))
    assert list(result) == ["length", "scuts"]
    assert result["length"] == Score(40.0, {"fps": 12.0, "longest": 16, "seams": [16]})
    path = tmp_path / "a.mkv"
    with VideoWriter(path, 12.0) as video:
        video.write(frames)
    assert score(path, metrics=["length"])["length"].value == 40.0


def test_package_installed_at_runtime_is_found(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.syspath_prepend(str(tmp_path))
    before = metric_entry_points()
    install_plugin(tmp_path)
    assert metric_entry_points().keys() - before == {"length", "misnamed", "absent", "homeless"}


def test_writing_results_does_not_read_the_packages_again(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.syspath_prepend(str(tmp_path))
    before = metric_entry_points()
    (tmp_path / "results").mkdir()
    os.utime(tmp_path, (0, 0))
    monkeypatch.setattr("metrics.registry.entry_points", lambda: pytest.fail("the packages were read again"))
    assert metric_entry_points() == before


@pytest.mark.usefixtures("installed")
@pytest.mark.parametrize(
    ("name", "message"),
    [
        ("misnamed", "must be a class with @metric"),
        ("absent", "cannot be imported"),
        ("homeless", "cannot be imported"),
        ("lenght", r"unknown metric 'lenght'\. Available: .*length, .*mawe, .*misnamed"),
    ],
)
def test_unavailable_metric_is_named_in_the_error(name: str, message: str) -> None:
    with pytest.raises(SettingError, match=message):
        score_frames(np.zeros((2, 8, 8, 3), np.uint8), 8, metrics=[name])


def test_duplicate_metric_names_are_rejected() -> None:
    with pytest.raises(SettingError, match="two metrics are named 'mawe'"):
        score_frames(np.zeros((2, 8, 8, 3), np.uint8), 8, metrics=["mawe", Mawe(flow="dis")])


@pytest.mark.slow
def test_arrays_iterators_and_files_give_the_same_score(tmp_path: Path) -> None:
    frames = make_moving_frames(20)
    path = tmp_path / "a.mkv"
    with VideoWriter(path, 8.0) as video:
        video.write(frames)
    selected = [Mawe(flow="dis", size=0)]
    of_file = score(path, metrics=selected)["mawe"]
    assert of_file.value is not None
    for form in (frames, iter(frames), (frames[i : i + 7] for i in range(0, 20, 7)), frames[:, :, ::-1][:, :, ::-1]):
        assert score_frames(form, 8, metrics=selected)["mawe"] == of_file


@pytest.mark.parametrize(
    ("frames", "message"),
    [
        (np.zeros((4, 8, 8, 3), np.int64), "dtype int64.*`value_range`"),
        (np.zeros((4, 8, 8), np.uint8), r"shape \[4, 8, 8\]: expected RGB"),
        (np.zeros((4, 8, 8, 4), np.uint8), "expected RGB"),
        ([np.zeros((8, 8, 3), np.uint8), "a picture"], "frame 1 is a str"),
        ([np.zeros((8, 8, 3), np.uint8), np.zeros((8, 9, 3), np.uint8)], "frame 1 has 8 x 9 pixels"),
        (np.zeros((1, 8, 8, 3), np.uint8), "at least two frames, got 1"),
        ([], "at least two frames, got 0"),
    ],
)
def test_invalid_frames_are_rejected(frames: Any, message: str) -> None:
    with pytest.raises(VideoError, match=message):
        score_frames(frames, 8, metrics=["scuts"])


@pytest.mark.parametrize("fps", [0, -1, float("nan"), float("inf"), 1e-6, "10"])
def test_invalid_frame_rate_is_rejected(fps: Any) -> None:
    with pytest.raises(SettingError, match=r"fps must be a number from 0.01 to 1000"):
        score_frames(np.zeros((2, 8, 8, 3), np.uint8), fps, metrics=["scuts"])


def test_assumed_frame_rate_is_passed_to_metrics() -> None:
    frames = make_moving_frames(20)
    selected = [DynamicDegree(flow="mini", flow_weights=str(resolve_weights("mini:raft")))]
    assert score_frames(frames, 10, metrics=selected)["dynamic_degree"].value is not None
    assert "no frame rate" in score_frames(frames, AssumedFps(10), metrics=selected)["dynamic_degree"].reason


@pytest.mark.parametrize("num_frames", [1, 0, -1])
def test_num_frames_below_two_is_rejected(tmp_path: Path, num_frames: int) -> None:
    with pytest.raises(SettingError, match="num_frames must be 2 or more"):
        score(tmp_path, metrics=["scuts"], num_frames=num_frames)


def test_corrupt_file_triggers_a_warning() -> None:
    with pytest.warns(UserWarning, match=r"dmg_flip_base.mp4: \d damaged frames"):
        score(shared_data("inputs") / "dmg_flip_base.mp4", metrics=["scuts"])


def test_prompt_schedule_survives_copying_and_pickling() -> None:
    text = PromptSchedule("rain", ((2, "sunshine"),))
    for duplicate in (copy.copy(text), copy.deepcopy(text), pickle.loads(pickle.dumps(text))):
        assert (duplicate, duplicate.changes) == (text, text.changes)


@pytest.mark.slow
def test_profile_gives_the_same_scores_as_bench(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    frames = make_moving_frames(20)
    with VideoWriter(Path("a.mkv"), 8.0) as writer:
        writer.write(frames)
    Path("prompt.txt").write_text("a red circle on sand\n")
    names = ["mawe", "clip", "exposure"]
    table = bench.score("a.mkv", Path("prompt.txt"), profile="mini", metrics=names, cache=False, executor="serial")
    expected = dict(zip(table.metric, table.value, strict=True))
    scores = score_frames(frames, fps=8, prompt="a red circle on sand", metrics=names, profile="mini")
    assert {name: result.value for name, result in scores.items()} == expected
    expected = [*load_profile("mini").run.metrics, "mawe_script", "time_to_failure"]
    assert list(score_frames(frames, fps=8, profile="mini")) == expected


def test_missing_weights_skip_only_the_affected_metric(tmp_path: Path) -> None:
    frames = make_moving_frames(4)
    without_weights = ClipScore(weights=str(tmp_path))
    with pytest.warns(UserWarning, match="clip is not scored: CLIP"):
        result = score_frames(frames, fps=8, prompt="a square", metrics=["scuts", without_weights, "exposure"])
    assert [(name, s.value is None) for name, s in result.items()] == [
        ("scuts", False),
        ("clip", True),
        ("exposure", False),
    ]
    assert "open_clip_config.json" in result["clip"].reason
    with pytest.raises(WeightsError, match=r"open_clip_config\.json"):
        score_frames(frames, fps=8, prompt="a square", metrics=[without_weights])


def test_unknown_profile_is_named_in_the_error() -> None:
    with pytest.raises(SettingError, match="'minni'"):
        score_frames(make_moving_frames(4), fps=8, profile="minni")


@pytest.mark.usefixtures("without_downloaded_weights")
@pytest.mark.parametrize("feature", [MusiqScores(), DinoFeatures()])
def test_feature_identity_works_without_weights(feature: Feature) -> None:
    assert feature.identity("").count("missing") == 2
