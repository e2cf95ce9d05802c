"""The results table: means, undefined values, marks, flags, published results and costs."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from bench.analysis.leaderboard.problems import list_missing_results
from bench.analysis.leaderboard.report import Report
from bench.analysis.ranking.mismatches import find_mismatched_models
from bench.analysis.ranking.precision import format_value
from bench.reporting import write_report
from bench.reporting.figures.plots import draw_figures
from bench.reporting.folder import ReportFolder
from bench.reporting.tables.formatting import format_cost_label, group_by_hardware
from bench.reporting.tables.latex import format_costs_latex
from bench.reporting.templates import format_results_markdown
from bench.store.external_videos import ASSUMED_RATE_FLAG
from bench.store.records import ChunkTime, Record, StoredScore
from bench.store.store import Store
from tests.support.reports import make_report
from tests.support.sample_run import NUM_FRAMES, PROMPTS, record, row, run_info


def test_means_leave_out_undefined_values_and_count_them(data: Report) -> None:
    wobble = row(data, "alpha").scores["wobble"]
    factor = 2.0 * np.mean([1 + t / NUM_FRAMES for t in range(NUM_FRAMES)])
    assert wobble.mean == pytest.approx(1.5 * factor)
    assert (wobble.n, wobble.undefined) == (2, 1)
    undefined = {problem: prompts for problem, prompts in list_missing_results(data).items() if "undefined" in problem}
    assert undefined == {("alpha", "wobble", "undefined", "nothing moves"): ["crane"]}


def test_failed_skipped_and_pending_videos_are_counted(data: Report) -> None:
    gamma = row(data, "gamma")
    assert (gamma.planned, gamma.ok, gamma.failed, gamma.skipped, gamma.pending) == (3, 0, 1, 1, 1)
    assert gamma.scores["match"].mean is None
    assert {status for method, _, status, _ in list_missing_results(data) if method == "gamma"} == {"failed", "skipped"}


def test_a_model_with_another_first_chunk_is_neither_ranked_nor_tested(data: Report) -> None:
    delta = row(data, "delta")
    assert delta.scores["wobble"].mean < row(data, "alpha").scores["wobble"].mean
    assert not delta.ranked
    assert delta.marks == {}
    assert any("a different first chunk" in note for note in data.notes)
    assert {*data.comparisons["first"], *data.comparisons["second"]} == {"alpha", "beta"}


def test_best_and_second_follow_the_direction_of_the_metric(data: Report) -> None:
    assert row(data, "alpha").marks == {"wobble": "best", "match": "best"}
    assert row(data, "beta").marks == {"wobble": "second", "match": "second"}
    assert row(data, "gamma").marks == {}


def test_the_median_is_shown_for_a_skewed_mean(tmp_path: Path) -> None:
    store = Store(tmp_path / "run")
    store.open(run_info(("even", "skewed"), Path("none")))
    for prompt, even, skewed in zip(PROMPTS, (2.0, 3.0, 4.0), (1.0, 2.0, 95.0), strict=True):
        store.save(record("even", prompt, even, video_bytes=1))
        store.save(record("skewed", prompt, skewed, video_bytes=1))
    report = write_report(store).parent
    lines = [(report / file).read_text().splitlines() for file in ("table1.md", "index.html")]
    for text in lines:
        assert any("A few videos dominate the mean where a median is shown." in line for line in text)
    lines = [[line for line in text if "data-header" not in line] for text in lines]  # The scorecard has only means.
    skewed, even = ([next(line for line in text if mean in line) for text in lines] for mean in ("96.64", "8.88"))
    assert all("median 5.92" in line for line in skewed)
    assert not any("med" in line for line in even)


def test_ties_share_a_mark() -> None:
    levels = {"a": 1.0, "b": 1.0, "c": 2.0, "d": 3.0}
    assert marks_of(levels) == {"a": "best", "b": "best", "c": None, "d": None}
    assert marks_of(levels | {"b": 2.0}) == {"a": "best", "b": "second", "c": "second", "d": None}


def test_a_column_has_no_marks_if_most_models_share_the_best_value() -> None:
    assert set(marks_of({"a": 1.0, "b": 1.0, "c": 1.0, "d": 2.0}).values()) == {None}


def marks_of(levels: dict[str, float]) -> dict[str, str | None]:
    info = run_info(tuple(levels), Path("none"))
    records = [record(method, prompt, level) for method, level in levels.items() for prompt in PROMPTS]
    return {row.method: row.marks.get("match") for row in make_report(info, records).rows}


def test_equal_durations_at_different_frame_rates_are_the_same_length() -> None:
    def made(method: str, frames: int, fps: float) -> Record:
        return record(method, PROMPTS[0], 1.0, num_frames=frames, fps=fps)

    slow, fast, short = made("slow", 81, 16.0), made("fast", 121, 24.0), made("short", 60, 24.0)
    assert find_mismatched_models([slow, fast], "length") == frozenset()
    assert (
        find_mismatched_models([slow, fast, short], "length")
        == find_mismatched_models([short, slow, fast], "length")
        == {"short"}
    )
    others = [record(r.method, PROMPTS[1], 1.0, num_frames=r.num_frames - 1, fps=r.fps) for r in (slow, fast)]
    assert find_mismatched_models([*others, fast, slow], "length") == frozenset()
    assert find_mismatched_models([fast, made("as many", 121, 8.0)], "length") == frozenset()
    assert find_mismatched_models([made("slow", 33, 16.0), made("fast", 49, 24.0)], "length") == frozenset()
    assert find_mismatched_models([fast, made("one more", 122, 24.0)], "length") == {"one more"}
    assert find_mismatched_models([slow, replace(fast, flags=(ASSUMED_RATE_FLAG,))], "length") == {"fast"}


def test_the_most_common_first_chunk_is_the_shared_one() -> None:
    def made(method: str, start: str) -> Record:
        return record(method, PROMPTS[0], 1.0, start=start)

    assert find_mismatched_models([made("a", "x"), made("b", "y"), made("c", "y")], "start") == {"a"}
    assert find_mismatched_models([made("a", "x"), made("b", "y")], "start") == {"b"}
    assert find_mismatched_models([made("a", "x"), made("b", "")], "start") == frozenset()


def test_published_values_are_shown_with_measured_ones() -> None:
    info = run_info(("svd",), Path("none"))
    data = make_report(info, [record("svd", PROMPTS[0], 1.0)])
    assert data.rows[0].published == {"mawe": 857.2, "scuts": 1.1, "clip": 23.95}
    assert "857.2 / 1.1 / 23.95" in format_results_markdown(data)
    assert data.rows[0].group == "I2V"


def test_a_flag_counts_truncated_prompts() -> None:
    cut = StoredScore(30.0, {"prompt_truncated": True}, version="1")
    whole = replace(cut, parts={"prompt_truncated": False})
    made = [record("alpha", prompt, 1.0, scores={"match": cut if n else whole}) for n, prompt in enumerate(PROMPTS)]
    others = [record("beta", prompt, 1.0, scores={"match": whole}) for prompt in PROMPTS]
    data = make_report(run_info(("alpha", "beta"), Path("none")), [*made, *others])
    assert [[flag.word for flag in row.flags] for row in data.rows] == [["text cut 2/3"], []]
    assert any(
        note.startswith("Alpha: for 2 of its 3 videos, `match` read only part of the prompt") for note in data.notes
    )


def test_frozen_videos_are_flagged_and_cannot_win() -> None:
    def still(made: Record, flag: str) -> Record:
        return replace(made, scores={**made.scores, "stillness": StoredScore(0.0, {"flag": flag})})

    flags = {"a": ("frozen", "loop", ""), "b": ("frozen", "", ""), "c": ("", "", "")}
    records = [
        still(record(method, prompt, level), flag)
        for level, (method, of_method) in enumerate(flags.items(), start=1)
        for prompt, flag in zip(PROMPTS, of_method, strict=True)
    ]
    rows = make_report(run_info(tuple(flags), Path("none")), records).rows
    assert [[flag.word for flag in row.flags] for row in rows] == [["frozen 2/3"], ["frozen 1/3"], []]
    assert [row.ranked for row in rows] == [False, True, True]
    assert [row.marks.get("match") for row in rows] == [None, "best", "second"]


def test_offloaded_videos_are_flagged_and_still_ranked() -> None:
    records = [record(method, prompt, 1.0) for method in ("a", "b") for prompt in PROMPTS]
    records[1] = replace(records[1], memory='offload = "model", because with "none" a raised OutOfMemoryError: x')
    first, second = make_report(run_info(("a", "b"), Path("none")), records).rows
    assert [flag.word for flag in first.flags] == ["offloaded 1/3"]
    assert "because with" in first.flags[0].sentence
    assert (first.ranked, second.flags) == (True, ())


def test_loading_time_is_excluded_from_the_first_chunk_latency() -> None:
    cold = record("a", PROMPTS[0], 1.0, cost={"seconds_to_first_chunk": 60.0, "cold": 1.0})
    warm = record("a", PROMPTS[1], 1.0, cost={"seconds_to_first_chunk": 2.0, "cold": 0.0})
    info = run_info(("a",), Path("none"))
    assert make_report(info, [cold, warm]).rows[0].cost["seconds_to_first_chunk"] == 2.0
    assert make_report(info, [cold]).rows[0].cost["seconds_to_first_chunk"] == 60.0


@pytest.mark.parametrize(
    ("known", "release"),
    [({"peak_rss_mb": None}, ""), ({"peak_rss_mb": 100.0, "loading_seconds": 50.0}, "0.2.0 (3d66d7f7e205)")],
)
def test_times_that_include_loading_are_labeled(known: dict[str, float | None], release: str) -> None:
    """The first times are from a program started once per video, the others from a method in an earlier release."""
    info, cold_start = run_info(("a",), Path("none")), {"generation_seconds": 60.0, "cold": 1.0, **known}
    names = []
    for last in (1.0, 0.0):
        costs = (cold_start, {**cold_start, "cold": last})
        made = zip(PROMPTS, costs, strict=False)
        records = [record("a", prompt, 1.0, cost=cost, release=release) for prompt, cost in made]
        names.append(format_cost_label(make_report(info, records).rows[0]))
    assert names == ["A (2/3 videos, with loading)", "A (2/3 videos)"]


def test_costs_get_one_table_per_hardware(tmp_path: Path) -> None:
    times = (ChunkTime(2.0, 8), ChunkTime(4.0, 8), ChunkTime(5.0, 8))
    fast, slow = {"device": "cuda:0 (NVIDIA H100)"}, {"device": "cpu", "processor": "AMD EPYC"}
    records = [record("a", PROMPTS[0], 1.0, machine=fast, chunks=times), record("b", PROMPTS[0], 2.0, machine=slow)]
    data = make_report(run_info(("a", "b", "c"), Path("none")), records)
    assert [(where, [row.method for row in rows]) for where, rows in group_by_hardware(data.rows)] == [
        ("NVIDIA H100", ["a"]),
        ("AMD EPYC", ["b"]),
    ]
    first, second = data.rows[:2]
    assert (first.cost["steady_fps"], second.cost["steady_fps"]) == (pytest.approx(16 / 3), None)
    for text in (format_results_markdown(data), format_costs_latex(data)):
        assert text.index("Generated on NVIDIA H100") < text.index("Generated on AMD EPYC")
    drawn = draw_figures(data, ReportFolder(tmp_path))
    assert "NVIDIA H100" in drawn["live-1"].text  # the other model has no chunk times
    assert "live-2" not in drawn


def test_a_mean_is_never_over_different_hardware() -> None:
    machines = ("NVIDIA H100", "NVIDIA L4", "NVIDIA H100")
    records = [
        record("a", prompt, 1.0, machine={"device": f"cuda ({gpu})"}, cost={"generation_seconds": seconds})
        for prompt, gpu, seconds in zip(PROMPTS, machines, (2.0, 90.0, 4.0), strict=True)
    ]
    (row,) = make_report(run_info(("a",), Path("none")), records).rows
    assert (row.hardware, row.cost["generation_seconds"]) == ("NVIDIA H100", 3.0)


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
