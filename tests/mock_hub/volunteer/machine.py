"""A volunteer's machine, for each process that a command starts: two simulated GPUs, of which the first is busy."""

import os
import signal
import sys
import weakref
from contextlib import ExitStack

import pytest
import torch

from bench.execution.methods import LoadedMethod
from tests.mock_hub.scorers import patch_small_metric_models
from tests.mock_hub.table1 import patch_toy_sizes
from tests.mock_hub.volunteer.downscaling import patch_networks
from tests.support.fake_cuda import FakeCudaTensor, simulated_gpu
from tests.support.fake_gpus import report_gpus
from tests.support.hub import accept_mock_files

FREE_GB = (0.3, 24.0)

KILLED_METHOD = "opensora_plan"
"""The method that the system kills whenever it starts to generate."""

UNTIL_EXIT = ExitStack()


class GpuMemory:
    """Counts the bytes on the simulated GPU, and refuses every tensor if the GPU is busy."""

    def __init__(self, patch: pytest.MonkeyPatch, *, is_busy: bool) -> None:
        self.allocated = self.peak = 0
        self._storages: weakref.WeakSet[torch.UntypedStorage] = weakref.WeakSet()
        upload = FakeCudaTensor.from_cpu

        def count_and_upload(tensor: torch.Tensor) -> FakeCudaTensor:
            if is_busy:
                raise torch.OutOfMemoryError("CUDA out of memory")
            self._count(tensor.untyped_storage())
            return upload(tensor)

        patch.setattr(FakeCudaTensor, "from_cpu", staticmethod(count_and_upload))
        patch.setattr("torch.cuda.memory_allocated", lambda device=None: self.allocated)
        patch.setattr("torch.cuda.max_memory_allocated", lambda device=None: self.peak)
        patch.setattr("torch.cuda.reset_peak_memory_stats", lambda device=None: setattr(self, "peak", self.allocated))

    def _count(self, storage: torch.UntypedStorage) -> None:
        if storage not in self._storages:
            self._storages.add(storage)
            self._add(storage.nbytes())
            weakref.finalize(storage, self._add, -storage.nbytes())

    def _add(self, size: int) -> None:
        self.allocated += size
        self.peak = max(self.peak, self.allocated)


def install() -> None:
    """Patch this process for the rest of its life."""
    patch = pytest.MonkeyPatch()
    patch_toy_sizes(patch)
    patch_small_metric_models(patch)
    accept_mock_files(patch)
    visible = os.environ.get("CUDA_VISIBLE_DEVICES", "0,1")
    free_gb = [FREE_GB[int(index)] for index in visible.split(",")]
    if "--multiprocessing-fork" in sys.orig_argv:
        patch_networks(patch)
        _kill_during(patch, KILLED_METHOD)
        UNTIL_EXIT.enter_context(simulated_gpu())
        GpuMemory(patch, is_busy=free_gb[0] < 1)
        patch.setattr("torch.cuda.current_device", lambda: 0)
    report_gpus(patch, free_gb)


def _kill_during(patch: pytest.MonkeyPatch, name: str) -> None:
    generate = LoadedMethod.generate

    def generate_or_die(self: LoadedMethod, *arguments: object) -> object:
        if self._name == name:
            os.kill(os.getpid(), signal.SIGKILL)
        return generate(self, *arguments)

    patch.setattr(LoadedMethod, "generate", generate_or_die)
