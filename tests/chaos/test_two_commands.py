"""Concurrent commands in one folder, and a full disk."""

import json
import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

from bench.store.store import Store
from tests.chaos.grid import build_command, run_command
from tests.chaos.slow_plugin import plugin_source
from tests.chaos.snapshots import leftover_files, snapshot_results
from tests.support.commands import call, read_counts
from tests.support.tiny_grid import arguments, environment, write_first_chunks, write_inputs

pytestmark = [pytest.mark.chaos, pytest.mark.slow, pytest.mark.usefixtures("shared_imports")]


def start(folder: Path, command: list[str]) -> subprocess.Popen[str]:
    return subprocess.Popen(
        command, cwd=folder, env=environment(), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    )


def test_concurrent_identical_commands_generate_each_video_once(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    write_inputs(tmp_path, plugin_source(0.3))
    for out in ("clean", "out"):
        write_first_chunks(tmp_path, out)
    command = build_command("--seeds", "0,1", methods="walk,still")
    processes = [start(tmp_path, command) for _ in range(2)]
    result = [(process.communicate(timeout=600), process.returncode) for process in processes]
    generated = 0
    for (stdout, stderr), code in result:
        assert code == 0, stderr
        assert read_counts(stdout) == {"ok": 8}
        times = re.findall(r"videos\] walk .*: ok, ([0-9.]+) s", stderr)  # `still` always reports zero seconds
        generated += sum(float(seconds) > 0 for seconds in times)
    assert generated == 4, [stderr for (_, stderr), _ in result]
    assert call(*arguments("--seeds", "0,1", methods="walk,still", out="clean")) == 0
    assert snapshot_results(tmp_path / "out") == snapshot_results(tmp_path / "clean")
    assert leftover_files(tmp_path / "out") == []


def test_two_grids_in_one_folder_have_their_own_summaries(tmp_path: Path) -> None:
    write_inputs(tmp_path, plugin_source(0.5))
    write_first_chunks(tmp_path, "out")
    failing = start(tmp_path, build_command(methods="falls"))
    other = start(tmp_path, build_command(methods="still"))
    (stdout, stderr), (other_stdout, other_stderr) = failing.communicate(timeout=600), other.communicate(timeout=600)
    assert (failing.returncode, other.returncode) == (1, 0), stderr + other_stderr
    assert read_counts(stdout) == {"ok": 0, "failed": 2}
    assert read_counts(other_stdout) == {"ok": 2}


def assert_full_disk_is_reported(folder: Path, limit: int, command: list[str]) -> None:
    """Run a command that may write files of at most `limit` bytes."""
    limited = f"""
import resource, sys
from bench.cli import main
resource.setrlimit(resource.RLIMIT_FSIZE, ({limit}, resource.RLIM_INFINITY))
main(sys.argv[1:])
"""
    result = run_command(folder, [sys.executable, "-B", "-c", limited, *command])  # -B: no truncated bytecode
    assert result.returncode == 4, result.stderr
    assert re.search(r"error: .*cannot be written", result.stderr)
    assert "Traceback" not in result.stderr


@pytest.mark.usefixtures("without_figures")
def test_a_full_disk_gives_a_one_line_error(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A file size limit simulates a full disk while writing run.json, a video or the report."""
    monkeypatch.chdir(tmp_path)
    write_inputs(tmp_path, plugin_source(0.0))
    write_first_chunks(tmp_path, "clean")
    assert call(*arguments(methods="walk,still", out="clean")) == 0
    for limit in (400, 4000, 20000):
        out = f"out-{limit}"
        write_first_chunks(tmp_path, out)
        command = arguments(methods="walk,still", out=out)
        assert_full_disk_is_reported(tmp_path, limit, command)
        assert leftover_files(tmp_path / out) == []
        assert call(*command) == 0
        assert snapshot_results(tmp_path / out) == snapshot_results(tmp_path / "clean")
    for limit in (400, 20000):
        assert_full_disk_is_reported(tmp_path, limit, ["report", "--out", out])
    assert call("report", "--out", out) == 0


def test_standard_error_may_be_closed(tmp_path: Path) -> None:
    write_inputs(tmp_path, plugin_source(0.0))
    write_first_chunks(tmp_path, "out")
    command = shlex.join(build_command(methods="walk"))
    result = subprocess.run(["bash", "-c", f"exec 2>&-; {command}"], cwd=tmp_path, env=environment(), check=False)
    assert result.returncode == 0
    assert [record.status for record in Store(tmp_path / "out").records()] == ["ok", "ok"]
    assert json.loads((tmp_path / "out" / "run.json").read_text())["methods"] == ["walk"]
