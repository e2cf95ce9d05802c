"""Which worker of this machine sees which GPU.

A worker sees its own GPUs only, through `CUDA_VISIBLE_DEVICES`, which has to be set before torch is imported.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence

from bench.config.profile import RunSettings
from bench.errors import ConfigError

VISIBLE_DEVICES_VARIABLE = "CUDA_VISIBLE_DEVICES"
"""The variable that CUDA reads. Source: CUDA C++ Programming Guide, "CUDA Environment Variables"."""


def visible_gpus() -> tuple[str, ...]:
    """Returns the names by which this process may hand its GPUs to others; none without CUDA.

    Of the slices of divided GPUs (MIG) CUDA counts one, the first, whatever there are: each process sees its own only.
    """
    import torch

    count = torch.cuda.device_count()
    named = [name.strip() for name in os.environ.get(VISIBLE_DEVICES_VARIABLE, "").split(",") if name.strip()]
    if count and all(map(is_mig_instance, named)) and named:
        return tuple(dict.fromkeys(named))
    return tuple(named[:count]) if named else tuple(str(index) for index in range(count))


def assign_gpus(gpus: Sequence[str], per_worker: float, workers: int) -> list[str]:
    """Returns what each worker sees, as values of `CUDA_VISIBLE_DEVICES`.

    `per_worker` is a whole number of GPUs, or a fraction for several workers on one; 0 workers are as many as fit.
    """
    per_worker = per_worker or 1.0
    if not gpus:
        raise ConfigError('device = "cuda", but this machine has no CUDA GPU: use --set run.device=cpu')
    if per_worker > 1 and any(map(is_mig_instance, gpus)):
        raise ConfigError(f"--gpus-per-worker {per_worker:g}: a process can use one slice of a divided GPU (MIG) only")
    if per_worker > len(gpus):
        raise ConfigError(f"--gpus-per-worker {per_worker:g}: this machine has {_format_gpu_count(len(gpus))}")
    if per_worker >= 1:
        size = int(per_worker)
        slots = [",".join(gpus[first : first + size]) for first in range(0, len(gpus) - size + 1, size)]
    else:
        slots = list(gpus) * int(1 / per_worker + 1e-9)
    if workers > len(slots):
        raise ConfigError(
            f"--workers {workers} with {per_worker:g} GPUs each do not fit on {_format_gpu_count(len(gpus))}: "
            f"give --workers {len(slots)} or fewer, or a smaller --gpus-per-worker"
        )
    return slots[: workers or len(slots)]


def check_gpu_index(run: RunSettings, gpus: Callable[[], Sequence[str]]) -> None:
    """Raises ConfigError if a run names a GPU by a number that its workers do not have."""
    kind, _, number = run.device.partition(":")
    if kind != "cuda" or not number:
        return
    if run.executor == "ray":
        raise ConfigError(f'device = "{run.device}": Ray gives each worker GPUs of its own: use --set run.device=cuda')
    count = len(gpus())
    if count and int(number) >= count:
        raise ConfigError(
            f'device = "{run.device}", but this process sees {_format_gpu_count(count)}, and numbers begin with 0'
        )


def is_mig_instance(gpu: str) -> bool:
    """Returns whether a name of `CUDA_VISIBLE_DEVICES` is that of a slice of a GPU."""
    return gpu.startswith("MIG-")


def _format_gpu_count(gpus: int) -> str:
    return f"{gpus} GPU" + ("s" if gpus != 1 else "")
