"""Scoring during training, with a toy model that improves and is logged from its training loop."""

import csv
import json
import os
import random
import subprocess
import sys
import threading
import time
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from bench import Monitor, load, report
from bench.config.environment import OUR_PACKAGES, PACKAGE_ROOT
from bench.errors import ConfigError
from bench.monitoring import client
from bench.monitoring.writer import Writer
from bench.store.store import Store
from metrics import MetricError
from tests.support.monitoring import score_in_process

PROMPTS = ("a red ball rolls", "a boat at sea", "rain")


class ToyModel:
    """Generate noise that decreases with training."""

    def __init__(self) -> None:
        self.noise = 60.0

    def train(self, steps: int) -> None:
        self.noise *= 0.5**steps

    def sample(self, prompt: str, seed: int) -> np.ndarray:
        rng = np.random.default_rng([seed, *prompt.encode()])
        ramp = np.linspace(60, 180, 32)[None, None, :, None] + 2.0 * np.arange(20)[:, None, None, None]
        return np.clip(ramp + rng.normal(0, self.noise, (20, 32, 32, 3)), 0, 255).astype(np.uint8)


@pytest.fixture
def in_process(monkeypatch: pytest.MonkeyPatch) -> None:
    """Score without starting the child process, for tests of how videos are counted."""
    monkeypatch.setattr(client, "score_in_child", score_in_process)


def test_a_training_loop_logs_its_videos_and_reports_them_by_step(tmp_path: Path) -> None:
    model, threads = ToyModel(), threading.active_count()
    monitor = Monitor(tmp_path / "train", profile="mini", metrics=["flickering"])
    curve = []
    for step in (0, 100):
        videos = [model.sample(prompt, seed=0) for prompt in PROMPTS]
        curve.append(monitor.log(step, videos, PROMPTS)["flickering"])
        model.train(3)
    assert type(curve[0]) is float
    assert curve[0] < curve[1]  # less noise, less flicker
    assert threading.active_count() == threads

    scores = load(tmp_path / "train")
    assert scores.title.unique().tolist() == ["step 0", "step 100"]
    assert scores.groupby("title").value.mean().tolist() == pytest.approx(curve)
    page = Path(report(tmp_path / "train"))
    rows = list(csv.DictReader((page.parent / "training.csv").read_text("utf-8").splitlines()))
    assert [(row["metric"], row["step"]) for row in rows] == [("flickering", "0"), ("flickering", "100")]
    assert [float(row["mean"]) for row in rows] == pytest.approx(curve)
    assert all(float(row["low"]) < float(row["mean"]) < float(row["high"]) for row in rows)
    assert 'src="figures/training.svg"' in page.read_text("utf-8")
    table = (page.parent / "scores.tex").read_text("utf-8")
    assert table.index("step 0 &") < table.index("step 100 &")
    assert "[" in table.split("step 100 &")[1].split("&")[0]  # the mean has its interval


def log_noise(folder: str, noise_by_step: dict[int, float]) -> list[tuple[int, float]]:
    """Log one video per step, and return the points of the curve of flickering."""
    monitor, model = Monitor(folder, profile="mini", metrics=["flickering"]), ToyModel()
    points = []
    for step, noise in noise_by_step.items():
        model.noise = noise
        points.append((step, monitor.log(step, model.sample("rain", 1), prompt="rain")["flickering"]))
    return points


def read_curves(*folders: str, column: str = "run", **options: str) -> dict[str, list[tuple[int, float]]]:
    """Return the points of each run in `training.csv`. A single run has no name."""
    report(*folders, out="page", **options)
    curves: dict[str, list[tuple[int, float]]] = {}
    for row in csv.DictReader(Path("page/training.csv").read_text("utf-8").splitlines()):
        curves.setdefault(row.get(column, ""), []).append((int(row["step"]), float(row["mean"])))
    return curves


@pytest.mark.slow
@pytest.mark.usefixtures("in_process", "workdir", "blank_figures")
def test_each_training_run_has_its_own_curve() -> None:
    ema = log_noise("ema", {0: 60, 100: 10})
    regular = log_noise("regular", {0: 60, 100: 30, 200: 20})  # Both runs start with the same video.
    assert read_curves("ema", "regular", bundle="both.zip") == {"ema": ema, "regular": regular}
    assert read_curves("both.zip") == {"ema": ema, "regular": regular}
    assert sorted(load("ema", "regular")["step"]) == [0, 100, 100, 200]


@pytest.mark.slow
@pytest.mark.usefixtures("in_process", "workdir", "without_figures")
def test_training_runs_are_told_apart_by_their_videos_and_not_by_their_names() -> None:
    first = log_noise("a/train", {100: 30, 200: 20})
    log_noise("earlier_copy", {100: 30})
    assert read_curves("earlier_copy", "a/train") == {"": first}
    second = log_noise("b/train", {150: 10})
    assert read_curves("a/train", "b/train") == {"train": first, "train (2)": second}


@pytest.mark.slow
@pytest.mark.usefixtures("in_process", "workdir")
def test_a_resumed_training_run_is_one_curve_with_the_names_of_its_folders(request) -> None:
    start = log_noise("start", {100: 50, 200: 40})
    resumed = log_noise("resumed", {1000: 10})
    assert read_curves("resumed", "start", bundle="both.zip") == {"start + resumed": start + resumed}
    assert "start + resumed" in Path("page/figures/training.svg").read_text("utf-8")
    request.getfixturevalue("without_figures")
    assert read_curves("both.zip") == {"start + resumed": start + resumed}
    assert read_curves("both.zip", methods="step 100,step 200") == {"": start}


@pytest.mark.slow
@pytest.mark.usefixtures("in_process", "workdir", "without_figures")
def test_the_rows_of_a_joined_curve_name_their_own_folders(capsys: pytest.CaptureFixture[str]) -> None:
    runs = {"start": log_noise("start", {100: 50, 200: 40}), "resumed": log_noise("resumed", {1000: 10})}
    assert read_curves("start", column="folder") == {"start": runs["start"]}
    assert "one curve" not in capsys.readouterr().err
    assert read_curves(*runs, column="folder") == runs
    assert "start and resumed form one curve" in capsys.readouterr().err
    assert Path("page/training.csv").read_text("utf-8").splitlines()[0].endswith(",run,folder")


@pytest.mark.usefixtures("in_process")
def test_single_video_is_logged_and_replaced_by_its_next_version(tmp_path: Path) -> None:
    monitor, model = Monitor(tmp_path, profile="mini", metrics=["flickering"]), ToyModel()
    first = monitor.log(5, model.sample("rain", 1), prompt="rain", seed=1)
    model.train(3)
    assert monitor.log(5, model.sample("rain", 1), prompt="rain", seed=1) != first
    assert len(load(tmp_path)) == 1


def drifting(levels: int) -> np.ndarray:
    """A video without cuts that brightens by the given number of gray levels."""
    ramp = 60 + np.linspace(0, levels, 16, dtype=np.uint8)
    return np.broadcast_to(ramp[:, None, None, None], (16, 32, 32, 3)).copy()


@pytest.mark.slow
@pytest.mark.usefixtures("in_process")
def test_all_samples_of_a_prompt_count_across_calls(tmp_path: Path) -> None:
    monitor = Monitor(tmp_path, profile="mini", metrics=["exposure"])
    alone = [monitor.log(step, drifting(levels), "rain")["exposure"] for step, levels in enumerate((0, 120, 60))]
    assert alone[0] < alone[2] < alone[1]
    both = monitor.log(7, [drifting(0), drifting(120)], ["rain", "rain"])
    assert both["exposure"] == pytest.approx(np.mean(alone[:2]))
    assert monitor.log(7, drifting(60), "rain")["exposure"] == pytest.approx(np.mean(alone))
    scores = load(tmp_path)
    assert scores[scores.step == 7].seed.tolist() == [0, 1, 2]
    assert scores.groupby("step").size().to_dict() == {0: 1, 1: 1, 2: 1, 7: 3}


@pytest.mark.slow
@pytest.mark.usefixtures("in_process")
def test_a_batch_and_a_list_are_several_videos_and_blocks_of_frames_are_one(tmp_path: Path) -> None:
    monitor = Monitor(tmp_path, profile="mini", metrics=["scuts"])
    three = [drifting(0), 255 - drifting(0), drifting(9)]
    for step, (given, videos) in enumerate(((three, 3), (np.stack(three), 3), (iter(three), 1))):
        assert (monitor.log(step, given)["scuts"] > 0) == (videos == 1)
        assert len(load(tmp_path).query(f"step == {step}")) == videos


@pytest.mark.slow
def test_processes_that_log_their_share_of_a_step_add_up(tmp_path: Path) -> None:
    """The processes log concurrently, like the ranks of distributed training."""
    share = """
import sys
import numpy as np
from bench import Monitor
rank = int(sys.argv[1])
print(Monitor(sys.argv[2], profile="mini", metrics=["exposure"]).log(3, np.full((16, 32, 32, 3), 80 * rank, np.uint8)))
"""
    ranks = [subprocess.Popen([sys.executable, "-c", share, str(rank), str(tmp_path)]) for rank in range(3)]
    assert [rank.wait() for rank in ranks] == [0, 0, 0]
    scores = load(tmp_path)
    assert sorted(scores.seed) == [0, 1, 2]
    assert scores.status.tolist() == ["ok"] * 3


@pytest.mark.slow
def test_non_video_input_is_rejected(tmp_path: Path) -> None:
    monitor = Monitor(tmp_path, profile="mini", metrics=["flickering"])
    with pytest.raises(MetricError, match="frame 16 is a str"):
        monitor.log(0, iter([drifting(0), "a frame"]), prompt="rain")
    assert list((tmp_path / "logged").glob("step_*/*")) == []
    with pytest.raises(ConfigError, match="1 videos and 2 prompts"):
        monitor.log(0, [np.zeros((4, 32, 32, 3), np.uint8)], PROMPTS[:2])


@pytest.mark.usefixtures("in_process")
def test_outputs_of_pipelines_count_as_the_same_video(tmp_path: Path) -> None:
    torch = pytest.importorskip("torch")
    video = drifting(120)
    signed = torch.from_numpy(video).permute(3, 0, 1, 2)[None] / 127.5 - 1
    images = [[Image.fromarray(frame) for frame in video]]
    Monitor(tmp_path, profile="mini", metrics="exposure").log(1, [video, signed, {"frames": images}], "rain")
    assert len(load(tmp_path)) == 1  # identical videos count once


@pytest.mark.usefixtures("in_process")
def test_an_iterator_with_several_prompts_yields_videos(tmp_path: Path) -> None:
    monitor = Monitor(tmp_path, metrics="exposure")
    monitor.log(1, map(drifting, (0, 60)), ["a", "b"])
    assert sorted(load(tmp_path).value > 0) == [False, True]


def test_a_prompt_that_is_not_a_string_is_rejected(tmp_path: Path) -> None:
    with pytest.raises(ConfigError, match="a prompt must be a string, got None"):
        Monitor(tmp_path).log(1, [drifting(0)], [None])


@pytest.mark.slow
def test_a_requested_metric_without_weights_is_explained(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("TORCH_HOME", str(tmp_path / "torch"))
    assert list(Monitor(tmp_path / "out", metrics="mawe,exposure").log(1, drifting(0))) == ["exposure"]
    assert capsys.readouterr().err.count("python -m bench fetch mawe") == 1


@pytest.mark.slow
@pytest.mark.usefixtures("in_process")
def test_a_video_that_a_padded_sampler_repeats_counts_once(tmp_path: Path) -> None:
    monitor = Monitor(tmp_path, profile="mini", metrics="exposure, scuts")
    assert monitor.log(1, [], []) == {}
    first = monitor.log(1, [drifting(0), drifting(120), drifting(0)], ["rain", "snow", "rain"])
    assert sorted(first) == ["exposure", "scuts"]
    assert monitor.log(1, [drifting(120)], ["snow"]) == first
    assert monitor.log(1, [], []) == first
    assert len(load(tmp_path).query("metric == 'exposure'")) == 2


@pytest.mark.usefixtures("in_process")
def test_a_step_has_no_means_while_it_has_videos_of_an_abandoned_run(tmp_path, monkeypatch, capsys):
    def log(name, started, levels, prompts):
        monkeypatch.setattr("bench.monitoring.writer.register_writer", lambda _: Writer(name, 0, started, 1))
        return Monitor(tmp_path, profile="mini", metrics="exposure").log(1, [drifting(levels)] * len(prompts), prompts)

    assert log("abandoned", 0.0, 120, ["rain", "snow"])["exposure"] > 0
    restart = time.time()
    assert log("resumed", restart, 0, ["rain"]) == {}
    assert "earlier run: 'snow'" in capsys.readouterr().err
    assert load(tmp_path)["value"].tolist() == [0]
    assert len(load(tmp_path, all_runs=True)) == 2
    assert "leaves out 1 stored video" in capsys.readouterr().err
    assert log("resumed", restart, 0, ["snow"]) == {"exposure": 0}
    assert load(tmp_path)["value"].tolist() == [0, 0]
    assert log("with other prompts", time.time(), 120, ["hail"]) == {}
    assert load(tmp_path)["prompt"].tolist() == ["hail"]


@pytest.mark.usefixtures("in_process")
def test_a_mean_of_two_versions_of_a_metric_is_omitted(tmp_path):
    monitor = Monitor(tmp_path, profile="mini", metrics="exposure, scuts")
    monitor.log(1, [drifting(0), drifting(120)], ["rain", "snow"])
    store = Store(tmp_path)
    for version, record in enumerate(store.records()):
        score = replace(record.scores["exposure"], fingerprints={"helpers.py": f"{version:016}"})
        store.save(record.with_scores({"exposure": score}))
    assert list(monitor.log(1, [], [])) == ["scuts"]


def test_a_setting_of_generated_videos_is_refused_before_the_training_starts():
    with pytest.raises(ConfigError, match=r"video\.fps applies only to `run`"):
        Monitor(set={"video.fps": 24})


@pytest.mark.slow
def test_logging_leaves_the_random_state_of_the_training_process_alone(tmp_path: Path) -> None:
    state = random.getstate()
    Monitor(tmp_path, profile="mini", metrics="exposure").log(1, drifting(0), "rain")
    assert random.getstate() == state


TRAINING = """
import json, sys
import numpy as np
{before}
from bench import Monitor
ramp = 60 + np.linspace(0, {levels}, 16, dtype=np.uint8)
video = np.broadcast_to(ramp[:, None, None, None], (16, 32, 32, 3))
monitor = Monitor("out", profile="mini", metrics="exposure")
print(json.dumps(monitor.log(5, video, "rain")))
{after}
"""


def train(folder: Path, levels: int, before: str = "", after: str = "", **variables: str) -> dict[str, float]:
    """Run a training script that logs one video, and return the result of `log`."""
    script = folder / "train.py"
    script.write_text(TRAINING.format(levels=levels, before=before, after=after))
    ended = subprocess.run(
        [sys.executable, script],
        cwd=folder,
        env={**os.environ, **variables},
        capture_output=True,
        text=True,
        check=False,
    )
    assert ended.returncode == 0, ended.stderr
    return json.loads(ended.stdout)


@pytest.mark.slow
def test_a_resumed_training_replaces_the_videos_of_its_rank(tmp_path: Path) -> None:
    assert train(tmp_path, 120)["exposure"] > 0
    assert train(tmp_path, 0)["exposure"] == 0
    assert len(load(tmp_path / "out")) == 1
    train(tmp_path, 60, RANK="1")
    assert len(load(tmp_path / "out")) == 2


@pytest.mark.slow
@pytest.mark.parametrize(
    ("layout", "before"),
    [("{}.py", "import baselines, generators, metrics, prompts"), ("{}/__init__.py", "")],
    ids=["modules imported before", "packages imported after"],
)
def test_a_training_repository_may_use_the_names_of_our_packages(tmp_path: Path, layout: str, before: str) -> None:
    for name in OUR_PACKAGES:
        file = tmp_path / layout.format(name)
        file.parent.mkdir(exist_ok=True)
        file.write_text("MINE = True")
    after = f"assert all(__import__(name).MINE for name in {OUR_PACKAGES})"
    assert train(tmp_path, 120, before, after, PYTHONPATH=f"{tmp_path}{os.pathsep}{PACKAGE_ROOT}")["exposure"] > 0


@pytest.mark.usefixtures("in_process")
@pytest.mark.parametrize("form", [np.asarray, list])
def test_videos_with_nan_are_broken_and_the_others_are_scored(tmp_path: Path, form) -> None:
    videos = np.stack([ToyModel().sample("", seed) / 127.5 - 1 for seed in range(5)])
    videos[1:3] = np.nan  # These two are stored as identical files, and must both count.
    videos[3, -2] = 1e30
    videos[3, -1, 0, 0] = np.inf
    means = Monitor(tmp_path, profile="mini", metrics="flickering").log(0, form(videos))
    scores = load(tmp_path).sort_values("seed")
    assert scores.broken.tolist() == ["", "nonfinite", "nonfinite", "nonfinite", ""]
    assert means["broken"] == 3 / 5
    assert means["flickering"] <= scores.value[scores.broken == ""].max()  # Black frames do not flicker.
