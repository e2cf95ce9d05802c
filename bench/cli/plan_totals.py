"""Build the last lines of `run --dry-run`: the trial for models without an estimate, and the totals."""

import heapq
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from statistics import fmean

from msgspec import structs

from bench._system.console import abbreviate, count_noun
from bench._system.devices import get_device_type
from bench.cli.command_advice import format_command
from bench.execution.executors.gpus import count_requested_gpus
from bench.planning.estimates.comparable_videos import find_comparable_videos
from bench.planning.grid import Grid
from bench.planning.hardware import GIGABYTE, Machine, video_gb
from bench.planning.prepare import PreparedWork
from bench.planning.schedule import has_large_models
from bench.store.cell import Cell
from bench.store.store import Store

MAX_LISTED_MODELS = 20
"""The maximum number of models to list in one line."""


@dataclass(frozen=True)
class PlanTotals:
    """The work that a run has left.

    Attributes:
        cells: The videos to generate.
        rescored: By model, the number of finished videos that are scored again.
        seconds: By model, the time of these videos on one worker. A model without an estimate is omitted.
        workers: The number of workers that run at the same time.
        unmeasured_metrics: The metrics that `seconds` leaves out.
        overhead_seconds: The time of one worker for loading models and generating first chunks.
        weights_gb: The disk space for weights that have yet to be downloaded.
    """

    work: PreparedWork
    cells: Sequence[Cell]
    rescored: Counter[str]
    seconds: Mapping[str, float]
    workers: int
    unmeasured_metrics: Sequence[str] = ()
    overhead_seconds: float = 0.0
    weights_gb: float = 0.0

    def describe(self) -> Iterator[str]:
        """Yield the command of a trial if a model needs one, and then the totals."""
        unmeasured = [name for name in self._count_new() if name not in self.seconds]
        if unmeasured:
            names = abbreviate(sorted(unmeasured), MAX_LISTED_MODELS)
            yield f"trial: no timings yet for: {names}. Generate one video per model, and then plan again:"
            yield f"  {self._format_trial_command(unmeasured)}"
        yield f"total: {self._describe_time([*unmeasured, *self.unmeasured_metrics])}; {self._describe_disk()}"

    def _count_new(self) -> Counter[str]:
        return Counter(cell.method for cell in self.cells)

    def _format_trial_command(self, models: Sequence[str]) -> str:
        """Return the command for a shard with one video per model. They are comparable, and the run keeps them."""
        first = next(cell for cell in self.cells if cell.method == models[0])
        keys = [cell.key for cell in self.work.grid.cells if cell.method == first.method]
        shard = f"{keys.index(first.key) + 1}/{len(keys)}" if len(keys) > 1 else ""
        out = str(self.work.store)
        return format_command(methods=",".join(models), shard=shard, out=out, dry_run="", workers="", reference="")

    def _describe_time(self, uncounted: Sequence[str]) -> str:
        if not self.seconds:
            return "the time is unknown"
        run = self.work.grid.profile.run
        text = f"{format_hours(self._predict_elapsed_seconds() / 3600)} on {count_noun(self.workers, 'worker')}"
        if get_device_type(run.device) == "cuda":
            worker_hours = (sum(self.seconds.values()) + self.overhead_seconds) / 3600
            text = f"{format_gpu_hours(worker_hours * max(run.gpus_per_worker, 1))}, or {text}"
        if uncounted:
            return f"at least {text}, not counting {abbreviate(uncounted, MAX_LISTED_MODELS)}"
        return f"about {text}"

    def _predict_elapsed_seconds(self) -> float:
        """Hand the videos to the workers as a run does. Large models first get one video each, while the rest waits."""
        planned = Counter(cell.method for cell in self.work.part.cells)
        new = self._count_new()
        first_pass: list[float] = []
        rest: list[float] = []
        for name, count in {**self.rescored, **new}.items():  # Beside generating, scoring again takes little time.
            seconds = self.seconds.get(name, 0.0) / count
            num_first = int(new[name] == planned[name] and has_large_models(self.work.grid))
            first_pass += [seconds] * num_first
            rest += [seconds] * (count - num_first)
        queues = self._count_parallel_videos()
        return _simulate_queue(first_pass, queues) + _simulate_queue(rest, queues) + self.overhead_seconds / queues

    def _count_parallel_videos(self) -> int:
        """Return how many videos advance at full speed. Workers that share a GPU take turns on it."""
        run = self.work.grid.profile.run
        if get_device_type(run.device) != "cuda":
            return self.workers
        return min(self.workers, count_requested_gpus(structs.replace(run, workers=self.workers)))

    def _describe_disk(self) -> str:
        grid, store = self.work.grid, self.work.store
        measured_gb = {name: megabytes / 1000 for name, megabytes in average_megabytes(grid, store).items()}

        def add_up(cells: Iterable[Cell]) -> float:
            return sum(measured_gb.get(cell.method, video_gb(grid)) for cell in cells)

        needed_gb = add_up(self.cells)
        bound = "about" if measured_gb.keys() >= self._count_new().keys() else "up to"
        text = f"{bound} {_format_size(needed_gb)} of disk space for videos"
        if self.work.is_shard:
            text += f" of this shard, {_format_size(add_up(grid.cells))} for all shards"
        if not store.is_remote:
            free_gb = Machine.detect("cpu", Path(store.location)).free_gb
            advice = "; --out selects another disk" if needed_gb > free_gb else ""
            text += f" ({'only ' if advice else ''}{free_gb:.0f} GB are free{advice})"
        if self.weights_gb:
            text += f", and {self.weights_gb:.1f} GB for weights, including any converted copies"
        return text


def _simulate_queue(durations: Iterable[float], workers: int) -> float:
    """Return when the last task ends, if each goes to the next idle worker.

    Example:
        >>> _simulate_queue([10.0] * 9, workers=8)
        20.0
    """
    ends = [0.0] * workers
    for seconds in durations:
        heapq.heapreplace(ends, ends[0] + seconds)
    return max(ends)


def average_megabytes(grid: Grid, store: Store) -> dict[str, float]:
    """Return the mean size of a stored video, for each model that has comparable videos. External ones stay put."""
    return {
        method: fmean(0 if record.source else record.video_bytes / 1e6 for record in records)
        for method, records in find_comparable_videos(grid, store).items()
    }


def format_hours(hours: float) -> str:
    """Format a duration in hours, or in minutes if it is shorter than one hour."""
    return f"{hours:.1f} hours" if hours >= 1 else count_noun(max(1, round(60 * hours)), "minute")


def format_gpu_hours(hours: float) -> str:
    """Format the total time of all GPUs."""
    return f"{hours:.1f} GPU hours" if hours >= 1 else f"{max(hours, 0.01):.2f} GPU hours"


def _format_size(gigabytes: float) -> str:
    return f"{gigabytes:.1f} GB" if gigabytes >= 1 else f"{gigabytes * GIGABYTE / 1e6:.1f} MB"
