"""Build results folders for tests of the code that reads them."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np

from bench.config.prompt import Prompt
from bench.store.ffv1 import VideoWriter
from bench.store.records import Record, StoredScore
from bench.store.run_info import SCHEMA, RunInfo, merge_run_info
from bench.store.store import Store
from generators.api import MethodInfo
from metrics.api import MetricInfo

PROMPTS = (Prompt("fox", "A fox"), Prompt("otter", "An otter"), Prompt("crane", "A crane"))
WOBBLE = MetricInfo("wobble", "Wobble", "px", "lower", "1")
SCORES_FOLDER = "results/scores"
"""The default results folder of `score`."""

SCROLL_PLUGIN = """
from dataclasses import dataclass

import numpy as np

from generators.api import method


@method(name="scroll", title="Scroll", paper="", license="none", continues_start=False, reads_start=False)
@dataclass
class Scroll:
    def generate(self, request, start):
        image = np.random.default_rng(request.seed).integers(0, 256, (request.height, request.width, 3), np.uint8)
        yield from np.split(np.stack([np.roll(image, index, 1) for index in range(request.num_frames)]), 2)
"""


def info(name: str, methods: Sequence[str], *, prompts: Sequence[Prompt] = PROMPTS, frames: int = 24) -> RunInfo:
    return RunInfo(
        schema=SCHEMA,
        name=name,
        created=f"of {name}",
        prompt_set=f"set of {name}",
        methods=tuple(methods),
        metrics=(WOBBLE,),
        prompts=tuple(prompts),
        seeds=(0,),
        profile="mini",
        settings={"video": {"num_frames": frames}, "methods": {method: {"steps": 1} for method in methods}},
        provenance={},
        cells=tuple(f"{method}/{method}-{prompt.id}-{frames}" for method in methods for prompt in prompts),
        method_infos={method: MethodInfo(method, method.title(), "", "", continues_start=True) for method in methods},
    )


def record(method: str, prompt: Prompt, value: float, frames: int = 24, **changes: object) -> Record:
    score = StoredScore(value, {}, {"values": [value] * frames}, "1", "", {"scale": 1.0})
    base_record = Record(
        key=f"{method}-{prompt.id}-{frames}",
        method=method,
        title=method.title(),
        prompt=prompt,
        seed=0,
        status="ok",
        start=f"5ta{prompt.id}",
        num_frames=frames,
        height=16,
        width=16,
        fps=8.0,
        video_sha256="0" * 64,
        video_bytes=1,
        scores={"wobble": score},
    )
    return replace(base_record, **changes)


def run(folder: Path, run_info: RunInfo, values: dict[str, float], frames: int = 24, **changes: object) -> Store:
    """Return a store as a command leaves it: run.json extended by `run_info`, and a record per method and prompt."""
    store = Store(folder)
    earlier = store.info_or_none()
    store.open(run_info if earlier is None else merge_run_info(earlier, run_info))
    for method, value in values.items():
        for index, prompt in enumerate(run_info.prompts):
            store.save(record(method, prompt, value + index, frames, **changes))
    return store


def write_flat_video(path: Path, level: int, count: int = 24) -> Path:
    with VideoWriter(path, 8.0) as video:
        video.write(np.full((count, 16, 16, 3), level, np.uint8))
    return path
