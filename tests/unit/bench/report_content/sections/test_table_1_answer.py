"""The sentence under Table 1 is true in every case, and the same in every format."""

import re
from dataclasses import replace

import numpy as np
import pytest

from bench.analysis.exclusions import Cause, Level
from bench.analysis.ranking.marks import rank_columns
from bench.analysis.stats.intervals import NO_SUMMARY
from bench.analysis.stats.mean_rank import average_ranks, survives_resampling
from bench.reporting.write import build_text_files
from tests.support.rankings import exclude
from tests.support.stable_runs import stability_scores
from tests.support.table_1 import (
    STEADY,
    TWO_MODELS,
    build_checked_report,
    build_from_values,
    build_from_videos,
    build_report,
    make_scored_video,
    make_scored_videos,
    write_formats,
)
from tests.support.tables import read_column_marks

SURVIVES = "and other prompts are unlikely to change that"
FRAGILE = "but other prompts could change that"
TOO_FEW = "but on too few prompts"
TIE = "share the best mean rank ({}) in MAWE, SCuts and CLIP"
ALL_FIRST = "(1st in MAWE, 1st in SCuts, 1st in CLIP)"
SEINE_LEADS = f"Seine leads. It has the best mean rank {ALL_FIRST}"
A_LEADS = "A leads. It has the best mean rank (1st in MAWE, joint 1st in SCuts, joint 1st in CLIP)"
NO_MEAN_RANK = "has no mean rank: too few comparable scores for a place in"
GOOD, POOR = (1.0, 1.0, 0.0, 31.0), (9.0, 9.0, 1.0, 30.0)
WORSE = [value + 10 for value in STEADY]


def change_row(report, method, **changes):
    rows = tuple(replace(row, **changes) if row.method == method else row for row in report.rows)
    return replace(report, rows=rows, rankings=rank_columns(rows, report.columns, report.comparisons))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("means", "num_prompts", "answer"),
    [
        pytest.param(TWO_MODELS, 7, f"{SEINE_LEADS}, {SURVIVES}.", id="one winner"),
        pytest.param(
            TWO_MODELS, 6, f"No clear winner. Seine has the best mean rank {ALL_FIRST}, {TOO_FEW}.", id="6 prompts"
        ),
        pytest.param(
            {"a": (10, 5, 30.1, 5), "b": (10.1, 6, 30, 5), "c": (30, 1, 10, 1), "still": (1, 1, 99, 1)},
            12,
            f"No clear winner. A has the best mean rank (1st in MAWE, 2nd in SCuts, 1st in CLIP), {FRAGILE}.",
            id="neither a baseline nor a hidden column counts",
        ),
        pytest.param(
            {"b": (20, 5.001, 31, 5), "a": (10, 5, 30, 5)},
            12,
            f"No clear winner. A and B {TIE.format(1.5)}.",
            id="means that are printed alike share a place",
        ),
        pytest.param(
            dict.fromkeys("abc", (5, 5, 5, 5)), 6, f"No clear winner. A, B and C {TIE.format(2)}.", id="all equal"
        ),
        pytest.param({"a": (5, 5, 5, 5)}, 2, "No best model: there is nothing to compare A with.", id="one model"),
        pytest.param({"still": (5, 5, 5, 5)}, 2, "No best model: there are no models to compare.", id="no model"),
    ],
)
def test_the_answer_names_the_best_mean_rank(means, num_prompts, answer):
    assert build_report(means, num_prompts).table_1.answer == answer


@pytest.mark.slow
def test_every_format_has_the_same_answer_once_although_latex_renames_toy_models():
    report = change_row(build_report(TWO_MODELS), "seine", is_toy=True)
    formats = write_formats(report)
    assert "toy Seine &" in formats["table1.tex"]
    assert SEINE_LEADS not in formats["table1.tex"]
    formats["table1.tex"] = build_text_files(report)["table1.tex"]  # This includes its comments.
    for name in ("terminal", "details", "page", "table1.tex", "table1.md", "table1.txt"):
        assert " ".join(formats[name].split()).count(f"{SEINE_LEADS}, {SURVIVES}.") == 1, name


def test_a_model_is_not_best_because_it_has_too_few_videos_to_lose():
    report = build_from_values({"a": STEADY, "b": WORSE, "few": [1.0, 1.0, *[None] * 10]})
    assert report.table_1.answer == f"{A_LEADS}, {SURVIVES}."
    assert [row.ranked for row in report.rows] == [True, True, False]


def test_a_model_is_not_best_because_it_lacks_a_score():
    report = build_from_values({"a": STEADY, "b": WORSE, "c": WORSE})
    report = change_row(report, "a", scores={**report.rows[0].scores, "clip": NO_SUMMARY})
    assert report.table_1.answer == f"No clear winner. B and C {TIE.format(2)}. A {NO_MEAN_RANK} CLIP."


def test_a_model_without_a_mean_rank_keeps_its_places_and_is_no_rival():
    videos = make_scored_videos("a", GOOD) + make_scored_videos("b", POOR)
    videos += make_scored_videos("c", (None, None, 5.0, 40.0))
    assert build_from_videos(videos).table_1.answer == (
        f"A leads. It has the best mean rank (1st in MAWE, 1st in SCuts, 2nd in CLIP), {SURVIVES}. "
        f"C {NO_MEAN_RANK} MAWE."
    )


def test_a_column_whose_best_mean_comes_from_easier_prompts_has_no_mark_and_does_not_count():
    videos = make_scored_videos("a", (2.0, 2.0, 1.0, 20.0), range(8)) + make_scored_videos("b", GOOD, range(8))
    report = build_from_videos(
        videos + make_scored_videos("b", POOR, range(8, 12)) + make_scored_videos("c", POOR, range(8))
    )
    assert report.table_1.answer.startswith(
        "B leads. It has the best mean rank (1st in SCuts, 1st in CLIP), not counting MAWE (no "
    )
    assert not read_column_marks(report.rankings["mawe"])


def test_pending_videos_are_no_caveat_on_the_leader_if_no_model_has_more():
    report = build_from_videos(make_scored_videos("a", GOOD, range(1)) + make_scored_videos("b", POOR, range(1)))
    interim = replace(report, rows=tuple(replace(row, planned=4) for row in report.rows))
    assert interim.table_1.answer == f"Unfinished: 6 of 8 videos are pending. {report.table_1.answer}"


def test_an_unranked_model_neither_wins_nor_beats_another():
    frozen = exclude("frozen", Cause.STATIC, Level.NOT_RANKED, reason="all 12 videos are frozen")
    report = change_row(build_from_values({"frozen": [0.1] * 12, "a": STEADY, "b": WORSE}), "frozen", exclusions=frozen)
    assert report.table_1.answer == f"{A_LEADS}, not counting unranked models, {SURVIVES}."


def test_a_model_that_hardly_moves_wins_with_a_caveat():
    moving, stagnant = [stability_scores()] * 12, [stability_scores(stagnation=1.0)] * 12
    report = build_checked_report({"slow": stagnant, "a": moving, "b": moving}, mawe={"slow": 1.0, "b": 3.0})
    assert (
        report.table_1.answer
        == f"{A_LEADS.replace('A leads', 'Slow leads')}, {SURVIVES}. But Slow has 12/12 stagnant videos."
    )


@pytest.mark.slow
def test_models_that_do_not_compete_are_not_mentioned_if_the_leader_is_better():
    videos = make_scored_videos("a", GOOD) + make_scored_videos("b", POOR)
    videos += make_scored_videos("frozen", POOR, flag="frozen")
    assert build_from_videos(videos).table_1.answer.endswith(f"1st in CLIP), {SURVIVES}.")


@pytest.mark.slow
def test_a_model_that_lacks_the_hard_prompts_does_not_lead():
    videos = make_scored_videos("a", GOOD, range(20)) + make_scored_videos("b", GOOD, range(20))
    videos += make_scored_videos("b", POOR, range(20, 40))
    assert build_from_videos(videos).table_1.answer.startswith("No best model: there is nothing to compare B with")


def test_a_model_whose_mawe_is_undefined_does_not_win_on_the_other_columns():
    videos = make_scored_videos("frozen", (None, None, 0.0, 31.0)) + make_scored_videos("b", POOR)
    assert build_from_videos(videos).table_1.answer == "No best model: the models have too few comparable scores."


def test_further_seeds_do_not_count_as_prompts():
    videos = []
    for seed in range(4):
        videos += make_scored_videos("a", GOOD, range(3), seed=seed) + make_scored_videos(
            "b", POOR, range(3), seed=seed
        )
    assert build_from_videos(videos).table_1.answer.endswith(f"{TOO_FEW}.")


@pytest.mark.parametrize(
    ("options", "caveat"),
    [
        ({"flag": "frozen"}, " But A has 4/12 static or looping videos."),
        ({"broken": "blank"}, " But A has 4/12 broken videos."),
        ({"flow": 0.008}, " But A has 80% less motion than the others."),
        ({"flow": 0.5}, ""),
    ],
)
def test_the_answer_says_if_the_leader_stands_still(options, caveat):
    videos = make_scored_videos("a", GOOD, range(4), **options) + make_scored_videos("a", GOOD, range(4, 12))
    assert build_from_videos(videos + make_scored_videos("b", POOR)).table_1.answer.endswith(f"{SURVIVES}.{caveat}")


def make_random_videos(rng):
    """Return similar models with failed, broken, undefined and collapsing videos, and with two seeds."""
    videos = []
    num_prompts = rng.integers(3, 13)
    for model in "abcd"[: rng.integers(2, 5)]:
        quality = rng.normal(size=3)
        for number, seed in np.ndindex(num_prompts, 2):
            mawe, cuts, clip = quality + rng.normal(size=3)
            values = [np.exp(mawe), rng.random(), float(rng.poisson(np.exp(cuts))), 30 + clip]
            fault = rng.choice(["none", "failed", "broken", "undefined", "collapse", *["none"] * 20])
            if fault == "undefined":
                values[rng.integers(4)] = None
            if fault == "collapse":
                values = [500.0, 500.0, 20.0, 16.0]
            video = make_scored_video(model, number, values, seed=seed, broken="blank" * (fault == "broken"))
            if fault == "failed":
                video = replace(video, status="failed", scores={})
            videos.append(video)
    return videos


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(15))
def test_no_competitor_betters_a_leader_in_every_column_and_no_order_changes_the_answer(seed):
    rng = np.random.default_rng(seed)
    videos = make_random_videos(rng)
    report = build_from_videos(videos)
    table = report.table_1
    assert build_from_videos([*rng.permutation(videos)]).table_1.answer == table.answer

    leaders = re.findall(r"[A-D]", re.match(r"(.*?) the best mean rank", table.answer)[1])
    uncounted = " ".join(re.findall(r"([^.]*) no mean rank", table.answer))
    losses = {}
    for model in report.rows:
        if model.ranked and model.title not in uncounted:
            mawe, cuts, clip = (model.scores[name].mean for name in ("mawe", "scuts", "clip"))
            losses[model.title] = np.array([mawe, cuts, -clip])
    assert leaders
    for leader in leaders:
        assert not any((other < losses[leader]).all() for other in losses.values())


@pytest.mark.slow
@pytest.mark.parametrize(
    ("num_videos", "counts", "is_named"),
    [
        (12, (2, 4, 5), False),
        (12, (6, 4, 4), False),
        (12, (6, 2, 4), True),
        (12, (7, 9, 9), True),
        (4, (1, 0, 0), False),
    ],
)
def test_stagnation_is_named_only_if_it_is_remarkable(num_videos, counts, is_named):
    videos = {}
    for model, count in zip("abc", counts, strict=True):
        videos[model] = [stability_scores(stagnation=1.0)] * count + [stability_scores()] * (num_videos - count)
    answer = build_checked_report(videos, mawe={"a": 1.0}).table_1.answer
    assert (f"But A has {counts[0]}/{num_videos} stagnant videos." in answer) == is_named


@pytest.mark.slow
def test_the_order_of_the_prompts_does_not_decide_a_borderline_lead():
    rng = np.random.default_rng(0)
    noise = rng.normal(size=30)
    noise = (noise - noise.mean()) / noise.std()
    outcomes = []
    for lead in np.linspace(0.42, 0.52, 11):  # About 99.5 % of the resamples keep these leads.
        losses = np.stack([np.zeros(30), lead + noise])[:, None]
        (outcome,) = {survives_resampling(losses[..., rng.permutation(30)], range(30), 0) for _ in range(5)}
        outcomes.append(outcome)
    assert {*outcomes} == {True, False}


@pytest.mark.slow
@pytest.mark.parametrize(("num_models", "num_prompts"), [(2, 7), (2, 10), (2, 25), (3, 10)])
def test_equal_models_rarely_have_a_clear_lead(num_models, num_prompts):
    rng = np.random.default_rng(0)
    claims = []
    for _ in range(300):
        quality = rng.normal(size=(num_models, num_prompts))  # Columns that agree are the hardest case.
        losses = np.stack([np.exp(quality), np.zeros_like(quality), quality], axis=1)
        losses[0, :, 7:] += rng.choice([0, np.nan], num_prompts - 7, p=[0.9, 0.1])
        leader = average_ranks(np.nanmean(losses, axis=2)).argmin()
        claims.append(survives_resampling(losses, range(num_prompts), leader))
    assert np.mean(claims) <= 0.05
