"""The events by which a report announces its summary and its progress."""

from __future__ import annotations


class ReportProgress:
    """Receives the events of `write_report`. This base class ignores them."""

    def show_summary(self, text: str) -> None:
        """Receive the table and the headline, before any file is written. The text is empty if nothing is scored."""

    def show_step(self, name: str, done: int = 0, total: int = 0) -> None:
        """Receive the name of the files that are being written and, if `total` is not 0, how many are finished."""


SILENT = ReportProgress()
