"""Fingerprint the local files of a method: the modules that it imports, and the files that its settings name.

If such a file is a configuration, the files that it names are included as well.

Fingerprints are stored with each video but enter no cache key, so a changed file never discards a finished video.
`bench.planning.changed_files` compares them.
"""

# ruff: noqa: PTH111, PTH112, PTH113, PTH120, PTH202 - unlike pathlib, os.path accepts any text, such as a long prompt

from __future__ import annotations

import hashlib
import os
import re
import sys
from collections.abc import Iterator, Mapping
from contextlib import suppress
from itertools import islice, pairwise
from os.path import dirname, expanduser, getsize, isdir, isfile, normpath, relpath
from pathlib import Path
from typing import Any

from baselines.adapters.program.command import Command
from bench.config.discovery import find_user_package, format_origin, list_python_files
from bench.config.profile import Settings
from bench.planning.local_imports import find_local_imports, is_local
from bench.store.files import is_visible
from bench.store.run_info import ENVIRONMENT

BLOCK_BYTES = 2**16
MAX_BLOCKS = 256
"""The number of blocks that are read from one file. They cover all of a file of up to 16 MiB."""

MAX_FOLDER_FILES = 256
"""The number of files and subfolders that are read in a folder. A checkpoint has fewer; a dataset takes too long."""

IGNORED_SETTINGS = frozenset({"device", "dtype", "weights_dir", ENVIRONMENT})
LOG_EXTENSIONS = frozenset({".err", ".log", ".out"})
OUTPUT_EXTENSIONS = LOG_EXTENSIONS | {".csv", ".gif", ".jpg", ".jsonl", ".mkv", ".mp4", ".png", ".pyc"}
"""Extensions of the files in a folder that training or generation writes, and that do not define the model."""

CHECKPOINT_EXTENSIONS = frozenset(
    {".bin", ".ckpt", ".distcp", ".gguf", ".h5", ".msgpack", ".npz", ".onnx", ".pkl", ".pt", ".pth", ".safetensors"}
)
CONFIGURATION_EXTENSIONS = frozenset({".cfg", ".conf", ".ini", ".json", ".sh", ".toml", ".yaml", ".yml"})
MAX_CONFIGURATION_BYTES = 2**18
"""A larger file is data, such as a vocabulary or a list of prompts."""

CONFIGURATION_TOKEN = re.compile(
    r"""
    \#.*                                                      # a comment
    | (?P<text> "[^"\n]*" | '[^'\n]*' | [^\s"'=:,()\[\]{}]+ )  # a quoted string or a word,
      (?P<separator> [ \t]*[:=] )?                            # which is a key if a separator follows
    """,
    re.VERBOSE,
)
"""No parser would do, because a template is not valid YAML or JSON until its placeholders are filled."""

TIME_RESOLUTIONS_NS = (1, 100, 10**3, 10**6, 10**9, 2 * 10**9)
"""The steps to which file systems, archives and copying tools round a modification time."""


def find_method_files(cls: type[Any], settings: Settings) -> dict[str, Path]:
    """Return the local files and folders of a method by their names in messages. Built-in code is left out."""
    if issubclass(cls, Command):
        return _find_program_files(settings)
    files = _find_named_files([value for name, value in settings.items() if name not in IGNORED_SETTINGS], Path())
    source = getattr(sys.modules.get(cls.__module__), "__file__", None)
    if source and is_local(Path(source).absolute()):
        files |= {Path(source).name: Path(source), **find_local_imports(Path(source), Path())}
    return files | find_package_files(cls)


def find_package_files(cls: type[Any]) -> dict[str, Path]:
    """Return the user's package in `baselines/` that defines a method, followed by its Python files."""
    package = find_user_package(cls.__module__)
    if package is None:
        return {}
    origin = Path(format_origin(package))
    return {str(origin / path.relative_to(package)): path for path in (package, *list_python_files(package))}


def _find_program_files(settings: Settings) -> dict[str, Path]:
    """Return the files that the command line, the templates and the environment of an external program name."""
    folder = Path(expanduser(settings["cwd"]))
    program, *arguments = settings["argv"]
    names = [*arguments, *(argument.partition("=")[2] for argument in arguments)]
    if not Path(program).is_absolute() or Path(program).suffix in (".py", ".sh"):  # Otherwise it is an interpreter.
        names.append(program)
    for option, module in pairwise(arguments):
        if option == "-m":
            names += [module.replace(".", "/") + ending for ending in (".py", "/__main__.py")]
    files = _find_named_files(names, folder)
    for template in settings.get("files", {}).values():
        _add_configured_files(files, template, folder)
    for variable, value in settings[ENVIRONMENT].items():
        if isfile(folder / value):
            files[f"${variable}"] = folder / value  # The values of variables are never stored.
            _follow_references(files, folder / value, folder)
    return files


def _find_named_files(value: object, folder: Path) -> dict[str, Path]:
    """Return the paths that the strings in a setting name, with the content of folders and the files they refer to."""
    files: dict[str, Path] = {}
    for name in _list_strings(value):
        path = folder / expanduser(name)
        if isfile(path) and path.suffix not in LOG_EXTENSIONS:
            files[name] = path
            _follow_references(files, path, folder)
        else:
            files |= _list_folder(name, folder)
    return files


def _follow_references(files: dict[str, Path], file: Path, folder: Path) -> None:
    """Add the local imports of a script, or the files that a configuration names, to `files`."""
    if file.suffix == ".py":
        files |= find_local_imports(file, folder)
    is_python_configuration = file.suffix == ".py" and "config" in relpath(file, folder)
    if file.suffix in CONFIGURATION_EXTENSIONS or is_python_configuration:
        with suppress(OSError):  # The method reports this error if it uses the file.
            if getsize(file) <= MAX_CONFIGURATION_BYTES:
                text = file.read_text("utf-8", errors="replace")
                _add_configured_files(files, text, folder, dirname(relpath(file, folder)))


def _add_configured_files(files: dict[str, Path], text: str, folder: Path, own_folder: str = "") -> None:
    """Add the files and the folders of checkpoints that the values in a configuration name to `files`.

    Args:
        folder: The working directory, to which the values are relative.
        own_folder: The configuration's folder, relative to `folder`. A base configuration is often named from there.
    """
    tokens = CONFIGURATION_TOKEN.finditer(text)
    for value in dict.fromkeys(token["text"].strip("\"'") for token in tokens if _is_value(token)):
        for name in dict.fromkeys([normpath(value), normpath(Path(own_folder, value))]):
            path = folder / expanduser(name)
            if name in files or path.suffix in OUTPUT_EXTENSIONS:
                continue
            if isfile(path):
                files[name] = path
                _follow_references(files, path, folder)
        content = _list_folder(value, folder)
        if any(map(is_checkpoint, content)):  # Other folders hold data or outputs, or match a word by chance.
            files |= content


def _is_value(token: re.Match[str]) -> bool:
    return bool(token["text"]) and not token["separator"]


def is_checkpoint(name: str) -> bool:
    """Return whether a file name has an extension of model weights."""
    return Path(name).suffix in CHECKPOINT_EXTENSIONS


def _list_folder(name: str, folder: Path) -> dict[str, Path]:
    """Return the folder `name` and its first files, or nothing if it is missing or contains the working directory."""
    path = folder / expanduser(name)
    if not isdir(path) or folder.resolve().is_relative_to(path.resolve()):
        return {}
    files = islice(_walk_model_files(path), MAX_FOLDER_FILES)
    return {name: path} | {str(name / file.relative_to(path)): file for file in files}


def _list_strings(value: object) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, Mapping | list | tuple):
        for item in value.values() if isinstance(value, Mapping) else value:
            yield from _list_strings(item)


def _walk_model_files(folder: Path) -> Iterator[Path]:
    """Yield the files below a folder in a fixed order, without hidden files, outputs and results folders."""
    for parent, folders, names in islice(os.walk(folder), MAX_FOLDER_FILES):
        if "run.json" in names and "cells" in folders:
            folders.clear()
            continue
        folders[:] = sorted(filter(is_visible, folders))
        for name in sorted(filter(is_visible, names)):
            if Path(name).suffix not in OUTPUT_EXTENSIONS and ".tfevents." not in name:
                yield Path(parent, name)


def fingerprint_files(files: Mapping[str, Path]) -> dict[str, str]:
    """Return the fingerprint of each readable file. A folder's is its real name, which shows that a link has moved."""
    fingerprints = {}
    for name, path in files.items():
        with suppress(OSError):  # The method reports this error if it uses the file.
            if isdir(path):
                fingerprints[name] = path.resolve().name
            elif isfile(path):
                fingerprints[name] = _fingerprint_file(path)
    return fingerprints


def _fingerprint_file(path: Path) -> str:
    """Return the hash of a small file. For a large one, return "hash of evenly spaced blocks/modification time"."""
    status = path.stat()
    with path.open("rb") as file:
        if status.st_size <= MAX_BLOCKS * BLOCK_BYTES:
            return hashlib.sha256(file.read(status.st_size)).hexdigest()[:16]
        digest = hashlib.sha256(str(status.st_size).encode())
        for block in range(MAX_BLOCKS):
            file.seek((status.st_size - BLOCK_BYTES) * block // (MAX_BLOCKS - 1))
            digest.update(file.read(BLOCK_BYTES))
    return f"{digest.hexdigest()[:16]}/{status.st_mtime_ns}"


def has_same_hash(first: str, second: str) -> bool:
    """Return whether two fingerprints differ at most in the modification time."""
    return first.partition("/")[0] == second.partition("/")[0]


def is_unchanged(first: str, second: str) -> bool:
    """Return whether two fingerprints are equal, or one belongs to a copy whose modification time was rounded."""
    times = [int(time) for fingerprint in (first, second) if (time := fingerprint.partition("/")[2]).isdecimal()]
    if len(times) < 2 or not has_same_hash(first, second):
        return first == second
    return any(max(times) - min(times) < step and time % step == 0 for step in TIME_RESOLUTIONS_NS for time in times)
