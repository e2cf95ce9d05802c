"""Find the files that a method's settings name, but that did not produce its video."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from pathlib import Path

from bench.config.importing.file_log import FileLog
from bench.identity.comparison import is_checkpoint
from bench.identity.named_files import HUB_PREFIX
from generators.paths import is_dir

NOTE_EXTENSIONS = frozenset({".md", ".rst", ".txt"})


def list_unloaded_files(named: Mapping[str, Path], log: FileLog) -> Iterator[str]:
    """Yield the names of the files and folders whose changes cannot affect the method.

    If the method has opened weights in a folder, only the opened files count, and the folder's other checkpoints only
    if it has listed the folder. Otherwise a program or a compiled library may have read any file there except notes.
    """
    unopened = {name: path for name, path in named.items() if path in log.named and path not in log.used}
    for name, path in unopened.items():
        if not is_checkpoint(path.name) and path.suffix != ".py" and not log.named[path].is_current():
            yield name  # A program has written it during the video.
    for folder_name, folder in named.items():
        if not is_dir(folder) or folder == log.source:
            continue
        has_opened_weights = any(path.is_relative_to(folder) and _holds_weights(path) for path in log.used)
        for name, path in unopened.items():
            if path.is_relative_to(folder) and (has_opened_weights or path.suffix in NOTE_EXTENSIONS):
                yield name
        is_listed = any(listed.is_relative_to(folder) for listed in log.listed_folders)
        if folder_name.startswith(HUB_PREFIX) or (has_opened_weights and not is_listed):
            yield folder_name


def _holds_weights(path: Path) -> bool:
    return is_checkpoint(path.name) or path.suffix == ".npy"
