"""Start external programs, pass on their output, and terminate them together with all processes that they started."""

import contextlib
import os
import subprocess
import time
from collections.abc import Callable, Mapping, Sequence
from typing import IO, Any

from generators.supervision.deadline import Deadline
from generators.supervision.launchers import leave_process_group
from generators.supervision.output_log import OutputLog, OutputReader
from generators.supervision.process_tree import ProcessTree

GRACE_SECONDS = 5.0
"""Seconds that a program is given to exit by itself, and again between SIGTERM and SIGKILL."""

PYTHON_VARIABLES = ("PYTHONPATH", "PYTHONHOME", "VIRTUAL_ENV")
"""Environment variables that are not passed on, since the program may run in another Python environment."""


class ProgramError(ValueError):
    """A program gave no video.

    Attributes:
        returncode: Its exit code if it has ended by itself, as in `subprocess.CalledProcessError`.
        evidence: The text from which the cause may be inferred. Unlike the message, it has no hints or warnings.
    """

    def __init__(
        self, message: str, returncode: int | None = None, *, timed_out: bool = False, evidence: str | None = None
    ) -> None:
        super().__init__(message)
        self.timed_out = timed_out
        self.returncode = returncode
        self.evidence = message if evidence is None else evidence

    def with_message(self, message: str) -> ProgramError:
        """Return the same failure with another message."""
        return ProgramError(message, self.returncode, timed_out=self.timed_out, evidence=self.evidence)


def describe_failure(problem: str, log: OutputLog, returncode: int | None, *, timed_out: bool = False) -> ProgramError:
    """Finish the log of a program that has ended, and return an error that quotes it."""
    log.close()
    message = f"{problem}; {log.errors.describe()}"
    return ProgramError(message, returncode, timed_out=timed_out, evidence=log.errors.evidence())


class ProcessGroup:
    """A program in its own session. It is terminated when this process exits, even after SIGKILL.

    Args:
        streams: `stdin`, `stdout` and `stderr`, as for `subprocess.Popen`.
    """

    def __init__(self, argv: Sequence[str], cwd: str, env: Mapping[str, str], **streams: Any) -> None:
        self._tree = ProcessTree()
        variables = {**env, **self._tree.variables}
        self.start_time = time.perf_counter()
        try:
            self.process = subprocess.Popen(argv, cwd=cwd, env=variables, start_new_session=True, **streams)  # noqa: S603
        except (OSError, ValueError) as cause:  # A null character in an argument gives a ValueError.
            self._tree.end()
            reason = cause.strerror if isinstance(cause, OSError) else cause
            raise ValueError(f"{argv[0]} cannot be started ({reason}): check argv and cwd") from cause
        self._tree.adopt(self.process.pid)

    def is_running(self) -> bool:
        """Return whether the program itself is still running. Its child processes may outlive it."""
        return self.process.poll() is None

    def wait(self, seconds: float) -> int | None:
        """Wait for the program to exit. Return its exit code, or None once it has run for `seconds` more."""
        deadline = Deadline(seconds)
        while self.is_running() and not deadline.has_expired():
            with contextlib.suppress(subprocess.TimeoutExpired):
                self.process.wait(deadline.poll_seconds())
        return self.process.poll()

    def finish(self) -> int:
        """Close the program's standard input, wait briefly for it to exit, then terminate it. Return its exit code."""
        if self.process.stdin is not None:
            self.process.stdin.close()
        self.wait(GRACE_SECONDS)
        return self.terminate()

    def terminate(self) -> int:
        """Terminate the program and all processes that it started. Return its exit code."""
        # Launchers such as docker and ssh need the time to stop what they have started elsewhere.
        self._tree.end(GRACE_SECONDS if self.is_running() else 0.0)
        return self.process.wait()


def run_program(
    argv: Sequence[str],
    cwd: str,
    env: Mapping[str, str],
    log: OutputLog | IO[bytes],
    timeout: float,
    report_seconds: Callable[[float], None] = lambda _: None,
) -> int | None:
    """Run a program and return its exit code, or None on timeout. Terminate all processes that it started.

    `report_seconds` gets the program's own time, without the search for those processes.
    """
    program = ProcessGroup(argv, cwd, env, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    assert program.process.stdout is not None
    reader = OutputReader(program.process.stdout, log.write)
    try:
        return program.wait(timeout)
    finally:
        report_seconds(time.perf_counter() - program.start_time)
        program.terminate()
        reader.drain()


def build_environment(changes: Mapping[str, str]) -> dict[str, str]:
    """Return the current environment without `PYTHON_VARIABLES` and other ranks, updated with `changes`."""
    inherited = leave_process_group(os.environ)
    return {name: value for name, value in inherited.items() if name not in PYTHON_VARIABLES} | dict(changes)
