"""Describes what a command would do: cells that are left, workers, expected time and disk space."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator
from pathlib import Path
from statistics import fmean
from typing import NamedTuple

from bench._system.console import abbreviate, escape_text
from bench.cli.progress import format_duration
from bench.execution.executors import describe_workers, note_idle_gpus
from bench.execution.executors.scaling import plan_workers
from bench.planning.prepare import PreparedWork
from bench.planning.readiness import Machine, describe_missing_hardware, metrics_without_weights
from bench.planning.task import find_pending_work
from bench.reporting.terminal.plan_table import format_path
from bench.reporting.terminal.text_table import format_text_table
from bench.store.store import Store

MISSING_NAMED = 5
"""Most missing videos that are named."""

MODELS_NAMED = 20
"""Maximum number of models that one line names."""


class Cost(NamedTuple):
    """Mean cost of the finished videos of a row: seconds to make and score one, to score it again, and megabytes."""

    making: float
    scoring: float
    megabytes: float


def describe_dry_run(work: PreparedWork) -> Iterator[str]:
    """Yields the lines of `--dry-run`; the folder need not exist."""
    grid, store = work.part, work.store
    left = find_pending_work(grid, work.catalog, store)
    missing = [task.cell.external for task in left.tasks if task.cell.external and not task.cell.external.content]
    left.tasks = [task for task in left.tasks if task.cell.external is None or task.cell.external.content]
    yield from left.damage
    making = Counter(task.cell.method for task in left.tasks if task.kind == "video")
    scoring = Counter(task.cell.method for task in left.tasks if task.kind == "scores")
    costs, brought = _costs(store), all(cell.external is not None for cell in grid.cells)
    names = grid.titles if brought else {method: method for method in grid.titles}
    verb = "score" if brought else "make"
    rows = [("method", "cells", f"to {verb}", "to score again", "s/cell", "MB/cell")]
    for method, count in Counter(cell.method for cell in grid.cells).items():
        cost = costs.get(method)
        figures = (f"{cost.making:.1f}", f"{cost.megabytes:.1f}") if cost else ("-", "-")
        rows.append((names[method], str(count), str(making[method]), str(scoring[method]), *figures))
    yield format_text_table(rows)
    tasks = making.total() + scoring.total()
    workers, words = describe_workers(grid.profile.run, tasks)
    if work.scale_workers and (budget := plan_workers(grid, store, left.tasks)):
        workers = budget.count_workers()
        words = f"up to {workers} process{'es' * (workers > 1)} of this machine"
    yield f"{making.total()} videos to {verb}, {scoring.total()} to score again, by {words}"
    if why := left.explain_rescoring():
        yield why
    for reason, count in Counter(reason for _, reason in left.skipped).items():
        yield f"{count} videos to skip, because weights are missing: {reason}"
    if not brought and grid.profile.run.executor != "ray":  # of a cluster nobody here knows
        machine = Machine.detect(grid.profile.run.device, Path(store.location))
        yield from (
            f"{method}: {reason}" for method in making for reason in describe_missing_hardware(method, grid, machine)
        )
    if idle := note_idle_gpus(grid.profile.run, tasks):
        yield f"note: {idle}"
    if tasks:
        seconds = sum(cost.making * making[row] + cost.scoring * scoring[row] for row, cost in costs.items()) / workers
        megabytes = sum(cost.megabytes * making[row] for row, cost in costs.items())
        rest = sorted(names[row] for row in {*making, *scoring} - costs.keys())
        spent = f"{format_duration(seconds)} on {workers} workers, {megabytes:.1f} MB" if seconds else "unknown"
        unknown = (
            f"; {store.location} has no finished cell of them yet: {abbreviate(rest, MODELS_NAMED)}" if rest else ""
        )
        yield f"expected: {spent}{unknown}"
        yield from metrics_without_weights(grid.metrics, grid.profile.run.weights_dir)
    if missing:
        paths = abbreviate([escape_text(format_path(video.path)) for video in missing], MISSING_NAMED)
        yield f"{len(missing)} videos are missing or cannot be read: {paths}; check the paths"


def _costs(store: Store) -> dict[str, Cost]:
    """Returns the mean cost of every method that has finished cells."""
    found: dict[str, list[tuple[float, float, float]]] = defaultdict(list)
    for record in store.records_without_series():
        if record.status == "ok":
            scoring, size = record.cost.get("metric_seconds") or 0.0, 0 if record.source else record.video_bytes
            making = record.cost.get("generation_seconds") or 0.0
            found[record.method].append((making + scoring, scoring, size / 1e6))
    return {method: Cost(*map(fmean, zip(*costs, strict=True))) for method, costs in found.items()}
