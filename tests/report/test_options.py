"""Test combinations of `report` options on runs with real metrics."""

import json
import shutil
from pathlib import Path

import pandas as pd
import pytest

import bench
from tests.conftest import REPOSITORY

STORED = REPOSITORY / "tests" / "releases" / "3d66d7f"
QUICK = {"first_chunk.num_inference_steps": 2}

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("blank_figures")]


@pytest.fixture(scope="module")
def run(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("options") / "run"
    bench.run("still,pan", 1, frames=32, metrics="scuts,seams,stillness", out=folder, executor="serial", set=QUICK)
    return folder


@pytest.mark.parametrize(
    ("metric", "drift"), [("scuts", "start_end_15"), ("seams", ""), ("seams", "start_end_15"), ("stillness", "")]
)
def test_any_metric_can_be_the_only_column_and_sort_the_rows(run: Path, metric: str, drift: str) -> None:
    page = bench.report(run, metrics=f"{metric}=Mine", drift=drift, sort=metric)
    table = pd.read_csv(Path(page).with_name("scores.csv"))
    assert {name.partition("@")[0] for name in table["metric"]} == {metric}
    assert "Mine" in Path(page).read_text()
    assert len(pd.read_csv(Path(page).with_name("seams.csv")))


def test_vbenchs_scale_shows_imported_scores_that_only_some_videos_have(tmp_path: Path) -> None:
    run = shutil.copytree(STORED / "scores", tmp_path / "scores")
    video = bench.load(run)["video"][0]
    results = tmp_path / "results.json"
    results.write_text(json.dumps({"aesthetic_quality": [0.5, [{"video_path": video, "video_results": 0.5}]]}))
    page = bench.report(run, imports=[results], scale="vbench")
    numbers = pd.read_parquet(Path(page).with_name("scores.parquet"))
    assert numbers["value"][numbers["metric"] == "aesthetic_quality@vbench"].tolist() == [0.5]


def test_files_keep_their_headers_without_any_metric_column(run: Path, tmp_path: Path) -> None:
    whole = Path(bench.report(run, out=tmp_path / "whole")).with_name("scores.csv")
    one = shutil.copytree(run, tmp_path / "run")
    bench.run("still", 1, frames=32, metrics="collapse", out=one, executor="serial", set=QUICK)
    empty = Path(bench.report(one, metrics="collapse", drift="vde")).with_name("scores.csv")
    assert empty.read_text().splitlines() == whole.read_text().splitlines()[:1]
