"""Combine the weights that the methods and metrics of a run lack into one download."""

from collections.abc import Collection, Sequence
from dataclasses import dataclass, field

from bench._system.console import count_noun
from bench._system.devices import describe_device_problem, get_device_type
from bench.config.catalog import FIRST_CHUNK, Catalog
from bench.planning.grid import Grid
from bench.planning.programs import program_skip_reasons
from bench.planning.readiness import list_blocking_weights, methods_without_torch, missing_weights
from bench.store.cell import Cell
from bench.store.store import Store
from generators.weights import MissingWeightsError, Weights, fetch_command, find_weights, required_weights


@dataclass
class Downloads:
    """The missing weights of a run.

    Attributes:
        weights_dir: The value of `--weights-dir`.
        names: The arguments of the `fetch` command.
        entries: The weights that this command downloads. Weights that several models share appear once.
        unavailable: The reason for each method or metric that this command does not enable.
    """

    weights_dir: str
    names: list[str] = field(default_factory=list)
    entries: list[Weights] = field(default_factory=list)
    unavailable: dict[str, str] = field(default_factory=dict)

    @property
    def size_gb(self) -> float:
        """The size of the download."""
        return sum(entry.size_gb for entry in self.entries)

    @property
    def disk_gb(self) -> float:
        """The disk space of the downloaded files and of their converted copies."""
        return self.size_gb + sum(entry.converted_gb for entry in self.entries)

    def add(self, name: str, errors: Collection[MissingWeightsError], base_name: str = "") -> None:
        """Add the weights that a method or metric lacks, unless some of them cannot be fetched by name."""
        listed_name = base_name or name
        needed = []
        for error in errors:
            if error.entry is None or error.entry not in required_weights(error.entry.methods[0]):
                self.unavailable[name] = str(error)
                return
            needed.append(error.entry)
        for entry in needed:
            if entry not in self.entries:
                self._add_argument(listed_name if listed_name in entry.methods else entry.methods[0])

    def _add_argument(self, name: str) -> None:
        if name not in self.names:
            self.names.append(name)
        for entry in required_weights(name):
            if entry not in self.entries and find_weights(entry, self.weights_dir) is None:
                self.entries.append(entry)


def find_downloads(grid: Grid, catalog: Catalog, methods: Collection[str], needs_start: Collection[str]) -> Downloads:
    """Return the weights that `methods` and the grid's metrics lack.

    `needs_start` lists the methods whose first chunks have yet to be generated.
    """
    weights_dir = grid.profile.run.weights_dir
    downloads = Downloads(weights_dir)
    if needs_start:
        downloads.add(FIRST_CHUNK, list_blocking_weights(FIRST_CHUNK, grid, catalog))
    first_chunk_problem = downloads.unavailable.pop(FIRST_CHUNK, "")
    program_problems = program_skip_reasons(grid, catalog)
    for name in methods:
        if name in program_problems:
            downloads.unavailable[name] = program_problems[name]
            continue
        if first_chunk_problem and name in needs_start:
            downloads.unavailable[name] = f"first chunk: {first_chunk_problem}"
            continue
        downloads.add(name, list_blocking_weights(name, grid, catalog), grid.get_base_name(name))
    for name, settings in grid.metrics.items():
        downloads.add(name, [error for _, error in missing_weights(name, settings, weights_dir)])
    return downloads


def describe_needed_download(grid: Grid, catalog: Catalog, store: Store, skipped: Sequence[Cell]) -> str:
    """Say how much there is to download for the skipped videos of a run, or return "" if no download helps them.

    A missing GPU is named before the command, because it makes the download pointless.
    """
    if not skipped:
        return ""
    methods = dict.fromkeys(cell.method for cell in skipped)
    needs_start = {cell.method for cell in skipped if cell.start_key and not store.first_chunks.exists(cell.start_key)}
    downloads = find_downloads(grid, catalog, methods, needs_start)
    without_torch = methods_without_torch(grid, catalog)
    hopeless = {*downloads.unavailable, *without_torch, *(needs_start if FIRST_CHUNK in without_torch else ())}
    enabled = [name for name in methods if name not in hopeless]
    if not enabled or not downloads.names:
        return ""
    sentences = [
        f"the weights of {count_noun(len(enabled), 'model')} are missing. "
        f"This run needs a download of {downloads.size_gb:.1f} GB"
    ]
    if problem := _describe_missing_gpu(grid, enabled):
        sentences.append(f"It also needs a GPU, but no usable GPU was found: {problem}")
    sentences.append(f"To download everything, run `{fetch_command(downloads.names, downloads.weights_dir)}`")
    return ". ".join(sentences)


def _describe_missing_gpu(grid: Grid, methods: Collection[str]) -> str:
    """Return why this machine lacks a CUDA GPU that the methods or their first chunks use, or "" if it does not."""
    if grid.profile.run.has_remote_workers:  # A cluster's hardware is unknown here.
        return ""
    devices = [settings.get("device") for settings in grid.select_with_first_chunk(methods).values()]
    uses_gpu = any(get_device_type(device) == "cuda" for device in devices)
    return describe_device_problem("cuda") if uses_gpu else ""
