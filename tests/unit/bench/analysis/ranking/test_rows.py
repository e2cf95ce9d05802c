"""The rows of the results table: their order, means, counts and published values."""

from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from bench.analysis.ranking.digits import format_value
from bench.analysis.ranking.marks import rank_columns
from bench.analysis.ranking.rows import TableRow
from bench.report_content.sections.problems import list_missing_results
from bench.report_content.sections.report import Report
from bench.reporting.terminal.report_summary import format_summary
from bench.reporting.terminal.screen import Screen
from bench.store.records import Record, StoredScore
from metrics.alignment.clip import ClipScore
from metrics.api import MetricInfo
from tests.support.rankings import FAR, GROUPS, find_row
from tests.support.reports import CLIP, make_report, report_from_scores
from tests.support.sample_run import PROMPTS, record, row, run_info
from tests.support.tables import read_marks


def test_an_undefined_value_counts_as_the_worst_one_and_is_listed(data: Report) -> None:
    wobble = row(data, "alpha").scores["wobble"]
    values = {video.key: video.scores["wobble"].value for video in data.results.records if "wobble" in video.scores}
    worst = max(filter(None, values.values()))
    assert wobble.mean == pytest.approx(np.mean([values[own.key] or worst for own in data.results.finished("alpha")]))
    assert wobble.n == 3
    undefined = {problem: prompts for problem, prompts in list_missing_results(data).items() if "undefined" in problem}
    assert undefined == {("alpha", "wobble", "undefined", "nothing moves"): ["crane"]}


def test_failed_skipped_and_pending_videos_are_counted(data: Report) -> None:
    gamma = row(data, "gamma")
    assert (gamma.planned, gamma.ok, gamma.failed, gamma.skipped, gamma.pending) == (3, 0, 1, 1, 1)
    assert gamma.scores["match"].mean is None
    assert {status for method, _, status, _ in list_missing_results(data) if method == "gamma"} == {"failed", "skipped"}


def test_the_marks_follow_the_direction_of_the_metric(data: Report) -> None:
    assert read_marks(data, "alpha") == {"wobble": "best", "match": "best"}
    assert read_marks(data, "beta") == {}
    assert read_marks(data, "gamma") == {}


def test_published_values_are_kept_with_measured_ones() -> None:
    info = run_info(("svd",), Path("none"))
    data = make_report(info, [record("svd", PROMPTS[0], 1.0)])
    assert data.rows[0].published == {"mawe": 857.2, "scuts": 1.1, "clip": 23.95}
    assert data.rows[0].group == "I2V"


@pytest.mark.parametrize(
    ("value", "text"),
    [
        (None, "–"),
        (0.0, "0.00"),
        (6069.7, "6069.7"),
        (52.34, "52.34"),
        (0.04, "0.04"),
        (0.0999, "0.10"),
        (-0.00123, "-0.0012"),
    ],
)
def test_number_formatting(value: float | None, text: str) -> None:
    assert format_value(value) == text


def test_baselines_and_upper_bound_come_last_and_are_not_ranked() -> None:
    data = report_from_scores(FAR, GROUPS)
    assert [(r.method, r.block) for r in data.rows] == [
        ("seine", "systems"),
        ("svd", "systems"),
        ("opensora", "systems"),
        ("pan", "floors"),
        ("truth", "ceiling"),
    ]
    assert [r.method for r in data.rows if r.ranked] == ["seine", "svd", "opensora"]
    assert read_marks(data, "pan") == read_marks(data, "truth") == {}
    assert {*data.comparisons["first"], *data.comparisons["second"]} == {
        "seine",
        "svd",
        "opensora",
    }


def test_models_follow_the_published_order_or_a_metric() -> None:
    scores = {"mine": [1.0], "streaming_t2v": [4.0], "sparsectrl": [9.0], "still": [0.0], "pan": [2.0]}
    assert [r.method for r in report_from_scores(scores, GROUPS).rows] == [
        "sparsectrl",
        "streaming_t2v",
        "mine",
        "still",
        "pan",
    ]
    by_metric = report_from_scores(scores, GROUPS, CLIP, sort="clip")
    assert [r.method for r in by_metric.rows] == ["sparsectrl", "streaming_t2v", "mine", "pan", "still"]


def test_own_frames_reading_excludes_the_shared_first_chunk() -> None:
    cosines = [-1.0] * 8 + [0.5] * 32  # the worst frames are the shared ones
    data = report_from_scores({"svd": [1.0], "freenoise": [1.0]}, column=CLIP)
    scored = tuple(
        Record(**{**vars(r), "scores": {"clip": StoredScore(1.0, series={"cosine": cosines}, version="1")}})
        for r in data.results.records
    )
    summary = make_report(data.info, scored, classes={"clip": ClipScore}).summary
    own = summary[summary["reading"] == "own"].set_index("method")["mean"]
    assert own["svd"] == pytest.approx(50.0)
    assert own["freenoise"] == pytest.approx(100 * sum(cosines) / 40)


def test_a_model_has_its_title_before_its_first_video() -> None:
    assert find_row(report_from_scores({"a": [1.0] * 3, "b": [2.0] * 3}, without=("b", range(3))), "b").title == "B"


@pytest.mark.parametrize("name", ["brightness", "collapse"])
def test_the_terminal_shows_a_diagnostic_metric_if_it_is_a_plugin_or_the_only_one(name: str) -> None:
    alone = report_from_scores({"a": [5.0] * 3}, column=MetricInfo(name, "Found", "px", "neither", "1"))
    assert format_summary(alone).splitlines()[0].split() == ["Model", "Found"]
    beside = replace(alone, columns=(CLIP, *alone.columns), rows=tuple(_with_clip(row) for row in alone.rows))
    beside = replace(beside, rankings=rank_columns(beside.rows, beside.columns, beside.comparisons))
    assert ("Found" in format_summary(beside, Screen(details=False))) is (name == "brightness")


def _with_clip(row: TableRow) -> TableRow:
    return replace(row, scores={**row.scores, "clip": next(iter(row.scores.values()))})


def test_decibel_scores_are_compared_as_mean_squared_errors() -> None:
    """One video of A is identical to the reference, which counts as 200 dB; on every other one B is closer."""
    psnr = MetricInfo("psnr", "PSNR", "dB", "higher", "1")
    data = report_from_scores({"a": [200.0] + [30.0] * 11, "b": [31.0 + 0.01 * i for i in range(12)]}, column=psnr)
    (test,) = data.comparisons.itertuples()
    means = [find_row(data, method).scores["psnr"].mean for method in "ab"]
    assert test.difference == pytest.approx(means[0] - means[1])  # type: ignore[operator]
    assert test.difference < 0
    apart = report_from_scores({"a": [200.0] + [20.0] * 11, "b": [31.0 + 0.01 * i for i in range(12)]}, column=psnr)
    assert apart.scorecard.verdict.startswith("B is significantly best on PSNR")
    (test,) = apart.comparisons.itertuples()
    assert test.low < test.difference < test.high < 0


def test_identical_videos_give_no_spurious_decibel_statistics() -> None:
    psnr = MetricInfo("psnr", "PSNR", "dB", "higher", "1")
    near = [42.0 + 0.01 * i for i in range(12)]
    data = report_from_scores({"same": [200.0] * 12, "near": near, "half": [200.0, 28.0] * 6}, column=psnr)
    half = find_row(data, "half").scores["psnr"]
    assert half.mean == pytest.approx(half.median) == pytest.approx(28 + 10 * np.log10(2))
    tests = data.comparisons.set_index(["first", "second"])
    assert tests.difference["same", "near"] == pytest.approx(200 - find_row(data, "near").scores["psnr"].mean)
    assert tests.loc["same", ["low", "high", "std"]].isna().all(axis=None)
    assert tests.p_holm["same", "near"] < 0.05
