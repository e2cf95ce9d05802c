"""The rules for ranks and marks, on given means and given results of the paired tests."""

from dataclasses import replace
from functools import cache

import pandas as pd
import pytest

from bench.analysis.metric_names import GUARD_METRICS
from bench.analysis.ranking.marks import Ranking, is_better_mean, mark_best, rank_models, sort_rows
from bench.analysis.ranking.precision import is_same_mean
from bench.analysis.stats.intervals import NO_SUMMARY
from bench.analysis.stats.significance import fewest_prompts
from metrics.failures.time_to_failure import TIME_TO_FAILURE
from tests.support.curve_runs import build_report as build_curves_report
from tests.support.curve_runs import make_video
from tests.support.reports import CLIP, MAWE, report_from_scores
from tests.support.table_1 import TWO_MODELS, build_report

SIGNIFICANT, INSIGNIFICANT = 0.001, 0.5


@cache
def make_blank_row():
    return report_from_scores({"a": [1.0]}).rows[0]


def make_row(method, mean, column=MAWE, **changes):
    return replace(make_blank_row(), method=method, scores={column.name: replace(NO_SUMMARY, mean=mean)}, **changes)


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
    marked = mark_best(rows, [column], tests)
    assert [row.marks.get(column.name) for row in marked] == ["second", "best", None, "second"]
    assert [row.method for row in marked if row.leads] == ["a", "b"]
    assert [row.method for row in marked if row.tied] == ["a"]
    assert [is_better_mean(column, sign * mean, sign * 0.3) for mean in (0.2, 0.4, 0.7 - 0.4)] == [True, False, False]


@pytest.mark.parametrize(
    ("values", "marks"),
    [
        ((1,), [None]),
        ((1, 2), ["best", "second"]),
        ((1, 1, 2), [None] * 3),
        ((1, 1, 2, 3), ["best", "best", None, None]),
        ((1,) * 6 + (2,) * 5, [None] * 11),
    ],
)
def test_at_most_half_of_the_models_are_marked_as_best(values, marks):
    means = dict(zip("abcdefghijk", values, strict=False))
    marked = mark_best(make_rows(**means), [MAWE], compare_means(means))
    assert [row.marks.get("mawe") for row in marked] == marks
    assert not any(row.leads for row in marked)


def test_a_single_model_is_not_the_best():
    assert rank_models(make_rows(a=1), MAWE, make_tests()).best == []


def test_a_column_without_marks_does_not_hide_the_next_one():
    means = {"a": 1, "b": 2}
    marked = mark_best(make_rows(**means), [CLIP, MAWE], compare_means(means))
    assert marked[0].marks == {"mawe": "best"}


def test_a_metric_that_only_exposes_failures_has_no_leader():
    guard, means = replace(MAWE, name=min(GUARD_METRICS)), {"a": 1, "b": 2}
    marked = mark_best(make_rows(guard, **means), [guard], compare_means(means, guard, significant=("ab",)))
    assert (marked[0].marks, marked[0].leads) == ({guard.name: "best"}, frozenset())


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
        make_row("incomparable", 0, incomparable=frozenset({"mawe"})),
        make_row("pending", None, ok=0),
        make_row("still", 0, block="floors"),
    ]
    ranking = rank_models(rows, MAWE, tests)
    assert (ranking.methods, ranking.untested) == (["b", "c"], ["a"])
    assert ranking.left_out == ["a", "undefined", "incomparable"]


def test_only_the_given_rows_and_their_columns_are_ranked():
    means = {"a": 1, "b": 2, "c": 3}
    tests = compare_means(means, significant=("ab", "bc"))
    assert rank_models(make_rows(b=2, c=3), MAWE, tests).beats == {"b": ["c"]}
    assert rank_models([make_row("a", 1), make_row("b", 2, CLIP)], MAWE, tests) == Ranking([], [], {})
    assert rank_models(make_rows(**means), replace(MAWE, better="neither"), tests) == Ranking([], [], {})


def test_means_are_equal_only_up_to_rounding():
    assert [is_same_mean(1000.0, 1000 + gap) for gap in (0.95e-6, 1.05e-6)] == [True, False]
    assert [is_same_mean(0.0, gap) for gap in (0.95e-12, 1.05e-12)] == [True, False]


@pytest.mark.parametrize(("column", "order"), [(MAWE, "cba"), (CLIP, "abc")], ids=["lower", "higher"])
def test_rows_are_sorted_within_their_blocks(column, order):
    rows = [
        make_row("still", 0.2, column, block="floors"),
        make_row("incomparable", 0.2, column, incomparable=frozenset({column.name})),
        *make_rows(column, b=0.0, a=0.5, c=-0.5),
    ]
    assert [row.method for row in sort_rows(rows, column)] == [*order, "incomparable", "still"]


def test_table_1_of_pretrained_models_with_all_videos_has_no_caveats():
    table = build_report(TWO_MODELS).table_1
    assert (table.is_toy, table.subtitle, table.shows_video_counts) == (False, f"({table.scope})", False)


@pytest.mark.slow
def test_table_1_has_models_above_the_rule_and_names_toys_that_have_videos():
    report = build_report({"still": (1, 1, 1, 1), **TWO_MODELS}, num_prompts=2)
    table = report.table_1
    assert [[row.model.method for row in rows] for rows in (table.main_rows, table.reference_rows)] == [
        ["seine", "svd"],
        ["still"],
    ]
    toy, *others = report.rows
    with_toy = replace(report, rows=(replace(toy, is_toy=True), *others)).table_1
    assert with_toy.subtitle == f"(toy models, {table.scope}): not comparable with the paper"
    assert not replace(report, rows=(replace(toy, is_toy=True, ok=0), *others)).table_1.scope.startswith("toy")


@pytest.mark.slow
def test_a_drift_needs_two_windows():
    videos = [make_video(method, num_frames=num_frames) for method, num_frames in (("a", 240), ("b", 240), ("c", 80))]
    curves = build_curves_report(*videos, make_video("d", num_frames=40)).table_1.curves.drifts
    assert {method: len(curve) for method, curve in curves.items()} == {"a": 6, "b": 6, "c": 2}


def test_either_model_of_a_pair_can_win():
    means = {"a": 2, "b": 1, "c": 3}
    ranking = rank_models(make_rows(**means), MAWE, compare_means(means, significant=("ab", "ac")))
    assert ranking.beats == {"b": ["a"], "a": ["c"]}


@pytest.mark.parametrize("change", [{"planned": 3}, {"planned": 3, "ok": 3}], ids=["a missing video", "an extra video"])
def test_one_model_with_an_unusual_count_shows_the_video_counts(change):
    table = build_report(TWO_MODELS, num_prompts=2).table_1
    first, second = table.main_rows
    unusual = replace(first, model=replace(first.model, **change))
    assert replace(table, main_rows=(unusual, second)).shows_video_counts
