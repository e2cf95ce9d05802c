"""The temporary folder of an external program is removed only when no process uses it."""

import subprocess
import sys

from baselines.adapters.program.work_folder import WorkFolder


def test_the_folder_of_a_killed_program_is_removed_by_the_next_one(tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    with WorkFolder() as in_use:
        program = "from baselines.adapters.program.work_folder import *; kept = WorkFolder(); __import__('os')._exit(0)"
        subprocess.run([sys.executable, "-c", program], check=True)
        assert len(list(tmp_path.glob("*/"))) == 2
        with WorkFolder() as new:
            assert set(tmp_path.glob("*/")) == {in_use, new}
    assert not list(tmp_path.iterdir())


def test_a_program_s_folder_survives_a_machine_that_cannot_see_its_lock(tmp_path, monkeypatch):
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    monkeypatch.setattr("fcntl.flock", lambda *_: None)
    with WorkFolder() as in_use:
        monkeypatch.setattr("platform.node", lambda: "another")
        with WorkFolder():
            assert in_use.is_dir()
