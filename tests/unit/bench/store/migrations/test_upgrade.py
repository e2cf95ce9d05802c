"""The store upgrades what every release stored, in memory."""

import shutil
from dataclasses import replace

import pytest

from bench import load
from bench.store.migrations.stored_run import StoredRun
from bench.store.migrations.upgrade import RECORD_STEPS, RUN_STEPS, complete_record
from bench.store.records import OUTDATED_DEFAULTS, OUTDATED_PEAKS, OUTDATED_TIMES, read_record, write_record
from bench.store.store import open_store
from tests.support.releases import SAMPLES_FOLDER
from tests.support.tiers import slow_except

FOLDERS = sorted(path for name in ("run", "scores") for path in SAMPLES_FOLDER.glob(f"*/{name}"))
FIRST_RUN, FIRST_SCORES = SAMPLES_FOLDER / "d6e5b39/run", SAMPLES_FOLDER / "d6e5b39/scores"


def name_folder(folder):
    return f"{folder.parent.name}/{folder.name}"


def list_files(folder):
    return {path: (path.stat().st_mtime_ns, path.is_file() and path.read_bytes()) for path in folder.rglob("*")}


@pytest.mark.parametrize("folder", FOLDERS, ids=name_folder)
def test_upgrading_twice_changes_nothing(folder):
    store = open_store(str(folder))
    info, records = store.info(), store.records()
    assert records
    assert all(step(info) == info for step in RUN_STEPS)
    for record in records:
        assert all(step(record) == record for step in RECORD_STEPS)
        assert complete_record(record, StoredRun(info)) == record


@pytest.mark.parametrize("folder", slow_except(FOLDERS, FIRST_RUN, FIRST_SCORES), ids=name_folder)
def test_reading_writes_nothing(folder, tmp_path):
    copy = shutil.copytree(folder, tmp_path / folder.name)
    before = list_files(copy)
    assert not load(copy).summarize().empty
    assert list_files(copy) == before


def test_the_planner_and_a_report_read_the_same_upgraded_record():
    store = open_store(str(FIRST_RUN))
    complete = store.records()[0]
    stored = read_record(store.record_path(complete))
    assert stored.scores["scuts"].profile == ""
    assert "scenedetect-headless" not in stored.scores["scuts"].settings
    for record in (complete, store.find(complete), next(store.records_without_series())):
        scuts = record.scores["scuts"]
        assert scuts.profile == store.info().profile != ""
        assert scuts.settings["scenedetect-headless"] == scuts.parts["scenedetect"]


@pytest.mark.parametrize(
    ("release", "outdated"),
    [
        ("0.1.0 (d6e5b39)", (OUTDATED_DEFAULTS, OUTDATED_PEAKS)),
        ("0.1.0 (56d0f12)", (OUTDATED_PEAKS,)),
        ("0.2.0 (3d66d7f7e205)", (OUTDATED_TIMES,)),
        ("0.3.0", ()),
    ],
)
def test_each_record_of_a_folder_is_upgraded_by_its_own_release(release, outdated, tmp_path):
    store = open_store(str(shutil.copytree(FIRST_RUN, tmp_path / "run")))
    path = store.record_path(store.records()[0])
    write_record(path, replace(read_record(path), release=release))
    changed, *others = store.records()
    assert changed.outdated == outdated
    assert {record.outdated for record in others} == {(OUTDATED_DEFAULTS, OUTDATED_PEAKS)}
