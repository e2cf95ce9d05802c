"""Videos of methods whose packaged settings were corrected are kept, or generated again with the reason."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from bench._compat.corrected_settings import CORRECTIONS, SAME_FRAMES, revert_corrections
from bench._compat.earlier_videos import default_folder, earlier_cell, with_earlier_videos
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.planning.grid import empty_record, plan, run_info
from bench.store.records import write_record
from bench.store.run_info import write_info
from bench.store.store import Store

# What release 0.2.0 planned for `run --profile modern --prompts 1` with the corrected methods.
RELEASED = json.loads((Path(__file__).parent / "3d66d7f/modern_run.json").read_text())

# The keys that release 0.4.0 planned for the same command.
LAUNCH_KEYS = {
    "self_forcing": "9f339c101752383a",
    "longlive": "574712f00988112e",
    "longlive2": "acc6aed959f44a21",
    "magi1": "af4dd68b20c940ae",
    "opensora": "8261eca44319b2e4",
}


@pytest.fixture
def earlier_run(tmp_path, monkeypatch):
    """Write the records of release 0.2.0 into its default directory, and return the current grid and catalog."""
    monkeypatch.chdir(tmp_path)
    profile = load_profile("modern")
    grid = plan(find_plugins(), profile, methods=",".join(CORRECTIONS), prompts="1")
    catalog = find_plugins().with_sections(profile.methods)
    folder = Path("results", RELEASED["name"])
    cells = tuple(replace(cell, key=RELEASED["keys"][cell.method]) for cell in grid.cells)
    for cell in cells:
        record = empty_record(grid, cell, "ok", "")
        record = replace(record, num_frames=2, height=8, width=8, fps=8.0, video_bytes=1, video_sha256="0" * 64)
        (folder / "cells" / cell.method).mkdir(parents=True)
        (folder / "cells" / cell.method / f"{record.key}.mkv").write_bytes(b"0")
        write_record(folder / "cells" / cell.method / f"{record.key}.json", record)
    settings = {method: revert_corrections(method, own) for method, own in grid.methods.items()}
    info = run_info(replace(grid, methods=settings, cells=cells), catalog, RELEASED["name"])
    write_info(folder / "run.json", replace(info, release="0.2.0"))
    return grid, catalog


def test_default_directory_of_the_earlier_release_is_found(earlier_run):
    assert default_folder(*earlier_run) == f"results/{RELEASED['name']}"


def test_videos_are_kept_or_the_corrected_settings_are_named(earlier_run):
    grid, notes = with_earlier_videos(*earlier_run, Store(f"results/{RELEASED['name']}"))
    assert [cell.method for cell in grid.cells if cell.key == RELEASED["keys"][cell.method]] == ["causvid"]
    magi, *skyreels = notes
    assert "frame_step from 1 to 4" in magi
    assert "env.PAD_DURATION from unset to '1'" in magi
    assert len(skyreels) == 2
    for note in skyreels:
        assert "scheduler_settings.flow_shift from 5.0 to 8.0" in note
        assert "arguments.guidance_scale from 5.0 to 6.0" in note


@pytest.mark.parametrize("method", LAUNCH_KEYS)
def test_videos_of_release_0_4_survive_the_correction_of_ports_and_limits(method):
    profile = load_profile("modern")
    grid = plan(find_plugins(), profile, methods=method, prompts="1")
    (cell,) = grid.cells
    if method in SAME_FRAMES:
        cell = earlier_cell(grid, find_plugins().with_sections(profile.methods), cell)
    assert cell.key == LAUNCH_KEYS[method]
