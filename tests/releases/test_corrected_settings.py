"""Videos of methods whose packaged settings were corrected are kept, or generated again with the reason."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.planning.grid import plan
from bench.planning.planned_run import default_folder
from bench.planning.reuse.earlier_keys.corrected_settings import (
    CORRECTIONS,
    NORM_CORRECTIONS,
    SAME_FRAMES,
    revert_corrections,
)
from bench.planning.reuse.earlier_keys.earlier_videos import earlier_cell, find_earlier_folder
from bench.planning.reuse.stored_videos import adopt_stored_videos
from bench.store.store import Store
from tests.support.releases import write_run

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
    settings = {method: revert_corrections(method, own) for method, own in grid.methods.items()}
    write_run(folder, replace(grid, methods=settings, cells=cells), catalog, "0.2.0")
    return grid, catalog


def test_default_directory_of_the_earlier_release_is_found(earlier_run):
    assert find_earlier_folder(*earlier_run) == f"results/{RELEASED['name']}"


def test_videos_are_kept_or_the_corrected_settings_are_named(earlier_run):
    grid, _, notes = adopt_stored_videos(*earlier_run, Store(f"results/{RELEASED['name']}"))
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


def test_only_the_pretrained_animatediff_videos_of_release_0_7_are_generated_again(tmp_path, monkeypatch):
    """The keys and the folders are those that release 0.7.0 planned."""
    monkeypatch.chdir(tmp_path)
    catalog = find_plugins()
    selection = {"methods": "sparsectrl,freenoise_animatediff,svd", "prompts": "1"}
    toy_grid = plan(catalog, load_profile("mini"), **selection)
    assert [cell.key for cell in toy_grid.cells] == ["4e104a887fd728f4", "e6a66ac14a6827e6", "e7a8e05d2a85f746"]
    assert default_folder(toy_grid, catalog) == "results/mini-e1f3f4ba"

    overrides = [f"methods.{method}.per_frame_norm=false" for method in NORM_CORRECTIONS]
    earlier = plan(catalog, load_profile("paper", overrides), **selection)
    assert [cell.key for cell in earlier.cells] == ["318aaa1a9c149399", "4dae36635e8145fb", "cb82a8adbe62b85b"]
    folder = Path("results/paper-e22b2ed7")
    write_run(folder, earlier, catalog, "0.7.0")
    grid = plan(catalog, load_profile("paper"), **selection)
    assert find_earlier_folder(grid, catalog) == str(folder)
    _, _, notes = adopt_stored_videos(grid, catalog, Store(folder))
    assert ["per_frame_norm from False to True" in note for note in notes] == [True, True]


OWN_SETTINGS = {
    "default": [],
    "own argv": ['methods.causvid.argv=["/envs/causvid/bin/python", "long.py", "{prompt_file}", "{out_dir}"]'],
}
RELEASED_0_10 = {
    "default": ("results/modern-0161983b", "8e04c919461ae9d3", "cc33a8120d0276b4"),
    "own argv": ("results/modern-2850bbd2", "cada38c2c671dd55", "cc33a8120d0276b4"),
}
"""The folder and the keys that release 0.10.0 planned for CausVid and LongLive."""


@pytest.mark.parametrize("case", OWN_SETTINGS)
def test_videos_of_release_0_10_survive_the_correction_of_the_presets(case, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    folder, *keys = RELEASED_0_10[case]
    profile = load_profile("modern", OWN_SETTINGS[case])
    grid = plan(find_plugins(), profile, methods="causvid,longlive", prompts="1")
    catalog = find_plugins().with_sections(profile.methods)
    cells = tuple(replace(cell, key=key) for cell, key in zip(grid.cells, keys, strict=True))
    write_run(Path(folder), replace(grid, cells=cells), catalog, "0.10.0")
    assert find_earlier_folder(grid, catalog) == folder
    resumed, _, notes = adopt_stored_videos(grid, catalog, Store(folder))
    assert ([cell.key for cell in resumed.cells], notes) == (keys, ())


def test_a_section_that_predates_a_preset_of_its_name_inherits_nothing(tmp_path):
    file = tmp_path / "own.toml"
    file.write_text(
        'extends = "modern-1min"\n'
        'methods.reward_forcing = { class = "command", argv = ["python", "own.py", "{out}"] }\n'
        'methods.causal_forcing = { argv = ["python", "own.py", "{out_dir}"] }\n'
    )
    sections = load_profile(str(file)).methods
    assert sections["reward_forcing"] == {"class": "command", "argv": ["python", "own.py", "{out}"]}
    assert sections["causal_forcing"]["result"] == "out/*.mp4"
