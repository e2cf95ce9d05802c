"""Record per user that `fetch degradation` was run. This makes the downloaded model the default variant.

The presence of the weights is deliberately not enough. They may be in the hub cache for another purpose, and that must
not change anybody's scores.
"""

import os
from importlib.util import find_spec
from pathlib import Path

from bench._system.console import join_words, log_message
from bench.errors import ConfigError
from generators.weights import MissingWeightsError, resolve_weights
from metrics.cards import metrics_with_trait
from metrics.features.cache import default_folder
from metrics.stability import DEGRADATION, STABLE_TIME
from metrics.stability.variants import DINOV2, LABELS, SIGLIP, TEXTURE

MARKER_NAMES = {DINOV2: "degradation-dinov2", SIGLIP: "degradation-siglip"}


VARIANT_METRICS = (DEGRADATION, STABLE_TIME)
"""The metrics that have variants. They always use the same one."""


DINOV2_METRICS = metrics_with_trait("shares_dinov2")
"""The metrics that read the DINOv2 features of `degradation`."""


REQUIRED_PACKAGES = {DINOV2: ("safetensors",), SIGLIP: ("torch", "transformers")}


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


def choose_fetched_model(weights_dir: str = "") -> str:
    """Return the `model` setting of the fetched variant, or `texture` with a note if that variant cannot run here."""
    fetched = read_fetched()
    if fetched is None:
        return TEXTURE
    variant, fetched_dir = fetched
    note = f"note: degradation uses the {TEXTURE} variant, because"
    if missing := [package for package in REQUIRED_PACKAGES[variant] if find_spec(package) is None]:
        log_message(f"{note} {LABELS[variant]} needs {join_words(missing)}. Run `pip install {' '.join(missing)}`.")
        return TEXTURE
    if not any(_find_weights(variant, directory) for directory in (weights_dir, fetched_dir)):
        log_message(
            f"{note} the fetched {LABELS[variant]} weights are gone. "
            "Run `python -m bench fetch degradation` to download them again."
        )
        return TEXTURE
    return locate_fetched_weights(variant, weights_dir)


def locate_fetched_weights(variant: str, weights_dir: str) -> str:
    """Return a variant's hub name, or its path if it is only in the directory that `fetch --weights-dir` used."""
    fetched = read_fetched()
    if fetched is None or _find_weights(variant, weights_dir):
        return variant
    return _find_weights(variant, fetched[1]) or variant


def _find_weights(variant: str, weights_dir: str) -> str:
    try:
        return str(resolve_weights(variant, weights_dir))
    except MissingWeightsError:
        return ""
