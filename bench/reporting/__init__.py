"""Write the report of a run: tables, figures, video previews and an HTML page.

A report is derived from the stored records and runs no model or metric. Its folder can be deleted at any time, because
the same records always give the same files.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from bench.errors import ConfigError, StoreError
from bench.reporting.progress_events import SILENT, ReportProgress

if TYPE_CHECKING:
    from bench.analysis.loader import LoadedResults
    from bench.report_content.sections.report_options import ReportOptions
    from bench.store.store import Store


def write_report(
    *stores: Store,
    folder: Path | None = None,
    options: ReportOptions | None = None,
    loaded: LoadedResults | None = None,
    progress: ReportProgress = SILENT,
    inputs: Sequence[str] = (),
) -> Path:
    """Write a report and return the path of its `index.html`, or of its main table if it has only the tables.

    Args:
        stores: One or more results folders, which are combined into one table. Each needs at least its `run.json`.
            An unfinished run is reported with the videos that it has so far.
        folder: The output folder. Defaults to `report` inside the first results folder.
        options: Selects the models, metrics and extra files.
        loaded: The contents of `stores`, if the caller has already loaded them. Changed videos are then not
            refused.
        progress: Receives the summary as soon as it is known, and then the progress of the files.
        inputs: The paths from which `stores` were opened. A bundle replaces none of them.

    Raises:
        ConfigError: An option names an unknown model, metric or drift definition, the bundle path is invalid, or
            videos have changed since they were scored.
        StoreError: A results folder cannot be read, or the report cannot be written.
    """
    from bench.analysis.loader import load_results
    from bench.analysis.records.outdated_videos import refuse_changed_videos
    from bench.report_content.sections.prompt_filter import select_prompts
    from bench.report_content.sections.report_options import ReportOptions
    from bench.reporting.interchange.workbook import require_openpyxl
    from bench.reporting.write import write_report_files
    from bench.store.output_files import BUNDLE, check_output

    options = options or ReportOptions()
    if options.drift and options.scale:
        raise ConfigError("--drift and --scale both select the columns of the results table. Use only one of them.")
    if options.review_prompts < 0:
        raise ConfigError(f"--review-prompts {options.review_prompts}: expected a number of prompts")
    if options.xlsx:
        require_openpyxl()
    out_arguments = [] if folder is None else ["--out", str(folder)]
    if folder is None:
        if options.imports and not stores[0].coordination.is_writable:  # The advice on an import repeats this command.
            raise StoreError(f"{stores[0]}: cannot be written. Make the results folder writable, or use --out.")
        stores[0].upload("run.json")  # A converted folder is a temporary copy until its first write.
        folder = stores[0].path / "report"
    if options.compact and options.bundle is None:
        raise ConfigError("--compact applies to a bundle. Add --bundle FILE.zip")
    if options.bundle is not None and options.tables_only:
        raise ConfigError(
            "--bundle packs a whole report, so it cannot be combined with --tables-only. Omit one of them"
        )
    if options.bundle is not None:
        check_output(options.bundle, BUNDLE, made=folder, inputs=inputs)
    try:
        selected = select_prompts(loaded or load_results(stores, options.selection), options.prompts)
        if loaded is None:
            refuse_changed_videos(selected.stored.outdated_videos)
        selected.stored.log_warnings()
        for store in stores:
            if store.is_remote:
                store.remote_report.fetch(for_update=folder == store.remote_report.path)
        arguments = [*(inputs or map(str, stores)), *out_arguments]
        return write_report_files(selected, folder, options, progress, arguments)
    except OSError as cause:
        raise StoreError(
            f"{folder}: the report cannot be written ({cause.strerror or cause}). "
            "Free some disk space, or choose another folder with --out."
        ) from cause
