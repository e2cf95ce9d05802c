"""The warning about a video that takes much longer than the earlier ones."""

import threading

from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.execution.slow_tasks import RunningTasks
from bench.planning.grid import plan
from bench.planning.task import Task


def test_a_video_is_overdue_relative_to_the_earlier_ones_of_its_model(monkeypatch):
    grid = plan(find_plugins(), load_profile("mini"), methods="still,pan", prompts="2")
    monkeypatch.setattr("bench.execution.slow_tasks.MIN_OVERDUE_SECONDS", 0.0)
    lines = []
    has_warned = threading.Event()
    running = RunningTasks({}, lambda line: (lines.append(line), "overdue" in line and has_warned.set()))
    first, second, other_model = (Task("video", cell) for cell in grid.cells[:3])
    running.start(first)
    running.stop(first, 0.01)
    running.start(other_model)
    running.start(second)
    assert has_warned.wait(60)
    running.stop_all()
    assert {line.partition(" has been")[0] for line in lines if "overdue" in line} == {f"warning: {second.label}"}
