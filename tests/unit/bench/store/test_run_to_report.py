import os
from dataclasses import replace

import pytest

from bench.store.run_to_report import find_latest_run, find_run_to_report
from bench.store.store import Store
from tests.support import stores

FINISHED = stores.record("still", stores.PROMPTS[0], 1.0)


@pytest.fixture
def results(tmp_path):
    """The folders `new` and `old`, each with one skipped video."""
    for age, name in enumerate(("new", "old")):
        Store(tmp_path / name).open(stores.info(name, ["still"]))
        Store(tmp_path / name).save(replace(FINISHED, status="skipped"))
        os.utime(tmp_path / name / "run.json", (1000 - age, 1000 - age))
    return tmp_path


def test_without_any_finished_video_the_latest_run_is_reported(results, capsys):
    assert find_run_to_report(results) == results / "new"
    assert capsys.readouterr().err == ""


def test_a_report_passes_over_runs_without_a_finished_video(results, capsys):
    Store(results / "old").save(FINISHED)
    assert find_run_to_report(results) == results / "old"
    assert f"because {results / 'new'} has no finished video" in capsys.readouterr().err
    assert find_latest_run(results) == results / "new"


def test_a_run_with_a_corrupt_record_is_not_passed_over(results):
    Store(results / "old").save(FINISHED)
    Store(results / "new").record_path(FINISHED).write_text("{")
    assert find_run_to_report(results) == results / "new"


def test_an_older_run_of_a_later_format_does_not_stop_the_report(results):
    Store(results / "old").record_path(FINISHED).write_text('{"format": 99}')
    assert find_run_to_report(results) == results / "new"
