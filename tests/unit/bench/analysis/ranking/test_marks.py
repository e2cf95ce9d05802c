"""The rules for ranks and marks, on given means and given results of the paired tests."""

from dataclasses import replace
from functools import cache

import pandas as pd
import pytest

from bench.analysis.metric_names import GUARD_METRICS
from bench.analysis.ranking.digits import is_same_mean
from bench.analysis.ranking.marks import is_better_mean, rank_models, sort_rows
from bench.analysis.stats.intervals import NO_SUMMARY
from bench.analysis.stats.significance import fewest_prompts
from metrics.failures.time_to_failure import TIME_TO_FAILURE
from tests.support.curve_runs import build_report as build_curves_report
from tests.support.curve_runs import make_video
from tests.support.rankings import exclude
from tests.support.reports import CLIP, MAWE, report_from_scores

SIGNIFICANT, INSIGNIFICANT = 0.001, 0.5


@cache
def make_blank_row():
    return report_from_scores({"a": [1.0]}).rows[0]


def make_row(method, mean, column=MAWE, **changes):
    return replace(
        make_blank_row(),
        **{"exclusions": (), **changes},
        method=method,
        scores={column.name: replace(NO_SUMMARY, mean=mean)},
    )


def make_rows(column=MAWE, **means):
    return [make_row(method, mean, column) for method, mean in means.items()]


def make_tests(column=MAWE, prompts=50, **pairs):
    """Return comparisons from (difference, p-value) by pair: `ab=(-1, p)` says that a's score is 1 below b's."""
    rows = [(*pair, *result) for pair, result in pairs.items()]
    tests = pd.DataFrame(rows, columns=["first", "second", "difference", "p_adjusted"])
    return tests.assign(metric=column.name, prompts=prompts, family_size=len(rows), correction="Holm")


def compare_means(means, column=MAWE, significant=()):
    """Return the comparisons of models that share all prompts."""
    pairs = [first + second for first in means for second in means if first < second]
    results = {
        pair: (means[pair[0]] - means[pair[1]], SIGNIFICANT if pair in significant else INSIGNIFICANT) for pair in pairs
    }
    return make_tests(column, **results)


@pytest.mark.parametrize(("column", "sign"), [(MAWE, 1), (CLIP, -1)], ids=["lower is better", "higher is better"])
def test_ranks_and_marks_follow_the_direction_of_the_metric(column, sign):
    means = {"a": 0.2 * sign, "b": 0.1 * sign, "c": 0.9 * sign, "d": 0.2 * sign}
    rows, tests = make_rows(column, **means), compare_means(means, column, significant=("ac", "bc", "bd"))
    ranking = rank_models(rows, column, tests)
    assert (ranking.methods, ranking.best, ranking.leaders) == (["b", "a", "d", "c"], ["b"], ["b", "a"])
    assert ranking.beats == {"a": ["c"], "b": ["c", "d"]}
    assert [ranking.differ(*pair) for pair in ("bd", "db", "ab")] == [True, True, False]
    assert [ranking.get_mark(method) for method in means] == ["second", "best", "", "second"]
    assert [method for method in means if ranking.shares_lead(method)] == ["a"]
    assert [is_better_mean(column, sign * mean, sign * 0.3) for mean in (0.2, 0.4, 0.7 - 0.4)] == [True, False, False]


@pytest.mark.parametrize(
    ("values", "marks"),
    [
        ((1,), [""]),
        ((1, 2), ["best", ""]),
        ((1, 2, 3), ["best", "second", ""]),
        ((1, 1, 2), ["best", "best", ""]),
        ((1, 1, 2, 3), ["best", "best", "", ""]),
        ((1, 1, 1), [""] * 3),
    ],
)
def test_the_best_means_are_marked_even_without_a_lead_but_never_the_last_place(values, marks):
    means = dict(zip("abcd", values, strict=False))
    ranking = rank_models(make_rows(**means), MAWE, compare_means(means))
    assert [ranking.get_mark(method) for method in means] == marks
    assert not ranking.leaders


def test_a_single_model_is_not_the_best():
    assert rank_models(make_rows(a=1), MAWE, make_tests()).best == []


def test_a_metric_that_only_exposes_failures_has_no_leader():
    guard = replace(MAWE, name=min(GUARD_METRICS))
    ranking = report_from_scores({"a": [1.0] * 8, "b": [2.0] * 8}, column=guard).rankings[guard.name]
    assert ranking.beats == {"a": ["b"]}
    assert (ranking.get_mark("a"), ranking.leaders) == ("", [])


@pytest.mark.parametrize(("difference", "best"), [(-0.1, ["a"]), (0.0, ["a"]), (0.1, [])])
def test_the_best_mean_must_be_no_worse_on_the_shared_prompts(difference, best):
    tests = make_tests(ab=(-1, SIGNIFICANT), ca=(-difference, INSIGNIFICANT), bc=(-1, INSIGNIFICANT))
    ranking = rank_models(make_rows(a=1, b=2, c=3), MAWE, tests)
    assert (ranking.best, ranking.top, bool(ranking.leaders)) == (best, ["a", "c"], bool(best))


@pytest.mark.parametrize(("difference", "best"), [(0.1, ["a"]), (0.0, [])])
def test_the_longest_survival_time_must_be_longer_on_the_shared_prompts(difference, best):
    column = TIME_TO_FAILURE
    tests = make_tests(column, ab=(1, INSIGNIFICANT), ac=(difference, INSIGNIFICANT))
    assert rank_models(make_rows(column, a=3, b=2, c=1), column, tests).best == best


@pytest.mark.parametrize("missing", ["ab", "bd"])
def test_every_model_with_the_best_mean_needs_a_test_against_every_other(missing):
    means = {"a": 1, "b": 1, "c": 2, "d": 3}
    tests = compare_means(means)
    assert rank_models(make_rows(**means), MAWE, tests[tests["first"] + tests["second"] != missing]).best == []


def test_a_model_with_too_few_prompts_for_a_test_is_left_out():
    means, enough = {"a": 1, "b": 2, "c": 3}, fewest_prompts(3)
    tests = compare_means(means).assign(prompts=[enough - 1, enough - 1, enough])
    rows = [
        *make_rows(**means, undefined=None),
        make_row("incomparable", 0, exclusions=exclude("incomparable", columns=["mawe"])),
        make_row("pending", None, ok=0),
        make_row("still", 0, block="floors"),
    ]
    ranking = rank_models(rows, MAWE, tests)
    assert ranking.methods == ["b", "c"]
    assert ranking.left_out == ["a", "undefined", "incomparable"]


def test_only_the_given_rows_and_their_columns_are_ranked():
    means = {"a": 1, "b": 2, "c": 3}
    tests = compare_means(means, significant=("ab", "bc"))
    assert rank_models(make_rows(b=2, c=3), MAWE, tests).beats == {"b": ["c"]}
    assert rank_models(make_rows(**means), replace(MAWE, better="neither"), tests).methods == []


def test_means_are_equal_only_up_to_rounding():
    assert [is_same_mean(1000.0, 1000 + gap) for gap in (0.95e-6, 1.05e-6)] == [True, False]
    assert [is_same_mean(0.0, gap) for gap in (0.95e-12, 1.05e-12)] == [True, False]


@pytest.mark.parametrize(("column", "order"), [(MAWE, "cba"), (CLIP, "abc")], ids=["lower", "higher"])
def test_rows_are_sorted_within_their_blocks(column, order):
    rows = [
        make_row("still", 0.2, column, block="floors"),
        make_row("incomparable", 0.2, column, exclusions=exclude("incomparable", columns=[column.name])),
        *make_rows(column, b=0.0, a=0.5, c=-0.5),
    ]
    assert [row.method for row in sort_rows(rows, column)] == [*order, "incomparable", "still"]


@pytest.mark.slow
def test_a_drift_needs_two_windows():
    videos = [make_video(method, num_frames=num_frames) for method, num_frames in (("a", 240), ("b", 240), ("c", 80))]
    curves = build_curves_report(*videos, make_video("d", num_frames=40)).table_1.curves.drifts
    assert {method: len(curve) for method, curve in curves.items()} == {"a": 6, "b": 6, "c": 2}


def test_either_model_of_a_pair_can_win():
    means = {"a": 2, "b": 1, "c": 3}
    ranking = rank_models(make_rows(**means), MAWE, compare_means(means, significant=("ab", "ac")))
    assert ranking.beats == {"b": ["a"], "a": ["c"]}
