"""VBench-Long's clips give stability curves, and the drifts whose windows consist of whole clips."""

import json
from pathlib import Path
from statistics import fmean, pstdev

import numpy as np
import pandas as pd
import pytest

import bench
from bench.errors import ConfigError
from tests.conftest import shared_data
from tests.support.protocol_runs import write_long_files, write_unscored_run

pytestmark = pytest.mark.usefixtures("workdir")


@pytest.fixture(autouse=True)
def undrawn_figures(monkeypatch):
    monkeypatch.setattr("matplotlib.figure.Figure.savefig", lambda figure, path, **options: path.touch())


def write_clips(num_clips, scenes=(), model="ours"):
    """Write two videos whose clip i scores 0.9 - i² / 10,000, last clip first. `num_clips` is given by dimension."""
    content = {}
    for dimension, count in num_clips.items():
        items = []
        for video in ("fox-0", "owl-0"):
            name = f"{video}-Scene-1" if video in scenes else video
            for clip in reversed(range(count)):
                value = (100 if dimension == "imaging_quality" else 1) * score_clip(clip)
                items.append({"video_path": f"{model}/split_clip/{name}/{name}_{clip:03}.mp4", "video_results": value})
        content[dimension] = [fmean(map(score_clip, range(count))), items, items]
    Path(model).mkdir()
    Path(model, "a_eval_results.json").write_text(json.dumps(content))


def score_clip(clip):
    return 0.9 - clip**2 / 10_000


def report(*folders, **options):
    bench.report(*(folders or ["ours"]), profile="vbench", out="paper", **options)


def read_curve(metric="aesthetic_quality"):
    return pd.read_csv("paper/curves-over-time.csv").query("metric == @metric")


@pytest.mark.parametrize(
    ("num_clips", "seconds", "end"), [(15, None, 28), (15, 30, 30), (16, 30, 30), (14, 30, 26), (31, None, 60)]
)
def test_a_point_is_the_mean_of_whole_clips_and_a_last_clip_that_may_overlap_is_left_out(num_clips, seconds, end):
    write_clips({"aesthetic_quality": num_clips, "subject_consistency": num_clips})
    report(seconds=seconds)
    points = pd.read_csv("paper/curves-over-time.csv")
    assert set(points["metric"]) == {"aesthetic_quality"}
    assert [0, *points["stop_seconds"]] == [*points["start_seconds"], end]
    for point in points.itertuples():
        clips = range(int(point.start_seconds) // 2, int(point.stop_seconds) // 2)
        assert point.mean == pytest.approx(fmean(map(score_clip, clips)))
    assert Path("paper/curves.pdf").exists()
    assert Path("paper/curves-column.pdf").exists()
    assert 'src="figures/curves.svg"' in Path("paper/index.html").read_text(encoding="utf-8")


@pytest.mark.parametrize(
    ("num_clips", "ends"),
    [
        pytest.param({"overall_consistency": 6}, [50], id="the usual length"),
        pytest.param({"overall_consistency": 6, "aesthetic_quality": 30}, [50, 58], id="clips of 10 s"),
        pytest.param({"overall_consistency": 30, "aesthetic_quality": 30}, [58, 58], id="any prompts"),
        pytest.param({"aesthetic_quality": 6, "motion_smoothness": 30}, [50, 58], id="shared prompts"),
    ],
)
def test_each_dimension_has_its_own_clip_length(num_clips, ends):
    write_clips(num_clips)
    report()
    assert [read_curve(name)["stop_seconds"].max() for name in num_clips] == ends


def test_videos_that_were_split_at_scene_changes_get_no_curve(capsys):
    write_clips({"aesthetic_quality": 5}, scenes=["fox-0"])
    write_clips({"aesthetic_quality": 4}, scenes=["fox-0", "owl-0"], model="base")
    report("base", "ours")
    assert set(zip(read_curve()["method"], read_curve()["videos"], strict=True)) == {("ours", 1)}
    assert "no curve: 2 videos of base and 1 video of ours." in capsys.readouterr().err


@pytest.mark.parametrize(
    ("drift", "seconds", "expected", "scale"),
    [
        ("std_2s", None, pstdev(map(score_clip, range(19))), 100),
        ("std_2s", 40, pstdev(map(score_clip, range(20))), 100),
        ("start_end_15", 40, fmean(map(score_clip, range(3))) - fmean(map(score_clip, range(17, 20))), 100),
        ("vde_even", 40, 1 - fmean(map(score_clip, range(2, 20))) / fmean(map(score_clip, range(2))), 1),
    ],
)
def test_a_drift_uses_whole_clips(drift, seconds, expected, scale):
    write_clips({"aesthetic_quality": 20, "subject_consistency": 20})
    report(drift=drift, seconds=seconds)
    table = pd.read_csv("paper/protocol.csv")
    assert table["aesthetic_quality"].tolist() == [pytest.approx(scale * expected)]
    assert "subject_consistency" not in table
    assert pd.read_csv("paper/scores.csv")["mean"].tolist() == [pytest.approx(expected)]
    assert "Aesthetic Quality drift\N{NO-BREAK SPACE}↓" in Path("paper/index.html").read_text(encoding="utf-8")


@pytest.mark.parametrize(
    ("drift", "num_clips", "seconds"),
    [("first_last_5s", 15, 30), ("start_end_15", 15, 30), ("start_end_15", 21, None), ("helios_8_frames", 15, 30)],
)
def test_a_drift_whose_windows_cut_clips_names_those_that_do_not(drift, num_clips, seconds):
    write_clips({"aesthetic_quality": num_clips})
    with pytest.raises(ConfigError, match=r"work here: std_2s, std_2s_sample, slope_10s\."):
        report(drift=drift, seconds=seconds)
    assert not Path("paper").exists()


@pytest.mark.slow
def test_imports_of_scored_videos_get_curves_up_to_their_length():
    store = write_unscored_run(Path("run"), num_frames=97, fps=16.0)
    imports = [f"{model}={write_long_files(f'eval/{model}', num_clips=4)}" for model in ("base", "ours")]
    bench.report(store.path, imports=imports, out="paper")
    assert read_curve()["stop_seconds"].tolist() == [2, 4, 6] * 2
    assert 'id="stability-curves"' in Path("paper/index.html").read_text(encoding="utf-8")


@pytest.mark.slow
def test_the_curves_of_real_files_average_to_their_means_and_give_the_published_drift():
    folder = shared_data("golden/vbench-long/forcing-kv")
    report(folder, seconds=30)
    assert np.mean(read_curve("imaging_quality")["mean"]) == pytest.approx(64.0604, abs=1e-4)
    report(folder, seconds=30, drift="std_2s_sample")
    assert pd.read_csv("paper/protocol.csv")["imaging_quality"].tolist() == [pytest.approx(3.413, abs=5e-4)]
