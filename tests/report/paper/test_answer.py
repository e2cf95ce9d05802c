"""The sentence under Table 1 is true in every case, and the same in every format."""

from __future__ import annotations

from dataclasses import replace

import pytest

from bench.analysis.ranking.flags import Flag, FlagKind
from bench.analysis.stats.intervals import NO_SUMMARY
from tests.report.stable_runs import stability_scores
from tests.support.table_1 import (
    STEADY,
    TWO_MODELS,
    build_checked_report,
    build_from_values,
    build_report,
    write_formats,
)

METRICS = "MAWE, SCuts or CLIP"
ONLY_ONE = f"the only one that no other model significantly beats on {METRICS}"
ONLY_ONES = f"the only ones that no other model significantly beats on {METRICS}"
WORSE = [value + 10 for value in STEADY]


def change_row(report, method, **changes):
    return replace(report, rows=tuple(replace(row, **changes) if row.method == method else row for row in report.rows))


@pytest.mark.parametrize(
    ("means", "num_prompts", "answer"),
    [
        pytest.param(TWO_MODELS, 12, f"Best model: Seine, {ONLY_ONE}.", id="one winner"),
        pytest.param(
            {"a": (10, 5, 30, 5), "b": (10.1, 5, 30.1, 5), "c": (30, 1, 10, 5), "still": (1, 1, 99, 1)},
            12,
            f"No best model: each is significantly beaten on {METRICS}.",
            id="each loses somewhere",
        ),
        pytest.param(
            {"a": (10, 5, 30, 5), "b": (10.1, 5, 30.1, 5), "c": (30, 5, 30, 1), "still": (1, 1, 99, 1)},
            12,
            f"Best models: A and B, {ONLY_ONES}.",
            id="neither a baseline nor a hidden column counts",
        ),
        pytest.param(
            dict.fromkeys("ab", (5, 5, 5, 5)),
            6,
            f"No best model: none significantly beats another on {METRICS}.",
            id="all are equal, on just enough prompts",
        ),
        pytest.param(
            TWO_MODELS, 5, "Too few prompts to name a best model: the tests need at least 6 per model.", id="5 prompts"
        ),
        pytest.param({"a": (5, 5, 5, 5)}, 2, "No best model: there is nothing to compare A with.", id="one model"),
        pytest.param({"still": (5, 5, 5, 5)}, 2, "No best model: there are no models to compare.", id="no model"),
    ],
)
def test_the_answer_names_the_models_that_none_beats(means, num_prompts, answer):
    assert build_report(means, num_prompts).scorecard.answer == answer


def test_every_format_has_the_same_answer_once_although_latex_renames_toy_models():
    report = change_row(build_report(TWO_MODELS), "seine", is_toy=True)
    formats = write_formats(report)
    assert "toy Seine &" in formats["mawe-scuts-clip.tex"]
    for name in ("terminal", "pipe", "page", "mawe-scuts-clip.tex", "table1.md", "table1.txt"):
        assert " ".join(formats[name].split()).count(f"Best model: Seine, {ONLY_ONE}.") == 1, name


def test_a_model_is_not_best_because_it_has_too_few_videos_to_lose():
    report = build_from_values({"a": STEADY, "b": WORSE, "few": [99.0, 99.0, *[None] * 10]})
    assert report.scorecard.answer == f"Best model: A, {ONLY_ONE}, apart from Few, which has too few comparable scores."


def test_a_model_is_not_best_because_it_lacks_a_score():
    report = build_from_values({"a": STEADY, "b": WORSE, "c": WORSE})
    report = change_row(report, "a", scores={**report.rows[0].scores, "clip": NO_SUMMARY})
    assert report.scorecard.answer == (
        f"No best model: each is significantly beaten on {METRICS}, apart from A, which has too few comparable scores."
    )


def test_a_best_model_with_errors_is_named_with_its_number_of_videos():
    report = build_from_values({"a": [None, *STEADY[1:]], "b": WORSE, "lost": [None] * 12})
    assert report.scorecard.answer == f"Best model: A (11/12 videos), {ONLY_ONE}."


def test_an_unranked_model_neither_wins_nor_beats_another():
    frozen = Flag("frozen 12/12", "", unranked="all 12 videos are frozen", kind=FlagKind.STATIC)
    report = change_row(build_from_values({"frozen": [0.1] * 12, "a": STEADY, "b": WORSE}), "frozen", flags=(frozen,))
    assert report.scorecard.answer == f"Best model: A, {ONLY_ONE} (not counting unranked models)."


def test_a_model_that_hardly_moves_does_not_win():
    moving, stagnant = [stability_scores()] * 12, [stability_scores(stagnation=1.0)] * 12
    report = build_checked_report({"slow": stagnant, "a": moving, "b": moving}, mawe={"slow": 1.0, "b": 3.0})
    assert report.scorecard.answer == (
        f"Best model: A, {ONLY_ONE} (not counting models whose videos mostly stand still or repeat)."
    )


def test_models_that_do_not_compete_are_not_mentioned_if_they_would_change_nothing():
    moving, stagnant = [stability_scores()] * 3, [stability_scores(stagnation=1.0)] * 3
    report = build_checked_report({"slow": stagnant, "a": moving, "b": moving})
    assert report.scorecard.answer == "Too few prompts to name a best model: the tests need at least 7 per model."


@pytest.mark.parametrize(
    ("cause", "count", "is_static"), [("freeze", 3, True), ("loop", 3, True), ("loop", 2, False), ("cuts", 4, False)]
)
def test_a_model_stands_still_if_most_videos_fail_by_freezing_or_repeating(cause, count, is_static):
    model = build_checked_report({"a": [stability_scores()] * 4}).scorecard.rows[0].stability
    failed = {key: replace(model.videos[key], onset=2.0, cause=cause) for key in [*model.videos][:count]}
    assert replace(model, videos={**model.videos, **failed}).mostly_stands_still is is_static
