"""Writes a run's report: tables, curves, previews and one page that shows them all.

Everything is derived from the store, nothing is run, and the folder may be deleted at any time: the same store gives
the same files.

Example:
    >>> write_report(Store("results/mini-1a2b3c"))   # doctest: +SKIP
    PosixPath('results/mini-1a2b3c/report/index.html')
"""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from bench.errors import ConfigError, StoreError

if TYPE_CHECKING:
    from bench.analysis.leaderboard.report import ReportOptions
    from bench.analysis.sources import Sources
    from bench.store.store import Store


def write_report(
    *stores: Store, folder: Path | None = None, options: ReportOptions | None = None, sources: Sources | None = None
) -> Path:
    """Returns the path of the page it wrote, `index.html` in a folder.

    Args:
        stores: one run folder or several, with at least their run.json, shown in one table; unfinished runs are
            reported as far as they are.
        folder: where everything is written; None for `report` in the first run folder.
        options: what to show.
        sources: what the folders hold, where it is read already; None to read it.

    Raises:
        ConfigError: there is no such row, column or drift, or the bundle cannot be written there.
        StoreError: the store cannot be read, or the report cannot be written.
    """
    from bench.analysis.leaderboard.report import ReportOptions
    from bench.analysis.sources import gather
    from bench.reporting.export.workbook import require_openpyxl
    from bench.reporting.write import write_report_files
    from bench.store.files import check_output

    options = options or ReportOptions()
    if options.drift and options.scale:
        raise ConfigError("--drift and --scale both choose the columns of Table 1: give one of them")
    if options.xlsx:
        require_openpyxl()
    folder = folder or stores[0].path / "report"
    if options.bundle is not None:
        check_output(options.bundle, "--bundle", ".zip", made=folder)
    try:
        return write_report_files(sources or gather(stores, options.methods, options.imports), folder, options)
    except OSError as cause:
        raise StoreError(
            f"{folder}: the report cannot be written ({cause.strerror or cause}); make room, or choose another --out"
        ) from cause
