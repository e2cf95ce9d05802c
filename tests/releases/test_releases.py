"""Results stored by an earlier release open in this one, with the same numbers.

Each folder next to this file is named after a release and contains the output of `sample.py` for that release.
"""

import json
import re
import shutil
from pathlib import Path

import cv2
import pandas as pd
import pytest

from bench import load
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.planning.grid import plan
from bench.planning.reuse.earlier_keys.earlier_videos import earlier_cell
from bench.store.store import open_store
from tests.conftest import shared_data
from tests.releases.sample import COMMANDS, PLUGINS, tables_of
from tests.support.command_lines import bench
from tests.support.releases import SAMPLES_FOLDER, define_start
from tests.support.tiers import slow_except

RELEASES = sorted(path.parent for path in SAMPLES_FOLDER.glob("*/mine.toml"))
NEWEST, *_, OLDEST = (
    SAMPLES_FOLDER / commit
    for commit in re.findall(r"\| `(\w+)` \|", (SAMPLES_FOLDER / "README.md").read_text("utf-8"))
)
WITH_BUNDLE = [path for path in RELEASES if (path / "bundle.zip").is_file()]

WITH_FIGURES = (OLDEST, SAMPLES_FOLDER / "56d0f12", NEWEST)
"""The first release of each format, and the latest. Figures take half of a report's time."""

pytestmark = pytest.mark.usefixtures("blank_figures", "shared_imports")


@pytest.fixture(params=slow_except(RELEASES, OLDEST, NEWEST), ids=lambda path: path.name)
def sample(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return a working copy of a release's sample, with its plugins at the paths listed in run.json."""
    if request.param not in WITH_FIGURES:
        request.getfixturevalue("without_figures")
    folder = tmp_path / request.param.name
    shutil.copytree(request.param, folder)
    for file in folder.glob("*/run.json"):
        info = json.loads(file.read_text())
        info["plugins"] = [str(folder / Path(plugin).name) for plugin in info["plugins"]]
        file.write_text(json.dumps(info))
    monkeypatch.chdir(folder)
    define_start(monkeypatch)
    return folder


def test_run_opens_with_its_original_numbers(sample: Path) -> None:
    bench("verify", "run")
    bench("report", "run", *PLUGINS)
    now = pd.read_csv(sample / "run/report/table1.csv").set_index("method")
    then = pd.read_csv(sample / "table1.csv").set_index("method")
    assert set(then.columns) <= set(now.columns)
    means = [column for column in then if column.endswith("_mean")]
    pd.testing.assert_frame_equal(now.loc[then.index, means], then[means])
    scores = load("run").pivot_table("value", "method", "metric")
    assert {f"{metric}_mean" for metric in scores} <= set(means)
    digits = pd.read_csv(sample / "table1.csv", dtype=str).set_index("method")  # pandas 2 misreads the last digit
    for metric in scores:
        assert scores[metric].to_dict() == digits[f"{metric}_mean"].map(float).to_dict()
    over_time = pd.read_csv(sample / "run/report/curves.csv")
    assert set(over_time["metric"]) == set(scores)
    tables = tables_of(sample / "run/report")
    for name, *columns in map(str.split, (sample / "tables.txt").read_text().splitlines()):
        if name not in ("table1.md", "table1.tex"):  # Up to 0.24.0, a report without Table 1 had them too.
            assert [column for column in columns if column not in tables[name]] == [], name
    if SAMPLES_FOLDER / sample.name in WITH_FIGURES:
        pictures = {"curve-scuts.pdf", "contact-drift.png", "contact-still.png", "together.png"}
        assert pictures <= {path.name for path in (sample / "run/report/figures").iterdir()}


def test_repeating_the_command_generates_no_video(sample: Path) -> None:
    assert "0 videos to generate" in bench(*COMMANDS["run"], "--dry-run").output
    assert "1 video to generate" in bench(*COMMANDS["run"], "--dry-run", "--set", "methods.drift.speed=5").output
    assert "2 videos to generate" in bench(*COMMANDS["run"], "--dry-run", "--redo", "all").output


def test_scores_open_with_their_original_numbers(sample: Path) -> None:
    before = sorted(path.name for path in (sample / "scores").iterdir())
    then = json.loads((sample / "scores.json").read_text())
    means = pd.DataFrame({row["method"]: row["mean"] for row in then.get("rows", then.get("groups"))}).T.astype(float)
    if int(then.get("release", "0.1").split(".")[1]) < 25:  # Up to 0.24.0, `mawe` had the script's formula.
        means = means.rename(columns={"mawe": "mawe_script"})
    now = load("scores").pivot_table("value", "title", "metric")
    pd.testing.assert_frame_equal(now[means.columns], means, check_names=False)
    assert len(load("scores").series("mawe")) > 0
    bench("report", "scores", "--out", "page")
    table = pd.read_csv(sample / "page/table1.csv").set_index("title")
    shown = table.loc[means.index, [f"{name}_mean" for name in means]].set_axis(means.columns, axis=1)
    pd.testing.assert_frame_equal(shown, means, check_names=False)
    assert sorted(path.name for path in (sample / "scores").iterdir()) == before


@pytest.mark.slow
@pytest.mark.parametrize(
    "sample", [SAMPLES_FOLDER / "d6e5b39", SAMPLES_FOLDER / "56d0f12"], indirect=True, ids=lambda path: path.name
)
def test_a_report_is_kept_beside_old_scores(sample: Path) -> None:
    """One release per format: without and with run.json."""
    assert "Open scores/report/index.html" in bench("report", "--out", "scores").output
    assert (sample / "scores/report/index.html").is_file()
    assert not load("scores").empty


def test_a_metric_is_added_to_a_run_without_its_plugins(sample: Path) -> None:
    before = open_store("run").records()
    bench("score", "--metrics", "flickering", "--out", "run", "--executor", "serial")
    for old, new in zip(before, open_store("run").records(), strict=True):
        assert new.scores["flickering"].value is not None
        assert {name: new.scores[name] for name in old.scores} == old.scores
    assert "0 videos to generate" in bench(*COMMANDS["run"], "--dry-run").output


@pytest.mark.parametrize("sample", [SAMPLES_FOLDER / "d6e5b39"], indirect=True, ids=lambda path: path.name)
def test_a_metric_is_added_to_scores_without_stored_settings(sample: Path) -> None:
    before = set(load("scores")["metric"])
    bench("score", "--metrics", "flickering", "--out", "scores")
    assert set(load("scores").dropna(subset="value")["metric"]) == {*before, "flickering"}


def recorded_opencv_versions(folder: Path) -> set[str]:
    records = "".join(path.read_text() for path in folder.rglob("*.json"))
    return set(re.findall(r'"opencv": "([^"]+)"', records))


def test_scores_are_reused_or_recomputed_with_a_reason(sample: Path) -> None:
    said = bench(*COMMANDS["scores"], "--dry-run").output
    if not (sample / "scores/run.json").is_file():
        assert "2 videos to score" in said  # These scores have no settings, so no command can match them.
    elif recorded_opencv_versions(sample / "scores") - {cv2.__version__}:
        assert "the settings of mawe changed" in said  # its optical flow depends on OpenCV's version
    else:
        assert "0 videos to score, 0 to score again" in said
    bench(*COMMANDS["scores"])
    assert "0 videos to score, 0 to score again" in bench(*COMMANDS["scores"], "--dry-run").output
    bench("verify", "scores")


@pytest.mark.slow
@pytest.mark.parametrize("sample", [path for path in RELEASES if path.name == "d6e5b39"], indirect=True)
def test_workers_do_not_bring_back_the_replaced_scores(sample: Path) -> None:
    worker = open_store("scores", records=False)  # Workers start before the command writes run.json.
    bench(*COMMANDS["scores"])
    rescored = open_store("scores").records()
    worker.save(rescored[0])
    assert open_store("scores").info().cells == tuple(f"{record.method}/{record.key}" for record in rescored)


@pytest.mark.parametrize("sample", slow_except(WITH_BUNDLE, NEWEST), indirect=True)
def test_a_bundle_and_judgements_open(sample: Path) -> None:
    bench("report", "bundle.zip", "--out", "page")
    assert set(pd.read_csv(sample / "page/table1.csv")["title"]) == {"Drift", "Still"}
    assert "1 judgement" in bench("judge", "judgements.json", "--out", "run").output


@pytest.mark.slow
@pytest.mark.parametrize("release", RELEASES, ids=lambda path: path.name)
def test_larger_results_open_with_every_stored_score(release: Path, tmp_path: Path) -> None:
    """The data folder has more of each release's results, such as long videos and those of `Monitor`."""
    shutil.copytree(shared_data("releases", release.name[:7]), tmp_path, dirs_exist_ok=True)
    folders = [file.parent for file in tmp_path.rglob("run.json")]
    assert folders
    for folder in folders:
        loaded = load(folder).set_index(["record", "metric"])["value"]
        for file in folder.glob("cells/*/*.json"):
            for metric, score in json.loads(file.read_text())["scores"].items():
                has_script_formula = metric == "mawe" and score["settings"].get("mode", "official") == "official"
                name = "mawe_script" if has_script_formula and score["version"] in ("1", "2") else metric
                if score["value"] is not None:
                    assert loaded[str(file), name] == score["value"], (file, metric)


def find_earlier_keys(profile, methods, overrides=()):
    catalog = find_plugins()
    spec = plan(catalog, load_profile(profile, overrides), methods=",".join(methods), prompts="1")
    found = {cell.method: earlier_cell(spec, catalog, cell) for cell in spec.cells}
    return {method: cell and cell.key for method, cell in found.items()}


@pytest.mark.parametrize("keys", sorted(SAMPLES_FOLDER.glob("*/keys.json")), ids=lambda path: path.parent.name)
def test_every_method_of_a_release_keeps_its_cache_key(keys: Path) -> None:
    known = json.loads(keys.read_text())
    assert known.keys() == {"mini", "paper"}
    earlier_mode = ["methods.freenoise.shared_start=none"]  # test_own_first_frames.py checks that a folder keeps it.
    assert find_earlier_keys("mini", known["mini"], earlier_mode) == known["mini"]

    # Before 0.8.0, these pretrained networks ran with the wrong normalization. Their videos are reused only on request.
    corrected = ["freenoise_animatediff", "sparsectrl"]
    assert find_earlier_keys("paper", known["paper"]) == known["paper"] | dict.fromkeys(corrected, None)
    earlier_norm = [f"methods.{method}.per_frame_norm=false" for method in corrected]
    assert find_earlier_keys("paper", known["paper"], earlier_norm) == known["paper"]
