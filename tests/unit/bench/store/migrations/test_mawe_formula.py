"""Scores and settings with the former setting `mode` get today's names of MAWE."""

import json
from dataclasses import replace

import pytest

from bench import compare, load
from bench.config.profile import load_profile
from bench.reporting.saved_options import read_saved_options
from bench.store.migrations.mawe_formula import rename_mawe_in_run, rename_mawe_scores
from bench.store.records import StoredScore
from bench.store.report_list import FILE_LIST
from bench.store.run_info import UnusedSection
from bench.store.store import Store
from metrics.motion.mawe import Mawe
from metrics.motion.mawe_fast import MaweFast
from tests.support.stores import PROMPTS, info, record

OLD_MAWE = replace(Mawe.info, version="2", unit="grey levels² per pixel of motion", definition="", same_series=("1",))
SERIES = {"warp_error": [19.0] * 23, "motion": [1.0] * 23, "motion_squared": [1.0] * 23}
PARTS = {"official": 2.0, "paper": 19.0}
CURRENT = StoredScore(19.0, PARTS, SERIES, Mawe.info.version, settings={"size": 64})


def make_old_score(mode="official", parts=PARTS):
    return StoredScore(parts.get(mode, 2.0), {**parts, "mode": mode}, SERIES, "2", settings={"size": 64, "mode": mode})


def upgrade(**scores):
    upgraded = rename_mawe_scores(record("ours", PROMPTS[0], 0.0, scores=scores))
    assert rename_mawe_scores(upgraded) == upgraded
    return upgraded.scores


def save(path, score, metric=OLD_MAWE):
    store = Store(path)
    store.open(replace(info(path.name, [path.name]), metrics=(metric,)))
    for prompt in PROMPTS:
        store.save(record(path.name, prompt, 0.0, scores={"mawe": score}))
    return str(path)


@pytest.mark.parametrize("mode", ["official", "paper"])
def test_an_old_score_equals_a_new_one(mode):
    assert upgrade(mawe=make_old_score(mode)) == {"mawe": CURRENT}


def test_the_papers_formula_is_defined_if_only_one_pair_has_no_motion():
    old = replace(make_old_score(parts={"official": None, "paper": 19.0}), reason="1 of 23 frame pairs have no motion")
    score = upgrade(mawe=old)["mawe"]
    assert (score.value, score.reason) == (19.0, "")


def test_a_failed_score_keeps_its_name():
    failed = StoredScore(None, version="2", status="failed", settings={"mode": "official"})
    assert upgrade(mawe=failed) == {"mawe": replace(failed, version=Mawe.info.version, settings={})}


def test_a_score_without_details_keeps_only_the_scripts_value(tmp_path):
    scores = load(save(tmp_path / "old", make_old_score(parts={})))
    assert scores.groupby("metric")["value"].mean().dropna().to_dict() == {"mawe_script": 2.0}


@pytest.mark.parametrize(("mode", "value"), [("official", 3.0), ("paper", 1.5)])
def test_the_estimate_always_has_the_scripts_formula(mode, value):
    series = {"pair": [1, 3], "weight": [3, 1], "warp_error": [4.0, 12.0], "motion": [2.0, 2.0]}
    old = StoredScore(value, {"mode": mode}, series, "1", settings={"mode": mode, "coeff": 1.0})
    assert upgrade(mawe_fast=old) == {"mawe_fast": StoredScore(3.0, {}, series, "1", settings={"coeff": 1.0})}


def test_old_and_new_folders_merge_and_compare(tmp_path):
    old, new = save(tmp_path / "old", make_old_score()), save(tmp_path / "new", CURRENT, Mawe.info)
    scores = load(old, new)
    assert scores["settings_hash"].nunique() == 1
    for metric, value in (("mawe", 19.0), ("mawe_script", 2.0)):
        assert scores.query("metric == @metric")["value"].tolist() == [value] * 6
        assert {*scores.over_time(metric)["value"]} == {value}
    assert {row.metric: row.verdict for row in compare(old, new).rows} == {"mawe": "equal", "mawe_script": "equal"}


@pytest.mark.parametrize("is_merged", [False, True])
def test_a_run_gets_todays_descriptions_settings_and_protocol(is_merged):
    table = load_profile("table1").table
    old_columns = {
        **table["columns"],
        "mawe": {"title": "MAWE (appendix)", "metric": "mawe", "part": "paper", "decimals": 1},
        "mawe_script": {"title": "MAWE (script)", "metric": "mawe", "part": "official"},
    }

    def describe(metrics, table, **mode):
        settings = {"metrics": {"mawe": {"size": 64, **mode}, "own": {"mode": "fast"}}, "table": table}
        return replace(
            info("run", ["ours"]),
            metrics=metrics,
            settings={"a": settings, "b": settings} if is_merged else settings,
            merged_runs=("a", "b") if is_merged else (),
            unused_sections={"mawe_fast": UnusedSection(mode, mode)},
        )

    old_metrics = (OLD_MAWE, replace(MaweFast.info, definition=""))
    old = describe(old_metrics, {**table, "columns": old_columns}, mode="official")
    current = describe((Mawe.info, MaweFast.info), table)
    assert rename_mawe_in_run(old) == rename_mawe_in_run(current) == current


@pytest.mark.parametrize(("is_plugin", "name"), [(False, "mawe"), (True, "mawe_appendix")])
def test_a_run_that_selected_the_former_name_selects_mawe(is_plugin, name):
    def describe(metric):
        table = {"columns": {"error": {"title": "Error", "metric": metric}}}
        plugins = (replace(Mawe.info, name="mawe_appendix", is_plugin=True),) if is_plugin else ()
        settings = {"run": {"metrics": ["scuts", metric]}, "table": table}
        return replace(info("run", ["ours"]), metrics=(Mawe.info, *plugins), settings=settings)

    assert rename_mawe_in_run(describe("mawe_appendix")) == describe(name)


@pytest.mark.parametrize(
    ("saved", "current"),
    [
        ("mawe_appendix", "mawe"),
        ("scuts, mawe_appendix=Error,clip", "scuts,mawe=Error,clip"),
        ("my_mawe_appendix,mawe=mawe_appendix", "my_mawe_appendix,mawe=mawe_appendix"),
    ],
)
def test_the_saved_options_of_a_report_get_todays_name(tmp_path, saved, current):
    (tmp_path / FILE_LIST).write_text(json.dumps({"metrics": saved, "sort": "mawe_appendix", "title": "mawe_appendix"}))
    options = read_saved_options(tmp_path)
    assert (options.metrics, options.sort, options.title) == (current, "mawe", "mawe_appendix")
