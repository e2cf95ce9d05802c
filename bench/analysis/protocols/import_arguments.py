"""Find the result files that the values of `--import` name."""

import glob
from collections.abc import Sequence
from pathlib import Path

from bench.errors import ConfigError

RESULT_FILES = "*eval_results.json"
"""The names of VBench's result files."""

PROMPT_FILE_SUFFIX = "_full_info.json"
"""VBench writes such a list of prompts beside each result file."""


def parse_import_argument(argument: str) -> tuple[str, Path]:
    """Split `[MODEL=]PATH` into the model (empty if not given) and the path."""
    model, equals, path = argument.partition("=")
    if not equals or Path(argument).exists():  # A file name may contain "=".
        return "", Path(argument)
    return model, Path(path)


def expand_imports(arguments: Sequence[str]) -> list[str]:
    """Return one `[MODEL=]FILE` for each file that the arguments name, also through a folder or a pattern.

    The files of one argument are sorted by name, so the latest of VBench's timestamped files comes last.

    Raises:
        ConfigError: A folder or a pattern has no result file.
    """
    expanded = []
    for model, path in map(parse_import_argument, arguments):
        files = _list_files(path)
        if not files:
            problem = f"this folder has no {RESULT_FILES}" if path.is_dir() else "this pattern matches no result file"
            raise ConfigError(f"--import {path}: {problem}. Pass the folder that VBench wrote to, or a result file")
        prefix = f"{model}=" if model else ""
        expanded += [f"{prefix}{file}" for file in sorted(files, key=lambda file: (file.name, file))]
    return expanded


def _list_files(path: Path) -> set[Path]:
    """Return the result files in a folder or behind a pattern. Any other path is a file, even if it is missing."""
    if path.is_dir():
        # Unlike `Path.glob`, this skips hidden files, such as the `._` files that macOS adds to a copy.
        return {path / name for name in glob.glob(f"**/{RESULT_FILES}", root_dir=path, recursive=True)}  # noqa: PTH207
    if path.exists() or not glob.has_magic(str(path)):
        return {path}
    files: set[Path] = set()
    for match in glob.glob(str(path), recursive=True):  # noqa: PTH207
        if not match.endswith(PROMPT_FILE_SUFFIX) and Path(match).exists():
            files |= _list_files(Path(match))
    return files
