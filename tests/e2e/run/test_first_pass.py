"""Every model makes one video before any makes its second, and a model that never works is set aside."""

import re
import shlex
from pathlib import Path

import pytest

from bench.config.catalog import PAPER_MODELS, find_plugins
from bench.config.profile import load_profile
from bench.planning.grid import plan
from bench.planning.schedule import FIRST_TABLE, schedule_tasks
from bench.planning.task import Task
from bench.store.store import Store
from tests.e2e.run.faulty import PLUGIN, command
from tests.support.commands import call
from tests.support.tiny_grid import PROFILE


def test_the_toy_run_starts_with_the_models_of_the_paper_and_goes_on_prompt_by_prompt():
    grid = plan(find_plugins(), load_profile("mini"), prompts="3")
    first_pass, rest = schedule_tasks([Task("video", cell) for cell in grid.cells], grid, ())
    assert tuple(task.cell.method for task in first_pass if task.part == FIRST_TABLE) == PAPER_MODELS
    assert tuple(task.cell.method for task in first_pass[:9]) == PAPER_MODELS
    prompts = [task.cell.prompt for task in (*first_pass, *rest)]
    assert prompts == [prompt for prompt in grid.prompts for _ in grid.methods]


def test_a_program_finishes_its_videos_before_the_toy_models_go_on():
    profile = load_profile("mini", ['methods.x.class="command"', 'methods.x.argv=["x"]'])  # Its memory use is unknown.
    grid = plan(find_plugins(), profile, methods="still,pan,x", prompts="3")
    _, rest = schedule_tasks([Task("video", cell) for cell in grid.cells], grid, ())
    assert [task.cell.method for task in rest] == ["x", "x", "still", "pan", "still", "pan"]


def test_large_models_go_on_model_by_model_and_skip_the_first_pass_if_they_have_a_video():
    grid = plan(find_plugins(), load_profile("paper"), methods="naive,svd,seine", prompts="3")
    first_pass, rest = schedule_tasks([Task("video", cell) for cell in grid.cells], grid, {"seine"})
    assert [task.cell.method for task in first_pass] == ["svd", "naive"]
    assert len({task.cell.start_key for task in first_pass}) == 1
    assert [task.cell.method for task in rest] == 2 * ["naive"] + 2 * ["svd"] + 3 * ["seine"]


@pytest.mark.slow
def test_a_large_model_that_keeps_failing_is_set_aside_until_the_printed_command(here, capsys):
    Path("tiny.toml").write_text(PROFILE.replace("together = true", "together = false"))
    Path("p.txt").write_text("".join(f"prompt {number}\n" for number in range(5)))
    Path("plugin.py").write_text(
        PLUGIN.replace("if self.word in", "if not os.path.exists('repaired') and self.word in")
    )
    assert command("--set", "methods.faulty.fault=raises", methods="faulty,walk") == 1
    messages = capsys.readouterr().err
    assert re.findall(r"\d (first pass|videos)\] (\w+)", messages) == [
        ("first pass", "faulty"),
        ("first pass", "walk"),
        *2 * [("videos", "faulty")],
        *4 * [("videos", "walk")],
    ]
    assert "faulty is set aside" in messages
    assert [record.status for record in Store("out").records()] == 5 * ["failed"] + 5 * ["ok"]
    Path("repaired").touch()
    retry = re.search(r"set aside again: python -m bench (.*)", messages)[1]
    assert call(*shlex.split(retry)) == 0
    assert [record.status for record in Store("out").records()] == 10 * ["ok"]
