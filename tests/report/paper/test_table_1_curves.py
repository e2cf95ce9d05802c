"""The curves of Table 1 show drift and rates, label every line, and end at the means of the table."""

from __future__ import annotations

from dataclasses import replace
from itertools import combinations
from pathlib import Path

import numpy as np
import pytest

from bench.analysis.leaderboard.table_1 import build_table_1
from bench.analysis.leaderboard.timelines import summarize_table_1_windows
from bench.config.catalog import find_plugins
from bench.reporting.figures import table_1_curves
from bench.reporting.folder import ReportFolder
from bench.reporting.tables.drift import format_drift
from bench.store.records import StoredScore
from generators.api import MethodInfo
from tests.report.sample import PROMPTS, record, run_info
from tests.support.reports import make_report

NUM_FRAMES, FPS = 240, 10.0
METRICS = {name: find_plugins().metrics[name] for name in ("mawe", "scuts", "clip")}


def make_video(method, *, error=5.0, clip=(0.8, 0.8), cuts=(), num_frames=NUM_FRAMES):
    """Return a record whose CLIP score changes linearly. `error` is one warp error, or one per frame pair."""
    ones = [1.0] * (num_frames - 1)
    series = {
        "mawe": {"warp_error": (error * np.array(ones)).tolist(), "motion": ones, "motion_squared": ones},
        "scuts": {"cuts": [float(cut) for cut in cuts]},
        "clip": {"cosine": np.linspace(*clip, num_frames).tolist()},
    }
    scores = {}
    for name, plugin in METRICS.items():
        value = plugin.cls().window(series[name], 0, num_frames)
        scores[name] = StoredScore(value, {}, series[name], plugin.info.version)
    return record(method, PROMPTS[0], 0.0, scores=scores, num_frames=num_frames, fps=FPS)


def describe_run(videos):
    return replace(
        run_info(tuple(video.method for video in videos), Path()),
        metrics=tuple(plugin.info for plugin in METRICS.values()),
        prompts=PROMPTS[:1],
        cells=tuple(f"{video.method}/{video.key}" for video in videos),
        method_infos={"still": MethodInfo("still", "Still", "", "none", True, "floor")},
    )


def build_report(*videos):
    return make_report(describe_run(videos), videos, {name: plugin.cls for name, plugin in METRICS.items()})


@pytest.fixture
def draw(tmp_path, monkeypatch):
    """Return a function that draws the curves of a report, and returns the figure of `curves.pdf`."""
    figures = {}
    monkeypatch.setattr("matplotlib.figure.Figure.savefig", lambda figure, path, **options: path.touch())
    monkeypatch.setattr(table_1_curves, "save_pdf", lambda figure, name, folder: figures.update({name: figure}))

    def draw_curves(report):
        table_1_curves.draw_table_1_curves(report, ReportFolder(tmp_path))
        return figures.get("curves.pdf")

    return draw_curves


def test_a_constant_rate_of_cuts_gives_a_flat_curve():
    report = build_report(make_video("a", cuts=range(6, NUM_FRAMES, 16)))
    assert summarize_table_1_windows(report.results, ["scuts"])["mean"].tolist() == pytest.approx([60 / 1.6] * 6)


def test_the_drift_is_the_change_from_the_first_window_to_the_last():
    table = build_table_1(build_report(make_video("a", clip=(0.9, 0.6)), make_video("b")))
    assert {method: format_drift(curve) for method, curve in table.drift_curves.items()} == {"a": "-27", "b": "0.0"}


def test_neither_a_trivial_baseline_nor_an_outlier_flattens_the_axis(draw):
    spike = np.where(np.arange(NUM_FRAMES - 1) == 100, 1e5, 6.0)
    models = [make_video(f"m{level}", error=level) for level in (5.0, 7.0, 8.0)]
    report = build_report(*models, make_video("spiky", error=spike), make_video("still", error=0.001))
    mawe, _, _ = draw(report).axes
    low, high = mawe.get_ylim()
    assert 1 < high / low < 2
    texts = [text.get_text() for text in mawe.texts]
    assert "Still" not in texts
    assert any(text.startswith("off scale: Spiky, ") for text in texts)


def test_the_labels_of_equal_lines_overlap_neither_each_other_nor_the_edge(draw):
    names = ["a model with a very long name, $5", *(f"model {index}" for index in range(17))]
    figure = draw(build_report(*map(make_video, names)))
    assert figure.get_figwidth() == 6.875
    boxes = [text.get_window_extent() for axes in figure.axes for text in axes.texts]
    assert len(boxes) == 3 * len(names)
    assert not any(first.overlaps(second) for first, second in combinations(boxes, 2))
    assert max(box.x1 for box in boxes) <= figure.bbox.x1


def test_videos_that_are_shorter_than_a_window_get_a_table_without_drift(draw):
    report = build_report(make_video("a", num_frames=12), make_video("b", num_frames=12))
    assert build_table_1(report).drift_curves == {}
    assert draw(report) is None


def test_a_curve_on_the_first_frames_ends_at_the_mean_of_the_table():
    report = build_report(make_video("short", cuts=[852, 912], num_frames=957), make_video("long", num_frames=1437))
    points = report.summary.query("metric == 'scuts' and method == 'short' and reading == 'prefix'")
    assert points["mean"].dropna().iloc[-1] == report.rows[0].scores["scuts"].mean == 2
