"""A `--set` without an effect is refused."""

import shlex
from contextlib import nullcontext
from pathlib import Path

import numpy as np
import pytest

from bench.api_arguments import build_overrides
from bench.errors import ConfigError
from bench.planning.prepare import prepare_run
from bench.planning.run_options import RunOptions


@pytest.fixture(autouse=True)
def prompt_list(workdir):
    Path("my list.txt").write_text("\n".join(f"A ball rolls past {number} cubes" for number in range(7)))


def plan_run(*overrides, **options):
    return prepare_run(RunOptions(methods="still", overrides=overrides, **options)).grid


def expect_refusal(setting, is_refused=True):
    message = f"--set {setting.partition('=')[0]} cannot take effect"
    return pytest.raises(ConfigError, match=message) if is_refused else nullcontext()


def test_the_advice_selects_the_first_prompts_of_a_file():
    with expect_refusal("run.num_prompts") as refusal:
        plan_run("run.num_prompts=5", prompts="my list.txt")
    advised = plan_run("run.num_prompts=5", shlex.split(str(refusal.value))[-1])
    assert advised.prompts == plan_run(prompts="my list.txt").prompts[:5]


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
def test_run_refuses_a_setting_that_an_option_overrides(setting, options, is_ignored):
    with expect_refusal(setting, is_ignored):
        plan_run(setting, **options)


@pytest.mark.parametrize(
    ("setting", "is_named"),
    [
        ("video.num_frames=4", True),
        ("run.num_prompts=1", True),
        ("methods.svd.dtype=float32", True),
        ('run.metrics=["mawe"]', True),
        ("run.device=cpu --device cuda", True),
        ("run.device=cpu --device cpu", False),
        ("run.threads=1", False),
    ],
)
def test_score_refuses_a_setting_that_it_ignores_or_that_conflicts(run_command, setting, is_named):
    np.save("fox.npy", np.zeros((8, 16, 16, 3), np.uint8))
    log = run_command("score fox.npy --metrics scuts --dry-run --set", *setting.split(), code=2 * is_named).err
    assert (f"error: --set {setting.partition('=')[0]} " in log) == is_named


@pytest.mark.parametrize(("executor", "is_ignored"), [("serial", True), ("processes", False), ("", False)])
def test_python_functions_refuse_an_overridden_executor(executor, is_ignored):
    with expect_refusal("run.executor", is_ignored):
        build_overrides({"run.executor": "processes"}, executor)
