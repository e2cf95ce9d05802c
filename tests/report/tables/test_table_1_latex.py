"""A run's report writes the three columns of Table 1 as LaTeX."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from bench.inputs.prompt_lists import load_prompts
from bench.reporting.paper_files import PAPER_FILES, list_paper_files
from bench.reporting.tables.paper_table import TABLE_1_FILE
from bench.reporting.write import build_text_files
from bench.store.records import StoredScore
from metrics.api import MetricInfo
from tests.support.reports import make_report
from tests.support.sample_run import record, run_info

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
    assert TABLE_1_FILE not in write_files(source="external.mp4")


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


def write_legend(**options):
    return write_files(**options)[TABLE_1_FILE].rpartition(r"\end{tabular}")[2]


@pytest.mark.slow
def test_the_legend_says_which_networks_are_toys():
    assert "Toy" not in write_legend()
    assert "Toy models: not comparable" in write_legend(model_weights="mini:svd")
    assert "Toy networks in CLIP: not comparable" in write_legend(clip_weights="mini:clip_score")
    both = write_legend(model_weights="mini:svd", clip_weights="mini:clip_score")
    assert "Toy models, and toy networks in CLIP: not comparable" in both
