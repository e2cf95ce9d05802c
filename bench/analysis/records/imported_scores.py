"""Add the result files of other benchmarks (`--import`) to a run, and save them in its results folder.

A saved file is assigned to a model before folders are merged, because two folders may use one name for different
models. Its scores are added after the merge, because the shards of a run share their models.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from bench._system.console import join_words, log_message, muted_messages
from bench._system.grouping import group_by
from bench._system.portability import parse_stored_path
from bench.analysis.inline_code import without_backticks
from bench.analysis.records.export_history import ExportHistory
from bench.analysis.records.imported_lengths import omit_imports_of_longer_files
from bench.analysis.records.outdated_imports import GivenFile, select_current_files
from bench.analysis.records.results_folder import RunRecords, read_results_folder
from bench.analysis.temporal.derived_scores import with_long_dynamics
from bench.errors import ConfigError
from bench.inputs.method_names import make_method_name
from bench.inputs.result_files.arguments import expand_imports, parse_import_argument
from bench.inputs.result_files.import_warnings import (
    ModelFolders,
    describe_empty_dimensions,
    find_wrong_files,
    refuse_wrong_files,
    summarize_problems,
)
from bench.inputs.result_files.imports import ImportedResults, match_files, merge_files
from bench.inputs.result_files.reader import ResultsFile, check_scale, load_result_file
from bench.inputs.result_files.saved_imports import FOLDER, SavedResults, load_saved_results, save_results
from bench.inputs.result_files.video_matching import ExportedPaths, ModelResults, assign_results, select_finished
from bench.store.records import Record
from bench.store.run_info import list_aliases
from bench.store.store import Store
from metrics.names import find_name, list_matching_names


class _Model(NamedTuple):
    """The current name of a model in `--import`, and its records. Without a name, it has those of the whole run."""

    name: str
    records: Sequence[Record]

    def assign(self, results: ResultsFile, exported: ExportedPaths) -> list[ModelResults]:
        """Return the results of each model that a file describes. A file without any video describes none."""
        return [] if results.is_empty else assign_results(self.records, self.name, results, exported)


def _find_models(names: Iterable[str], run: RunRecords) -> dict[str, _Model]:
    """Look up each distinct name once, because that scans all records."""
    current = {name: _find_current_name(name, run) for name in dict.fromkeys(names)}
    return {name: _Model(own, select_finished(run.records, own) or run.records) for name, own in current.items()}


def attach_saved_imports(run: RunRecords, store: Store) -> RunRecords:
    """Return the run of one folder with its saved result files. Those of replaced videos are marked as expired."""
    imports = []
    saved_files = load_saved_results(store.path)
    models = _find_models((saved.model for saved in saved_files), run)
    history = ExportHistory(run)
    by_method = group_by(run.records, lambda record: record.method)
    warnings = list(describe_empty_dimensions([(models[saved.model].name, saved.results) for saved in saved_files]))
    expired = []
    for saved in saved_files:
        exported = history.find_paths(saved.results)
        try:
            owners = models[saved.model].assign(saved.results, exported)
        except ConfigError as error:
            warnings.append(f"Imported results are not shown: {error}.")
            continue
        if not saved.model and len(saved.results.means) > 1:
            imports.append(ModelResults("", saved.results))  # A table may also rate the models of other folders.
        videos = [record for owner in owners for record in by_method[owner.method]]
        replaced = _follow_moves(saved, store).find_replaced_video(videos) if videos else ""
        replaced = replaced or saved.find_reassigned_name(videos, exported)
        imports += [owner._replace(time=saved.time, is_expired=bool(replaced)) for owner in owners]
        if replaced:
            expired.append(_ExpiredFile(saved, owners, videos[0].title, replaced))
    warnings += _describe_expired_files(expired, imports)
    return replace(run, imports=tuple(imports), import_warnings=tuple(warnings))


class _ExpiredFile(NamedTuple):
    """A saved file, its results by model, the title of its first model, and the name of a replaced video."""

    saved: SavedResults
    owners: Sequence[ModelResults]
    title: str
    video: str


def _describe_expired_files(expired: Sequence[_ExpiredFile], imports: Sequence[ModelResults]) -> Iterator[str]:
    """Yield a warning for each model whose expired files have dimensions that no later import has."""
    current = _list_columns(file for file in imports if file.method and not file.is_expired)
    missed = (file for file in expired if not _list_columns(file.owners) <= current)
    for title, files in group_by(missed, lambda file: file.title).items():
        yield (
            f"Imported results are not shown: {files[0].saved.results.file} ({title}) describes an earlier version of "
            f"{files[0].video}. Import new results, or delete {join_words([file.saved.name for file in files])} from "
            "the results folder."
        )


def _list_columns(files: Iterable[ModelResults]) -> set[tuple[str, str]]:
    return {(file.method, dimension) for file in files for dimension in file.results.means[""]}


def merge_imports(
    run: RunRecords, arguments: Sequence[str], *, accepts_changes: bool
) -> tuple[ImportedResults | None, tuple[str, ...]]:
    """Add the scores of the run's saved result files, and then of those that the values of `--import` name.

    Returns:
        The run with the imported scores, or None if there are none, and warnings on numbers that are not shown as their
        file states them.

    Raises:
        ConfigError: An argument names no valid result file, or a file that matches no model, or another model's file,
            or a file that may describe earlier videos.
    """
    history = ExportHistory(run)
    files = _read_given_files(run, history, arguments)
    given, warnings = select_current_files(files, run, history, accepts_changes=accepts_changes, saves=False)
    return _merge_files(replace(run, import_warnings=(*run.import_warnings, *warnings)), history, given)


def _read_given_files(run: RunRecords, history: ExportHistory, arguments: Sequence[str]) -> list[GivenFile]:
    """Return the files of `--import`, each with the results of its models."""
    paths = expand_imports(arguments)
    models = _find_models((model for model, _ in paths), run)
    named = set(map(parse_import_argument, arguments))
    files = []
    for model, path in paths:
        results = load_result_file(path)
        owner = models[model] if model else models[model]._replace(name=history.find_former_owner(results))
        owners = owner.assign(results, history.find_paths(results))
        files.append(GivenFile(model, path, results, owners, (model, path) in named))
    return files


def _merge_files(
    run: RunRecords, history: ExportHistory, given: Sequence[GivenFile]
) -> tuple[ImportedResults | None, tuple[str, ...]]:
    # The latest import counts, in any order of the folders.
    run = replace(run, imports=tuple(file for file in run.imports if not file.is_expired))
    files = []
    for file in sorted(run.imports, key=lambda file: (file.time, file.results.file)):
        files += [file] if file.method else _assign_table(run, file.results)
    new_files = [owner for file in given for owner in file.owners]
    folders = _list_model_folders(run) if files or new_files else {}
    mislabeled = find_wrong_files([(file.method, file.results) for file in files], folders)  # Saved files must open.
    files += new_files
    wrong = find_wrong_files([(file.method, file.results) for file in files], folders) if new_files else {}
    refuse_wrong_files({method: problem for method, problem in wrong.items() if method not in mislabeled})
    warnings = [*run.import_warnings, *describe_empty_dimensions([(file.model, file.results) for file in given])]
    merged = None
    if files:
        info, records = with_long_dynamics(run.info, run.records)  # An import must not replace these scores.
        matched = match_files(records, files, history.find_paths)
        merged = merge_files(ImportedResults(info, records, {}), matched, mislabeled=mislabeled)
        merged = omit_imports_of_longer_files(merged)
        warnings += [
            f"{problem} Delete the wrong files from {FOLDER}/ in the results folder." for problem in mislabeled.values()
        ]
        warnings += [*summarize_problems(merged.problems), *merged.warnings]
    return merged, tuple(dict.fromkeys(map(without_backticks, warnings)))


def _assign_table(run: RunRecords, results: ResultsFile) -> list[ModelResults]:
    """Return the ratings in a table of several models for each model of the run that has no import of its own."""
    with_imports = {file.method for file in run.imports}
    names = {name: record.method for record in run.records for name in (record.title, record.method)}
    rows = [(names[name], means) for name, means in results.means.items() if name in names]
    finished = {record.method for record in run.records if record.status == "ok"} - with_imports
    return [ModelResults(method, replace(results, means={"": means})) for method, means in rows if method in finished]


def _list_model_folders(run: RunRecords) -> dict[str, ModelFolders]:
    """Return the names of each model in its own results folder, and those of the folders that hold its videos."""
    models = {}
    for method, records in group_by(run.records, lambda record: record.method).items():
        _, stored = run.places[records[0].key]
        parents = {parse_stored_path(record.source).parent.name for record in records}
        common_parent = parents if len(parents) == 1 else set()  # Other subfolders name prompts or seeds.
        models[method] = ModelFolders(records[0].title, [stored.method, stored.title, *(common_parent - {""})])
    return models


def _follow_moves(saved: SavedResults, store: Store) -> SavedResults:
    """Return saved results whose hashes also apply to the same videos in a moved or copied project."""
    hashes: dict[str, str] = {}
    for path, sha256 in saved.hashes.items():
        hashes |= dict.fromkeys(store.relocation.list_counterparts(path), sha256)
    return replace(saved, hashes=hashes)


def _find_current_name(model: str, run: RunRecords) -> str:
    """Return the method that a name or a title refers to, also after it was renamed. Unknown text stays as it is."""
    aliases = list_aliases(run.info)
    titles = {(record.method, record.title) for record in run.records}
    if successor := aliases.get(make_method_name(model)):
        return successor
    finished = {record.method for record in run.records if record.status == "ok"}  # Only these can get imports.
    candidates = finished.intersection(list_matching_names(model, titles))
    return candidates.pop() if len(candidates) == 1 else find_name(model, titles, error=ConfigError)


def check_imports(arguments: Sequence[str]) -> None:
    """Raise ConfigError if a file contains no valid results."""
    for row, path in expand_imports(arguments):
        check_scale(load_result_file(path), row)


def save_imports(
    arguments: Sequence[str], store: Store, *, accepts_changes: bool = False, dry_run: bool = False
) -> int:
    """Copy result files of other benchmarks into a results folder, and return their number.

    With `accepts_changes`, the user states that the files have scored the current videos.

    Raises:
        ConfigError: A file does not match the videos of the run, or may describe earlier videos.
    """
    if not arguments:
        return 0
    run = attach_saved_imports(read_results_folder(store), store)
    history = ExportHistory(run)
    with muted_messages():  # `check_imports` has said which files are read.
        files = _read_given_files(run, history, arguments)
    given, omissions = select_current_files(files, run, history, accepts_changes=accepts_changes, saves=True)
    _, warnings = _merge_files(replace(run, import_warnings=()), history, given)
    for warning in (*omissions, *warnings):
        log_message(f"warning: {warning}")
    if dry_run:
        return len(given)
    # These videos keep their names from now on, even if their export was not recorded.
    names = (name for file in given for owner in file.owners for name in history.list_scored_names(owner))
    store.export_log.add(dict.fromkeys(names))
    models = _find_models((file.model for file in given), run)
    for file in given:
        model, exported = models[file.model], history.find_paths(file.results)
        store.upload(save_results(file.model, file.path, store.path, model.records, model.name, exported))
    return len(given)
