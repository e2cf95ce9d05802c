"""What a video costs: seconds and memory, measured while it is made.

Time is taken around the method's own work, never around writing, scoring or loading weights, and memory is what the
process grows by during that work.

Example:
    >>> import numpy as np
    >>> meter = CostMeter()
    >>> with meter.step():
    ...     chunk = np.zeros((8, 32, 32, 3), np.uint8)
    >>> meter.add(chunk)
    >>> sorted(meter.finish(metric_seconds=0.0))[:2]
    ['cold', 'generation_seconds']
"""

from __future__ import annotations

import os
import platform
import re
import socket
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext, suppress
from dataclasses import dataclass
from itertools import accumulate
from pathlib import Path

from bench.execution.flop_counter import FlopCount, count_flops
from bench.store.records import ChunkTime
from generators.api import ChunkTiming, Frames, TimedFrames
from generators.load_times import load_times

MEGABYTE = 1e6
SAMPLE_SECONDS = 0.05
"""How often resident memory is looked at: often enough for chunks of a second, cheap enough not to be felt."""

SUBPROCESS_TIME_FRACTION = 0.1
"""Share of a method's time from which on the processor time of other programs says that these did the work."""


@dataclass
class MemoryGrowth:
    """The largest growth (`peak`, bytes) of a kind of memory during a method's own steps.

    What metrics and the harness load between two steps does not count.
    """

    peak: int = 0
    _kept: int = 0
    _base: int = 0

    def begin(self, now: int) -> None:
        """Notes how much is in use when a step begins."""
        self._base = now - self._kept

    def see(self, now: int) -> None:
        """Notes how much is in use during a step."""
        self.peak = max(self.peak, now - self._base)

    def end(self, now: int) -> None:
        """Notes how much is in use when a step ends; the method keeps what is new."""
        self.see(now)
        self._kept = max(0, now - self._base)


class MemoryTracker:
    """The memory of a method as long as it is loaded, and that on its device if this is a GPU such as "cuda:1"."""

    def __init__(self, device: str) -> None:
        import psutil

        self.ram, self.gpu = MemoryGrowth(), MemoryGrowth() if _is_gpu(device) else None
        self._device = device
        self._process = psutil.Process()

    @contextmanager
    def step(self) -> Iterator[None]:
        """Returns a context around a step of the method, in which a thread looks at resident memory."""
        if self.gpu is not None:
            import torch

            torch.cuda.init()  # type: ignore[no-untyped-call]  # torch does so by itself for "cuda", not for "cuda:1"
            torch.cuda.reset_peak_memory_stats(self._device)
            self.gpu.begin(torch.cuda.memory_allocated(self._device))
        self.ram.begin(self._resident())
        done = threading.Event()
        watcher = threading.Thread(target=self._watch, args=(done,), daemon=True)
        watcher.start()
        try:
            yield
        finally:
            done.set()
            watcher.join()
            self.ram.end(self._resident())
            if self.gpu is not None:
                self.gpu.see(torch.cuda.max_memory_allocated(self._device))
                self.gpu.end(torch.cuda.memory_allocated(self._device))

    def _watch(self, done: threading.Event) -> None:
        while not done.wait(SAMPLE_SECONDS):
            self.ram.see(self._resident())

    def _resident(self) -> int:
        return int(self._process.memory_info().rss)


class CostMeter:
    """Measures one video after another of a method, as long as that is loaded on a device."""

    def __init__(self, device: str = "") -> None:
        self._footprint = MemoryTracker(device)
        self._loading: list[float] = []  # seconds of every loading of weights that no finished video has had
        self._has_finished = False
        self.begin()

    def begin(self, *, counts: bool = False) -> None:
        """Begins a try; `counts` the network operations of its first chunk, which takes time of its own."""
        self._warm = (self._has_finished or bool(self._loading)) and not counts
        self._counts = counts
        self._count: FlopCount | None = None
        self._seconds: list[float] = []
        self._frames: list[int] = []
        self._told: list[ChunkTiming] = []  # by the program that made the chunks
        self.lossy: bool | None = None  # whether that program compressed any chunk with loss
        self._programs = self._step_seconds = 0.0

    @contextmanager
    def step(self) -> Iterator[None]:
        """Returns a context around a step of the method, which counts if `add` is given its chunk."""
        counted = count_flops() if self.counting else nullcontext(self._count)
        with self._footprint.step(), load_times(self._loading), counted as self._count:
            programs, loaded, began = _subprocess_cpu_seconds(), len(self._loading), time.perf_counter()
            yield
            self._step_seconds = time.perf_counter() - began - sum(self._loading[loaded:])
        self._programs += _subprocess_cpu_seconds() - programs

    def add(self, chunk: Frames) -> None:
        """Takes what the latest step made. The times that another program gives count in place of ours."""
        times = chunk.times if isinstance(chunk, TimedFrames) else None
        if isinstance(chunk, TimedFrames):
            self.lossy = self.lossy or chunk.lossy
        if isinstance(chunk, TimedFrames) and times is None and self._frames:  # a further part of a long chunk
            self._frames[-1] += len(chunk)
            return
        self._told += [times] if times else []
        self._seconds.append(times.seconds if times else self._step_seconds)
        self._frames.append(len(chunk))

    def finish(self, metric_seconds: float) -> dict[str, float | None]:
        """Returns the figures of a try that has succeeded, by name; None where a figure is unknown.

        - generation_seconds: all of the method's own work, s.
        - loading_seconds: loading the weights, s, where that was for this cell and somebody timed it: a method in our
          process, or a program that says when it is ready. No part of the other times.
        - seconds_to_first_chunk: s.
        - seconds_per_frame: s per generated frame; in a cold cell from the second chunk on, where there is one.
        - cold: 1 where these times hold what a method does once, such as compiling, or loading that nobody timed, else
          0: always 1 for a program that is started anew for every call.
        - peak_rss_mb: resident memory that the method takes at most, 1e6 bytes; unknown for another program's.
        - peak_gpu_mb: likewise memory that torch allocates on the GPU.
        - gflops_per_frame: 1e9 network operations (a multiply-add is two) per frame of the first generated chunk.
        - metric_seconds: time of all metrics, s.
        """
        here = not self._told and self._programs <= SUBPROCESS_TIME_FRACTION * sum(self._seconds)
        cold = any(times.cold for times in self._told) if self._told else not self._warm
        told = [times.loading_seconds for times in self._told if times.loading_seconds is not None]
        loading, self._loading, self._has_finished = self._loading + told, [], True
        later = slice(1, None) if len(self._seconds) > 1 and cold else slice(0, None)
        frames, seconds = sum(self._frames[later]), sum(self._seconds)
        gpu = self._footprint.gpu
        return {
            "generation_seconds": seconds,
            "loading_seconds": sum(loading) if loading else None,
            "seconds_to_first_chunk": self._seconds[0] if self._seconds else None,
            "seconds_per_frame": sum(self._seconds[later]) / frames if frames else None,
            "cold": float(cold),
            "peak_rss_mb": self._footprint.ram.peak / MEGABYTE if here else None,
            "peak_gpu_mb": gpu.peak / MEGABYTE if gpu is not None and here else None,
            "gflops_per_frame": self._count.total / self._frames[0] / 1e9 if self._count and frames and here else None,
            "metric_seconds": metric_seconds,
        }

    @property
    def chunks(self) -> tuple[ChunkTime, ...]:
        """When each chunk was ready, on a clock that stands still between the method's own steps."""
        return tuple(map(ChunkTime, accumulate(self._seconds), self._frames))

    @property
    def counting(self) -> bool:
        """Whether operations are counted in the chunk under way, or the next one: the first."""
        return self._counts and not self._seconds


def _is_gpu(device: str) -> bool:
    """Returns whether a device is a GPU that is here."""
    if not device.startswith("cuda"):
        return False
    import torch

    return torch.cuda.is_available()


def _subprocess_cpu_seconds() -> float:
    """Returns the processor time of the programs that this process has started and that have ended."""
    times = os.times()
    return times.children_user + times.children_system


def describe_machine(device: str, proc: Path = Path("/proc")) -> dict[str, str]:
    """Returns where a worker runs: "node", "device", "processor", and on a GPU the "driver" where it can be read."""
    place = {"node": socket.gethostname(), "device": device, "processor": _cpu_name(proc)}
    if not device.startswith("cuda"):
        return place
    import torch

    if torch.cuda.is_available():
        place["device"] = f"{device} ({torch.cuda.get_device_name(torch.device(device))})"
    with suppress(OSError):
        found = re.search(r"\b\d{3,}\.\d+(\.\d+)?\b", (proc / "driver/nvidia/version").read_text())
        place |= {"driver": found.group()} if found else {}
    return place


def _cpu_name(proc: Path) -> str:
    """Returns the name of the processor, or its family where the kernel does not name it."""
    with suppress(OSError):
        found = re.search(r"^model name\s*: *(.+)$", (proc / "cpuinfo").read_text(), re.MULTILINE)
        if found:
            return " ".join(found[1].split())
    return platform.processor() or platform.machine()
