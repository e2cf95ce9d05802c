"""Test combinations of `report` options on runs with real metrics."""

import json
import re
import shutil
from pathlib import Path
from unittest.mock import patch

import pandas as pd
import pytest

import bench
from bench.config.prompt import Prompt
from bench.errors import ConfigError
from bench.reporting.saved_options import read_saved_options
from bench.store.report_list import FILE_LIST
from metrics.vbench.dimensions import QUALITY
from tests.conftest import REPOSITORY
from tests.support.curve_runs import make_video
from tests.support.protocol_runs import import_long_results, write_unscored_run
from tests.support.table_1 import save_run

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


def read_files(folder):
    return {path.relative_to(folder): path.read_bytes() for path in Path(folder).rglob("[!.]*") if path.is_file()}


def write_tagged_run():
    videos = [make_video(name, prompt=Prompt("p", "a fox", ("subject:animal",)), num_frames=40) for name in "ab"]
    return save_run(Path("run"), videos)


@pytest.mark.usefixtures("workdir")
def test_tables_only_writes_the_same_bytes_and_deletes_nothing(run_command):
    write_tagged_run()
    run_command("report run --by subject --highlight a --out whole")
    run_command("report run --by subject --highlight a --out tables --tables-only")
    whole, tables = read_files("whole"), read_files("tables")
    assert tables.items() < whole.items()
    assert {name for name in whole if name.suffix == ".tex"} < tables.keys()
    assert {name.suffix for name in tables} == {".tex", ".md", ".csv"}

    output = run_command("report run --methods a=Ours,b --out whole --tables-only")
    assert read_files("whole").keys() == whole.keys()
    outdated = re.search("outdated: (.*)", output.err)[1]
    assert [name in outdated for name in ("index.html", "by-subject.tex", "table1.tex")] == [True, True, False]

    assert read_saved_options(Path("whole")).by == "subject"  # Otherwise `judge` would delete that table.

    run_command("report run --out whole")  # It still knows the earlier files as its own.
    assert read_files("whole").keys() == {name for name in whole if name.stem != "by-subject"}


@pytest.mark.usefixtures("workdir")
def test_the_prompts_and_times_of_the_filmstrip_are_saved(run_command):
    write_tagged_run()
    with patch("bench.reporting.write.choose_filmstrip_videos", return_value=[]):
        run_command("report run --filmstrip p --filmstrip 'a fox, running' --filmstrip-at 2.5,0,2.5 --tables-only")
        saved = read_saved_options(Path("run/report"))
        assert (saved.filmstrip, saved.filmstrip_at) == (("p", "a fox, running"), (0, 2.5))
        bench.report("run", filmstrip="a fox, running", tables_only=True)
    saved = read_saved_options(Path("run/report"))
    assert (saved.filmstrip, saved.filmstrip_at) == (("a fox, running",), (0, 2.5))


@pytest.mark.parametrize(("stored", "prompts"), [("", ()), ("a fox", ("a fox",))])
def test_a_stored_filmstrip_prompt_without_a_list_is_read(tmp_path, stored, prompts):
    (tmp_path / FILE_LIST).write_text(json.dumps({"files": {}, "title": "Mine", "filmstrip": stored}))
    saved = read_saved_options(tmp_path)
    assert (saved.title, saved.filmstrip) == ("Mine", prompts)


@pytest.mark.usefixtures("workdir")
@pytest.mark.parametrize(
    ("options", "advice"),
    [
        ({"prompts": "1"}, "Write them into a file"),
        ({"tables_only": True, "bundle": "a.zip"}, "Omit one"),
        ({"filmstrip": [*"abcde"]}, "at most 4"),
        ({"label": "a}b"}, "only ASCII letters"),
        ({"filmstrip_at": [0, -1]}, "--filmstrip-at -1"),
        ({"filmstrip_at": "0,nan"}, "--filmstrip-at nan"),
    ],
)
def test_an_option_that_cannot_work_is_refused_with_advice(options, advice):
    with pytest.raises(ConfigError, match=advice):
        bench.report(write_tagged_run().path, **options)


@pytest.mark.usefixtures("workdir")
@pytest.mark.parametrize("has_table_1", [True, False])
def test_the_main_table_has_an_imported_column_that_metrics_names(has_table_1):
    if has_table_1:
        videos = [make_video(name, source=f"/{name}/0-0.mp4" * (name == "b"), num_frames=40) for name in "ab"]
        store, model, metrics = save_run(Path("run"), videos), "b", "mawe,scuts,clip"
    else:
        store, model, metrics = write_unscored_run(Path("run"), profile="vbench-long"), "ours", "scuts"
    import_long_results(store, model, {"temporal_flickering": [0.875]})
    table = bench.report(store.path, metrics=f"{metrics},temporal_flickering=Flicker", tables_only=True)
    assert table.name == ("table1.tex" if has_table_1 else "paper-table.tex")
    for path in {table, *table.parent.glob("protocol.tex")}:
        assert re.search(r"(?s)Flicker.*& (0\.8[78]|87\.50)", path.read_text(encoding="utf-8")), path


@pytest.mark.usefixtures("workdir")
@pytest.mark.parametrize(
    ("metrics", "name", "titles"),
    [
        ("mawe,clip,imaging_quality", "paper-table.tex", ["MAWE", "CLIP", "Imaging", "& 65.95"]),
        ("mawe,scuts,clip,imaging_quality", "table1.tex", ["MAWE", "SCuts", "CLIP", "Imaging", "& 65.95"]),
        ("mawe,scuts,clip,quality", "protocol.tex", ["MAWE", "SCuts", "CLIP", "Quality"]),
    ],
)
def test_the_recommended_table_has_every_column_that_metrics_names(run_command, metrics, name, titles):
    videos = [make_video(name, source=f"/{name}/0-0.mp4" * (name == "b"), num_frames=40) for name in "ab"]
    import_long_results(save_run(Path("run"), videos), "b", {dimension: [0.659483] for dimension in QUALITY})
    table = Path(run_command(f"report run --metrics {metrics} --tables-only").out.split()[-1])
    assert table.name == name
    body = "".join(re.findall(r"(?s)toprule.*?bottomrule", table.read_text(encoding="utf-8")))
    assert [title for title in titles if title not in body] == []


@pytest.mark.usefixtures("workdir")
def test_pairs_replace_the_saved_baseline(run_command):
    write_tagged_run()
    assert run_command("report run --baseline a --tables-only").out.endswith("ablation.tex\n")
    run_command("report run --pair a b --label x --tables-only")
    saved = read_saved_options(Path("run/report"))
    assert (saved.baseline, saved.pairs, saved.label) == ("", (("a", "b"),), "x")
