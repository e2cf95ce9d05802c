"""An external program that changed after generating videos gets a note, because cache keys ignore its files."""

from __future__ import annotations

import os
from dataclasses import replace
from pathlib import Path

import pytest

from bench.planning.options import RunOptions
from bench.planning.prepare import PreparedWork, prepare_run, program_files
from tests.support.stores import info, record

PROFILE = """
extends = "mini"
name = "mine"
[methods.mine]
class = "command"
title = "Mine"
argv = ["python", "mine.py", "--weights", "last.pt"]
cwd = "."
"""


def test_program_changed_after_generation_is_reported(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("mine.toml").write_text(PROFILE)
    for name in ("mine.py", "last.pt"):
        Path(name).touch()
        os.utime(name, (1, 1))

    def prepared(redo: str = "") -> tuple[PreparedWork, str]:
        work = prepare_run(RunOptions(profile="mine.toml", methods="mine", prompts="1", out="run", redo=redo))
        return work, capsys.readouterr().err

    work, said = prepared()
    cell = work.grid.cells[0]
    work.store.open(replace(info("run", ["mine"]), cells=(f"mine/{cell.key}",)))
    work.store.prepare_video_path(cell).write_bytes(b"x")
    work.store.save(record("mine", cell.prompt, 1.0, key=cell.key))
    assert "changed after" not in said + prepared()[1]
    Path("last.pt").touch()
    os.utime("last.pt", (2**32, 2**32))
    assert "note: last.pt changed after 1 of the videos of Mine were generated. They are kept" in prepared()[1]
    assert "changed after" not in prepared(redo="all")[1]


def test_the_interpreter_is_not_a_program_file(tmp_path: Path) -> None:
    for name in ("python", "run.sh"):
        (tmp_path / name).touch()
    assert program_files([str(tmp_path / "python"), "run.sh", "--fast"], str(tmp_path)) == [tmp_path / "run.sh"]
    assert program_files(["./run.sh"], str(tmp_path)) == [tmp_path / "run.sh"]
