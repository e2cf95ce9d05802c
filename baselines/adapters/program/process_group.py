"""Starts programs of others, and ends them together with everything that they started."""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

GRACE_SECONDS = 5.0
"""Seconds that a program gets to end by itself, and again after SIGTERM, before SIGKILL."""

LOG_TAIL_LINES = 15
"""Last lines of a program's output that an error message quotes."""

MIN_SECRET_LENGTH = 6
"""Characters of the shortest password that is looked for in what a program prints."""

PYTHON_VARIABLES = ("PYTHONPATH", "PYTHONHOME", "VIRTUAL_ENV")
"""Environment variables that are not passed on, since the program may run in another Python environment."""

WATCHDOG_SCRIPT = 'read -r _; kill -TERM "-$0" && sleep "$1" && kill -KILL "-$0"'
"""Shell script that ends a process group as soon as nobody holds the other end of its standard input."""


class ProcessGroup:
    """A program in a process group of its own, which ends with this process however that ends.

    Args:
        streams: `stdin`, `stdout` and `stderr` as for `subprocess.Popen`.
    """

    def __init__(self, argv: Sequence[str], cwd: str, env: Mapping[str, str], **streams: Any) -> None:
        try:
            self.process = subprocess.Popen(argv, cwd=cwd, env=env, start_new_session=True, **streams)  # noqa: S603
        except OSError as cause:
            raise ValueError(f"{argv[0]} cannot be started ({cause.strerror}): check argv and cwd") from cause
        self._ended = False
        # A worker can be killed at any moment, and would leave a program behind that holds a GPU.
        self._guard = subprocess.Popen(  # noqa: S603
            ["/bin/sh", "-c", WATCHDOG_SCRIPT, str(self.process.pid), f"{GRACE_SECONDS:g}"],
            stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, start_new_session=True,
        )  # fmt: skip

    def is_running(self) -> bool:
        """Returns whether the program has not ended; what it started may go on nevertheless."""
        return self.process.poll() is None

    def finish(self) -> int:
        """Closes the program's standard input, lets it end by itself, and returns its exit code."""
        if self.process.stdin is not None:
            self.process.stdin.close()
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.process.wait(GRACE_SECONDS)
        return self.terminate()

    def terminate(self) -> int:
        """Ends the program, where it still runs, and all processes that it started; returns its exit code."""
        if self._ended:
            return self.process.wait()
        if self.is_running():
            self._send_signal(signal.SIGTERM)  # a launcher such as torchrun passes it on to groups of its own
            with contextlib.suppress(subprocess.TimeoutExpired):
                self.process.wait(GRACE_SECONDS)
        self._send_signal(signal.SIGKILL)
        self._guard.kill()
        self._guard.communicate()
        self._ended = True
        return self.process.wait()

    def _send_signal(self, number: signal.Signals) -> None:
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.killpg(self.process.pid, number)


def build_environment(changes: Mapping[str, str]) -> dict[str, str]:
    """Returns the environment of a program: this one without what is meant for our Python, and with changes."""
    return {name: value for name, value in os.environ.items() if name not in PYTHON_VARIABLES} | dict(changes)


@contextlib.contextmanager
def redact_errors(variables: Mapping[str, str]) -> Iterator[None]:
    """Returns a context out of which errors come with the names of environment variables in place of their values.

    Errors are stored, and passwords are among the variables. Values under `MIN_SECRET_LENGTH` characters are none.

    Example:
        >>> with without_values({"API_KEY": "sk-0123"}):
        ...     raise ValueError("401 for sk-0123")
        Traceback (most recent call last):
        ValueError: 401 for $API_KEY
    """
    try:
        yield
    except ValueError as error:
        text = str(error)
        for name, value in sorted(variables.items(), key=lambda item: -len(item[1])):
            text = text.replace(value, f"${name}") if len(value) >= MIN_SECRET_LENGTH else text
        raise ValueError(text) from None


def read_log_tail(log: Path, since: int = 0) -> str:
    """Returns the end of a program's output as one line."""
    text = log.read_bytes()[since:][-8000:].decode("utf-8", "replace")
    return " | ".join(line.strip() for line in text.splitlines()[-LOG_TAIL_LINES:] if line.strip()) or "nothing"
