"""Keep a method loaded from one video to the next, and recover when it runs out of memory.

After an out-of-memory error, the method uses the next stronger `offload` option for the rest of the run. Offloading
changes the frames at most by rounding, and the records mention it.
"""

from __future__ import annotations

import ctypes
import gc
import sys
from contextlib import AbstractContextManager
from typing import Any

from bench.config.profile import Settings
from bench.config.settings import OFFLOAD, construct
from bench.errors import ConfigError, MethodFailure
from bench.execution.cost import CostMeter
from bench.identity.plugin import Identity
from generators.pipelines import OFFLOADS


class LoadedMethod:
    """A method or the first-chunk model. Its weights stay in memory until `unload` is called.

    Attributes:
        memory: The offloading that was enabled and why, or "" if the method never ran out of memory.
        identity: The method's local files, as it has loaded them.
    """

    def __init__(self, name: str, cls: type[Any], settings: Settings) -> None:
        self.memory = ""
        self.identity = Identity(cls, settings)
        self._name = name
        self._cls = cls
        self._settings = settings
        # A method with a `device` runs its networks in this process. torch does not compile while FLOPs are counted.
        self._countable = "device" in settings and not settings.get("compile")
        self._instance: Any = None
        self._meter: CostMeter | None = None
        self._has_failed_attempt = False

    def activate(self, warnings: list[str]) -> AbstractContextManager[None]:
        """Return the context in which the method's code runs. Its files are recorded before each construction."""
        if self._instance is None:
            warnings += self.identity.start()
        return self.identity.activate()

    def instance(self) -> Any:
        """Return the method object, and construct it on first use. It loads its weights lazily."""
        if self._instance is None:
            self._instance = construct(self._cls, self._settings, self._name)
        return self._instance

    def meter(self, *, counts: bool = False) -> CostMeter:
        """Return the cost meter, reset for a new attempt. If `counts` is true, count FLOPs where possible."""
        if self._has_failed_attempt:  # During `prepare_retry`, the traceback still referred to that attempt's networks.
            self._has_failed_attempt = False
            gc.collect()
            release_free_memory()
        self._meter = self._meter or CostMeter(str(self._settings.get("device", "")))
        self._meter.begin(counts=counts and self._countable)
        return self._meter

    def prepare_retry(self, error: MethodFailure) -> None:
        """Remove the likely cause of a failed attempt: turn off FLOP counting, or offload more of the weights.

        Raises:
            MethodFailure: Another attempt would fail in the same way.
        """
        self._has_failed_attempt = True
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
            raise MethodFailure(f"{error}; cannot retry: {refusal}") from error.__cause__
        cause = str(error).partition(". ")[0]  # CUDA's message is a whole paragraph.
        self.memory = f'{OFFLOAD} = "{settings[OFFLOAD]}", because with "{self._settings[OFFLOAD]}" {cause}'
        self._settings = settings

    def unload(self) -> None:
        """Free the method's weights."""
        self._instance = self._meter = None
        gc.collect()  # Networks have reference cycles, and two large ones must not be in memory at once.
        release_free_memory()


def release_free_memory() -> None:
    """Return free memory to the system. Otherwise the next method would reuse it and appear to need less."""
    if sys.platform == "linux" and hasattr(ctypes.CDLL(None), "malloc_trim"):
        ctypes.CDLL(None).malloc_trim(0)
    if "torch" in sys.modules:
        sys.modules["torch"].cuda.empty_cache()  # This is a no-op without a GPU.


def is_out_of_memory(error: BaseException | None) -> bool:
    """Return whether an error means that RAM or GPU memory ran out."""
    torch = sys.modules.get("torch")  # The light installation has no torch.
    return isinstance(error, MemoryError) or (torch is not None and isinstance(error, torch.OutOfMemoryError))


def next_offload(settings: Settings, method: str) -> Settings:
    """Return the settings with the next stronger `offload` option. Raise ConfigError if there is none."""
    option = settings.get(OFFLOAD)
    if option not in OFFLOADS:
        raise ConfigError(f"{method} has no `{OFFLOAD}` setting to save memory")
    if option == OFFLOADS[-1]:
        raise ConfigError(f'{OFFLOAD} = "{option}" already saves the most memory')
    return {**settings, OFFLOAD: OFFLOADS[OFFLOADS.index(option) + 1]}
