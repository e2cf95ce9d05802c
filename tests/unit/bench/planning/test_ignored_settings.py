"""A `--set` without an effect gets a warning."""

import shlex
from pathlib import Path

import numpy as np
import pytest

from bench.api import _build_overrides
from bench.planning.options import RunOptions
from bench.planning.prepare import prepare_run


@pytest.fixture(autouse=True)
def prompt_list(workdir):
    Path("my list.txt").write_text("\n".join(f"A ball rolls past {number} cubes" for number in range(7)))


def plan_run(capsys, *overrides, **options):
    grid = prepare_run(RunOptions(methods="still", overrides=overrides, **options)).grid
    return grid, [line for line in capsys.readouterr().err.splitlines() if "--set" in line]


def test_the_advice_selects_the_first_prompts_of_a_file(capsys):
    grid, (warning,) = plan_run(capsys, "run.num_prompts=5", prompts="my list.txt")
    assert len(grid.prompts) == 7
    assert warning.startswith("warning: --set run.num_prompts is ignored, because --prompts selects 7 prompts")
    advised, warnings = plan_run(capsys, "run.num_prompts=5", shlex.split(warning)[-1])
    assert (advised.prompts, warnings) == (grid.prompts[:5], [])


@pytest.mark.parametrize(
    ("setting", "options", "is_ignored"),
    [
        ("run.num_prompts=5", {"prompts": "3"}, True),
        ("run.num_prompts=5", {"prompts": "all"}, True),
        ("run.num_prompts=0", {"prompts": "3"}, True),
        ("run.num_prompts=5", {"prompts": ["a fox", "a kite"]}, True),
        ("run.num_prompts=5", {"prompts": "5"}, False),
        ("run.num_prompts=7", {"prompts": "my list.txt"}, False),
        ("run.num_prompts=0", {"prompts": "my list.txt"}, False),
        ("run.prompts=long50", {"prompts": "my list.txt"}, True),
        ("run.prompts=long50", {"prompts": "3"}, False),
        ("run.seeds=[1,2]", {"seeds": [3]}, True),
        ("run.seeds=[1,2]", {"seeds": (1, 2)}, False),
        ("run.seeds=[1,2]", {}, False),
        ("video.num_frames=40", {"frames": 32}, True),
        ("video.num_frames=40", {"frames": 40}, False),
        ('run.metrics=["mawe"]', {"metrics": ["scuts"]}, True),
        ('run.metrics=["scuts"]', {"metrics": ["scuts"]}, False),
        ('run.extra_methods=["pan"]', {}, True),
        ('run.also=["still"]', {}, False),
    ],
)
def test_run_names_a_setting_that_an_option_overrides(capsys, setting, options, is_ignored):
    _, warnings = plan_run(capsys, setting, **options)
    assert [warning.split()[2] for warning in warnings] == [setting.partition("=")[0]] * is_ignored


@pytest.mark.parametrize(
    ("setting", "is_named"),
    [
        ("video.num_frames=4", True),
        ("run.num_prompts=1", True),
        ('run.metrics=["mawe"]', True),
        ("run.device=cpu --device cuda", True),
        ("run.device=cpu --device cpu", False),
        ("run.threads=1", False),
    ],
)
def test_score_names_a_setting_that_it_ignores_or_that_conflicts(run_command, setting, is_named):
    np.save("fox.npy", np.zeros((8, 16, 16, 3), np.uint8))
    log = run_command("score fox.npy --metrics scuts --dry-run --set", *setting.split()).err
    assert (f"warning: --set {setting.partition('=')[0]} " in log) == is_named


@pytest.mark.parametrize(("executor", "is_ignored"), [("serial", True), ("processes", False), ("", False)])
def test_python_functions_name_an_overridden_executor(capsys, executor, is_ignored):
    _build_overrides({"run.executor": "processes"}, executor)
    assert ("run.executor is ignored" in capsys.readouterr().err) == is_ignored
