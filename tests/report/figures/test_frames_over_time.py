"""`over-time.pdf` shows frames, failures and curves of the same videos on one time axis."""

from dataclasses import replace

import numpy as np
import pytest

from bench.reporting.figures.frames_over_time import (
    TimeAxis,
    draw_over_time,
    omit_trivial_baselines,
    select_video_curves,
)
from bench.reporting.figures.style import HIGHLIGHT_STYLE, TEXT_WIDTH, escape_label, paper_style
from tests.support.curve_runs import build_report, make_video
from tests.support.sample_run import PROMPTS
from tests.support.stable_runs import stability_scores


def test_the_curve_is_that_of_the_first_metric_that_has_one_and_of_the_shown_video():
    shown, other = make_video("a", error=3.0), make_video("a", error=9.0, prompt=PROMPTS[1])
    report = build_report(shown, other)
    selected = select_video_curves(report, [shown])
    assert selected.metric.name == "mawe"
    assert set(selected.curves["a"]["mean"]) == {3.0}
    assert select_video_curves(replace(report, columns=report.columns[::-1]), [shown]).metric.name == "clip"
    without_mawe = replace(shown, scores={"clip": shown.scores["clip"]})
    assert select_video_curves(build_report(without_mawe, other), [without_mawe]).metric.name == "clip"


def test_frames_failures_and_curves_share_the_time_axis():
    failing = make_video("a")
    failing = replace(failing, scores={**failing.scores, **stability_scores(6.0, num_frames=240, fps=10)})
    videos = [failing, make_video("b", fps=20.0)]  # They last 24 s and 12 s.
    report = replace(build_report(*videos), highlight="b")
    axis = TimeAxis(videos)
    frames = {
        video.method: [np.full((8, 8, 3), index, np.uint8) for index in axis.list_frames(video)] for video in videos
    }
    with paper_style():
        figure = draw_over_time(report, videos, axis, frames, select_video_curves(report, videos))

    *rows, plot = figure.axes
    assert figure.get_figwidth() == TEXT_WIDTH
    assert len({(axes.get_xlim(), *axes.get_position().intervalx) for axes in figure.axes}) == 1
    for row, video in zip(rows, videos, strict=True):
        centers = [np.mean(image.get_extent()[:2]) for image in row.images]
        assert centers == pytest.approx([image.get_array()[0, 0, 0] / video.fps for image in row.images], abs=0.11)
    assert len(rows[1].images) < len(rows[0].images)
    assert [{line.get_xdata()[0] for line in row.lines[1:]} for row in rows] == [{6.0}, set()]
    assert [max(line.get_xdata()) for line in plot.lines] == pytest.approx([23.2, 11.6])
    assert plot.lines[1].get_color() == HIGHLIGHT_STYLE["color"]


def draw(*videos):
    report, axis = build_report(*videos), TimeAxis(videos)
    frames = {video.method: [np.zeros((8, 8, 3), np.uint8)] * axis.num_frames for video in videos}
    with paper_style():
        return draw_over_time(report, videos, axis, frames, select_video_curves(report, videos))


def test_the_prompt_failures_and_missing_checks_are_named_beside_the_frames():
    failing = make_video("a", error=1.5)
    failing = replace(failing, scores={**failing.scores, **stability_scores(6.0, num_frames=240, fps=10)})
    figure = draw(failing, make_video("b", error=60.0))
    *rows, plot = figure.axes
    assert escape_label(PROMPTS[0].text) in figure.texts[0].get_text()
    assert [row.texts[-1].get_text()[-12:] for row in rows] == ["lur at 6.0 s", "for failures"]
    labels = [*figure.texts, *(text for row in rows for text in row.texts)]
    pictures = [image.get_window_extent() for row in rows for image in row.images]
    assert not any(label.get_window_extent().count_overlaps(pictures) for label in labels)
    low, high = plot.get_ylim()
    assert (plot.get_yscale(), sum(low <= tick <= high for tick in plot.get_yticks()) > 1) == ("log", True)


@pytest.mark.parametrize(
    ("present", "methods", "drawn"),
    [("a still", "", "a"), ("a still", "all", "a"), ("a still", "a,still", "a still"), ("still", "", "still")],
)
def test_a_trivial_baseline_is_drawn_only_if_it_is_named_or_alone(present, methods, drawn):
    videos = [make_video(method, num_frames=20) for method in present.split()]
    assert [video.method for video in omit_trivial_baselines(build_report(*videos), videos, methods)] == drawn.split()
