"""A run's report writes the three columns of Table 1 as LaTeX, Markdown and CSV."""

from __future__ import annotations

import csv
import re
from dataclasses import replace
from pathlib import Path

import pytest

from bench.inputs.prompt_lists import load_prompts
from bench.reporting.html.page import render_page
from bench.reporting.html.previews import Previews
from bench.reporting.paper_files import PAPER_FILES, list_paper_files
from bench.reporting.tables.display import arrange_for_display
from bench.reporting.tables.formatting import TABLE_1_CSV_FILE, TABLE_1_FILE, TABLE_1_MARKDOWN_FILE
from bench.reporting.tables.table_1_files import build_table_1_files
from bench.reporting.write import build_text_files
from bench.store.records import StoredScore
from metrics.api import MetricInfo
from tests.support.reports import make_report
from tests.support.sample_run import record, run_info
from tests.support.table_1 import build_from_videos, make_scored_videos

COLUMNS = (
    MetricInfo("seams", "Seams", "ratio", "lower", "1"),
    MetricInfo("clip", "CLIP", "100 × cosine", "higher", "1"),
    MetricInfo("scuts", "SCuts", "cuts", "lower", "1"),
    MetricInfo("mawe", "MAWE", "px", "lower", "1"),
)
MINI_PROMPTS = load_prompts("mini").prompts


def write_files(prompts=MINI_PROMPTS[:4], model_weights="hub:svd", clip_weights="openai", **changes):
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
    return build_text_files(make_report(info, records))


def write_caption(**options):
    (caption,) = (line for line in write_files(**options)[TABLE_1_FILE].splitlines() if line.startswith(r"\caption"))
    return caption


def test_the_table_has_the_three_columns_of_the_paper():
    lines = write_files()[TABLE_1_FILE].splitlines()
    assert [line for line in lines if " & " in line] == [
        r"Method & MAWE $\downarrow$ & SCuts $\downarrow$ & CLIP $\uparrow$ \\",
        r"Svd & 3.00 & 2.00 & 1.00 \\",
    ]


def test_external_videos_get_no_table_1():
    assert not write_files(source="external.mp4").keys() & {TABLE_1_FILE, TABLE_1_MARKDOWN_FILE, TABLE_1_CSV_FILE}


def test_the_table_is_the_first_of_at_most_five_files_for_a_paper():
    files = [*list_paper_files(PAPER_FILES)]
    assert (files[0], len(files)) == (TABLE_1_FILE, 5)


@pytest.mark.parametrize(
    ("prompts", "count"),
    [
        pytest.param(MINI_PROMPTS[:4], "4 of the 50 prompts", id="part of the set"),
        pytest.param(MINI_PROMPTS, "50 prompts", id="the whole set"),
        pytest.param(load_prompts(["A red kite", "A blue boat"]).prompts, "2 prompts", id="own prompts"),
    ],
)
def test_the_caption_starts_with_the_prompts_that_ran_and_the_length(prompts, count):
    assert write_caption(prompts=prompts).startswith(rf"\caption{{Means over {count}, 24 frames.")


@pytest.mark.slow
def test_the_caption_says_which_networks_are_toys():
    assert "Toy" not in write_caption()
    assert "Toy models: not comparable" in write_caption(model_weights="mini:svd")
    assert "Toy networks in CLIP: not comparable" in write_caption(clip_weights="mini:clip_score")
    both = write_caption(model_weights="mini:svd", clip_weights="mini:clip_score")
    assert "Toy models, and toy networks in CLIP: not comparable" in both


@pytest.fixture(scope="module")
def report():
    videos = make_scored_videos("pan", (1.0, 2.0, 0.0, 20.0), range(2))
    videos += make_scored_videos("a", (10.125, 4.0, 1.0, 31.0), range(2), title="=A | <b>")
    videos += make_scored_videos("b", (20.0, 3.0, 2.0, 30.0), range(2))
    return build_from_videos(videos)


def test_the_three_files_have_the_same_rows_means_and_marks(report):
    files = build_table_1_files(report.table_1, report)
    assert [line for line in files[TABLE_1_MARKDOWN_FILE].splitlines() if line.startswith("|")] == [
        "| Method | MAWE ↓ | SCuts ↓ | CLIP ↑ |",
        "| --- | ---: | ---: | ---: |",
        r"| =A \| &lt;b&gt; | **10.12** | **1.00** | **31.00** |",
        "| B | <ins>20.00</ins> | <ins>2.00</ins> | <ins>30.00</ins> |",
        "| *Trivial baselines* | | | |",
        "| Pan | 1.00 | 0.00 | 20.00 |",
    ]
    rows = list(csv.DictReader(files[TABLE_1_CSV_FILE].splitlines()))
    assert [*rows[0].values()][:5] == ["a", "'=A | <b>", "10.125", "1.0", "31.0"]
    commands = {"best": "textbf", "second": "underline", "": ""}
    names = ("mawe", "scuts", "clip")
    from_csv = [(commands[row[f"{name}_mark"]], f"{float(row[name]):.2f}") for row in rows for name in names]
    assert re.findall(r"& (?:\\(\w+)\{)?(\d+\.\d+)", files[TABLE_1_FILE]) == from_csv


def test_the_page_and_the_table_of_all_metrics_link_to_the_files(report):
    page = render_page(arrange_for_display(report), {}, Previews({}, ()), ((), ""), {})
    files = build_text_files(report)
    assert {*re.findall(r'href="(mawe-scuts-clip.*?)"', page)} == {*build_table_1_files(report.table_1, report)}
    assert files["table1.md"].startswith("# All metrics")
    assert f"]({TABLE_1_MARKDOWN_FILE})" in files["table1.md"]
