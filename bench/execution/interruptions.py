"""Postpone the videos that were in progress when a whole command died, so that every restart makes progress.

One video can end a job: Kubernetes kills all of its processes if one exceeds the memory, and a scheduler ends a job
that hangs. No process is then left to store a failure. A worker therefore marks each task in the results folder before
it begins, and removes the mark when the task has ended in any other way.

A mark may also belong to a command that is still running. Only a lock shows that for certain, so each mark names its
owner. Shards share their first chunks, and therefore ignore each other's marks of these.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace

from bench._system.console import abbreviate, count_noun, pluralize
from bench.errors import is_terminating
from bench.failures.policy import is_retried
from bench.planning.grid import Grid
from bench.planning.task import Task
from bench.store.records import Record
from bench.store.store import Store


def select_interruptions(grid: Grid, marks: Mapping[str, Sequence[str]], store: Store) -> dict[str, list[str]]:
    """Return the owners of the marks that may stand for an interruption of the grid's videos or first chunks."""
    interruptions: dict[str, list[str]] = {}
    for cell in grid.cells:
        for key in marks.keys() & {cell.key, cell.start_key}:
            is_first_chunk = key == cell.start_key
            with store.lock(cell, start=is_first_chunk) as is_free:
                owners = marks[key] if is_free else marks[key][:-1]
            interruptions[key] = [owner for owner in owners if not is_first_chunk or owner in (grid.owner, "")]
    return interruptions


def postpone_interrupted(
    tasks: Sequence[Task], marks: Mapping[str, int], working_methods: Collection[str]
) -> tuple[list[Task], list[list[Task]]]:
    """Return the tasks that keep their place, and the groups of tasks that run afterward, one group at a time.

    One interruption may have had any reason, so all such videos form the first group. After more, a video runs alone,
    so that it cannot take others with it. The more interruptions it has had, the later it runs.

    Args:
        marks: The number of interruptions, by the key of a video or first chunk.
        working_methods: The methods that have a finished video. If another is interrupted twice, its loading may be
            fatal, so all of its videos are postponed, and its untried ones run before the others.
    """
    tasks = [replace(task, interruptions=_count_interruptions(task, marks)) for task in tasks]
    by_model = Counter[str]()
    for task in tasks:
        if task.stage == "generating" and task.cell.method not in working_methods:
            by_model[task.cell.method] += task.interruptions

    regular, interrupted_once, alone = [], [], []
    of_fatal_models: dict[tuple[int, str, int], list[Task]] = defaultdict(list)
    for task in sorted(tasks, key=lambda task: task.interruptions):
        if task.interruptions > 1:
            alone.append([task])
        elif by_model[task.cell.method] > 1:
            of_fatal_models[by_model[task.cell.method], task.cell.method, task.interruptions].append(task)
        elif task.interruptions:
            interrupted_once.append(task)
        else:
            regular.append(task)
    model_groups = [of_fatal_models[rank] for rank in sorted(of_fatal_models)]
    return regular, [group for group in (interrupted_once, *model_groups, *alone) if group]


def _count_interruptions(task: Task, marks: Mapping[str, int]) -> int:
    of_first_chunk = marks.get(task.cell.start_key, 0) if task.stage == "generating" else 0
    return marks.get(task.cell.key, 0) + of_first_chunk


def describe_postponed(groups: Sequence[Sequence[Task]], interruptions: Mapping[str, Sequence[str]], owner: str) -> str:
    """Return a note that names the interrupted videos, or "" if there are none."""
    labels = [task.label for group in groups for task in group if task.interruptions]
    if not labels:
        return ""
    videos = count_noun(len(labels), "video comes", "videos come")
    them = pluralize(len(labels), "it", "them")
    owners = {other for group in groups for task in group for other in interruptions.get(task.key, ())}
    if owners - {owner, ""}:
        return f"{videos} last, because another command has begun {them}: {abbreviate(labels, 3)}"
    return f"{videos} last, because an earlier command began but did not finish {them}: {abbreviate(labels, 3)}"


def describe_earlier_errors(grid: Grid, tasks: Sequence[Task], store: Store) -> str:
    """Return a note on the stored errors that need `--redo failed`, or "" if there are none.

    The summary gives this advice too. But if a postponed video ends every command, no command reaches its summary.
    """
    if grid.redo or not any(task.interruptions for task in tasks):
        return ""
    pending_keys = {task.cell.key for task in tasks}
    records = [store.find_without_series(cell) for cell in grid.cells if cell.key not in pending_keys]
    count = sum(_needs_redo(record) for record in records if record is not None)
    if not count:
        return ""
    videos = count_noun(count, "video has an error", "videos have errors")
    return f"{videos} from an earlier command. To retry, pass --redo failed"


def _needs_redo(record: Record) -> bool:
    """Return whether a video or one of its scores has failed, and repeating the command does not retry it."""
    if record.status == "skipped":
        return False
    failures = [record.find_failure(), *(score.find_failure() for score in record.latest_scores.values())]
    return any(not is_retried(failure, redo="") for failure in filter(None, failures))


@contextmanager
def tidy_marks(grid: Grid, tasks: Sequence[Task], earlier_marks: Collection[str], store: Store) -> Iterator[None]:
    """Remove the marks that say nothing: those of finished work before the block, and its own after Ctrl-C."""
    keys = {key for cell in grid.cells for key in (cell.key, cell.start_key)}
    needed = {task.cell.key for task in tasks}
    needed |= {task.cell.start_key for task in tasks if task.stage == "generating"}
    for key in keys.intersection(earlier_marks):
        if key not in needed or store.first_chunks.exists(key):
            store.coordination.remove_mark(key)
    try:
        yield
    except KeyboardInterrupt:
        if not is_terminating():
            store.refresh()
            for key in keys.intersection(store.coordination.find_marks()).difference(earlier_marks):
                store.coordination.remove_mark(key)
        raise
