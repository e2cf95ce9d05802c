"""A plugin that cannot be loaded costs a report only its own curves."""

import json
import shutil
from pathlib import Path

import pandas as pd
import pytest

from bench import load
from bench.analysis.records.plugins import load_report_catalog
from bench.errors import BenchError, PluginError
from bench.store.store import Store
from tests.support.command_lines import bench
from tests.support.releases import SAMPLES_FOLDER

FILES = ("drift.py", "brightness.py")


@pytest.fixture(autouse=True)
def sample(tmp_path, monkeypatch):
    """Enter a sample whose method, drift.py, imports a name that no longer exists. Its metric is brightness.py."""
    monkeypatch.chdir(shutil.copytree(SAMPLES_FOLDER / "d6e5b39", tmp_path / "sample"))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    path = Path("run/run.json")
    path.write_text(json.dumps({**json.loads(path.read_text()), "plugins": [str(Path(f).absolute()) for f in FILES]}))


def break_metric(source):
    Path("brightness.py").write_text(source)


@pytest.mark.parametrize("files", [FILES, FILES[::-1]])
def test_a_broken_method_leaves_the_metric_of_another_file(files):
    catalog, (note,) = load_report_catalog(Store("run").info(), files)
    assert "brightness" in catalog.metrics
    assert "drift.py" in note

    catalog, notes = load_report_catalog(Store("run").info(), ())  # Both files are trusted now.
    assert ("brightness" in catalog.metrics, notes) == (True, ())
    assert not load("run").over_time("brightness").empty


@pytest.mark.parametrize("source", ["import no_such_package", "def f(:", "raise SystemExit(1)", ""])
def test_a_broken_metric_is_named_with_its_error(source):
    break_metric(source)
    _, notes = load_report_catalog(Store("run").info(), ["brightness.py"])
    assert notes[0].startswith("No curves for Brightness")
    assert "brightness.py" in notes[0]
    with pytest.raises(BenchError, match=r"brightness\.py"):
        load("run").over_time("brightness")


@pytest.mark.slow
@pytest.mark.usefixtures("blank_figures")
@pytest.mark.parametrize("has_broken_metric", [False, True])
def test_a_report_has_every_stored_score_and_the_other_curves(has_broken_metric):
    if has_broken_metric:
        break_metric("import no_such_package")
    bench("report", "run", "--plugin", FILES[0], "--plugin", FILES[1])
    stored = pd.read_csv("table1.csv").set_index("method")
    table = pd.read_csv("run/report/table1.csv").set_index("method")
    means = [column for column in stored if column.endswith("_mean")]
    pd.testing.assert_frame_equal(table.loc[stored.index, means], stored[means])
    with_curves = set(pd.read_csv("run/report/curves.csv")["metric"])
    assert "scuts" in with_curves
    assert ("brightness" in with_curves) != has_broken_metric


def test_a_mistyped_path_is_an_error():
    with pytest.raises(PluginError, match=r"brigthness\.py"):
        load_report_catalog(Store("run").info(), ["brigthness.py"])
