"""Measure the CPU time until `report` prints its summary, of a first and a repeated report, and the report's size.

Use a results folder that has no `report/` yet, because its previews would be reused. To measure another release in the
same sitting, pass its source tree with `--source`.

Example:
    $ python -m bench.studies.report_speed results/scores
"""

import argparse
import os
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

SOURCE_TREE = Path(__file__).parents[2]

LAUNCHER = """
import psutil, resource, subprocess, sys
with psutil.Popen([sys.executable, *sys.argv[1:]], stdout=subprocess.PIPE) as process:
    process.stdout.readline()
    at_output = process.cpu_times()
    process.communicate()
total = resource.getrusage(resource.RUSAGE_CHILDREN)
peak_bytes = total.ru_maxrss * (1 if sys.platform == "darwin" else 1024)
print(at_output.user + at_output.system, total.ru_utime + total.ru_stime, peak_bytes / 1e9)
sys.exit(process.returncode)
"""
"""Script that starts a command from a small process, because a child inherits its parent's peak memory."""


class Usage(NamedTuple):
    """The CPU time of a command until its first line of output and until its end, and its peak memory."""

    seconds_to_output: float
    seconds: float
    gigabytes: float

    def __str__(self) -> str:
        return f"{self.seconds:.1f} s, {self.gigabytes:.2f} GB"


def measure_command(arguments: Sequence[str], source: Path) -> Usage:
    """Run Python with the given arguments and the packages of a source tree."""
    command = [sys.executable, "-c", LAUNCHER, *arguments]
    environment = {**os.environ, "PYTHONPATH": str(source.resolve())}
    result = subprocess.run(command, cwd=source, env=environment, capture_output=True, text=True)  # noqa: S603
    if result.returncode:
        raise SystemExit(result.stderr)
    return Usage(*map(float, result.stdout.split()))


def measure_megabytes(folder: Path) -> float:
    """Return the size of all files under a folder."""
    return sum(path.stat().st_size for path in folder.rglob("*") if path.is_file()) / 1e6


def main(arguments: Sequence[str] | None = None) -> None:
    """Print the measurements."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("run", type=Path, help="a results folder")
    parser.add_argument("--source", type=Path, default=SOURCE_TREE, help="default: this source tree")
    options = parser.parse_args(arguments)
    if (options.run / "report").exists():
        parser.error(f"{options.run / 'report'} exists, and its previews would be reused. Delete it first.")
    with tempfile.TemporaryDirectory() as out:
        command = ["-m", "bench", "report", str(options.run.resolve()), "--out", out]
        first = measure_command(command, options.source)
        repeated = measure_command(command, options.source)
        size = measure_megabytes(Path(out))
    print(f"summary {first.seconds_to_output:.1f} s; first report {first}; repeated {repeated}; {size:.0f} MB")


if __name__ == "__main__":
    main()
