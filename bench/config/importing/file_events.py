"""Pass the audit events of a running plugin to its `FileLog`.

The thread that runs the plugin records at once. The plugin's other threads and its child processes append to the log's
trace instead; see `generators.supervision.startup.sitecustomize`.
"""

import os
import sys
import threading
from collections.abc import Callable, Iterator, MutableMapping, Sequence
from contextlib import contextmanager, suppress
from functools import wraps
from pathlib import Path
from typing import Any

from bench._system.import_hooks import on_import
from bench.config.environment import apply_variable_changes
from bench.config.importing.file_log import CommandLine, FileLog
from generators.supervision.startup.sitecustomize import (
    FILE_EVENTS,
    IMPORT_SYSTEM,
    audit_compiled_accesses,
    audit_readlink,
    describe_access,
    enable_tracing,
    report_access,
)

THREAD_EVENT = "longvideo.start_thread"
"""Python's own event differs between its versions, and some raise none."""

RECORDED_EVENTS = FILE_EVENTS | {THREAD_EVENT, "subprocess.Popen", "os.system"}


class _Recording:
    """The recording of one plugin by the current thread."""

    def __init__(self, log: FileLog, list_folders: Callable[[], Sequence[Path]]) -> None:
        self.thread = threading.get_ident()
        self.is_paused = False
        self._log = log
        self._list_folders = list_folders
        self._process = os.getpid()

    def add_event(self, event: str, arguments: tuple[Any, ...], caller: Any) -> None:
        """Record one of `RECORDED_EVENTS`, if the plugin has raised it."""
        is_own_thread = threading.get_ident() == self.thread
        is_recorded = not self.is_paused if is_own_thread else threading.current_thread() in self._log.threads
        if not is_recorded:
            return
        if event == THREAD_EVENT:
            self._log.threads.add(arguments[0])
        elif event == "os.system":
            self._add_command(["sh", "-c", arguments[0]], None, None)
        elif event == "subprocess.Popen":
            self._add_command(*arguments[1:])
        elif access := describe_access(event, arguments, caller, (*IMPORT_SYSTEM, "bench."), str(self._log.source)):
            kind, path = access
            audit_compiled_accesses()
            if is_own_thread and os.getpid() == self._process:
                with pause_recording():  # Hashing a file opens it.
                    self._log.add_access(kind, Path(path), self._list_folders())
            elif path != self._log.trace:
                report_access(self._log.trace, kind, path)

    def _add_command(self, argv: Any, cwd: Any, variables: Any) -> None:
        words = list(map(os.fsdecode, argv)) if isinstance(argv, list) else ["sh", "-c", argv]  # Windows passes a line.
        with suppress(FileNotFoundError):  # The working directory was deleted, so the command names no file in it.
            self._log.commands.append(CommandLine(words, Path(os.fsdecode(cwd or os.curdir)).absolute()))
        if variables is None or isinstance(variables, MutableMapping):  # Wrappers often replace PYTHONPATH.
            enable_tracing(os.environ if variables is None else variables, self._log.trace)


class _Hook:
    """The state of the audit hook, which a process cannot remove again."""

    is_installed = False
    recording: _Recording | None = None


def _audit(event: str, arguments: tuple[Any, ...]) -> None:
    """The audit hook. It runs even for every `id()`, and Python takes three times as long to call a bound method."""
    if event in RECORDED_EVENTS and (recording := _Hook.recording) is not None:
        recording.add_event(event, arguments, sys._getframe().f_back)


@contextmanager
def record_files(log: FileLog, list_folders: Callable[[], Sequence[Path]]) -> Iterator[None]:
    """Record the files that the block uses. `list_folders` returns the plugin's own folders."""
    if not _Hook.is_installed:
        sys.addaudithook(_audit)
        _Hook.is_installed = True
    readlink, start = os.readlink, threading.Thread.start

    @wraps(start)
    def audited_start(thread: threading.Thread) -> None:
        sys.audit(THREAD_EVENT, thread)
        start(thread)

    threading.Thread.start = audited_start  # type: ignore[method-assign, assignment]
    os.readlink = audit_readlink(readlink)
    _Hook.recording = _Recording(log, list_folders)
    try:
        with on_import("safetensors", audit_compiled_accesses):
            yield
    finally:
        _Hook.recording = None
        os.readlink = readlink
        if threading.Thread.start is audited_start:  # A library may have wrapped it since.
            threading.Thread.start = start  # type: ignore[method-assign]


def record_until_exit(log: FileLog) -> None:
    """Go on recording after `record_files`, in a process that is about to exit."""
    _Hook.recording = _Recording(log, list)


@contextmanager
def pause_recording() -> Iterator[None]:
    """Keep the harness's own accesses out of the log. A method's own process records all the time."""
    recording = _Hook.recording
    if recording is None or recording.is_paused or recording.thread != threading.get_ident():
        yield
        return
    recording.is_paused = True
    try:
        yield
    finally:
        recording.is_paused = False


@contextmanager
def trace_children(log: FileLog) -> Iterator[None]:
    """Let the Python processes that the block starts report their accesses to a log."""
    variables = {"PYTHONPATH": os.environ.get("PYTHONPATH", "")}
    enable_tracing(variables, log.trace)
    changes = {name: (os.environ.get(name), value) for name, value in variables.items()}
    apply_variable_changes(dict(changes))
    try:
        yield
    finally:
        apply_variable_changes({name: (new, old) for name, (old, new) in changes.items()})
