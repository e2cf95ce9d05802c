"""A misbehaving method or metric loses only its own video or score, in serial and parallel runs."""

import sys
from pathlib import Path

import pytest

from bench.store.store import Store
from tests.chaos.grid import build_command, run_command
from tests.chaos.hostile import METHODS, METRICS, killing_plugin_source, plugin_source
from tests.support.commands import call
from tests.support.fork_server import FORKING_BENCH
from tests.support.tiny_grid import arguments, videos, write_first_chunks, write_inputs

pytestmark = [pytest.mark.chaos, pytest.mark.slow]

EXECUTORS = {
    "serial": ("--executor", "serial", "--set", "run.max_retries=0"),
    "processes": ("--executor", "processes", "--workers", "1", "--set", "run.max_retries=0"),
}


@pytest.mark.parametrize(("executor", "kills"), [("serial", False), ("serial", True), ("processes", True)])
def test_hostile_methods(tmp_path: Path, executor: str, kills: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    write_inputs(tmp_path, killing_plugin_source() if kills else plugin_source(), prompts="a red circle\n")
    selected = [name for name, case in METHODS.items() if case.kills == kills]
    for out in ("clean", "out"):
        write_first_chunks(tmp_path, out)
    assert call(*arguments(methods="still,pan", out="clean")) == 0
    words = arguments(*EXECUTORS[executor], methods=",".join(["still", *selected, "pan"]))
    result = run_command(tmp_path, [sys.executable, *FORKING_BENCH, *words])
    assert result.returncode == 1, result.stderr
    assert "\nout: " in result.stdout, result.stdout
    assert "PRINTED" not in result.stdout
    records = {record.method: record for record in Store(tmp_path / "out").records()}
    clean = {record.method: record for record in Store(tmp_path / "clean").records()}
    for name in ("still", "pan"):
        assert records[name].scores == clean[name].scores
        assert records[name].video_sha256 == clean[name].video_sha256
    for name in selected:
        case = METHODS[name]
        assert records[name].status == case.status, (name, records[name].reason)
        assert case.message in records[name].reason, (name, records[name].reason)
        assert case.warning in result.stderr, name
        if case.status == "ok" and name != "writes_into_the_start":
            assert records[name].video_sha256 == records["still"].video_sha256, name
            assert records[name].scores == records["still"].scores, name
    print(f"{executor}: {len(selected)} hostile methods, next to 2 well-behaved ones")


@pytest.mark.parametrize("executor", EXECUTORS)
def test_hostile_metrics(tmp_path: Path, executor: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    write_inputs(tmp_path, plugin_source())
    for out in ("clean", "out"):
        write_first_chunks(tmp_path, out)
    assert call(*arguments(methods="still,pan", out="clean")) == 0
    metrics = ",".join([*METRICS, "brightness"])
    result = run_command(tmp_path, build_command(*EXECUTORS[executor], "--metrics", metrics, methods="still,pan"))
    assert result.returncode == 1, result.stderr
    assert "PRINTED" not in result.stdout
    assert videos(tmp_path / "out") == videos(tmp_path / "clean")
    clean = {record.key: record for record in Store(tmp_path / "clean").records()}
    for record in Store(tmp_path / "out").records():
        assert record.status == "ok"
        assert record.scores["brightness"] == clean[record.key].scores["brightness"]
        for name, case in METRICS.items():
            score = record.scores[name]
            assert score.status == case.status, (name, score.reason)
            assert case.message in score.reason, (name, score.reason)
            assert case.status == "ok" or name in score.reason, (name, score.reason)
            assert case.warning in result.stderr, name
    print(f"{executor}: {len(METRICS)} hostile metrics on 4 videos")
