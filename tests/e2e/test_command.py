"""Run the command from a user's directory: files that shadow our packages, and shell completion."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest

from bench.config.environment import OUR_PACKAGES
from tests.support.commands import read_counts
from tests.support.tiny_grid import BRIGHTNESS

ROOT = Path(__file__).resolve().parents[2]
SCRIPT = "import sys; sys.argv[0] = 'longvideo-bench'; from bench.cli import main; main()"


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
