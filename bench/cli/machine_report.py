"""Reports what this machine can run: packages and versions, GPU, weights and their licences, methods."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from importlib.util import find_spec

from bench.config.catalog import Catalog, find_plugins
from bench.config.profile import Profile
from bench.config.provenance import PACKAGES, installed, provenance
from bench.grid.grid import metric_settings
from bench.grid.readiness import Machine, metrics_without_weights, readiness
from bench.rendering.text_table import text_table
from generators.weights import (
    find_weights,
    how_to_get,
    weights_table,
)
from metrics.errors import INSTALL_ALL


def examine(profile: Profile) -> Iterator[str]:
    """Yields a report on packages, GPU and released weights, line by line."""
    facts = provenance()
    yield f"python {facts['python']} on {facts['platform']} ({facts['machine']}), {facts['cpus']} cores"
    yield _gpu()
    yield ""
    yield text_table([("package", "version"), *((name, installed(name) or "MISSING") for name in PACKAGES)])
    yield ""
    head = ("released weights", "system", "for", "GB", "GPU GB (authors)", "licence", "commercial", "state")
    yield text_table([head, *_released(profile.run.weights_dir)])
    yield ""
    for name, reason in find_plugins().broken.items():
        yield f"broken: {name}: {reason}"


def examine_methods(catalog: Catalog, profile: Profile, names: Sequence[str] = ()) -> Iterator[str]:
    """Yields whether methods can run here: a line for each, or all that the named ones are missing."""
    found = list(readiness(catalog, profile, Machine.this(profile.run.device), names))
    if not names:
        yield text_table([("method", f"with profile {profile.name}"), *(state.line() for state in found)])
        yield from metrics_without_weights(metric_settings(catalog, profile), profile.run.weights_dir)
    for state in found if names else ():
        yield f"{state.method}: " + ("cannot run here" if state.reasons else "can run here")
        yield from (f"  {reason}" for reason in state.reasons)
        yield f"  its videos take {state.disk_gb:.3g} GB at most"


def _gpu() -> str:
    if not find_spec("torch"):
        return f"no torch, so no network runs: {INSTALL_ALL}"
    import torch

    if not torch.cuda.is_available():
        return "no CUDA GPU: profile mini runs here, profile paper needs one"
    properties = torch.cuda.get_device_properties(0)
    return f"GPU {properties.name}, {properties.total_memory / 1e9:.0f} GB"


def _released(weights_dir: str) -> Iterator[tuple[str, ...]]:
    for entry in weights_table():
        where = find_weights(entry, weights_dir)
        state = "present" if where is not None else how_to_get(entry, weights_dir)
        sizes = (f"{entry.size_gb:g}", f"{entry.gpu_gb:g}" if entry.gpu_gb else "-")
        used = ", ".join(entry.methods)
        yield entry.repository, entry.system, used, *sizes, entry.licence, entry.commercial, state
