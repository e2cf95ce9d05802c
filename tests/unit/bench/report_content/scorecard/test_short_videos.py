"""A short video hides no failure of another video, in the gate or in the report."""

import random
from dataclasses import replace

import pytest

from bench.analysis.loader import LoadedResults
from bench.gate.gate import CompareOptions, compare_versions
from bench.gate.runs import combine_versions
from bench.report_content.sections.build import build_full_report
from bench.report_content.sections.report_options import ReportOptions
from tests.support.reports import make_sources
from tests.support.series.stillness import stillness
from tests.support.stable_runs import stability_run, stability_scores

FPS = 10.0
FRAMES = 300
CAUSES = ("freeze", "cuts", "degradation")


def score_video(num_frames, cause="", frame=0):
    """Return the scores of the first `num_frames` frames of a video that fails at `frame`."""
    onset = frame / FPS if cause == "degradation" and frame < num_frames else None
    frozen = range(frame, FRAMES) if cause == "freeze" else ()
    cuts = (frame - 100, frame - 50, frame) if cause == "cuts" else ()
    return stability_scores(onset, num_frames=num_frames, fps=FPS) | stillness(num_frames, frozen, cuts)


def make_run(cause, frame, lengths, videos=8):
    """Return a clean old model and a failing new one. `lengths` has the frames of short videos by (model, index)."""
    scores = {
        "old": [score_video(lengths.get(("old", index), FRAMES)) for index in range(videos)],
        "new": [score_video(lengths.get(("new", index), FRAMES), cause, frame) for index in range(videos)],
    }
    info, records = stability_run(scores)
    sized = []
    for position, record in enumerate(records):
        index = position % videos
        num_frames = lengths.get((record.method, index), FRAMES)
        sized.append(replace(record, num_frames=num_frames, fps=FPS, source=f"{record.method}/{index}.mp4"))
    return make_sources(info, sized)


def run_gate(sources, **options):
    versions = combine_versions((sources, "old", "Old"), (sources, "new", "New"))
    return compare_versions(versions, CompareOptions(fail_if_worse=True, **options))


def draw_case(seed, shortest):
    rng = random.Random(seed)
    short_video = rng.choice(["old", "new"]), rng.randrange(8)
    cause = CAUSES[seed % len(CAUSES)]
    frame = rng.randrange(235, 256) if cause == "freeze" else rng.randrange(272, 290)
    return cause, frame, {short_video: rng.randrange(shortest, 272)}


@pytest.mark.parametrize("seed", range(6))
def test_shortening_one_video_never_hides_the_other_failures_from_the_gate(seed):
    cause, frame, lengths = draw_case(seed, shortest=270 if seed % 2 else 100)
    (((model, index), num_frames),) = lengths.items()
    assert not run_gate(make_run(cause, frame, {})).passed

    comparison = run_gate(make_run(cause, frame, lengths), allow_missing=True)
    assert not comparison.passed
    assert "not compared" not in {row.verdict for row in comparison.rows}
    shortened = f"{index}.mp4 of {model.title()} ends after {num_frames / FPS:g} of 30 s"
    assert (shortened if num_frames >= 270 else f"{model.title()} lost {index}.mp4") in " ".join(comparison.notes)


def test_a_truncated_new_video_is_missing():
    run = make_run("", 0, {("new", 3): 269, ("new", 4): 270, ("old", 5): 120})
    assert run_gate(run).failures["time_to_failure"] == ("scores are missing: New: 1 × truncated video (3.mp4)",)
    assert run_gate(run, allow_missing=True).passed


@pytest.mark.parametrize("model", ["old", "new"])
def test_versions_are_not_compared_if_more_than_a_quarter_of_their_pairs_differ_much_in_length(model):
    shorter = run_gate(make_run("", 0, {(model, index): 120 for index in range(3)}), allow_missing=True)
    assert "with the same --frames" in shorter.failures["time_to_failure"][0]


@pytest.mark.parametrize("seed", range(3))
def test_no_model_is_green_beside_a_failure_that_the_report_lists(seed):
    cause, frame, lengths = draw_case(seed, shortest=270)
    report = build_full_report(LoadedResults(make_run(cause, frame, lengths)), ReportOptions())
    assert report.duration_note
    rows = {row.model.method: row for row in report.scorecard.rows}
    assert rows["old"].holds_up
    assert not rows["new"].holds_up
    assert rows["new"].stability.causes[cause] >= 7
    assert rows["new"].model.scores["time_to_failure"].mean <= min(lengths.values()) / FPS
