"""Run the tiny grid in subprocesses, which tests can kill, starve or run concurrently."""

import subprocess
import sys
from pathlib import Path

from tests.support.tiny_grid import arguments, environment


def build_command(*options: str, methods: str, out: str = "out") -> list[str]:
    """Return the command line of a run."""
    return [sys.executable, "-m", "bench", *arguments(*options, methods=methods, out=out)]


def run_command(folder: Path, command: list[str], timeout: float = 900) -> subprocess.CompletedProcess[str]:
    """Run a command and return its result. A command that hangs fails the test."""
    return subprocess.run(
        command, cwd=folder, env=environment(), capture_output=True, text=True, timeout=timeout, check=False
    )


def run_schedules(folder: Path, launcher: str, seeds: range, *options: str) -> None:
    """Check schedules of faults in a new process, which can fork safely and cheaply. `options` go to every command."""
    command = [sys.executable, "-m", "tests.chaos.schedules", str(folder), launcher, str(seeds.start), str(seeds.stop)]
    result = run_command(folder, [*command, *options], timeout=600 + 120 * len(seeds))
    assert result.returncode == 0, result.stderr
    print(result.stdout)
