"""Remember the files that a plugin has both read and written, such as a cache of embeddings.

The videos of one results folder may only have read such a file, while a run in another folder has added to it.
"""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

from bench.config.importing.file_versions import locate_cache_entry
from generators.paths import exists


def remember_update(plugin: str, file: Path) -> None:
    """Note in the user's cache that a plugin's class updates a file."""
    if entry := _locate_entry(plugin, file):
        with suppress(OSError):  # Without the entry, only the folder that holds this video knows.
            entry.parent.mkdir(parents=True, exist_ok=True)
            entry.touch()


def is_updated_by(plugin: str, file: Path) -> bool:
    """Return whether a plugin's class has updated a file in any run of this user."""
    entry = _locate_entry(plugin, file)
    return entry is not None and exists(entry)


def _locate_entry(plugin: str, file: Path) -> Path | None:
    return locate_cache_entry("updated", f"{plugin} {file.resolve()}")
