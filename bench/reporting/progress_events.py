"""The events by which a report announces its summary and its progress."""

from __future__ import annotations

from collections.abc import Collection
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from bench.report_content.sections.report import Report


class ReportProgress:
    """Receives the events of `write_report`. This base class ignores them."""

    def show_summary(self, report: Report) -> None:
        """Receive the content of the report, before any file is written."""

    def show_step(self, name: str, done: int = 0, total: int = 0) -> None:
        """Receive the name of the files that are being written and, if `total` is not 0, how many are finished."""

    def show_paper_files(self, files: Collection[str]) -> None:
        """Receive the names of the files that a paper needs, starting with the most important table."""


SILENT = ReportProgress()
