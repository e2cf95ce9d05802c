"""Add the result files of other benchmarks (`--import`) to a run, and save them in its results folder."""

from collections.abc import Sequence
from dataclasses import replace

from bench._system.console import log_message
from bench.analysis.inline_code import without_backticks
from bench.analysis.protocols.imports import (
    ImportedResults,
    SavedResults,
    load_saved_results,
    merge_results,
    parse_import_argument,
    save_results,
)
from bench.analysis.protocols.result_files import check_scale, load_results
from bench.analysis.records.imported_lengths import omit_imports_of_longer_files
from bench.analysis.records.results_folder import RunRecords, read_results_folder
from bench.analysis.temporal.derived_scores import with_long_dynamics
from bench.errors import ConfigError
from bench.inputs.method_names import make_method_name
from bench.store.run_info import RunInfo, list_aliases
from bench.store.store import Store


def merge_imports(
    run: RunRecords, stores: Sequence[Store], files: Sequence[str]
) -> tuple[ImportedResults | None, tuple[str, ...]]:
    """Add the imported results saved in the folders, if they still match, and the results in `files`.

    Returns:
        The run with the imported scores, or None if there are none, and warnings on numbers that are not shown as their
        file states them.
    """
    saved_files = [_follow_moves(saved, store) for store in stores for saved in load_saved_results(store.path)]
    if not saved_files and not files:
        return None, ()
    info, records = with_long_dynamics(run.info, run.records)  # An import must not replace these scores.
    merged = ImportedResults(info, records, {})
    omitted = []
    for saved in saved_files:
        try:
            saved.check_videos(records)
            merged = merge_results(merged, _find_current_name(saved.model, info), saved.results)
        except ConfigError as error:
            omitted.append(f"Imported results are not shown: {error}.")
    for model, path in map(parse_import_argument, files):
        merged = merge_results(merged, _find_current_name(model, info), load_results(path))
    has_matching_file = bool(merged.means)
    merged = omit_imports_of_longer_files(merged)
    warnings = tuple(dict.fromkeys(map(without_backticks, (*omitted, *merged.warnings))))
    if not has_matching_file:
        return None, warnings
    return merged, warnings


def _follow_moves(saved: SavedResults, store: Store) -> SavedResults:
    """Return saved results whose hashes also apply to the same videos in a moved or copied project."""
    hashes: dict[str, str] = {}
    for path, sha256 in saved.hashes.items():
        hashes |= dict.fromkeys(store.relocation.list_counterparts(path), sha256)
    return replace(saved, hashes=hashes)


def _find_current_name(model: str, info: RunInfo) -> str:
    """Return the new name of a model that was renamed, and otherwise the given name or title."""
    return list_aliases(info).get(make_method_name(model), model)


def check_imports(files: Sequence[str], store: Store) -> None:
    """Raise ConfigError if a file contains no valid results, or if the store cannot save imports."""
    for row, path in map(parse_import_argument, files):
        check_scale(load_results(path), row)
    if files and store.is_remote:
        raise ConfigError(f"{store} is in object storage, where imports cannot be saved. Pass --import to `report`")


def save_imports(files: Sequence[str], store: Store) -> None:
    """Copy result files of other benchmarks into a results folder.

    Raises:
        ConfigError: A file does not match the videos of the run.
    """
    if not files:
        return
    run = read_results_folder(store)
    _, warnings = merge_imports(run, [store], files)
    for warning in warnings:
        log_message(f"warning: {warning}")
    for file in files:
        save_results(file, store.path, run.records)
