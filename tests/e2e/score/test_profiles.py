"""Tests of which profile scores a results folder, and how the report names it."""

from pathlib import Path

import numpy as np
import pytest

from bench.analysis.records.sources import gather
from bench.report_content.sections.report import Report
from bench.store.ffv1 import VideoWriter
from bench.store.store import Store
from tests.support.commands import call
from tests.support.reports import make_report
from tests.support.tiny_grid import BRIGHTNESS

pytestmark = [pytest.mark.usefixtures("without_figures", "shared_imports"), pytest.mark.slow]

SMALL = """
extends = "mini"
name = "small"
[run]
metrics = ["exposure", "scuts"]
[metrics.scuts]
rule = "installed"
"""


@pytest.fixture
def workdir(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Create the videos a, b and c, and the profiles "small" and "other", which detect cuts differently."""
    monkeypatch.chdir(tmp_path)
    Path("small.toml").write_text(SMALL)
    Path("other.toml").write_text(SMALL.replace("small", "other").replace("installed", "0.6.2"))
    for level, name in enumerate("abc"):
        with VideoWriter(Path(f"{name}.mkv"), 8.0) as video:
            video.write(np.full((12, 32, 32, 3), 20 * level, np.uint8))
    return tmp_path


def score(name: str, *options: str) -> int:
    return call("score", f"{name}.mkv", "--method", name, "--out", "out", "--no-cache", *options)


def stored() -> dict[str, tuple[str, object]]:
    """Return the profile and one setting of each model's cut score."""
    scores = {record.method: record.scores["scuts"] for record in Store("out").records()}
    return {name: (score.profile, score.settings["rule"]) for name, score in scores.items()}


def findings() -> Report:
    """Return the findings of the report."""
    sources = gather([Store("out")])
    return make_report(sources.info, sources.records)


def test_folder_keeps_its_profile_until_another_is_passed(workdir: Path) -> None:
    assert score("a", "--profile", "small.toml") == 0
    assert score("b") == 0
    assert stored() == {"a": ("small", "installed"), "b": ("small", "installed")}
    assert findings().profile == "small"
    assert score("c", "--profile", "other.toml") == 0
    assert stored()["c"] == ("other", "0.6.2")
    assert call("report", "--out", "out") == 0
    table = Path("out/report/scores.tex").read_text()
    assert "small for a, b; other for c" in table
    assert r"\neq" in next(line for line in table.splitlines() if line.startswith("c"))


def test_scores_with_equal_settings_count_for_the_new_profile(workdir: Path) -> None:
    assert score("a", "--profile", "small.toml") == 0
    assert score("a", "--profile", "other.toml", "--metrics", "scuts") == 0
    assert findings().profile == "small + other"
    assert score("a", "--profile", "other.toml") == 0
    assert findings().profile == "other"


def test_metric_of_an_earlier_plugin_does_not_block_later_commands(
    workdir: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    Path("plugin.py").write_text(BRIGHTNESS)
    assert score("a", "--profile", "small.toml", "--plugin", "plugin.py") == 0
    assert score("b") == 0
    assert "metric brightness of this results folder is not scored. Pass its file" in capsys.readouterr().err
