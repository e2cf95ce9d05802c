"""The fixtures that share work between tests hide no difference and no error."""

import json
import os
import sys
from pathlib import Path

import numpy as np
import pytest

from bench.reporting.figures.saving import save_figure
from bench.reporting.figures.style import create_figure
from bench.reporting.folder import ReportFolder
from tests.support.memoizing import memoize
from tests.support.repositories import define_method, get_means, run, write

OBSERVER = """
import atexit, builtins, json, os, psutil

def observe():
    seen = {
        "variables": {name: os.environ.get(name) for name in ("LATE", "PYTHONPATH", "PYTHONSAFEPATH")},
        "path": [*sys.path],
        "folder": os.getcwd(),
        "caller": psutil.Process().parent().ppid(),
        "patched": hasattr(builtins, "PATCHED"),
        "forked": "tests.support.fork_server" in sys.modules,
    }
    builtins.PATCHED = True
    atexit.register((HERE / "seen.json").write_text, json.dumps(seen))
"""


def observe_method(out):
    assert get_means(run("mine", "mine.py", executor="processes", out=out)) == {"mine": 100}
    seen = json.loads(Path("seen.json").read_text())
    Path("seen.json").unlink()
    return seen


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="other systems always start new processes")
@pytest.mark.usefixtures("workdir")
def test_a_forked_method_sees_the_same_as_a_newly_started_one(fork_client, monkeypatch):
    write({"mine.py": define_method("mine", "observe(); level = 100", OBSERVER)})
    monkeypatch.setenv("LATE", "set after the server has started")
    expected = observe_method("new")
    assert (expected["caller"], expected["patched"], expected["forked"]) == (os.getpid(), False, False)
    fork_client.install(monkeypatch.setattr)
    for out in ("first", "second"):
        assert observe_method(out) == expected | {"forked": True}


def test_only_equal_arguments_share_a_result_and_each_caller_gets_a_copy():
    calls = []

    @memoize
    def add(image, offset=0):
        calls.append(offset)
        return image + offset

    black = np.zeros((64, 32), np.uint8)
    add(black)[:] = 9
    assert not add(black.copy()).any()
    assert len(calls) == 1
    assert add(black, offset=1).all()
    assert add(black.reshape(32, 64)).shape == (32, 64)
    black[30, 16] = 1
    assert add(black).sum() == 1


@pytest.mark.usefixtures("blank_figures")
def test_a_blank_figure_warns_each_time_that_its_layout_fails(tmp_path):
    for _ in range(2):
        figure = create_figure(1.0, 1.0)
        figure.set_layout_engine("constrained")
        figure.add_subplot().set_yticks([0], ["a label that is much wider than the figure"])
        with pytest.raises(UserWarning, match="collapsed"):
            save_figure(figure, "narrow", "", "", ReportFolder(tmp_path))
