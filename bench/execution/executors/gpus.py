"""Assign the GPUs of this machine to the workers of `run` and `score`.

`find_gpus` measures the GPUs, `select_gpus` leaves out those without room, and `assign_gpus` spreads workers over the
others. Each worker sees only its own GPUs through `CUDA_VISIBLE_DEVICES`, which must be set before torch is imported.
"""

import math
from collections.abc import Callable, Collection, Sequence
from itertools import batched
from typing import NamedTuple

from bench._system.console import count_noun
from bench._system.devices import (
    describe_device_problem,
    describe_unsupported_gpu,
    get_device_index,
    list_named_gpus,
    measure_gpus,
)
from bench.config.profile import RunSettings
from bench.errors import ConfigError
from metrics.runtime.availability import is_torch_installed

type Slot = str | None
"""A worker's value of `CUDA_VISIBLE_DEVICES`, or None to leave that unchanged."""

ASSUMED_GPU_BYTES = 16_000_000_000
"""The memory that is assumed for a GPU that this process cannot measure, as in a dry run on a login node."""

MIN_FREE_BYTES = 1_300_000_000
"""A GPU with less free memory gets no worker. A CUDA context and the weights of the metrics take this much."""

USABLE_MEMORY = 0.8
"""The fraction of the available memory that workers may take, on the host and on each GPU."""


class Gpu(NamedTuple):
    """A GPU that workers may share.

    Attributes:
        free_bytes: Its free memory, before any worker has started. It is 0 if PyTorch has no kernels for the GPU.
        is_exclusive: Whether it takes only one worker, however much memory is free.
    """

    slot: Slot
    free_bytes: int
    is_exclusive: bool = False


def visible_gpus() -> tuple[str, ...]:
    """Return the identifiers of the GPUs that this process can assign to workers, or () without CUDA.

    Before driver 570, CUDA counts only the first of several MIG instances. MIG instances are therefore taken from
    `CUDA_VISIBLE_DEVICES` instead of being counted.
    """
    if not is_torch_installed():
        return ()
    import torch

    count = torch.cuda.device_count()
    named = list_named_gpus()
    if count and all(map(is_mig_instance, named)) and named:
        return tuple(dict.fromkeys(named))
    return tuple(named[:count]) if named else tuple(str(index) for index in range(count))


def find_gpus(devices: Collection[str] = ("cuda",), assumed_count: int = 1) -> list[Gpu]:
    """Return the current state of the GPUs that these CUDA devices stand for. "cuda" stands for all visible ones.

    An index is valid only if no GPU is hidden, so all workers then use the same GPUs, which count as one. If the
    devices do not work here, as in a dry run on a login node, `assumed_count` empty GPUs stand in for them.
    """
    has_index = set(devices) != {"cuda"}
    names = () if has_index else visible_gpus()
    if any(map(describe_device_problem, devices)):
        assumed = [None] if has_index or assumed_count < 2 else list(map(str, range(assumed_count)))
        return [Gpu(slot, ASSUMED_GPU_BYTES) for slot in names or assumed]
    if has_index:
        states = measure_gpus(sorted(set(map(get_device_index, devices))))
        return [Gpu(None, min(state.free_bytes for state in states), any(state.is_exclusive for state in states))]
    import torch

    count = torch.cuda.device_count()
    supported = [index for index in range(count) if not describe_unsupported_gpu(index)]
    state_by_index = dict(zip(supported, measure_gpus(supported), strict=True))
    gpus = [Gpu(name, *state_by_index.get(index, (0, False))) for index, name in enumerate(names[:count])]
    emptiest = max(ASSUMED_GPU_BYTES, *(gpu.free_bytes for gpu in gpus))
    return gpus + [Gpu(name, emptiest) for name in names[count:]]  # An old driver cannot measure these MIG instances.


def select_gpus(gpus: Sequence[Gpu], worker_bytes: float) -> list[Gpu]:
    """Return the GPUs that have room for a worker of this size.

    If none has, those with at least half as much as the emptiest one are still worth a try: the size is an estimate,
    and networks save memory once it runs out.
    """
    most = max((gpu.free_bytes for gpu in gpus), default=0)
    least = max(MIN_FREE_BYTES, worker_bytes if most >= worker_bytes else most / 2)
    return [gpu for gpu in gpus if gpu.free_bytes >= least]


def assign_gpus(gpus: Sequence[Gpu], share: float = 1.0, worker_bytes: float = 0.0) -> list[Slot]:
    """Return a slot for each worker that fits. Any number of the first slots are spread evenly, emptiest GPU first.

    Args:
        gpus: The result of `select_gpus`.
        share: A whole number of GPUs per worker, or the least fraction of one GPU that a worker gets.
        worker_bytes: The memory of a worker, or 0 if `share` alone decides how many use one GPU.
    """
    if share > 1:  # Neighboring GPUs often have the fastest links, so they keep their order.
        return [",".join(str(gpu.slot) for gpu in group) for group in _list_groups(gpus, int(share))]
    by_memory = sorted(gpus, key=lambda gpu: -round(gpu.free_bytes / 1e9))
    capacities = [_count_workers(gpu, share, worker_bytes) for gpu in by_memory]
    return [
        gpu.slot
        for turn in range(max(capacities, default=0))
        for gpu, capacity in zip(by_memory, capacities, strict=True)
        if turn < capacity
    ]


def _list_groups(gpus: Sequence[Gpu], size: int) -> list[tuple[Gpu, ...]]:
    return [group for group in batched(gpus, size, strict=False) if len(group) == size]


def _count_workers(gpu: Gpu, share: float, worker_bytes: float) -> int:
    count = 1 if gpu.is_exclusive else int(1 / share + 1e-9)
    return max(1, min(count, int(USABLE_MEMORY * gpu.free_bytes / worker_bytes))) if worker_bytes else count


def count_requested_gpus(run: RunSettings) -> int:
    """Return the least number of GPUs on which a run's `workers` and `gpus_per_worker` fit."""
    share = run.gpus_per_worker or 1.0
    workers = max(1, run.workers)
    return workers * int(share) if share >= 1 else math.ceil(workers / int(1 / share + 1e-9))


def check_gpu_count(run: RunSettings, gpus: Sequence[str]) -> None:
    """Raise ConfigError unless the requested workers fit on these GPUs, if all of them are empty."""
    share = run.gpus_per_worker or 1.0
    if not gpus:
        raise ConfigError('device = "cuda", but this machine has no CUDA GPU. Use --device cpu')
    if share > 1 and any(map(is_mig_instance, gpus)):
        raise ConfigError(f"--gpus-per-worker {share:g}: a process can use only one MIG instance")
    if share > len(gpus):
        raise ConfigError(f"--gpus-per-worker {share:g}: this machine has only {count_noun(len(gpus), 'GPU')}")
    if count_requested_gpus(run) > len(gpus):
        most = len(assign_gpus([Gpu(name, 0) for name in gpus], share))
        raise ConfigError(
            f"--workers {run.workers} with {share:g} GPUs each do not fit on {count_noun(len(gpus), 'GPU')}. "
            f"Use --workers {most} or fewer, or a smaller --gpus-per-worker"
        )


def check_gpu_index(run: RunSettings, gpus: Callable[[], Sequence[str]]) -> None:
    """Raise ConfigError if the run's device has a GPU index that its workers cannot see."""
    kind, _, number = run.device.partition(":")
    if kind != "cuda" or not number:
        return
    if run.executor == "ray":
        raise ConfigError(f'device = "{run.device}": Ray assigns the GPUs itself. Use --device cuda')
    count = len(gpus())
    if count and int(number) >= count:
        raise ConfigError(
            f'device = "{run.device}", but this process sees {count_noun(count, "GPU")}. Indices start at 0.'
        )


def describe_slot(slot: Slot) -> str:
    """Name the GPUs of a worker."""
    return "the GPU" if slot is None else f"GPU {slot}"


def is_mig_instance(gpu: str) -> bool:
    """Return whether an entry of `CUDA_VISIBLE_DEVICES` names a Multi-Instance GPU (MIG) partition."""
    return gpu.startswith("MIG-")
