"""Scores in a notebook: DataFrames, curves, plots and readable results."""

import enum
import gc
import os
import pickle
import subprocess
import sys
import weakref
from dataclasses import dataclass
from functools import cached_property
from importlib.util import find_spec

import numpy as np
import pytest
from click.testing import CliRunner
from matplotlib.figure import Figure

import bench
import metrics
from bench.cli import cli
from bench.config.environment import file_backend, use_file_backend
from bench.errors import ConfigError
from bench.store.ffv1 import VideoWriter
from tests.support import tiny_grid
from tests.support.synthetic_scenes import FPS, degrade, make_pan

METRICS = ["degradation", "stable_time", "flickering", "scuts", "color_drift"]
PAN = make_pan(0, 8)
FADING = degrade(PAN, "darkening", 3, 4)


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    folder = tmp_path_factory.mktemp("notebook")
    for model, frames in (("Self-Forcing", FADING), ("steady", PAN)):
        (folder / model).mkdir()
        with VideoWriter(folder / model / "pan.mkv", FPS) as video:
            video.write(frames)
    bench.score([folder / "Self-Forcing", folder / "steady"], "a pan", metrics=METRICS, out=folder / "run")
    return folder


@pytest.fixture(scope="module")
def in_memory():
    return metrics.score_frames(FADING, FPS, metrics=METRICS)


def test_scores_become_a_table(in_memory):
    table = in_memory.to_dataframe().set_index("metric")
    assert table["value"].to_dict() == {name: score.value for name, score in in_memory.items()}
    assert (table["unit"]["stable_time"], table["better"]["stable_time"]) == ("s", "higher")
    assert [line.split()[0] for line in repr(in_memory).splitlines()] == ["metric", *METRICS]
    assert in_memory._repr_html_().count("<tr") == 1 + len(METRICS)


def test_curves_have_a_row_per_sample(in_memory):
    degradation = in_memory.over_time("degradation")
    assert degradation["seconds"].tolist() == [frame / FPS for frame in in_memory["degradation"].series["frame"]]
    assert degradation.query("seconds < 2.5")["value"].max() < 1 < degradation.query("seconds > 5")["value"].min()
    flickering = in_memory.over_time("flickering")
    assert len(flickering) == len(FADING) - 1
    assert flickering["value"].mean() == pytest.approx(in_memory["flickering"].value)
    assert in_memory.over_time("scuts")["seconds"].tolist() == [0, 2, 4, 6]
    assert in_memory.over_time("color_drift").iloc[-1].tolist() == [63, 63 / FPS, in_memory["color_drift"].value]


def test_stored_curves_equal_those_in_memory_and_are_selected_by_the_given_name(folder, in_memory):
    scores = bench.load(folder / "run")
    for name in ("Self-Forcing", "self-forcing", "self_forcing"):
        curve = scores.select_models(name).over_time("degradation")
        assert curve[["frame", "seconds", "value"]].equals(in_memory.over_time("degradation"))
    with pytest.raises(ConfigError, match="Available: Self-Forcing, steady"):
        scores.select_models("steady", "longlive")
    with pytest.raises(ConfigError, match="those of degradation"):
        scores.over_time("stable_time")


def test_one_call_plots_a_line_per_model(folder, in_memory):
    ax = Figure().add_subplot()
    assert bench.load(folder / "run").plot_over_time("degradation", ax) is ax
    in_memory.plot_over_time("degradation", ax, label="again")
    lines = {line.get_label(): line.get_xydata() for line in ax.lines}
    assert list(lines) == ["Self-Forcing", "steady", "again"]
    np.testing.assert_array_equal(lines["Self-Forcing"], in_memory.over_time("degradation")[["seconds", "value"]])
    np.testing.assert_array_equal(lines["again"], lines["Self-Forcing"])


@pytest.mark.slow
def test_a_comparison_prints_the_table_of_the_command(folder):
    versions = [f"{folder}/run:steady", f"{folder}/run:self_forcing"]
    printed = CliRunner().invoke(cli, ["compare", *versions, "--fail-if-worse", "--details"]).stdout
    assert repr(bench.compare(*versions)) == printed.rstrip("\n")


@pytest.mark.slow
def test_the_terminal_shows_measured_metrics_under_the_titles_of_the_page(folder):
    arguments = ["score", str(folder / "steady"), "--metrics", "stillness,flickering,clip", "--out", str(folder / "b")]
    arguments += ["--set", "metrics.clip.weights=mini:clip_score", "--executor", "serial", "--details"]
    header = CliRunner().invoke(cli, arguments).stdout.splitlines()[0]  # Without a prompt, clip has no value.
    assert " ".join(header.split()) == "video prompt model frames Frozen frames ↓ Flicker-free ↑ status"


def test_a_result_keeps_no_network_alive_and_pickles_as_a_dictionary():
    @metrics.metric(name="gray", title="Gray", unit="0..255", better="neither", version="1")
    @dataclass
    class Gray(metrics.PerFrame):
        @cached_property
        def network(self):
            return np.ones(3) / 3

        def measure(self, frames):
            return frames.mean(axis=(1, 2)) @ self.network

    gray = Gray()
    scores = metrics.score_frames(PAN[:4], FPS, metrics=[gray])
    network = weakref.ref(gray.network)
    del gray
    gc.collect()
    assert network() is None
    assert len(scores.over_time("gray")) == 4
    assert pickle.loads(pickle.dumps(scores)) == scores


def test_a_blank_video_is_not_silently_called_stable():
    with pytest.warns(UserWarning, match=r"broken from the start \(blank\)"):
        metrics.score_frames(np.zeros_like(PAN[:32]), FPS, metrics=["degradation"])


@pytest.mark.slow
def test_monitor_counts_a_broken_video_as_failed(tmp_path, capsys):
    monitor = bench.Monitor(tmp_path, metrics="stable_time", fps=FPS)
    assert monitor.log(1, [PAN[:32], np.zeros_like(PAN[:32])], ["a", "b"]) == {"stable_time": 2.0, "broken": 0.5}
    assert "1 of 2 videos is broken" in capsys.readouterr().err


KERNEL_BACKEND = "module://matplotlib_inline.backend_inline"
MISSING_BACKEND = "missing_inline" if find_spec("matplotlib_inline") else KERNEL_BACKEND

API_CALL = """
import os, bench
bench.run("walk", "p.txt", "tiny.toml", plugins="plugin.py", out="out")
import matplotlib
print(os.environ["MPLBACKEND"], matplotlib.get_backend())
"""


@pytest.fixture
def large_model(workdir):
    """Write a profile with a first pass, and a method that imports Matplotlib, as research code often does."""
    profile = tiny_grid.PROFILE.replace("together = true", "together = false")
    tiny_grid.write_inputs(workdir, "import matplotlib" + tiny_grid.WALK + tiny_grid.BRIGHTNESS, profile)
    tiny_grid.write_first_chunks(workdir)


def run_python(backend, *arguments):
    variables = tiny_grid.environment() | {"MPLBACKEND": backend}
    return subprocess.check_output([sys.executable, *arguments], env=variables, text=True)


def test_commands_ignore_the_backend_of_a_notebook(large_model, workdir):
    run_python(MISSING_BACKEND, "-m", "bench", *tiny_grid.arguments())
    assert len(tiny_grid.videos("out")) == 2
    assert (workdir / "out/first-pass.png").is_file()
    run_python(MISSING_BACKEND, "-m", "bench", "report", "out")
    assert (workdir / "out/report/index.html").is_file()
    assert list(workdir.glob("out/report/*.pdf"))


@pytest.mark.slow
@pytest.mark.parametrize(("backend", "used"), [("template", "template"), (MISSING_BACKEND, "agg")])
def test_functions_keep_the_backend_of_their_caller(large_model, workdir, backend, used):
    assert run_python(backend, "-c", API_CALL).split() == [backend, used]
    assert (workdir / "out/first-pass.png").is_file()


@pytest.mark.parametrize(("backend", "inherited"), [("pgf", "pgf"), ("SVG", "SVG"), (KERNEL_BACKEND, "agg")])
def test_programs_inherit_a_backend_that_draws_into_files(monkeypatch, backend, inherited):
    monkeypatch.setenv("MPLBACKEND", backend)
    with file_backend():
        assert os.environ["MPLBACKEND"] == inherited
    use_file_backend()
    assert os.environ["MPLBACKEND"] == inherited


def test_names_may_be_members_of_an_enum(workdir):
    names = enum.Enum("Names", {"METRIC": "scuts", "MODEL": "ours"}, type=str)
    np.save("a.npy", PAN[:4])
    bench.score("a.npy", method="ours", metrics=[names.METRIC], fps=FPS, out="out")
    assert bench.load("out", methods=[names.MODEL]).metric.tolist() == ["scuts"]
