"""Every restart makes progress, even if some videos end the whole command."""

import random
import signal
import sys
from collections import Counter
from pathlib import Path

import numpy as np
import pytest

from bench.config.prompt import Prompt
from bench.execution.interruptions import postpone_interrupted
from bench.planning.task import Task
from bench.store.cell import Cell
from bench.store.store import open_store
from tests.support.commands import call
from tests.support.repositories import define_metric, write


def simulate_command(tasks, fatal, marks, finished, num_workers):
    """Run tasks `num_workers` at a time, until a fatal one ends the command and leaves the marks of its batch."""
    pending = [task for task in tasks if task.key not in finished]
    working_methods = {task.cell.method for task in tasks if task.key in finished}
    regular, postponed = postpone_interrupted(pending, marks, working_methods)
    assert sorted(task.key for group in (regular, *postponed) for task in group) == [task.key for task in pending]
    for group in (regular, *postponed):
        for start in range(0, len(group), num_workers):
            keys = [task.key for task in group[start : start + num_workers]]
            if fatal.intersection(keys):
                marks.update(keys)
                return
            finished.update(keys)


def create_tasks(methods, count):
    keys = [(method, f"{method}{number:02}") for method in methods for number in range(count)]
    return [Task("video", Cell(key, method, Prompt("p", "x"), 0, "")) for method, key in keys]


@pytest.mark.parametrize("num_workers", [1, 4])
def test_all_videos_but_the_fatal_ones_are_finished(num_workers):
    for seed in range(50):
        tasks = create_tasks("ab", 8)
        keys = [task.key for task in tasks]
        fatal = set(random.Random(seed).sample(keys, 1 + seed % 3))
        marks, finished = Counter(), set()
        for _ in range(12):
            simulate_command(tasks, fatal, marks, finished, num_workers)
        assert finished == set(keys) - fatal, seed


def test_an_untried_video_does_not_run_beside_an_interrupted_one():
    tasks = create_tasks("a", 3)
    marks, finished = Counter(), set()
    for _ in range(2):
        simulate_command(tasks, {"a00", "a01"}, marks, finished, num_workers=2)
    assert finished == {"a02"}


def test_a_model_whose_loading_is_fatal_costs_the_others_two_restarts():
    tasks = create_tasks("ab", 50)
    marks, finished = Counter(), set()
    for _ in range(3):
        simulate_command(tasks, {task.key for task in tasks[:50]}, marks, finished, num_workers=1)
    assert finished == {task.key for task in tasks[50:]}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("number", "scheme", "order"),
    [(signal.SIGTERM, "", [2, 3, 2]), (signal.SIGTERM, "file://", [2, 3, 2]), (signal.SIGINT, "", [2, 2, 3])],
)
def test_an_interrupted_video_comes_last_except_after_ctrl_c(number, scheme, order, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path])
    log = "print(int(levels[0]), file=(log := open('order', 'a'))); log.close()"
    stop = f"levels[0] == 2 and Path('stop').exists() and (Path('stop').unlink(), signal.raise_signal({number:d}))"
    write({"level.py": define_metric(f"{log}; {stop}", "import signal\n"), "stop": ""})
    monkeypatch.setattr("bench.execution.executors.scaling.count_usable_cores", lambda: 1)
    Path("videos").mkdir()
    for level in (2, 3):
        np.save(f"videos/{level}.npy", np.full((2, 16, 16, 3), level, np.uint8))
    out = f"{scheme}{tmp_path}/out"
    command = ["score", "videos", "--plugin", "level.py", "--metrics", "level", "--out", out]
    assert [call(*command), call(*command)] == [128 + number, 0]
    assert list(map(int, Path("order").read_text().split())) == order
    assert not open_store(out).coordination.find_marks()


def test_earlier_errors_are_named_before_a_video_that_keeps_ending_the_command(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path])
    fail = "levels[0] == 2 and Path('fail').exists() and 1 / 0"
    stop = "levels[0] == 3 and signal.raise_signal(signal.SIGTERM)"
    write({"level.py": define_metric(f"{fail}; {stop}", "import signal\n"), "fail": ""})
    monkeypatch.setattr("bench.execution.executors.scaling.count_usable_cores", lambda: 1)
    Path("videos").mkdir()
    for level in (2, 3):
        np.save(f"videos/{level}.npy", np.full((2, 16, 16, 3), level, np.uint8))

    def has_advice(*options):
        code = call("score", "videos", "--plugin", "level.py", "--metrics", "level", "--out", "out", *options)
        assert code == 128 + signal.SIGTERM
        return "1 video has an error from an earlier command. To retry, pass --redo failed" in capsys.readouterr().err

    assert [has_advice(), has_advice()] == [False, True]
    Path("fail").unlink()
    assert [has_advice("--redo", "failed"), has_advice()] == [False, False]
