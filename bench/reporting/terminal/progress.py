"""Print the summary of a report at once, and then show the progress of its files on standard error."""

from collections.abc import Collection

from bench._system.console import print_output
from bench.report_content.sections.report import Report
from bench.reporting.terminal.report_summary import format_summary, without_hidden_notes
from bench.reporting.terminal.screen import Screen
from bench.reporting.terminal.steps import StepProgress


class TerminalProgress(StepProgress):
    """The progress of a report, which starts with its summary.

    Args:
        screen: Where the summary is printed.
        quiet: Whether to show only the spinner.

    Attributes:
        recommended: The files that the last lines name. Without a printed summary, there is at most one.
    """

    def __init__(self, screen: Screen, *, quiet: bool) -> None:
        super().__init__("comparing the models", quiet=quiet)
        self.recommended: list[str] = []
        self._has_summary = False
        self._screen = screen

    def show_summary(self, report: Report) -> None:
        requested = [column.name for column in report.columns] if report.has_column_order else []
        text = "" if self._quiet else format_summary(without_hidden_notes(report), self._screen, requested)
        if not text:
            return
        self._has_summary = True
        self._spinner.stop()  # While it runs, it redirects standard output.
        print_output(text)
        self._spinner.start()

    def show_paper_files(self, files: Collection[str]) -> None:
        self.recommended = [*files] if self._has_summary else [*files][:1]
