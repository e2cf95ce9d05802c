"""Loads methods for a worker, and keeps their weights: of one method at a time, or of all where the profile says so.

A method that runs out of memory gets the next stronger option of its setting `offload`, for the rest of the run: it
draws the same frames with it, and the records say so.
"""

from __future__ import annotations

import ctypes
import gc
import sys
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any

from bench.config.catalog import Catalog
from bench.config.profile import Settings
from bench.config.settings import OFFLOAD, construct
from bench.errors import ConfigError, MethodFailure
from bench.execution.cost import Footprint, Meter
from bench.grid.grid import FIRST_CHUNK, Grid, first_chunk_class
from generators.pipelines import OFFLOADS


@dataclass
class _Loaded:
    """A method whose weights are in memory, or will be once it has made something (`warm`)."""

    footprint: Footprint
    method: Any = None
    warm: bool = False
    loading: list[float] = field(default_factory=list)
    """Seconds of every loading of weights that no video has had yet."""


class LoadedMethods:
    """The methods that are loaded now, and the settings of those that had to save memory."""

    def __init__(self, catalog: Catalog, grid: Grid) -> None:
        self._catalog, self._grid = catalog, grid
        self._name = ""
        self._loaded: dict[str, _Loaded] = {}
        self._offloaded: dict[str, Settings] = {}
        self._memory: dict[str, str] = {}
        self._meter: Meter | None = None
        self._uncounted = set[str]()

    def load(self, name: str) -> Any:
        """Returns a method, or for `FIRST_CHUNK` the model that draws first chunks."""
        loaded = self._turn_to(name)
        if loaded.method is None:
            loaded.method = construct(self._class(name), self._settings(name), name)
        return loaded.method

    def meter(self, name: str, *, counts: bool = False) -> Meter:
        """Returns a meter for the next cell of a method; it `counts` operations if the method runs networks here.

        Such a method has a setting `device`. Torch compiles nothing under a counter's eyes: compiled networks are not
        counted.
        """
        loaded, settings = self._turn_to(name), self._settings(name)
        counts = counts and "device" in settings and not settings.get("compile") and name not in self._uncounted
        warm = loaded.warm or bool(loaded.loading)  # by a try that failed
        self._meter = Meter(warm=warm, footprint=loaded.footprint, counts=counts, loading=loaded.loading)
        return self._meter

    def finished(self) -> None:
        """Notes that the latest method has made something: its weights are in memory from now on."""
        self._loaded[self._name].warm, self._loaded[self._name].loading = True, []

    def prepare_retry(self, name: str, error: MethodFailure) -> None:
        """Leaves out what made a method fail: the counting of its operations, or for the rest of the run, some memory.

        Raises MethodFailure where another try would end alike.
        """
        if self._meter is not None and self._meter.counting:
            self._uncounted.add(name)
            return
        if not is_out_of_memory(error.__cause__):
            raise error
        before = self._settings(name)
        self._free()
        try:
            settings = next_offload(before, name)
            construct(self._class(name), settings, name)
        except ConfigError as refusal:
            raise MethodFailure(f"{error}; no further try: {refusal}") from error.__cause__
        cause = str(error).partition(". ")[0]  # CUDA's message goes on for a paragraph
        self._offloaded[name] = settings
        self._memory[name] = f'{OFFLOAD} = "{settings[OFFLOAD]}", because with "{before[OFFLOAD]}" {cause}'

    def memory(self, name: str) -> str:
        """Returns how a method saves memory and why, in a sentence; empty if it never ran out."""
        return self._memory.get(name, "")

    def _turn_to(self, name: str) -> _Loaded:
        """Returns a method after freeing the others, unless all fit; watches its memory from the first time on."""
        if name != self._name:
            if self._grid.together:
                self._give_back()
            else:
                self._free()
            self._name = name
        if name not in self._loaded:
            device = str(self._settings(name).get("device", ""))
            watched = device if device.startswith("cuda") and self._has_gpu else ""
            self._loaded[name] = _Loaded(Footprint(gpu=watched))
        return self._loaded[name]

    def _free(self) -> None:
        self._name = ""
        self._loaded.clear()
        gc.collect()  # networks hold reference cycles; two large ones must not be in memory at once
        self._give_back()

    def _give_back(self) -> None:
        """Gives free memory back: else the next method takes what others left, and seems to need less."""
        if sys.platform == "linux" and hasattr(ctypes.CDLL(None), "malloc_trim"):
            ctypes.CDLL(None).malloc_trim(0)
        if "torch" in sys.modules and self._has_gpu:
            sys.modules["torch"].cuda.empty_cache()

    def _class(self, name: str) -> type[Any]:
        if name == FIRST_CHUNK:
            return first_chunk_class(self._catalog, self._grid.profile)
        return self._catalog.methods[name].cls

    def _settings(self, name: str) -> Settings:
        planned = self._grid.first_chunk if name == FIRST_CHUNK else self._grid.methods[name]
        return self._offloaded.get(name, planned)

    @cached_property
    def _has_gpu(self) -> bool:
        import torch

        return torch.cuda.is_available()


def is_out_of_memory(error: BaseException | None) -> bool:
    """Returns whether an error says that memory ran out, on the GPU or in the process."""
    torch = sys.modules.get("torch")  # the light installation has none
    return isinstance(error, MemoryError) or (torch is not None and isinstance(error, torch.OutOfMemoryError))


def next_offload(settings: Settings, who: str) -> Settings:
    """Returns the settings with the next stronger option of `OFFLOAD`; raises ConfigError if there is none."""
    option = settings.get(OFFLOAD)
    if option not in OFFLOADS:
        raise ConfigError(f"{who} has no setting `{OFFLOAD}` that would save memory")
    if option == OFFLOADS[-1]:
        raise ConfigError(f'{OFFLOAD} = "{option}" saves the most memory there is')
    return {**settings, OFFLOAD: OFFLOADS[OFFLOADS.index(option) + 1]}
