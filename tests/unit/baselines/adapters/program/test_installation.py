"""`doctor` and `run` name what a program's installation lacks, before any video is generated."""

import json
import sys
from pathlib import Path

import pytest
from click.testing import CliRunner

from baselines.adapters.program.command import Command
from bench.cli import cli
from tests.support.commands import read_counts

CHECKPOINT = "checkpoints/self_forcing_dmd.pt"
BASE_MODEL = "wan_models/Wan2.1-T2V-1.3B"

SCRIPT = """
import json, os, sys
from PIL import Image
told = dict(zip(sys.argv[1:], sys.argv[2:]))
with open("started", "w") as file:
    json.dump([sys.executable, os.environ["PATH"], sys.flags.utf8_mode], file)
for number in range(9):
    Image.new("RGB", (32, 32), (number, 90, 90)).save(told["--output_folder"] + f"/{number}.png")
"""

PROFILE = """
extends = "modern"
video = { num_frames = 9, height = 32, width = 32 }
run = { device = "cpu", threads = 1, metrics = ["exposure"], num_prompts = 1 }
[methods.self_forcing]
cwd = "clone"
result = "out"
height = 32
width = 32
"""


@pytest.fixture
def clone(tmp_path, monkeypatch):
    """Return a complete fake installation of Self-Forcing, which the profile `own.toml` selects."""
    monkeypatch.chdir(tmp_path)
    Path("own.toml").write_text(PROFILE + f"python = {json.dumps(sys.executable)}\n")
    for name, content in {"inference.py": SCRIPT, CHECKPOINT: "", f"{BASE_MODEL}/config.json": "{}"}.items():
        Path("clone", name).parent.mkdir(parents=True, exist_ok=True)
        Path("clone", name).write_text(content)
    return tmp_path / "clone"


def bench(*arguments, settings=()):
    overrides = [word for setting in settings for word in ("--set", f"methods.self_forcing.{setting}")]
    return " ".join(CliRunner().invoke(cli, [*arguments, "--profile", "own.toml", *overrides]).output.split())


def doctor(*settings):
    return bench("doctor", "self_forcing", settings=settings)


def run(*settings):
    return bench("run", "--methods", "self_forcing", "--out", "run", settings=settings)


@pytest.mark.slow
def test_a_missing_checkpoint_is_named_before_generation_and_the_advice_finishes_the_run(clone):
    (clone / CHECKPOINT).unlink()
    advice = f"{clone / CHECKPOINT} is missing: run `hf download gdhe17/Self-Forcing {CHECKPOINT} --local-dir .`"
    assert f"self_forcing: cannot run here {advice}" in doctor()
    plan = bench("run", "--methods", "self_forcing", "--dry-run")
    assert "skipping self_forcing: incomplete installation" in plan
    assert plan.count(advice) == 1
    output = run()
    _, warning, afterwards = output.partition(f"warning: self_forcing cannot generate videos here: {advice}")
    assert warning
    assert read_counts(afterwards) == {"ok": 0, "skipped": 1}
    assert not (clone / "started").exists()

    (clone / CHECKPOINT).touch()
    assert f"self_forcing: can run here it starts {sys.executable}" in doctor()
    assert read_counts(run()) == {"ok": 1}
    executable, path, utf8_mode = json.loads((clone / "started").read_text())
    assert (executable, path.partition(":")[0], utf8_mode) == (sys.executable, str(Path(sys.executable).parent), 1)
    assert "Reused 1 of 1" in run("python=/moved/bin/python", "requires=[]"), "neither setting is part of the key"


@pytest.mark.parametrize(
    ("setting", "message"),
    [
        ("cwd=elsewhere", "folder elsewhere does not exist: create it by cloning https://github.com/guandeh17/"),
        ("cwd=~no_such_user/clone", "folder ~no_such_user/clone does not exist"),
        ("cwd=own.toml", "folder own.toml does not exist"),
        ("python=/envs/none/bin/python", "/envs/none/bin/python was not found or is not executable"),
        ("python=inference.py", "inference.py was not found or is not executable"),
        ('argv=["python", "inference.py", "--checkpoint_path", "typo.pt"]', "typo.pt is missing"),
        ('argv=["python", "generate.py"]', "generate.py is missing"),
    ],
)
def test_doctor_names_a_missing_clone_interpreter_or_file(setting, message, clone):
    output = doctor(setting)
    assert "self_forcing: cannot run here" in output
    assert message in output


def test_the_suggested_doctor_command_has_the_profile(clone):
    (clone / CHECKPOINT).unlink()
    (clone / "inference.py").unlink()
    dry_run = ("run", "--methods", "self_forcing", "--dry-run")
    command = "`doctor self_forcing --profile own.toml`"
    assert f"{command} lists all" in bench(*dry_run)
    assert f"{command} with the same --set options" in bench(*dry_run, settings=["cwd=elsewhere"])


@pytest.mark.parametrize("pattern", ["out/*.png", "{out_dir}/*.png"])
def test_a_result_that_matches_single_frames_is_told_to_name_their_folder(pattern, clone):
    output = run(f'result="{pattern}"')
    assert 'matches 9 images, but only the newest match is read: name their folder, as in result = "out"' in output


@pytest.mark.slow
def test_a_profile_with_its_own_checkpoint_and_base_model_still_runs(clone):
    (clone / CHECKPOINT).rename(clone / "tuned.pt")
    (clone / BASE_MODEL / "config.json").unlink()
    argv = [sys.executable, "inference.py", "--checkpoint_path", "tuned.pt", "--output_folder", "{out_dir}"]
    output = run(f"argv={json.dumps(argv)}", 'python=""')
    warning = f"warning: self_forcing: {clone / BASE_MODEL}, which inference.py refers to, is missing"
    assert output.index(warning) < output.index("[1/1 videos]")
    assert CHECKPOINT not in output
    assert read_counts(output) == {"ok": 1}


def test_doctor_says_if_a_program_would_run_in_the_environment_of_the_benchmark(clone, monkeypatch):
    monkeypatch.setenv("PATH", str(Path(sys.executable).parent))
    assert "--set methods.self_forcing.python=ENV/bin/python" in doctor('python=""')


def test_a_program_that_another_command_starts_is_tried_without_a_local_checkpoint(tmp_path):
    command = Command(argv=["env", "python", CHECKPOINT], cwd=str(tmp_path), requires=[{"path": CHECKPOINT}])
    assert [problem.is_fatal for problem in command.find_problems()] == [False]


def test_a_launcher_must_come_from_the_environment_of_the_program(tmp_path, monkeypatch):
    for name in ("other/torchrun", ".venv/bin/python"):
        (tmp_path / name).parent.mkdir(parents=True)
        (tmp_path / name).touch(0o755)
    monkeypatch.setenv("PATH", str(tmp_path / "other"))
    (problem,) = Command(argv=["torchrun"], cwd=str(tmp_path), python=".venv/bin/python").find_problems()
    assert problem.message.startswith(f"{tmp_path}/.venv/bin/torchrun was not found")


@pytest.mark.parametrize("entry", ["model.pt", {"file": "model.pt"}, {"path": 1}])
def test_an_invalid_requirement_is_rejected(entry):
    with pytest.raises(ValueError, match="requires is invalid"):
        Command(argv=["python"], requires=[entry])
