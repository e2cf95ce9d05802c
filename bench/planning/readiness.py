"""Says whether methods can run on this machine: weights, GPU and its memory, disk."""

from __future__ import annotations

import importlib.util
import shutil
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Self

from bench._system.console import join_words
from bench.config.catalog import Catalog
from bench.config.pretrained_weights import list_hub_models, list_named_weights, resolve_weights_path
from bench.config.profile import Settings
from bench.config.settings import OFFLOAD, WEIGHT_SCHEMES, list_weight_locations
from bench.planning.grid import FIRST_CHUNK, Grid
from generators.weights import (
    MissingWeightsError,
    companion_weights,
    download_instructions,
    fetch_command,
    find_entry,
    find_weights,
    required_weights,
    resolve_weights,
)
from metrics.registry import BUILT_IN, metric_entry_points
from metrics.runtime.availability import OptionalPart

GIGABYTE = 1e9

BYTES_PER_PARAMETER = {"float32": 4, "float16": 2, "bfloat16": 2}
"""Bytes of a parameter, by precision."""


@dataclass(frozen=True)
class Machine:
    """What a method may need of a machine: memory of each GPU and free disk where results go, in 1e9 bytes."""

    gpu_gb: tuple[float, ...]
    free_gb: float

    @classmethod
    def detect(cls, device: str, results: Path = Path()) -> Self:
        """Returns this machine, with results in a folder that need not exist; on a processor nobody asks for GPUs."""
        memory: tuple[float, ...] = ()
        if device.startswith("cuda"):
            from torch import cuda

            memory = tuple(cuda.get_device_properties(i).total_memory / GIGABYTE for i in range(cuda.device_count()))
        folder = next(path for path in (results, *results.absolute().parents) if path.is_dir())
        return cls(memory, shutil.disk_usage(folder).free / GIGABYTE)


def list_obstacles(name: str, grid: Grid, machine: Machine) -> list[str]:
    """Returns a sentence about everything that keeps a method of a grid from running on a machine."""
    needs_start = any(cell.start_key for cell in grid.cells if cell.method == name)
    weights_dir = grid.profile.run.weights_dir
    of_start = describe_missing_weights(FIRST_CHUNK, grid.first_chunk, weights_dir) if needs_start else []
    return [
        *of_start,
        *describe_missing_weights(name, grid.methods[name], weights_dir),
        *describe_missing_hardware(name, grid, machine),
    ]


def describe_missing_weights(name: str, settings: Settings, weights_dir: str) -> list[str]:
    """Returns a sentence about every setting whose weights are not here, plain paths included.

    Those are `weights` and `parts` of a class that takes `weights_dir`. A plugin may mean something else by them, so no
    run skips a method for these alone.
    """
    found = [f"{setting}: {missing}" for setting, missing in missing_weights(name, settings, weights_dir)]
    parts = settings["parts"] if isinstance(settings.get("parts"), dict) else {}
    places = {"weights": settings.get("weights"), **{f"parts.{part}": place for part, place in parts.items()}}
    for setting, place in places.items() if "weights_dir" in settings else ():
        if place and isinstance(place, str) and not place.startswith(WEIGHT_SCHEMES):
            try:
                resolve_weights(place)
            except MissingWeightsError as missing:
                found.append(f"{name}.{setting}: {missing}")
    return found


def missing_weights(
    name: str, settings: Settings, weights_dir: str, optional: Sequence[str] = ()
) -> Iterator[tuple[str, MissingWeightsError]]:
    """Yields the settings whose weights are not on this machine, as ("name.setting", why and how to get them).

    Weights that nobody has released come first: where they are missing, fetching the others is in vain. `optional` are
    settings whose weights not every video needs.
    """
    named = list_weight_locations({name: settings})
    own, base = (named.get(f"{name}.{setting}", "") for setting in ("weights", "base_weights"))
    if own.startswith("mini:") and base.startswith("hub:"):
        yield (
            f"{name}.weights",
            MissingWeightsError(
                f"{own} extends the miniature base model, not {base}, and nobody has released such weights: run it "
                "with --profile mini"
            ),
        )
    for setting, location in sorted(named.items(), key=lambda item: not item[1].startswith("unreleased:")):
        if setting.removeprefix(f"{name}.") not in optional:
            revision = settings.get("revision", "") if setting == f"{name}.weights" else ""
            try:
                if (model := setting.removeprefix(f"{name}.")) in list_hub_models(settings):
                    resolve_weights_path(
                        name, settings, model, weights_dir
                    )  # knows the `fetch` that brings no more than it needs
                else:
                    resolve_weights(location, weights_dir, revision)
            except MissingWeightsError as missing:
                yield setting, missing
            yield from ((setting, missing) for missing in _missing_companions(location))
    for setting, entry in list_named_weights(name, settings):
        if find_weights(entry, weights_dir) is None:
            text = f"no {entry.repository} on this machine: {download_instructions(entry, weights_dir)}"
            yield f"{name}.{setting}", MissingWeightsError(text, entry)


def skip_reasons(grid: Grid, catalog: Catalog) -> dict[str, str]:
    """Returns why methods of a grid are skipped, and `FIRST_CHUNK`: their settings name weights that are not here.

    A method may find out while it runs that it needs more than its settings name; that skips its cells one by one.
    """
    weights_dir, found = grid.profile.run.weights_dir, dict[str, str]()
    for _, missing in missing_weights(FIRST_CHUNK, grid.first_chunk, weights_dir):
        found.setdefault(FIRST_CHUNK, f"first chunk: {missing}")
    for name, settings in grid.methods.items():
        optional = getattr(catalog.methods[name].cls, "optional_weights", ()) if settings else ()
        for _, missing in missing_weights(name, settings, weights_dir, optional):
            found.setdefault(name, explain_skipped_method(missing, name, weights_dir))
    return found


def metrics_without_weights(metrics: Mapping[str, Settings], weights_dir: str) -> Iterator[str]:
    """Yields messages about the metrics that will be skipped or incomplete, and how to get their weights."""
    skipped = []
    for name, settings in metrics.items():
        missing = dict(missing_weights(name, settings, weights_dir))
        if not missing:
            continue
        part = _find_optional_part(name)
        first = next(iter(missing.values()))
        if first.entry is None:
            yield f"no score by {name}: {first}"
        elif part is not None and list(missing) == [f"{name}.{part.setting}"]:
            yield f"{name} is scored without its {part.name}, which needs `{fetch_command([name], weights_dir)}`"
        else:
            skipped.append(name)
    if skipped:
        yield f"no score by {join_words(skipped)} without their weights: run `{fetch_command(skipped, weights_dir)}`"


def _find_optional_part(metric: str) -> OptionalPart | None:
    """Returns the optional part of a built-in metric; only those have entries in the table of weights."""
    return getattr(metric_entry_points()[metric].load(), "optional_part", None) if metric in BUILT_IN else None


def _missing_companions(location: str) -> Iterator[MissingWeightsError]:
    """Yields the packages that weights are used with and that are not installed, then what those read by themselves."""
    entries = companion_weights(location)
    for package in sorted({entry.read_by for entry in entries}):
        if importlib.util.find_spec(package) is None:
            yield MissingWeightsError(f"the package {package} is not installed: run `pip install {package}`")
    for entry in entries:
        if find_weights(entry) is None:
            text = f"no {entry.repository} ({entry.system}) in the hub's cache: {download_instructions(entry)}"
            yield MissingWeightsError(text, entry)


def explain_skipped_method(missing: MissingWeightsError, method: str, weights_dir: str) -> str:
    """Returns why a method is skipped and how to get its weights, where they are listed under another method, too."""
    if missing.entry is None or missing.entry.methods[0] == method or method not in missing.entry.methods:
        return str(missing)
    return f"{missing}; `{fetch_command([method], weights_dir)}` fetches everything {method} reads"


def describe_missing_hardware(name: str, grid: Grid, machine: Machine) -> Iterator[str]:
    """Yields what a machine lacks for a method of a grid beside weights: a GPU, memory on it, room for the videos."""
    if grid.profile.run.device.startswith("cuda"):
        size, wanted = _gpu_memory(name, grid.methods[name])
        if not machine.gpu_gb:
            lack = f'no CUDA GPU, and the profile {grid.profile.name} says device = "{grid.profile.run.device}"'
            yield "; ".join(filter(None, (lack, wanted)))
        elif size > max(machine.gpu_gb):
            yield (
                f"{wanted}, the largest GPU here has {max(machine.gpu_gb):.0f} GB: a run saves memory by itself if the "
                f"method has a setting `{OFFLOAD}`, and takes longer"
            )
    if (disk := disk_gb(name, grid)) > machine.free_gb:
        yield f"its videos can take {disk:.1f} GB, {machine.free_gb:.1f} GB are free here: give --out on another disk"


def networks_gb(settings: Settings) -> float | None:
    """Returns the GB of the networks that are on the GPU at once; None where nobody has counted their parameters.

    Those are all of them, with `offload = "model"` the largest, and with "sequential" a layer, which counts as nothing.
    What a call needs besides, for its frames and latents, comes on top: an estimate above a GPU's memory is certain.
    """
    precisions, usual = settings.get("part_dtypes", {}), settings.get("dtype", "float32")
    read = list_weight_locations({"": settings}).values()
    found = [
        entry
        for location in read
        for entry in (find_entry(location), *companion_weights(location))
        if entry is not None
    ]
    parameters = {part: billions for entry in found for part, billions in entry.parameters.items()}
    sizes = [billions * BYTES_PER_PARAMETER[precisions.get(part, usual)] for part, billions in parameters.items()]
    if not sizes:
        return None
    return {"none": sum(sizes), "model": max(sizes), "sequential": 0.0}[settings.get(OFFLOAD, "none")]


def _gpu_memory(name: str, settings: Settings) -> tuple[float, str]:
    """Returns the GB of GPU memory that a method is known to need, and the same in words; empty for none."""
    networks = networks_gb(settings)
    if networks is not None:
        return networks, f"its networks take {networks:.1f} GB of GPU memory" if networks else ""
    stated = max((entry.gpu_gb for entry in required_weights(name)), default=0.0)
    return stated, f"it needs about {stated:g} GB of GPU memory" if stated else ""


def disk_gb(name: str, grid: Grid) -> float:
    """Returns the most disk that the videos of a method can take."""
    video, count = grid.profile.video, sum(cell.method == name for cell in grid.cells)
    return count * video.num_frames * video.height * video.width * 3 / GIGABYTE
