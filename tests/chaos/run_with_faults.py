"""Run commands in a process that has `faults.c` preloaded, until enough system calls have failed.

Prints the number of failed calls. Exits with an error if a finished video is rewritten.

Example:
    $ LD_PRELOAD=./faults.so FAULTS_ROOT=out … python -m tests.chaos.run_with_faults 100 12 out
"""

import ctypes
import itertools
import os
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from bench.store.store import Store
from tests.support.commands import call
from tests.support.tiny_grid import arguments


def finished_video_times(folder: str) -> dict[str, int]:
    """Return the modification time of every finished video."""
    records = [record for record in Store(folder).records() if record.status == "ok"]
    return {record.key: Store(folder).video_path(record).stat().st_mtime_ns for record in records}


def rescore_options(number: int) -> tuple[str, ...]:
    """Return the options of a command that rereads every video and generates some new ones."""
    return ("--seeds", "0,1", "--set", f"metrics.brightness.gain={number + 2}")


@contextmanager
def short_retry_delays() -> Iterator[None]:
    """Return a context manager that shortens retry delays and keeps commands from exiting the process."""
    sleep, end = time.sleep, os._exit
    time.sleep, os._exit = lambda seconds: sleep(min(seconds, 0.001)), sys.exit
    try:
        yield
    finally:
        time.sleep, os._exit = sleep, end


def main() -> None:
    """Run the commands."""
    min_failures, failure_interval, folder = int(sys.argv[1]), int(sys.argv[2]), sys.argv[3]
    faults, log = ctypes.CDLL(os.environ["LD_PRELOAD"]), Path(os.environ["FAULTS_LOG"])
    for number in itertools.count():
        before = finished_video_times(folder)
        faults.fail_every(failure_interval)
        with short_retry_delays():
            code = call(*arguments(*rescore_options(number), methods="walk,still", out=folder))
        faults.fail_every(0)
        after = finished_video_times(folder)
        assert code in (0, 4), f"command {number} ended with {code}"
        assert before.items() <= after.items(), f"command {number} regenerated or lost a finished video"
        failed = len(log.read_text().splitlines()) if log.exists() else 0
        if failed >= min_failures:
            print(f"{failed} calls failed in {number + 1} commands")
            return


if __name__ == "__main__":
    main()
