"""A method as a worker keeps it from one video to the next: its weights, and what they cost.

A method that runs out of memory gets the next stronger option of its setting `offload`, for the rest of the run: it
draws the same frames with it, and the records say so.
"""

from __future__ import annotations

import ctypes
import gc
import sys
from typing import Any

from bench.config.profile import Settings
from bench.config.settings import OFFLOAD, construct
from bench.errors import ConfigError, MethodFailure
from bench.execution.cost import CostMeter
from generators.pipelines import OFFLOADS


class LoadedMethod:
    """A method, or the model that draws first chunks, whose weights stay in memory until `unload`.

    Attributes:
        memory: how it saves memory and why, in a sentence; empty if it never ran out.
    """

    def __init__(self, name: str, cls: type[Any], settings: Settings) -> None:
        self.memory = ""
        self._name, self._cls, self._settings = name, cls, settings
        # A method with a device runs networks here. Torch compiles nothing under a counter's eyes.
        self._countable = "device" in settings and not settings.get("compile")
        self._instance: Any = None
        self._meter: CostMeter | None = None

    def instance(self) -> Any:
        """Returns the object of its class, which loads its weights when it needs them."""
        if self._instance is None:
            self._instance = construct(self._cls, self._settings, self._name)
        return self._instance

    def meter(self, *, counts: bool = False) -> CostMeter:
        """Returns its meter, ready for the next try; that `counts` operations if the method allows it."""
        self._meter = self._meter or CostMeter(str(self._settings.get("device", "")))
        self._meter.begin(counts=counts and self._countable)
        return self._meter

    def prepare_retry(self, error: MethodFailure) -> None:
        """Leaves out what made a try fail: the counting of operations, or for the rest of the run, some memory.

        Raises MethodFailure where another try would end alike.
        """
        if self._meter is not None and self._meter.counting:
            self._countable = False
            return
        if not is_out_of_memory(error.__cause__):
            raise error
        self.unload()
        try:
            settings = next_offload(self._settings, self._name)
            construct(self._cls, settings, self._name)
        except ConfigError as refusal:
            raise MethodFailure(f"{error}; no further try: {refusal}") from error.__cause__
        cause = str(error).partition(". ")[0]  # CUDA's message goes on for a paragraph
        self.memory = f'{OFFLOAD} = "{settings[OFFLOAD]}", because with "{self._settings[OFFLOAD]}" {cause}'
        self._settings = settings

    def unload(self) -> None:
        """Frees its weights."""
        self._instance = self._meter = None
        gc.collect()  # networks hold reference cycles; two large ones must not be in memory at once
        release_free_memory()


def release_free_memory() -> None:
    """Gives free memory back to the system: else the next method takes what others left, and seems to need less."""
    if sys.platform == "linux" and hasattr(ctypes.CDLL(None), "malloc_trim"):
        ctypes.CDLL(None).malloc_trim(0)
    if "torch" in sys.modules:
        sys.modules["torch"].cuda.empty_cache()  # does nothing without a GPU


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
