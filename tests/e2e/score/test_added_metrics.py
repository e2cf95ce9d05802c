"""A metric that is added to a results folder gets the settings of the folder's profile."""

from functools import partial
from pathlib import Path

import numpy as np
import pytest

import bench
from bench.store.ffv1 import VideoWriter
from bench.store.store import Store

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
    assert extended.query("metric == 'mawe'").value.item() == new.value.item()
