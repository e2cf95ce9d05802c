"""Two writers that no lock keeps apart."""

import errno
import fcntl
import os
import subprocess
import sys
from dataclasses import replace

import numpy as np
import pytest

from bench.store.backends import LOCAL_FOLDER_PREFIX, create_local_folder
from bench.store.ffv1 import VideoWriter, encode_video
from bench.store.file_operations import file_digest, remove_leftovers
from bench.store.first_chunks import FirstChunks
from bench.store.records import StoredScore
from bench.store.store import Store, open_store
from generators.api import InitialChunk
from tests.support import stores
from tests.support.tiny_grid import environment

EXTERNAL = stores.record("mine", stores.PROMPTS[0], 1.0, source="/videos/a.mp4")


def publish(folder, level):
    """Offer a first chunk, and return the levels of the stored frames and base frames."""
    frames = np.full((2, 16, 16, 3), level, np.uint8)
    Store(folder).first_chunks.publish("key", InitialChunk(frames, frames[:, ::2, ::2]), 8.0, {})
    chunk, _ = Store(folder).first_chunks.load("key")
    return chunk.frames.max(), chunk.base.max()


def test_the_first_writer_wins_until_its_chunk_is_corrupt(tmp_path):
    assert publish(tmp_path, 1) == publish(tmp_path, 2) == (1, 1)
    (tmp_path / "starts/key.base.mkv").write_bytes(b"torn")
    (tmp_path / "starts/.pending-key").write_bytes(b"torn")
    assert publish(tmp_path, 3) == publish(tmp_path, 4) == (3, 3)
    assert sorted(path.name for path in tmp_path.glob("starts/*")) == ["key.base.mkv", "key.json", "key.mkv"]


def test_the_next_writer_finishes_for_a_killed_one(tmp_path, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(FirstChunks, "_unpack", lambda *_: sys.exit())
        with pytest.raises(SystemExit):
            publish(tmp_path, 1)
    assert not Store(tmp_path).first_chunks.exists("key")
    assert publish(tmp_path, 2) == (1, 1)


def test_a_folder_without_hard_links_works_with_a_warning(tmp_path, monkeypatch):
    def refuse(*_):
        raise OSError(errno.EPERM, "Operation not permitted")

    assert Store(tmp_path).coordination.describe_unsafe_storage() == ""
    monkeypatch.setattr(os, "link", refuse)
    assert "no hard links" in Store(tmp_path).coordination.describe_unsafe_storage()
    assert publish(tmp_path, 1) == publish(tmp_path, 2) == (1, 1)
    assert list(tmp_path.rglob(".*")) == []


def test_shards_are_warned_if_a_bucket_creates_exclusively_but_updates_unconditionally(monkeypatch):
    monkeypatch.setattr(
        "bench.store.backends.ObjectStorage.can_create_exclusively", lambda _: True
    )  # As gs:// and az://
    coordination = open_store("memory://bucket/unconditional").coordination
    assert coordination.list_storage_warnings(is_shard=False) == []
    (warning,) = coordination.list_storage_warnings(is_shard=True)
    assert "unconditional" in warning.partition(": ")[2]


def test_a_first_chunk_has_the_bytes_of_a_written_video(tmp_path):
    frames = np.random.default_rng(0).integers(0, 256, (16, 64, 48, 3), np.uint8)
    with VideoWriter(tmp_path / "a.mkv", 8.0) as video:
        video.write(frames)
    assert encode_video(frames, 8.0) == (tmp_path / "a.mkv").read_bytes()


def test_a_slow_writer_keeps_added_and_recomputed_scores(tmp_path):
    store = Store(tmp_path)
    base = store.find(store.save(EXTERNAL))
    store.save_changes(base.with_scores({"quick": StoredScore(2.0), "wobble": StoredScore(3.0, version="2")}), base)
    store.save_changes(base.with_scores({"slow": StoredScore(4.0)}), base)
    assert {name: score.value for name, score in store.find(base).scores.items()} == {
        "quick": 2,
        "wobble": 3,
        "slow": 4,
    }


def test_scores_of_a_video_that_was_replaced_meanwhile_are_dropped(tmp_path):
    store = Store(tmp_path)

    def generate(level):
        record = stores.record("still", stores.PROMPTS[0], float(level))
        video = stores.write_flat_video(store.video_path(record), level)
        return store.find(
            store.save(replace(record, video_sha256=file_digest(video), video_bytes=video.stat().st_size))
        )

    old, new = generate(1), generate(2)
    store.save_changes(old.with_scores({"slow": StoredScore(4.0)}), old)
    assert store.find(old) == new


@pytest.mark.slow
def test_a_starting_command_spares_the_file_of_a_writer_whose_lock_it_cannot_see(tmp_path, monkeypatch):
    script = "from bench.store.file_operations import *\nwith atomic_write(Path('a')): print(flush=True); input()"
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    monkeypatch.setattr(fcntl, "flock", lambda *_: None)
    with subprocess.Popen([sys.executable, "-c", script], cwd=tmp_path, env=environment(), **pipes) as writer:
        writer.stdout.readline()
        remove_leftovers(tmp_path)
        assert len(list(tmp_path.glob(".tmp-*~a.tmp"))) == 1
        writer.kill()
    remove_leftovers(tmp_path)
    assert list(tmp_path.iterdir()) == []


def test_the_local_copies_of_another_node_survive_in_a_shared_temporary_folder(tmp_path, monkeypatch):
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    running, abandoned = (tmp_path / f"{LOCAL_FOLDER_PREFIX}0123456789ab.{pid}.abcd" for pid in (1, 2))
    running.mkdir()
    abandoned.mkdir()
    os.utime(abandoned, (0, 0))
    _, cleanup = create_local_folder()
    cleanup.close()
    assert list(tmp_path.iterdir()) == [running]
