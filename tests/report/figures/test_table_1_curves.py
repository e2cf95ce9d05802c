"""The curves of Table 1 are exact, are in their CSV file, and name each model once."""

import io
from dataclasses import replace
from html import unescape
from itertools import combinations, pairwise

import numpy as np
import pandas as pd
import pytest
from matplotlib.text import Text

from bench.config.prompt import Prompt
from bench.report_content.sections.report_options import ReportOptions
from bench.reporting import write_report
from bench.reporting.figures import saving, table_1_curves
from bench.reporting.figures.curves_caption import write_windows_caption
from bench.reporting.figures.table_1_curves import select_table_1_curves
from bench.reporting.folder import ReportFolder
from bench.reporting.interchange.csv_text import format_csv
from bench.reporting.tables.display import with_distinct_titles
from bench.reporting.tables.drift_cells import format_drift
from bench.store.records import StoredScore
from bench.store.store import Store
from tests.support.curve_runs import FPS, NUM_FRAMES, build_report, describe_run, make_video
from tests.support.sample_run import PROMPTS


@pytest.fixture
def draw(tmp_path, monkeypatch):
    """Return a function that draws the curves of a report, and returns the figure of a PDF file."""
    figures = {}
    monkeypatch.setattr("matplotlib.figure.Figure.savefig", lambda figure, path, **options: path.touch())
    for module in (saving, table_1_curves):
        monkeypatch.setattr(module, "save_pdf", lambda figure, name, *_, **__: figures.update({name: figure}))
    monkeypatch.setattr(table_1_curves, "_list_cumulative_panels", lambda report, results: [])

    def draw_curves(report, name="curves-column.pdf"):
        table_1_curves.draw_table_1_curves(with_distinct_titles(report), report.table_1, ReportFolder(tmp_path))
        return figures.get(name)

    return draw_curves


def make_random_videos(method, count, *, num_frames=NUM_FRAMES, fps=FPS):
    rng = np.random.default_rng([count, num_frames, *method.encode()])
    videos = []
    for index in range(count):
        changes = {"error": rng.uniform(20, 90, num_frames - 1), "clip": rng.uniform(0.5, 0.9, 2)}
        changes["cuts"] = sorted({79, 80, *rng.integers(2, num_frames - 2, 3).tolist()})  # On both sides of an edge.
        prompt = Prompt(f"p{index}", f"Prompt {index}")
        videos.append(make_video(method, num_frames=num_frames, fps=fps, prompt=prompt, **changes))
    return videos


def score_by_hand(video, metric, start_seconds, stop_seconds):
    """Return a video's score in a window, without any code of the product."""
    start, stop = round(start_seconds * video.fps), round(stop_seconds * video.fps)
    series = video.scores[metric].series
    if metric == "clip":
        return 100 * np.mean(series["cosine"][start:stop])
    if metric == "scuts":
        return sum(cut in range(start, stop) for cut in series["cuts"]) * 60 * video.fps / (stop - start)
    pairs = range(max(0, start - 1), stop - 1)
    return sum(series["warp_error"][pair] for pair in pairs) / sum(series["motion_squared"][pair] for pair in pairs)


@pytest.mark.slow
@pytest.mark.parametrize(("num_prompts", "num_windows"), [(4, 3), (12, 4), (30, 6)])
def test_every_drawn_point_is_in_the_csv_file_and_follows_from_the_stored_series(draw, num_prompts, num_windows):
    partial = make_random_videos("partial", num_prompts)
    partial[0] = replace(partial[0], status="failed", scores={})
    videos = [
        *make_random_videos("whole", num_prompts),
        *make_random_videos("faster", num_prompts, num_frames=384, fps=16.0),
        *partial,
        *make_random_videos("still", num_prompts),
    ]
    report = build_report(*videos)
    table = pd.read_csv(io.StringIO(format_csv(report.table_1.curves.points)))
    assert [*table] == ["method", "metric", "start_seconds", "stop_seconds", "mean", "low", "high", "videos"]
    assert {*table["method"]} == {"whole", "faster", "partial"}

    for point in table.itertuples():
        window = (point.metric, point.start_seconds, point.stop_seconds)
        intact = [score_by_hand(video, *window) for video in videos if video.status == "ok"]
        worst = min(intact) if point.metric == "clip" else max(intact)
        own_videos = [video for video in videos if video.method == point.method]
        scores = [score_by_hand(video, *window) if video.status == "ok" else worst for video in own_videos]
        assert (point.mean, point.videos) == (pytest.approx(np.mean(scores)), len(scores))
        assert not min(scores) - 1e-9 > point.low
        assert not max(scores) + 1e-9 < point.high

    for metric, axes in zip(("mawe", "scuts", "clip"), draw(report).axes, strict=True):
        lines = [line for line in axes.lines if line.get_label() in {*table["method"]}]
        assert len(lines) == 3
        for line, bars in zip(lines, axes.collections, strict=True):
            points = table[(table["metric"] == metric) & (table["method"] == line.get_label())]
            edges = np.linspace(0, 24, 1 + num_windows * (2 if metric == "clip" else 1))
            assert points[["start_seconds", "stop_seconds"]].to_numpy() == pytest.approx(np.array([*pairwise(edges)]))
            assert np.array(line.get_ydata()) == pytest.approx(points["mean"].to_numpy())
            assert (points["start_seconds"].lt(line.get_xdata()) & points["stop_seconds"].gt(line.get_xdata())).all()
            drawn_intervals = [segment[:, 1] for segment in bars.get_segments() if len(segment)]
            assert np.ravel(drawn_intervals) == pytest.approx(points[["low", "high"]].dropna().to_numpy().ravel())

    clip = table.query("metric == 'clip' and method == 'whole'")["mean"].tolist()
    assert report.table_1.curves.drifts["whole"] == pytest.approx(clip)


@pytest.mark.slow
def test_the_drift_is_the_change_from_the_first_window_to_the_last():
    table = build_report(make_video("a", clip=(0.9, 0.6)), make_video("b")).table_1
    assert {method: format_drift(curve) for method, curve in table.curves.drifts.items()} == {"a": "-25", "b": "0.0"}


def test_neither_a_trivial_baseline_nor_an_outlier_flattens_the_axis(draw):
    spike = np.where(np.arange(NUM_FRAMES - 1) == 100, 1e5, 6.0)
    models = [make_video(f"m{level}", error=level) for level in (5.0, 7.0, 8.0)]
    report = build_report(*models, make_video("spiky", error=spike), make_video("still", error=0.001))
    mawe, _, _ = draw(report).axes
    low, high = mawe.get_ylim()
    assert 1 < high / low < 2
    assert [text.get_text() for text in mawe.texts] == ["Spiky off scale: up to 1255.9"]


def test_the_axis_grows_for_an_outlier_just_above_the_intervals(draw):
    prompts = [Prompt(f"p{index}", f"Prompt {index}") for index in range(4)]
    videos = [make_video("high", error=100.0, prompt=prompt) for prompt in prompts]
    for level in range(3):
        errors = zip((10.0, 20.0, 80.0, 90.0), prompts, strict=True)
        videos += [make_video(f"m{level}", error=error + level, prompt=prompt) for error, prompt in errors]
    mawe, _, _ = draw(build_report(*videos)).axes
    assert mawe.get_ylim()[1] > 100


@pytest.mark.slow
@pytest.mark.parametrize(("name", "width"), [("curves-column.pdf", 3.25), ("curves.pdf", 6.875)])
def test_each_model_is_named_once_in_full_and_no_text_is_small_or_hidden(draw, name, width):
    long_titles = [f"CogVideoX-diffusers-finetuned-{size}b-with-a-long-tail-of-settings" for size in (2, 5)]
    titles = [*long_titles, "_mine", "Twin", "Twin", *(f"Model {letter}" for letter in "ABCDEFGH")]
    report = build_report(*(make_video(f"m{index}") for index in range(len(titles))))
    rows = [replace(row, title=title) for row, title in zip(report.rows, titles, strict=True)]
    rows[2] = replace(rows[2], planned=2)
    figure = draw(replace(report, rows=tuple(rows)), name)
    figure.draw_without_rendering()

    (legend,) = figure.legends
    labels = [text.get_text().replace("-\n", "-") for text in legend.get_texts()]
    assert labels == [*long_titles, "_mine (1/2 videos)", "Twin [m3]", "Twin [m4]", *titles[5:]]
    samples = [(line.get_marker(), line.get_color()) for line in legend.get_lines()]
    assert samples == [(line.get_marker(), line.get_color()) for line in figure.axes[0].lines]
    assert figure.get_figwidth() == width
    assert min(text.get_fontsize() for text in figure.findobj(Text) if text.get_text()) >= 7
    boxes = [part.get_tightbbox() for part in (legend, *figure.axes, *figure.texts)]
    assert [pair for pair in combinations(boxes, 2) if pair[0].overlaps(pair[1])] == []
    assert all(box.x0 >= 0 and box.x1 <= figure.bbox.x1 and box.y0 >= 0 for box in boxes)


@pytest.mark.slow
@pytest.mark.parametrize(("num_models", "highlight", "with_bars"), [(4, "m1", 4), (5, "", 0), (5, "m1", 1)])
def test_more_than_four_models_have_no_offsets_and_bars_only_if_highlighted(draw, num_models, highlight, with_bars):
    videos = [video for index in range(num_models) for video in make_random_videos(f"m{index}", 3)]
    report = replace(build_report(*videos), highlight=highlight)
    figure = draw(report)
    clip = figure.axes[-1]
    assert len(clip.collections) == with_bars
    assert len({tuple(line.get_xdata()) for line in clip.lines}) == (1 if num_models > 4 else 4)
    assert figure.texts == []

    caption = write_windows_caption(report, select_table_1_curves(report, report.table_1))
    assert ("Bars" in caption, "of M1" in caption) == (with_bars > 0, with_bars == 1)
    assert ("offset" in caption) == (num_models == 4)


@pytest.mark.parametrize(("highlight", "labels"), [("", []), ("loop", ["Loop ‡"]), ("still", ["Still †"])])
def test_a_highlighted_model_has_a_curve_even_if_it_is_not_ranked(draw, highlight, labels):
    loop = make_video("loop")
    loop = replace(loop, scores={**loop.scores, "stillness": StoredScore(0.0, {"flag": "loop"}, version="1")})
    report = replace(build_report(make_video("a"), loop, make_video("still")), highlight=highlight)
    figure, points = draw(report), report.table_1.curves.points
    drawn = {"a", highlight} - {""}
    assert {*points["method"]} == drawn
    assert [{line.get_label() for line in axes.lines} for axes in figure.axes] == [drawn] * 3
    assert [text.get_text() for text in figure.legends[0].get_texts()] == ["A", *labels]
    assert ("‡ Not ranked: Loop (" in write_windows_caption(report, select_table_1_curves(report, report.table_1))) == (
        highlight == "loop"
    )


def test_the_caption_names_only_the_metrics_that_are_drawn():
    video = make_video("a")
    report = build_report(replace(video, scores={name: video.scores[name] for name in ("mawe", "scuts")}))
    assert write_windows_caption(report, select_table_1_curves(report, report.table_1)).startswith(
        "MAWE and SCuts in consecutive"
    )


@pytest.mark.slow
def test_the_caption_is_on_the_page_and_in_a_comment_of_the_latex_file(tmp_path, blank_figures):
    # No model has a MAWE for the first prompt, so nothing replaces the undefined scores.
    videos = [make_video("a", error=np.nan, seams=(16,)), make_video("b", error=np.nan)]
    videos += [make_video(method, prompt=PROMPTS[1], seams=(16,)) for method in "ab"]
    store = Store(tmp_path)
    store.open(replace(describe_run(videos, continuing=["a"]), plugins=()))
    for video in videos:
        store.save(replace(video, video_bytes=1))
    page = write_report(store, options=ReportOptions(all_runs=True))
    comment = page.with_name("table1.tex").read_text(encoding="utf-8").splitlines()[-1]
    assert comment == (
        "% MAWE, SCuts and CLIP in consecutive time windows, as means over 2 prompts. "
        "MAWE is a ratio of means, so its windows need not average to the table's value. "
        "Shaded: the shared first chunk. Models are offset within each window. "
        "MAWE uses the formula of the StreamingT2V paper's appendix (arXiv:2403.14773). "
        "Hollow markers: some videos have no value."
    )
    assert f'<code class="paste">{comment.removeprefix("% ")}</code>' in unescape(page.read_text(encoding="utf-8"))


def test_videos_that_are_shorter_than_a_window_get_a_table_without_drift(draw):
    report = build_report(make_video("a", num_frames=12), make_video("b", num_frames=12))
    assert report.table_1.curves.drifts == {}
    assert draw(report) is None


@pytest.mark.slow
def test_a_curve_on_the_first_frames_ends_at_the_mean_of_the_table():
    report = build_report(make_video("short", cuts=[852, 912], num_frames=957), make_video("long", num_frames=1437))
    points = report.summary.query("metric == 'scuts' and method == 'short' and reading == 'prefix'")
    assert points["mean"].dropna().iloc[-1] == report.rows[0].scores["scuts"].mean == 2
