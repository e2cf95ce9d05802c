"""Run the command from a user's directory: shadowed packages, completion, pipes, locales and permissions."""

import ctypes
import json
import os
import shutil
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

import numpy as np
import pytest

from bench.config.environment import OUR_PACKAGES
from bench.store.store import Store
from tests.support.commands import read_counts
from tests.support.tiny_grid import BRIGHTNESS
from tests.support.video_files import write_gray_videos

ROOT = Path(__file__).resolve().parents[2]
SCRIPT = "import sys; sys.argv[0] = 'longvideo-bench'; from bench.cli import main; main()"
SCORE = "score --metrics flickering --executor serial --no-cache"

SEVERAL_COMMANDS = """
import sys
from tests.support.commands import call
print([call(*line.split()) for line in sys.argv[1:]])
"""


def run(folder: Path, *arguments: str, **environment: str) -> subprocess.CompletedProcess[str]:
    """Run Python in `folder`, with the benchmark on its path."""
    settings = {**os.environ, "PYTHONPATH": str(ROOT), **environment}
    return subprocess.run(
        [sys.executable, *arguments], cwd=folder, env=settings, capture_output=True, text=True, check=False
    )


@pytest.mark.slow
@pytest.mark.parametrize("mine", ["click.py", "difflib.py", "metrics.py", "prompts/__init__.py"])
def test_files_in_the_working_directory_are_not_imported(mine: str, tmp_path: Path) -> None:
    (tmp_path / mine).parent.mkdir(exist_ok=True)
    (tmp_path / mine).write_text("raise SystemExit('imported')")
    output = run(tmp_path, "-m", "bench", "list", "metrics")
    assert (output.returncode, output.stderr) == (0, "")


@pytest.mark.slow
def test_importing_bench_leaves_a_users_program_alone(tmp_path: Path) -> None:
    (tmp_path / "benchmark").mkdir()
    (tmp_path / "benchmark" / "__init__.py").write_text(
        "import logging, os, random, sys, warnings\n"
        "state = lambda: repr((sys.path, os.environ, warnings.filters, logging.root.handlers, random.getstate()))\n"
        "before = state()\n"
        "from bench import Monitor\n"
        "assert state() == before\n"
    )
    (tmp_path / "benchmark" / "train.py").write_text("import helpers")
    (tmp_path / "helpers.py").write_text("print('found')")
    output = run(tmp_path, "-m", "benchmark.train", "-m", "bench")
    assert output.stdout == "found\n", output.stderr


@pytest.mark.slow
def test_modules_on_pythonpath_do_not_hide_our_packages(tmp_path: Path) -> None:
    for name in OUR_PACKAGES:
        (tmp_path / f"{name}.py").write_text("raise SystemExit('imported')")
    for name in ("a", "b"):
        np.save(tmp_path / f"{name}.npy", np.full((4, 32, 32, 3), ord(name), np.uint8))
    line = "-m bench score a.npy b.npy --metrics exposure --executor processes --workers 2"
    output = run(tmp_path, *line.split(), PYTHONPATH=f"{tmp_path}{os.pathsep}{ROOT}")
    assert read_counts(output.stdout) == {"ok": 2}, output.stderr


@pytest.mark.slow
def test_plugin_can_import_its_sibling_modules(tmp_path: Path) -> None:
    (tmp_path / "grey.py").write_text("from metrics.api import mean_or_none as mean")
    (tmp_path / "mine.py").write_text(BRIGHTNESS.replace("mean_or_none(", "mean(") + "\nfrom grey import mean\n")
    output = run(tmp_path, "-m", "bench", "list", "metrics", "--plugin", "mine.py")
    assert "Brightness" in output.stdout, output.stderr


def test_missing_dependency_suggests_activating_the_environment(tmp_path: Path) -> None:
    """Inside a clone, Python finds `bench` even without its dependencies."""
    (tmp_path / "click.py").write_text("raise ModuleNotFoundError(name='click')")
    output = run(ROOT, "-m", "bench", "report", PYTHONPATH=str(tmp_path))
    assert output.stderr.startswith(f"error: {sys.executable} has no module 'click': activate the environment")
    assert "Traceback" not in output.stderr


@pytest.mark.slow
def test_trailing_shell_comment_is_ignored(tmp_path: Path) -> None:
    """Interactive zsh passes the comment of a pasted line on as arguments."""
    output = run(tmp_path, "-m", "bench", "list", "metrics", "#", "which", "--columns")
    assert output.returncode == 0, output.stderr


def test_results_directory_shadows_nothing(tmp_path: Path) -> None:
    (tmp_path / "results").mkdir()
    assert run(tmp_path, "-m", "bench", "--help").returncode == 0


@pytest.mark.slow
@pytest.mark.parametrize(
    ("words", "expected"), [("longvideo-bench rep", "report"), ("longvideo-bench run --exec", "--executor")]
)
def test_the_shell_completes_commands_and_options(words: str, expected: str, tmp_path: Path) -> None:
    output = run(
        tmp_path,
        "-c",
        SCRIPT,
        _LONGVIDEO_BENCH_COMPLETE="bash_complete",
        COMP_WORDS=words,
        COMP_CWORD=str(len(words.split()) - 1),
    )
    assert f"plain,{expected}" in output.stdout.split(), output.stderr


def test_completion_script_uses_the_installed_name(tmp_path: Path) -> None:
    output = run(tmp_path, "-c", SCRIPT, _LONGVIDEO_BENCH_COMPLETE="zsh_source")
    assert "#compdef longvideo-bench" in output.stdout


def run_commands(*lines, **options):
    """Run commands in one new process. Return their exit codes and their output."""
    environment = {**os.environ, "PYTHONPATH": str(ROOT), **options.pop("env", {})}
    command = [sys.executable, "-c", SEVERAL_COMMANDS, *lines]
    done = subprocess.run(command, env=environment, capture_output=True, check=False, **options)
    output = (done.stderr + done.stdout).decode(errors="replace")
    assert done.returncode == 0, output
    return json.loads(output.splitlines()[-1]), output


@pytest.mark.slow
@pytest.mark.usefixtures("workdir")
@pytest.mark.parametrize(
    ("line", "unbuffered"),
    [
        (f"{SCORE} ours --out out --plugin noisy.py --json all.json", ""),
        ("compare out out --json - --markdown a.md", "1"),
    ],
)
def test_files_are_written_after_the_reader_of_the_output_is_gone(line, unbuffered, run_command):
    Path("noisy.py").write_text(f"{BRIGHTNESS}\nprint('loading', flush=True)")
    run_command(f"{SCORE} --out out", write_gray_videos("ours", [10, 20]))
    environment = {**os.environ, "PYTHONPATH": str(ROOT), "PYTHONUNBUFFERED": unbuffered}
    reader, writer = os.pipe()
    os.close(reader)
    with os.fdopen(writer, "wb") as pipe:
        code = subprocess.call([sys.executable, "-c", SCRIPT, *line.split()], stdout=pipe, stderr=pipe, env=environment)
    assert code == 0
    assert "flicker" in Path(line.split()[-1]).read_text().lower()


@pytest.mark.parametrize(
    "program",
    [
        "sys.stdout = io.TextIOWrapper(sys.stdout.buffer, encoding='utf-8'); print(1); print(2)",
        "print(1, file=sys.__stdout__); print(2, flush=True)",
    ],
)
def test_a_program_may_wrap_or_hold_standard_output(program):
    setup = "import io, sys; from generators.supervision.lost_readers import ignore_lost_readers; ignore_lost_readers()"
    output = subprocess.check_output([sys.executable, "-E", "-c", f"{setup}; {program}"], cwd=ROOT, text=True)
    assert output.split() == ["1", "2"]


@pytest.mark.skipif(sys.platform != "linux", reason="needs /dev/full")
def test_output_that_cannot_be_stored_is_still_an_error():
    with Path("/dev/full").open("wb") as full:
        assert subprocess.call([sys.executable, "-c", SCRIPT, "--help"], cwd=ROOT, stdout=full) != 0


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="elsewhere, paths do not depend on the locale")
@pytest.mark.usefixtures("workdir")
def test_paths_outside_the_locale_work_or_are_refused_before_any_work():
    write_gray_videos("modèle", [10, 20])
    Path("modèle/2.mkv").write_text("Its error quotes the path.")
    Path("videos.csv").write_text("path\nmodèle/0.mkv\n", encoding="utf-8")
    codes, output = run_commands(
        f"{SCORE} modèle --out läufe",
        "report läufe --out r-ä --bundle ä.zip",
        "compare läufe läufe --markdown ä.md",
        f"{SCORE} --manifest videos.csv --out refused",
        env={"LC_ALL": "C", "PYTHONUTF8": "0"},
    )
    assert codes == [1, 0, 0, 2], output
    assert all(Path(name).is_file() for name in ("r-ä/scores.parquet", "ä.zip", "ä.md"))
    assert output.count("Set PYTHONUTF8=1") == 1
    assert not Path("refused/cells").exists()


def obey_permissions():
    """Make the programs that root starts subject to file permissions."""
    if sys.platform == "linux":
        drop_from_bounding_set, dac_override, dac_read_search = 24, 1, 2
        for capability in (dac_override, dac_read_search):
            ctypes.CDLL(None).prctl(drop_from_bounding_set, capability, 0, 0, 0)


@pytest.mark.slow
@pytest.mark.usefixtures("workdir")
@pytest.mark.parametrize("private", ["home", "home/theirs/0.mkv"])
def test_private_videos_keep_their_scores_and_block_nobody(private, run_command):
    run_command(f"{SCORE} --out team", write_gray_videos("home/theirs", [10, 20]))
    stored = list(Store("team").records())
    shutil.copytree("home/theirs", "copy")  # If the private videos counted as deleted, this would be a move.
    Path("videos.csv").write_text("path,method\nhome/theirs/0.mkv,theirs\nhome/theirs/1.mkv,theirs\n")
    expected = {
        f"{SCORE} copy --out team": 0,
        f"{SCORE} --out team": 0,
        f"{SCORE} --manifest videos.csv --out team": 4,
        "report team": 0,
        "verify team": 4,
    }
    Path(private).chmod(0)
    try:
        if subprocess.call(["cp", "home/theirs/0.mkv", "probe"], preexec_fn=obey_permissions) == 0:
            pytest.skip("this user can read every file")
        codes, output = run_commands(*expected, preexec_fn=obey_permissions)
    finally:
        Path(private).chmod(0o700)
    assert codes == list(expected.values()), output
    assert "no permission" in output
    assert "moved" not in output
    assert list(Store("team").info().methods) == ["theirs", "copy"]
    assert [record for record in Store("team").records() if record.method == "theirs"] == stored
    assert "permission" not in run_command("verify team").text


@contextmanager
def without_permission(folder):
    """Close a folder to the processes that obey permissions."""
    Path(folder).chmod(0)
    try:
        if subprocess.call(["ls", folder], preexec_fn=obey_permissions) == 0:
            pytest.skip("this user can read every folder")
        yield
    finally:
        Path(folder).chmod(0o700)


@pytest.mark.slow
@pytest.mark.usefixtures("workdir")
@pytest.mark.parametrize("naming", ["", "--method ours"])
def test_an_unreadable_old_location_counts_as_a_missing_one(naming, run_command):
    """One model's videos arrive only after the first command in the new location."""
    run_command(f"{SCORE} --out home/old/results", write_gray_videos("home/old/base", [10, 20]))
    run_command(f"{SCORE} --out home/old/results {naming}", write_gray_videos("home/old/ours", [30, 40]))
    shutil.move("home/old", "new")
    shutil.move("new/ours", "in-transit")
    with without_permission("home"):
        first_codes, _ = run_commands(f"{SCORE} new/base --out new/results", preexec_fn=obey_permissions)
        shutil.move("in-transit", "new/ours")
        late = ("verify new/results", f"{SCORE} new/ours --out new/results {naming}")
        codes, output = run_commands(*late, preexec_fn=obey_permissions)
    assert first_codes + codes == [0, 0, 0], output
    assert "permission" not in output
    assert Store("new/results").info().methods == ("base", "ours")
    assert len(Store("new/results").info().cells) == 4


@pytest.mark.slow
@pytest.mark.usefixtures("workdir")
def test_private_videos_do_not_follow_a_copy_of_a_readable_project(run_command):
    for model, levels in {"base": [10, 20], "private/theirs": [30, 40]}.items():
        run_command(f"{SCORE} --out old/results", write_gray_videos(f"old/{model}", levels))
    shutil.copytree("old", "new", ignore=shutil.ignore_patterns("private"))
    with without_permission("old/private"):
        codes, output = run_commands(f"{SCORE} new/base --out new/results", preexec_fn=obey_permissions)
    assert codes == [0], output
    assert Store("new/results").info().folders["theirs"] == str(Path("old/private/theirs").resolve())
