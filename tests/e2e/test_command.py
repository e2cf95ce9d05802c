"""The command from a user's own folder: files that carry our packages' names, and completion in the shell."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.tiny_grid import BRIGHTNESS

ROOT = Path(__file__).resolve().parents[2]
SCRIPT = "import sys; sys.argv[0] = 'longvideo-bench'; from bench.cli import main; main()"


def run(folder: Path, *arguments: str, **environment: str) -> subprocess.CompletedProcess[str]:
    """Returns what a Python that finds the benchmark says, started in a folder of the user's."""
    settings = {**os.environ, "PYTHONPATH": str(ROOT), **environment}
    return subprocess.run(
        [sys.executable, *arguments], cwd=folder, env=settings, capture_output=True, text=True, check=False
    )


@pytest.mark.parametrize("mine", ["click.py", "difflib.py", "metrics.py", "prompts/__init__.py"])
def test_a_file_of_the_folder_is_not_imported(mine: str, tmp_path: Path) -> None:
    (tmp_path / mine).parent.mkdir(exist_ok=True)
    (tmp_path / mine).write_text("raise SystemExit('imported')")
    said = run(tmp_path, "-m", "bench", "list", "metrics")
    assert (said.returncode, said.stderr) == (0, "")


def test_a_plugin_imports_what_lies_beside_it(tmp_path: Path) -> None:
    (tmp_path / "grey.py").write_text("from metrics.api import mean_or_none as mean")
    (tmp_path / "mine.py").write_text(BRIGHTNESS.replace("mean_or_none(", "mean(") + "\nfrom grey import mean\n")
    said = run(tmp_path, "-m", "bench", "list", "metrics", "--plugin", "mine.py")
    assert "Brightness" in said.stdout, said.stderr


def test_a_python_without_our_requirements_is_told_where_they_are(tmp_path: Path) -> None:
    """A clone is found by every Python that is started in it, with the environment or without."""
    (tmp_path / "click.py").write_text("raise ModuleNotFoundError(name='click')")
    said = run(ROOT, "-m", "bench", "report", PYTHONPATH=str(tmp_path))
    assert said.stderr.startswith(f"error: {sys.executable} has no module 'click': activate the environment")
    assert "Traceback" not in said.stderr


def test_a_comment_that_the_shell_hands_on_is_no_argument(tmp_path: Path) -> None:
    """As zsh does with a line that was pasted from the manual."""
    said = run(tmp_path, "-m", "bench", "list", "metrics", "#", "which", "--columns")
    assert said.returncode == 0, said.stderr


def test_a_folder_of_results_hides_nothing(tmp_path: Path) -> None:
    (tmp_path / "results").mkdir()
    assert run(tmp_path, "-m", "bench", "--help").returncode == 0


@pytest.mark.parametrize(
    ("words", "expected"), [("longvideo-bench rep", "report"), ("longvideo-bench run --exec", "--executor")]
)
def test_the_shell_completes_commands_and_options(words: str, expected: str, tmp_path: Path) -> None:
    said = run(
        tmp_path,
        "-c",
        SCRIPT,
        _LONGVIDEO_BENCH_COMPLETE="bash_complete",
        COMP_WORDS=words,
        COMP_CWORD=str(len(words.split()) - 1),
    )
    assert f"plain,{expected}" in said.stdout.split(), said.stderr


def test_the_shell_gets_a_script_for_the_installed_name(tmp_path: Path) -> None:
    said = run(tmp_path, "-c", SCRIPT, _LONGVIDEO_BENCH_COMPLETE="zsh_source")
    assert "#compdef longvideo-bench" in said.stdout
