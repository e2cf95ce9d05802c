"""Find the result files that the folders and the values of `--import` name for `report --profile`, at each length."""

import re
from collections.abc import Callable, Mapping, Sequence, Set
from fnmatch import fnmatch
from pathlib import Path
from typing import NamedTuple

from bench._system.console import abbreviate, escape_text, log_message, muted_messages, to_one_line
from bench._system.grouping import group_by
from bench.errors import ConfigError
from bench.inputs.method_names import disambiguate_folders
from bench.inputs.result_files.arguments import (
    RESULT_FILES,
    expand_home,
    expand_imports,
    list_renamed_files,
    list_result_files,
    log_renamed_files,
    match_paths,
    parse_import_argument,
)
from bench.store.store import is_results_folder
from generators.paths import is_dir

SECONDS = "{seconds}"
"""The placeholder in a path that stands for each length of `--seconds`."""

_LENGTH_IN_NAME = re.compile(r"[-_ ]?\{seconds\}(?:s(?:ec)?(?![a-z]))?")


class FileSource(NamedTuple):
    """The result files of a folder or an import, and the name of their model or ""."""

    title: str
    files: Sequence[Path]


FilesByLength = Mapping[float | None, Sequence[FileSource]]
"""The groups of result files by the videos' length in seconds, the shortest first, or by None without `--seconds`."""


def find_file_sources(folders: Sequence[str], imports: Sequence[str], lengths: Sequence[float]) -> FilesByLength:
    """Return the sources of each length. Entries among `folders` that have no result files get one note.

    The folders of a length are searched for renamed files only if no folder or import has any other file for it.

    Raises:
        ConfigError: An argument or a length has no result files, or one of `folders` is a results folder.
    """
    keys: list[float | None] = [*sorted(lengths)] or [None]
    texts = [{length: _fill_in(argument, length) for length in keys} for argument in imports]
    named = [_select_with_files(own, list_result_files) for own in texts]
    sources = _find_folders(folders, keys, {length for own in named for length in own})
    for own_texts, present in zip(texts, named, strict=True):
        if not present and len(keys) > 1:
            with muted_messages():  # `expand_imports` logs the same notes.
                present = _select_with_files(own_texts, list_renamed_files)
        for length, text in (present or own_texts).items():  # Without any file, this raises the first length's error.
            models, files = zip(*expand_imports([text]), strict=True)
            sources[length].append(FileSource(to_one_line(models[0]), files))
            if models[0] and not models[0].strip():
                raise ConfigError(f"--import {text}: the model's name is blank. Use --import MODEL=PATH")
    for length, own in sources.items():
        if not own:
            scope = "" if length is None else f" for {length:g} s"
            raise ConfigError(
                f"--profile found no folder with {RESULT_FILES} files{scope}. Pass the folder that VBench wrote to for "
                "each model, or name single files with --import MODEL=FILE"
            )
    return sources


def _fill_in(argument: str, length: float | None) -> str:
    return argument if length is None else argument.replace(SECONDS, f"{length:g}")


def _select_with_files(
    imports: Mapping[float | None, str], list_files: Callable[[Path], list[Path]]
) -> dict[float | None, str]:
    return {length: text for length, text in imports.items() if list_files(parse_import_argument(text)[1])}


def _find_folders(
    arguments: Sequence[str], lengths: Sequence[float | None], imported_lengths: Set[float | None]
) -> dict[float | None, list[FileSource]]:
    entries = _match_folders(arguments, lengths)
    named = {path: list_result_files(path) for _, _, path in entries if is_dir(path)}
    with_named_files = imported_lengths | {length for length, _, path in entries if named.get(path)}
    found: dict[tuple[float | None, Path], list[Path]] = {}
    skipped = []
    for length, model, path in entries:
        files = named.get(path) if length in with_named_files else list_renamed_files(path)
        if files:
            found[length, model] = files
        else:
            skipped.append(to_one_line(str(path)))
    log_renamed_files([file for (length, _), own in found.items() if length not in with_named_files for file in own])
    if skipped:
        log_message(f"note: skipped, because they are not folders with {RESULT_FILES} files: {abbreviate(skipped)}")

    titles = _name_folders([*dict.fromkeys(model for _, model in found)])
    sources: dict[float | None, list[FileSource]] = {length: [] for length in lengths}
    for (length, model), files in found.items():
        sources[length].append(FileSource(titles[model], files))
    return sources


def _match_folders(arguments: Sequence[str], lengths: Sequence[float | None]) -> list[tuple[float | None, Path, Path]]:
    """Return the length, the result of `_remove_length` and the path of each entry that the arguments match."""
    entries = []
    for argument in arguments:
        matches = [
            (length, path) for length in lengths for path in match_paths(expand_home(_fill_in(argument, length)))
        ]
        if "://" in argument or any(is_results_folder(path) for _, path in matches):
            raise ConfigError(
                "--profile builds a table from result files alone, and reads no results folder. Remove the folders, or "
                "remove --profile to use the protocol that they were scored with"
            )
        if not matches and not expand_home(argument).is_symlink():
            raise ConfigError(
                f"{escape_text(argument)}: no such folder. --profile takes a folder of result files for each model, "
                "and reads no results folder"
            )
        entries += [(length, _remove_length(path, Path(argument), length), path) for length, path in matches]
    return entries


def _remove_length(folder: Path, pattern: Path, length: float | None) -> Path:
    """Return a path that is equal for all lengths of a model.

    Example:
        >>> _remove_length(Path("eval/wan30_30s"), Path("eval/*_{seconds}s"), 30).name
        'wan30'
        >>> _remove_length(Path("eval/ours/30s"), Path("eval/*/{seconds}s"), 30).name
        'ours'
    """
    parts = list(folder.parts)
    for position in range(-min(len(parts), len(pattern.parts)), 0):
        name = parts[position]
        if length is None or SECONDS not in pattern.parts[position]:
            continue
        for match in re.finditer(re.escape(f"{length:g}"), name):
            template = name[: match.start()] + SECONDS + name[match.end() :]
            if fnmatch(template, pattern.parts[position]):
                parts[position] = _LENGTH_IN_NAME.sub("", template).strip("-_ ")
    return Path(*parts).absolute()


def _name_folders(folders: Sequence[Path]) -> dict[Path, str]:
    """Return each folder's own name, even if it is a link. Namesakes get the parts of their paths that differ."""
    titles: dict[Path, str] = {}
    for name, namesakes in group_by(folders, lambda folder: to_one_line(folder.name)).items():
        is_usable = len(namesakes) == 1 and name.strip(".")
        titles |= {namesakes[0]: name} if is_usable else disambiguate_folders(namesakes)
    return titles
