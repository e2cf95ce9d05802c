"""Record the local files that a plugin runs and reads, as they are at that moment.

Python reports both through audit events. Files that compiled libraries open raise none, except for those that
`bench.config.importing.file_events` covers.
"""

from __future__ import annotations

import inspect
import os
import re
import sys
import time
import traceback
from collections.abc import Sequence
from itertools import dropwhile
from pathlib import Path
from typing import Any, NamedTuple

from bench._system.file_state import read_state
from bench.config.importing.file_events import READLINK_EVENT
from bench.config.importing.file_versions import FileVersion
from bench.config.importing.local_imports import is_local

LOG_EXTENSIONS = frozenset({".err", ".log", ".out"})
OUTPUT_EXTENSIONS = LOG_EXTENSIONS | {".csv", ".gif", ".jpg", ".jsonl", ".mkv", ".mp4", ".png", ".pyc"}
"""Extensions of the files that training or generation writes, and that do not define the model."""

WEIGHT_EXTENSIONS = frozenset({".ckpt", ".gguf", ".onnx", ".pt", ".pth", ".safetensors"})
"""Extensions of the files that count wherever they are."""

CHECKPOINT_EXTENSIONS = WEIGHT_EXTENSIONS | {".bin", ".distcp", ".h5", ".msgpack", ".npz", ".pkl"}
"""Extensions of model weights. Compilers and libraries keep their caches in some of these formats, too."""

CACHE_FOLDER = re.compile(r"^\.|cache|^torchinductor|^triton", re.IGNORECASE)
"""The names of the folders that hold such caches."""

LISTING_EVENTS = frozenset({"os.listdir", "os.scandir"})
FILE_EVENTS = frozenset({"exec", "open", READLINK_EVENT, *LISTING_EVENTS})

LISTING_MODULES = ("glob", "os", "pathlib")
"""The modules that list folders for their callers."""

IMPORT_SYSTEM = ("importlib", "_frozen_importlib", "pkgutil", "bench.", "generators.weights.")
"""Prefixes of the modules that list folders in search of code, or to see whether a download is complete."""

MAX_DATA_FILES = 256
"""The number of files other than code that are recorded. A model reads fewer; a dataset takes too long."""

MAX_SEARCH_DEPTH = 3
"""The number of levels above a checkpoint at which a listed folder counts, as in runs/STEP/transformer/FILE."""


class Search(NamedTuple):
    """A folder that a plugin has listed to find a checkpoint, and the files there with the same extension."""

    folder: Path
    pattern: str
    candidates: tuple[Path, ...]


class FileLog:
    """The files of one plugin.

    Attributes:
        source: The plugin's own file or package, or None for an installed plugin.
        used: The files that it has run or read.
        named: The files that its settings and import statements name, as they were when it was constructed.
        written: The files that it has written. They are outputs or caches, and no part of its identity.
        searched: For each checkpoint that it has found by listing a folder, such as the newest one, that search.
        listed_folders: The folders that it has listed.
        weights_folders: The forms of its `weights_dir`, whose files count like those of its project.
    """

    def __init__(self, source: Path | None) -> None:
        self.source = source
        self.used: dict[Path, FileVersion] = {}
        self.named: dict[Path, FileVersion] = {}
        self.written: set[Path] = set()
        self.searched: dict[Path, Search] = {}
        self.weights_folders: list[Path] = []
        self.listed_folders: set[Path] = set()
        self._link_targets: dict[Path, Path] = {}
        self._started_ns = time.time_ns()
        self._num_data_files = 0

    def copy_events(self, other: FileLog) -> None:
        """Replace the recorded events with copies of the events in another log."""
        self.used = dict(other.used)
        self.written = set(other.written)
        self.searched = dict(other.searched)
        self.listed_folders = set(other.listed_folders)
        self._link_targets = dict(other._link_targets)

    def inherit(self, other: FileLog) -> None:
        """Add the files of another log. A module that is imported only once may have cached their content."""
        self.used = {path: version for path, version in other.used.items() if path != self.source} | self.used
        self.named = other.named | self.named
        self.written |= other.written
        self.searched = other.searched | self.searched

    def is_current(self) -> bool:
        """Return whether all files are unchanged. The plugin's own file does not count: it is always run again."""
        versions = (*self.named.values(), *self.used.values())
        ignored = {self.source, *self.written}
        return all(version.is_current() for version in versions if version.path not in ignored)

    def add_code(self, path: Path) -> None:
        """Record a module that is about to run."""
        self.used[path] = FileVersion(path)

    def add_event(self, event: str, arguments: tuple[Any, ...], folders: Sequence[Path]) -> None:
        """Record the file of one of `FILE_EVENTS`. Outside `folders`, only code and checkpoints count."""
        name = getattr(arguments[0], "co_filename", None) if event == "exec" else arguments[0]
        if name is None and event in LISTING_EVENTS:
            name = os.curdir
        if not isinstance(name, str | bytes | os.PathLike):
            return
        path = normalize_path(os.fsdecode(name))
        if event == "exec":
            if path.suffix == ".py" and path not in self.used and self._is_input(path):
                self.add_code(path)
        elif event == READLINK_EVENT:
            self._link_targets[path] = path.resolve()
        elif event in LISTING_EVENTS:
            if not _is_called_by_import_system():
                self.listed_folders.add(path)
        else:
            open_flags = arguments[2]  # The event "open" has the path, the mode and the flags of `os.open`.
            if open_flags & (os.O_WRONLY | os.O_CREAT):
                self.written.add(path)
            elif path.suffix != ".py" and path not in self.written:  # Tracebacks read the source of any caller.
                self._add_data(path, [*self.weights_folders, *folders])

    def _add_data(self, path: Path, folders: Sequence[Path]) -> None:
        if path in self.used:
            if not self.used[path].is_current():
                self.used[path] = FileVersion(path)
        elif path in self.named:
            self.used[path] = self.named[path] if self.named[path].is_current() else FileVersion(path)
        elif self._num_data_files < MAX_DATA_FILES and _may_define_model(path, folders) and self._is_input(path):
            self._num_data_files += 1
            self.used[path] = FileVersion(path)
            if path.name == "config.json":  # A library may have imported `safe_open` before it raised events.
                self.used |= {file: FileVersion(file) for file in path.parent.glob("*.safetensors")}
            if path.suffix in CHECKPOINT_EXTENSIONS:
                self._add_origin(path)

    def _add_origin(self, checkpoint: Path) -> None:
        """Record the link or the folder through which the plugin has found a checkpoint. Both change with training."""
        for link, target in self._link_targets.items():
            if checkpoint.is_relative_to(target):
                through_link = link / checkpoint.relative_to(target)
                self.used.setdefault(through_link, FileVersion(through_link))
        listed = [folder for folder in checkpoint.parents[:MAX_SEARCH_DEPTH] if folder in self.listed_folders]
        if listed:
            folder = listed[-1]
            pattern = "*/" * checkpoint.parents.index(folder) + f"*{checkpoint.suffix}"
            self.searched[checkpoint] = Search(folder, pattern, tuple(folder.glob(pattern)))

    def _is_input(self, path: Path) -> bool:
        """Return whether a file is local and not the plugin's own product, as a file from `torch.save` would be."""
        state = read_state(path)
        if state is None or not state.size or not is_local(path):
            return False
        return path in self.named or state.changed_ns < self._started_ns


def _is_called_by_import_system() -> bool:
    """Return whether the current audit event comes from a search for modules, and not from the plugin's own code."""
    callers = (str(frame.f_globals.get("__name__")) for frame, _ in traceback.walk_stack(inspect.currentframe()))
    outside_audit_hook = dropwhile(lambda module: module.startswith(__package__), callers)
    caller = next((module for module in outside_audit_hook if module.partition(".")[0] not in LISTING_MODULES), "")
    return caller.startswith(IMPORT_SYSTEM)


def _may_define_model(path: Path, folders: Sequence[Path]) -> bool:
    """Return whether a file is a checkpoint, or is a visible part of the plugin's project."""
    if _is_checkpoint(path):
        return True
    is_output = path.suffix in OUTPUT_EXTENSIONS
    is_package_metadata = path.parent.suffix in (".dist-info", ".egg-info")
    return not is_output and not is_package_metadata and _is_visible_in_project(path, folders)


def _is_checkpoint(path: Path) -> bool:
    """Return whether a file holds weights. If its extension is ambiguous, its name or its folder decides."""
    if path.suffix not in CHECKPOINT_EXTENSIONS:
        return False
    if path.suffix in WEIGHT_EXTENSIONS or "model" in path.stem:
        return True
    is_in_cache = any(map(CACHE_FOLDER.search, path.parent.parts))
    return not is_in_cache and not path.is_relative_to(sys.prefix)


def _is_visible_in_project(path: Path, folders: Sequence[Path]) -> bool:
    """Return whether a file is in one of a project's folders, and neither hidden nor in its virtual environment."""
    for folder in folders:
        is_part_of_python = path.is_relative_to(sys.prefix) and not folder.is_relative_to(sys.prefix)
        is_root = folder == folder.parent
        if path.is_relative_to(folder) and not is_root and not is_part_of_python:
            return not any(part.startswith(".") for part in path.relative_to(folder).parts)
    return False


def normalize_path(path: str | Path) -> Path:
    """Return an absolute path without "..". Links stay, so that a moved link counts as a change."""
    return Path(os.path.abspath(path))  # noqa: PTH100 - `Path.resolve` would follow links
