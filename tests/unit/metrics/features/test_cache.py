"""The feature cache keeps its size limit without scanning its folder for every write."""

import os
from pathlib import Path

import numpy as np
import pytest

from metrics.features.cache import TALLY_FILE, FeatureCache

ENTRY = {"noise": np.random.default_rng(0).integers(0, 256, 3800, dtype=np.uint8)}


def measure_size(folder):
    return sum(path.stat().st_size for path in folder.iterdir() if path.suffix == ".npz")


@pytest.mark.slow
def test_writers_share_the_limit_and_rarely_scan(tmp_path, monkeypatch):
    scans, glob = [], Path.glob
    monkeypatch.setattr(Path, "glob", lambda *arguments: scans.append(1) or glob(*arguments))
    for number in range(300):
        FeatureCache(tmp_path, max_bytes=400_000).put("video", str(number), ENTRY)
        assert measure_size(tmp_path) <= 400_000
        assert number > 90 or len(scans) == 1
    assert measure_size(tmp_path) > 350_000
    assert len(scans) < 30


def test_cache_of_an_earlier_release_is_counted(tmp_path):
    for number in range(20):
        FeatureCache(tmp_path).put("video", str(number), ENTRY)
    (tmp_path / TALLY_FILE).unlink()
    FeatureCache(tmp_path, max_bytes=40_000).put("video", "new", ENTRY)
    assert 0 < measure_size(tmp_path) <= 40_000


def test_a_shared_cache_follows_the_umask_and_drops_abandoned_files(tmp_path):
    for name in ("0123456789abcdef.part", "fedcba9876543210.part"):
        (tmp_path / name).touch()
    os.utime(tmp_path / "0123456789abcdef.part", (0, 0))
    FeatureCache(tmp_path).put("video", "feature", {"values": np.zeros(3)})
    (entry,) = tmp_path.glob("*.npz")
    assert list(tmp_path.glob("*.part")) == [tmp_path / "fedcba9876543210.part"]
    assert entry.stat().st_mode == (tmp_path / "fedcba9876543210.part").stat().st_mode


def test_eviction_spares_a_user_s_files(tmp_path):
    files = [tmp_path / "video.npz", tmp_path / "video.mp4.part"]
    for file in files:
        file.write_bytes(bytes(100))
        os.utime(file, (0, 0))
    FeatureCache(tmp_path, max_bytes=10).put("video", "feature", {"values": np.zeros(3)})
    assert all(file.exists() for file in files)
