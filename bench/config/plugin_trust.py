"""Remember which plugin files this user has loaded, so that a report may import them without being asked to."""

import contextlib
import hashlib
from pathlib import Path

from bench.config.importing.file_versions import locate_cache_entry


def trust_plugin(path: Path, digest: str) -> None:
    """Mark a plugin file with this SHA-256 as trusted."""
    if (marker := _trust_marker_path(path, digest)) is not None:
        with contextlib.suppress(OSError):  # Without the marker, the user must pass the file to `report`.
            marker.parent.mkdir(parents=True, exist_ok=True)
            marker.touch()


def is_trusted_plugin(file: str) -> bool:
    """Return whether this user has loaded a plugin file before, at the same path and with the same content.

    A run.json lists plugin files too, but it may come from someone else, and importing a file executes it.
    """
    path = Path(file)
    if not path.is_absolute() or not path.is_file():
        return False
    try:
        marker = _trust_marker_path(path, hashlib.sha256(path.read_bytes()).hexdigest())
    except OSError:
        return False
    return marker is not None and marker.is_file()


def _trust_marker_path(path: Path, digest: str) -> Path | None:
    """Return the path of the empty file that marks a plugin file as trusted, or None without a cache directory."""
    return locate_cache_entry("plugins", f"{path.resolve()}\n{digest}")
