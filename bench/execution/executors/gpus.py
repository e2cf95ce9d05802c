"""Assign the GPUs of this machine to workers.

Each worker sees only its own GPUs through `CUDA_VISIBLE_DEVICES`, which must be set before torch is imported.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Collection, Sequence

from bench._system.console import count_noun
from bench._system.devices import (
    VISIBLE_DEVICES_VARIABLE,
    describe_device_problem,
    describe_unsupported_gpu,
    get_device_index,
    measure_gpus,
)
from bench.config.profile import RunSettings
from bench.errors import ConfigError
from bench.execution.executors.budget import CUDA_CONTEXT_BYTES, WITH_GPU, Gpu

ASSUMED_GPU_BYTES = 16_000_000_000
"""The memory that a dry run assumes for a GPU that this machine cannot use, as on a cluster's login node."""

MIN_FREE_BYTES = CUDA_CONTEXT_BYTES + WITH_GPU.gpu_bytes
"""A GPU with less free memory gets no worker."""


def visible_gpus() -> tuple[str, ...]:
    """Return the identifiers of the GPUs that this process can assign to workers, or () without CUDA.

    CUDA counts only the first of several MIG instances, because a process can use only one. MIG instances are therefore
    taken from `CUDA_VISIBLE_DEVICES` instead of being counted.
    """
    import torch

    count = torch.cuda.device_count()
    named = [name.strip() for name in os.environ.get(VISIBLE_DEVICES_VARIABLE, "").split(",") if name.strip()]
    if count and all(map(is_mig_instance, named)) and named:
        return tuple(dict.fromkeys(named))
    return tuple(named[:count]) if named else tuple(str(index) for index in range(count))


def find_free_gpus(devices: Collection[str]) -> list[Gpu]:
    """Return the GPUs that have room for a worker whose metrics use these CUDA devices, starting with the emptiest.

    "cuda" stands for any visible GPU. An index is valid only if no GPU is hidden, so all workers then use the same
    GPUs, which count as one.
    """
    import torch

    has_index = set(devices) != {"cuda"}
    if any(map(describe_device_problem, devices)):  # Only a dry run gets this far.
        slots = visible_gpus() if not has_index else ()
        return [Gpu(slot, ASSUMED_GPU_BYTES) for slot in slots] or [Gpu(None, ASSUMED_GPU_BYTES)]
    if has_index:
        states = measure_gpus(sorted(set(map(get_device_index, devices))))
        gpus = [Gpu(None, min(state.free_bytes for state in states), any(state.is_exclusive for state in states))]
    else:
        names = visible_gpus()
        indices = [index for index in range(torch.cuda.device_count()) if not describe_unsupported_gpu(index)]
        states = measure_gpus(indices)
        if is_mig_instance(names[0]):  # This process can measure only the first instance.
            gpus = [Gpu(name, *states[0]) for name in names]
        else:
            gpus = [Gpu(names[index], *state) for index, state in zip(indices, states, strict=True)]
    return sorted((gpu for gpu in gpus if gpu.free_bytes >= MIN_FREE_BYTES), key=lambda gpu: -gpu.free_bytes)


def find_busy_gpus(gpus: Sequence[str], needed_bytes: float) -> dict[str, str]:
    """Return the reason for each of the visible GPUs that has too little free memory to generate.

    If none has `needed_bytes`, those that have at least half as much as the emptiest one are still worth a try.
    """
    free_bytes = {gpu.slot: gpu.free_bytes for gpu in find_free_gpus({"cuda"})}
    if not free_bytes:
        return {}
    most = max(free_bytes.values())
    limit = needed_bytes if most >= needed_bytes else most / 2
    busy = {}
    for gpu in gpus:
        if gpu not in free_bytes:
            busy[gpu] = f"less than {MIN_FREE_BYTES / 1e9:.1f} GB of its memory are free"
        elif free_bytes[gpu] < limit:
            busy[gpu] = (
                f"{free_bytes[gpu] / 1e9:.1f} GB of its memory are free, and the run needs {needed_bytes / 1e9:.0f} GB"
            )
    return busy


def assign_gpus(gpus: Sequence[str], per_worker: float, workers: int) -> list[str]:
    """Return each worker's value of `CUDA_VISIBLE_DEVICES`.

    Args:
        gpus: The identifiers of the available GPUs.
        per_worker: A whole number of GPUs per worker, or a fraction to let several workers share one.
        workers: The number of workers, or 0 for as many as fit.
    """
    per_worker = per_worker or 1.0
    if not gpus:
        raise ConfigError('device = "cuda", but this machine has no CUDA GPU. Use --set run.device=cpu')
    if per_worker > 1 and any(map(is_mig_instance, gpus)):
        raise ConfigError(f"--gpus-per-worker {per_worker:g}: a process can use only one MIG instance")
    if per_worker > len(gpus):
        raise ConfigError(f"--gpus-per-worker {per_worker:g}: this machine has only {count_noun(len(gpus), 'GPU')}")
    if per_worker >= 1:
        size = int(per_worker)
        slots = [",".join(gpus[first : first + size]) for first in range(0, len(gpus) - size + 1, size)]
    else:
        slots = list(gpus) * int(1 / per_worker + 1e-9)
    if workers > len(slots):
        raise ConfigError(
            f"--workers {workers} with {per_worker:g} GPUs each do not fit on {count_noun(len(gpus), 'GPU')}. "
            f"Use --workers {len(slots)} or fewer, or a smaller --gpus-per-worker"
        )
    return slots[: workers or len(slots)]


def check_gpu_index(run: RunSettings, gpus: Callable[[], Sequence[str]]) -> None:
    """Raise ConfigError if the run's device has a GPU index that its workers cannot see."""
    kind, _, number = run.device.partition(":")
    if kind != "cuda" or not number:
        return
    if run.executor == "ray":
        raise ConfigError(f'device = "{run.device}": Ray assigns the GPUs itself. Use --set run.device=cuda')
    count = len(gpus())
    if count and int(number) >= count:
        raise ConfigError(
            f'device = "{run.device}", but this process sees {count_noun(count, "GPU")}. Indices start at 0.'
        )


def is_mig_instance(gpu: str) -> bool:
    """Return whether an entry of `CUDA_VISIBLE_DEVICES` names a Multi-Instance GPU (MIG) partition."""
    return gpu.startswith("MIG-")
