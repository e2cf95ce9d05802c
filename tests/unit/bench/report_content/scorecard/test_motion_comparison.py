"""The flag on static videos agrees with the time to failure, and no static model wins."""

from dataclasses import replace

import numpy as np
import pytest

from bench.reporting.terminal.report_summary import format_summary
from bench.store.records import StoredScore
from metrics.motion.stillness import Stillness
from metrics.scoring import VideoScorer
from tests.support.reports import make_report
from tests.support.sample_run import FPS
from tests.support.stable_runs import stability_run, stability_scores
from tests.support.tables import read_notes


def score_scene(seconds, *, has_motion):
    """Return the scores of a fixed picture, across which a dot may move."""
    frames = np.random.default_rng(0).integers(0, 128, (1, 96, 96, 3), np.uint8).repeat(round(seconds * FPS), axis=0)
    for index, frame in enumerate(frames if has_motion else ()):
        frame[40:43, 10 + index : 13 + index] = 255
    scorer = VideoScorer({"stillness": Stillness(flow="")}, "", FPS)
    scorer.update(frames)
    stillness = StoredScore(None).with_score(scorer.compute()["stillness"])
    assert stillness.parts["flag"] == "frozen"
    return stability_scores(num_frames=len(frames)) | {"stillness": stillness}


def report_on(videos, seconds):
    info, records = stability_run(videos)
    return make_report(info, [replace(record, num_frames=round(seconds * FPS)) for record in records])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("seconds", "has_motion", "failed", "word"),
    [(12, True, 0, "nearly static"), (5, True, 0, "nearly static"), (12, False, 8, "frozen"), (3, False, 0, "frozen")],
    ids=["quiet", "quiet and short", "frozen", "too short for a freeze"],
)
def test_a_quiet_scene_is_not_called_frozen_and_does_not_win(seconds, has_motion, failed, word):
    blurring = stability_scores(2.0, num_frames=round(seconds * FPS))
    static = score_scene(seconds, has_motion=has_motion)
    moving = replace(static["stillness"], value=0.0, parts={})
    report = report_on({"a": [static] * 8, "b": [blurring | {"stillness": moving}] * 8}, seconds)
    _, row = report.scorecard.rows
    assert (row.model.method, row.failed_text, row.findings) == ("a", f"{failed}/8", (f"{word} 8/8", "not ranked"))
    assert f"A is not ranked, because all 8 videos are {word}" in report.scorecard.verdict
    assert not row.holds_up
    assert "a" not in report.rankings["time_to_failure"].leaders


@pytest.mark.slow
def test_a_model_that_holds_up_with_one_quiet_scene_has_no_frozen_video():
    quiet = score_scene(12, has_motion=True)
    lively = quiet | {"stillness": replace(quiet["stillness"], parts={})}
    report = report_on({"a": [quiet, lively, lively]}, 12)
    assert report.scorecard.verdict.startswith("No failure found in any video of A")
    assert "A: 1 of 3 videos is nearly static." in read_notes(report)
    assert "is frozen" not in format_summary(report)


def test_a_single_quiet_video_is_not_said_to_hold_up():
    verdict = report_on({"a": [score_scene(12, has_motion=True)]}, 12).scorecard.verdict
    assert verdict.startswith("No failure found in any video of A; main finding: nearly static 1/1")
