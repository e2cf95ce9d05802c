"""Estimate a worker's memory, and count the workers that fit into the cores, the RAM and each GPU's free memory."""

from collections.abc import Collection
from dataclasses import dataclass
from typing import NamedTuple

from bench.execution.executors.gpus import USABLE_MEMORY, Gpu, Slot, assign_gpus, select_gpus
from bench.planning.grid import Grid
from bench.planning.hardware import GIGABYTE, estimate_gpu_gb, estimate_ram_gb

BYTES_PER_PIXEL = 600
"""Memory for the chunks that a worker decodes and scores at one time, per pixel of one frame."""

ACTIVATION_BYTES = 1_500_000_000
"""Memory reserved for a network's activations on the CPU, in addition to its weights."""

GENERATING_WORKER_BYTES = 1_200_000_000
"""The peak memory of a worker that runs the toy models. Larger models add their weights."""

GENERATING_GPU_WORKER_BYTES = 3_000_000_000
"""The same with a GPU, whose libraries take additional memory on the host. This figure is an estimate."""

CUDA_CONTEXT_BYTES = 600_000_000
"""GPU memory reserved for each process that uses a GPU, before it loads anything."""

MAX_SCORING_WORKERS_PER_GPU = 4
"""The most workers that score on one GPU, unless the user chooses their number. Further ones would only wait for it."""


class Footprint(NamedTuple):
    """The resources that a worker process uses once it has loaded its metrics."""

    resident_bytes: int
    uses_torch: bool
    gpu_bytes: int = 0


WITHOUT_NETWORKS = Footprint(resident_bytes=200_000_000, uses_torch=False)
"""The footprint that is assumed until a worker has reported its own."""

WITH_TORCH = Footprint(resident_bytes=1_500_000_000, uses_torch=True)
"""The same for a job that is known to run a network in torch."""

WITH_GPU = Footprint(resident_bytes=2_000_000_000, uses_torch=True, gpu_bytes=700_000_000)
"""The same for networks on a GPU. CUDA's libraries take additional memory on the host."""


@dataclass(frozen=True)
class WorkerBudget:
    """The limits on the number of workers that score external videos.

    Attributes:
        max_workers: The most workers that the work can keep busy, or the number that the user chose.
        fixed: Whether the user chose the number. The host's cores and memory do not limit it then.
        cores: Cores that this job may use.
        memory: Available memory in bytes, before any worker has started.
        frame_pixels: Pixels in a frame of the largest video.
        expected: The footprint of a worker, as far as it is known before one has started.
        gpus: The GPUs for the networks, of which at least one has room. Empty if the networks run on the CPU.
        gpu_activation_bytes: The GPU memory that a worker's networks need in addition to their weights.
    """

    max_workers: int
    fixed: bool
    cores: int
    memory: int
    frame_pixels: int
    expected: Footprint = WITHOUT_NETWORKS
    gpus: tuple[Gpu, ...] = ()
    gpu_activation_bytes: int = 0

    def count_workers(self, footprint: Footprint | None = None) -> int:
        """Return how many workers with this footprint, or the expected one, to use, at least one."""
        return len(self.assign_slots(footprint))

    def assign_slots(self, footprint: Footprint | None = None) -> list[Slot]:
        """Return the slot of each worker."""
        footprint = footprint or self.expected
        count = self._count_on_host(footprint)
        if not self.gpus:
            return [None] * count
        worker_bytes = self.estimate_gpu_bytes(footprint)
        share = 1 / (self.max_workers if self.fixed else MAX_SCORING_WORKERS_PER_GPU)
        return assign_gpus(select_gpus(self.gpus, worker_bytes), share, worker_bytes)[:count]

    def estimate_gpu_bytes(self, footprint: Footprint) -> int:
        """Return the GPU memory that one worker needs."""
        weights = max(footprint.gpu_bytes, self.expected.gpu_bytes)  # A network may load its weights on first use.
        return CUDA_CONTEXT_BYTES + weights + self.gpu_activation_bytes

    def _count_on_host(self, footprint: Footprint) -> int:
        if self.fixed:
            return self.max_workers
        worker_bytes = footprint.resident_bytes + BYTES_PER_PIXEL * self.frame_pixels
        if footprint.uses_torch and not self.gpus:
            worker_bytes += ACTIVATION_BYTES
        cores = max(self.cores, len(self.gpus))
        return min(self.max_workers, cores, count_fitting_workers(self.memory, worker_bytes))


def count_fitting_workers(memory: int, worker_bytes: int) -> int:
    """Return how many workers of this size fit into the available memory of the host, at least one."""
    return max(1, int(USABLE_MEMORY * memory / worker_bytes))


def estimate_generation_gpu_bytes(grid: Grid) -> float:
    """Return the GPU memory with which every method of a grid can run, as far as it is known."""
    if not grid.generates_videos:
        return 0.0
    sections = grid.select_with_first_chunk(grid.methods)
    video = grid.profile.video
    return GIGABYTE * max(
        estimate_gpu_gb(grid.get_base_name(name), settings, video, offload=True) for name, settings in sections.items()
    )


def estimate_worker_bytes(grid: Grid, methods: Collection[str] | None = None) -> int:
    """Return the RAM that a worker needs to generate the videos of some methods, by default of all.

    A user's method and an external program run in a second process, which counts toward their worker.
    """
    sections = grid.select_with_first_chunk(grid.methods if methods is None else methods)
    process_bytes = GENERATING_WORKER_BYTES if grid.profile.run.device == "cpu" else GENERATING_GPU_WORKER_BYTES
    resident_bytes = 0.0
    largest_bytes = 0.0  # The methods that do not stay loaded take turns.
    for name in sections.keys() & grid.sources.keys():
        weights_bytes = GIGABYTE * estimate_ram_gb(grid.get_base_name(name), sections[name])
        if grid.sources[name].owner != "benchmark":
            largest_bytes = max(largest_bytes, process_bytes + weights_bytes)
        elif grid.keeps_methods_loaded:
            resident_bytes += weights_bytes
        else:
            largest_bytes = max(largest_bytes, weights_bytes)
    video = grid.profile.video
    return process_bytes + BYTES_PER_PIXEL * video.height * video.width + int(resident_bytes + largest_bytes)
