"""Rankings, marks and tests of the results table, and the verdict on it."""

from __future__ import annotations

import csv
import json
import math
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from bench.analysis.dataframes.breaks import summarize_break_kinds
from bench.analysis.dataframes.comparisons import holm_family_size
from bench.analysis.human_eval.agreement import summarize_judgements
from bench.analysis.human_eval.judgements import FOLDER, JUDGEMENT_FORMAT
from bench.analysis.leaderboard.report import Report
from bench.analysis.ranking.marks import rank_models
from bench.analysis.ranking.rows import TableRow
from bench.analysis.records.selection import select_models
from bench.analysis.regression.gate import CompareOptions, compare_versions
from bench.analysis.regression.runs import combine_versions
from bench.analysis.results import Results
from bench.analysis.sentences.caveats import write_caveats
from bench.analysis.sentences.footnotes import NOT_COMPARED
from bench.analysis.stats.intervals import NO_SUMMARY
from bench.analysis.stats.significance import paired_tests, prompts_needed, smallest_p
from bench.config.catalog import find_plugins
from bench.config.prompt import Prompt
from bench.planning.common_format import JUDDER_NOTE, UNKNOWN_RATE_NOTE
from bench.reporting.export.csv_text import format_csv
from bench.reporting.export.data_files import tabulate_mean_scores, tabulate_results
from bench.reporting.tables.latex import format_results_latex
from bench.reporting.templates import format_results_markdown
from bench.reporting.terminal.summary import format_summary
from bench.store.external_videos import ASSUMED_RATE_FLAG
from bench.store.records import Record, StoredScore
from bench.validation.metrics_under_test import MEASUREMENTS
from metrics.alignment.clip import ClipScore
from metrics.api import MetricInfo, metric
from tests.conftest import REPOSITORY
from tests.support.reports import CLIP, MAWE, make_report, make_sources, report_from_scores


def row(data: Report, method: str) -> TableRow:
    return next(row for row in data.rows if row.method == method)


GROUPS = {"still": "floor", "pan": "floor", "truth": "ceiling"}
FAR = {
    "svd": [50.0 + i for i in range(12)],
    "seine": [10.0 + i for i in range(12)],
    "opensora": [10.2 + i + (-1) ** i for i in range(12)],
    "pan": [1.0] * 12,
    "truth": [0.5] * 12,
}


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
    assert row(data, "pan").marks == row(data, "truth").marks == {}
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


def test_statistical_ties_with_the_best_model_are_marked() -> None:
    data = report_from_scores(FAR, GROUPS)
    assert [r.method for r in data.rows if r.marks.get("mawe") == "best"] == ["seine"]
    assert [r.method for r in data.rows if "mawe" in r.tied] == ["opensora"]


def test_with_few_prompts_all_models_tie() -> None:
    data = report_from_scores({name: values[:4] for name, values in FAR.items()}, GROUPS)
    assert {r.method for r in data.rows if "mawe" in r.tied or r.marks.get("mawe") == "best"} == {
        "svd",
        "seine",
        "opensora",
    }
    assert holm_family_size(data.comparisons) == (3, "pairs of a metric")
    assert any("With 4 prompts, no difference can be significant" in note for note in data.notes)
    assert data.scorecard.verdict == "Too few prompts to name a winner (4 prompts, 4 s)."


def test_the_scorecard_names_only_a_sole_winner_and_the_baseline_that_beats_it() -> None:
    scorecard = report_from_scores(FAR, GROUPS).scorecard
    assert scorecard.verdict.startswith("No clear winner on MAWE")
    assert scorecard.notes == ("The trivial baseline Pan beats every model on MAWE.",)
    alone = report_from_scores({"svd": FAR["svd"], "seine": FAR["seine"]})
    assert alone.scorecard.verdict.startswith("Seine is significantly best on MAWE")


def with_metrics(data: Report, further: dict[str, dict[str, Sequence[float]]]) -> Report:
    """Build findings with additional lower-is-better metrics, from values by metric and method."""
    columns = tuple(MetricInfo(name, name.title(), "px", "lower", "1") for name in further)
    records = [
        replace(
            r,
            scores={
                **r.scores,
                **{
                    name: StoredScore(own[r.method][int(r.prompt.id[1:])], version="1") for name, own in further.items()
                },
            },
        )
        for r in data.results.records
    ]
    return make_report(replace(data.info, metrics=(*data.columns, *columns)), records)


def test_the_verdict_names_significant_differences_instead_of_best_means() -> None:
    level = [50.0 + i for i in range(12)]
    data = report_from_scores({"old": level, "new": [v - 0.1 * (-1) ** i - 0.03 for i, v in enumerate(level)]})
    exposure = {"old": [0.25 + 0.01 * i for i in range(12)], "new": [10.9 + 0.1 * i for i in range(12)]}
    report = with_metrics(data, {"exposure": exposure})
    assert report.scorecard.verdict.startswith("Old is significantly best on Exposure change (")


def test_intervals_of_few_prompts_are_called_too_narrow() -> None:
    scores = {"a": [*map(float, range(12))], "b": [*map(float, range(12))]}
    assert "too narrow" not in " ".join(report_from_scores(scores).notes)
    assert "too narrow with 4 prompts" in " ".join(report_from_scores(scores, without=("b", range(4, 12))).notes)


@pytest.mark.parametrize("flow", ["dis", "raft_large"])
def test_every_table_names_a_nonstandard_flow_estimator(flow: str) -> None:
    data = report_from_scores({"a": [1.0, 2.0]})
    records = [
        replace(r, scores={"mawe": replace(r.scores["mawe"], settings={"flow": flow})}) for r in data.results.records
    ]
    data = make_report(data.info, records)
    for text in (format_summary(data), format_results_markdown(data), format_results_latex(data)):
        assert ("MAWE uses the optical flow" in text) == (flow == "dis")


def test_metrics_with_the_same_result_share_a_sentence() -> None:
    data = report_from_scores({"a": [1.0 + i % 2 for i in range(12)], "b": [3.0 + i % 3 for i in range(12)]})
    far = {"a": [1.0 + 0.1 * (i % 2) for i in range(12)], "b": [90.0 + i % 3 for i in range(12)]}
    report = with_metrics(data, {"flicker": far, "wobble": {"a": far["b"], "b": far["a"]}})
    assert report.scorecard.verdict.startswith("A is significantly best on MAWE and Flicker; B on Wobble (")


def test_no_model_wins_if_the_best_mean_beats_no_other() -> None:
    steady = [10.0 + i for i in range(12)]
    wild = [v - 3 + 40 * (-1) ** i for i, v in enumerate(steady)]
    data = report_from_scores({"wild": wild, "good": steady, "poor": [v + 5 for v in steady]})
    assert data.scorecard.verdict.startswith("No clear winner on MAWE")


def test_models_that_generate_their_own_first_chunk_are_marked() -> None:
    data = report_from_scores({"freenoise": [1.0], "svd": [2.0]})
    assert [r.own_start for r in data.rows] == [False, True]
    assert "† Generates its own first frames." in data.notes
    assert [data.results.shared_frames(record) for record in data.results.records] == [0, 16]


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


def test_required_prompts_depend_on_variance_and_the_smallest_p_value() -> None:
    assert prompts_needed(1.0, 2.0, 1) == math.ceil((1.96 * math.sqrt(5) + 0.8416 * 2) ** 2)
    assert prompts_needed(1.0, 1e-9, 1) == 6  # 2^(1-6) = 0.031 is the first p below 0.05
    assert prompts_needed(1.0, 1e-9, 36) == 11
    assert smallest_p(6) < 0.05 < smallest_p(5)
    assert prompts_needed(0.0, 1.0, 1) is None
    assert smallest_p(50) == 1 / 20_001  # flips are sampled, so their number bounds the smallest p-value
    (tie,) = paired_tests(np.array([[0.1, 0.2, -0.3]]), np.zeros((1, 3)), "abc")
    assert tie.difference == 0  # equal except for rounding in a sum
    assert prompts_needed(1.0, None, 1) is None
    test = paired_tests(np.array([[1.0, 4.0]]), np.array([[0.0, 1.0]]), ["a", "b"])[0]
    assert test.std == pytest.approx(math.sqrt(2))


def test_the_decorator_rejects_an_invalid_direction() -> None:
    with pytest.raises(ValueError, match="better must be one of lower, higher, neither, not 'up'"):
        metric(name="x", title="X", unit="px", better="up", version="1")  # type: ignore[arg-type]


def test_a_better_mean_over_easier_prompts_is_no_win() -> None:
    """A has ten more easy videos, but B is better on all shared prompts. There is no mark or ≈, and B does not lose."""
    hard, easy = [50.0 + i for i in range(10)], [1.0 + 0.1 * i for i in range(10)]
    scores = {"a": [*hard, *easy], "b": [v - 5 for v in hard] + [math.nan] * 10}
    data = report_from_scores(scores, without=("b", range(10, 20)))
    assert row(data, "a").scores["mawe"].mean < row(data, "b").scores["mawe"].mean
    assert not row(data, "a").marks
    assert not row(data, "b").tied
    assert data.scorecard.verdict.startswith("No clear winner")
    assert [flag.word for flag in row(data, "b").flags] == []


def test_models_without_shared_prompts_are_not_called_equal() -> None:
    scores = {"a": [*range(8)], "b": [*range(8)]}
    data = report_from_scores(scores, without=("b", range(8)))
    assert not row(data, "b").tied


def test_a_model_with_missing_videos_is_flagged() -> None:
    scores = {name: [*range(8)] for name in ("a", "b", "c")}
    data = report_from_scores(scores, without=("c", range(3)))
    assert [flag.word for flag in row(data, "c").flags] == ["5 of 8 videos"]
    assert not row(data, "a").flags


def test_a_model_has_its_title_before_its_first_video() -> None:
    assert row(report_from_scores({"a": [1.0] * 3, "b": [2.0] * 3}, without=("b", range(3))), "b").title == "B"


def test_pending_videos_are_not_called_excluded() -> None:
    data = report_from_scores({"a": [1.0] * 3, "b": [2.0] * 3})
    assert format_summary(data).splitlines()[0].split() == ["model", "MAWE", "↓"]
    rows = [replace(row, planned=row.planned + 2 * (row.method == "b")) for row in data.rows]
    head, first, second, *_ = format_summary(replace(data, rows=tuple(rows))).splitlines()
    assert head.endswith("↓  pending")
    assert (first.split()[2], second.split()[2]) == ("0", "2")


@pytest.mark.parametrize("name", ["brightness", "collapse"])
def test_the_terminal_shows_a_diagnostic_metric_if_it_is_a_plugin_or_the_only_one(name: str) -> None:
    alone = report_from_scores({"a": [5.0] * 3}, column=MetricInfo(name, "Found", "px", "neither", "1"))
    assert format_summary(alone).splitlines()[0].split() == ["model", "Found"]
    beside = replace(alone, columns=(CLIP, *alone.columns), rows=tuple(_with_clip(row) for row in alone.rows))
    assert ("Found" in format_summary(beside)) is (name == "brightness")


def _with_clip(row: TableRow) -> TableRow:
    return replace(row, scores={**row.scores, "clip": next(iter(row.scores.values()))})


def test_equal_models_on_many_prompts_get_no_sample_size_warning() -> None:
    same = [*range(30)]
    data = report_from_scores({"a": same, "b": same[::-1], "c": same})
    notes = " ".join(data.notes)
    assert "no difference can be significant" not in notes


def test_verdict_for_a_single_model_and_for_diagnostic_columns() -> None:
    assert report_from_scores({"a": [1.0, 2.0]}).scorecard.verdict == "Scores of A (2 prompts, 4 s)."
    assert "none is ranked" in report_from_scores({"still": [1.0], "truth": [2.0]}, GROUPS).scorecard.verdict
    diagnosis = MetricInfo("mawe", "M", "px", "neither", "1")
    assert "name no winner" in report_from_scores({"a": [1.0], "b": [2.0]}, column=diagnosis).scorecard.verdict


def test_differences_can_be_significant_among_very_many_pairs() -> None:
    assert 1035 * smallest_p(50, 1035) < 0.05


def test_only_baselines_that_beat_every_model_are_named() -> None:
    scores = {"svd": [3.0] * 8, "seine": [4.0] * 8, "still": [0.0] * 8, "pan": [0.0] * 8}
    assert (
        "The trivial baselines Pan and Still beat every model on MAWE."
        in report_from_scores(scores, GROUPS).scorecard.notes
    )
    level = scores | {"still": [3.0 + 1e-12] * 8, "pan": [3.0] * 8}
    assert not any("baseline" in sentence for sentence in report_from_scores(level, GROUPS).scorecard.all_notes)


def test_the_only_model_with_a_score_is_not_a_winner() -> None:
    data = report_from_scores({"svd": [1.0] * 8, "seine": [2.0] * 8})
    scored = [
        replace(r, scores={**r.scores, "clip": StoredScore(90.0, version="1")}) if r.method == "svd" else r
        for r in data.results.records
    ]
    info = replace(data.info, metrics=(MAWE, CLIP))
    assert make_report(info, scored).scorecard.verdict.startswith("Svd is significantly best on MAWE (")


def with_other_settings(**changes: object) -> Report:
    """Three models and a trivial baseline. SEINE and the baseline differ as given by `changes`, and score best."""
    data = report_from_scores({"svd": [5.0] * 8, "opensora": [6.0] * 8, "seine": [0.5] * 8, "pan": [0.1] * 8}, GROUPS)
    info, records = data.info, list(data.results.records)
    settings: dict[str, object] = {"flow": "mini", "mode": "official"}
    score = {r.key: replace(r.scores["mawe"], settings=settings) for r in records}
    records = [replace(r, height=64, width=64, scores={"mawe": score[r.key]}) for r in records]
    for number, r in enumerate(records):
        if r.method in ("seine", "pan"):
            other = replace(score[r.key], settings={**settings, **{k: v for k, v in changes.items() if k == "mode"}})
            frames = {name: value for name, value in changes.items() if name != "mode"}
            records[number] = replace(r, scores={"mawe": other}, **frames)  # type: ignore[arg-type]
    return make_report(info, records, sort="mawe")


@pytest.mark.parametrize(
    ("changes", "word"),
    [
        ({"mode": "paper"}, ""),
        ({"height": 128}, "other size"),
        ({"fps": 24.0}, "other rate"),
        ({"source": "a.mp4", "lossy": True}, "other coding"),
    ],
)
def test_incomparable_scores_are_marked_in_every_format_and_never_win(changes: dict[str, object], word: str) -> None:
    data = with_other_settings(**changes)
    assert [r.method for r in data.rows] == ["svd", "opensora", "seine", "pan"]
    assert [flag.word for flag in row(data, "seine").flags] == ([word] if word else [])
    assert data.scorecard.verdict.startswith("Svd is significantly best among the ranked models")
    apart = " ".join(data.scorecard.notes)
    assert "Pan" not in apart
    reason = {"other size": "resolution", "other rate": "frame rate", "other coding": "compression"}.get(word)
    assert (f"Seine cannot be compared on MAWE: the videos differ in {reason}" in apart) == bool(word)
    assert f"0.50 {NOT_COMPARED}" in format_results_markdown(data)
    assert r"0.50\rlap{$\neq$}" in format_results_latex(data)
    assert f"{NOT_COMPARED} Not compared" in " ".join(data.notes)
    assert r"$\neq$ Not compared" in format_results_latex(data)
    wide = list(csv.DictReader(format_csv(tabulate_results(data)).splitlines()))
    long = list(csv.DictReader(format_csv(tabulate_mean_scores(data)).splitlines()))
    for entries, column in ((wide, "mawe_compared"), (long, "compared")):
        assert {entry["method"]: entry[column] for entry in entries} == {
            "svd": "True",
            "opensora": "True",
            "seine": "False",
            "pan": "False",
        }
    assert all("flow = mini, mode = " in entry["settings"] for entry in long)


def test_a_model_with_mixed_settings_is_not_compared() -> None:
    data = report_from_scores({"svd": [5.0] * 8, "seine": [6.0] * 8})
    records = [
        replace(r, scores={"mawe": replace(r.scores["mawe"], settings={"mode": "official" if i % 2 else "paper"})})
        for i, r in enumerate(data.results.records)
    ]
    mixed = make_report(data.info, records)
    assert all(r.incomparable == {"mawe"} and not r.marks for r in mixed.rows)
    assert mixed.comparisons.empty


@pytest.mark.parametrize(("mode", "share"), [("official", 0.0), ("paper", None)])
def test_human_agreement_uses_only_comparable_scores(tmp_path: Path, mode: str, share: float | None) -> None:
    """Judges prefer SVD, but SEINE has the better MAWE. This counts against MAWE only if the scores are comparable."""
    data = with_other_settings(mode=mode)
    (tmp_path / FOLDER).mkdir()
    answers = [{"id": str(i), "a": f"svd-p{i}", "b": f"seine-p{i}", "answer": "a"} for i in range(8)]
    (tmp_path / FOLDER / "one.json").write_text(json.dumps({"format": JUDGEMENT_FORMAT, "answers": answers}))
    found = summarize_judgements(
        replace(data, results=Results(make_sources(data.info, data.results.records, tmp_path)))
    )
    assert found is not None
    assert found.agreements["mawe"] == share


def test_extra_videos_are_flagged_and_the_notes_count_shared_prompts() -> None:
    data = report_from_scores(
        {"a": [5.0] * 4 + [1.0] * 6, "b": [4.0] * 10, "c": [4.5] * 10}, without=("b", range(4, 10))
    )
    records = [r for r in data.results.records if r.method != "c" or int(r.prompt.id[1:]) < 4]
    new_report = make_report(data.info, records)
    assert [flag.word for flag in row(new_report, "a").flags] == ["6 more videos"]
    assert not row(new_report, "b").flags
    assert "With 4 prompts, no difference" in " ".join(new_report.notes)


@pytest.mark.parametrize(
    ("fps", "flags", "words"),
    [(10.05, (), []), (10.2, (), ["other rate"]), (24.0, (ASSUMED_RATE_FLAG,), ["rate assumed 8/8"])],
)
def test_rounded_and_unknown_frame_rates_are_not_mismatches(
    fps: float, flags: tuple[str, ...], words: list[str]
) -> None:
    new_report = with_other_settings(fps=fps, flags=flags)
    assert [flag.word for flag in row(new_report, "seine").flags] == words


def test_the_note_states_the_holm_family_which_depends_on_the_selected_models() -> None:
    near = {"a": [10.0 + i for i in range(7)], "b": [10.5 + i + 0.1 * (i % 2) for i in range(7)]}
    many = near | {f"c{n}": [10.2 + i + (-1) ** (i + n) for i in range(7)] for n in range(3)}
    pair, table = report_from_scores(near), report_from_scores(many)
    assert ["b" in rank_models(data.rows, MAWE, data.comparisons).beats.get("a", ()) for data in (pair, table)] == [
        True,
        False,
    ]
    assert "Holm-corrected over the 10 tested pairs of a metric" in " ".join(table.notes)


def test_equal_values_have_no_interval_and_the_notes_say_why() -> None:
    data = report_from_scores({"a": [0.0] * 4, "b": [0.0, 1.0, 2.0, 5.0]})
    assert (row(data, "a").scores["mawe"].low, row(data, "a").scores["mawe"].high) == (None, None)
    assert row(data, "b").scores["mawe"].low is not None
    assert "bootstrap confidence intervals" in " ".join(data.notes)
    assert "[0.00, 0.00]" not in format_results_markdown(data)


def test_decibel_scores_are_compared_as_mean_squared_errors() -> None:
    """One video of A is identical to the reference, which counts as 200 dB; on every other one B is closer."""
    psnr = MetricInfo("psnr", "PSNR", "dB", "higher", "1")
    data = report_from_scores({"a": [200.0] + [30.0] * 11, "b": [31.0 + 0.01 * i for i in range(12)]}, column=psnr)
    (test,) = data.comparisons.itertuples()
    means = [row(data, method).scores["psnr"].mean for method in "ab"]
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
    half = row(data, "half").scores["psnr"]
    assert half.mean == pytest.approx(half.median) == pytest.approx(28 + 10 * np.log10(2))
    tests = data.comparisons.set_index(["first", "second"])
    assert tests.difference["same", "near"] == pytest.approx(200 - row(data, "near").scores["psnr"].mean)
    assert tests.loc["same", ["low", "high", "std"]].isna().all(axis=None)
    assert tests.p_holm["same", "near"] < 0.05


def test_a_diagnostic_metric_ranks_no_model() -> None:
    """According to the metric cards, drifting or cutting models would win. VBench's dimensions rank as in VBench."""
    measured = json.loads((REPOSITORY / "docs" / "metric-cards" / "numbers.json").read_text())["answers"]
    rewards = Counter(answer["reading"] for answer in measured if answer["verdict"] == "rewards")
    rewarding = {reading.metric for reading in MEASUREMENTS if not reading.part and rewards[reading.name] > 2}
    assert rewarding == {"collapse", "repetition"}
    assert {find_plugins().metrics[name].info.better for name in rewarding} == {"neither"}


def test_flickering_is_not_compared_at_another_rate() -> None:
    column = MetricInfo("flickering", "Flickering", "1 - difference / 255", "higher", "1")
    data = report_from_scores({"a": [0.9] * 8, "b": [0.8] * 8, "c": [0.99] * 8}, column=column)
    records = [replace(r, fps=24.0) if r.method == "c" else r for r in data.results.records]
    new_report = make_report(data.info, records)
    assert [row(new_report, method).marks.get("flickering") for method in "abc"] == ["best", "second", None]
    assert any("C cannot be compared on Flicker-free: the videos differ in frame rate" in s for s in new_report.caveats)


def test_two_models_are_corrected_over_metrics_as_in_compare() -> None:
    """Six prompts show a consistent difference, which Holm's correction for two metrics would hide."""
    near = {"a": [1.0 + i for i in range(6)], "b": [2.0 + i + 0.1 * (i % 2) for i in range(6)]}
    one = report_from_scores(near)
    two = with_metrics(one, {"exposure": {"a": [1.0, 3.0, 1.5, 4.0, 0.0, 2.5], "b": [2.0] * 6}})
    assert rank_models(two.rows, MAWE, two.comparisons).beats == {"a": ["b"]}
    sides = combine_versions(*((two.results.sources, method, method) for method in "ab"))
    columns = ["p", "p_holm", "p_adjusted"]
    assert two.comparisons[columns].equals(compare_versions(sides, CompareOptions()).table[columns])
    assert "Westfall-Young-corrected over the 2 tested metrics" in " ".join(two.notes)


def as_external(data: Report, **changes: dict[str, object]) -> Report:
    """Build findings with the same scores for external videos. `changes` is keyed by method."""
    given = {"video_sha256": "0" * 64, "width": 96, "height": 64}
    records = [
        replace(r, source=f"{r.key}.mp4", **{**given, **changes.get(r.method, {})})  # type: ignore[arg-type]
        for r in data.results.records
    ]
    return make_report(data.info, records)


def test_no_model_is_best_among_incomparable_models() -> None:
    """Three models without prompts or with different lengths get no mark, card or test. A note says why."""
    made = report_from_scores({"a": [1.0] * 3, "b": [2.0] * 3, "c": [3.0] * 3})
    unknown = make_report(made.info, [replace(r, prompt=Prompt(r.key, "")) for r in made.results.records])
    longer = {"b": {"num_frames": 58, "fps": 24.0}, "c": {"num_frames": 90, "width": 576, "height": 320}}
    unstated = {"b": {"num_frames": 58, "fps": 24.0}, "c": {"num_frames": 90, "flags": (ASSUMED_RATE_FLAG,)}}
    for data, why in (
        (as_external(made, **unstated), f"--rate 10 --frames 24{UNKNOWN_RATE_NOTE}{JUDDER_NOTE}."),
        (as_external(unknown), "they share no prompts; use the same prompts for all models."),
        (as_external(made, **longer), "pass --seconds 2.41 to `report` to compare equal durations."),
    ):
        first = data.scorecard.notes[0]
        assert first.startswith("A, B and C cannot be compared: ")
        assert first.endswith(why)
        assert not any(row.marks for row in data.rows)
        for text in (
            format_summary(data),
            format_results_markdown(data),
            format_results_latex(data),
            *data.caveats,
        ):
            assert "best mean" not in text.lower()
    assert format_summary(data).splitlines()[2].endswith("not ranked: different video length")


def test_the_best_mean_over_easier_prompts_is_not_called_best() -> None:
    """B lacks the hard prompts; on those that both have, A is better on every one."""
    data = report_from_scores({"a": [1.0, 2, 1, 2, 1, 30, 40, 50], "b": [5.0] * 8}, without=("b", (5, 6, 7)))
    assert row(data, "b").scores["mawe"].mean < row(data, "a").scores["mawe"].mean  # type: ignore[operator]
    assert not any(row.marks for row in data.rows)
    assert "best" not in data.scorecard.verdict


def test_only_the_model_with_mixed_resolutions_is_flagged() -> None:
    data = report_from_scores({"ours": [5.0] * 4, "theirs": [6.0] * 4})
    sizes = {record.key: 96 if record.key in ("ours-p0", "ours-p1") else 90 for record in data.results.records}
    flow = replace(data.results.records[0].scores["mawe"], settings={"flow": "dis"})
    records = [replace(r, width=160, height=sizes[r.key], scores={"mawe": flow}) for r in data.results.records]
    new_report = make_report(data.info, records)
    assert [flag.word for flag in row(new_report, "ours").flags] == ["other size"]
    assert row(new_report, "theirs").flags == ()
    assert new_report.caveats[0].startswith("Ours cannot be compared on MAWE: the videos differ in resolution")


def test_an_unranked_model_shows_the_reason() -> None:
    data = report_from_scores({"glide": [1.0] * 3, "svd": [2.0] * 3, "seine": [3.0, 2.0, 4.0]})
    loop = StoredScore(0.0, {"flag": "loop", "period": 12.0, "repeated_share": 0.6}, version="1")
    records = [
        replace(r, scores={**r.scores, "stillness": loop}) if r.method == "glide" else r for r in data.results.records
    ]
    new_report = make_report(data.info, records)
    assert "not ranked" in next(row.findings for row in new_report.scorecard.rows if row.model.method == "glide")
    glide = next(line for line in format_summary(new_report).splitlines() if line.startswith("Glide "))
    assert glide.endswith("not ranked: all 3 videos loop for most of their length")
    breaks = [(one.method, one.kind, one.frame) for one in new_report.results.breaks.itertuples()]
    assert breaks == [("glide", "repeat", 16)] * 3  # the end of the shared first chunk
    (loops,) = summarize_break_kinds(new_report.results.breaks).itertuples()
    assert (loops.kind, loops.videos, loops.frame) == ("repeat", 3, 16)


def test_the_scorecard_names_a_toy_network_by_the_title_of_its_column() -> None:
    data = report_from_scores({"svd": [1.0] * 3, "seine": [2.0] * 3})
    stillness = MetricInfo("stillness", "Still", "% of frame pairs", "lower", "2")
    score = StoredScore(0.0, {}, {}, "2", "", {"flow_weights": "mini:raft"})
    records = [replace(record, scores={"stillness": score}) for record in data.results.records]
    new_report = make_report(replace(data.info, metrics=(stillness,)), records)
    assert new_report.scorecard.notes[0] == "Toy networks in Frozen frames: not comparable with papers."


def test_every_format_warns_about_toy_models() -> None:
    data = report_from_scores({"svd": [1.0] * 3, "seine": [2.0] * 3})
    settings = {"methods": {"svd": {"weights": "mini:svd"}, "seine": {"weights": "mini:seine"}}}
    new_report = make_report(replace(data.info, settings=settings), data.results.records)
    assert new_report.scorecard.notes[0] == "Toy models: not comparable with papers."
    assert "Toy models: not comparable with papers." in format_results_latex(new_report)
    settings["methods"]["seine"] = {"weights": "hub:seine"}
    new_report = make_report(replace(data.info, settings=settings), data.results.records)
    assert new_report.caveats[0] == "Toy models (Svd): not comparable with papers."


def test_a_selection_of_models_counts_only_their_prompts() -> None:
    data = report_from_scores({"a": [1.0] * 3, "b": [2.0] * 3})
    records = [replace(r, prompt=Prompt(r.key, f"text {r.key}")) for r in data.results.records]
    info = replace(data.info, prompts=tuple(record.prompt for record in records))
    assert [prompt.id for prompt in select_models(info, records, "a")[0].prompts] == ["a-p0", "a-p1", "a-p2"]


def test_a_caveat_warns_if_frozen_videos_were_not_checked() -> None:
    exposure = replace(report_from_scores(FAR, GROUPS).columns[0], name="exposure", title="Exposure")
    rows = report_from_scores(FAR, GROUPS).rows
    (said,) = [sentence for sentence in write_caveats(rows, [exposure], []) if "frozen frames" in sentence]
    assert "Exposure change. Add `stillness` to `--metrics`" in said
    stillness = replace(exposure, name="stillness")
    for score, is_warned in ((rows[0].scores["mawe"], False), (NO_SUMMARY, True)):
        scored = [replace(row, scores={"stillness": score}) for row in rows]
        assert any("frozen frames" in text for text in write_caveats(scored, [exposure, stillness], [])) == is_warned


@pytest.mark.parametrize(
    ("settings", "said"),
    [
        ({"model": "ViT-B-32-quickgelu", "weights": ""}, ""),
        ({"model": "ViT-B-32-quickgelu", "weights": "mini:clip_score#ec2c"}, "CLIP uses our toy model"),
        (
            {"model": "hub:google/siglip-base-patch16-224", "weights": ""},
            "CLIP uses hub:google/siglip-base-patch16-224",
        ),
    ],
)
def test_every_format_names_a_substitute_clip_model(settings: dict[str, str], said: str) -> None:
    data = report_from_scores({"a": [1.0, 2.0]}, column=CLIP)
    records = [replace(r, scores={"clip": replace(r.scores["clip"], settings=settings)}) for r in data.results.records]
    assert [sentence[: len(said)] for sentence in make_report(data.info, records).caveats] == ([said] if said else [])


def test_videos_without_any_value_are_not_called_unscored() -> None:
    data = report_from_scores({"a": [1.0, 2.0]})
    records = [replace(r, scores={"mawe": StoredScore(None, reason="nothing moves")}) for r in data.results.records]
    assert make_report(data.info, records).scorecard.notes == (
        "No model in this table has a score for MAWE: nothing moves.",
    )
