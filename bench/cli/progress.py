"""The progress of a run: a bar on a terminal, one line per cell elsewhere, and the results table as it grows."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, suppress
from typing import TYPE_CHECKING, Any

from bench._system.console import escape_lines, escape_text, log_message, stderr_is_terminal
from bench.errors import BenchError
from bench.execution.run import Progress
from bench.planning.task import Outcome, Task
from bench.reporting.terminal.plan_table import SCREEN_VIDEOS, format_path

if TYPE_CHECKING:
    from rich.progress import Progress as Bar

TABLE_SHARE = 0.05
"""Largest share of the time of a run that goes into tables on the way: a large grid takes seconds to read."""


class ProgressDisplay(Progress):
    """Shows on standard error what is done, how fast it goes and how long it still takes.

    Args:
        table: returns the results table as it is now; printed whenever a part of it is complete and more will come.
    """

    def __init__(self, table: Callable[[], str] | None = None) -> None:
        self._table, self._next_table = table, 0.0
        self._bar: Bar | None = None

    @contextmanager
    def phase(self, name: str, tasks: Sequence[Task], workers: int) -> Iterator[None]:
        """Shows tasks while they run; with a bar, below all that is printed, if standard error is a terminal."""
        self._name, self._total, self._workers = name, len(tasks), workers
        self._parts = Counter(task.part for task in tasks if task.kind != "start")
        self._count, self._frames, self._seconds, self._began = 0, 0, 0.0, time.perf_counter()
        self._lists_all = sum(task.cell.external is not None for task in tasks) <= SCREEN_VIDEOS
        self._bar = _bar() if stderr_is_terminal() else None
        if self._bar is None:
            yield
            return
        self._bar.add_task(name, total=self._total, speed="", left="")
        with suppress(OSError):  # the terminal may go away, as after a disconnect
            self._bar.start()
        try:
            yield
        finally:
            with suppress(OSError):
                self._bar.stop()

    def done(self, outcome: Outcome) -> None:
        """Shows a finished task."""
        self._count += 1
        self._seconds += outcome.seconds
        self._frames += outcome.record.num_frames if outcome.record is not None else 0
        each, rest = self._seconds / self._count, self._total - self._count  # all methods of a prompt, then the next
        speed, left = f"{each:.1f} s each", f"{format_duration(each * rest / min(self._workers, max(1, rest)))} left"
        if self._frames:
            speed += f" · {self._frames / max(time.perf_counter() - self._began, 1e-9):.1f} frames/s"
        line = f"{_title(outcome.task)}: {outcome.status}, {outcome.seconds:.1f} s"
        line = escape_text(line + (f" ({outcome.reason})" if outcome.reason else ""))
        if self._bar is not None:
            self._bar.update(self._bar.task_ids[0], completed=self._count, speed=speed, left=left)
            if self._lists_all or outcome.status == "failed":
                self._print(line)
        else:
            self._print(f"[{self._count}/{self._total} {self._name}] {line} · {speed} · {left}")
        self._parts[outcome.task.part] -= 1
        if not self._parts[outcome.task.part] and self._count < self._total:
            self._show_table()

    def note(self, sentence: str) -> None:
        """Shows a sentence between the tasks."""
        self._print(f"note: {escape_text(sentence)}")

    def _print(self, text: str) -> None:
        """Prints above the bar, if there is one."""
        if self._bar is None:
            log_message(text)
            return
        with suppress(OSError):
            self._bar.console.print(escape_lines(text), markup=False, highlight=False)

    def _show_table(self) -> None:
        """Prints the table; not so often that the run would feel it."""
        began = time.perf_counter()
        if self._table is None or began < self._next_table:
            return
        with suppress(BenchError, OSError):  # the run itself says what is wrong with its folder
            if table := self._table():
                self._print(f"\n{table}\n")
        now = time.perf_counter()
        self._next_table = now + (now - began) / TABLE_SHARE


def _bar() -> Bar:
    from rich.console import Console
    from rich.progress import BarColumn, MofNCompleteColumn, TextColumn, TimeElapsedColumn
    from rich.progress import Progress as Bar

    texts = [TextColumn(f"{{task.{field}}}") for field in ("description", "fields[speed]", "fields[left]")]
    columns = (texts[0], BarColumn(), MofNCompleteColumn(), texts[1], TimeElapsedColumn(), texts[2])
    return Bar(*columns, console=Console(stderr=True))


def show_spinner(what: str) -> AbstractContextManager[Any]:
    """Returns a context that shows on a terminal what a step without a count of its own does."""
    from rich.console import Console

    return Console(stderr=True).status(what)


def _title(task: Task) -> str:
    cell = task.cell
    if cell.external is not None:
        return format_path(cell.external.path)
    return f"{'' if task.kind == 'start' else f'{cell.method} · '}{cell.prompt.id} · seed {cell.seed}"


def format_duration(seconds: float) -> str:
    """Returns seconds as "minutes:seconds", with hours where there are any."""
    minutes, rest = divmod(round(seconds), 60)
    hours, minutes = divmod(minutes, 60)
    return f"{hours}:{minutes:02}:{rest:02}" if hours else f"{minutes}:{rest:02}"
