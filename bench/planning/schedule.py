"""Order the tasks of a run, so that the first table and the first fault both show early.

The first pass gives every model one video, starting with the nine models of StreamingT2V's Table 1. The run then
continues model by model. Models that all stay loaded continue prompt by prompt instead, so their rows grow together.
"""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from typing import NamedTuple

from bench.config.catalog import PAPER_MODELS
from bench.planning.grid import Grid
from bench.planning.hardware import simulated_gpu_memory
from bench.planning.task import Task
from bench.store.records import Record

GPU_MINUTES = {
    "dynamicrafter_xl": 19,  # 80 PFLOP. Its README: 75 s for each of the 15 clips, which is 70 TFLOP/s.
    "freenoise": 5,  # 19 PFLOP
    "freenoise_animatediff": 4,  # 18 PFLOP
    "i2vgen_xl": 32,  # 134 PFLOP
    "naive": 21,  # 87 PFLOP, nearly all in the refiner
    "opensora": 9,  # 32 PFLOP. Its README: 68 s for a clip of 720p on an H100.
    "opensora_plan": 50,  # 256 PFLOP. Its README: 3,400 s for a clip of 720p on an H100.
    "seine": 25,  # 104 PFLOP
    "sparsectrl": 5,  # 23 PFLOP
    "streaming_t2v": 27,  # 140 PFLOP. Its authors report this time.
    "svd": 12,  # 49 PFLOP
}
"""Estimated, not measured: the minutes per video with the `paper` profile, without offloading on `ESTIMATED_GPU`.

A published time is scaled to the operations of our video, and doubled if it was measured on an H100. Without one, the
operations are divided by DynamiCrafter's 70 TFLOP/s.
"""

ESTIMATED_GPU = "an A100 (80 GB)"

FIRST_TABLE = "the paper's models"
"""The `Task.part` of the first videos of `PAPER_MODELS`, if a run has all of these."""

FIRST_PASS = "first pass"  # noqa: S105 - not a password
"""The `Task.part` of the first videos of other models."""


class Schedule(NamedTuple):
    """The tasks of a run, in order: the first video of each model that has none, and then all others."""

    first_pass: list[Task]
    rest: list[Task]


def schedule_tasks(tasks: Sequence[Task], grid: Grid, working_methods: Collection[str]) -> Schedule:
    """Order and group the tasks of a grid. `working_methods` are those that have a finished video.

    Videos that have failed before come last, so that they cannot keep their model from the others again.
    """
    tasks = sorted(tasks, key=lambda task: task.has_failed)
    first_tasks: dict[str, Task] = {}
    for task in tasks:
        if task.kind == "video" and task.cell.external is None and task.cell.method not in working_methods:
            first_tasks.setdefault(task.cell.method, task)
    first_keys = {task.cell.key for task in first_tasks.values()}

    has_whole_table = set(PAPER_MODELS) <= grid.methods.keys()
    paper_part = FIRST_TABLE if has_whole_table else FIRST_PASS
    first_pass = [replace(first_tasks[name], part=paper_part) for name in PAPER_MODELS if name in first_tasks]
    first_pass += [replace(task, part=FIRST_PASS) for name, task in first_tasks.items() if name not in PAPER_MODELS]
    return Schedule(first_pass, _group_tasks([task for task in tasks if task.cell.key not in first_keys], grid))


def _group_tasks(tasks: Sequence[Task], grid: Grid) -> list[Task]:
    """Group tasks by method, followed by those of the methods that stay loaded, grouped by prompt and seed.

    Groups follow the order of the whole grid, so that a resumed run first completes the interrupted group.
    """
    resident = {
        name for name, source in grid.sources.items() if grid.keeps_methods_loaded and source.owner == "benchmark"
    }
    parts = {
        cell.key: f"{cell.prompt.id}, {cell.seed}" if cell.method in resident else cell.method
        for cell in sorted(grid.cells, key=lambda cell: cell.method in resident)
    }
    position = {part: number for number, part in enumerate(dict.fromkeys(parts.values()))}
    grouped = [replace(task, part=parts[task.cell.key]) for task in tasks]
    return sorted(grouped, key=lambda task: (position[task.part], task.cell.method not in PAPER_MODELS))


def expect_seconds(grid: Grid, finished: Iterable[Record]) -> dict[str, float]:
    """Return the time of one video by model: that of its slowest finished video, or else the plan's estimate."""
    measured: dict[str, float] = {}
    for record in finished:
        seconds = sum(record.cost.get(f"{step}_seconds") or 0.0 for step in ("loading", "generation", "metric"))
        measured[record.method] = max(seconds, measured.get(record.method, 0.0))
    pretrained = [name for name in grid.methods.keys() & GPU_MINUTES if simulated_gpu_memory(name, grid.methods[name])]
    return {name: 60.0 * GPU_MINUTES[name] for name in pretrained} | measured


def has_large_models(grid: Grid) -> bool:
    """Return whether a video may take minutes. The first pass is then a phase of its own, and faults end a model."""
    return grid.generates_videos and (not grid.keeps_methods_loaded or grid.profile.run.device != "cpu")
