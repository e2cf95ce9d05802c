"""A folder of small videos, images and files that are not videos."""

from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from bench.store.ffv1 import VideoWriter
from tests.e2e.score.scoring import PLUGIN


@pytest.fixture
def here(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    Path("plugin.py").write_text(PLUGIN)
    for name, level, count in (("a.mkv", 10, 24), ("b.mkv", 30, 12), ("one.mkv", 5, 1)):
        with VideoWriter(Path(name), 8.0) as video:
            video.write(np.full((count, 32, 32, 3), level, np.uint8))
    Path("text.mp4").write_text("not a video")
    Path("empty.mp4").write_bytes(b"")
    Path("pictures").mkdir()
    for i in range(11):
        Image.new("RGB", (32, 32), (i, i, i)).save(f"pictures/{i}.png")
    return tmp_path
