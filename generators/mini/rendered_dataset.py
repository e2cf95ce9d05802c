"""Rendered clips and stills for the training of the miniature networks, rendered on all cores and cached on disk.

The seed of a clip is its number, so any clip can be rendered again, also for times before its first frame.
"""

from __future__ import annotations

import json
import os
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import Future, ProcessPoolExecutor
from dataclasses import dataclass
from functools import partial
from multiprocessing import get_context
from pathlib import Path
from typing import TypeVar

import numpy as np
import torch
from torch import Tensor

from generators.mini.renderer import SIZE, Clip, random_clip
from generators.training import StepRandom

S = TypeVar("S")
T = TypeVar("T")

NUM_CLIPS, CLIP_FRAMES, NUM_STILLS = 8000, 51, 40000
"""Whole clips, frames in each (as long as the longest chunk of any network), and further single frames."""

MAX_START_TIME = 200.0
"""Clips begin at a random time before this one, in frames of their scene's time."""

_CLIPS_PER_JOB = 100
"""Clips in a run that one process renders at a time."""

_PREFETCH_PER_CORE = 8
"""Runs per core that are made before their reader asks for them."""


@dataclass(frozen=True)
class RenderedDataset:
    """Frames of the world with their captions, on the default device.

    Attributes:
        clips: [CLIPS, CLIP_FRAMES, 64, 64, 3] uint8.
        stills: [STILLS, 64, 64, 3] uint8, single frames of other clips.
    """

    clips: Tensor
    clip_captions: list[str]
    stills: Tensor
    still_captions: list[str]


def dataset_clip(number: int, kind: str = "clip") -> tuple[Clip, str, float]:
    """Returns clip `number` (or the clip of still `number`), its caption and the time of its first frame."""
    rng = StepRandom.of(f"rendered-{kind}", number).scenes
    clip, caption = random_clip(rng)
    return clip, caption, rng.uniform(0, MAX_START_TIME)


def load_rendered_dataset(cache: Path) -> RenderedDataset:
    """Returns the frames, rendered if not in `cache` (5.5 GB; a few minutes on two cores)."""
    return RenderedDataset(
        _load_frames(cache, "clip", NUM_CLIPS, CLIP_FRAMES),
        load_captions(cache, "clip", NUM_CLIPS),
        _load_frames(cache, "still", NUM_STILLS, 1)[:, 0],
        load_captions(cache, "still", NUM_STILLS),
    )


def load_captions(cache: Path, kind: str, count: int) -> list[str]:
    """Returns the captions of `count` clips or stills, made if not in `cache`."""
    path = cache / f"rendered_{kind}_captions.json"
    if not path.exists():
        texts = [dataset_clip(number, kind)[1] for number in range(count)]
        path.with_suffix(".tmp").write_text(json.dumps(texts), encoding="utf-8")
        path.with_suffix(".tmp").replace(path)
    captions: list[str] = json.loads(path.read_text(encoding="utf-8"))
    return captions


def parallel_map_ranges(work: Callable[[Sequence[int]], T], count: int) -> list[T]:
    """Returns, in order, what `work` makes of runs of the numbers 0 to count - 1, in as many processes as cores."""
    runs = [range(begin, min(begin + _CLIPS_PER_JOB, count)) for begin in range(0, count, _CLIPS_PER_JOB)]
    return list(parallel_map(work, runs))


def parallel_map(work: Callable[[S], T], given: Iterable[S]) -> Iterator[T]:
    """Yields, in order, what `work` makes of each of `given`, in as many processes as cores and a few ahead."""
    cores = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
    waiting: deque[Future[T]] = deque()
    with ProcessPoolExecutor(cores, get_context("spawn")) as pool:  # fork breaks under a GPU's runtime
        for one in given:
            waiting.append(pool.submit(work, one))
            if len(waiting) > _PREFETCH_PER_CORE * cores:
                yield waiting.popleft().result()
        while waiting:
            yield waiting.popleft().result()


def _load_frames(cache: Path, kind: str, count: int, frames: int) -> Tensor:
    path = cache / f"rendered_{kind}.npy"
    if not path.exists():
        cache.mkdir(parents=True, exist_ok=True)
        part = path.with_suffix(".tmp")
        np.lib.format.open_memmap(part, "w+", np.uint8, (count, frames, SIZE, SIZE, 3)).flush()
        parallel_map_ranges(partial(_render_into_file, part, kind, frames), count)
        part.replace(path)
    return torch.from_numpy(np.load(path, mmap_mode="c")).to(torch.get_default_device())


def _render_into_file(path: Path, kind: str, frames: int, numbers: Sequence[int]) -> None:
    held = np.lib.format.open_memmap(path, "r+")
    for number in numbers:
        clip, _, begin = dataset_clip(number, kind)
        held[number] = clip.render_at(begin + np.arange(frames))
    held.flush()
