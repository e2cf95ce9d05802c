"""A cache key follows the content of bundled weights, although an unchanged file is read only once."""

import os
from pathlib import Path

import pytest

from bench.config import settings


@pytest.mark.parametrize(("resolution", "num_reads"), [(-1, 1), (60, 2)], ids=["settled", "just written"])
def test_a_file_is_read_again_only_if_it_may_have_changed(resolution, num_reads, tmp_path, monkeypatch):
    reads = []
    read_bytes = Path.read_bytes
    monkeypatch.setattr(Path, "read_bytes", lambda path: reads.append(path) or read_bytes(path))
    monkeypatch.setattr(settings, "resolve_weights", lambda location: tmp_path)
    monkeypatch.setattr("bench._system.file_state.TIMESTAMP_RESOLUTION", resolution)
    file = tmp_path / "model.safetensors"
    file.write_bytes(b"before")
    before = settings._hash_weights("mini:model")
    assert settings._hash_weights("mini:model") == before
    assert len(reads) == num_reads

    file.write_bytes(b"behind")
    os.utime(file, (0, 0))  # The clock may not have advanced since the first write.
    assert settings._hash_weights("mini:model") != before
