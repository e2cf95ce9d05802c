"""Check that `judge` can write a report again without changing anything but the people's answers."""

import csv
from io import StringIO
from pathlib import Path

from bench._system.console import muted_messages
from bench.analysis.loader import LoadedResults
from bench.errors import ConfigError
from bench.report_content.sections.build import build_full_report
from bench.report_content.sections.report import Report
from bench.report_content.sections.report_options import ReportOptions, select_frames
from bench.reporting.interchange.csv_text import NUMBER_PATTERN, format_csv
from bench.reporting.interchange.data_files import tabulate_results
from bench.reporting.saved_options import has_prompt_list, require_saved_options
from bench.reporting.tables import user_study
from bench.store.file_operations import read_bytes
from bench.store.report_list import find_report_digests, read_digests, read_file_list
from generators.paths import is_file

MEANS_FILE = "table1.csv"


def require_unchanged_tables(folder: Path, loaded: LoadedResults, options: ReportOptions) -> None:
    """Raise ConfigError with the reason if these results and saved options would not give the tables in a folder."""
    require_saved_options(folder)
    if edited := _list_edited_tables(folder):
        raise ConfigError(f"{edited[0]} was edited")
    with muted_messages():  # Writing the report logs the same notes.
        report = build_full_report(select_frames(loaded, options), options)
    if is_file(folder / MEANS_FILE) and _read_stored_means(folder) != _read_means(format_csv(tabulate_results(report))):
        raise ConfigError("its rows or means differ from those of the given results folders")


def has_same_study(folder: Path, report: Report) -> bool:
    """Return whether a folder's report has the models and prompts of `report`, and no edited table of a user study."""
    is_edited = any(Path(name).stem == user_study.NAME for name in _list_edited_tables(folder))
    if is_edited or has_prompt_list(read_file_list(folder)) or not is_file(folder / MEANS_FILE):
        return False
    current = _read_means(format_csv(tabulate_results(report)))
    return {row["title"] for row in _read_stored_means(folder)} == {row["title"] for row in current}


def _list_edited_tables(folder: Path) -> list[str]:
    edited = []
    for name, digests in read_digests(folder).items():
        present = find_report_digests(folder, name) if name.endswith((".tex", ".md")) else set()
        if present and present.isdisjoint(digests):
            edited.append(name)
    return edited


def _read_stored_means(folder: Path) -> list[dict[str, str]]:
    return _read_means(read_bytes(folder / MEANS_FILE).decode(errors="replace"))


def _read_means(text: str) -> list[dict[str, str]]:
    """Return the title and the means of each row of `MEANS_FILE`, without the digits that depend on the machine."""
    rows = []
    for row in csv.DictReader(StringIO(text.removeprefix("\ufeff"), newline=""), restkey="", restval=""):
        means = {
            name: value for name, value in row.items() if name.endswith("_mean") and NUMBER_PATTERN.fullmatch(value)
        }
        rows.append({"title": row.get("title", "")} | {name: f"{float(value):.6g}" for name, value in means.items()})
    return rows
