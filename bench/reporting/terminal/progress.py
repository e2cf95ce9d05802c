"""Print the summary of a report at once, and then show the progress of its files on standard error."""

from collections.abc import Collection

from rich.console import Console

from bench._system.console import log_message, print_output, stderr_is_terminal
from bench.report_content.sections.report import Report
from bench.reporting.progress_events import ReportProgress
from bench.reporting.terminal.report_summary import format_summary, without_hidden_notes
from bench.reporting.terminal.screen import Screen

LOGGED_EVERY = 10
"""Without a terminal, a step logs one line per this many files."""


class TerminalProgress(ReportProgress):
    """A spinner with the current step on a terminal, and otherwise a few lines. Call `close` to remove the spinner.

    Args:
        screen: Where the summary is printed.
        quiet: Whether to show only the spinner.

    Attributes:
        has_summary: Whether a summary was printed.
        empty_curves: The figures that the last lines must not recommend.
    """

    def __init__(self, screen: Screen, *, quiet: bool) -> None:
        self.has_summary = False
        self.empty_curves: Collection[str] = ()
        self._screen = screen
        self._quiet = quiet
        console = Console(stderr=True, soft_wrap=True)  # A long path in a note stays whole.
        self._spinner = console.status("comparing the models")
        self._spinner.start()

    def show_summary(self, report: Report) -> None:
        requested = [column.name for column in report.columns] if report.has_column_order else []
        text = "" if self._quiet else format_summary(without_hidden_notes(report), self._screen, requested)
        if not text:
            return
        self.has_summary = True
        self._spinner.stop()  # While it runs, it redirects standard output.
        print_output(text)
        self._spinner.start()

    def show_step(self, name: str, done: int = 0, total: int = 0) -> None:
        line = f"writing {name}: {done} of {total}" if total else f"writing {name}"
        if stderr_is_terminal():
            self._spinner.update(line)
        elif not self._quiet and done % LOGGED_EVERY == 0:
            log_message(line)

    def show_empty_curves(self, files: Collection[str]) -> None:
        self.empty_curves = files

    def close(self) -> None:
        """Remove the spinner."""
        self._spinner.stop()
