"""A small run with failures, missing scores, a different first chunk, and text that needs escaping."""

import csv
from dataclasses import replace
from pathlib import Path

import numpy as np

from bench.analysis.ranking.rows import TableRow
from bench.config.prompt import Prompt
from bench.report_content.sections.report import Report
from bench.store.ffv1 import VideoWriter
from bench.store.file_operations import file_digest
from bench.store.records import Record, StoredScore
from bench.store.run_info import SCHEMA, RunInfo
from bench.store.store import Store
from metrics.api import MetricInfo

NUM_FRAMES, FPS = 24, 2.0
HOSTILE = "A fox & <script>alert('x')</script> 50% | $1_000 #1 {a}~^\\ `b`"
PROMPTS = (Prompt("fox", HOSTILE, ("animal",)), Prompt("otter", "An otter"), Prompt("crane", "A paper crane"))
COLUMNS_OF_RUN = (
    MetricInfo("wobble", "Wobble", "px", "lower", "1"),
    MetricInfo("match", "Match", "%", "higher", "1"),
)
PLUGIN = """
import dataclasses
from metrics.api import mean_or_none, metric

def reader(name, title, better):
    @metric(name=name, title=title, unit="px", better=better, version="1")
    @dataclasses.dataclass
    class Reader:
        scale: float = 1.0
        def begin(self, prompt, fps):
            raise RuntimeError("a report never scores")
        def window(self, series, start, stop):
            mean = mean_or_none(series["values"][start:stop])
            return None if mean is None else self.scale * mean
    return Reader

Wobble = reader("wobble", "Wobble", "lower")
Match = reader("match", "Match", "higher")
"""


def score(values: list[float], scale: float = 1.0) -> StoredScore:
    value = scale * float(np.mean(values))
    return StoredScore(value, {"frames": len(values), "mode": "plain"}, {"values": values}, "1", "", {"scale": scale})


def record(method: str, prompt: Prompt, level: float, **changes: object) -> Record:
    rising = [level * (1 + t / NUM_FRAMES) for t in range(NUM_FRAMES)]
    new_record = Record(
        key=f"{method}-{prompt.id}",
        method=method,
        title=method.title(),
        prompt=prompt,
        seed=0,
        status="ok",
        start=f"5ta{prompt.id}",
        num_frames=NUM_FRAMES,
        height=16,
        width=16,
        fps=FPS,
        seams=(8, 16),
        video_sha256="0" * 64,
        cost={"seconds_per_frame": 0.5, "peak_rss_mb": 100.0 + level, "seconds_to_first_chunk": 2.0, "cold": 0.0},
        scores={"wobble": score(rising, 2.0), "match": score([30.0 - level] * NUM_FRAMES)},
    )
    return replace(new_record, **changes)


def run_info(methods: tuple[str, ...], plugin: Path) -> RunInfo:
    return RunInfo(
        schema=SCHEMA,
        name="synthetic",
        created="2026-01-01T00:00:00+00:00",
        prompt_set="made up",
        methods=methods,
        metrics=COLUMNS_OF_RUN,
        prompts=PROMPTS,
        seeds=(0,),
        profile="mini",
        settings={"video": {"num_frames": NUM_FRAMES}},
        provenance={"packages": {"numpy": "2"}, "commit": None},
        plugins=(str(plugin),),
        cells=tuple(f"{method}/{method}-{prompt.id}" for method in methods for prompt in PROMPTS),
    )


def write_video(store: Store, made: Record, blue: int = 90) -> Record:
    """Write a video whose red channel is ten times the frame index."""
    with VideoWriter(store.video_path(made), FPS) as video:
        for t in range(NUM_FRAMES):
            video.write(np.full((1, 16, 16, 3), (10 * t, 40, blue), np.uint8))
    path = store.video_path(made)
    return replace(made, video_bytes=path.stat().st_size, video_sha256=file_digest(path))


def row(data: Report, method: str) -> TableRow:
    return next(row for row in data.rows if row.method == method)


def read_csv(path: Path) -> list[dict[str, str]]:
    with path.open(newline="") as file:
        return list(csv.DictReader(file))
