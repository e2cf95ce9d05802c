"""Run the scheduled tasks in phases: the first chunks that some videos need, and then these videos."""

from collections.abc import Iterable, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import replace
from typing import Any

from bench._system.console import count_noun, escape_text, log_message
from bench.config.catalog import FIRST_CHUNK
from bench.errors import StoreError, TransientStorageError
from bench.execution.executors.pool import Pool
from bench.execution.slow_tasks import RunningTasks
from bench.failures.policy import RepeatedFailures, decide
from bench.planning.grid import Grid
from bench.planning.native_formats import UnplannedConversions
from bench.planning.schedule import FIRST_PASS, Schedule, expect_seconds, has_large_models
from bench.planning.task import Outcome, Task, TaskPlanner, store_failure
from bench.store.records import Failure, Record
from bench.store.store import Store


class Progress:
    """A progress listener that displays nothing.

    The command line uses the listener in `bench.cli.run_progress`.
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

    def log(self, line: str) -> None:
        """Print a line about a large model's video that is in progress. Python callers get these lines too."""
        log_message(escape_text(line))


class Phases:
    """Runs the tasks of one command on a pool. `finished` has the records of the videos that need no generating."""

    def __init__(
        self,
        grid: Grid,
        store: Store,
        pool: Pool[Any],
        planner: TaskPlanner,
        progress: Progress,
        finished: Sequence[Record],
    ) -> None:
        self._grid = grid
        self._store = store
        self._pool = pool
        self._planner = planner
        self._progress = progress
        working_models = {record.method for record in finished}
        if any(map(store.first_chunks.exists, {cell.start_key for cell in grid.cells if cell.start_key})):
            working_models.add(FIRST_CHUNK)
        self._repeated = RepeatedFailures(working_models, has_large_models=has_large_models(grid), redo=grid.redo)
        self._running = RunningTasks(expect_seconds(grid, finished), progress.log) if has_large_models(grid) else None
        self._conversions = UnplannedConversions(grid)
        self._failed_starts: dict[str, Failure] = {}
        self._outcomes: list[Outcome] = []
        self._outage: TransientStorageError | None = None

    @property
    def set_aside(self) -> list[str]:
        """The methods whose remaining videos were not tried, because they or their first chunks kept failing."""
        names = list(self._repeated.set_aside)
        if FIRST_CHUNK in names:
            names.remove(FIRST_CHUNK)
            names += [cell.method for cell in self._grid.cells if cell.start_key]
        return list(dict.fromkeys(names))

    def run(self, schedule: Schedule, postponed: Sequence[Sequence[Task]]) -> list[Outcome]:
        """Run a schedule and then each postponed group. Return the outcomes without the records, which are large."""
        if not has_large_models(self._grid) or not schedule.first_pass:
            self._run_videos("videos", [*schedule.first_pass, *schedule.rest])
        else:
            self._run_videos(FIRST_PASS if schedule.rest else "videos", schedule.first_pass)
            self._progress.first_pass_done(self._find_first_records(schedule.first_pass))
            self._run_videos("videos", schedule.rest)
        for group in postponed:
            self._run_videos("videos", group)
        if self._outage is not None:
            raise self._outage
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
        tasks = self._leave_out_set_aside(tasks)
        cells = [task.cell for task in tasks if task.kind == "video" and task.cell.start_key]
        untried = [cell for cell in cells if cell.start_key not in self._failed_starts]
        missing = {cell.start_key: cell for cell in untried if not self._store.first_chunks.exists(cell.start_key)}
        self._run_phase("first chunks", self._leave_out_set_aside([Task("start", cell) for cell in missing.values()]))
        ready = []
        for task in tasks:
            if task.kind == "video" and (failure := self._failed_starts.get(task.cell.start_key)):
                self._store_failure(task, failure)
            else:
                ready.append(task)
        self._run_phase(name, ready)

    def _run_phase(self, name: str, tasks: Sequence[Task]) -> None:
        with self._progress.phase(name, tasks, self._pool.size()) if tasks else nullcontext():
            try:
                for outcome in self._pool.run(tasks, self._progress.note, self._running, self._store_loss):
                    self._handle_outcome(outcome)
            except TransientStorageError as error:  # The next phases may still work.
                self._outage = self._outage or error
            finally:
                if self._running is not None:
                    self._running.stop_all()

    def _handle_outcome(self, outcome: Outcome) -> None:
        """Report an outcome, and set a model aside that keeps failing."""
        task = outcome.task
        if outcome.failure is not None and task.kind == "start":
            self._failed_starts[task.cell.start_key] = outcome.failure
        elif outcome.record is not None:
            log_tracebacks([outcome.record], self._store)
        if outcome.record and not self._grid.is_stored and (note := self._conversions.describe_if_new(outcome.record)):
            self._progress.log(f"note: {note}")
        self._progress.done(outcome)
        self._outcomes.append(replace(outcome, record=None))
        if task.generator and self._repeated.add(task.generator, task.cell.prompt.id, outcome.failure):
            self._set_aside(task.generator)

    def _store_loss(self, task: Task, failure: Failure) -> Outcome:
        """Store the failure of a task whose worker was lost, and remove the files that the worker has left."""
        outcome = self._store_failure(task, failure)
        self._store.coordination.remove_mark(task.key)
        self._store.coordination.remove_leftovers()
        return outcome

    def _store_failure(self, task: Task, failure: Failure) -> Outcome:
        outcome = store_failure(task, failure, self._grid, self._planner, self._store)
        log_tracebacks(filter(None, [outcome.record]), self._store)
        return outcome

    def _set_aside(self, model: str) -> None:
        failure = self._repeated.set_aside[model]
        prompts = count_noun(decide(failure.stage, failure.cause).set_aside_after, "prompt")
        self._progress.note(
            f"{model} is set aside, because it has no finished video, and {prompts} had the same error. The other "
            "models go on"
        )
        withdrawn = self._pool.withdraw(model)
        self._leave_out_set_aside(withdrawn)
        self._progress.withdraw(withdrawn)

    def _leave_out_set_aside(self, tasks: Sequence[Task]) -> list[Task]:
        """Store the tasks of the models that are set aside as not tried, and return the other tasks."""
        others = []
        for task in tasks:
            error = self._repeated.set_aside.get(task.generator)
            if error is None:
                others.append(task)
                continue
            failure = Failure(error.stage, error.cause, f"not tried after this error: {error.reason}", was_tried=False)
            if task.kind == "start":
                self._failed_starts[task.cell.start_key] = failure
            else:
                self._store_failure(task, failure)
        return others


def log_tracebacks(records: Iterable[Record], store: Store) -> str:
    """Add the tracebacks of records to run.log. Return where they can be read, or "" if there are none."""
    entries = []
    for record in records:
        for subject, failure in (("video", record.find_failure()), *record.latest_scores.items()):
            if failure is not None and failure.traceback:
                entries.append(f"{record.cell_name}, {subject}: {failure.reason}\n{failure.traceback}\n")
    try:
        store.coordination.log(entries)
    except StoreError as error:
        return f"the records in {store}/cells, because {error}"
    return f"{store}/run.log" if entries else ""
