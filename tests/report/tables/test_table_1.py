"""Table 1 has the three columns of the paper, on the screen and in its files."""

from dataclasses import replace
from pathlib import Path

import pytest

from bench.inputs.prompt_lists import load_prompts
from bench.reporting.paper_files import PAPER_FILES, list_paper_files
from bench.reporting.tables.table_1 import build_paper_table_1, build_table_1
from bench.reporting.write import build_text_files
from bench.store.records import StoredScore
from metrics.api import MetricInfo
from tests.support.reports import make_report
from tests.support.sample_run import record, run_info
from tests.support.stable_runs import stability_scores
from tests.support.table_1 import build_checked_report, build_from_videos, make_scored_videos
from tests.support.tables import read_caption, read_texts

COLUMNS = (
    MetricInfo("seams", "Seams", "ratio", "lower", "1"),
    MetricInfo("clip", "CLIP", "100 × cosine", "higher", "1"),
    MetricInfo("scuts", "SCuts", "cuts", "lower", "1"),
    MetricInfo("mawe", "MAWE", "px", "lower", "1"),
)
MINI_PROMPTS = load_prompts("mini").prompts


def build_run(prompts=MINI_PROMPTS[:4], model_weights="hub:svd", clip_weights="openai", **changes):
    scores = {column.name: StoredScore(float(index), version="1") for index, column in enumerate(COLUMNS)}
    scores["clip"] = replace(scores["clip"], settings={"weights": clip_weights})
    records = [record("svd", prompt, 0.0, scores=scores, **changes) for prompt in prompts]
    info = replace(
        run_info(("svd",), Path()),
        metrics=COLUMNS,
        prompts=prompts,
        cells=tuple(f"svd/{video.key}" for video in records),
        plugins=(),
        settings={"run": {"prompts": "mini"}, "methods": {"svd": {"weights": model_weights}}},
    )
    return make_report(info, records)


def test_every_version_has_the_three_columns_of_the_paper():
    report = build_run()
    for table in (build_table_1(report), build_table_1(report, detailed=True), build_paper_table_1(report)):
        assert [column.header for column in table.columns] == ["Model", "MAWE ↓", "SCuts ↓", "CLIP ↑"]
        assert read_texts(table) == {"Svd": ["3.00", "2.00", "1.00"]}


@pytest.mark.parametrize(("source", "files"), [("", {"table1.tex", "table1.md"}), ("external.mp4", set())])
def test_only_a_report_with_table_1_has_its_files(source, files):
    assert build_text_files(build_run(source=source)).keys() & {"table1.tex", "table1.md"} == files


def test_the_table_is_the_first_of_at_most_five_files_for_a_paper():
    files = [*list_paper_files(PAPER_FILES.keys() - {"ablation.tex"})]
    assert (files[0], len(files)) == ("table1.tex", 5)


@pytest.mark.parametrize(
    ("prompts", "sample"),
    [
        pytest.param(MINI_PROMPTS[:4], "4 videos per model (4 of the 50 prompts", id="part of the set"),
        pytest.param(MINI_PROMPTS, "50 videos per model (50 prompts", id="the whole set"),
        pytest.param(load_prompts(["A red kite", "A blue boat"]).prompts, "2 videos per model (2 prompts", id="own"),
    ],
)
def test_the_caption_has_the_prompts_that_ran_and_the_length(prompts, sample):
    caption = build_paper_table_1(build_run(prompts)).caption
    assert caption.startswith(f"Means over {sample}")
    assert caption.endswith(", 24 frames).")


@pytest.mark.parametrize(
    ("weights", "warning", "name"),
    [
        ({}, "", "Svd"),
        ({"model_weights": "mini:svd"}, "Toy models: not comparable with papers.", "toy Svd"),
        ({"clip_weights": "mini:clip_score"}, "Toy networks in CLIP: not comparable with papers.", "Svd"),
    ],
)
def test_the_screen_and_the_caption_say_which_networks_are_toys(weights, warning, name):
    report = build_run(**weights)
    assert "".join(text for text in build_table_1(report).warnings if "Toy" in text) == warning
    paper = build_paper_table_1(report)
    assert warning in read_caption(paper)
    assert list(read_texts(paper)) == [name]


@pytest.mark.parametrize(
    ("kinds", "finding", "meaning"),
    [
        (["blur"] * 3, "blur 3/4", "Blur: videos that first fail by this loss of quality."),
        (["blur", "noise", "darkening"], "failures 3/4", "Failures: videos that fail any check."),
        (["blur"] * 2, "", ""),
    ],
    ids=["most videos", "no cause is that frequent", "half of the videos"],
)
def test_a_finding_needs_most_videos_and_its_word_is_explained(kinds, finding, meaning):
    videos = [stability_scores(2.0, kind) for kind in kinds] + [stability_scores()] * (4 - len(kinds))
    table = build_table_1(build_checked_report({"weak": videos, "sound": [stability_scores()] * 4}))
    assert "".join(read_texts(table)["Weak"][3:]) == finding
    assert table.legend == (["Findings: faults of most videos."] if finding else [])
    assert (meaning in table.remarks) == bool(finding)


def test_each_kind_of_static_video_has_its_own_definition():
    still = {"stillness": StoredScore(0.0, {"moving_still_share": 1.0}, version="1")}
    videos = [video.with_scores(still) for video in make_scored_videos("slide", (1, 1, 1, 30))]
    for model, flag in {"loop": "loop", "frozen": "frozen", "sound": ""}.items():
        videos += make_scored_videos(model, (9, 9, 1, 30), flag=flag)
    table = build_table_1(build_from_videos(videos))
    assert table.legend == ["‡ Not ranked.", "Findings: faults of most videos."]
    remarks = dict(remark.partition(": ")[::2] for remark in table.remarks)
    assert len({remarks[word] for word in ("Moving still", "Long loop")}) == 2


def test_an_unranked_model_does_not_hide_the_win_of_a_trivial_baseline():
    videos = [*make_scored_videos("a", (9, 9, 1, 30)), *make_scored_videos("pan", (5, 5, 1, 20))]
    videos += make_scored_videos("slide", (1, 1, 1, 20), flag="frozen")
    warnings = build_table_1(build_from_videos(videos)).warnings
    assert "The trivial baseline Pan beats every competing model on MAWE." in warnings


def test_errors_stay_beside_a_finding():
    report = build_checked_report({"weak": [stability_scores(2.0)] * 4, "sound": [stability_scores()] * 4})
    weak, sound = report.rows
    table = build_table_1(replace(report, rows=(replace(weak, planned=6, failed=2), sound)))
    assert table.get_cell("weak", "Main finding").text == "2 errors, blur 4/4"
