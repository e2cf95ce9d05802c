"""Show the progress of a run: a bar on a terminal, otherwise one line per video, and interim results tables."""

from __future__ import annotations

import os
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, suppress
from typing import TYPE_CHECKING, Any

from bench._system.console import escape_lines, escape_text, join_words, log_message, stderr_is_terminal
from bench._system.portability import quote_argument
from bench._system.wrapping import wrap_text
from bench.errors import BenchError
from bench.execution.phases import Progress
from bench.execution.run_outcome import RunSummary
from bench.planning.schedule import FIRST_PASS, FIRST_TABLE
from bench.planning.task import Outcome, Task
from bench.reporting.terminal.plan_table import SCREEN_VIDEOS, format_path, shorten_path
from bench.reporting.terminal.screen import Screen
from bench.store.records import Record, describe_status
from bench.store.store import Store

if TYPE_CHECKING:
    from rich.progress import Progress as Bar

STATUS_WIDTH = len(": broken, 100.0 s")

TABLE_TIME_FRACTION = 0.05
"""The largest fraction of the run time to spend on interim tables. Reading a large run takes seconds."""

LINE_SECONDS = 10.0
"""On a terminal without a bar, the time between two lines for a list of videos that is too long to show."""

SAFE_TO_STOP = "You can stop here with Ctrl-C: `report` shows the finished videos, and the same command resumes."


class ProgressDisplay(Progress):
    """A display of finished tasks, speed and remaining time on standard error.

    Args:
        table: A function that formats the current results table, or returns "" if it has nothing new to say. It is
            called whenever a part of the run is complete and more work remains.
        first_table: A function that formats Table 1 of the paper's models. It is called once each has a video,
            and its result is then the only interim table.
        first_pass: A function that reports on the first video of each large model.
        shares_terminal: Whether a user's code runs. The bar would erase its progress bars and a debugger's prompt, so
            only whole lines are printed.
        shows_clock: Whether the lines in a log end with the time of day, which shows whether a batch job hangs.
    """

    def __init__(
        self,
        table: Callable[[], str] | None = None,
        first_table: Callable[[], str] | None = None,
        first_pass: Callable[[Sequence[Record]], None] | None = None,
        *,
        shares_terminal: bool = False,
        shows_clock: bool = False,
    ) -> None:
        self._shows_clock = shows_clock
        self._shares_terminal = shares_terminal
        self._next_line = 0.0
        self._first_pass = first_pass
        self._table = table
        self._first_table = first_table
        self._next_table = 0.0
        self._bar: Bar | None = None

    @contextmanager
    def phase(self, name: str, tasks: Sequence[Task], workers: int) -> Iterator[None]:
        """Show the progress of `tasks` inside the block. On a terminal, a bar stays below all other output."""
        self._name = name
        self._total = len(tasks)
        self._workers = workers
        self._parts = Counter(task.part for task in tasks if task.kind != "start")
        self._count = 0
        self._frames = 0
        self._seconds = 0.0
        self._began = time.perf_counter()
        self._lists_all = sum(task.cell.external is not None for task in tasks) <= SCREEN_VIDEOS
        self._bar = _create_bar() if stderr_is_terminal() and not self._shares_terminal else None
        if self._bar is None:
            yield
            return
        self._bar.add_task(name, total=self._total, speed="", left="")
        with suppress(OSError):  # The terminal may be gone, for example after an SSH disconnect.
            self._bar.start()
        try:
            yield
        finally:
            with suppress(OSError):
                self._bar.stop()

    def done(self, outcome: Outcome) -> None:
        """Show a finished task."""
        self._count += 1
        self._seconds += outcome.seconds
        self._frames += outcome.record.num_frames if outcome.record is not None else 0
        mean_seconds = self._seconds / self._count
        remaining = self._total - self._count
        speed = f"{mean_seconds:.1f} s each"
        time_left = f"{format_duration(mean_seconds * remaining / min(self._workers, max(1, remaining)))} left"
        if self._frames:
            speed += f" · {self._frames / max(time.perf_counter() - self._began, 1e-9):.1f} frames/s"
        status, reason = _describe_outcome(outcome)
        label = _describe_task(outcome.task)
        if self._bar is not None and outcome.task.cell.external is not None and not reason:
            label = shorten_path(label, self._bar.console.width - STATUS_WIDTH)  # The path of a problem stays whole.
        line = f"{label}: {status}, {outcome.seconds:.1f} s"
        line = escape_text(line + (f" ({reason})" if reason else ""))
        is_listed = self._lists_all or outcome.status == "failed" or bool(_find_failed_scores(outcome))
        position = f"[{self._count}/{self._total} {self._name}]"
        if self._bar is not None:
            self._bar.update(self._bar.task_ids[0], completed=self._count, speed=speed, left=time_left)
            if is_listed:
                self._print(line)
        elif not stderr_is_terminal():
            clock = f" · at {time.strftime('%H:%M:%S')}" if self._shows_clock else ""
            self._print(f"{position} {line} · {speed} · {time_left}{clock}")
        elif is_listed or not remaining or time.perf_counter() >= self._next_line:
            self._next_line = time.perf_counter() + LINE_SECONDS
            self._print(f"{position} {line} · {time_left}")
        self._parts[outcome.task.part] -= 1
        if self._parts[outcome.task.part]:
            return
        if outcome.task.part == FIRST_TABLE and (self._count < self._total or self._name == FIRST_PASS):
            self._show_first_table()
        elif self._count < self._total and self._parts[FIRST_TABLE] <= 0:
            self._show_table()

    def withdraw(self, tasks: Sequence[Task]) -> None:
        """Take tasks out of the total."""
        self._total -= len(tasks)
        self._parts.subtract(task.part for task in tasks)
        if self._bar is not None:
            self._bar.update(self._bar.task_ids[0], total=self._total)

    def first_pass_done(self, records: Sequence[Record]) -> None:
        """Report on the first video of each model. No bar is showing between two phases."""
        if self._first_pass is not None:
            self._first_pass(records)

    def note(self, sentence: str) -> None:
        """Show a note between the tasks."""
        self._print(f"note: {escape_text(sentence)}")

    def log(self, line: str) -> None:
        """Show a line about a video that is in progress."""
        self._print(escape_text(line))

    def _print(self, text: str) -> None:
        """Print above the bar, if there is one."""
        if self._bar is None:
            if self._shares_terminal and stderr_is_terminal():
                _start_new_line()
            log_message(text)
            return
        with suppress(OSError):
            console = self._bar.console
            console.print(wrap_text(escape_lines(text), console.width), markup=False, highlight=False, soft_wrap=True)

    def _show_first_table(self) -> None:
        if self._first_table is None:
            return
        with suppress(BenchError, OSError):  # The run itself reports problems with its folder.
            if table := self._first_table():
                self._print(f"\n{table}\n\n{SAFE_TO_STOP}\n")
                self._table = None

    def _show_table(self) -> None:
        """Print the interim table, unless that would exceed `TABLE_TIME_FRACTION`."""
        start_time = time.perf_counter()
        if self._table is None or start_time < self._next_table:
            return
        with suppress(BenchError, OSError):  # The run itself reports problems with its folder.
            if table := self._table():
                self._print(f"\nResults so far:\n{table}\n")
        now = time.perf_counter()
        self._next_table = now + (now - start_time) / TABLE_TIME_FRACTION


def _start_new_line() -> None:
    """Move a terminal's cursor to the next line, unless it is at the start of one. Nothing is erased.

    A line's worth of spaces wraps only if the line already has some text, such as another worker's progress bar.
    """
    with suppress(OSError, ValueError):  # The terminal may be gone.
        columns = os.get_terminal_size(sys.stderr.fileno()).columns
        print(" " * columns, end="\r", file=sys.stderr, flush=True)


def _create_bar() -> Bar:
    from rich.console import Console
    from rich.progress import BarColumn, MofNCompleteColumn, TextColumn, TimeElapsedColumn
    from rich.progress import Progress as Bar

    texts = [TextColumn(f"{{task.{field}}}") for field in ("description", "fields[speed]", "fields[left]")]
    columns = (texts[0], BarColumn(), MofNCompleteColumn(), texts[1], TimeElapsedColumn(), texts[2])
    return Bar(*columns, console=Console(stderr=True))


def show_spinner(description: str) -> AbstractContextManager[Any]:
    """Show a spinner on a terminal inside the block, for a step of unknown length."""
    from rich.console import Console

    return Console(stderr=True, soft_wrap=True).status(description)  # A long path in a note stays whole.


def _describe_outcome(outcome: Outcome) -> tuple[str, str]:
    """Return the status to show for a task, and the reason for it. A video with a failed metric is not "ok"."""
    if failures := _find_failed_scores(outcome):
        return f"error in {join_words(list(failures), most=4)}", next(iter(failures.values()))
    if outcome.record is not None and outcome.record.broken:
        return "broken", outcome.reason
    return describe_status(outcome.status), outcome.reason


def _find_failed_scores(outcome: Outcome) -> dict[str, str]:
    """Return the reason for each metric that failed on a finished video during this task."""
    if outcome.status != "ok" or outcome.record is None:
        return {}
    scores = outcome.record.latest_scores
    attempted = outcome.task.stale if outcome.task.kind == "scores" else scores
    return {name: score.reason for name, score in scores.items() if name in attempted and score.status == "failed"}


def _describe_task(task: Task) -> str:
    cell = task.cell
    if cell.external is not None:
        return format_path(cell.external.path)
    sample = f"{cell.prompt.id} · seed {cell.seed}"
    return sample if task.kind == "start" else f"{cell.method} · {sample}"


def format_last_line(store: Store, summary: RunSummary, screen: Screen) -> str:
    """Return the counts of a finished command, and the next step if there is a video to report on."""
    counts = f"{store}: {summary.sentence()}."
    if summary.shard_progress is not None:
        counts += f" {summary.shard_progress.sentence()}"
    if advice := summary.advise_on_broken_videos():
        counts += f" {advice}"
    if summary.shard_progress is not None and summary.shard_progress.pending:
        return screen.wrap(f"{counts} When all shards have ended, repeat the command without --shard or --redo.")
    counts = screen.wrap(counts)
    if not summary.ok:
        return counts
    separator = " " if screen.width is None else "\n"  # A command that is wrapped cannot be copied.
    return f"{counts}{separator}Next: python -m bench report {quote_argument(str(store))}"


def format_duration(seconds: float) -> str:
    """Format a duration as M:SS, or as H:MM:SS from one hour on."""
    minutes, rest = divmod(round(seconds), 60)
    hours, minutes = divmod(minutes, 60)
    return f"{hours}:{minutes:02}:{rest:02}" if hours else f"{minutes}:{rest:02}"
