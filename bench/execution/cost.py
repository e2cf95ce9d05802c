"""Measure the time, memory and FLOPs that a method needs to generate a video.

Only the method's own steps are measured. Writing, scoring and loading weights are excluded from the time. Memory is the
growth of the process during those steps. In a method's own process, it includes the method's modules.

Importing `SHARED_LIBRARIES` counts neither as time nor as memory. Otherwise, the first method of a process would pay
for all others.

Example:
    >>> import numpy as np
    >>> meter = CostMeter()
    >>> with meter.step():
    ...     chunk = np.zeros((8, 32, 32, 3), np.uint8)
    >>> meter.add(chunk)
    >>> sorted(meter.finish(metric_seconds=0.0))[:2]
    ['cold', 'generation_seconds']
"""

import os
import platform
import re
import socket
import threading
import time
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from dataclasses import dataclass
from itertools import accumulate
from pathlib import Path

from bench._system.devices import is_available_gpu
from bench._system.flop_counter import FlopCount, count_flops
from bench._system.import_hooks import around_imports
from bench.config.importing.modules import LIBRARIES
from bench.store.records import ChunkTime
from generators.api import ChunkTiming, Frames, TimedFrames
from generators.load_times import get_untimed_seconds, load_times, untimed
from metrics.runtime.cpu_memory import trim_heap

MEGABYTE = 1e6
SAMPLE_SECONDS = 0.05
"""The interval between samples of resident memory. It resolves one-second chunks at negligible cost."""

SUBPROCESS_TIME_FRACTION = 0.1
"""If subprocesses use more CPU time than this fraction of a method's time, the work is attributed to them."""

SHARED_LIBRARIES = LIBRARIES | {"bs4", "ftfy", "generators", "peft", "sentencepiece", "tokenizers"}
"""The packages that the benchmark provides to all methods."""


@dataclass
class MemoryGrowth:
    """Tracks the peak growth in bytes of one kind of memory during a method's steps.

    Memory that metrics or the benchmark allocate between two steps is not counted.
    """

    peak: int = 0
    _kept: int = 0
    _base: int = 0

    def include(self, size: int) -> None:
        """Attribute memory to the method that it allocated before its first step."""
        self._kept += max(0, size)

    def begin(self, now: int) -> None:
        """Record the memory in use at the start of a step."""
        self._base = now - self._kept

    def sample(self, now: int) -> None:
        """Record a sample of the memory in use during a step."""
        self.peak = max(self.peak, now - self._base)

    def end(self, now: int) -> None:
        """Record the memory in use at the end of a step. Any growth is attributed to the method from then on."""
        self.sample(now)
        self._kept = max(0, now - self._base)


class MemoryTracker:
    """Tracks the RAM of a loaded method, and its GPU memory if `device` is a GPU such as "cuda:1"."""

    def __init__(self, device: str) -> None:
        import psutil

        self._process = psutil.Process()
        self._initial_bytes = self._resident()  # Looking for the GPU imports torch, and loads the driver.
        self.ram = MemoryGrowth()
        self.gpu = MemoryGrowth() if is_available_gpu(device) else None
        self._device = device
        self._sampling = threading.RLock()

    @contextmanager
    def step(self) -> Iterator[None]:
        """Measure one step of the method. A background thread samples resident memory meanwhile."""
        if self.gpu is not None:
            import torch

            torch.cuda.init()  # type: ignore[no-untyped-call]  # Automatic for "cuda", but not for "cuda:1".
            torch.cuda.reset_peak_memory_stats(self._device)
            self.gpu.begin(torch.cuda.memory_allocated(self._device))
        self.ram.begin(self._resident())
        done = threading.Event()
        watcher = threading.Thread(target=self._watch, args=(done,), daemon=True)
        watcher.start()
        try:
            with around_imports(SHARED_LIBRARIES, self._exclude_import):
                yield
        finally:
            done.set()
            watcher.join()
            self.ram.end(self._resident())
            if self.gpu is not None:
                self.gpu.sample(torch.cuda.max_memory_allocated(self._device))
                self.gpu.end(torch.cuda.memory_allocated(self._device))

    def include_growth_since(self, resident_bytes: int) -> None:
        """Attribute to the method all GPU memory, and the growth of resident memory until this tracker was created."""
        self.ram.include(self._initial_bytes - resident_bytes)
        if self.gpu is not None:
            import torch

            self.gpu.include(torch.cuda.memory_allocated(self._device))

    def release_free_memory(self) -> None:
        """Return the memory that the method has freed to the system.

        If that happened only between two videos, the method would be charged for allocating the same memory again.
        """
        self.ram.begin(self._resident())
        trim_heap()
        self.ram.end(self._resident())

    @contextmanager
    def _exclude_import(self) -> Iterator[None]:
        with self._sampling, untimed():
            self.ram.end(self._resident())
            try:
                yield
            finally:
                self.ram.begin(self._resident())

    def _watch(self, done: threading.Event) -> None:
        while not done.wait(SAMPLE_SECONDS):
            with self._sampling:
                self.ram.sample(self._resident())

    def _resident(self) -> int:
        return int(self._process.memory_info().rss)


class MemoryBaseline:
    """The resident memory of a method's own process without the method. Create it before the method is imported."""

    def __init__(self) -> None:
        import psutil

        self._process = psutil.Process()
        self.bytes: int = self._process.memory_info().rss

    def add_library_imports(self) -> AbstractContextManager[None]:
        """Add the memory of the shared libraries that are imported inside the block."""
        return around_imports(SHARED_LIBRARIES, self._add_growth)

    @contextmanager
    def _add_growth(self) -> Iterator[None]:
        before = self._process.memory_info().rss
        yield
        self.bytes += self._process.memory_info().rss - before


class CostMeter:
    """Measures the cost of each video that a method generates while it stays loaded on a device.

    `empty_bytes` is the resident memory of a method's own process without the method; see `MemoryBaseline`.
    """

    def __init__(self, device: str = "", empty_bytes: int | None = None) -> None:
        self._footprint = MemoryTracker(device)
        if empty_bytes is not None:
            self._footprint.include_growth_since(empty_bytes)
        self._loading: list[float] = []  # Weight loading times that are not yet attributed to a video.
        self._has_finished = False
        self.begin()

    def begin(self, *, counts: bool = False) -> None:
        """Start an attempt at a video. With `counts`, count the FLOPs of its first chunk, which slows it down."""
        trim_heap()  # Memory that the metrics have freed would be reused without being counted.
        self._warm = (self._has_finished or bool(self._loading)) and not counts
        self._counts = counts
        self._count: FlopCount | None = None
        self._seconds: list[float] = []
        self._frames: list[int] = []
        self._reported: list[ChunkTiming] = []  # The times that an external program reported.
        self.lossy: bool | None = None  # Whether that program used lossy compression for any chunk.
        self._subprocess_seconds = self._step_seconds = self._import_seconds = 0.0

    @contextmanager
    def step(self) -> Iterator[None]:
        """Measure one step of the method. Its time counts only if `add` is then called with its chunk."""
        counter = count_flops() if self.counting else nullcontext(self._count)
        untimed_before_step = get_untimed_seconds()
        with self._footprint.step(), load_times(self._loading), counter as self._count:
            subprocess_seconds = _subprocess_cpu_seconds()
            num_loads = len(self._loading)
            start_time = time.perf_counter() - get_untimed_seconds()
            yield
            end_time = time.perf_counter() - get_untimed_seconds()
            self._step_seconds = end_time - start_time - sum(self._loading[num_loads:])
        self._import_seconds += get_untimed_seconds() - untimed_before_step
        self._subprocess_seconds += _subprocess_cpu_seconds() - subprocess_seconds

    def add(self, chunk: Frames) -> None:
        """Record the chunk of the latest step. Times that an external program reports replace the measured ones."""
        times = chunk.times if isinstance(chunk, TimedFrames) else None
        if isinstance(chunk, TimedFrames):
            self.lossy = self.lossy or chunk.lossy
        if isinstance(chunk, TimedFrames) and times is None and self._frames:  # The continuation of a long chunk.
            self._frames[-1] += len(chunk)
            return
        if times:
            self._reported.append(times)
        self._seconds.append(times.seconds if times else self._step_seconds)
        self._frames.append(len(chunk))

    def finish(self, metric_seconds: float = 0.0) -> dict[str, float | None]:
        """Return the cost of a successful attempt. Unknown values are None.

        - generation_seconds: The total time of the method's steps.
        - loading_seconds: The time to load the weights, if they were loaded for this video and the time is known (the
          method runs in this process, or a program reports when it is ready). It is not part of the other times.
        - library_import_seconds: The time that the method's steps spent importing `SHARED_LIBRARIES`. It is not part
          of the other times, and is unknown for an external program.
        - seconds_to_first_chunk: The time until the first generated chunk.
        - seconds_per_frame: The time per generated frame. After a cold start, the first of several chunks is excluded.
        - cold: 1 if the times include one-time work such as compilation or untimed loading, otherwise 0. It is always 1
          for a program that is restarted for every call.
        - peak_rss_mb: The method's peak resident memory in MB (1e6 bytes). It is unknown for an external program.
        - peak_gpu_mb: The peak GPU memory that torch allocates for the method, in MB.
        - gflops_per_frame: GFLOPs per frame of the first generated chunk. A multiply-add counts as two operations.
        - metric_seconds: The total time of all metrics.
        """
        in_process = not self._reported and self._subprocess_seconds <= SUBPROCESS_TIME_FRACTION * sum(self._seconds)
        cold = any(times.cold for times in self._reported) if self._reported else not self._warm
        reported_loading = [times.loading_seconds for times in self._reported if times.loading_seconds is not None]
        loading = self._loading + reported_loading
        self._loading = []
        self._has_finished = True
        steady_chunks = slice(1, None) if len(self._seconds) > 1 and cold else slice(0, None)
        frames = sum(self._frames[steady_chunks])
        seconds = sum(self._seconds)
        gflops_per_frame = None
        if self._count is not None and not self._count.error and frames and in_process:
            gflops_per_frame = self._count.total / self._frames[0] / 1e9
        self._footprint.release_free_memory()
        gpu = self._footprint.gpu
        return {
            "generation_seconds": seconds,
            "loading_seconds": sum(loading) if loading else None,
            "library_import_seconds": self._import_seconds if in_process else None,
            "seconds_to_first_chunk": self._seconds[0] if self._seconds else None,
            "seconds_per_frame": sum(self._seconds[steady_chunks]) / frames if frames else None,
            "cold": float(cold),
            "peak_rss_mb": self._footprint.ram.peak / MEGABYTE if in_process else None,
            "peak_gpu_mb": gpu.peak / MEGABYTE if gpu is not None and in_process else None,
            "gflops_per_frame": gflops_per_frame,
            "metric_seconds": metric_seconds,
        }

    @property
    def chunks(self) -> tuple[ChunkTime, ...]:
        """The time at which each chunk was ready, counting only the method's own steps."""
        return tuple(map(ChunkTime, accumulate(self._seconds), self._frames, strict=False))

    @property
    def counting(self) -> bool:
        """True if FLOPs are counted in the current or next step, which is the case only for the first chunk."""
        return self._counts and not self._seconds


def _subprocess_cpu_seconds() -> float:
    """Return the CPU time of this process's finished subprocesses."""
    times = os.times()
    return times.children_user + times.children_system


def describe_machine(device: str, proc: Path = Path("/proc")) -> dict[str, str]:
    """Return the worker's "node", "device" and "processor", and the GPU "driver" version if it can be read."""
    machine = {"node": socket.gethostname(), "device": device, "processor": _cpu_name(proc)}
    if not device.startswith("cuda"):
        return machine
    import torch

    if torch.cuda.is_available():
        machine["device"] = f"{device} ({torch.cuda.get_device_name(torch.device(device))})"
    with suppress(OSError):
        version = re.search(r"\b\d{3,}\.\d+(\.\d+)?\b", (proc / "driver/nvidia/version").read_text())
        if version:
            machine["driver"] = version.group()
    return machine


def _cpu_name(proc: Path) -> str:
    """Return the CPU's model name, or its architecture if the kernel reports no name."""
    with suppress(OSError):
        match = re.search(r"^model name\s*: *(.+)$", (proc / "cpuinfo").read_text(), re.MULTILINE)
        if match:
            return " ".join(match[1].split())
    return platform.processor() or platform.machine()
