"""Programs written against 0.11.0 get the same folders, rows, logs and training videos."""

from __future__ import annotations

import json
from dataclasses import asdict, dataclass, field
from pathlib import Path

import numpy as np
import pytest

from baselines.adapters.program.command import Command
from bench.config.typed_values import read_section
from bench.planning.grid import pin_settings
from generators.api import InitialChunk, Request
from generators.training_data.captions import find_captioned_videos
from tests.support.command_lines import bench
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


def test_a_programs_own_logs_keep_ordinary_variables_and_its_settings_can_be_saved():
    command = Command(**PROGRAM, logs="logs", env={"RUN_DIR": "/data/run7", "API_KEY": "sk-012345"})
    no_frames = np.zeros((0, 2, 2, 3), np.uint8)
    request = Request(prompt="a cat", num_frames=2, height=2, width=2, fps=8, seed=0)
    assert sum(map(len, command.generate(request, InitialChunk(no_frames, no_frames)))) == 2
    assert [log.read_text() for log in Path("logs").iterdir()] == ["saved to /data/run7 with $API_KEY\n"]
    assert json.loads(json.dumps(asdict(command)))["logs"] == "logs"


def test_a_table_in_a_subfolder_adds_no_videos_to_the_folders_own_table():
    write({"data/train.csv": "path,caption\na.mp4,a cat\n", "data/splits/test.csv": "path,caption\nb.mp4,a dog\n"})
    write({"data/a.mp4": "", "data/b.mp4": ""})
    assert find_captioned_videos(Path("data")) == {Path("data/a.mp4"): "a cat"}


def test_a_profiles_value_that_now_gets_another_type_gets_a_warning():
    @dataclass
    class Model:
        options: dict[str, str] = field(default_factory=dict)

    (warning,) = read_section(Model, {"options": {"steps": 4, "sampler": "ddim"}}).warnings
    assert warning.startswith("options.steps: 4 is read as '4'")


@pytest.mark.parametrize(
    ("key", "text", "advice"),
    [
        ("quantize", "int8", "Write true or false"),
        ("window", "21", "For the number, write `options.window = 21`"),
        ("tiled", "off", "For the Boolean, write false"),
    ],
)
def test_text_in_an_untyped_dictionary_reaches_the_method_with_a_warning(key, text, advice):
    options = "options: dict = field(default_factory=lambda: {'window': 'full', 'quantize': False})"
    body = f"level = 50; assert self.options[{key!r}] == {text!r}"
    write({"model.py": define_method("mine", body, "from dataclasses import field\n", options)})
    command = "run --methods mine --plugin model.py --prompts 1 --frames 20 --metrics scuts --executor serial --quiet"
    output = bench(*command.split(), "--set", f"methods.mine.options.{key}={text}").output
    assert f"warning: methods.mine.options.{key} stays the text '{text}'. {advice}" in output
