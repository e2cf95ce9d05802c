"""Working folders: one with the faulty plugin, and one with the first chunks of the trivial baselines."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import pytest

from bench.store.store import Store
from generators.api import InitialChunk
from tests.e2e.run.faulty import PLUGIN
from tests.e2e.run.trivial_grid import grid
from tests.support.tiny_grid import write_inputs


@pytest.fixture
def here(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    write_inputs(tmp_path, PLUGIN)
    return tmp_path


@pytest.fixture
def first_chunks(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Create a folder with the grid's first chunks, so that no text-to-video model is needed."""
    monkeypatch.chdir(tmp_path)
    Path("out/starts").mkdir(parents=True)
    for cell in grid().cells:
        frames = np.full((8, 32, 32, 3), len(cell.prompt.text), np.uint8)
        Store("out").save_start(cell.start_key, InitialChunk(frames, frames), 10.0)
    return tmp_path
