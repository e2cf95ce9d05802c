"""A file that cannot be inspected is not taken for a missing one."""

import errno
import os
from pathlib import Path

import pytest

from bench.errors import StoreError
from bench.inputs.folders import discover_videos
from bench.inputs.result_files.saved_imports import load_saved_results
from bench.monitoring.step_log import StepLog
from bench.reporting.folder import ReportFolder
from bench.store.migrations.score_folders import holds_earlier_scores
from generators import paths
from generators.training import latest_checkpoint
from generators.weights.download import _is_linked_by_user
from generators.weights.publishing import _seal_draft


@pytest.fixture
def make_unreadable(workdir, monkeypatch):
    """Return a function after which inspecting or listing a path fails, as on a lost network drive."""

    def make(name):
        def wrap(original):
            def fail(path=".", **options):
                if str(path).rstrip("/").endswith(name):
                    raise OSError(errno.ESTALE, "lost drive", str(path))
                return original(path, **options)

            return fail

        for function in ("stat", "lstat", "listdir", "scandir"):
            monkeypatch.setattr(os, function, wrap(getattr(os, function)))

    return make


@pytest.mark.parametrize(
    ("unreadable", "action"),
    [
        pytest.param("log.json", lambda: StepLog(Path("out"), "step").videos(), id="would unlist logged videos"),
        pytest.param("run.json", lambda: holds_earlier_scores(Path("out")), id="would replace run.json"),
        pytest.param("imports", lambda: load_saved_results(Path("out")), id="would omit imported scores"),
        pytest.param("seed1", lambda: discover_videos("out"), id="would omit a folder of videos"),
        pytest.param("a.mp4", lambda: ReportFolder(Path("out")).keep_existing("a.mp4"), id="would delete a preview"),
        pytest.param("checkpoint", lambda: latest_checkpoint(Path("out")), id="would restart training"),
        pytest.param("model.pt", lambda: _is_linked_by_user(Path("out/model.pt"), "out"), id="would replace weights"),
        pytest.param("seed1", lambda: _seal_draft(Path("out")), id="would publish an incomplete list"),
    ],
)
def test_the_error_is_raised(make_unreadable, unreadable, action):
    for folder in (Path("out/seed0"), Path("out/seed1")):
        folder.mkdir(parents=True)
        (folder / "a.mp4").touch()
    make_unreadable(unreadable)
    with pytest.raises((OSError, StoreError), match="lost drive"):
        action()


def test_readable_paths_give_the_answers_of_pathlib(workdir):
    Path("folder").mkdir()
    Path("folder/.file").touch()
    links = {"to_file": "folder/.file", "to_folder": "folder", "broken": "missing", "loop": "loop"}
    for name, target in links.items():
        Path(name).symlink_to(target)
    for path in map(Path, [*links, *links.values(), "to_file/below", "a\0b"]):
        for name in ("exists", "is_file", "is_dir", "is_symlink"):
            assert getattr(paths, name)(path) == getattr(path, name)(), (name, path)
    assert paths.list_files_below(Path()) == [Path("folder/.file"), Path("to_file")]
    assert paths.list_folder(Path(), "to_*") == [Path("to_file"), Path("to_folder")]
