"""How shards divide a run, what they say about each other, and their common `--redo all`."""

import json
import re
from pathlib import Path

import numpy as np
import pytest

from bench.errors import ConfigError
from bench.execution.phases import Phases
from bench.planning.grid import parse_shard, select_shard
from bench.store.store import Store
from tests.e2e.run.trivial_grid import grid
from tests.support.commands import read_closing_line, read_counts
from tests.support.quick_runs import RUN, STILL, QuickRuns


@pytest.fixture
def bench(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    return QuickRuns(monkeypatch, capsys)


@pytest.mark.slow
def test_the_last_line_has_the_progress_of_all_shards(bench):
    for options in ("", "--metrics exposure", "--redo all"):
        first, last = (bench(f"{STILL} {options} --shard {number}/2").splitlines()[-1] for number in (1, 2))
        first, last = read_closing_line(first), read_closing_line(last)
        assert (first.folder, first.counts, first.shard) == ("out", {"ok": 3}, "1/2")
        assert first.whole_run == {"ok": 3, "planned": 6, "pending": 3}
        assert first.advice.startswith("When")
        assert (last.whole_run, last.advice) == ({"ok": 6, "planned": 6}, "python -m bench report out")
    assert not list(Path("out").glob("redo-*"))


@pytest.mark.slow
@pytest.mark.parametrize("command", [f"{RUN} --methods still,pan --prompts 3", "score a b --metrics scuts"])
def test_pending_videos_are_not_called_incomparable(bench, command):
    for number in range(6):
        folder = Path("ab"[number // 3])
        folder.mkdir(exist_ok=True)
        np.save(folder / f"{number % 3}.npy", np.full((4, 32, 32, 3), 50 + number, np.uint8))
    for number in (1, 2):
        output = bench(f"{command} --out out --shard {number}/2 --details")
        assert not re.search("same prompts for all|not comparable(?! with)|no shared prompts", output)
        assert ("pending" in output) == (number == 1)


def test_only_the_marks_of_the_same_command_are_called_interruptions(bench):
    bench.fatal_seed = 0
    bench(f"{STILL} --shard 1/2", code=143)
    assert "1 video comes last, because an earlier command" in bench(f"{STILL} --shard 1/2", code=143)
    for path in Path("out/starts").glob("*.json"):
        Store("out").coordination.add_mark(path.stem, "neighbor")
    assert "last, because" not in bench(f"{STILL} --methods pan")
    bench.fatal_seed = None
    assert "1 video comes last, because another command has begun it" in bench(STILL)


@pytest.mark.slow
@pytest.mark.parametrize("final_shards", [["1/1"], ["2/3", "3/3"], ["1/2", "2/2"]])
def test_an_unfinished_redo_is_noticed_and_resumed_with_any_shards(bench, final_shards):
    bench(STILL)
    bench(f"{STILL} --redo all --shard 1/3")
    assert "pass --redo all with --shard 2/3, 3/3" in bench(STILL)
    bench.fatal_seed = 4
    bench(f"{STILL} --redo all --shard 2/3", code=143)
    bench.fatal_seed = None
    assert "unfinished after 3 of 6 videos, in shard 2/3. To finish it, pass --redo all again" in bench(STILL)
    generated = []
    for shard in final_shards:
        bench(f"{STILL} --redo all --shard {shard}")
        generated += bench.generated
    assert sorted(generated) == [2, 4, 5]
    assert not list(Path("out").glob("redo-*"))


@pytest.mark.slow
def test_a_redo_that_was_never_interrupted_is_not_resumed(bench):
    for shard, count in (("1/3", 2), ("1/3", 2), ("1/1", 6)):
        bench(f"{STILL} --redo all --shard {shard}")
        assert len(bench.generated) == count
        assert "--redo" not in bench(f"{STILL} --methods still,pan")


def test_the_unfinished_redo_of_an_earlier_release_is_noticed(bench):
    bench(STILL)
    bench.fatal_seed = 4
    bench(f"{STILL} --redo all --shard 2/3", code=143)
    bench.fatal_seed = None
    (file,) = Path("out").glob("redo-*")
    file.write_text(json.dumps({"id": json.loads(file.read_text())["id"]}))
    assert "--redo all with other options" in bench(STILL)
    bench(f"{STILL} --redo all --shard 2/3")
    assert bench.generated == [4]
    assert "--redo" not in bench(STILL)


@pytest.mark.slow
def test_a_command_restores_its_metric_in_an_overwritten_run_json(bench, monkeypatch):
    bench(STILL)
    earlier = Path("out/run.json").read_bytes()
    run = Phases.run
    monkeypatch.setattr(Phases, "run", lambda *args: Path("out/run.json").write_bytes(earlier) and run(*args))
    bench("score --out out --metrics exposure --executor serial")
    assert [metric.name for metric in Store("out").info().metrics] == ["scuts", "exposure"]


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


@pytest.mark.slow
def test_shards_fill_one_folder_together(run_grid) -> None:
    assert read_counts(run_grid("--shard", "1/2").out) == {"ok": 3}
    assert len(Store("out").info().cells) == 6
    first = {path: path.stat().st_mtime_ns for path in Path("out").glob("cells/*/*")}
    assert read_counts(run_grid("--shard", "2/2").out) == {"ok": 3}
    assert first == {path: path.stat().st_mtime_ns for path in first}
    assert len(Store("out").records()) == 6


def test_empty_shard_succeeds(run_grid) -> None:
    assert read_counts(run_grid("--shard", "7/8").out.splitlines()[0]) == {"ok": 0}
