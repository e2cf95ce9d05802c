"""`run --dry-run`, and the checks before a run stores anything."""

from __future__ import annotations

from pathlib import Path

import pytest

from bench.errors import ConfigError
from bench.planning.grid import run_info
from bench.planning.options import RunOptions
from bench.planning.prepare import prepare_run
from bench.store.store import Store
from tests.support.fake_gpus import report_gpus


@pytest.mark.parametrize("prompts", ["²", "--3", "00"])
def test_invalid_number_of_prompts_is_rejected(run_grid, prompts: str) -> None:
    assert run_grid(prompts=prompts, code=ConfigError.exit_code).err.count("\n") == 1


@pytest.mark.slow
def test_dry_run_shows_pending_work_and_changes_nothing(run_grid) -> None:
    before = sorted(Path().rglob("*"))
    output = run_grid("--dry-run").out
    assert "6 videos to generate, 0 to score again, by this process" in output
    assert "no timings yet for: pan, still" in output
    assert sorted(Path().rglob("*")) == before
    run_grid("--methods", "still")
    corrupt = next(iter(Path("out").glob("cells/still/*.json")))
    corrupt.write_text("{")
    before = {path: path.stat().st_mtime_ns for path in Path().rglob("*")}
    output = run_grid("--dry-run", "--executor", "processes", "--workers", "2").out
    assert "corrupt" in output
    assert "4 videos to generate, 0 to score again, by 2 processes on this machine" in output
    assert [line.split()[:4] for line in output.splitlines() if line.startswith(("still", "pan "))] == [
        ["still", "3", "1", "0"],
        ["pan", "3", "3", "0"],
    ]
    assert "no timings yet for: pan" in output
    assert before == {path: path.stat().st_mtime_ns for path in Path().rglob("*")}


def test_dry_run_does_not_create_the_folder(run_grid) -> None:
    assert "2 videos to generate" in run_grid("--dry-run", "--out", "other", "--shard", "1/3").out
    assert not Path("other").exists()


@pytest.mark.parametrize(
    ("free_gb", "options", "idle"),
    [
        ([24] * 8, [], "8 GPUs"),
        ([24, 0.3, 24], [], "2 free GPUs"),
        ([0.3, 24], [], ""),
        ([24], [], ""),
        ([24] * 8, ["--executor", "processes"], ""),
    ],
)
def test_idle_gpus_are_reported(run_grid, monkeypatch, free_gb, options, idle) -> None:
    report_gpus(monkeypatch, free_gb)
    output = [f"note: only one of {idle} is used. Pass --executor processes to use all of them"] if idle else []
    assert [
        line
        for line in run_grid("--dry-run", "--set", "run.device=cuda", *options).out.splitlines()
        if "GPUs is used" in line
    ] == output


def test_workers_take_effect_with_a_serial_profile() -> None:
    work = prepare_run(RunOptions(methods="still", profile="paper", prompts="2", overrides=["run.workers=2"]))
    assert work.grid.profile.run.executor == "processes"


@pytest.mark.parametrize(("free_gb", "message"), [([], "no NVIDIA driver"), ([32], "has compute capability 7.0")])
def test_a_run_checks_its_gpu_before_it_stores_anything(
    run_grid,
    monkeypatch: pytest.MonkeyPatch,
    free_gb: list[int],
    message: str,
) -> None:
    report_gpus(monkeypatch, free_gb, capability=(7, 0))
    error = run_grid("--set", "run.device=cuda", "--out", "other", code=2).err
    assert message in error
    assert "pass --set run.device=cpu" in error
    assert not Path("other").exists()


@pytest.mark.slow
def test_new_folder_points_to_a_run_with_reusable_videos(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    planned = prepare_run(RunOptions(methods="still", prompts="2"))
    for name, cells in (("first", planned.grid.cells[:1]), ("second one", planned.grid.cells)):
        for cell in cells:
            Store(tmp_path / "results" / name).prepare_video_path(cell).touch()
    capsys.readouterr()
    prepare_run(RunOptions(methods="still,pan", prompts="2"))
    has = "results/second one already has 2 of these 4 videos. To reuse them, pass --out 'results/second one'"
    assert f"note: {has}\n" in capsys.readouterr().err
    for choice in ({"out": "results/third"}, {"redo": "all"}, {"frames": 17}):
        prepare_run(RunOptions(methods="still,pan", prompts="2", **choice))
        assert "has 2" not in capsys.readouterr().err


@pytest.mark.usefixtures("workdir")
def test_a_lone_method_is_told_of_the_folder_with_its_first_chunks(capsys):
    table = prepare_run(RunOptions(methods="svd,seine", prompts="1", out="results/table"))
    table.store.update_info(lambda stored: run_info(table.grid, table.catalog, "table"))
    for folder in ("table", "unreadable"):
        Path("results", folder, "starts").mkdir(parents=True, exist_ok=True)
        Path("results", folder, "starts", f"{table.grid.cells[0].start_key}.json").touch()

    def advise(**options):
        work = prepare_run(RunOptions(**{"methods": "still", "prompts": "1"} | options))
        assert str(work.store) != "results/table"
        assert work.table_advice in capsys.readouterr().err
        return work.table_advice.partition("that table, ")[2]

    assert advise() == advise(methods="truth") == "pass --out results/table"
    assert advise(prompts="2") == "use its 1 prompt and its seeds, and pass --out results/table"
    assert advise(frames=20) == "pass --out results/table --frames 240"
    assert advise(seeds=(1,)) == advise(out="other") == advise(methods="svd,seine", frames=20) == ""
