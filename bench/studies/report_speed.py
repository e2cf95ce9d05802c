"""Measure the CPU time until `report` prints its table, of a first and a repeated report, and the report's size.

Use a results folder that has no `report/` yet, because its previews would be reused. To measure another release in the
same sitting, pass its source tree with `--source`.

Example:
    $ python -m bench.studies.report_speed results/scores
"""

from __future__ import annotations

import argparse
import os
import resource
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path

import psutil


def measure_report(run: Path, out: Path, source: Path) -> tuple[float, float]:
    """Run `report` from a source tree. Return the CPU seconds until its first line of output, and until its end."""
    command = [sys.executable, "-m", "bench", "report", str(run), "--out", str(out)]
    environment = {**os.environ, "PYTHONPATH": str(source)}
    before = _read_cpu_seconds_of_children()
    with psutil.Popen(command, cwd=source, env=environment, stdout=subprocess.PIPE) as process:
        process.stdout.readline()
        at_table = process.cpu_times()
        process.communicate()
    if process.returncode:
        raise SystemExit(process.returncode)
    return at_table.user + at_table.system, _read_cpu_seconds_of_children() - before


def _read_cpu_seconds_of_children() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def main(arguments: Sequence[str] | None = None) -> None:
    """Print the measurements."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("run", type=Path, help="a results folder")
    parser.add_argument("--source", type=Path, default=Path(__file__).parents[2], help="default: this source tree")
    options = parser.parse_args(arguments)
    if (options.run / "report").exists():
        parser.error(f"{options.run / 'report'} exists, and its previews would be reused. Delete it first.")
    with tempfile.TemporaryDirectory() as out:
        table, first = measure_report(options.run.resolve(), Path(out), options.source.resolve())
        _, repeated = measure_report(options.run.resolve(), Path(out), options.source.resolve())
        size = sum(path.stat().st_size for path in Path(out).rglob("*") if path.is_file())
    print(f"table {table:.1f} s, first report {first:.1f} s, repeated {repeated:.1f} s, {size / 1e6:.0f} MB")


if __name__ == "__main__":
    main()
