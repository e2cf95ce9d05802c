"""The marks of a protocol's table, the tests of its totals, and the sentence that leads a report."""

import csv
import json
from dataclasses import replace
from statistics import fmean

import numpy as np
import pandas as pd
import pytest

from bench.analysis.records.sources import gather
from bench.analysis.stats.significance import paired_tests
from bench.config.profile import load_profile
from bench.inputs.result_files.saved_imports import save_results
from bench.report_content.sections.protocol_results.answer import write_protocol_answer
from bench.report_content.sections.report import MainTable
from bench.reporting.interchange.data_files import tabulate_comparisons, tabulate_mean_scores
from bench.reporting.tables.protocol_table import build_protocol_table
from bench.store.records import StoredScore
from metrics.aggregation.helios import THRESHOLDS
from metrics.vbench.flickering import Flickering
from tests.conftest import shared_data
from tests.support.protocol_runs import TABLE, build_report, draw_scores, import_long_results, write_protocol_run
from tests.support.tables import read_column_marks

PAIR = {"base": draw_scores(0), "ours": draw_scores(1, shift=0.02)}
WITH_IMPORT = {
    "columns": {**TABLE["columns"], "background_consistency": {"title": "Background", "metric": "other"}},
    "totals": {"total": {"of": {"looks": 1, "background_consistency": 1}}},
}


def read_marks(report, column):
    return read_column_marks(report.protocol.ranking.columns[column])


def read_test(report, total="total"):
    (test,) = tabulate_comparisons(report).query("metric == @total").itertuples()
    return test


def read_totals(report):
    return [row.values["total"] for row in report.protocol.rows]


def test_a_total_is_tested_like_a_metric_of_each_video_and_changes_no_other_row(tmp_path):
    report = build_report(write_protocol_run(tmp_path / "a", PAIR))
    base, ours = (75 * scores["look"] + 25 * scores["move"] for scores in PAIR.values())
    (expected,) = paired_tests(base[None], ours[None], range(12))
    test = read_test(report)
    assert (test.difference, test.low, test.high) == pytest.approx((expected.difference, expected.low, expected.high))
    assert (test.p_adjusted, test.family_size) == (expected.p, 1)

    plain = build_report(write_protocol_run(tmp_path / "b", PAIR, table={}))
    pd.testing.assert_frame_equal(tabulate_comparisons(report)[:-1], tabulate_comparisons(plain))
    scores = tabulate_mean_scores(report)
    pd.testing.assert_frame_equal(scores[:-2], tabulate_mean_scores(plain))
    last = scores.iloc[-1]
    assert (last["metric"], last["method"], last["n"]) == ("total", "ours", 12)
    assert (last["mean"], last["median"]) == pytest.approx((ours.mean(), np.median(ours)))
    assert last["low"] < last["mean"] < last["high"]


def test_the_tests_end_with_the_titles_of_their_models(tmp_path):
    titles = {"base": "基线模型", "ours": "Ours, large"}
    store = write_protocol_run(tmp_path / "a", PAIR, change=lambda video: replace(video, title=titles[video.method]))
    tests = tabulate_comparisons(build_report(store))
    assert list(tests.columns[-2:]) == ["first_title", "second_title"]
    assert set(tests["metric"]) == {"look", "move", "total"}
    for side in ("first", "second"):
        assert list(tests[f"{side}_title"]) == [titles[method] for method in tests[side]]


def test_a_total_is_corrected_for_the_pairs_of_models(tmp_path):
    report = build_report(write_protocol_run(tmp_path / "a", {**PAIR, "third": draw_scores(2, shift=-0.02)}))
    tests = tabulate_comparisons(report).query("metric == 'total'")
    assert tests["p_adjusted"].tolist() == pytest.approx([3 * 2 / 2**12] * 3)


def test_columns_with_their_own_prompts_share_one_test(tmp_path):
    def tags(number):
        return ["dimension:looks" if number < 8 else "dimension:moves"]

    report = build_report(write_protocol_run(tmp_path / "a", PAIR, {**TABLE, "own_prompts": True}, tags=tags))
    base, ours = (75 * scores["look"][:8].mean() + 25 * scores["move"][8:].mean() for scores in PAIR.values())
    assert read_totals(report) == pytest.approx([base, ours])
    assert (read_test(report).difference, read_test(report).prompts) == (pytest.approx(base - ours), 12)
    assert tabulate_mean_scores(report).iloc[-1]["median"] is None


def test_the_test_agrees_with_the_table_if_prompts_have_unequal_numbers_of_seeds(tmp_path):
    scores = {model: {name: np.full((8, 3), np.nan) for name in ("look", "move")} for model in PAIR}
    for name in ("look", "move"):
        scores["base"][name][:, 0] = scores["base"][name][0] = 0.5
        scores["ours"][name][:, 0] = 0.51
        scores["ours"][name][0] = 0.7
    report = build_report(write_protocol_run(tmp_path / "a", scores))
    assert read_totals(report) == pytest.approx([50, 56.7])
    assert (read_test(report).difference, read_test(report).prompts) == (pytest.approx(-6.7), 8)


def test_a_model_does_not_win_by_lacking_the_hard_prompts(tmp_path):
    base = draw_scores(0)
    is_easy = base["look"] > np.median(base["look"])
    ours = {name: np.where(is_easy, values - 0.001 * np.arange(1, 13), np.nan) for name, values in base.items()}
    report = build_report(write_protocol_run(tmp_path / "a", {"base": base, "ours": ours}))
    assert read_totals(report)[1] > read_totals(report)[0]
    assert read_marks(report, "total") == {}
    assert not report.protocol.ranking.rows["ours"].ranked


@pytest.mark.parametrize(
    ("scores", "start"),
    [
        (PAIR, "Ours leads in Total, with +2."),
        ({"base": draw_scores(0), "ours": draw_scores(3)}, "No clear winner in Total: "),
        ({model: draw_scores(n, 0.1 * n, num_prompts=4) for n, model in enumerate(PAIR)}, "No clear winner in Total"),
        ({"base": draw_scores(0)}, "No overall winner: there is nothing to compare Base with."),
        ({model: {"look": scores["look"]} for model, scores in PAIR.items()}, "No overall winner: "),
    ],
    ids=["significant", "equal", "too few prompts", "one model", "missing column"],
)
def test_the_answer_names_a_winner_only_if_the_test_does(tmp_path, scores, start):
    assert write_protocol_answer(build_report(write_protocol_run(tmp_path / "a", scores))).startswith(start)


def test_the_answer_reads_the_ranking_of_the_table(tmp_path):
    report = build_report(write_protocol_run(tmp_path / "a", PAIR))
    columns = report.protocol.ranking.columns
    columns["total"] = replace(columns["total"], beats={})
    assert write_protocol_answer(report).startswith("No clear winner in Total: Ours has +2.")


def test_a_winner_must_also_beat_the_third_model(tmp_path):
    erratic = {name: values + np.resize([0.2, -0.21], 12) for name, values in draw_scores(2).items()}
    answer = write_protocol_answer(build_report(write_protocol_run(tmp_path / "a", {**PAIR, "third": erratic})))
    assert answer.startswith("No clear winner in Total: Ours has +2.")
    assert answer.endswith("It is not significantly better than Third.")


@pytest.mark.parametrize(
    ("num_frozen", "words"), [(3, "But Ours has 3/12 static or looping videos."), (0, "0.00049).")]
)
def test_a_leader_with_frozen_videos_is_named(tmp_path, num_frozen, words):
    def freeze(video):
        is_frozen = video.method == "ours" and int(video.prompt.id[1:]) < num_frozen
        stillness = StoredScore(100.0 * is_frozen, {"flag": "frozen" if is_frozen else ""}, version="1")
        return replace(video, scores={**video.scores, "stillness": stillness})

    assert write_protocol_answer(build_report(write_protocol_run(tmp_path / "a", PAIR, change=freeze))).endswith(words)


def test_unranked_models_and_other_settings_do_not_compete(tmp_path):
    def change(video):
        if video.method == "blank":
            return replace(video, broken="blank")
        if video.method == "tuned":
            return replace(video, scores={**video.scores, "move": replace(video.scores["move"], settings={"size": 2})})
        return video

    scores = {**PAIR, "blank": draw_scores(2, 0.2), "tuned": draw_scores(3, 0.1)}
    report = build_report(write_protocol_run(tmp_path / "a", scores, change=change), metrics="total,looks")
    assert read_marks(report, "total") == {"ours": "best"}
    assert read_marks(report, "looks") == {"tuned": "best", "ours": "second"}
    assert "not counting Blank and Tuned." in write_protocol_answer(report)


def test_values_that_print_alike_share_their_mark(tmp_path):
    scores = {
        model: {"look": np.full(8, x), "move": np.full(8, x)}
        for model, x in zip("abc", (0.5004, 0.5001, 0.4), strict=True)
    }
    report = build_report(write_protocol_run(tmp_path / "a", scores))
    assert read_marks(report, "looks") == {"a": "best", "b": "second"}
    assert read_marks(report, "moves") == {"a": "best", "b": "best"}


def test_a_sum_of_errors_is_better_if_lower(tmp_path):
    store = write_protocol_run(tmp_path / "a", PAIR)
    store.open(replace(store.info(), metrics=tuple(replace(metric, better="lower") for metric in store.info().metrics)))
    assert write_protocol_answer(build_report(store)).startswith("Base leads in Total, with -2.")


@pytest.mark.parametrize(
    ("num_videos", "stated", "note"),
    [
        (12, None, ""),
        (0, 0.9, "Total of Ours cannot be tested: there are no values per video for Background."),
        (
            12,
            0.9,
            "Total of Ours cannot be tested: the table's value is not the mean of the scored videos for Background.",
        ),
    ],
)
def test_an_import_is_tested_only_if_its_videos_give_its_mean(tmp_path, num_videos, stated, note):
    store = write_protocol_run(tmp_path / "a", PAIR, WITH_IMPORT)
    import_long_results(store, "base", {"background_consistency": PAIR["base"]["move"]})
    means = {"background_consistency": stated} if stated else None
    import_long_results(store, "ours", {"background_consistency": PAIR["ours"]["move"][:num_videos]}, means)
    report = build_report(store)
    assert " ".join(report.protocol.ranking.notes) == note
    assert read_marks(report, "total") == {"ours": "best"}
    assert write_protocol_answer(report).startswith("No overall winner" if note else "Ours leads")
    if not note:
        base, ours = read_totals(report)
        assert read_test(report).difference == pytest.approx(base - ours)


def test_imported_values_in_records_give_the_same_total_as_their_files(tmp_path):
    store = write_protocol_run(tmp_path / "a", PAIR, WITH_IMPORT)
    for model, scores in PAIR.items():
        import_long_results(store, model, {"background_consistency": scores["move"]})
    merged = gather([store])
    bundled = write_protocol_run(tmp_path / "b", PAIR, WITH_IMPORT)  # A bundle stores imports in its records.
    bundled.open(merged.info)
    for video in merged.records:
        bundled.save(video)
    assert write_protocol_answer(build_report(bundled)) == write_protocol_answer(build_report(store))


def test_ratings_are_marked_but_not_tested(tmp_path):
    columns = {name: {**column, "rated": "aesthetic"} for name, column in TABLE["columns"].items() if name != "total"}
    table = {**TABLE, "columns": {"total": {"title": "Total"}, **columns}, "full": 10}
    report = build_report(
        write_protocol_run(tmp_path / "a", {**PAIR, "ours": draw_scores(1, THRESHOLDS["aesthetic"][0])}, table)
    )
    (note,) = report.protocol.ranking.notes
    assert note.startswith("Total cannot be tested: ratings")
    assert "total" not in set(tabulate_comparisons(report)["metric"])
    assert read_marks(report, "total")["ours"] == "best"


def test_a_metric_with_the_name_of_a_total_keeps_its_rows(tmp_path):
    scores = {model: {**by_metric, "total": np.arange(12.0)} for model, by_metric in PAIR.items()}
    report = build_report(write_protocol_run(tmp_path / "a", scores))
    assert read_test(report).difference == 0
    assert tabulate_mean_scores(report).query("metric == 'total'")["mean"].tolist() == [5.5, 5.5]
    assert write_protocol_answer(report).startswith("Ours leads in Total")


@pytest.mark.parametrize(
    ("options", "leads"), [({}, True), ({"metrics": "total"}, True), ({"metrics": "other"}, False)]
)
def test_the_protocol_leads_unless_only_other_metrics_are_chosen(tmp_path, options, leads):
    scores = {model: {**by_metric, "other": np.arange(12.0)} for model, by_metric in PAIR.items()}
    report = build_report(write_protocol_run(tmp_path / "a", scores), **options)
    assert (report.main_table is MainTable.PROTOCOL) == leads


def test_table_1_keeps_its_own_ranking(tmp_path):
    scores = {model: dict.fromkeys(("mawe", "scuts", "clip"), by_metric["look"]) for model, by_metric in PAIR.items()}
    report = build_report(write_protocol_run(tmp_path / "a", scores, load_profile("table1").table))
    assert report.protocol.ranking is None
    assert report.main_table is not MainTable.PROTOCOL


def test_the_published_gain_of_commit_forcing_is_reproduced(tmp_path):
    """Source: Dwell-Jing/commit-forcing 5ed65921. Its authors report 83.97, 84.69 and +0.72 [+0.07, +1.37]."""
    with shared_data("inputs", "paper-table", "commit-forcing.csv").open() as file:
        rows = list(csv.DictReader(file))
    scores = {model: {"scuts": np.zeros(32)} for model in PAIR}
    store = write_protocol_run(tmp_path / "a", scores, load_profile("moviegen-128").table)
    for model in PAIR:
        own = [row for row in rows if row["model"] == model]
        import_long_results(store, model, {name: [float(row[name]) for row in own] for name in list(rows[0])[3:]})
    report = build_report(store)
    assert [round(row.values["quality"], 2) for row in report.protocol.rows] == [83.97, 84.69]
    test = read_test(report, "quality")
    assert -test.difference == pytest.approx(0.72, abs=0.005)
    assert (-test.high, -test.low) == pytest.approx((0.07, 1.37), abs=0.06)  # Theirs is a percentile bootstrap.
    assert test.p_adjusted == pytest.approx(0.044, abs=0.004)


def test_a_negative_factor_reverses_the_direction(tmp_path):
    table = {"columns": {"loss": {"title": "Loss", "metric": "look", "times": -100}}}
    assert read_marks(build_report(write_protocol_run(tmp_path / "a", PAIR, table)), "loss")["ours"] == "best"


def test_every_window_of_a_video_counts_in_the_test_of_a_total(tmp_path):
    def add_series(video):
        step = 1 + (video.method == "ours") + int(video.prompt.id[1:])
        score = StoredScore(1.0, {}, {"difference": [step * n / 100 for n in range(63)]}, Flickering.info.version)
        return replace(video, num_frames=64, scores={"flickering": score})

    column = {"title": "Sliding", "metric": "flickering", "reading": "sliding"}
    table = {"columns": {"total": {"title": "Total"}, "sliding": column}, "totals": {"total": {"of": {"sliding": 1}}}}
    scores = {model: {"flickering": np.ones(8)} for model in PAIR}
    report = build_report(write_protocol_run(tmp_path / "a", scores, table, change=add_series))
    base, ours = read_totals(report)
    assert base > ours
    assert read_test(report).difference == pytest.approx(base - ours)


@pytest.mark.parametrize("is_checked", [False, True])
def test_the_lead_says_if_frozen_videos_would_go_unnoticed(tmp_path, is_checked):
    names = ["subject_consistency_long", "dynamic_degree_long", *(["stillness"] if is_checked else [])]
    scores = {model: dict.fromkeys(names, by_metric["look"]) for model, by_metric in PAIR.items()}
    lead = build_protocol_table(
        build_report(write_protocol_run(tmp_path / "a", scores, load_profile("vbench-long").table))
    )
    assert any("not checked for frozen frames" in warning for warning in lead.warnings) != is_checked


@pytest.mark.parametrize(("extra_frames", "has_note"), [(4, True), (0, False)])
def test_a_total_is_tested_on_the_common_duration(tmp_path, extra_frames, has_note):
    def add_series(video):
        difference = [1.0 + int(video.prompt.id[1:])] * 59 + [50.0] * extra_frames * (video.method == "ours")
        score = StoredScore(1 - fmean(difference) / 255, {}, {"difference": difference}, Flickering.info.version)
        return replace(video, num_frames=len(difference) + 1, scores={"flickering": score})

    columns = {"total": {"title": "Total"}, "steady": {"title": "Steady", "metric": "flickering", "times": 100}}
    table = {"columns": columns, "totals": {"total": {"of": {"steady": 1}}}}
    store = write_protocol_run(tmp_path / "a", PAIR, table, change=add_series)
    store.open(replace(store.info(), metrics=(Flickering.info,)))
    report = build_report(store)
    base, ours = (row.values["total"] for row in report.protocol.rows)
    assert (base - ours > 1) == has_note
    assert read_test(report, "total").difference == pytest.approx(0, abs=1e-9)
    assert write_protocol_answer(report).startswith("No clear winner")
    assert ("common duration" in " ".join(build_protocol_table(report).warnings)) == has_note


@pytest.mark.parametrize(("metrics", "totals"), [("", ["total"]), ("other", []), ("other,total", ["total"])])
def test_the_data_files_have_only_the_named_totals(tmp_path, metrics, totals):
    scores = {model: {**by_metric, "other": by_metric["look"]} for model, by_metric in PAIR.items()}
    report = build_report(write_protocol_run(tmp_path / "a", scores), metrics=metrics)
    assert [total.name for total in report.protocol.ranking.data_columns] == totals


@pytest.mark.parametrize("averaged", ["cur_sim", "video_results"])
def test_a_total_is_tested_with_the_values_that_give_the_appearance_style(tmp_path, averaged):
    columns = {"total": {"title": "Total"}, "appearance_style": {"title": "Style"}}
    store = write_protocol_run(
        tmp_path / "a", PAIR, {"columns": columns, "totals": {"total": {"of": {"appearance_style": 1}}}}
    )
    means = {}
    for model, scores in PAIR.items():
        pairs = enumerate(zip(scores["look"], scores["move"], strict=True))
        videos = [{"video_path": f"{n}-0.mp4", "video_results": look, "cur_sim": move} for n, (look, move) in pairs]
        means[model] = np.mean([video[averaged] for video in videos])
        (tmp_path / "a.json").write_text(json.dumps({"appearance_style": [means[model], videos]}))
        save_results(model, tmp_path / "a.json", store.path)
    report = build_report(store)
    assert read_test(report, "total").difference == pytest.approx(100 * (means["base"] - means["ours"]))
    assert report.rows[0].scores["appearance_style"].mean == pytest.approx(PAIR["base"]["look"].mean())
    assert ("several GPUs" in "".join(report.results.sources.import_warnings)) == (averaged == "cur_sim")


def test_compare_says_that_it_cannot_plan_for_a_total(tmp_path, run_command):
    store = write_protocol_run(tmp_path / "a", PAIR)
    assert "is a total" in run_command("compare --margin Total=0.5", f"{store.path}:base", code=2).err
    run_command("compare --margin look=0.5", f"{store.path}:base")


@pytest.mark.parametrize(
    ("dynamic", "flickering", "is_ranked"), [(0.0, 0.9999, False), (0.0, 0.995, True), (0.02, 0.9999, True)]
)
def test_result_files_unrank_only_a_model_without_any_motion(tmp_path, run_command, dynamic, flickering, is_ranked):
    for model, means in {"base": (0.5, 0.96), "ours": (dynamic, flickering)}.items():
        results = {
            dimension: [mean, [{"video_path": f"{model}/fox-0.mp4", "video_results": mean}]]
            for dimension, mean in zip(("dynamic_degree", "temporal_flickering"), means, strict=True)
        }
        (tmp_path / model).mkdir()
        (tmp_path / model / "results_eval_results.json").write_text(json.dumps(results))
    run_command(f"report --profile vbench {tmp_path / 'base'} {tmp_path / 'ours'} --out {tmp_path / 'tables'}")
    table = pd.read_csv(tmp_path / "tables" / "protocol.csv")
    assert table["ranked"].tolist()[-2:] == [True, is_ranked]
