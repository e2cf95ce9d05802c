"""Remember the files that a plugin has both read and written, such as a cache of embeddings.

The videos of one results folder may only have read such a file, while a run in another folder has added to it. A model
may also save the file only when it exits, after its last video.
"""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

from bench.config.importing.file_log import FileLog
from bench.config.importing.file_versions import locate_cache_entry
from generators.paths import exists


def remember_updates(log: FileLog) -> None:
    """Note in the user's cache which files a plugin has updated."""
    for entry in filter(None, map(_locate_entry, log.used.keys() & log.written)):
        with suppress(OSError):  # Without the entry, only the folder that holds this video knows.
            entry.parent.mkdir(parents=True, exist_ok=True)
            entry.touch()


def is_updated(file: Path) -> bool:
    """Return whether a plugin has updated a data file in any run of this user."""
    entry = None if file.suffix == ".py" else _locate_entry(file)
    return entry is not None and exists(entry)


def _locate_entry(file: Path) -> Path | None:
    return locate_cache_entry("updated", str(file.resolve()))
