"""Reports what this machine can run: packages and versions, GPU, weights and their licences, methods."""

from __future__ import annotations

import textwrap
from collections.abc import Iterator, Sequence
from importlib.util import find_spec

from bench.config.catalog import Catalog
from bench.config.profile import Profile
from bench.config.provenance import PACKAGES, collect_provenance, installed_version
from bench.errors import BenchError
from bench.planning.grid import metric_settings, plan
from bench.planning.readiness import Machine, disk_gb, list_obstacles, metrics_without_weights
from bench.reporting.terminal.text_table import format_text_table
from generators.weights import Weights, fetch_command, find_weights, weights_table
from metrics.errors import FULL_INSTALL_HINT

WIDTH = 100
"""Columns of the table of weights."""


def describe_machine(catalog: Catalog, profile: Profile) -> Iterator[str]:
    """Yields a report on packages, GPU, released weights and every method, in parts of whole lines."""
    facts, weights_dir = collect_provenance(), profile.run.weights_dir
    yield f"python {facts['python']} on {facts['platform']} ({facts['machine']}), {facts['cpus']} cores"
    yield f"{_gpu()}\n"
    yield (
        format_text_table(
            [("package", "version"), *((name, installed_version(name) or "MISSING") for name in PACKAGES)]
        )
        + "\n"
    )
    yield from _released(weights_dir)
    yield from (f"broken: {name}: {reason}" for name, reason in catalog.broken.items())
    machine = Machine.detect(profile.run.device)
    names = sorted(catalog.with_sections(profile.methods).methods)
    rows = [(name, _first_obstacle(name, catalog, profile, machine)) for name in names]
    yield format_text_table([("method", f"with profile {profile.name}"), *rows])
    yield from metrics_without_weights(metric_settings(catalog, profile), weights_dir)


def describe_readiness(catalog: Catalog, profile: Profile, names: Sequence[str]) -> Iterator[str]:
    """Yields all that these methods lack here, for as many videos as the profile makes."""
    grid, machine = plan(catalog, profile, methods=",".join(names)), Machine.detect(profile.run.device)
    for name in grid.methods:
        reasons = list_obstacles(name, grid, machine)
        yield f"{name}: " + ("cannot run here" if reasons else "can run here")
        yield from (f"  {reason}" for reason in reasons)
        yield f"  its videos take {disk_gb(name, grid):.3g} GB at most"


def _first_obstacle(name: str, catalog: Catalog, profile: Profile, machine: Machine) -> str:
    try:
        reasons = list_obstacles(name, plan(catalog, profile, methods=name), machine) or ["can run"]
    except BenchError as error:
        return str(error)
    return reasons[0] + (f" (and {len(reasons) - 1} more: `doctor {name}`)" if len(reasons) > 1 else "")


def _gpu() -> str:
    if not find_spec("torch"):
        return f"no torch, so no network runs: {FULL_INSTALL_HINT}"
    import torch

    if not torch.cuda.is_available():
        return "no CUDA GPU: profile mini runs here, profile paper needs one"
    properties = torch.cuda.get_device_properties(0)
    return f"GPU {properties.name}, {properties.total_memory / 1e9:.0f} GB"


def _released(weights_dir: str) -> Iterator[str]:
    """Yields the table of released weights, with what each is and its licence below its row."""
    rows = [
        (e.repository, f"{e.size_gb:g}", e.methods[0], "present" if find_weights(e, weights_dir) else "missing")
        for e in weights_table()
    ]
    head, *lines = format_text_table([("released weights", "GB", "NAME", "state"), *rows]).splitlines()
    yield head
    for line, entry in zip(lines, weights_table(), strict=True):
        yield line
        yield textwrap.fill(_about(entry), WIDTH, initial_indent="    ", subsequent_indent="    ")
    yield f"What is missing comes with `{fetch_command(['NAME'], weights_dir)}`.\n"


def _about(entry: Weights) -> str:
    memory = f"; {entry.gpu_gb:g} GB of GPU memory (authors)" if entry.gpu_gb else ""
    gated = "; accept it on the model page first" if entry.gated else ""
    return f"{entry.system}{memory}; licence: {entry.licence}{gated}; commercial use: {entry.commercial}"
