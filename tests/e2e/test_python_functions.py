"""Tests of the Python API: `run`, `score`, `report` and `load`."""

import os
import subprocess
import sys
from fractions import Fraction
from pathlib import Path

import numpy as np
import pytest
from huggingface_hub import constants
from PIL import Image

import bench
from bench import load, report, run, score
from bench.errors import BenchError, ConfigError
from metrics.registry import resolve_metrics
from tests.support.commands import call
from tests.support.synthetic_scenes import make_pan
from tests.support.tiny_grid import BRIGHTNESS, WALK, arguments, environment, videos, write_first_chunks, write_inputs

CHOICES = {"profile": "tiny.toml", "prompts": "p.txt", "plugins": ["plugin.py"], "metrics": ["brightness"]}

SCRIPT = """
from bench import run
scores = run("walk", "p.txt", "tiny.toml", plugins=["plugin.py"], metrics="brightness", out="out", executor="processes")
print("scored", len(scores), scores.value.notna().all())
"""


@pytest.fixture
def workdir(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    write_inputs(tmp_path, WALK + BRIGHTNESS)
    write_first_chunks(tmp_path)
    monkeypatch.chdir(tmp_path)
    return tmp_path


def pictures(folder: Path) -> Path:
    """Write a video of four gray images."""
    folder.mkdir()
    for number in range(4):
        Image.fromarray(np.full((16, 24, 3), 40 * number, np.uint8)).save(folder / f"{number}.png")
    return folder


@pytest.mark.slow
def test_script_without_a_main_guard_runs_once_with_workers(workdir: Path) -> None:
    Path("mine.py").write_text(SCRIPT)
    output = subprocess.run(
        [sys.executable, "mine.py"], env=environment(), capture_output=True, text=True, check=False, timeout=120
    )
    assert output.returncode == 0, output.stderr
    assert output.stdout == "scored 2 True\n"
    assert "bootstrapping" not in output.stderr


def test_run_matches_the_command_and_load(workdir: Path) -> None:
    write_first_chunks(workdir, out="other")
    scores = run("walk", out="out", **CHOICES)
    assert call(*arguments(out="other")) == 0
    assert videos("out") == videos("other")
    assert scores.equals(load("out"))
    assert set(scores.method) == {"walk"}
    assert len(scores.series("brightness")) == 2 * 21


def test_settings_seeds_and_prompts_reach_the_grid(workdir: Path) -> None:
    settings = {"methods.walk.chunk": 3, "metrics.brightness.gain": 0.5}
    choices = {**CHOICES, "prompts": ["a red circle"], "set": settings}
    scores = run(["walk"], out="out", seeds=1, frames=19, **choices)
    assert scores[["prompt", "seed", "frames"]].values.tolist() == [["a red circle", 1, 19]]
    assert bench.load("out", methods=["walk"]).equals(scores)


def test_external_videos_are_scored_and_reported(workdir: Path) -> None:
    paths = [pictures(workdir / name) for name in ("a", "b")]
    choices = {"profile": "tiny.toml", "plugins": ["plugin.py"], "metrics": "brightness", "cache": False}
    scores = score(
        paths, ["a grey wall", "a grey wall"], method="Mine", out="scores", seams=range(2, 100, 2), **choices
    )
    assert scores.value.tolist() == [60.0, 60.0]
    assert scores.prompt.tolist() == ["a grey wall"] * 2
    page = report("scores")
    assert page == Path("scores/report/index.html")
    assert "Mine" in page.read_text()
    assert report("scores", out="elsewhere") == Path("elsewhere/index.html")


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        ({"methods": "nobody"}, "To use your own method, pass --plugin FILE.py"),
        ({"seeds": -1}, "seed -1"),
        ({"set": {"video.colour": 3}}, "unknown key 'colour'"),
        ({"set": {"video.fps": None}}, "video.fps"),
        ({"executor": "threads"}, "Available: serial, processes, ray"),
        ({"shard": "3/2"}, "such as 2/8"),
        ({"redo": "some"}, "redo"),
    ],
)
def test_invalid_arguments_raise_before_any_work(workdir: Path, arguments: dict, words: str) -> None:
    with pytest.raises(ConfigError) as error:
        run(**{"methods": "walk", "out": "new", **CHOICES, **arguments})
    assert words in str(error.value)
    assert not Path("new").exists()


@pytest.mark.slow
def test_failed_video_is_returned_instead_of_raising(workdir: Path) -> None:
    Path("plugin.py").write_text(
        (WALK + BRIGHTNESS).replace("size = min", "assert 'red' not in request.prompt; size = min")
    )
    scores = run("walk", out="out", **CHOICES)
    assert scores.status.tolist() == ["failed", "ok"]
    assert "AssertionError" in scores.reason[0]


def test_offline_mode_is_restored_after_a_call(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setattr(constants, "HF_HUB_OFFLINE", False)
    monkeypatch.delenv("HF_HUB_OFFLINE", raising=False)
    with pytest.raises(BenchError):
        load(tmp_path)
    assert constants.HF_HUB_OFFLINE is False
    assert "HF_HUB_OFFLINE" not in os.environ


@pytest.mark.slow
@pytest.mark.parametrize("mine", ["metrics.py", "metrics/__init__.py", "generators.py", "baselines/__init__.py"])
def test_file_that_shadows_our_package_is_reported(mine: str, tmp_path: Path) -> None:
    (tmp_path / mine).parent.mkdir(exist_ok=True)
    (tmp_path / mine).write_text("")
    (tmp_path / "mine.py").write_text("from bench import score\ntry: score('x')\nexcept Exception as e: print(e)")
    options = {"env": environment(), "capture_output": True, "text": True, "check": True}
    output = subprocess.run([sys.executable, tmp_path / "mine.py"], **options).stdout
    assert output.startswith(f"{tmp_path / mine} hides the benchmark's own package {Path(Path(mine).parts[0]).stem!r}")
    assert "hides" not in subprocess.run([sys.executable, "-P", tmp_path / "mine.py"], **options).stdout


READ_RESULTS = """
import sys
import bench
import metrics

path = sys.path.copy()
scores = bench.load("out")
import generators
assert len(scores.over_time("flickering")) == 2 * 7
assert type(bench.load("out")) is type(scores)
assert "flickering" in str(bench.compare("out:old", "out:new").table)
assert (sys.modules["metrics"], metrics.MINE, generators.MINE, sys.path) == (metrics, 1, 2, path)
try:
    bench.score_frames([], 8)
except bench.errors.BenchError as error:
    print(error)
"""


@pytest.mark.slow
def test_results_are_read_next_to_modules_that_shadow_our_packages(tmp_path: Path) -> None:
    for model in ("old", "new"):
        (tmp_path / model).mkdir()
        np.save(tmp_path / model / "0.npy", make_pan(0, 1))
    models = [tmp_path / "old", tmp_path / "new"]
    bench.score(models, "a pan", metrics="flickering", fps=Fraction(8), out=tmp_path / "out", executor="serial")
    (tmp_path / "metrics.py").write_text("MINE = 1")
    (tmp_path / "generators.py").write_text("MINE = 2")
    (tmp_path / "mine.py").write_text(READ_RESULTS)
    done = subprocess.run(
        [sys.executable, "mine.py"], cwd=tmp_path, env=environment(), capture_output=True, text=True, check=False
    )
    assert done.stdout.startswith(f"{tmp_path / 'metrics.py'} hides"), done.stderr


@pytest.mark.parametrize("metrics", ["exposure, collapse,repetition", "drift", ["exposure", "drift"]])
def test_score_frames_takes_metric_names_as_score_does_and_a_fraction(metrics: str | list[str]) -> None:
    scores = bench.score_frames(make_pan(0, 1), Fraction(16, 2), metrics=metrics)
    assert list(scores) == ["exposure", "collapse", "repetition"]
    assert scores == bench.score_frames(make_pan(0, 1), 8.0, metrics=list(scores))


def test_no_module_shadows_an_api_function() -> None:
    folder = Path(bench.__file__).parent
    taken = {path.stem for path in folder.iterdir()} & {*bench.__all__, "compare"}
    assert taken == set()


@pytest.mark.parametrize("plugin", ["plugin.py", Path("plugin.py")])
def test_one_plugin_needs_no_list(workdir: Path, plugin: str | Path) -> None:
    scores = score(pictures(Path("gray")), metrics="brightness", plugins=plugin, out="scores", executor="serial")
    assert scores.value.tolist() == [60]


def test_one_metric_object_needs_no_list() -> None:
    (flickering,) = resolve_metrics("flickering").values()
    assert bench.score_frames(make_pan(0, 1), 8, metrics=flickering).keys() == {"flickering"}


@pytest.mark.parametrize("argument", ["methods", "metrics", "plugins"])
def test_class_from_a_cell_must_be_saved_in_a_file(workdir: Path, argument: str) -> None:
    class Mine:
        def generate(self, request, start): ...

    for value in (Mine, Mine(), ["still", Mine]):
        with pytest.raises(ConfigError, match=r"class Mine.*Save your class in a file"):
            run(**{argument: value})
