"""The index of a run: a command reads exactly the records and videos that have changed."""

import errno
import os
import shutil
from dataclasses import replace
from pathlib import Path
from unittest.mock import Mock

import pytest

from bench import load
from bench.errors import CorruptFileError
from bench.store import index
from bench.store import store as stores
from bench.store.file_operations import file_digest
from bench.store.records import Record, StoredScore, read_record
from bench.store.store import Store
from tests.support.stores import PROMPTS, info, record, run


@pytest.fixture(autouse=True)
def at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    """Enable the index even for a few files that were just written."""
    monkeypatch.setattr(index, "MIN_READS_TO_SAVE", 1)
    monkeypatch.setattr("bench._system.file_state.TIMESTAMP_RESOLUTION", -1.0)


@pytest.fixture
def read(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The names of the records that are read."""
    names = list[str]()

    def noted(path: Path, series: bool) -> Record:
        names.append(path.stem)
        return read_record(path, series=series)

    monkeypatch.setattr(index, "read_upgraded_record", noted)
    return names


@pytest.fixture
def folder(tmp_path: Path, read: list[str]) -> Path:
    """Three external videos and an index that lists them."""
    store = run(tmp_path / "run", info("a", ["svd"]), {"svd": 4.0}, source="/clips/a.mp4")
    store.save(record("svd", PROMPTS[1], 5.0, source="/clips/b.mp4"))
    store.save(record("svd", PROMPTS[2], 6.0, source="/clips/c.mp4"))
    assert len(list(store.records_without_series())) == 3
    store.save_index()
    read.clear()
    return store.path


def test_only_changed_files_are_read(folder: Path, read: list[str]) -> None:
    assert [outline.scores["wobble"].value for outline in Store(folder).records_without_series()] == [4.0, 5.0, 6.0]
    assert read == []
    Store(folder).save(record("svd", PROMPTS[1], 7.0, source="/clips/b.mp4"))
    (folder / "cells/svd/svd-crane-24.json").unlink()
    assert [outline.scores["wobble"].value for outline in Store(folder).records_without_series()] == [4.0, 7.0]
    assert read == ["svd-otter-24"]


def test_corrupt_record_with_unchanged_size_and_mtime_is_detected(folder: Path) -> None:
    path = folder / "cells/svd/svd-otter-24.json"
    before = path.stat()
    path.write_bytes(path.read_bytes().replace(b"5.0", b"6.0", 1))
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))
    with pytest.raises(CorruptFileError, match="checksum"):
        Store(folder).find_without_series(stores.Cell("svd-otter-24", "svd", PROMPTS[1], 0, ""))


@pytest.mark.parametrize("damage", [b"", b"\x00" * 40, None])
def test_all_files_are_read_if_the_index_is_invalid(folder: Path, read: list[str], damage: bytes | None) -> None:
    path = folder / ".index"
    path.write_bytes(path.read_bytes()[:-1] + b"\x00" if damage is None else damage)
    assert len(list(Store(folder).records_without_series())) == len(read) == 3


@pytest.mark.parametrize("setting", [2**70, "/clips/\udc80.mp4"])
def test_values_that_the_index_cannot_encode_are_harmless(tmp_path: Path, read: list[str], setting: object) -> None:
    score = StoredScore(1.0, version="1", settings={"seed": setting}, profile="mini")
    store = run(tmp_path / "run", info("a", ["svd"], prompts=PROMPTS[:1]), {"svd": 4.0}, scores={"wobble": score})
    for _ in range(2):
        store = Store(store.path)
        assert [outline.scores["wobble"] for outline in store.records_without_series()] == [score]
        store.save_index()
    assert len(read) == 2


def test_unwritable_index_is_harmless(folder: Path) -> None:
    (folder / ".index").unlink()
    (folder / ".index").mkdir()
    store = Store(folder)
    assert len(list(store.records_without_series())) == 3
    store.save_index()


def test_an_unchanged_video_is_hashed_once(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    video, other = tmp_path / "a.mp4", tmp_path / "b.mp4"
    video.write_bytes(b"frames")
    other.write_bytes(b"others")
    for path in (video, other):
        os.utime(path, (0, 0))
    monkeypatch.setattr("bench._system.file_state.TIMESTAMP_RESOLUTION", -1.0)
    found = Store(tmp_path).hash_video(video, None)
    store = Store(tmp_path)
    assert store.hash_video(video, None) == found
    store.save_index()
    monkeypatch.setattr(index, "hash_video", lambda path, num_frames: replace(found, content="read"))
    assert Store(tmp_path).hash_video(video, None) == found
    assert Store(tmp_path).hash_video(video, 8).content == "read"
    shutil.copy(other, video)
    os.utime(video, (0, 0))
    assert Store(tmp_path).hash_video(video, None).content == "read"


def test_one_large_video_is_worth_an_index(tmp_path, monkeypatch):
    monkeypatch.setattr(index, "MIN_READS_TO_SAVE", 3)
    video = tmp_path / "video.npy"
    video.write_bytes(bytes(2 * index.BYTES_PER_READ))
    store = Store(tmp_path)
    store.hash_video(video, None)
    store.save_index()
    assert (tmp_path / index.INDEX_FILE).exists()


@pytest.mark.parametrize("is_writable", [True, False])
def test_load_hashes_a_video_once_if_it_can_save_the_index(tmp_path, monkeypatch, capsys, is_writable):
    video = tmp_path / "video.y4m"
    video.write_bytes(bytes(20_000))
    fields = {"source": str(video), "video_bytes": 20_000, "video_sha256": file_digest(video)}
    store = run(tmp_path / "run", info("a", ["svd"]), {"svd": 4.0}, **fields)
    monkeypatch.setattr(index, "hash_video", Mock(wraps=index.hash_video))
    if not is_writable:
        monkeypatch.setattr(Path, "touch", Mock(side_effect=OSError(errno.EROFS, "Read-only file system")))
    assert load(store.path).equals(load(store.path))
    assert index.hash_video.call_count == (1 if is_writable else 2)
    assert not capsys.readouterr().err
