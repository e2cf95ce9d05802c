"""Tests of `run --dry-run` and `run --shard`."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import pytest

from bench.cli import main
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.errors import ConfigError
from bench.planning.grid import Grid, parse_shard, plan, select_shard
from bench.planning.options import RunOptions
from bench.planning.prepare import prepare_run
from bench.store.store import Store
from generators.api import InitialChunk
from tests.support.fake_gpus import report_gpus

SETTINGS = ["video.num_frames=20", "video.height=32", "video.width=32", "run.metrics=['scuts']"]
GRID = ["run", "--methods", "still,pan", "--out", "out", "--executor", "serial"]
GRID += [word for setting in SETTINGS for word in ("--set", setting)]


def call(*words: str, prompts: str = "3") -> int:
    try:
        main([*GRID, f"--prompts={prompts}", *words])
    except SystemExit as ended:
        return int(ended.code or 0)
    return 0


def grid() -> Grid:
    return plan(find_plugins(), load_profile("mini", SETTINGS), methods="still,pan", prompts="3")


@pytest.fixture
def workdir(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Create a folder with the grid's first chunks, so that no text-to-video model is needed."""
    monkeypatch.chdir(tmp_path)
    Path("out/starts").mkdir(parents=True)
    for cell in grid().cells:
        frames = np.full((8, 32, 32, 3), len(cell.prompt.text), np.uint8)
        Store("out").save_start(cell.start_key, InitialChunk(frames, frames), 10.0)
    return tmp_path


def test_shards_partition_the_grid() -> None:
    spec = grid()
    for shards in (1, 2, 4, 7):
        cells = [cell for i in range(shards) for cell in select_shard(spec, (i + 1, shards)).cells]
        assert sorted(cell.key for cell in cells) == sorted(cell.key for cell in spec.cells)


def test_shards_are_numbered_from_one() -> None:
    with pytest.raises(ConfigError, match=r"shards are numbered from 1. Use 1/8 to 8/8"):
        parse_shard("0/8")


@pytest.mark.parametrize("text", ["0/0", "3/2", "2", "a/b", "1/0", "-1/2", "1/2/3"])
def test_invalid_shard_is_rejected(text: str) -> None:
    with pytest.raises(ConfigError, match="such as 2/8"):
        parse_shard(text)


def test_shards_fill_one_folder_together(workdir: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert call("--shard", "1/2") == 0
    assert "\nout: 3 videos ok." in capsys.readouterr().out
    assert len(Store("out").info().cells) == 6
    first = {path: path.stat().st_mtime_ns for path in Path("out").glob("cells/*/*")}
    assert call("--shard", "2/2") == 0
    assert "\nout: 3 videos ok." in capsys.readouterr().out
    assert first == {path: path.stat().st_mtime_ns for path in first}
    assert len(Store("out").records()) == 6


def test_empty_shard_succeeds(workdir: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert call("--shard", "7/8") == 0
    assert capsys.readouterr().out.startswith("out: 0 videos ok.")


@pytest.mark.parametrize("prompts", ["²", "--3", "00"])
def test_invalid_number_of_prompts_is_rejected(workdir: Path, capsys: pytest.CaptureFixture[str], prompts: str) -> None:
    assert call(prompts=prompts) == ConfigError.exit_code
    assert capsys.readouterr().err.count("\n") == 1


def test_dry_run_shows_pending_work_and_changes_nothing(workdir: Path, capsys: pytest.CaptureFixture[str]) -> None:
    before = sorted(Path().rglob("*"))
    assert call("--dry-run") == 0
    output = capsys.readouterr().out
    assert "6 videos to generate, 0 to score again, by this process" in output
    assert "no timings yet for: pan, still" in output
    assert sorted(Path().rglob("*")) == before
    assert call("--methods", "still") == 0
    corrupt = next(iter(Path("out").glob("cells/still/*.json")))
    corrupt.write_text("{")
    before = {path: path.stat().st_mtime_ns for path in Path().rglob("*")}
    capsys.readouterr()
    assert call("--dry-run", "--executor", "processes", "--workers", "2") == 0
    output = capsys.readouterr().out
    assert "corrupt" in output
    assert "4 videos to generate, 0 to score again, by 2 processes on this machine" in output
    assert [line.split()[:4] for line in output.splitlines() if line.startswith(("still", "pan "))] == [
        ["still", "3", "1", "0"],
        ["pan", "3", "3", "0"],
    ]
    assert "no timings yet for: pan" in output
    assert before == {path: path.stat().st_mtime_ns for path in Path().rglob("*")}


def test_dry_run_does_not_create_the_folder(workdir: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert call("--dry-run", "--out", "other", "--shard", "1/3") == 0
    assert "2 videos to generate" in capsys.readouterr().out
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
def test_idle_gpus_are_reported(workdir, capsys, monkeypatch, free_gb, options, idle) -> None:
    report_gpus(monkeypatch, free_gb)
    output = [f"note: only one of {idle} is used. Pass --executor processes to use all of them"] if idle else []
    assert call("--dry-run", "--set", "run.device=cuda", *options) == 0
    assert [line for line in capsys.readouterr().out.splitlines() if "GPUs is used" in line] == output


def test_workers_take_effect_with_a_serial_profile() -> None:
    work = prepare_run(RunOptions(methods="still", profile="paper", prompts="2", overrides=["run.workers=2"]))
    assert work.grid.profile.run.executor == "processes"


@pytest.mark.parametrize(("free_gb", "message"), [([], "no NVIDIA driver"), ([32], "has compute capability 7.0")])
def test_a_run_checks_its_gpu_before_it_stores_anything(
    workdir: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch, free_gb: list[int], message: str
) -> None:
    report_gpus(monkeypatch, free_gb, capability=(7, 0))
    assert call("--set", "run.device=cuda", "--out", "other") == 2
    error = capsys.readouterr().err
    assert message in error
    assert "pass --set run.device=cpu" in error
    assert not Path("other").exists()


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
