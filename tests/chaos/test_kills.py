"""Kill the parent, a child or the group with KILL, TERM or INT at seeded times, then resume the command.

The nine combinations are drawn without replacement, so nine kills use each one once. The result must equal an
undisturbed run byte for byte, with no leftover process or temporary file. No finished video is regenerated.
"""

import itertools
import json
import os
import random
import signal
import subprocess
import time
from pathlib import Path

import psutil
import pytest

from tests.chaos.conftest import SuiteSize
from tests.chaos.grid import build_command, run_command
from tests.chaos.slow_plugin import plugin_source
from tests.chaos.snapshots import leftover_files, snapshot_results
from tests.support.commands import call
from tests.support.tiny_grid import arguments, environment, write_first_chunks, write_inputs

pytestmark = [pytest.mark.chaos, pytest.mark.slow]

OPTIONS = ("--executor", "processes", "--workers", "2", "--seeds", "0,1")
SIGNALS = (signal.SIGKILL, signal.SIGTERM, signal.SIGINT)
Kill = tuple[str, signal.Signals]
KILLS: list[Kill] = list(itertools.product(("parent", "child", "group"), SIGNALS))


def test_a_run_resumes_after_random_kills(tmp_path: Path, extent: SuiteSize, monkeypatch: pytest.MonkeyPatch) -> None:
    write_inputs(tmp_path, plugin_source(0.02))
    for out in ("clean", "out"):
        write_first_chunks(tmp_path, out)
    with monkeypatch.context() as patch:  # only briefly: any process in this folder may be killed
        patch.chdir(tmp_path)
        assert call(*arguments("--seeds", "0,1", methods="walk,still,pan", out="clean")) == 0
    rng, deck = random.Random(extent.seed), list[Kill]()
    folder, kills, complete = tmp_path / "out", 0, 0
    while kills < extent.kills:
        if len(list(folder.glob("cells/*/*.json"))) == 12:
            complete += 1
            for path in rng.sample(sorted(folder.glob("cells/*/*.json")), 6):
                path.unlink()  # deleting a record creates more work, so the kills can continue
        before = _finished_video_times(folder)
        kills += _run_and_kill(tmp_path, rng, deck)
        after = _finished_video_times(folder)
        assert before.items() <= after.items(), "a finished video was regenerated"
        assert not any(name.endswith(".json") and path.read_bytes() == b"" for name, path in _files(folder))
    result = run_command(
        tmp_path, build_command(*OPTIONS, "--redo", "failed", methods="walk,still,pan")
    )  # a video fails after 3 crashes
    assert result.returncode == 0, result.stderr
    assert snapshot_results(folder) == snapshot_results(tmp_path / "clean")
    assert leftover_files(folder) == []
    assert _processes(folder) == []
    print(f"{kills} kills, grid completed {complete} times in between, no difference")


def _run_and_kill(tmp_path: Path, rng: random.Random, deck: list[Kill]) -> int:
    """Run the command, signal it at a random time, and return the number of kills that hit a live process.

    A kill that hits is removed from the deck. An empty deck is refilled.
    """
    command = build_command(*OPTIONS, methods="walk,still,pan")
    with subprocess.Popen(
        command, cwd=tmp_path, env=environment(), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
        start_new_session=True,
    ) as parent:  # fmt: skip
        hits = 0
        _await_work(parent, tmp_path / "out", early=rng.random() < 0.2)
        time.sleep(rng.uniform(0.0, 0.6))
        for _ in range(rng.choice((1, 2, 4, 4))):
            deck[:] = deck or rng.sample(KILLS, len(KILLS))
            if _kill(parent, deck[-1], rng):
                deck.pop()
                hits += 1
            time.sleep(rng.uniform(0.0, 0.7))
        if parent.poll() is None and hits:
            os.killpg(parent.pid, signal.SIGKILL)
        parent.wait(600)  # if no kill hit, the run continues to its end
    _await_end_of_children(tmp_path / "out")
    return hits


def _await_work(parent: subprocess.Popen[bytes], folder: Path, *, early: bool) -> None:
    """Wait until a video is being generated. If `early`, wait only briefly, while the processes are starting."""
    deadline = time.monotonic() + (1.0 if early else 120.0)
    before = set(folder.glob("cells/*/.lock-*"))
    while parent.poll() is None and time.monotonic() < deadline and set(folder.glob("cells/*/.lock-*")) <= before:
        time.sleep(0.02)


def _kill(parent: subprocess.Popen[bytes], kill: Kill, rng: random.Random) -> bool:
    """Return whether the signal hit a live process."""
    if parent.poll() is not None:
        return False
    target, number = kill
    try:
        match target:
            case "parent":
                parent.send_signal(number)
            case "group":
                os.killpg(parent.pid, number)
            case _:
                children = psutil.Process(parent.pid).children()
                if not children:
                    return False
                rng.choice(children).send_signal(number)
    except psutil.Error, ProcessLookupError:
        return False
    return True


def _await_end_of_children(folder: Path) -> None:
    deadline = time.monotonic() + 300
    while (left := _processes(folder)) and time.monotonic() < deadline:
        time.sleep(0.1)
    assert left == [], "orphaned processes are still running"


def _processes(folder: Path) -> list[int]:
    """Return the processes whose working directory is the parent folder of a run."""
    pids = []
    for process in psutil.process_iter():
        try:
            if process.cwd() == str(folder.parent) and process.status() != psutil.STATUS_ZOMBIE:
                pids.append(process.pid)
        except psutil.Error:
            continue
    return pids


def _finished_video_times(folder: Path) -> dict[str, int]:
    """Return the modification time of every finished video.

    A video whose record the test has deleted is not finished, even if a later attempt has stored a failure beside it.
    """
    times = {}
    for path in folder.glob("cells/*/*.json"):
        video = path.with_suffix(".mkv")
        if json.loads(path.read_bytes())["video_sha256"] and video.exists():
            times[path.stem] = video.stat().st_mtime_ns
    return times


def _files(folder: Path) -> list[tuple[str, Path]]:
    return [(path.name, path) for path in folder.rglob("*") if path.is_file() and not path.name.startswith(".")]
