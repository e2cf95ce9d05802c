"""Run the scheduled tasks in phases: the first chunks that some videos need, and then these videos."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import replace

from bench.errors import StoreError
from bench.execution.executors.pool import Pool
from bench.execution.repeated_failures import MAX_EQUAL_FAILURES, RepeatedFailures
from bench.planning.grid import FIRST_CHUNK, Grid, empty_record
from bench.planning.schedule import FIRST_PASS, Schedule, has_large_models
from bench.planning.task import Outcome, Task
from bench.store.records import Record, Status
from bench.store.store import Store


class Progress:
    """A progress listener that displays nothing.

    The command line uses the listener in `bench.cli.progress`.
    """

    def phase(self, name: str, tasks: Sequence[Task], workers: int) -> AbstractContextManager[None]:
        """Return a context that spans one phase, "first chunks", "first pass" or "videos", on `workers` workers."""
        return nullcontext()

    def done(self, outcome: Outcome) -> None:
        """Report that a task of the current phase has finished."""

    def withdraw(self, tasks: Sequence[Task]) -> None:
        """Report that some tasks of the current phase are not going to run."""

    def first_pass_done(self, records: Sequence[Record]) -> None:
        """Report the first videos of large models, including those that failed, before any gets its second."""

    def note(self, sentence: str) -> None:
        """Report a message for the user."""


class Phases:
    """Runs the tasks of one command on a pool. `working_methods` are those that have a finished video."""

    def __init__(
        self, grid: Grid, store: Store, pool: Pool, progress: Progress, working_methods: Iterable[str]
    ) -> None:
        self._grid = grid
        self._store = store
        self._pool = pool
        self._progress = progress
        start_keys = {cell.start_key for cell in grid.cells if cell.start_key}
        has_first_chunk = any(map(store.has_start, start_keys))
        self._failures = RepeatedFailures([*working_methods, FIRST_CHUNK] if has_first_chunk else working_methods)
        self._failed_starts: dict[str, Outcome] = {}
        self._outcomes: list[Outcome] = []

    @property
    def set_aside(self) -> list[str]:
        """The methods whose remaining videos were not tried, because they or their first chunks kept failing."""
        names = list(self._failures.set_aside)
        if FIRST_CHUNK in names:
            names.remove(FIRST_CHUNK)
            names += [cell.method for cell in self._grid.cells if cell.start_key]
        return list(dict.fromkeys(names))

    def run(self, schedule: Schedule) -> list[Outcome]:
        """Run all tasks and return their outcomes, without the records, which would take much memory."""
        if not has_large_models(self._grid) or not schedule.first_pass:
            self._run_videos("videos", [*schedule.first_pass, *schedule.rest])
            return self._outcomes
        self._run_videos(FIRST_PASS if schedule.rest else "videos", schedule.first_pass)
        self._progress.first_pass_done(self._find_first_records(schedule.first_pass))
        self._give_up([task for task in schedule.rest if task.generator in self._failures.set_aside])
        self._run_videos("videos", [task for task in schedule.rest if task.generator not in self._failures.set_aside])
        return self._outcomes

    def _find_first_records(self, first_pass: Sequence[Task]) -> list[Record]:
        """Return one record per method, also of those that were skipped or have a video from an earlier command."""
        self._store.refresh()
        attempted = {task.cell.method: self._store.find_valid(task.cell) for task in first_pass}
        others: dict[str, Record] = {}
        for cell in self._grid.cells:
            has_video = cell.method in others and others[cell.method].status == "ok"
            if cell.method not in attempted and not has_video and (record := self._store.find_without_series(cell)):
                others[cell.method] = record
        return [*filter(None, attempted.values()), *others.values()]

    def _run_videos(self, name: str, tasks: Sequence[Task]) -> None:
        """Generate the missing first chunks of some tasks, then run those tasks that have theirs."""
        cells = [task.cell for task in tasks if task.kind == "video" and task.cell.start_key]
        untried = [cell for cell in cells if cell.start_key not in self._failed_starts]
        missing = {cell.start_key: cell for cell in untried if not self._store.has_start(cell.start_key)}
        self._run_phase("first chunks", [Task("start", cell) for cell in missing.values()])
        ready = []
        for task in tasks:
            start = self._failed_starts.get(task.cell.start_key) if task.kind == "video" else None
            if start is None:
                ready.append(task)
            else:
                status: Status = "skipped" if start.status == "skipped" else "failed"
                is_named = start.reason.startswith((FIRST_CHUNK, "first chunk"))
                reason = start.reason if is_named else f"first chunk: {start.reason}"
                self._store.save(
                    replace(empty_record(self._grid, task.cell, status, reason), traceback=start.traceback)
                )
        self._run_phase(name, ready)

    def _run_phase(self, name: str, tasks: Sequence[Task]) -> None:
        log: list[str] = []
        with self._progress.phase(name, tasks, self._pool.size()) if tasks else nullcontext():
            for finished in self._pool.run(tasks, self._progress.note):
                self._progress.done(finished)
                self._outcomes.append(replace(finished, record=None))
                if finished.record is not None:
                    log += _log_entries(finished.record)
                if finished.task.kind == "start" and finished.status != "ok":
                    self._failed_starts[finished.task.cell.start_key] = finished
                    if finished.traceback:
                        log.append(f"starts/{finished.task.cell.start_key}: {finished.reason}\n{finished.traceback}\n")
                if has_large_models(self._grid) and self._failures.add(finished):
                    self._set_aside(finished.task.generator)
        try:
            self._store.log(log)
        except StoreError as error:  # The log is optional, because the records also hold the errors.
            self._progress.note(str(error))

    def _set_aside(self, method: str) -> None:
        self._progress.note(
            f"{method} is set aside, because it has failed {MAX_EQUAL_FAILURES} times with the same error and has no "
            "finished video. The other models go on"
        )
        withdrawn = self._pool.withdraw(method)
        self._give_up(withdrawn)
        self._progress.withdraw(withdrawn)

    def _give_up(self, tasks: Sequence[Task]) -> None:
        """Record the tasks of a method that is set aside as failed, so that `--redo failed` tries them."""
        for task in tasks:
            reason = f"not tried after this error: {self._failures.set_aside[task.generator]}"
            if task.kind == "start":
                self._failed_starts[task.cell.start_key] = Outcome(task, "failed", reason)
                continue
            with self._store.lock(task.cell) as acquired:
                if acquired:
                    self._store.save(empty_record(self._grid, task.cell, "failed", reason))


def _log_entries(record: Record) -> list[str]:
    """Return an entry of run.log for each traceback in a record."""
    failures = {"video": (record.reason, record.traceback)}
    failures |= {name: (score.reason, score.traceback) for name, score in record.scores.items()}
    return [
        f"{record.method}/{record.key}, {subject}: {reason}\n{trace}\n"
        for subject, (reason, trace) in failures.items()
        if trace
    ]
