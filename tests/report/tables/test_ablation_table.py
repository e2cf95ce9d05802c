"""`report --baseline` and `--pair` test models against their baselines, and show the differences."""

import json
import re
import shlex
from dataclasses import replace
from itertools import product
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from bench import compare, report
from bench.errors import ConfigError
from bench.report_content.sections.ablation import build_ablation
from bench.report_content.sections.report_options import ReportOptions
from bench.report_content.sentences.signs import NOT_COMPARED, SIGNIFICANT, UNRANKED_SIGN
from bench.reporting.interchange.data_files import tabulate_comparisons
from bench.reporting.renderers.markdown import to_markdown
from bench.reporting.tables.ablation_table import build_ablation_table
from bench.store.records import StoredScore
from metrics.vbench.dimensions import QUALITY
from tests.conftest import shared_data
from tests.support.protocol_runs import build_report, draw_scores, write_long_files, write_protocol_run
from tests.support.reports import make_report
from tests.support.stable_runs import stability_report, stability_scores
from tests.support.table_1 import build_from_videos, make_scored_video, save_run
from tests.support.tables import read_caption


def draw_videos(model, cuts=0.0, num_prompts=8, **options):
    """Return videos with random scores. `cuts` is added to a number of cuts that depends only on the prompt."""
    noise = np.random.default_rng(list(model.encode())).normal(size=(num_prompts, 3))
    return [
        make_scored_video(model, number, (20 + mawe, 8 + script, 5 + number + cuts, 30 + clip), **options)
        for number, (mawe, script, clip) in enumerate(noise.tolist())
    ]


def add_ablation(content, baseline="base", **options):
    return replace(content, ablation=build_ablation(content, ReportOptions(baseline=baseline, **options)))


def ablate_store(store, **options):
    return add_ablation(build_report(store, **options), **options)


def test_each_model_is_tested_only_against_the_baseline_in_one_family():
    videos = [*draw_videos("fewer", -2), *draw_videos("base"), *draw_videos("more", 1), *draw_videos("still", -5)]
    content = add_ablation(build_from_videos(videos), baseline="Base")
    tests = tabulate_comparisons(content)
    assert {*zip(tests["first"], tests["second"], strict=True)} == {("fewer", "base"), ("more", "base")}
    assert {*zip(tests["correction"], tests["family_size"], strict=True)} == {("Westfall-Young", 6)}

    table = build_ablation_table(content)
    assert [row.key for row in table.rows] == ["base", "fewer", "more"]
    assert [table.get_cell(model, "SCuts").text for model in ("base", "fewer")] == ["8.50", "6.50"]
    difference = table.get_cell("fewer", "Δ SCuts")
    assert (difference.text, difference.interval, difference.signs) == ("-2.00", "range [-2.00, -2.00]", SIGNIFICANT)
    assert table.get_cell("fewer", "Δ CLIP").signs == ""
    assert table.answer == "Fewer is significantly better in SCuts. More is significantly worse in SCuts."
    assert any("Westfall-Young correction for 2 models and 3 metrics" in note.caption for note in table.notes)


def test_the_columns_have_the_order_and_the_units_of_the_main_table():
    content = stability_report({name: [stability_scores(2.0), stability_scores()] for name in ("base", "ours")})
    content = replace(content, columns=tuple(sorted(content.columns, key=lambda column: column.name)))
    table = build_ablation_table(add_ablation(content))
    assert "| Time to failure ↑ (s) | Δ Time to failure (s) |" in to_markdown(table)
    columns = table.columns[1:3]
    assert [(column.title, column.unit, column.is_attached) for column in columns] == [
        ("Time to failure", "(s)", False),
        ("Δ Time to failure", "(s)", True),
    ]


@pytest.mark.parametrize("num_prompts", [8, pytest.param(20, marks=pytest.mark.slow)])
def test_one_other_model_gets_the_p_values_of_compare(tmp_path, num_prompts):
    base, ours = draw_videos("base", 0, num_prompts), draw_videos("ours", 0.1, num_prompts)
    base[0] = make_scored_video("base", 0, (100.0, 8.0, 0.0, 1.0), broken="blank")
    ours[0] = make_scored_video("ours", 0, (200.0, 8.0, 0.0, 9.0), broken="blank")
    base[1] = replace(base[1], status="failed", reason="out of memory", num_frames=0, seams=())
    ours[2] = replace(ours[2], status="failed", reason="out of memory", num_frames=0, seams=())
    ours[3] = replace(ours[3], num_frames=ours[3].num_frames // 2, seams=())
    ours[4] = ours[4].with_scores({"mawe": replace(ours[4].scores["mawe"], value=None)})
    store = save_run(tmp_path, [*base, *ours[:19]])  # Of 20 prompts, one may be missing.
    tests = ablate_store(store, metrics="mawe,clip").ablation.comparisons.set_index("metric")
    compared = compare(f"{tmp_path}:base", f"{tmp_path}:ours", metrics="mawe,clip").table.set_index("metric")
    assert tests["p_adjusted"].to_dict() == compared.loc[["mawe", "clip"], "p_adjusted"].to_dict()
    assert tests["difference"].to_dict() == compared.loc[["mawe", "clip"], "difference"].to_dict()


def test_a_frozen_model_is_not_called_better_and_other_settings_are_not_tested():
    videos = [*draw_videos("base"), *draw_videos("frozen", -3, flag="frozen")]
    for video in draw_videos("other", -3):
        videos.append(video.with_scores({"scuts": replace(video.scores["scuts"], settings={"threshold": 9})}))
    table = build_ablation_table(add_ablation(build_from_videos(videos)))
    assert table.answer == "Frozen differs significantly, but is not ranked."
    assert table.get_cell("frozen", "Model").signs == UNRANKED_SIGN
    assert (table.get_cell("other", "SCuts").signs, table.get_cell("other", "Δ SCuts").text) == (NOT_COMPARED, "–")


@pytest.mark.parametrize(("num_prompts", "is_range"), [(6, True), (12, False)])
def test_the_range_that_replaces_an_unbounded_interval_is_not_called_an_interval(num_prompts, is_range):
    videos = [video for model in ("base", "a", "b") for video in draw_videos(model, 0, num_prompts)]
    table = build_ablation_table(add_ablation(build_from_videos(videos)))
    assert table.get_cell("a", "Δ CLIP").interval.startswith("range [" if is_range else "[")
    assert any("95%" in note.caption for note in table.notes) != is_range


def read_blocks(table, title="SCuts"):
    """Return the mean and the difference of each row, by the heading of its block."""
    position = [column.title for column in table.columns].index(title)
    return {
        heading: {row.key: (row.cells[position].value, row.cells[position + 1].value) for row in rows}
        for heading, rows in table.groups.items()
    }


def test_variants_on_different_samples_get_the_baseline_on_their_own_sample():
    videos = [*draw_videos("base", 0, 16), *draw_videos("whole", -1, 16), *draw_videos("half", -2, 8)]
    table = build_ablation_table(add_ablation(build_from_videos([*videos, *draw_videos("also", 1, 8)])))
    assert read_blocks(table) == {
        "Sample 1: 16 videos of 16 prompts": {"base": (12.5, None), "whole": (11.5, -1)},
        "Sample 2: 8 videos of 8 prompts": {"base": (8.5, None), "half": (6.5, -2), "also": (9.5, 1)},
    }
    assert table.get_cell("half", "Δ SCuts").interval
    assert UNRANKED_SIGN not in table.used_signs


@pytest.mark.parametrize("baseline", ["base", "ours"])
def test_a_difference_is_that_of_the_two_means_beside_it(baseline):
    """One model lacks seeds of some prompts, and one score."""
    base = [*draw_videos("base", 0, 24), *draw_videos("base", 7, 24, seed=1)]
    ours = [*draw_videos("ours", -1, 24), *draw_videos("ours", 3, 3, seed=1)]
    ours[5] = replace(ours[5], scores={name: score for name, score in ours[5].scores.items() if name != "clip"})
    table = build_ablation_table(add_ablation(build_from_videos([*base, *ours]), baseline=baseline))
    for title in ("MAWE", "SCuts", "CLIP"):
        (old, _), (new, difference) = read_blocks(table, title)[""].values()
        assert difference == pytest.approx(new - old)
    assert table.caption == "Means over the 27 videos of 24 prompts that the tested models share."


def test_a_median_survival_time_is_that_of_the_main_table():
    onsets = {"base": [None] * 4, "ours": [0.5, 1.0, 2.0, None]}
    content = stability_report({name: [stability_scores(onset) for onset in own] for name, own in onsets.items()})
    (block,) = add_ablation(content).ablation.groups[0].blocks
    (row,) = (row for row in content.rows if row.method == "ours")
    assert block.means["stable_time"]["ours"].scores["stable_time"].median == row.scores["stable_time"].median


def test_a_variant_that_lacks_planned_videos_is_listed_apart():
    content = build_from_videos([*draw_videos("base", 0, 16), *draw_videos("whole", -1, 16), *draw_videos("half", -2)])
    info = replace(content.info, cells=(*content.info.cells, *(f"half/{number}" for number in range(8))))
    table = build_ablation_table(add_ablation(make_report(info, content.results.records)))
    assert read_blocks(table)["Not tested"] == {"half": (6.5, None)}
    assert "Half (it has only 8 of its 16 videos)" in " ".join(table.legend)


def test_equal_columns_have_no_range():
    table = build_ablation_table(add_ablation(build_from_videos([*draw_videos("base"), *draw_videos("same")])))
    assert (table.get_cell("same", "Δ SCuts").text, table.get_cell("same", "Δ SCuts").interval) == ("0.00", "")


def test_five_prompts_give_a_difference_but_no_interval_and_no_star():
    table = build_ablation_table(add_ablation(build_from_videos([*draw_videos("base", 0, 5), *draw_videos("a", 1, 5)])))
    difference = table.get_cell("a", "Δ SCuts")
    assert (difference.text, difference.interval, difference.signs) == ("+1.00", "", "")
    assert table.answer.startswith("Too few prompts")
    assert "sign-flip" not in read_caption(table)


@pytest.mark.parametrize(
    ("options", "problem"),
    [
        ({"baseline": "bsae"}, r"unknown model. Available: base \(Base\), ours \(Ours\)"),
        ({"baseline": "base", "methods": "ours"}, "not among the models of --methods"),
        ({"baseline": "base", "methods": "base"}, "no other model"),
    ],
)
def test_a_baseline_without_a_pair_is_refused_before_any_file_is_written(tmp_path, options, problem):
    store = save_run(tmp_path / "run", [*draw_videos("base"), *draw_videos("ours")])
    with pytest.raises(ConfigError, match=problem):
        report(store.path, out=tmp_path / "out", **options)
    assert not (tmp_path / "out").exists()


def test_a_total_is_corrected_only_for_the_models(tmp_path):
    scores = {"base": draw_scores(0), "a": draw_scores(1, shift=0.02), "b": draw_scores(2)}
    content = ablate_store(write_protocol_run(tmp_path / "run", scores))
    tests = content.ablation.comparisons
    totals, columns = tests.query("metric == 'total'"), tests.query("metric != 'total'")
    assert {*zip(totals["correction"], totals["family_size"], strict=True)} == {("Holm", 2)}
    assert {*zip(columns["correction"], columns["family_size"], strict=True)} == {("Westfall-Young", len(columns))}
    table = build_ablation_table(content)
    for means in table.columns[1::2]:
        difference = table.get_cell("a", means.title).value - table.get_cell("base", means.title).value
        assert table.get_cell("a", f"Δ {means.title}").value == pytest.approx(difference)


@pytest.mark.slow
@pytest.mark.usefixtures("workdir")
def test_result_files_give_the_published_gain_of_commit_forcing():
    """Source: Dwell-Jing/commit-forcing 5ed65921. Its authors report 83.97, 84.69 and +0.72."""
    scores = pd.read_csv(shared_data("inputs", "paper-table", "commit-forcing.csv"))
    for (model, dimension), rows in scores.melt(["model", "prompt"], QUALITY).groupby(["model", "variable"]):
        scale = 100 if dimension == "imaging_quality" else 1
        videos = [{"video_path": f"{row.prompt}.mp4", "video_results": scale * row.value} for row in rows.itertuples()]
        Path(model).mkdir(exist_ok=True)
        content = {dimension: [rows["value"].mean(), videos, videos]}
        Path(model, f"{dimension}_eval_results.json").write_text(json.dumps(content))
    page = report("ours", "base", profile="vbench-long-quality", baseline="base", out="tables")

    tests = pd.read_csv("tables/comparisons.csv").set_index("metric")
    assert tests.loc["quality", "difference"] == pytest.approx(0.72, abs=0.005)
    # All 2^32 sign patterns give 0.0438. The sampling error is 0.0015, and the videos' names decide the sample.
    assert tests.loc["quality", "p_adjusted"] == pytest.approx(0.044, abs=0.003)
    assert tests.loc["subject_consistency", "difference"] == pytest.approx(0.0027, abs=0.0001)
    for path in (page, Path("tables/ablation.tex"), Path("tables/ablation.md")):
        assert "+0.72" in path.read_text(encoding="utf-8")


def test_a_requested_metric_without_scores_keeps_its_column_and_gets_a_note():
    videos = [*draw_videos("base"), *draw_videos("fewer", -2)]
    skipped = StoredScore(None, status="skipped", reason="no weights")
    content = build_from_videos([replace(video, scores={**video.scores, "clip": skipped}) for video in videos])
    table = build_ablation_table(add_ablation(content, metrics="scuts,clip"))
    assert table.get_cell("fewer", "Δ CLIP").value is None
    assert table.get_cell("fewer", "Δ SCuts").signs == SIGNIFICANT
    assert any("has a score for CLIP" in note.text for note in table.notes)


def test_a_metric_that_was_not_scored_is_refused_with_the_command_that_adds_it(tmp_path):
    store = write_protocol_run(tmp_path / "run", {"base": draw_scores(0), "a": draw_scores(1)})
    with pytest.raises(ConfigError, match="not scored in these results") as refusal:
        ablate_store(store, metrics="total,exposure")
    assert shlex.split(str(refusal.value).split("`")[1])[3:] == ["score", "--out", str(store), "--metrics", "exposure"]


PAIRS = (("a2", "a"), ("b2", "b"), ("b3", "b"))


def add_pairs(content, pairs=PAIRS, **options):
    return add_ablation(content, baseline="", pairs=pairs, **options)


def correct_by_enumeration(losses):
    """Return the single-step minP p-values of [tests, prompts], from the definition. Ties go to the larger |t|."""
    flipped = np.array([losses * signs for signs in product((1, -1), repeat=losses.shape[1])])
    t = flipped.mean(axis=2) / flipped.std(axis=2)  # [patterns, tests], in which pattern 0 is the observed one
    size = np.abs(t).round(9)
    p = (size[None] >= size[:, None]).mean(axis=1)
    evidence = [[*zip(own_p, -own_size, strict=True)] for own_p, own_size in zip(p, size, strict=True)]
    strongest_losses = [
        min((key for key, value in zip(keys, values, strict=True) if value > 0), default=(2, 0))
        for keys, values in zip(evidence, t, strict=True)
    ]
    adjusted = [2 * np.mean([key <= observed for key in strongest_losses]) for observed in evidence[0]]
    return p[0], np.clip(adjusted, p[0], 1)


def test_the_p_values_of_named_pairs_equal_an_enumeration_of_all_sign_patterns():
    rng = np.random.default_rng(1)
    shifts = {"a": 0, "a2": -2, "b": 5, "b2": 4, "b3": 5, "unpaired": -9}
    scores = {model: rng.normal(size=(9, 2)) + np.array([20 + shift, 30]) for model, shift in shifts.items()}
    videos = [
        make_scored_video(model, number, (mawe, 8.0, 0.0, clip))
        for model, own in scores.items()
        for number, (mawe, clip) in enumerate(own.tolist())
    ]
    content = build_from_videos(videos)
    content = replace(content, columns=(content.by_name["mawe"], content.by_name["clip"]))
    tests = add_pairs(content, metrics="mawe,clip").ablation.comparisons

    keys = [(metric, *pair) for metric in ("mawe", "clip") for pair in PAIRS]
    assert [*zip(tests["metric"], tests["first"], tests["second"], strict=True)] == keys
    mawe, clip = np.array([scores[model] - scores[baseline] for model, baseline in PAIRS]).transpose(2, 0, 1)
    p, adjusted = correct_by_enumeration(np.concatenate([mawe, -clip]))
    assert tests["difference"].tolist() == pytest.approx([*mawe.mean(axis=1), *clip.mean(axis=1)])
    assert tests["p"].tolist() == pytest.approx(p)
    assert tests["p_adjusted"].tolist() == pytest.approx(adjusted)
    assert adjusted.min() < 0.05 < adjusted.max()


def test_each_baseline_gets_a_block_even_if_the_blocks_differ_in_their_settings():
    videos = [*draw_videos("a"), *draw_videos("a2", -2), *draw_videos("unpaired")]
    for video in (*draw_videos("b", 4), *draw_videos("b2", 5)):
        videos.append(video.with_scores({"scuts": replace(video.scores["scuts"], settings={"threshold": 9})}))
    table = build_ablation_table(add_pairs(build_from_videos(videos), PAIRS[:2]))
    assert read_blocks(table) == {
        "Against A": {"a": (8.5, None), "a2": (6.5, -2)},
        "Against B": {"b": (12.5, None), "b2": (13.5, 1)},
    }
    assert "Against B, B2 is significantly worse in SCuts." in table.answer
    assert "for 2 pairs and 3 metrics" in table.significance
    assert "Only the means within a block can be compared." in table.warnings


def test_pairs_with_one_baseline_give_the_table_of_that_baseline():
    content = build_from_videos([*draw_videos("b"), *draw_videos("b2", -1), *draw_videos("b3", 1)])
    paired, whole = add_pairs(content, (("b3", "b"), ("B2", "b"), ("b3", "B"))), add_ablation(content, "b")
    pd.testing.assert_frame_equal(paired.ablation.comparisons, whole.ablation.comparisons)
    assert build_ablation_table(paired) == build_ablation_table(whole)


@pytest.mark.parametrize(
    ("options", "problem"),
    [
        ({"pairs": [("ours", "base")], "baseline": "base"}, "only one of them"),
        ({"pairs": ("ours", "bsae")}, "bsae: unknown model"),
        ({"pairs": [("ours", "Ours")]}, "the same model"),
        ({"pairs": [("ours", "base"), ("base", "ours")]}, "opposite order"),
        ({"pairs": ["ours"]}, "a model and its baseline"),
    ],
)
def test_invalid_pairs_are_refused(tmp_path, options, problem):
    store = save_run(tmp_path / "run", [*draw_videos("base", 0, 2), *draw_videos("ours", 0, 2)])
    with pytest.raises(ConfigError, match=problem):
        report(store.path, **options)


@pytest.mark.slow
@pytest.mark.usefixtures("workdir")
def test_result_files_give_pairs_with_a_label_and_the_last_line_names_their_table(run_command):
    for model, gain in {"a": 0, "a2": 0.01, "b": -0.05, "b2": -0.05}.items():
        write_long_files(f"eval/{model}", gain=gain)
    output = run_command(
        "report --profile vbench-long-quality eval/a eval/a2 eval/b eval/b2 --pair a2 a --pair b2 b --label x "
        "--tables-only --out t"
    )
    assert output.out.split()[-1] == str(Path("t/ablation.tex"))
    totals = pd.read_csv("t/comparisons.csv").query("metric == 'quality'")
    assert totals[["first", "second", "family_size"]].to_numpy().tolist() == [["a2", "a", 2], ["b2", "b", 2]]
    source = Path("t/ablation.tex").read_text(encoding="utf-8")
    labels = re.findall(r"\\label\{(.*?)\}", source)
    assert labels[:2] == ["tab:ablation-x", "tab:ablation-2-x"]
    assert {*re.findall(r"\\ref\{(.*?)\}", source)} <= {*labels}
