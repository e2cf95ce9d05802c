"""Record per user that `fetch degradation` was run. This makes SigLIP the default variant of `score`.

The presence of the weights is deliberately not enough. They may be in the hub cache for another purpose, and that must
not change anybody's scores.
"""

from __future__ import annotations

import os
from pathlib import Path

from bench.errors import ConfigError
from metrics.features.cache import default_folder


def marker_path() -> Path | None:
    """Return the file that records the download, or None if the user has no cache directory."""
    features = default_folder()
    return None if features is None else features.parent / "degradation-siglip"


def record_fetch(weights_dir: str) -> Path:
    """Record that SigLIP was fetched into `weights_dir` (empty for the hub cache), and return the marker file.

    Raises:
        ConfigError: The marker file cannot be written.
    """
    marker = marker_path()
    problem = "SigLIP was downloaded, but could not be made the default of `score`"
    advice = "Set XDG_CACHE_HOME to a writable directory and run the command again."
    if marker is None:
        raise ConfigError(f"{problem}: this user has no home directory. {advice}")
    try:
        marker.parent.mkdir(parents=True, exist_ok=True)
        marker.write_bytes(os.fsencode(Path(weights_dir).absolute()) if weights_dir else b"")
    except OSError as error:
        raise ConfigError(f"{problem}: cannot write {marker} ({error.strerror}). {advice}") from error
    return marker


def read_fetched_dir() -> str | None:
    """Return the directory that SigLIP was fetched into: empty for the hub cache, None if it was never fetched."""
    marker = marker_path()
    if marker is None or not os.access(marker, os.R_OK):
        return None
    return os.fsdecode(marker.read_bytes())
