"""Record per user that `fetch degradation` was run. This makes the downloaded model the default variant.

The presence of the weights is deliberately not enough. They may be in the hub cache for another purpose, and that must
not change anybody's scores.
"""

from __future__ import annotations

import os
from pathlib import Path

from bench.errors import ConfigError
from metrics.features.cache import default_folder
from metrics.stability.variants import DINOV2, LABELS, SIGLIP

MARKER_NAMES = {DINOV2: "degradation-dinov2", SIGLIP: "degradation-siglip"}


def marker_path(variant: str = DINOV2) -> Path | None:
    """Return the file that records the download of a variant, or None if the user has no cache directory."""
    features = default_folder()
    return None if features is None else features.parent / MARKER_NAMES[variant]


def record_fetch(weights_dir: str, variant: str = DINOV2) -> Path:
    """Record that a variant was fetched into `weights_dir` (empty for the hub cache), and return the marker file.

    Raises:
        ConfigError: The marker file cannot be written.
    """
    marker = marker_path(variant)
    problem = f"{LABELS[variant]} was downloaded, but could not be made the default"
    advice = "Set XDG_CACHE_HOME to a writable directory and run the command again."
    if marker is None:
        raise ConfigError(f"{problem}: this user has no home directory. {advice}")
    try:
        marker.parent.mkdir(parents=True, exist_ok=True)
        for name in MARKER_NAMES.values():
            marker.with_name(name).unlink(missing_ok=True)
        marker.write_bytes(os.fsencode(Path(weights_dir).absolute()) if weights_dir else b"")
    except OSError as error:
        raise ConfigError(f"{problem}: cannot write {marker} ({error.strerror}). {advice}") from error
    return marker


def read_fetched() -> tuple[str, str] | None:
    """Return the variant that was fetched last and its directory (empty for the hub cache), or None if none was."""
    for variant in MARKER_NAMES:
        marker = marker_path(variant)
        if marker is not None and os.access(marker, os.R_OK):
            return variant, os.fsdecode(marker.read_bytes())
    return None
