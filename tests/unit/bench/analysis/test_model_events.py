"""Events are attributed to a model only if they line up under different prompts, for no other reason."""

from __future__ import annotations

from dataclasses import replace

import numpy as np
import pytest

from bench.analysis.model_events.pooling import pool_events
from bench.analysis.model_events.videos import VideoEvents, collect_video_events
from bench.analysis.results import Results
from bench.analysis.sentences.model_events import describe_model_events
from bench.reporting.figures.curves import select_curves
from bench.reporting.figures.timelines import draw_timelines
from bench.reporting.templates import format_results_markdown
from bench.reporting.terminal.summary import format_summary
from bench.store.records import StoredScore
from bench.studies.model_events import RELATED, UNRELATED, measure_finding_rate
from generators.api import MethodInfo, TextChange
from metrics.stability.stagnation import Stagnation
from tests.report.stable_runs import stability_run, stability_scores
from tests.support.reports import make_report, make_sources

FPS, LENGTH = 16.0, 960


def make_videos(events, fps=FPS, length=LENGTH):
    return [VideoEvents("a", str(prompt), fps, np.ones(length, bool), frames) for prompt, frames in enumerate(events)]


def describe(videos):
    return describe_model_events(pool_events(videos), {"a": "A"})


def test_resets_at_two_times_share_a_sentence_and_explain_their_jumps():
    events = [{"loop": [525, 801], "cut": [806]}] * 7 + [{"loop": [803]}] * 5 + [{}]
    assert describe(make_videos(events)) == [
        "A returns to its opening at 50.1 s in 12 of 13 videos and at 32.8 s in 7 of 13."
    ]


@pytest.mark.parametrize("shift", [0, 7])
def test_a_period_is_one_finding_whatever_its_phase(shift):
    events = [{"flash": range(72 + shift * video, LENGTH, 60)} for video in range(6)] + [{"cut": [492]}]
    assert describe(make_videos(events)) == ["A flashes every 3.75 s (60 frames) in 6 of 7 videos."]


def test_a_period_need_not_be_a_whole_number_of_frames():
    events = [{"cut": np.arange(30, LENGTH, 22.5).astype(int)}] * 8
    assert describe(make_videos(events, fps=0.0)) == ["A jumps every 22.5 frames in 8 of 8 videos."]


def test_videos_that_end_before_an_event_are_not_counted():
    videos = make_videos([{"freeze": [800]}] * 6) + make_videos([{}] * 20, length=80)
    assert describe(videos) == ["A freezes at 50.0 s in 6 of 6 videos."]


def test_many_seeds_of_two_prompts_prove_nothing():
    videos = make_videos([{"cut": [400]}] * 20)
    assert describe([replace(video, prompt=str(index % 2)) for index, video in enumerate(videos)]) == []


@pytest.mark.slow
@pytest.mark.parametrize("name", UNRELATED)
def test_at_most_one_report_in_twenty_has_a_false_finding(name):
    assert measure_finding_rate(UNRELATED[name], UNRELATED[name], prompts=13, trials=40) <= 0.05


@pytest.mark.parametrize("name", RELATED)
def test_true_events_are_found_although_some_are_missed(name):
    assert measure_finding_rate(RELATED[name], UNRELATED["rare"], prompts=13, trials=10) == 1


def make_jumping_run(frames, correlation=0.5, motion=2.0):
    """Return a run whose eight videos jump at the same frames."""
    is_jump = np.isin(np.arange(1, LENGTH), frames)
    series = {
        "difference": np.where(is_jump, 20.0, motion).tolist(),
        "correlation": np.where(is_jump, correlation, 1.0).tolist(),
        "frozen": np.where(is_jump, 0.0, motion == 0).tolist(),
    }
    scores = stability_scores(num_frames=LENGTH, fps=FPS) | {"stillness": StoredScore(0.0, {}, series, "2")}
    info, records = stability_run({"a": [scores] * 8})
    return info, [replace(record, num_frames=LENGTH, fps=FPS, seams=(), source="a.mp4") for record in records]


def describe_run(info, records):
    results = Results(make_sources(info, records))
    assert len(results.breaks) >= len(records)
    return describe(collect_video_events(results, ["a"]))


@pytest.mark.slow
def test_a_report_states_the_event_and_marks_it_in_the_timeline():
    report = make_report(*make_jumping_run([400]), {"stagnation": Stagnation})
    for text in (format_summary(report), format_results_markdown(report)):
        assert "A jumps at 25.0 s in 8 of 8 videos." in text
    panel = draw_timelines(report, select_curves(report, "sliding")).axes[0]
    assert panel.collections[-1].get_offsets().tolist() == [[400, 0]]


def test_keyframes_are_no_finding():
    assert describe_run(*make_jumping_run([250, 500, 750])) == ["A jumps every 15.62 s (250 frames) in 8 of 8 videos."]
    assert describe_run(*make_jumping_run([250, 500, 750], correlation=0.93)) == []


def test_duplicated_frames_are_no_finding():
    assert describe_run(*make_jumping_run(range(16, LENGTH, 16))) == ["A jumps every 1 s (16 frames) in 8 of 8 videos."]
    assert describe_run(*make_jumping_run(range(16, LENGTH, 16), motion=0.0)) == []


def test_prompt_switches_are_no_finding():
    info, records = make_jumping_run([165, 400])
    records = [replace(r, prompt=replace(r.prompt, changes=(TextChange(160, "rain"),))) for r in records]
    assert describe_run(info, records) == ["A jumps at 25.0 s in 8 of 8 videos."]


def test_the_end_of_a_declared_first_chunk_is_no_finding():
    info, records = make_jumping_run([81, 400])
    info = replace(info, method_infos={"a": MethodInfo("a", "A", paper="", licence="", continues_start=True)})
    records = [replace(record, seams=(80,), start="shared") for record in records]
    assert describe_run(info, records) == ["A jumps at 25.0 s in 8 of 8 videos."]


def test_an_opening_that_external_videos_share_is_no_finding():
    info, records = make_jumping_run([40, 80, 400])
    for index, record in enumerate(records):
        levels = [0.5] * 80 + [index / 10] * (LENGTH - 80)
        exposure = StoredScore(0.0, {}, dict.fromkeys(("luma", "contrast", "saturation"), levels))
        records[index] = replace(record, scores={**record.scores, "exposure": exposure})
    assert describe_run(info, records) == ["A jumps at 25.0 s in 8 of 8 videos."]
