"""The toy FreeNoise continues the shared first chunk, except in a folder with its videos from release 0.15.0."""

import shutil
from dataclasses import replace
from pathlib import Path

import pytest

from bench.analysis.records.results_folder import read_results_folder
from bench.planning.grid import run_info
from bench.planning.prepare import prepare_run
from bench.planning.run_options import RunOptions
from bench.store.records import write_record
from bench.store.run_info import merge_run_info, write_info
from bench.store.store import Store
from tests.support.releases import write_run

pytestmark = pytest.mark.usefixtures("workdir")


OPTIONS = RunOptions(methods="freenoise", prompts="1", out="out")
RELEASED_KEY = "ee4b16747313c40b"
"""The key that release 0.15.0 planned for `OPTIONS`."""


def with_mode(options, mode):
    return replace(options, overrides=[f"methods.freenoise.shared_start={mode}"])


def store_own_first_frames(options, release="0.15.0"):
    work = prepare_run(with_mode(options, "none"))
    write_run(work.store.path, work.grid, work.catalog, release)
    for record in work.store.records():
        write_record(work.store.record_path(record), replace(record, release=release))
    return work.store


def continues_start(options):
    """Return whether a command's method continues the first chunk. All parts of the plan must agree."""
    work = prepare_run(options)
    (answer,) = {
        work.grid.methods[options.methods]["shared_start"] == "continue",
        work.grid.sources[options.methods].info.continues_start,
        work.catalog.methods[options.methods].info.continues_start,
        *(bool(cell.start_key) for cell in work.grid.cells),
    }
    return answer


@pytest.mark.parametrize(("profile", "expected"), [("mini", True), ("mini-refined", True), ("table1", False)])
def test_only_the_toy_profiles_continue_by_default(profile, expected):
    options = replace(OPTIONS, profile=profile)
    assert continues_start(options) == expected
    assert continues_start(with_mode(options, "continue"))
    assert not continues_start(with_mode(options, "none"))


def test_the_default_folder_keeps_its_name():
    assert prepare_run(RunOptions(methods="all")).store.path == Path("results/mini-df68c600")


def test_a_folder_keeps_its_videos_and_their_mode_for_further_prompts(capsys):
    store_own_first_frames(OPTIONS)
    assert [cell.key for cell in prepare_run(OPTIONS).grid.cells] == [RELEASED_KEY]
    assert "keeping 1 video of FreeNoise from an earlier release" in capsys.readouterr().err
    assert not continues_start(replace(OPTIONS, prompts="2"))
    assert not continues_start(replace(OPTIONS, seeds=[1]))


@pytest.mark.slow
@pytest.mark.parametrize("switch", [with_mode(OPTIONS, "continue"), replace(OPTIONS, redo="all")])
def test_a_folder_changes_its_mode_for_good_on_request(switch):
    store = store_own_first_frames(OPTIONS)
    assert continues_start(switch)
    work = prepare_run(switch)
    write_info(store.path / "run.json", run_info(work.grid, work.catalog, "out"))
    assert continues_start(OPTIONS)


@pytest.mark.parametrize("modes", [("none", "continue"), ("continue", "none")])
def test_a_report_of_all_runs_describes_each_mode_in_its_own_row(modes):
    for mode in modes:
        work = prepare_run(with_mode(OPTIONS, mode))
        write_run(Path(mode), work.grid, work.catalog, "0.16.0")
        work.store.open(merge_run_info(work.store.info_or_none(), run_info(work.grid, work.catalog, "out")))
        shutil.copytree(f"{mode}/cells", "out/cells", dirs_exist_ok=True)
    infos = read_results_folder(Store("out"), all_runs=True).info.method_infos
    assert [infos[row].continues_start for row in ("freenoise_2", "freenoise")] == [
        mode == "continue" for mode in modes
    ]


def test_a_choice_in_a_later_release_applies_to_its_command_only():
    store_own_first_frames(OPTIONS, release="0.16.0")
    assert continues_start(OPTIONS)


def test_a_derived_method_follows_its_parent():
    Path("mine.toml").write_text('extends = "mini"\n[methods.mine]\nclass = "freenoise"\nguidance_scale = 2.0\n')
    options = replace(OPTIONS, profile="mine.toml", methods="mine")
    assert continues_start(options)
    store_own_first_frames(options)
    assert not continues_start(options)
    assert continues_start(with_mode(options, "continue"))
