"""Every command and function that takes the name of a model or a metric also takes its title, in any letter case."""

import csv
import shutil
from pathlib import Path

import numpy as np
import pytest

import bench
import metrics
from bench.config.catalog import find_plugins
from bench.config.typed_names import resolve_fetch_arguments, resolve_overrides
from bench.errors import ConfigError
from bench.planning.prepare import prepare_run
from bench.planning.run_options import RunOptions
from bench.store.ffv1 import VideoWriter
from bench.store.store import Store
from tests.support.tiny_grid import BRIGHTNESS, WALK

pytestmark = pytest.mark.usefixtures("blank_figures")

FRAMES = np.random.default_rng(0).integers(0, 256, (6, 16, 24, 3), np.uint8)

MODELS = {"first": "Ours, large", "second": "Base"}


@pytest.fixture(scope="module")
def scored_folder(tmp_path_factory):
    folder = tmp_path_factory.mktemp("titles")
    for divisor, (method, title) in enumerate(MODELS.items(), 1):
        with VideoWriter(folder / f"{method}.mkv", 8.0) as video:
            video.write(FRAMES // divisor)
        options = {"method": method, "title": title, "out": folder / "out", "executor": "serial", "cache": False}
        bench.score(folder / f"{method}.mkv", "a cat", metrics="Flicker-free,SCUTS", **options)
    return folder / "out"


@pytest.fixture
def out(scored_folder, workdir):
    shutil.copytree(scored_folder, "out")
    return "out"


def test_titles_give_the_plan_that_names_give(workdir):
    by_name = RunOptions(
        methods="svd,i2vgen_xl,streaming_t2v_concat",
        metrics=["clip", "stillness", "mawe", "time_to_failure"],
        overrides=["methods.svd.num_frames=9", "metrics.mawe.coeff=2"],
        reference="svd",
        prompts="1",
    )
    by_title = RunOptions(
        methods="SVD,i2vgen-xl,StreamingT2V, concatenation",
        metrics=["CLIP", "Frozen frames", "MAWE (appendix)", "Time to failure"],
        overrides=["methods.SVD.num_frames=9", "metrics.MAWE.coeff=2"],
        reference="Svd",
        prompts="1",
    )
    named, titled = prepare_run(by_name), prepare_run(by_title)
    assert titled.grid == named.grid
    assert str(titled.store) == str(named.store)


def test_a_shared_title_is_an_error_but_both_names_work(workdir, run_command):
    Path("mine.py").write_text(WALK.replace('title="Walk"', 'title="SVD"'))
    error = run_command("run --plugin mine.py --dry-run --methods SVD", code=2).err
    assert "svd, walk" in error
    assert list(find_plugins(["mine.py"]).choose_methods("svd,walk")) == ["svd", "walk"]


def test_a_group_wins_over_a_title(workdir):
    Path("mine.py").write_text(WALK.replace('title="Walk"', 'title="Floor"'))
    catalog = find_plugins(["mine.py"])
    assert catalog.choose_methods("Floor") == ["walk"]
    assert sorted(catalog.choose_methods("floor")) == ["naive", "pan", "still"]


def test_the_title_of_a_preset_asks_for_its_profile():
    with pytest.raises(ConfigError, match="Presets need a profile"):
        find_plugins().choose_methods("Wan 2.1 I2V 14B")


def test_a_new_section_is_not_taken_for_a_title():
    overrides = {"methods.opensoraplan.class": "svd", "run.metrics": ["CLIP"], "run.also": ["Rendered truth"]}
    resolved = resolve_overrides(overrides, find_plugins(), "mini")
    assert resolved == {"methods.opensoraplan.class": "svd", "run.metrics": ["clip"], "run.also": ["truth"]}


def test_fetch_resolves_models_presets_and_metrics():
    names, settings = resolve_fetch_arguments(["SVD", "FramePack-F1", "Fast MAWE"], ["metrics.CLIP.model=hub:a/b"], [])
    assert (names, settings) == (("svd", "framepack_f1", "mawe_fast"), {"metrics.clip.model": "hub:a/b"})


def test_records_keep_the_names(out):
    info = Store(out).info()
    assert info.named_metrics == tuple(info.settings["run"]["metrics"]) == ("flickering", "scuts")


def test_a_stored_metric_without_its_plugin_is_not_taken_for_a_title(out, run_command):
    Path("mine.py").write_text(BRIGHTNESS.replace('name="brightness"', 'name="repeats"'))
    run_command("score --out out --metrics repeats --plugin mine.py --executor serial")
    assert "unknown metric 'repeats'" in run_command("score --out out --metrics repeats", code=2).err


def test_load_takes_titles(out):
    assert set(bench.load(out, methods="ours, LARGE")["method"]) == {"first"}
    assert set(bench.load(out, methods="OURS, large=Big,base")["title"]) == {"Big", "Base"}


def test_compare_takes_the_titles_of_models(out):
    by_title = bench.compare("out:BASE", "out:ours, large")
    assert by_title.table.equals(bench.compare("out:second", "out:first").table)
    frames = bench.compare("out:base", "out:Base", reference=True, margin="PSNR=30")
    assert list(frames.table["metric"]) == ["psnr"]


def test_the_power_analysis_takes_titles(out, run_command):
    by_title = run_command("compare out:first --margin flicker-free=0.1").out
    assert by_title == run_command("compare out:first --margin flickering=0.1").out


@pytest.mark.parametrize(
    ("kind", "title", "name"), [("methods", "Rendered truth", "truth"), ("metrics", "FROZEN frames", "stillness")]
)
def test_list_takes_titles(kind, title, name, run_command):
    assert run_command(f"list {kind} '{title}'").out == run_command(f"list {kind} {name}").out


def test_check_takes_the_title_of_the_plugin(workdir, run_command):
    Path("mine.py").write_text(BRIGHTNESS)
    assert "unknown setting" in run_command("check mine.py --set metrics.Brightness.nothing=1", code=3).text


@pytest.mark.parametrize("method", ["walk", "Walk", "Lift 2.0"])
def test_check_ignores_the_other_plugins_of_a_profile(method, workdir, run_command):
    Path("mine.py").write_text(WALK)
    Path("lab.toml").write_text('extends = "mini"\n[methods.lift_fast]\nclass = "lift"\ntitle = "Lift 2.0"\n')
    is_checked = method != "Lift 2.0"
    command = f"check mine.py --profile lab.toml --set 'methods.{method}.nothing=1'"
    assert ("unknown setting" in run_command(command, code=3 if is_checked else 0).text) == is_checked


def test_the_scores_of_a_video_take_titles():
    scores = metrics.score_frames(FRAMES, 8, metrics="flickering")
    assert scores.over_time("FLICKER-FREE").equals(scores.over_time("flickering"))


def test_metrics_score_takes_titles():
    assert list(metrics.score_frames(FRAMES, 8, metrics="Flicker-free,SCUTS")) == ["flickering", "scuts"]


def test_a_setting_may_have_a_title_with_spaces_and_dots():
    resolved = resolve_overrides(["methods.Wan 2.1 I2V 14B.call.guidance_scale=3"], find_plugins(), "table1")
    assert resolved == {"methods.wan21_i2v_14b.call.guidance_scale": 3}
    with pytest.raises(ConfigError, match="invalid setting name"):
        resolve_overrides(["metrics.No such metric.size=3"], find_plugins())


def test_the_loaded_scores_take_titles(out):
    scores = bench.load(out)
    assert set(scores.select_models("BASE")["method"]) == {"second"}
    assert scores.series("Flicker-free").equals(scores.series("flickering"))


def test_the_gate_takes_the_titles_of_metrics(out):
    by_title = bench.compare("out:second", "out:first", "SCuts", margin={"Flicker-free": 0.1})
    assert by_title.table.equals(bench.compare("out:second", "out:first", "scuts", margin={"flickering": 0.1}).table)


def test_a_margin_takes_a_title_with_a_comma(out):
    Path("mine.py").write_text(BRIGHTNESS.replace('"Brightness"', '"Brightness, mean"'))
    bench.score(out=out, metrics="brightness", plugins=["mine.py"], executor="serial")
    by_name = bench.compare("out:second", "out:first", margin="brightness=5%,flickering=0.1").table
    for margin in ("brightness,MEAN=5%, Flicker-free=0.1", {"Brightness, mean": "5%", "flickering": 0.1}):
        assert bench.compare("out:second", "out:first", margin=margin).table.equals(by_name)
    with pytest.raises(ConfigError, match="'brightness, flickering': no metric has this title"):
        bench.compare("out:second", "out:first", margin="brightness,flickering=0.1")


@pytest.mark.slow
def test_report_takes_titles(out):
    bench.report(out, methods="OURS, large,base", metrics="FLICKER-FREE", sort="flicker-Free", highlight="BASE")
    with Path("out/report/table1.csv").open() as file:
        rows = list(csv.DictReader(file))
    assert [row["method"] for row in rows] == ["second", "first"]
    assert "scuts_mean" not in rows[0]


def test_doctor_takes_titles(run_command):
    assert run_command("doctor SVD --set methods.SVD.num_frames=9").out.startswith("svd: can run here")
