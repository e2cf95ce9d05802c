"""The identity of a training process, and the folder for its videos."""

import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from bench.errors import ConfigError, StoreError
from bench.monitoring.writer import find_video_folder, is_running, register_writer


def test_the_rank_comes_from_the_environment(tmp_path, monkeypatch):
    monkeypatch.setenv("RANK", "3")
    writer = register_writer(tmp_path)
    assert writer.rank == 3
    monkeypatch.setenv("RANK", "-1")
    assert register_writer(tmp_path) == replace(writer, rank=0)
    monkeypatch.setenv("RANK", "first")
    with pytest.raises(ConfigError, match="RANK must be an integer"):
        register_writer(tmp_path)


def test_a_writer_counts_as_running_until_it_is_killed(tmp_path):
    script = (
        "import pathlib, sys; from bench.monitoring.writer import register_writer\n"
        "print(register_writer(pathlib.Path(sys.argv[1])).id, flush=True); input()"
    )
    command = [sys.executable, "-c", script, tmp_path]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        writer_id = process.stdout.readline().strip()
        assert is_running(tmp_path, writer_id)
        process.kill()
    assert not is_running(tmp_path, writer_id)


def test_an_unwritable_folder_is_named(tmp_path):
    (tmp_path / "taken").touch()
    with pytest.raises(StoreError, match="taken"):
        register_writer(tmp_path / "taken")


def test_the_local_folder_of_a_bucket_has_no_password_in_its_name():
    assert find_video_folder("s3://user:password@bucket/run/") == Path("logged-videos", "bucket%2Frun")
