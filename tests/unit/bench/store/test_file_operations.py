"""Locks between processes are exclusive, and a killed process's locks and files are cleaned up."""

import errno
import fcntl
import multiprocessing
import os
import signal
import time
from multiprocessing.connection import Connection
from multiprocessing.synchronize import Barrier
from pathlib import Path
from unittest.mock import Mock

import psutil
import pytest

from bench.errors import StoreError
from bench.store import file_operations
from bench.store.backends import Folder
from bench.store.file_locks import hold_lock
from bench.store.file_operations import ABANDONED_AFTER_SECONDS, atomic_write, remove_leftovers

pytestmark = pytest.mark.usefixtures("no_retry_delays")

PATIENCE = 120.0
"""Timeout in seconds for processes that wait for each other."""

SPAWN = multiprocessing.get_context("spawn")


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / ".lock-k1"


def _write_for_ever(folder: Path, ready: Connection) -> None:
    with hold_lock(folder / ".lock-k1"), atomic_write(folder / "a.mkv") as temporary:
        temporary.write_bytes(b"half")
        if os.fork() == 0:  # a child forked by a plugin holds no lock once it runs
            ready.send(temporary)
            time.sleep(10)
            os._exit(0)
        time.sleep(PATIENCE)


def killed_while_writing(folder: Path) -> Path:
    """Return the temporary file of a process that was killed while holding a lock."""
    here, there = SPAWN.Pipe()
    process = SPAWN.Process(target=_write_for_ever, args=(folder, there))
    process.start()
    assert here.poll(PATIENCE)
    temporary = here.recv()
    with hold_lock(folder / ".lock-k1") as mine:
        assert not mine
    remove_leftovers(folder)
    assert temporary.exists()
    assert process.pid is not None
    os.kill(process.pid, signal.SIGKILL)
    process.join()
    return temporary


def test_a_lock_is_exclusive_and_its_file_is_removed(path: Path) -> None:
    with hold_lock(path) as mine, hold_lock(path) as other:
        assert (mine, other) == (True, False)
    assert list(path.parent.iterdir()) == []
    with hold_lock(path) as mine:
        assert mine


def test_the_lock_of_a_killed_process_is_free_and_its_files_are_swept(path: Path) -> None:
    temporary = killed_while_writing(path.parent)
    with hold_lock(path) as mine:
        assert mine
    assert temporary.exists()
    remove_leftovers(path.parent)
    assert list(path.parent.iterdir()) == []


def _try(path: Path, together: Barrier, results: multiprocessing.Queue[bool]) -> None:
    together.wait(PATIENCE)
    with hold_lock(path) as mine:
        results.put(mine)
        together.wait(PATIENCE)  # the lock is held until all have tried


@pytest.mark.slow
@pytest.mark.parametrize("stale", [True, False])
def test_only_one_concurrent_process_gets_the_lock(path: Path, stale: bool) -> None:
    if stale:
        path.write_text("")
    results: multiprocessing.Queue[bool] = SPAWN.Queue()
    together = SPAWN.Barrier(6)
    processes = [SPAWN.Process(target=_try, args=(path, together, results)) for _ in range(6)]
    for process in processes:
        process.start()
    for process in processes:
        process.join()
    assert sorted(results.get(timeout=PATIENCE) for _ in processes) == [False] * 5 + [True]
    assert list(path.parent.iterdir()) == []


@pytest.mark.parametrize("code", [errno.ENOSYS, errno.ENOLCK, errno.EOPNOTSUPP])
def test_without_lock_support_all_processes_run_and_nothing_is_removed(
    path: Path, monkeypatch: pytest.MonkeyPatch, code: int
) -> None:
    def refuse(*_: object) -> None:
        raise OSError(code, os.strerror(code))

    monkeypatch.setattr(fcntl, "flock", refuse)
    with hold_lock(path) as mine, hold_lock(path) as other:
        assert (mine, other) == (True, True)
    with atomic_write(path.parent / "a.json") as temporary:
        temporary.write_text("{}")
        remove_leftovers(path.parent)
    assert [file.name for file in path.parent.iterdir()] == ["a.json"]


def test_a_failing_lock_call_is_an_error_and_not_contention(path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(*_: object, **__: object) -> int:
        raise OSError(errno.EMFILE, os.strerror(errno.EMFILE))

    monkeypatch.setattr(os, "open", refuse)
    with pytest.raises(StoreError, match="Too many open files") as raised, hold_lock(path):
        pass
    assert isinstance(raised.value.__cause__.__cause__, OSError)
    monkeypatch.undo()
    with hold_lock(path) as mine:
        assert mine


def test_a_lock_whose_file_a_plugin_closed_is_free_again(path: Path) -> None:
    with hold_lock(path):
        (descriptor,) = [file.fd for file in psutil.Process().open_files() if Path(file.path) == path.resolve()]
        os.close(descriptor)
    with hold_lock(path) as mine:
        assert mine


def test_files_of_other_machines_are_swept_after_a_day(tmp_path: Path) -> None:
    young, old = tmp_path / ".tmp-0123456789ab-7~a", tmp_path / ".tmp-0123456789ab-7~b"
    for file in (young, old, tmp_path / "k1.json"):
        file.write_text("")
    then = time.time() - ABANDONED_AFTER_SECONDS - 60
    os.utime(old, (then, then))
    remove_leftovers(tmp_path)
    assert sorted(path.name for path in tmp_path.iterdir()) == [young.name, "k1.json"]


@pytest.mark.parametrize("name", [".tmp-take2.mp4", ".lock-notes"])
def test_a_user_s_hidden_file_is_no_leftover(tmp_path, name):
    file = tmp_path / name
    file.write_text("mine")
    os.utime(file, (0, 0))
    file_operations.remove_leftovers(tmp_path)
    assert file.exists()


def test_the_file_that_is_written_is_not_locked(tmp_path):
    """On SMB mounts, a locked file cannot be written through another descriptor."""
    with atomic_write(tmp_path / "a.json") as temporary, temporary.open("w") as file:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        file.write("{}")
    assert [file.name for file in tmp_path.iterdir()] == ["a.json"]


def test_a_failed_write_leaves_nothing(tmp_path):
    with pytest.raises(KeyboardInterrupt), atomic_write(tmp_path / "a.json"):
        raise KeyboardInterrupt
    assert list(tmp_path.iterdir()) == []


def test_earlier_releases_leave_our_temporary_files_alone(tmp_path):
    removed_when_unlocked = (f".tmp-{file_operations._machine_id()}-", ".lock-")
    with atomic_write(tmp_path / "a.json"):
        names = [file.name for file in tmp_path.iterdir()]
    assert len(names) == 2
    assert not any(name.startswith(removed_when_unlocked) for name in names)


@pytest.mark.parametrize("extension", [".json", ".mkv", ".log"])
def test_a_pattern_for_results_matches_no_lock_or_temporary_file(tmp_path, extension):
    def rewrite():
        with atomic_write(tmp_path / f"a{extension}"):
            return len(list(tmp_path.iterdir())), list(tmp_path.glob(f"*{extension}"))

    assert Folder(tmp_path).update(f"a{extension}", rewrite) == (3, [])


def test_leftovers_with_earlier_and_current_names_are_removed(tmp_path):
    for name in (
        ".lock-a.json",
        f".tmp-{file_operations.make_writer_tag()}~a.mkv",
        f".tmp-{file_operations.make_writer_tag()}~a.mkv.tmp",
    ):
        (tmp_path / name).touch()
        (tmp_path / f"{name}.lock").touch()
    remove_leftovers(tmp_path)
    assert list(tmp_path.iterdir()) == []


def test_without_locks_temporary_files_are_removed_after_a_day(tmp_path, monkeypatch):
    monkeypatch.setattr(fcntl, "flock", Mock(side_effect=OSError(524, "Unknown error 524")))
    young, old = (tmp_path / f".tmp-{file_operations.make_writer_tag()}~a.mkv.tmp" for _ in range(2))
    young.touch()
    old.touch()
    os.utime(old, (0, 0))
    remove_leftovers(tmp_path)
    assert list(tmp_path.glob("*.tmp")) == [young]
