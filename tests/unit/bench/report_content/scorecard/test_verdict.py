"""The scorecard names a winner only if the tests support one, and fits on a screen."""

import math
import re
from dataclasses import replace
from types import SimpleNamespace

import pytest

from bench.analysis.loader import LoadedResults
from bench.report_content.scorecard.findings import Finding, select_for_table_1
from bench.report_content.sections.build import build_full_report
from bench.report_content.sections.report_options import ReportOptions
from bench.reporting.tables.scorecard_table import build_scorecard_table
from bench.reporting.terminal.report_summary import format_summary
from bench.reporting.terminal.screen import Screen
from bench.store.records import StoredScore
from metrics.api import MetricInfo
from tests.support.rankings import FAR, GROUPS, find_row, with_metrics
from tests.support.reports import CLIP, MAWE, make_report, make_sources, report_from_scores
from tests.support.sample_run import FPS, NUM_FRAMES
from tests.support.stable_runs import stability_report, stability_run, stability_scores
from tests.support.tables import format_paper_table, read_column_marks, read_scorecard_notes

HOLDS = stability_scores()
STAGNATES = stability_scores(stagnation=4.0)
EARLY = stability_scores(2.0)
LATE = stability_scores(6.0, "noise")

TERMINAL = Screen(width=80, details=False)


def with_motion(scores, difference, contrast=0.2):
    return scores | {
        "stillness": StoredScore(0.0, {}, {"difference": [difference] * (NUM_FRAMES - 1)}),
        "exposure": StoredScore(0.0, {}, {"contrast": [contrast] * NUM_FRAMES}),
    }


def list_cells(scorecard):
    return [(row.model.title, row.failed_text, row.time_text, row.finding_text) for row in scorecard.rows]


@pytest.mark.parametrize(
    ("videos", "verdict"),
    [
        ({"a": [EARLY] * 8, "b": [LATE] * 8}, "B lasts significantly longest (8 prompts, 12 s)."),
        (
            {"a": [HOLDS] * 8, "b": [HOLDS] * 7 + [LATE]},
            "A looks better than B, but not significantly (8 prompts, 12 s).",
        ),
        ({"a": [LATE, HOLDS] * 4, "b": [HOLDS, LATE] * 4}, "No clear difference between A and B (8 prompts, 12 s)."),
        (
            {"a": [STAGNATES] * 8, "b": [HOLDS] * 7 + [LATE]},
            "No clear difference between A and B, but A is stagnant (8 prompts, 12 s).",
        ),
        (
            {"a": [LATE] * 2, "b": [LATE] * 2},
            "4 of 4 videos fail; too few prompts to rank the models (2 prompts, 12 s).",
        ),
        ({"a": [HOLDS] * 9, "b": [HOLDS] * 9, "c": [EARLY] * 9}, "A and B tie for the lead (9 prompts, 12 s)."),
        (
            {"a": [HOLDS] * 4, "b": [EARLY] * 4},
            "4 of 8 videos fail; A looks better, but there are too few prompts to rank the models (4 prompts, 12 s).",
        ),
        ({"a": [HOLDS] * 3, "b": [HOLDS] * 3}, "No failure found (3 prompts, 12 s)."),
        ({"a": [HOLDS] * 2, "b": [STAGNATES] * 2}, "No failure found, but B is stagnant (2 prompts, 12 s)."),
        (
            {"a": [STAGNATES] * 10, "b": [LATE] * 10},
            "No clear winner: A lasts longest, but is stagnant (10 prompts, 12 s).",
        ),
        ({"a": [HOLDS] * 2}, "No failure found in any video of A (2 prompts, 12 s)."),
        ({"a": [EARLY, EARLY, HOLDS]}, "2 of 3 videos of A fail; main finding: blur 2/3 (3 prompts, 12 s)."),
        ({"a": [stability_scores(3.5, "blur,color_cast")]}, "A degrades after 3.5 s of 12 s (blur, color cast)."),
        ({"a": [STAGNATES]}, "No failure found in 12 s of A, though it is stagnant after 4.0 s."),
    ],
)
def test_verdict(videos, verdict):
    assert stability_report(videos).scorecard.verdict == verdict


def test_rows_are_ordered_by_the_mean_and_count_every_failure():
    scorecard = stability_report({"late": [LATE] * 4, "early": [EARLY, HOLDS] * 2, "clean": [HOLDS] * 4}).scorecard
    assert list_cells(scorecard) == [
        ("Clean", "0/4", "≥ 12.0 s", ""),
        ("Early", "2/4", "≥ 7.0 s", "blur 2/4"),
        ("Late", "4/4", "6.0 s", "noise 4/4"),
    ]
    assert [row.holds_up for row in scorecard.rows] == [True, False, False]


@pytest.mark.parametrize("seconds", [12, 180, 240])
def test_a_few_mild_failures_are_counted_and_not_excused(seconds):
    """The detector's false alarms were measured on videos of up to 180 s, which must not affect the count."""
    num_frames = round(seconds * FPS)
    mild = stability_scores(6.0, "noise", num_frames=num_frames)
    mild["degradation"] = replace(mild["degradation"], value=1.9)
    info, records = stability_run({"a": [mild] + [stability_scores(num_frames=num_frames)] * 127})
    scorecard = make_report(info, [replace(record, num_frames=num_frames) for record in records]).scorecard
    (row,) = scorecard.rows
    assert (row.failed_text, row.holds_up) == ("1/128", False)
    assert f"{seconds} s" in scorecard.verdict


@pytest.mark.parametrize("few", [HOLDS, LATE, EARLY], ids=["best", "between", "worst"])
def test_a_model_with_too_few_videos_neither_leads_nor_is_beaten(few):
    videos = {"good": [HOLDS] * 11 + [LATE], "bad": [stability_scores(4.0)] * 12, "few": [few]}
    report = stability_report(videos)
    assert report.scorecard.verdict.startswith("Good lasts significantly longer than Bad; Few is not ranked")
    assert report.rankings["time_to_failure"].leaders == ["good"]


def test_tied_leaders_are_told_apart_by_motion_and_longer_videos_are_advised():
    videos = {
        "calm": [with_motion(HOLDS, 2.0)] * 9,
        "lively": [with_motion(HOLDS, 8.0)] * 9,
        "poor": [with_motion(EARLY, 4.0)] * 9,
    }
    scorecard = stability_report(videos).scorecard
    assert scorecard.verdict.startswith("Calm and Lively tie for the lead, but Lively moves 4.0 times as much as Calm")
    assert [row.motion_text for row in scorecard.rows] == ["0.5×", "2.0×", "1.0×"]
    assert "longer videos" in scorecard.notes[0].text


def test_the_advice_on_longer_videos_says_what_sets_its_models_apart():
    scorecard = stability_report({"a": [HOLDS] * 3, "b": [HOLDS] * 3, "c": [STAGNATES] * 3}).scorecard
    assert [row.failed_text for row in scorecard.rows] == ["0/3"] * 3
    assert (
        scorecard.notes[0].text == "A and B have no failure and no other finding. Use longer videos to tell them apart."
    )


@pytest.mark.parametrize(
    "flawed",
    [with_motion(HOLDS, 4.0) | {"scuts": StoredScore(1.0, {}, {"cuts": [40]})}, with_motion(HOLDS, 4.0, contrast=0.05)],
    ids=["cut", "loss of quality"],
)
def test_a_model_with_a_cut_or_a_loss_of_quality_is_not_said_to_have_no_finding(flawed):
    clean = [with_motion(HOLDS, 4.0)] * 3
    scorecard = stability_report({"a": clean, "b": clean, "c": [flawed] * 3}).scorecard
    assert [row.failed_text for row in scorecard.rows] == ["0/3"] * 3
    (note,) = [note.text for note in scorecard.notes if "no other finding" in note.text]
    assert note.startswith("A and B have")


@pytest.mark.parametrize(
    ("rival", "motion", "finding"),
    [(HOLDS, 10.0, "very little motion"), (LATE, 10.0, "very little motion"), (HOLDS, 3.0, ""), (EARLY, 10.0, "")],
)
def test_very_little_motion_is_a_finding_unless_the_rival_collapses_at_once(rival, motion, finding):
    videos = {"calm": [with_motion(HOLDS, 1.0)] * 3, "rival": [with_motion(rival, motion)] * 3}
    assert stability_report(videos).scorecard.rows[0].finding_text == finding


def test_the_legend_says_when_the_average_motion_leaves_out_a_model():
    motions = {"a": 2.0, "b": 8.0, "short": 40.0}
    info, records = stability_run({name: [with_motion(HOLDS, motion)] * 3 for name, motion in motions.items()})
    records = [replace(record, num_frames=4) if record.method == "short" else record for record in records]
    report = make_report(info, records)
    assert [row.motion_text for row in report.scorecard.rows if row.model.ranked] == ["0.5×", "2.0×"]
    assert "Motion: 1× is the average ranked model." in build_scorecard_table(report).legend


def test_the_paper_table_has_the_motion_of_the_scorecard_which_ignores_broken_videos():
    info, records = stability_run({"calm": [with_motion(HOLDS, 2.0)] * 3, "lively": [with_motion(HOLDS, 8.0)] * 3})
    records[0] = replace(records[0], broken="noise", scores=with_motion(HOLDS, 80.0))
    report = make_report(info, records)
    assert {row.model.title: row.motion_text for row in report.scorecard.rows} == {"Calm": "0.5×", "Lively": "2.0×"}
    source = format_paper_table(report)
    assert re.findall(r"^(\w+) & .* & ([\d.]+)\$\\times", source, re.MULTILINE) == [("Lively", "2.0"), ("Calm", "0.5")]
    assert r"Motion: 1$\times$ is the average model." in source


@pytest.mark.slow
def test_a_note_says_what_a_leader_lacks():
    slow = {"slow": [with_motion(HOLDS, 1.0)] * 8, "fast": [with_motion(LATE, 4.0)] * 8}
    assert read_scorecard_notes(stability_report(slow))[0] == "Slow has 75% less motion than Fast."
    pale = {"pale": [with_motion(HOLDS, 2.0, contrast=0.1)] * 8, "rich": [with_motion(HOLDS, 4.0)] * 8}
    assert read_scorecard_notes(stability_report(pale))[0] == "Pale has 50% less contrast than Rich."


def test_a_changing_subject_is_a_finding():
    changes = {"subject_drift": StoredScore(0.9, {"onset_frame": 40, "onset_seconds": 5.0})}
    (row,) = stability_report({"a": [HOLDS | changes, HOLDS]}).scorecard.rows
    assert (row.finding_text, row.holds_up) == ("subject changes in 1 video", False)


def make_models(count, prefix="model"):
    videos = {f"{prefix}{index}": [stability_scores(1.0 + index / 2)] * 3 + [HOLDS] for index in range(count)}
    return stability_report(videos)


@pytest.mark.parametrize("count", [1, 5, 15])
def test_few_lines_surround_the_rows_of_a_scorecard(count):
    report = make_models(count)
    lines = format_summary(report, TERMINAL).splitlines()
    assert report.scorecard.verdict in " ".join(lines)
    assert len(lines) <= count + 12
    assert lines[-1].endswith("--details")


@pytest.mark.parametrize("details", [False, True])
@pytest.mark.parametrize("width", [40, 80])
def test_no_line_is_wider_than_the_terminal(width, details):
    text = format_summary(make_models(5, "a-model-with-a-very-long-name-" * 2), Screen(width, details))
    assert max(len(line) for line in text.splitlines() if " " in line) <= width  # A single word stays whole.


def test_details_have_all_scores_and_every_note():
    report = make_models(5)
    text = format_summary(report)
    assert "Stagnation ↓" in text
    assert all(note in text for note in read_scorecard_notes(report))
    assert "Stagnation ↓" not in format_summary(report, TERMINAL)


@pytest.mark.slow
def test_a_metric_that_the_user_names_is_shown_without_details():
    sources = make_sources(*stability_run({"a": [HOLDS] * 2, "b": [EARLY] * 2}))
    report = build_full_report(LoadedResults(sources), ReportOptions(metrics="time_to_failure,stagnation"))
    assert "Stagnation ↓" in format_summary(report, TERMINAL, requested=["time_to_failure", "stagnation"])


@pytest.mark.parametrize("options", [{"metrics": "stagnation"}, {"metrics": "stagnation", "drift": "vde"}])
@pytest.mark.parametrize("models", [["ours"], ["ours", "theirs"]])
def test_a_table_without_the_time_to_failure_has_a_verdict_that_hides_no_failure(models, options):
    run = stability_run({model: [stability_scores(4.0)] * 3 for model in models})
    report = build_full_report(LoadedResults(make_sources(*run)), ReportOptions(**options))
    assert "No failure" not in report.scorecard.verdict
    assert not any(row.holds_up for row in report.scorecard.rows)


def test_the_scorecard_names_only_a_sole_winner_and_the_baseline_that_beats_it() -> None:
    scorecard = report_from_scores(FAR, GROUPS).scorecard
    assert scorecard.verdict.startswith("No clear winner on MAWE")
    assert [note.text for note in scorecard.notes] == ["The trivial baseline Pan beats every model on MAWE."]
    alone = report_from_scores({"svd": FAR["svd"], "seine": FAR["seine"]}, checked=True)
    assert alone.scorecard.verdict.startswith("Seine is significantly best on MAWE")


def test_the_verdict_names_significant_differences_instead_of_best_means() -> None:
    level = [50.0 + i for i in range(12)]
    data = report_from_scores({"old": level, "new": [v - 0.1 * (-1) ** i - 0.03 for i, v in enumerate(level)]})
    exposure = {"old": [0.25 + 0.01 * i for i in range(12)], "new": [10.9 + 0.1 * i for i in range(12)]}
    report = with_metrics(data, {"exposure": exposure})
    assert report.scorecard.verdict.startswith("Old is significantly best on Exposure change (")


@pytest.mark.slow
def test_metrics_with_the_same_result_share_a_sentence() -> None:
    data = report_from_scores(
        {"a": [1.0 + i % 2 for i in range(12)], "b": [3.0 + i % 3 for i in range(12)]}, checked=True
    )
    far = {"a": [1.0 + 0.1 * (i % 2) for i in range(12)], "b": [90.0 + i % 3 for i in range(12)]}
    report = with_metrics(data, {"flicker": far, "wobble": {"a": far["b"], "b": far["a"]}})
    assert report.scorecard.verdict.startswith("A is significantly best on MAWE and Flicker; B on Wobble (")


def test_no_model_wins_if_the_best_mean_beats_no_other() -> None:
    steady = [10.0 + i for i in range(12)]
    wild = [v - 3 + 40 * (-1) ** i for i, v in enumerate(steady)]
    data = report_from_scores({"wild": wild, "good": steady, "poor": [v + 5 for v in steady]})
    assert data.scorecard.verdict.startswith("No clear winner on MAWE")


HARD, EASY = [50.0 + i for i in range(10)], [1.0 + 0.1 * i for i in range(10)]


@pytest.mark.parametrize(
    ("scores", "missing", "lucky", "better"),
    [
        ({"a": HARD + EASY, "b": [v - 5 for v in HARD] + [math.nan] * 10}, range(10, 20), "a", "b"),
        ({"a": [1.0, 2, 1, 2, 1, 30, 40, 50], "b": [5.0] * 8}, (5, 6, 7), "b", "a"),
    ],
    ids=["has more easy prompts", "lacks the hard prompts"],
)
def test_a_better_mean_over_easier_prompts_is_no_win(scores, missing, lucky, better) -> None:
    """The lucky model has the better mean, but the other one is better on every shared prompt."""
    data = report_from_scores(scores, without=("b", missing))
    assert find_row(data, lucky).scores["mawe"].mean < find_row(data, better).scores["mawe"].mean
    assert not any(map(read_column_marks, data.rankings.values()))
    assert not data.rankings["mawe"].is_tied(better)
    assert not find_row(data, "b").ranked
    assert "best" not in data.scorecard.verdict


def test_verdict_for_a_single_model_and_for_diagnostic_columns() -> None:
    assert report_from_scores({"a": [1.0, 2.0]}).scorecard.verdict == "Scores of A (2 prompts, 4 s)."
    assert "none is ranked" in report_from_scores({"still": [1.0], "truth": [2.0]}, GROUPS).scorecard.verdict
    diagnosis = MetricInfo("mawe", "M", "px", "neither", "1")
    assert "name no winner" in report_from_scores({"a": [1.0], "b": [2.0]}, column=diagnosis).scorecard.verdict


def test_only_baselines_that_beat_every_model_are_named() -> None:
    scores = {"svd": [3.0] * 8, "seine": [4.0] * 8, "still": [0.0] * 8, "pan": [0.0] * 8}
    assert "The trivial baselines Pan and Still beat every model on MAWE." in read_scorecard_notes(
        report_from_scores(scores, GROUPS)
    )
    level = scores | {"still": [3.0 + 1e-12] * 8, "pan": [3.0] * 8}
    assert not any("baseline" in sentence for sentence in read_scorecard_notes(report_from_scores(level, GROUPS)))


def test_the_only_model_with_a_score_is_not_a_winner() -> None:
    data = report_from_scores({"svd": [1.0] * 8, "seine": [2.0] * 8}, checked=True)
    scored = [
        replace(r, scores={**r.scores, "clip": StoredScore(90.0, version="1")}) if r.method == "svd" else r
        for r in data.results.records
    ]
    info = replace(data.info, metrics=(MAWE, CLIP))
    assert make_report(info, scored).scorecard.verdict.startswith("Svd is significantly best on MAWE (")


def test_a_cell_shows_that_it_omits_findings_and_the_details_name_them():
    report = stability_report({"a": [stability_scores(2.0)] * 2})
    row = replace(report.scorecard.rows[0], findings=("resets (2/2)", "stagnant 2/2"), other_events=("pauses",))
    vars(report)["scorecard"] = replace(report.scorecard, rows=(row,))
    table = build_scorecard_table(report)
    assert table.get_cell("a", "Main finding").text == "resets (2/2), stagnant 2/2, +1 more"
    assert "All findings of A: resets (2/2), stagnant 2/2, pauses." in table.remarks


@pytest.mark.parametrize(("is_widespread", "cell"), [(True, "blur 2/2 …"), (False, "blur 2/2")])
def test_table_1_shows_that_most_videos_have_a_further_fault(is_widespread, cell):
    (row,) = stability_report({"a": [stability_scores(2.0)] * 2}).scorecard.rows
    findings = [Finding("", "blur 2/2", is_widespread=True), Finding("", "stagnant", is_widespread=is_widespread)]
    assert [finding.brief for finding in select_for_table_1(row.model, row.stability, findings, [])] == [cell]


@pytest.mark.parametrize(("num_videos", "cells"), [(34, ["regular jumps 34/50"]), (25, [])])
def test_table_1_names_an_event_of_most_videos_even_if_it_fails_few_of_them(num_videos, cells):
    (row,) = stability_report({"a": [stability_scores(2.0), HOLDS, HOLDS]}).scorecard.rows
    events = [
        SimpleNamespace(fault=SimpleNamespace(verb="jumps"), videos=count, total=50) for count in (20, num_videos)
    ]
    findings = select_for_table_1(row.model, row.stability, [Finding("", "jumps 16/50")], events)
    assert [finding.brief for finding in findings] == cells


@pytest.mark.parametrize("videos", [{"a": [HOLDS]}, {"a": [HOLDS] * 2}, {"a": [HOLDS] * 2, "b": [HOLDS] * 2}])
def test_blank_videos_never_read_as_free_of_failures(videos):
    sound = stability_report(videos)
    records = [replace(record, blank_spans=((16, NUM_FRAMES),)) for record in sound.results.records]
    blank = make_report(sound.info, records)
    assert "no failure found" in format_summary(sound).lower()
    assert "no failure found" not in format_summary(blank).lower()
    assert blank.scorecard.rows[0].findings[0].startswith("blank ")
