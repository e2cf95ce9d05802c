"""A command finds the default folder and the keys that 0.11.0 gave it."""

from pathlib import Path

import pytest

from baselines.adapters.program.command import Command
from bench.planning.grid import pin_settings
from tests.support.repositories import define_method, get_means, run, write

pytestmark = pytest.mark.usefixtures("shared_imports")


SCRIPT = """
echo "saved to $RUN_DIR with $API_KEY"
for number in 0 1; do printf 'P6 2 2 255 aaaaaazzzzzz' > "$1/$number.ppm"; done
"""
PROGRAM = {"argv": ["sh", "program.sh", "{out_dir}"], "cwd": ".", "result": "out"}

SUBCLASS = f"""
from dataclasses import dataclass, field
from baselines.adapters.program.command import Command
from generators.api import method

@method(name="mine", title="Mine", paper="", licence="none", continues_start=False, reads_start=False)
@dataclass(kw_only=True)
class Mine(Command):
    argv: tuple[str, ...] = {tuple(PROGRAM["argv"])}
    cwd: str = "."
    result: str = "out"
    takes: str = field(default="nothing", init=False)
"""


@pytest.fixture(autouse=True)
def _project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write({"program.sh": SCRIPT})


def run_in_default_folder(weights_dir):
    """Run a method whose gray level is in its weights, and return its scores."""
    body = "level = int((resolve_weights(self.weights_dir or 'base') / 'level.txt').read_text())"
    top = "from generators.weights import resolve_weights\n"
    write({"model.py": define_method("mine", body, top, "weights_dir: str = ''")})
    return run("mine", "model.py", prompts=2, out="", set={"run.weights_dir": weights_dir})


def test_other_weights_get_their_own_default_folder():
    write({"base/level.txt": 50, "tuned/level.txt": 70})
    assert get_means(run_in_default_folder("")) == {"mine": 50}
    assert get_means(run_in_default_folder("tuned")) == {"mine": 70}
    assert len(list(Path("results").iterdir())) == 2


@pytest.mark.slow
def test_a_folder_for_weights_that_were_missing_keeps_the_finished_videos():
    body = "level = 50; self.needs and resolve_weights(self.weights_dir)"
    top = "from generators.weights import resolve_weights\n"
    for name, needs in (("first", False), ("second", True)):
        write({f"{name}.py": define_method(name, body, top, f"weights_dir: str = ''; needs: bool = {needs}")})
    write({"fetched/weights.txt": ""})
    for weights_dir in ("", "fetched"):
        scores = run("first,second", "first.py", "second.py", out="", set={"run.weights_dir": weights_dir})
    assert get_means(scores) == {"first": 50, "second": 50}
    assert len(list(Path("results").iterdir())) == 1


@pytest.mark.slow
def test_a_subclass_of_command_may_fix_a_setting():
    write({"model.py": SUBCLASS})
    assert get_means(run("mine", "model.py")).keys() == {"mine"}
    assert pin_settings(Command, {"timeout": 5.0}) == {"timeout": 3600.0}  # A fixed `logs` was never in its keys.
