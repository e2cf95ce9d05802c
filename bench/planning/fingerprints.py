"""Fingerprint the local files of a method: the modules that it imports, and the files that its settings name.

Fingerprints are stored with each video but enter no cache key, so a changed file never discards a finished video.
`bench.planning.changed_files` compares them.
"""

# ruff: noqa: PTH111, PTH112, PTH113 - unlike pathlib, os.path accepts any text, such as a long prompt

from __future__ import annotations

import hashlib
import os
import sys
from collections.abc import Iterator, Mapping
from contextlib import suppress
from itertools import islice, pairwise
from os.path import expanduser, isdir, isfile
from pathlib import Path
from typing import Any

from baselines.adapters.program.command import Command
from bench.config.profile import Settings
from bench.planning.local_imports import find_local_imports, is_local
from bench.store.files import is_visible
from bench.store.run_info import ENVIRONMENT

BLOCK_BYTES = 2**16
MAX_BLOCKS = 256
"""The number of blocks that are read from one file. They cover all of a file of up to 16 MiB."""

MAX_FOLDER_FILES = 256
"""The number of files that are fingerprinted in a folder. A checkpoint has fewer, and a dataset would take too long."""

IGNORED_SETTINGS = frozenset({"device", "dtype", "weights_dir", ENVIRONMENT})
LOG_EXTENSIONS = frozenset({".err", ".log", ".out"})
OUTPUT_EXTENSIONS = LOG_EXTENSIONS | {".csv", ".gif", ".jpg", ".jsonl", ".mkv", ".mp4", ".png", ".pyc"}
"""Extensions of the files in a folder that training or generation writes, and that do not define the model."""


def find_method_files(cls: type[Any], settings: Settings) -> dict[str, Path]:
    """Return the local files and folders of a method by their names in messages. Built-in code is left out."""
    if issubclass(cls, Command):
        return _find_program_files(settings)
    files = _find_named_files([value for name, value in settings.items() if name not in IGNORED_SETTINGS], Path())
    source = getattr(sys.modules.get(cls.__module__), "__file__", None)
    if source and is_local(Path(source).absolute()):
        files |= {Path(source).name: Path(source), **find_local_imports(Path(source), Path())}
    return files


def _find_program_files(settings: Settings) -> dict[str, Path]:
    """Return the files that the command line and the environment of an external program name."""
    folder = Path(expanduser(settings["cwd"]))
    program, *arguments = settings["argv"]
    names = [*arguments, *(argument.partition("=")[2] for argument in arguments)]
    if not Path(program).is_absolute() or Path(program).suffix in (".py", ".sh"):  # Otherwise it is an interpreter.
        names.append(program)
    for option, module in pairwise(arguments):
        if option == "-m":
            names += [module.replace(".", "/") + ending for ending in (".py", "/__main__.py")]
    files = _find_named_files(names, folder)
    for variable, value in settings[ENVIRONMENT].items():
        if isfile(folder / value):
            files[f"${variable}"] = folder / value  # The values of variables are never stored.
    return files


def _find_named_files(value: object, folder: Path) -> dict[str, Path]:
    """Return the paths that the strings in a setting name, with the content of folders and the imports of scripts."""
    files: dict[str, Path] = {}
    for name in _list_strings(value):
        path = folder / expanduser(name)
        if isfile(path) and path.suffix not in LOG_EXTENSIONS:
            files[name] = path
            if path.suffix == ".py":
                files |= find_local_imports(path, folder)
        elif isdir(path) and not folder.resolve().is_relative_to(path.resolve()):
            files[name] = path
            for file in islice(_walk_model_files(path), MAX_FOLDER_FILES):
                files[str(name / file.relative_to(path))] = file
    return files


def _list_strings(value: object) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, Mapping | list | tuple):
        for item in value.values() if isinstance(value, Mapping) else value:
            yield from _list_strings(item)


def _walk_model_files(folder: Path) -> Iterator[Path]:
    """Yield the files below a folder in a fixed order, without hidden files, outputs and results folders."""
    for parent, folders, names in os.walk(folder):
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
