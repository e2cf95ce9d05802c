"""A title that several models or metrics share is an error that lists their names."""

import json
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

import bench
from bench.analysis.loader import LoadedResults
from bench.analysis.records.selection import select_metrics
from bench.analysis.records.sources import gather
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile, packaged_profiles
from bench.config.protocol import get_protocol
from bench.errors import ConfigError
from bench.planning.prepare import prepare_run
from bench.planning.run_options import RunOptions
from bench.report_content.sections.build import build_full_report
from bench.report_content.sections.report_options import ReportOptions
from bench.reporting.write import find_highlighted_model
from bench.store.ffv1 import VideoWriter
from bench.store.store import Store
from metrics.api import MetricInfo
from metrics.motion.mawe import Mawe
from metrics.motion.stillness import Stillness
from tests.support.protocol_runs import draw_scores, write_protocol_run
from tests.support.stores import info
from tests.support.tiny_grid import WALK

pytestmark = pytest.mark.usefixtures("workdir")

AMBIGUOUS = "'Ours' is ambiguous. Use one of these names instead: first, second"


def write_titled_run(change=lambda video: video, **titles):
    scores = {method: draw_scores(seed, num_prompts=2) for seed, method in enumerate(titles)}
    return write_protocol_run("out", scores, change=lambda video: change(replace(video, title=titles[video.method])))


def select_by_option(text):
    (method,) = set(bench.load("out", methods=text)["method"])
    return method


def select_from_scores(text, methods=""):
    (method,) = set(bench.load("out", methods=methods).select_models(text)["method"])
    return method


def select_by_highlight(text, methods=""):
    return find_highlighted_model(
        build_full_report(LoadedResults(gather([Store("out")], methods)), ReportOptions()), text
    )


def select_in_compare(text):
    means = {method: draw_scores(seed, num_prompts=2)["look"].mean() for seed, method in enumerate(("first", "second"))}
    table = bench.compare("out:base", f"out:{text}").table.set_index("metric")
    (method,) = (method for method, mean in means.items() if mean == pytest.approx(table.loc["look", "new"]))
    return method


@pytest.mark.parametrize("select", [select_by_option, select_from_scores, select_by_highlight, select_in_compare])
def test_a_shared_stored_title_is_refused(select):
    write_titled_run(first="Ours", second="Ours", base="Base")
    with pytest.raises(ConfigError, match=AMBIGUOUS):
        select("Ours")
    assert [select(text) for text in ("first", "Ours (first)", "SECOND")] == ["first", "first", "second"]


@pytest.mark.parametrize("select", [select_from_scores, select_by_highlight])
def test_a_title_that_the_user_gives_twice_is_refused(select):
    write_titled_run(first="A", second="B")
    with pytest.raises(ConfigError, match=AMBIGUOUS):
        select("Ours", "first=Ours,second=Ours")
    assert select("My Model", "first=my_model,second") == "first"


def test_a_name_keeps_its_precedence_over_a_title():
    write_titled_run(first="second", second="Other", base="Base")
    assert select_in_compare("second") == "second"


def test_the_reference_of_a_run_needs_a_unique_title():
    Path("mine.py").write_text(WALK.replace('title="Walk"', 'title="SVD"'))
    options = RunOptions(methods="walk,svd", plugins=["mine.py"], reference="SVD", prompts="1")
    with pytest.raises(ConfigError, match="instead: svd, walk"):
        prepare_run(options)


def test_the_reference_of_stored_videos_needs_a_unique_title():
    frames = np.random.default_rng(0).integers(0, 256, (4, 16, 24, 3), np.uint8)
    options = {"metrics": "flickering", "out": "out", "executor": "serial", "cache": False}
    for divisor, folder in enumerate(("first", "second", "third"), 1):
        Path(folder).mkdir()
        with VideoWriter(Path(folder, "0.mkv"), 8.0) as video:
            video.write(frames // divisor)
    for folder in ("first", "second"):
        bench.score(folder, "a cat", title="Ours", **options)
    with pytest.raises(ConfigError, match=AMBIGUOUS):
        bench.score("third", "a cat", reference="Ours", **options)


def list_selected_metrics(text, **titles):
    own = [MetricInfo(name, title, "%", "lower", "1", is_plugin=True) for name, title in titles.items()]
    run = replace(info("run", ["ours"]), metrics=(*own, Stillness.info))
    return [metric.name for metric in select_metrics(run, None, text)[0].metrics]


def test_a_title_of_two_metrics_is_refused():
    with pytest.raises(ConfigError, match="instead: duplicates, stillness"):
        list_selected_metrics("Frozen frames=Mine", duplicates="Frozen frames")
    with pytest.raises(ConfigError, match="instead: first, second"):
        list_selected_metrics("Sharp", second="Sharp", first="Sharp")


@pytest.mark.parametrize(("title", "column"), [("MAWE (script)", "mawe_script"), ("MAWE (appendix)", "mawe")])
def test_a_formula_of_mawe_selects_the_protocol_column_of_that_title(title, column):
    run = replace(info("run", ["ours"]), metrics=(Mawe.info,))
    _, column_titles = select_metrics(run, get_protocol(load_profile("table1")), title)
    assert list(column_titles) == [column]


@pytest.mark.parametrize("profile", packaged_profiles())
def test_no_column_of_a_packaged_protocol_is_ambiguous(profile):
    catalog = find_plugins()
    settings = load_profile(profile)
    metrics = [catalog.metrics[name].info for name in catalog.choose_metrics(settings.run.metrics)]
    protocol = get_protocol(settings)
    for column in (*metrics, *(protocol.columns.values() if protocol else ())):
        run = replace(info("run", ["ours"]), metrics=tuple(metrics))
        selected, column_titles = select_metrics(run, protocol, f'"{column.title}"')
        assert column_titles or len(selected.metrics) == 1


def test_an_import_needs_a_unique_title():
    store = write_titled_run(first="Ours", second="Ours")
    Path("scores.json").write_text(json.dumps({"imaging_quality": [0.5, []]}))
    with pytest.raises(ConfigError, match=AMBIGUOUS):
        gather([store], imports=["Ours=scores.json"])


def test_an_import_goes_to_the_only_finished_model_of_a_title():
    def fail_first(video):
        return replace(video, status="failed", scores={}) if video.method == "first" else video

    store = write_titled_run(fail_first, first="Ours", second="Ours")
    Path("scores.json").write_text(json.dumps({"imaging_quality": [0.5, []]}))
    imported = gather([store], imports=["Ours=scores.json"]).imported
    assert imported.means == {"second": {"imaging_quality": 0.5}}
