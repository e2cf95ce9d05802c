"""Working folders: one with the faulty plugin, and one with the first chunks of the trivial baselines."""

from pathlib import Path

import numpy as np
import pytest

from bench.store.store import Store
from generators.api import InitialChunk
from tests.e2e.run.faulty import PLUGIN
from tests.e2e.run.trivial_grid import TRIVIAL_RUN, grid
from tests.support.tiny_grid import write_inputs


@pytest.fixture
def here(workdir: Path) -> Path:
    write_inputs(workdir, PLUGIN)
    return workdir


@pytest.fixture
def first_chunks(workdir: Path) -> Path:
    """Create a folder with the grid's first chunks, so that no text-to-video model is needed."""
    Path("out/starts").mkdir(parents=True)
    for cell in grid().cells:
        frames = np.full((8, 32, 32, 3), len(cell.prompt.text), np.uint8)
        Store("out").first_chunks.publish(cell.start_key, InitialChunk(frames, frames), 10.0, {})
    return workdir


@pytest.fixture
def run_grid(first_chunks, run_command):
    """Run the grid of `trivial_grid` with further options."""
    return lambda *words, prompts=3, code=0: run_command(TRIVIAL_RUN, f"--prompts={prompts}", *words, code=code)
