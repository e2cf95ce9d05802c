"""A metric that is added to a results folder gets the settings of the folder's profile."""

import re
import shlex
from functools import partial
from pathlib import Path

import numpy as np
import pytest

import bench
from bench.store.ffv1 import VideoWriter
from bench.store.store import Store
from tests.e2e.score.scoring import PLUGIN

pytestmark = pytest.mark.slow


def test_an_added_metric_gets_the_same_settings_as_in_a_new_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with VideoWriter(Path("a.mkv"), 8.0) as video:
        video.write(np.random.default_rng(0).integers(0, 256, (3, 32, 32, 3), np.uint8))

    score = partial(bench.score, executor="serial")
    score("a.mkv", metrics="scuts", profile="mini", out="extended")
    extended = score("a.mkv", metrics="mawe", out="extended")
    new = score("a.mkv", metrics="mawe", profile="mini", out="new")

    settings = Store("extended").info().settings["metrics"]["mawe"]
    assert settings["flow_weights"] == "mini:raft"
    assert settings == Store("new").info().settings["metrics"]["mawe"]
    assert extended.query("metric == 'mawe'").value.item() == new.query("metric == 'mawe'").value.item()


@pytest.mark.usefixtures("without_figures")
def test_report_names_a_corrected_direction_with_the_command_that_stores_it(workdir, run_command):
    with VideoWriter(Path("a.mkv"), 8.0) as video:
        video.write(np.full((3, 32, 32, 3), 100, np.uint8))
    Path("my plugin.py").write_text(PLUGIN)
    plugin = ["--plugin", "my plugin.py"]
    run_command("score", "a.mkv", "--metrics", "brightness", "--set", "metrics.brightness.limit=5", *plugin)
    assert "better=" not in run_command("report", "results/scores", *plugin).err

    Path("my plugin.py").write_text(PLUGIN.replace('"higher"', '"lower"'))
    note = " ".join(run_command("report", "results/scores", *plugin).err.split())
    assert 'brightness now declares better="lower", but this report uses the stored better="higher"' in note
    run_command(*shlex.split(re.search("run `python -m bench (score .*?)`", note)[1]))
    info = Store("results/scores").info()
    assert [metric.better for metric in info.metrics] == ["lower"]
    assert info.settings["metrics"]["brightness"] == {"limit": 5}
    assert "better=" not in run_command("report", "results/scores", *plugin).err
