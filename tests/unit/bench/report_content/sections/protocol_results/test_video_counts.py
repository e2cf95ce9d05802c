"""The numbers of videos in a protocol's table, and the dimensions of VBench that omit videos by design."""

import json
import re
from pathlib import Path

import numpy as np
import pytest

import bench
from bench.analysis.records.imported_scores import save_imports
from tests.support.protocol_runs import NAMES, build_report, write_protocol_run, write_unscored_run
from tests.support.tables import format_protocol_latex

pytestmark = pytest.mark.usefixtures("workdir")


def name_videos(subject, num_prompts):
    return [f"{subject} {'o' * number}k-{sample}" for number in range(num_prompts) for sample in range(5)]


PEOPLE, COLORED = name_videos("a person", 3), name_videos("a red", 4)


def write_files(model, **names_by_dimension):
    Path(model).mkdir()
    for dimension, names in names_by_dimension.items():
        value = 0.5 + len(model) / 100
        videos = [{"video_path": f"{model}/{name}.mp4", "video_results": value} for name in names]
        Path(model, f"{dimension}_eval_results.json").write_text(json.dumps({dimension: [value, videos]}))


def report_files(*models, profile="vbench"):
    bench.report(profile=profile, imports=[f"{model}={model}" for model in models], out="paper")
    return Path("paper/protocol.tex").read_text(encoding="utf-8")


def report_videos(*models):
    store = write_unscored_run(Path("run"), models, "vbench")
    save_imports([f"{model}={model}" for model in models], store)
    report = build_report(store)
    return format_protocol_latex(report)


def read_counts(tex):
    """Return the counts in the labels of the rows, and those in the caption."""
    labels = re.findall(r"(?m)^(\w+) \((\d+)/(\d+) videos\)[^&]*&", tex.lower().partition(r"\end{table")[0])
    caption = next(line for line in tex.lower().splitlines() if line.startswith(r"\caption"))
    return labels, re.findall(r"(\w+) has only (\d+) of (\d+) videos", caption)


@pytest.mark.parametrize("build", [report_files, report_videos])
def test_the_caption_does_not_repeat_the_count_of_a_row(build):
    for model, count in (("tiny", 3), ("small", 5), ("big", 8)):
        write_files(model, scene=NAMES[:count])
    expected = [("tiny", "3", "8"), ("small", "5", "8")]
    assert read_counts(build("tiny", "small", "big")) == (expected, [])


def test_measured_rows_have_their_counts():
    levels = {"tiny": np.full(8, 0.9), "small": np.full(9, 0.5), "big": np.full(12, 0.4)}
    report = build_report(write_protocol_run(Path("run"), {name: {"look": x, "move": x} for name, x in levels.items()}))
    tex = format_protocol_latex(report)
    expected = [("tiny", "8", "12"), ("small", "9", "12")]
    assert read_counts(tex) == (expected, [])
    assert "Not ranked: Tiny (it has only 8 of 9 prompts)" in tex


@pytest.mark.parametrize("build", [report_files, report_videos])
@pytest.mark.parametrize(
    ("dimension", "folder", "is_missing"),
    [
        ("color", "", False),
        ("temporal_flickering", "filter_results/filtered_videos/", False),
        ("temporal_flickering", "", True),
        ("scene", "", True),
    ],
)
def test_only_color_and_the_static_filter_may_omit_videos(build, dimension, folder, is_missing):
    write_files("base", **{dimension: [folder + name for name in NAMES[:5]]})
    write_files("better", **{dimension: [folder + name for name in NAMES[1:]]})
    expected = [("base", "5", "7")] if is_missing else []
    assert read_counts(build("base", "better")) == (expected, [])


def test_a_model_that_lacks_videos_is_labeled_beside_color():
    write_files("base", color=COLORED, subject_consistency=PEOPLE[:-2])
    write_files("better", color=COLORED[6:], subject_consistency=PEOPLE)
    tex = report_files("base", "better")
    assert read_counts(tex) == ([("base", "13", "15")], [])
    assert re.findall(r"% Deviation: (.*prompt.*)\.", tex)[:2] == [
        "7 prompts, not 944",
        "base: 3 and 5 videos of each prompt, not 5",
    ]
    assert "better:" not in tex


def test_a_dimension_without_a_rival_does_not_finish_a_row():
    write_files("base", scene=NAMES[:8])
    write_files("half", scene=NAMES[:4], subject_consistency=NAMES[:4])
    assert "Not ranked: half (it has only 4 of 8 prompts)" in report_files("base", "half")


def test_a_missing_dimension_or_a_mean_alone_is_no_lack_of_videos():
    write_files("base", scene=COLORED, subject_consistency=PEOPLE)
    write_files("better", subject_consistency=PEOPLE)
    write_files("quoted", subject_consistency=[])
    assert read_counts(report_files("base", "better", "quoted")) == ([], [])


@pytest.mark.parametrize(("num_prompts", "deviations"), [(85 + 3, []), (85 + 4, ["7 prompts, not 89"])])
def test_a_prompt_may_lose_all_its_videos_to_color(num_prompts, deviations):
    Path("mine.toml").write_text(f'extends = "vbench"\nname = "mine"\n[table.asked]\nnumber = {num_prompts}\n')
    write_files("base", color=COLORED[1:], subject_consistency=PEOPLE)
    assert re.findall(r"% Deviation: (.*prompts?, not.*)\.", report_files("base", profile="mine.toml")) == deviations
