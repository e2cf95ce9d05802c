import dataclasses
import errno
import json
import os
import tempfile
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import fsspec
import numpy as np
import pytest
from fsspec.implementations.local import LocalFileSystem

from bench.config.catalog import Catalog
from bench.config.profile import load_profile
from bench.config.prompt import Prompt
from bench.errors import CorruptFileError, StoreError
from bench.planning.grid import Grid
from bench.planning.task import update_records
from bench.store.backends import LOCAL_FOLDER_PREFIX, ObjectStorage, _object_state
from bench.store.cell import Cell, ExternalVideo
from bench.store.file_operations import atomic_write, file_digest
from bench.store.records import Record, StoredScore
from bench.store.run_info import SCHEMA, RunInfo
from bench.store.run_to_report import find_latest_run
from bench.store.store import Store, open_store
from generators.api import InitialChunk
from metrics.api import MetricInfo

pytestmark = pytest.mark.usefixtures("no_retry_delays")

PROMPT = Prompt("p001", "a red circle", ("colour",))
CELL = Cell("k1", "still", PROMPT, 0, "s1")
SCORE = StoredScore(1.5, {"pairs": 3}, {"w": [1.0, None]}, "1", "", {"size": 128}, profile="mini")
RECORD = Record(
    "k1", "still", "Still", PROMPT, 0, "ok", "", "ab", 24, 8, 8, 10.0, (8, 16), "cd", 3, {"s": 0.5}, {"m": SCORE}
)


def info(*cells: str) -> RunInfo:
    metrics = (MetricInfo("m", "M", "u", "lower", "1"),)
    return RunInfo(
        SCHEMA,
        "run",
        "2030-01-01T00:00:00+00:00",
        "mini",
        ("still",),
        metrics,
        (PROMPT,),
        (0,),
        "mini",
        {},
        {},
        (),
        cells,
    )


@pytest.fixture
def store(tmp_path: Path) -> Store:
    store = Store(tmp_path / "run")
    store.open(info("still/k1", "still/k2"))
    store.prepare_video_path(CELL).write_bytes(b"abc")
    store.save(RECORD)
    return store


def test_saved_records_are_read_back(store: Store) -> None:
    assert store.records() == [RECORD]
    assert store.find(CELL) == RECORD
    assert store.info() == info("still/k1", "still/k2")


def test_records_outside_the_grid_are_left_alone(store: Store) -> None:
    store.open(info("still/k2"))
    assert store.records() == []
    assert store.find(CELL) == RECORD


def test_the_creation_time_is_kept(store: Store) -> None:
    store.open(RunInfo(**{**vars(info()), "created": "2031-01-01T00:00:00+00:00"}))
    assert store.info().created == "2030-01-01T00:00:00+00:00"


def test_numbers_that_are_not_finite_become_null(store: Store) -> None:
    scores = {"m": StoredScore(float("nan"), {"x": float("inf")}, {"w": [float("nan")]})}
    store.save(Record(**{**vars(RECORD), "scores": scores}))
    read = store.records()[0].scores["m"]
    assert (read.value, read.parts["x"], read.series["w"]) == (None, None, [None])


@pytest.mark.parametrize("text", ['{"key": "k1", "met', "[1]", '{"key": "k1"}', "", "\udcff"])
def test_a_truncated_record_is_reported(store: Store, text: str) -> None:
    path = store.prepare_video_path(CELL).with_suffix(".json")
    path.write_text(text, encoding="utf-8", errors="surrogateescape")
    with pytest.raises(StoreError, match=r"k1\.json.*regenerates"):
        store.records()


@pytest.mark.parametrize("content", [b"ab", None])
def test_a_truncated_video_is_reported(store: Store, content: bytes | None) -> None:
    video = store.prepare_video_path(CELL)
    video.unlink()
    if content is not None:
        video.write_bytes(content)
    with pytest.raises(StoreError, match=r"k1\.mkv: the video .*regenerates"):
        store.find(CELL)


@pytest.mark.parametrize("content", ["", '{"schema": 1, "na', "[]", '{"schema": 1}'])
def test_a_truncated_run_json_is_rewritten(store: Store, content: str) -> None:
    path = store.path / "run.json"
    path.write_text(content)
    (message,) = store.open(info("still/k1"))
    assert str(path) in message
    assert store.info() == info("still/k1")
    assert store.open(info("still/k1")) == ()


@pytest.mark.parametrize("suffix", [".json", ".mkv"])
def test_a_pipe_instead_of_a_file_is_reported_without_blocking(store: Store, suffix: str) -> None:
    path = store.prepare_video_path(CELL).with_suffix(suffix)
    path.unlink()
    os.mkfifo(path)
    with pytest.raises(StoreError, match=rf"k1\{suffix}: .*regenerates"):
        store.find(CELL)
    with atomic_write(store.prepare_video_path(CELL)) as temporary:
        temporary.write_bytes(b"abc")
    store.save(RECORD)
    assert store.find(CELL) == RECORD


def test_corrupt_records_are_listed_and_the_others_are_read(store: Store) -> None:
    other = dataclasses.replace(RECORD, key="k2")
    store.save(other)
    store.prepare_video_path(CELL).with_suffix(".json").write_text("{")
    records, (message,) = store.load_records()
    assert records == [other]
    assert "k1.json" in message


def test_other_schemas_and_missing_runs_are_refused(tmp_path: Path, store: Store) -> None:
    with pytest.raises(StoreError, match="not found; create it with"):
        Store(tmp_path / "none").info()
    path = store.path / "run.json"
    path.write_text(json.dumps({**json.loads(path.read_text()), "schema": SCHEMA + 1}))
    with pytest.raises(StoreError, match="schema"):
        store.info()
    with pytest.raises(StoreError, match="schema"):
        store.open(info())


def test_an_unwritable_folder_is_named(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("")
    with pytest.raises(StoreError, match=r"cannot write results there .*--out"):
        Store(tmp_path / "file" / "run").open(info())


def test_a_failed_write_leaves_the_old_file(tmp_path: Path) -> None:
    path = tmp_path / "x.json"
    path.write_text("old")

    def fail() -> None:
        with atomic_write(path) as temporary:
            temporary.write_text("new")
            raise RuntimeError

    with pytest.raises(RuntimeError):
        fail()
    assert path.read_text() == "old"
    assert list(tmp_path.iterdir()) == [path]


def test_folder_in_place_of_a_file_is_not_removed(tmp_path: Path) -> None:
    (tmp_path / "videos").mkdir()
    with pytest.raises(StoreError, match="videos: cannot be written"), atomic_write(tmp_path / "videos") as temporary:
        temporary.write_text("new")
    assert [path.name for path in tmp_path.iterdir()] == ["videos"]


def test_orphaned_temporary_files_are_removed(store: Store) -> None:
    with atomic_write(store.prepare_video_path(CELL)) as mine:
        mine.write_bytes(b"x")
        left = mine.with_name(f"{mine.name}2")
        left.write_bytes(b"x")
        store.open(info())
        assert mine.exists()
        assert not left.exists()


def test_latest_is_the_run_started_last(tmp_path: Path) -> None:
    with pytest.raises(StoreError, match="no run found"):
        find_latest_run(tmp_path)
    for age, name in enumerate(("a", "b")):
        Store(tmp_path / name).open(info())
        os.utime(tmp_path / name / "run.json", (1000 - age, 1000 - age))
    assert find_latest_run(tmp_path) == tmp_path / "a"


def given(store: Store, path: str) -> tuple[Cell, Grid]:
    """A recorded external video of the model "mine", as seen by a command that finds the video at `path`."""
    cell = Cell("g1", "mine", PROMPT, 0, "", external=ExternalVideo(path, "hash"))
    profile = load_profile("mini")
    return cell, Grid(profile, "set", (PROMPT,), (0,), {}, {"mine": "Mine", "still": "Still"}, {}, {}, (), (cell,))


def repair(spec: Grid, cell: Cell, store: Store) -> None:
    update_records(spec, Catalog({}, {}, {}), [cell], store)


def test_a_failure_replaces_a_record_whose_video_is_missing(store: Store) -> None:
    store.prepare_video_path(CELL).unlink()
    failure = dataclasses.replace(RECORD, status="failed", reason="why", scores={})
    assert store.save(failure) == store.find(CELL) == failure


def test_a_moved_external_video_keeps_newer_scores(store: Store) -> None:
    cell, spec = given(store, "/new/a.mp4")
    (store.path / "cells/mine").mkdir()
    old = dataclasses.replace(RECORD, key="g1", method="mine", title="Mine", source="/old/a.mp4", scores={})
    store.save(old)
    store.save(dataclasses.replace(old, scores={"m": SCORE}))  # by another command, after the plan
    repair(spec, cell, store)
    assert store.find(cell) == dataclasses.replace(old, source="/new/a.mp4", scores={"m": SCORE})


def test_local_copies_of_a_bucket_are_swept_once_their_process_is_gone(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    (tmp_path / f"{LOCAL_FOLDER_PREFIX}abc" / "cells").mkdir(parents=True)
    alive = open_store(f"file://{tmp_path}/run")
    open_store(f"file://{tmp_path}/run")
    assert sorted(tmp_path.iterdir()) == [alive.path, alive.path.with_name(f"{alive.path.name}.lock")]
    del alive
    assert list(tmp_path.iterdir()) == []


def test_a_bucket_keeps_results_of_a_concurrent_command(tmp_path: Path) -> None:
    locking, failing, other = (open_store(f"file://{tmp_path}/run") for _ in range(3))
    other.prepare_video_path(CELL).write_bytes(b"abc")
    other.save(RECORD)
    with locking.lock(CELL):
        assert locking.find(CELL) == RECORD
    failed = dataclasses.replace(RECORD, status="failed", scores={})
    assert failing.save(failed) == dataclasses.replace(RECORD, failure=failed.find_failure())


class Connected(LocalFileSystem):
    """A mock SSH file system: it creates folders on demand and accepts only connection options."""

    protocol = "connected"
    cachable = False

    def __init__(self, host: str = "", **options: Any) -> None:
        if options:
            raise TypeError(f"connect() got an unexpected keyword argument {next(iter(options))!r}")
        if host == "nobody":
            raise OSError("Name or service not known")
        super().__init__(auto_mkdir=True)

    @classmethod
    def _strip_protocol(cls, path: Any) -> Any:
        return "/" + str(path).partition("://")[2].partition("/")[2] if "://" in str(path) else str(path)

    @staticmethod
    def _get_kwargs_from_urls(path: str) -> dict[str, str]:
        return {"host": path.partition("://")[2].partition("/")[0]}


def test_object_storage_options_are_not_passed_to_other_backends(tmp_path: Path) -> None:
    fsspec.register_implementation("connected", Connected, clobber=True)
    store = open_store(f"connected://server{tmp_path}/run")
    store.open(info("still/k1"))
    store.save(dataclasses.replace(RECORD, status="failed", reason="why", num_frames=0, scores={}))
    assert open_store(f"connected://server{tmp_path}/run").find(CELL) is not None
    with pytest.raises(StoreError, match=r"connected://nobody/run: the storage raised OSError: Name or service not"):
        open_store("connected://nobody/run")


# -- read errors are not corruption ------------------------------------------------------------------------------------


@pytest.fixture
def sound(store: Store) -> Store:
    """A store with an intact video and an intact first chunk."""
    store.save(dataclasses.replace(RECORD, video_sha256=file_digest(store.prepare_video_path(CELL))))
    frames = np.zeros((4, 16, 16, 3), np.uint8)
    store.first_chunks.publish("s1", InitialChunk(frames, frames[:, ::2, ::2]), 8.0, {})
    return store


def test_first_chunk_refined_at_its_own_resolution_round_trips(store: Store) -> None:
    frames = np.zeros((4, 16, 16, 3), np.uint8)
    store.first_chunks.publish("s2", InitialChunk(frames, frames + 1), 8.0, {})
    (loaded, _) = store.first_chunks.load("s2")
    assert (loaded.frames == 0).all()
    assert (loaded.base == 1).all()


READS: dict[str, tuple[Callable[[Store], object], str]] = {
    "record": (lambda store: store.find(CELL), "cells/still/k1.json"),
    "survey": (lambda store: store.load_records(), "cells/still/k1.json"),
    "run": (lambda store: store.info_or_none(), "run.json"),
    "video": (lambda store: store.verified_video(RECORD), "cells/still/k1.mkv"),
    "start": (lambda store: store.first_chunks.load("s1"), "starts/s1.json"),
    "first chunk": (lambda store: store.first_chunks.load("s1"), "starts/s1.mkv"),
    "base": (lambda store: store.first_chunks.load("s1"), "starts/s1.base.mkv"),
    "failure": (lambda store: store.save(dataclasses.replace(RECORD, status="failed")), "cells/still/k1.json"),
}


@pytest.mark.parametrize("code", [errno.ESTALE, errno.EIO, errno.EMFILE, errno.EACCES])
@pytest.mark.parametrize("read", READS)
def test_an_unreadable_file_is_not_reported_as_corrupt(
    sound: Store, monkeypatch: pytest.MonkeyPatch, read: str, code: int
) -> None:
    method, name = READS[read]
    real = os.open

    def failing(path: Any, *args: Any, **options: Any) -> Any:
        if str(path) == str(sound.path / name):
            raise OSError(code, os.strerror(code))
        return real(path, *args, **options)

    monkeypatch.setattr(os, "open", failing)
    with pytest.raises(StoreError, match=os.strerror(code)) as raised:
        method(sound)
    assert not isinstance(raised.value, CorruptFileError)


@pytest.mark.parametrize("read", READS)
def test_a_short_read_is_not_reported_as_corruption(sound: Store, monkeypatch: pytest.MonkeyPatch, read: str) -> None:
    method, name = READS[read]
    short, real = (sound.path / name).stat(), os.fstat

    def fstat(descriptor: int) -> Any:
        found = real(descriptor)
        return SimpleNamespace(st_size=found.st_size + 7) if found.st_ino == short.st_ino else found

    monkeypatch.setattr(os, "fstat", fstat)
    with pytest.raises(StoreError, match=f"{short.st_size} of {short.st_size + 7} bytes could be read") as raised:
        method(sound)
    assert not isinstance(raised.value, CorruptFileError)


@pytest.mark.parametrize("read", sorted(READS.keys() - {"run", "survey", "failure"}))
def test_certain_corruption_is_reported_as_corruption(sound: Store, read: str) -> None:
    method, name = READS[read]
    content = (sound.path / name).read_bytes()
    (sound.path / name).write_bytes(content[: len(content) // 2])
    with pytest.raises(CorruptFileError):
        method(sound)


@pytest.mark.parametrize("status", ["failed", "skipped"])
def test_a_failure_does_not_replace_a_finished_cell(store: Store, status: Any) -> None:
    failure = dataclasses.replace(RECORD, status=status, reason="no weights", scores={})
    kept = dataclasses.replace(RECORD, failure=failure.find_failure() if status == "failed" else None)
    assert store.save(failure) == kept
    assert store.find(CELL) == kept
    store.record_path(RECORD).write_text("{")
    assert store.save(failure) == failure
    assert store.find(CELL) == failure
    assert store.save(RECORD) == RECORD


def test_incomplete_downloads_are_not_reported_as_corrupt(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    remote_url = f"file://{tmp_path}/run"
    store = open_store(remote_url)
    store.open(info("still/k1"))
    store.prepare_video_path(CELL).write_bytes(b"abc")
    digest = file_digest(store.prepare_video_path(CELL))
    made = store.save(dataclasses.replace(RECORD, video_sha256=digest))
    real = LocalFileSystem.get_file

    def cut(files: LocalFileSystem, source: str, target: str, **options: Any) -> None:
        real(files, source, target, **options)
        Path(target).write_bytes(Path(target).read_bytes()[:-1])

    def refuse(*_: object, **__: object) -> None:
        raise TimeoutError(errno.ETIMEDOUT, "HTTP 503")

    for name, failing, words in (("get_file", cut, "received 2 of 3 bytes"), ("get_file", refuse, "HTTP 503")):
        with monkeypatch.context() as patched:
            patched.setattr(LocalFileSystem, name, failing)
            with pytest.raises(StoreError, match=words) as raised:
                store.verified_video(made)
        assert not isinstance(raised.value, CorruptFileError)
    assert store.verified_video(made).read_bytes() == b"abc"
    monkeypatch.setattr(LocalFileSystem, "info", refuse)
    with pytest.raises(StoreError, match="HTTP 503"):
        open_store(remote_url, records=False).info_or_none()


@pytest.mark.parametrize("key", ["ETag", "etag", "LastModified", "last_modified"])
def test_every_storage_backend_detects_changes(key: str) -> None:
    assert _object_state({"size": 3, key: "a"}) != _object_state({"size": 3, key: "b"})


@pytest.mark.usefixtures("no_retry_delays")
@pytest.mark.parametrize(("name", "tries"), [("NoCredentialsError", 1), ("EndpointConnectionError", 4)])
def test_missing_credentials_are_not_retried(monkeypatch: pytest.MonkeyPatch, name: str, tries: int) -> None:
    find = Mock(side_effect=type(name, (Exception,), {})("no answer"))
    monkeypatch.setattr("fsspec.implementations.memory.MemoryFileSystem.find", find)
    with pytest.raises(StoreError, match="no answer"):
        ObjectStorage("memory://locked/run")
    assert find.call_count == tries
