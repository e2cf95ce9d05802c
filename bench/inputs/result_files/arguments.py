"""Find the result files that the values of `--import` name."""

import glob
import os
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

from bench._system.console import abbreviate, log_message, to_one_line
from bench.errors import ConfigError
from bench.inputs.result_files.reader import load_result_file

RESULT_FILES = "*eval_results.json"
"""The names of VBench's result files."""

PROMPT_FILE_SUFFIX = "_full_info.json"
"""VBench writes such a list of prompts beside each result file."""


def parse_import_argument(argument: str) -> tuple[str, Path]:
    """Split `[MODEL=]PATH` into the model (empty if not given) and the path.

    Both may contain "=", so the path starts at the first place from which it names something.

    Example:
        >>> parse_import_argument("sink=3=missing/sink=3")[0]
        'sink=3'
    """
    if "=" not in argument or os.path.lexists(expand_home(argument)):
        return "", expand_home(argument)
    positions = [position for position, character in enumerate(argument) if character == "="]
    splits = [(argument[:position], expand_home(argument[position + 1 :])) for position in positions]
    for model, path in splits:
        if len(splits) == 1 or match_paths(path):
            return model, path
    # The error will name the path. A model's name rarely has a slash.
    return next((split for split in reversed(splits) if "/" not in split[0]), splits[0])


def expand_home(text: str) -> Path:
    """Return a path without its leading `~`, which shells keep behind `MODEL=` and in quotes."""
    return Path(text if os.path.lexists(text) else os.path.expanduser(text))  # noqa: PTH111


def expand_imports(arguments: Sequence[str]) -> list[tuple[str, Path]]:
    """Return the model and the path of each file that the arguments name, also through a folder or a pattern.

    If an argument names no file otherwise, `list_renamed_files` searches its folders.

    Raises:
        ConfigError: A folder or a pattern has no result file.
    """
    expanded = []
    renamed = []
    for model, path in map(parse_import_argument, arguments):
        files = list_result_files(path)
        if not files:
            files = list_renamed_files(path)
            renamed += files
        if not files and not path.is_dir() and not glob.has_magic(str(path)):
            files = [path]  # Reading it gives the system's reason.
        if not files:
            problem = "this pattern matches no result file"
            if path.is_dir():
                problem = f"this folder has no {RESULT_FILES}, and no other file with VBench's format"
            raise ConfigError(f"--import {path}: {problem}. Pass the folder that VBench wrote to, or a result file")
        expanded += [(model, file) for file in files]
    log_renamed_files(renamed)
    return expanded


def list_result_files(path: Path) -> list[Path]:
    """Return the file at a path, or the result files below a folder or behind a pattern.

    They are sorted by name, so the latest of VBench's timestamped files comes last.
    """
    files: set[Path] = set()
    for match in match_paths(path):
        if match.is_dir():
            files.update(_match_pattern(Path(glob.escape(str(match)), "**", RESULT_FILES)))
        elif match == path or not match.name.endswith(PROMPT_FILE_SUFFIX):
            files.add(match)
    return _sort_by_name(files)


def list_renamed_files(path: Path) -> list[Path]:
    """Return the JSON files with VBench's format below a folder, or below the folders behind a pattern."""
    files: set[Path] = set()
    for folder in filter(Path.is_dir, match_paths(path)):
        files.update(filter(Path.is_file, _match_pattern(Path(glob.escape(str(folder)), "**", "*.json"))))
    return [file for file in _sort_by_name(files) if _has_vbench_format(file)]


def log_renamed_files(files: Sequence[Path]) -> None:
    """Say which files of `list_renamed_files` are read, if there are any."""
    if files:
        names = to_one_line(abbreviate([str(file) for file in files], 3))
        log_message(f"note: found no {RESULT_FILES}, so the JSON files with VBench's format are read: {names}")


def _has_vbench_format(file: Path) -> bool:
    """Return whether a file lists videos as VBench does. One that may be damaged gets a note."""
    try:
        results = load_result_file(file)
    except ConfigError as error:
        is_unreadable = error.__cause__ is not None
        if is_unreadable or _mentions_video_results(file):
            log_message(to_one_line(f"note: skipped {file}, because importing it fails: {error}"))
        return False
    return bool(results.paths) or results.is_empty


def _mentions_video_results(file: Path) -> bool:
    with file.open("rb") as stream:
        return b'"video_results"' in stream.read(2**16)


def _sort_by_name(files: Iterable[Path]) -> list[Path]:
    return sorted(files, key=lambda file: (file.name, file))


def match_paths(path: Path) -> list[Path]:
    """Return a path that exists, or else the existing paths that it matches as a pattern."""
    if os.path.exists(path):  # noqa: PTH110
        return [path]
    return sorted({match for match in _match_pattern(path) if match.exists()})


def _match_pattern(pattern: Path) -> Iterator[Path]:
    """Yield the matches of a pattern. As in a shell, it skips hidden files, such as the `._` files of macOS."""
    if "**" not in pattern.parts:
        yield from map(Path, glob.glob(str(pattern)))  # noqa: PTH207
        return
    position = pattern.parts.index("**")  # The recursion of `glob` does not end if links form loops.
    rest = pattern.parts[position + 1 :] or ("*",)
    for root in _match_pattern(Path(*pattern.parts[:position])):
        for folder in _walk_folders(root, set()):
            yield from _match_pattern(Path(glob.escape(str(folder)), *rest))


def _walk_folders(folder: Path, followed: set[Path]) -> Iterator[Path]:
    """Yield a folder and all below it. A link is skipped if it leads upward, or to one of the `followed` targets."""
    yield folder
    for subfolder in sorted(filter(Path.is_dir, _match_pattern(Path(glob.escape(str(folder)), "*")))):
        if subfolder.is_symlink():
            target = subfolder.resolve()
            if target in followed or folder.resolve().is_relative_to(target):
                continue
            followed.add(target)
        yield from _walk_folders(subfolder, followed)
