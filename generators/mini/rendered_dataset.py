"""The rendered clips and stills for training the toy models. They are rendered on all CPU cores and cached on disk.

A clip's index is its seed, so any clip can be rendered again, also at times before its first cached frame.
"""

import json
import os
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import Future, ProcessPoolExecutor
from dataclasses import dataclass
from functools import partial
from multiprocessing import get_context
from pathlib import Path
from tempfile import TemporaryDirectory

import numpy as np
import torch
from torch import Tensor

from generators.mini.renderer import SIZE, Clip, random_clip
from generators.training import StepRandom

NUM_CLIPS, CLIP_FRAMES, NUM_STILLS = 8000, 51, 40000
"""Number of clips, frames per clip (the longest chunk of any toy model), and number of additional single frames."""

MAX_START_TIME = 200.0
"""Each clip starts at a random time between 0 and this value, in frames."""

_CLIPS_PER_JOB = 100
"""Number of clips that a worker process renders per job."""

_PREFETCH_PER_CORE = 8
"""Number of jobs per core that are submitted ahead of the consumer."""


@dataclass(frozen=True)
class RenderedDataset:
    """Rendered frames and their captions, on the default device.

    Attributes:
        clips: [NUM_CLIPS, CLIP_FRAMES, 64, 64, 3] uint8.
        stills: [NUM_STILLS, 64, 64, 3] uint8, single frames from other clips.
    """

    clips: Tensor
    clip_captions: list[str]
    stills: Tensor
    still_captions: list[str]


def dataset_clip(number: int, kind: str = "clip") -> tuple[Clip, str, float]:
    """Return the clip with index `number` in the set `kind` ("clip" or "still"), its caption and its start time."""
    rng = StepRandom.of(f"rendered-{kind}", number).scenes
    clip, caption = random_clip(rng)
    return clip, caption, rng.uniform(0, MAX_START_TIME)


def load_rendered_dataset(cache: Path) -> RenderedDataset:
    """Load the dataset, rendering it first if it is not in `cache` (5.5 GB; a few minutes on two cores)."""
    return RenderedDataset(
        _load_frames(cache, "clip", NUM_CLIPS, CLIP_FRAMES),
        load_captions(cache, "clip", NUM_CLIPS),
        _load_frames(cache, "still", NUM_STILLS, 1)[:, 0],
        load_captions(cache, "still", NUM_STILLS),
    )


def load_captions(cache: Path, kind: str, count: int) -> list[str]:
    """Load the captions of `count` clips or stills, computing them first if they are not in `cache`."""
    path = cache / f"rendered_{kind}_captions.json"
    if not path.exists():
        texts = [dataset_clip(number, kind)[1] for number in range(count)]
        path.with_suffix(".tmp").write_text(json.dumps(texts), encoding="utf-8")
        path.with_suffix(".tmp").replace(path)
    captions: list[str] = json.loads(path.read_text(encoding="utf-8"))
    return captions


def parallel_map_ranges[T](work: Callable[[Sequence[int]], T], count: int) -> list[T]:
    """Split `range(count)` into short ranges, apply `work` to each in parallel, and return the results in order."""
    ranges = [range(begin, min(begin + _CLIPS_PER_JOB, count)) for begin in range(0, count, _CLIPS_PER_JOB)]
    return list(parallel_map(work, ranges))


def parallel_map[S, T](work: Callable[[S], T], items: Iterable[S]) -> Iterator[T]:
    """Yield `work(item)` for each item in order, using one process per CPU core and a bounded queue."""
    cores = os.process_cpu_count() or 1
    pending: deque[Future[T]] = deque()
    with ProcessPoolExecutor(cores, get_context("spawn")) as pool:  # forking is unsafe once CUDA is initialized
        for item in items:
            pending.append(pool.submit(work, item))
            if len(pending) > _PREFETCH_PER_CORE * cores:
                yield pending.popleft().result()
        while pending:
            yield pending.popleft().result()


def _load_frames(cache: Path, kind: str, count: int, frames: int) -> Tensor:
    path = cache / f"rendered_{kind}.npy"
    if not path.exists():
        cache.mkdir(parents=True, exist_ok=True)
        with TemporaryDirectory(dir=cache) as folder:  # Other trainings may be filling the same cache.
            temporary = Path(folder, "frames.tmp")
            np.lib.format.open_memmap(temporary, "w+", np.uint8, (count, frames, SIZE, SIZE, 3)).flush()
            parallel_map_ranges(partial(_render_into_file, temporary, kind, frames), count)
            temporary.replace(path)
    return torch.from_numpy(np.load(path, mmap_mode="c")).to(torch.get_default_device())


def _render_into_file(path: Path, kind: str, frames: int, numbers: Sequence[int]) -> None:
    array = np.lib.format.open_memmap(path, "r+")
    for number in numbers:
        clip, _, start_time = dataset_clip(number, kind)
        array[number] = clip.render_at(start_time + np.arange(frames))
    array.flush()
