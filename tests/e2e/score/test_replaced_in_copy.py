"""A copied project whose videos were replaced, but not scored again."""

import shutil
from pathlib import Path

import numpy as np
import pytest

from tests.support.quick_runs import QuickRuns


@pytest.mark.usefixtures("blank_figures")
@pytest.mark.parametrize(
    "command", ["compare one/out two/out", "report two/out", "score --metrics exposure --out two/out"]
)
def test_commands_say_that_the_scores_belong_to_the_old_videos(command, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    bench = QuickRuns(monkeypatch, capsys)
    Path("one/ours").mkdir(parents=True)
    for number in range(3):
        np.save(f"one/ours/{number}.npy", np.full((4, 32, 32, 3), 50 + number, np.uint8))
    bench("score one/ours --metrics flickering --out one/out")
    shutil.copytree("one", "two")
    assert "replaced in this copy" not in bench("compare one/out two/out")
    np.save("two/ours/1.npy", np.full((5, 32, 32, 3), 90, np.uint8))
    assert f"1 video was replaced in this copy of the project: {tmp_path}/two/ours/1.npy" in bench(command)
