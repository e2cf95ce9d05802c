"""The report of a run opens with Table 1, its leaders and its stability curves."""

from __future__ import annotations

import re
from dataclasses import replace
from pathlib import Path

import pytest

from bench.config.prompt import Prompt
from bench.reporting.export.data_files import tabulate_mean_scores
from bench.reporting.figures.model_plot import ModelPlot
from bench.reporting.figures.saving import SavedFigure
from bench.reporting.folder import ReportFolder
from bench.reporting.html.page import render_page
from bench.reporting.html.previews import Previews
from bench.reporting.tables.display import arrange_for_display
from bench.reporting.terminal.summary import format_summary
from bench.store.records import StoredScore
from metrics.api import MetricInfo
from tests.report.sample import record, run_info
from tests.support.reports import make_report

COLUMNS = (
    MetricInfo("mawe", "MAWE", "grey levels² per pixel of motion", "lower", "1"),
    MetricInfo("scuts", "SCuts", "cuts", "lower", "1"),
    MetricInfo("clip", "CLIP", "100 × cosine", "higher", "1"),
    MetricInfo("seams", "Seams", "× inside of chunks", "lower", "1"),
)
TWO_MODELS = {"seine": (10, 10, 30, 5), "svd": (20, 20, 20, 5)}


def build_report(means, num_prompts=12, **changes):
    """Return a report whose models have these means. Neighboring models deviate by 1 in opposite directions."""
    prompts = tuple(Prompt(f"p{index}", f"Prompt {index}") for index in range(num_prompts))
    records = []
    for position, (model, values) in enumerate(means.items()):
        for index, prompt in enumerate(prompts):
            noise = (-1.0) ** (position + index)
            pairs = zip(COLUMNS, values, strict=True)
            scores = {column.name: StoredScore(value + noise, version="1") for column, value in pairs}
            records.append(record(model, prompt, 0.0, scores=scores, **changes))
    cells = tuple(f"{video.method}/{video.key}" for video in records)
    info = replace(run_info(tuple(means), Path()), metrics=COLUMNS, prompts=prompts, cells=cells, plugins=())
    return make_report(info, records)


@pytest.mark.parametrize(
    ("means", "num_prompts", "line"),
    [
        (TWO_MODELS, 12, "Seine is significantly best on MAWE, SCuts and CLIP (12 prompts"),
        (TWO_MODELS, 4, "Too few prompts to name a winner (4 prompts"),
        (
            {"seine": (10, 5, 30, 5), "svd": (20, 5, 30.1, 5), "other": (30, 9, 10, 5)},
            12,
            "Seine is significantly best on MAWE (12 prompts",
        ),
        ({"seine": (5, 5, 5, 5), "svd": (5, 5, 5, 5)}, 12, "No clear winner on MAWE, SCuts or CLIP"),
    ],
)
def test_the_verdict_names_a_leader_only_with_significance(means, num_prompts, line):
    assert build_report(means, num_prompts).scorecard.verdict.startswith(line)


def test_the_terminal_shows_three_columns_unless_the_user_chooses_others():
    report = build_report(TWO_MODELS)
    assert re.search(r"^model +MAWE ↓ +SCuts ↓ +CLIP ↑$", format_summary(report), re.MULTILINE)
    assert "1 more metric is in the report" in format_summary(report)
    assert "Jump at seams ↓" in format_summary(replace(report, has_column_order=True))
    assert "Jump at seams ↓" in format_summary(report, all_columns=True)
    assert "Jump at seams ↓" in format_summary(build_report(TWO_MODELS, source="external.mp4"))


def test_the_page_shows_three_columns_and_their_curves_without_a_click():
    report = build_report(TWO_MODELS)
    names = ("curve-mawe", "curve-seams", "window-mawe")
    figures = {name: SavedFigure(f"{name}.svg", 1, 1, "", "") for name in names}
    page = render_page(arrange_for_display(report), figures, Previews({}, ()), ((), ""), {})
    visible = re.sub(r"<details.*?</details>", "", page, flags=re.DOTALL)
    assert re.findall(r'<section id="(\w+)"', visible)[:3] == ["scorecard", "curves", "table"]
    assert re.findall(r'class="head">(\w+)', visible) == ["MAWE", "SCuts", "CLIP"]
    assert re.findall(r'<img src="(.*?)"', visible) == ["curve-mawe.svg"]
    assert "ratio; 1 = invisible" in page
    assert "inside of chunks" not in page
    assert "× inside of chunks" in set(tabulate_mean_scores(report)["unit"])


def test_seven_models_get_a_panel_each_with_the_others_in_gray(tmp_path, blank_figures):
    methods = [f"m{index}" for index in range(7)]
    report = build_report(dict.fromkeys(methods, (5, 5, 5, 5)), num_prompts=1)
    assert len(ModelPlot(replace(report, rows=report.rows[:6]), methods[:6], "", "", "").figure.axes) == 1
    plot = ModelPlot(report, methods, "Title", "unit", "x")
    for level, method in enumerate(methods):
        plot.panels[method].plot([0, 1], [level, level], label=method)
    plot.save("curve", "", "", ReportFolder(tmp_path))
    for level, axes in enumerate(plot.figure.axes):
        (others,) = axes.collections
        assert axes.get_title("left") == f"M{level}"
        assert {line[0, 1] for line in others.get_segments()} == set(range(7)) - {level}
        assert axes.get_ylim() == pytest.approx((-0.6, 6.6))


def test_two_models_with_one_title_are_compared():
    report = build_report(TWO_MODELS, source="external.mp4")
    rows = [replace(row, title="Same") for row in report.rows]
    assert "significantly best" in replace(report, rows=tuple(rows)).scorecard.verdict
