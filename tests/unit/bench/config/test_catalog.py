"""A plugin keeps its name when a later release adds a method, a metric or a group of that name."""

import shutil
from importlib.metadata import EntryPoint
from pathlib import Path

import numpy as np
import pytest

import metrics.registry
from bench import load
from bench.config.catalog import RESERVED_NAMES, find_plugins
from bench.config.profile import load_profile
from bench.config.resolved_settings import metric_settings
from bench.errors import ConfigError
from bench.planning.grid import plan
from tests.releases.sample import METHOD, METRIC
from tests.support.command_lines import bench
from tests.support.releases import SAMPLES_FOLDER

SAMPLE = SAMPLES_FOLDER / "b9d2ce7c"
LATER_METRIC_NAMES = sorted({*metrics.BUILT_IN, *metrics.GROUPS} - RESERVED_NAMES)


def write_plugin(folder, source, old_name, name):
    file = folder / f"plugin_{name}.py"
    file.write_text(source.replace(f'name="{old_name}"', f'name="{name}"'))
    return str(file)


def test_metric_wins_over_every_later_name_and_ignores_packaged_settings(tmp_path):
    names = [name for name in LATER_METRIC_NAMES if name.isidentifier()]
    catalog = find_plugins([write_plugin(tmp_path, METRIC, "brightness", name) for name in names])
    assert {catalog.metrics[name].cls.__name__ for name in names} == {"Brightness"}
    profile = load_profile("mini").with_metrics(tuple(names))
    assert metric_settings(catalog, profile) == {name: {} for name in names}


@pytest.mark.parametrize("name", ["floor", "ceiling", "modern_programs", "nova", "truth"])
def test_method_wins_over_a_later_name(tmp_path, name):
    catalog = find_plugins([write_plugin(tmp_path, METHOD, "drift", name)])
    profile = load_profile("modern", [f"methods.{name}.speed=3"])
    assert plan(catalog, profile, methods=name, prompts="1").methods == {name: {"speed": 3}}


def test_profile_section_wins_over_a_later_method():
    section = {"class": "command", "argv": ["generate"]}
    assert find_plugins().with_sections({"truth": section}).methods["truth"].origin == "[methods.truth]"
    with pytest.raises(ConfigError, match="the name is taken"):
        find_plugins().with_sections({"svd": section})


def test_installed_metric_wins_over_a_later_name_only(monkeypatch):
    installed = [EntryPoint(name, "their_package:Metric", "bench.metrics") for name in ("degradation", "mawe")]
    monkeypatch.setattr(metrics.registry, "find_entry_points", lambda group: installed)
    found = metrics.registry.metric_entry_points()
    assert found["degradation"].value == "their_package:Metric"
    assert found["mawe"].value == metrics.BUILT_IN["mawe"]


@pytest.mark.slow
@pytest.mark.usefixtures("blank_figures")
def test_plugins_with_later_names_are_scored_reported_and_compared(tmp_path, monkeypatch):
    names = ["fidelity", "degradation", "stagnation", "stable_time"]
    shutil.copytree(SAMPLE, tmp_path / "sample")
    monkeypatch.chdir(tmp_path / "sample")
    plugins = [word for name in names for word in ("--plugin", write_plugin(tmp_path, METRIC, "brightness", name))]
    options = ["--metrics", ",".join(names), "--executor", "serial", "--out", "mine"]
    bench("score", "--manifest", "manifest.csv", *plugins, *options)
    scores = load("mine").pivot_table("value", "title", "metric")
    assert sorted(scores) == sorted(names)
    assert (scores.nunique(axis=1) == 1).all()
    assert (scores > 3).all(axis=None)  # gray levels; the built-in metrics stay below 3 on these videos
    bench("report", "mine", *plugins)
    assert "no failure found" not in Path("mine/report/table1.txt").read_text("utf-8").lower()
    bench("compare", "mine:mine", "mine:other")


@pytest.mark.slow
@pytest.mark.usefixtures("blank_figures")
def test_report_prints_that_it_omits_the_curves_of_a_plugin_with_a_later_name(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    np.save("a.npy", np.zeros((4, 32, 32, 3), np.uint8))
    plugin = write_plugin(tmp_path, METRIC, "brightness", "degradation")
    bench("score", "a.npy", "--plugin", plugin, "--metrics", "degradation", "--out", "mine")
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "another user"))
    assert "No curves for Brightness" in " ".join(bench("report", "mine").output.split())


@pytest.mark.slow
@pytest.mark.usefixtures("blank_figures")
@pytest.mark.parametrize("options", [[], ["--quiet"]])
def test_report_prints_that_it_omits_the_curves_of_a_plugin(tmp_path, options):
    shutil.copytree(SAMPLE / "run", tmp_path / "run")
    output = " ".join(bench("report", str(tmp_path / "run"), *options).output.split())
    assert "No curves for Brightness" in output
    assert "--plugin" in output
