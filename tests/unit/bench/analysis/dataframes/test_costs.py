"""The times of a report, by model and hardware."""

from pathlib import Path

import pytest

from bench.reporting.figures.plots import draw_figures
from bench.reporting.folder import ReportFolder
from bench.reporting.tables.cost_tables import build_cost_tables
from bench.reporting.write import build_text_files
from bench.store.records import OUTDATED_TIMES, ChunkTime
from tests.support.reports import make_report
from tests.support.sample_run import PROMPTS, record, run_info
from tests.support.tables import read_caption


def test_loading_time_is_excluded_from_the_first_chunk_latency() -> None:
    cold = record("a", PROMPTS[0], 1.0, cost={"seconds_to_first_chunk": 60.0, "cold": 1.0})
    warm = record("a", PROMPTS[1], 1.0, cost={"seconds_to_first_chunk": 2.0, "cold": 0.0})
    info = run_info(("a",), Path("none"))
    assert make_report(info, [cold, warm]).rows[0].cost["seconds_to_first_chunk"] == 2.0
    assert make_report(info, [cold]).rows[0].cost["seconds_to_first_chunk"] == 60.0


@pytest.mark.parametrize(
    ("known", "outdated"),
    [({"peak_rss_mb": None}, ()), ({"peak_rss_mb": 100.0, "loading_seconds": 50.0}, (OUTDATED_TIMES,))],
)
def test_times_that_include_loading_are_labeled(known: dict[str, float | None], outdated: tuple[str, ...]) -> None:
    """The first times are from a program started once per video, the others from a method in an earlier release."""
    info, cold_start = run_info(("a",), Path("none")), {"generation_seconds": 60.0, "cold": 1.0, **known}
    names = []
    for last in (1.0, 0.0):
        costs = (cold_start, {**cold_start, "cold": last})
        made = zip(PROMPTS, costs, strict=False)
        records = [record("a", prompt, 1.0, cost=cost, outdated=outdated) for prompt, cost in made]
        names.append(build_cost_tables(make_report(info, records))[0].rows[0].cells[0].text)
    assert names == ["A (2/3 videos, with loading)", "A (2/3 videos)"]


@pytest.mark.slow
def test_costs_get_one_table_per_hardware(tmp_path: Path) -> None:
    times = (ChunkTime(2.0, 8), ChunkTime(4.0, 8), ChunkTime(5.0, 8))
    fast, slow = {"device": "cuda:0 (NVIDIA H100)"}, {"device": "cpu", "processor": "AMD EPYC"}
    records = [record("a", PROMPTS[0], 1.0, machine=fast, chunks=times), record("b", PROMPTS[0], 2.0, machine=slow)]
    data = make_report(run_info(("a", "b", "c"), Path("none")), records)
    groups = build_cost_tables(data)[0].groups
    assert {heading: [row.key for row in rows] for heading, rows in groups.items()} == {
        "Generated on NVIDIA H100": ["a"],
        "Generated on AMD EPYC": ["b"],
    }
    first, second = data.rows[:2]
    assert (first.cost["steady_fps"], second.cost["steady_fps"]) == (pytest.approx(16 / 3), None)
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


@pytest.mark.parametrize("cost", [{}, {"metric_seconds": 2.0}])
def test_a_table_needs_a_measured_cost(cost: dict[str, float]) -> None:
    report = make_report(run_info(("a",), Path("none")), [record("a", PROMPTS[0], 1.0, cost=cost)])
    assert ("costs.tex" in build_text_files(report)) == bool(cost)


@pytest.mark.parametrize(
    ("cost", "expected"),
    [
        ({"peak_rss_mb": 90.0, "loading_seconds": 1.0, "library_import_seconds": 0.0}, []),
        ({"peak_rss_mb": 90.0}, ["peak RAM of A"]),
        ({"peak_rss_mb": None, "loading_seconds": 1.0, "library_import_seconds": None}, ["loading time of A"]),
        ({"peak_rss_mb": 90.0, "peak_gpu_mb": 9.0, "library_import_seconds": 0.0}, ["start-up of CUDA"]),
    ],
)
def test_cost_tables_say_which_figures_include_the_startup(cost: dict[str, float | None], expected: list[str]) -> None:
    report = make_report(run_info(("a",), Path("none")), [record("a", PROMPTS[0], 1.0, cost=cost)])
    caption = read_caption(build_cost_tables(report)[0])
    assert [
        phrase for phrase in ("peak RAM of A", "loading time of A", "start-up of CUDA") if phrase in caption
    ] == expected
