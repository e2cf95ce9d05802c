"""In every figure, the models can be told apart without color, and their labels are distinct, whole and visible."""

from dataclasses import replace
from itertools import combinations

import pandas as pd
import pytest
from matplotlib.text import Text

from bench.reporting.figures import saving
from bench.reporting.figures.model_labels import measure_text, wrap_label
from bench.reporting.figures.model_plot import ModelPlot
from bench.reporting.figures.style import choose_line_style, paper_style
from bench.reporting.figures.time_curves import draw_time_curves
from bench.reporting.folder import ReportFolder
from bench.reporting.tables.display import MAX_TITLE_LENGTH, with_distinct_titles
from tests.support.curve_runs import build_report, make_video


def build_titled_report(titles):
    return build_report(*(make_video(f"m{index}", num_frames=4, title=title) for index, title in enumerate(titles)))


@pytest.mark.parametrize(
    ("num_models", "setting"),
    [(3, "checkpoint=runs/large/step_"), (7, "guidance_scale=7."), (7, "checkpoint=runs/large/step_"), (17, "lr=1e-")],
    ids=["legend", "two panels per row", "one panel per row", "heat map"],
)
def test_the_titles_of_a_sweep_break_only_between_words(num_models, setting, tmp_path, monkeypatch):
    figures = []
    monkeypatch.setattr(saving, "save_svg", lambda figure, *_: saving.SavedFigure("", 0, 0, "", ""))
    monkeypatch.setattr(saving, "save_pdf", lambda figure, *_: figures.append(figure))
    titles = [f"_Ours ({setting}{index}, use_dynamic_cfg=True)" for index in range(num_models)]
    report = replace(build_titled_report(titles), highlight="m1")
    point = {"metric": "mawe", "mean": 1.0, "low": 0.5, "high": 2.0, "n": 1}
    windows = [
        {**point, "method": row.method, "start_seconds": start, "stop_seconds": start + 1}
        for row in report.rows
        for start in (0, 1)
    ]
    draw_time_curves(with_distinct_titles(report), pd.DataFrame(windows), ReportFolder(tmp_path))
    (figure,) = figures
    figure.draw_without_rendering()

    labels = [text for text in figure.findobj(Text) if text.get_visible() and "Ours" in text.get_text()]
    assert sorted(text.get_text().replace("\n", " ") for text in labels) == sorted(titles)
    assert min(text.get_fontsize() for text in labels) >= 7
    boxes = [text.get_window_extent() for text in labels]
    assert all(figure.bbox.contains(*corner) for box in boxes for corner in box.corners())
    assert not any(first.overlaps(second) for first, second in combinations(boxes, 2))
    assert not any(box.overlaps(axes.bbox) for box in boxes for axes in figure.axes)


@pytest.mark.parametrize(
    ("label", "lines"),
    [
        ("lr=1e-4,warmup=500,decay=0.1", ["lr=1e-4,warmup=", "500,decay=0.1"]),
        ("self-forcing-dmd_1e-40000", ["self-forcing-dmd_", "1e-40000"]),
        ("x" * 20, ["x" * 17, "x" * 3]),
        ("$5 or $6", [r"\$5 or \$6"]),
    ],
)
def test_a_word_that_is_wider_than_a_line_breaks_at_its_punctuation(label, lines):
    assert wrap_label(label, 1.0).split("\n") == lines
    assert max(map(measure_text, lines)) <= 1.0


def test_two_labels_never_look_alike():
    long_titles = [f"{'x' * 50}{size}{'y' * 50}{tail}{'z' * 50}" for size, tail in ("1a", "2a", "2b")]
    report = with_distinct_titles(build_titled_report(["My model", "My  model", *long_titles]))
    titles = [row.title for row in report.rows]
    assert titles[:2] == ["My model [m0]", "My model [m1]"]
    assert len(set(titles)) == 5
    assert max(map(len, titles)) <= MAX_TITLE_LENGTH


@pytest.mark.slow
def test_lines_differ_without_color_and_ranked_models_get_the_first_styles():
    videos = [make_video(method, num_frames=4) for method in ("still", *(f"m{index}" for index in range(20)))]
    report = build_report(*videos)
    styles = [choose_line_style(report, row.method) for row in report.rows]
    assert len({(style["marker"], style["linestyle"]) for style in styles}) == len(videos)
    assert choose_line_style(report, "m0") == choose_line_style(build_report(videos[1]), "m0")


def test_the_highlighted_model_is_found_by_its_name_and_not_by_its_label():
    report = replace(build_titled_report(["A", "B"]), highlight="m1")
    with paper_style():
        plot = ModelPlot(report, {"m0": "Ours", "m1": "Ours (3 of 4)"}, "Title", "unit", "time (s)")
    for method in ("m0", "m1"):
        plot.draw_line(method, [0, 1], [0, 1])
    assert [line.get_linewidth() > 1.5 for line in plot.axes.lines] == [False, True]
    assert [text.get_fontweight() for text in plot.figure.legends[0].get_texts()] == ["normal", "bold"]
