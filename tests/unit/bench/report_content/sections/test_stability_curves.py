"""A point of a curve is Table 1's mean in a time window, and the other scores over time follow the same rules."""

from dataclasses import replace

import numpy as np
import pytest

from bench import load
from bench.analysis.broken import ENDS_EARLY
from bench.config.prompt import Prompt
from bench.report_content.sections.stability_curves import (
    score_in_windows,
    summarize_windows,
)
from bench.report_content.sections.timelines import summarize_time_windows
from bench.reporting.figures.style import create_figure
from bench.reporting.interchange.data_files import tabulate_segments, tabulate_summaries, tabulate_worst_windows
from bench.reporting.tables.drift_cells import format_drift
from bench.reporting.tables.over_time import format_drift_markdown
from bench.store.store import Store
from metrics.curves import compute_curve
from tests.support.curve_runs import FPS, METRICS, NUM_FRAMES, build_report, describe_run, make_video
from tests.support.sample_run import PROMPTS
from tests.support.table_1 import write_formats

SEEDS = range(6)

"""MAWE is the warp error of `make_video` divided by this."""


def make_random_run(seed, *, is_uniform):
    """Return a report with failed, missing, unscored and undefined videos, and with several seeds for some prompts.

    Unless the run is uniform, it also has broken videos, and its videos differ in length and frame rate.
    """
    rng = np.random.default_rng(seed)
    num_frames, fps = int(rng.integers(24, 200)), rng.choice([8.0, 10.0, 29.97])
    shared_frames = int(rng.choice([1, 13, 16]))
    videos = []
    for method in ("a", "b", "c"):
        for index in range(rng.integers(2, 13)):
            if not is_uniform:
                num_frames = int(rng.choice([5, 17, 60, 61, 75, 97, 400], p=[0.1, 0.1, 0.3, 0.2, 0.1, 0.15, 0.05]))
                fps = rng.choice([1.0, 10.0, 16.0, 29.97], p=[0.05, 0.65, 0.2, 0.1])
            errors = rng.uniform(1, 90, num_frames - 1)
            fault = rng.choice(["none", "failed", "unscored", "undefined"], p=[0.7, 0.1, 0.1, 0.1]) if index else "none"
            if is_uniform and fault != "unscored":  # The worst windows do not add up to the worst video.
                fault = "none"
            if fault == "undefined":
                errors[rng.integers(len(errors))] = np.nan
            prompt_number, video_seed = divmod(index, 2)
            video = make_video(
                method,
                error=errors,
                clip=rng.uniform(0.1, 0.9, num_frames),
                cuts=[frame for frame in range(2, num_frames - 2) if rng.random() < 0.2],
                num_frames=num_frames,
                fps=float(fps),
                prompt=Prompt(f"p{prompt_number}", f"Prompt {prompt_number}"),
                seed=video_seed,
                key=f"{method}{index}",
                seams=(shared_frames,) if shared_frames < num_frames else (),
                broken="blank" if not is_uniform and rng.random() < 0.2 else "",
            )
            if fault in ("failed", "unscored"):
                video = replace(video, status="failed" if fault == "failed" else "ok", scores={})
            videos.append(video)
    return build_report(*videos, continuing=("a", "b") if seed % 2 else ())


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
def test_the_windows_of_equally_long_videos_add_up_to_the_mean_of_the_table(seed):
    report = make_random_run(seed, is_uniform=True)
    points = report.table_1.curves.summarize()
    fps = report.results.records[0].fps
    assert points.groupby(["method", "metric"]).ngroups == 9
    for (method, metric), curve in points.groupby(["method", "metric"]):
        in_table = next(row for row in report.rows if row.method == method).scores[metric]
        seconds = curve["stop_seconds"] - curve["start_seconds"]
        frames = (seconds * fps).round()
        if metric == "scuts":
            total = (curve["mean"] * seconds / 60).sum()
        elif metric == "mawe":  # The motion is constant, so this is a mean over frame pairs.
            total = np.average(curve["mean"], weights=frames - (curve["start_seconds"] == 0))  # Frame 0 ends no pair.
        else:
            total = np.average(curve["mean"], weights=frames)
        assert len(curve) > 1
        assert total == pytest.approx(in_table.mean, rel=1e-12)
        assert {*curve["videos"]} == {in_table.n}


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
def test_one_window_over_the_whole_video_equals_the_table(seed):
    report = make_random_run(seed, is_uniform=False)
    results = report.results
    edges = {row.method: [0.0, results.durations.max()] for row in report.rows}
    for metric in results.info.metrics:
        points = summarize_windows(results, score_in_windows(results, metric, edges)).set_index("method")
        for row in report.rows:
            in_table, point = row.scores[metric.name], points.loc[row.method]
            minutes = 1.0
            if metric.name == "scuts":
                counted = [
                    video
                    for video in results.finished(row.method)
                    if video.scores or video.broken or ENDS_EARLY in video.flags
                ]
                minutes = np.mean([video.num_frames / video.fps / 60 for video in counted])
            expected = np.array([in_table.mean, in_table.low, in_table.high], dtype=float)
            np.testing.assert_allclose(point[["mean", "low", "high"]].to_numpy(float) * minutes, expected, rtol=1e-12)
            assert point["videos"] == in_table.n


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
def test_every_frame_pair_and_cut_of_any_video_counts_in_exactly_one_window(seed):
    videos = [video for video in make_random_run(seed, is_uniform=False).results.sources.records if video.scores]
    videos = [video for video in videos if video.scores["mawe"].value is not None]
    videos = {video.key: replace(video, method=video.key, broken="") for video in videos}  # A curve is one video.
    stored = [replace(video, scores={name: video.scores[name] for name in METRICS}) for video in videos.values()]
    report = build_report(*stored, continuing=videos if seed % 2 else ())
    points = report.table_1.curves.summarize()
    assert points.groupby(["method", "metric"]).ngroups == 3 * len(videos)
    for (key, metric), curve in points.groupby(["method", "metric"]):
        video = videos[key]
        starts, stops = ((curve[name] * video.fps).round() for name in ("start_seconds", "stop_seconds"))
        weights = {
            "clip": (stops - starts) / video.num_frames,
            "mawe": (stops - starts.clip(lower=1)) / (video.num_frames - 1),
            "scuts": (stops - starts) / video.fps / 60,
        }
        assert (curve["mean"] * weights[metric]).sum() == pytest.approx(video.scores[metric].value, rel=1e-12)


def select_curve(report, method, metric):
    points = report.table_1.curves.summarize()
    return points[(points["method"] == method) & (points["metric"] == metric)]


@pytest.mark.slow
def test_a_pair_and_a_cut_belong_to_the_window_of_their_later_frame():
    errors = np.zeros(NUM_FRAMES - 1)
    errors[79] = 80  # from frame 79 to frame 80
    report = build_report(make_video("a", error=errors, cuts=[79, 160]))
    assert select_curve(report, "a", "mawe")["mean"].tolist() == pytest.approx([0, 1, 0])
    assert select_curve(report, "a", "scuts")["mean"].tolist() == pytest.approx([7.5, 0, 7.5])


@pytest.mark.slow
def test_a_video_that_ends_within_a_window_does_not_change_a_steady_rate_of_cuts():
    videos = []
    for prompt, num_frames in zip(PROMPTS, (240, 200, 180), strict=True):
        videos.append(make_video("a", cuts=range(10, num_frames, 20), num_frames=num_frames, prompt=prompt))
    curve = select_curve(build_report(*videos), "a", "scuts")
    assert curve["videos"].tolist() == [3, 3, 3]
    assert curve["mean"].tolist() == pytest.approx([30, 30, 30])


@pytest.mark.slow
def test_a_curve_ends_with_the_longest_video_of_its_model():
    report = build_report(make_video("a"), make_video("b", num_frames=170), make_video("c", num_frames=130))
    stops = {method: select_curve(report, method, "mawe")["stop_seconds"].tolist() for method in "abc"}
    assert stops == {"a": [8, 16, 24], "b": [8, 17], "c": [8, 13]}


@pytest.mark.slow
def test_the_shared_first_chunk_is_a_window_of_its_own_and_no_part_of_the_drift():
    steady = [0.9] * 16 + [0.5] * (NUM_FRAMES - 16)
    videos = [make_video("steady", clip=steady, seams=(16, 32)), make_video("falling", clip=(0.9, 0.6))]
    report = build_report(*videos, continuing=["steady"])
    for method in ("steady", "falling"):
        assert select_curve(report, method, "mawe")["stop_seconds"].tolist() == pytest.approx([1.6, 9.1, 16.5, 24])
    assert select_curve(report, "steady", "clip")["mean"].tolist() == pytest.approx([90] + [50] * 6)
    drifts = {method: format_drift(curve) for method, curve in report.table_1.curves.drifts.items()}
    assert drifts == {"steady": "0.0", "falling": "-23"}

    # The other drifts include the chunk, which fills 16 of the first 50 frames.
    clip = report.summary.query("method == 'steady' and metric == 'clip'").set_index("reading")["mean"]
    assert clip["last"] - clip["first"] == pytest.approx((50 - 90) * 16 / 50)
    text = format_drift_markdown(report)
    assert "includes any shared first chunk" in text
    assert "Table 1's CLIP trend starts after any shared first chunk" in text


@pytest.mark.slow
@pytest.mark.parametrize(("num_frames", "seams"), [(16, ()), (20, (16,))])
def test_videos_that_end_soon_after_the_first_chunk_have_curves_but_no_drift(num_frames, seams):
    report = build_report(make_video("a", clip=(0.9, 0.6), num_frames=num_frames, seams=seams), continuing=["a"])
    assert len(select_curve(report, "a", "clip")) == 2
    assert report.table_1.curves.drifts == {}


@pytest.mark.slow
@pytest.mark.parametrize(("num_videos", "windows"), [(1, "4.0 s windows"), (10, "3.0 s windows")])
def test_the_drift_states_the_length_of_its_windows_wherever_it_is_shown(num_videos, windows):
    report = build_report(*(make_video("a", prompt=Prompt(f"p{n}", f"Prompt {n}")) for n in range(num_videos)))
    formats = write_formats(report)
    for name in ("terminal", "page", "table1.txt", "drift.md"):
        assert windows in " ".join(formats[name].split()), name


def test_the_drift_gives_a_range_if_the_last_window_of_a_model_is_shorter():
    videos = [make_video("a"), make_video("b"), make_video("c", num_frames=110)]
    assert build_report(*videos).table_1.drift_windows == "3.0 to 4.0 s windows"


def test_the_drift_is_the_mean_of_each_videos_own_change():
    videos = [make_video("a", clip=[0.8] * 200 + [0.79] * 40, prompt=prompt) for prompt in PROMPTS[1:]]
    videos.append(make_video("a", clip=[0.3] * 40 + [0.26] * 40, num_frames=80))
    assert format_drift(build_report(*videos).table_1.curves.drifts["a"]) == "-2.0"


def test_steady_videos_of_different_lengths_have_no_drift():
    videos = [make_video("a", clip=(0.2, 0.2), prompt=PROMPTS[0])]
    videos += [make_video("a", num_frames=120, prompt=prompt) for prompt in PROMPTS[1:]]
    assert format_drift(build_report(*videos).table_1.curves.drifts["a"]) == "0.0"


def make_flaky_videos(black_frames=NUM_FRAMES):
    """Return the videos of two models. The worse model has a black video, whose warp error is 0."""
    videos = [make_video("sound", error=2, prompt=prompt) for prompt in PROMPTS]
    videos += [make_video("flaky", error=2.5, prompt=prompt) for prompt in PROMPTS[1:]]
    return [*videos, make_video("flaky", error=0.0, num_frames=black_frames, broken="blank")]


@pytest.mark.slow
@pytest.mark.parametrize("black_frames", [NUM_FRAMES, 2 * NUM_FRAMES, 5 * NUM_FRAMES])
def test_a_broken_video_does_not_improve_a_curve(black_frames):
    means = select_curve(build_report(*make_flaky_videos(black_frames)), "flaky", "mawe")["mean"]
    assert {*means.round(9)} == {2.5}


@pytest.mark.slow
def test_a_broken_video_improves_no_other_mean_over_time_but_keeps_its_own_values():
    report = build_report(*make_flaky_videos(), make_video("black", error=0.0, broken="blank"))
    summaries = tabulate_summaries(report)
    for table in (summaries["timelines.csv"], summaries["curves.csv"], summarize_time_windows(report.results)):
        assert {*table.query("method == 'flaky' and metric == 'mawe'")["mean"].round(9)} == {2.5}
    assert tabulate_worst_windows(report).query("method == 'black' and metric == 'mawe'")["value"].tolist() == [0]


def test_a_broken_video_does_not_improve_the_plot_of_loaded_scores(tmp_path):
    videos = make_flaky_videos()
    store = Store(tmp_path)
    store.open(replace(describe_run(videos), plugins=()))
    for video in videos:
        store.save(replace(video, video_bytes=1))
    scores = load(tmp_path, all_runs=True)
    axes = scores.plot_over_time("mawe", create_figure(4, 3).add_subplot())
    assert {line.get_label(): {*line.get_ydata().round(9)} for line in axes.lines} == {"Sound": {2}, "Flaky": {2.5}}
    assert scores.over_time("mawe")["value"].min() == 0


@pytest.mark.parametrize("loss", ["error", "truncated", "undefined"])
def test_a_lost_video_counts_in_every_mean_over_time(tmp_path, loss):
    prompts = [Prompt(f"p{number}", f"Prompt {number}") for number in range(3)]
    videos = [make_video("sound", error=error, prompt=own) for error, own in zip((1, 1, 7), prompts, strict=True)]
    videos += [make_video("flaky", error=1, prompt=prompt) for prompt in prompts[:2]]
    whole = make_video("flaky", error=1, prompt=prompts[2])
    lost = {
        "error": replace(whole, status="failed", reason="out of memory", num_frames=0, fps=0.0, scores={}),
        "truncated": make_video("flaky", error=1, prompt=prompts[2], num_frames=100),
        "undefined": whole.with_scores({"mawe": replace(whole.scores["mawe"], value=None, series={})}),
    }
    videos.append(lost[loss])
    report = build_report(*videos)
    (mean,) = {round(row.scores["mawe"].mean, 9) for row in report.rows}
    for table in (tabulate_summaries(report)["timelines.csv"], summarize_time_windows(report.results)):
        assert {*table.query("metric == 'mawe'")["mean"].round(9)} == {mean}

    store = Store(tmp_path)
    store.open(replace(describe_run(videos), plugins=()))
    for video in videos:
        store.save(replace(video, video_bytes=1))
    axes = load(tmp_path, all_runs=True).plot_over_time("mawe", create_figure(4, 3).add_subplot())
    assert [{*line.get_ydata().round(9)} for line in axes.lines] == [{mean}] * 2


def test_no_other_output_over_time_drops_the_pairs_at_its_borders():
    errors = np.where(np.arange(1, NUM_FRAMES) % 4 == 0, 4.0, 0.0)  # A seam before every fourth frame.
    report = build_report(make_video("a", error=errors))
    timeline = tabulate_summaries(report)["timelines.csv"].query("metric == 'mawe' and start > 0")
    assert {*timeline["mean"].round(9)} == {1}
    segments = tabulate_segments(report).query("metric == 'mawe'")
    assert segments["value"].tolist() == pytest.approx([96 / 99, 1, 1])


def test_the_values_of_one_video_over_time_cover_all_its_pairs():
    errors = np.random.default_rng(0).uniform(1, 90, 56)
    score = make_video("a", error=errors, num_frames=57).scores["mawe"]
    curve = compute_curve(METRICS["mawe"].cls(), score.series, 57, FPS)
    assert curve["frame"].tolist() == [0, 16, 32]
    assert np.average(curve["value"], weights=[15, 16, 25]) == pytest.approx(score.value)


@pytest.mark.slow
@pytest.mark.parametrize("cut", [78, 79, 80, 81])
def test_a_cut_lies_in_the_window_of_its_frame_in_every_output(cut):
    video = make_video("a", cuts=[cut], fps=8.0)
    report = build_report(video)
    segments = tabulate_segments(report).query("metric == 'scuts'")
    assert segments["value"].tolist() == [cut < 80, cut >= 80, 0]
    assert (select_curve(report, "a", "scuts")["mean"] > 0).tolist() == [cut < 80, cut >= 80, False]
    timeline = tabulate_summaries(report)["timelines.csv"].query("metric == 'scuts' and mean > 0")
    assert timeline["start"].tolist() == [start for start in range(0, NUM_FRAMES, 4) if start <= cut < start + 16]
    curve = compute_curve(METRICS["scuts"].cls(), video.scores["scuts"].series, NUM_FRAMES, video.fps)
    assert curve.query("value > 0")["frame"].tolist() == [cut - cut % 16]
