"""Show the progress of a command's files on standard error."""

from rich.console import Console

from bench._system.console import log_message, stderr_is_terminal
from bench.reporting.progress_events import ReportProgress

LOGGED_EVERY = 10
"""Without a terminal, a step logs one line per this many files."""


class StepProgress(ReportProgress):
    """A spinner with the current step on a terminal, and otherwise a few lines. Call `close` to remove the spinner.

    Args:
        status: The text of the spinner before the first step.
        quiet: Whether to show only the spinner.
    """

    def __init__(self, status: str, *, quiet: bool = False) -> None:
        self._quiet = quiet
        console = Console(stderr=True, soft_wrap=True)  # A long path in a note stays whole.
        self._spinner = console.status(status)
        self._spinner.start()

    def show_step(self, name: str, done: int = 0, total: int = 0) -> None:
        line = f"writing {name}: {done} of {total}" if total else f"writing {name}"
        if stderr_is_terminal():
            self._spinner.update(line)
        elif not self._quiet and done % LOGGED_EVERY == 0:
            log_message(line)

    def close(self) -> None:
        """Remove the spinner."""
        self._spinner.stop()
