"""The error tree of the harness, and the one place where foreign errors become ours.

Every error says what is wrong, where, and what to do; its class fixes the exit code of the command.

Example:
    >>> try:
    ...     with wrap_errors(PluginError, "plugin.py"):
    ...         int("x")
    ... except PluginError as error:
    ...     print(error)
    plugin.py raised ValueError: invalid literal for int() with base 10: 'x'
"""

from __future__ import annotations

import errno
import signal
import sys
import sysconfig
import threading
import traceback
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from types import FrameType
from typing import ClassVar

__all__ = [
    "MAX_MESSAGE_LENGTH",
    "MAX_TRACEBACK_LENGTH",
    "TRANSIENT_ERRNOS",
    "BenchError",
    "ConfigError",
    "CorruptFileError",
    "InterruptHandler",
    "MethodFailure",
    "MetricFailure",
    "PluginError",
    "StoreError",
    "TransientStorageError",
    "format_traceback",
    "interruptible",
    "raise_if_transient",
    "require_supported_platform",
    "sanitize",
    "storage_errors",
    "wrap_errors",
]

MAX_MESSAGE_LENGTH = 2000
"""Characters kept of the text of a foreign error."""

MAX_TRACEBACK_LENGTH = 20000
"""Characters kept of its traceback, from the end, where the author's own lines are."""

_ROOT = Path(__file__).parents[1]

_HARNESS = (
    str(_ROOT / "bench"),
    *(str(_ROOT / file) for file in ("generators/api.py", "metrics/api.py", "metrics/scoring.py")),
    str(_ROOT / "metrics" / "features" / "base.py"),
    *(str(_ROOT / file) for file in ("baselines/adapters/program", "generators/pipelines.py")),
    "<",
)
"""The harness's own files, adapters of programs and pipelines, and code without a file: no author of a method can mend
a line in them."""

_STANDARD = tuple({sysconfig.get_path(name) for name in ("stdlib", "platstdlib")})
"""Where the files of Python lie."""

_PACKAGES = tuple({sysconfig.get_path(name) for name in ("purelib", "platlib")})
"""Where the files of installed packages lie; below Python's own."""


_LINUX_ONLY = (errno.EREMOTEIO,) if hasattr(errno, "EREMOTEIO") else ()
_OF_DISKS = (errno.EIO, errno.ESTALE, errno.EAGAIN, errno.EBUSY, *_LINUX_ONLY)
_OF_LIMITS = (errno.EMFILE, errno.ENFILE, errno.ENOMEM)
_OF_LINKS = (errno.ETIMEDOUT, errno.ENOTCONN, errno.ECONNRESET, errno.ENETDOWN, errno.ENETUNREACH, errno.EHOSTUNREACH)

TRANSIENT_ERRNOS = frozenset(_OF_DISKS + _OF_LIMITS + _OF_LINKS)
"""Errors of the system that may be over soon; nobody has to do anything about them."""


class BenchError(Exception):
    """A sentence for the user; `exit_code` is what the command ends with."""

    exit_code: ClassVar[int] = 1


class ConfigError(BenchError):
    """The command, the profile or a file the user named is wrong."""

    exit_code = 2


class PluginError(BenchError):
    """A method or metric cannot be loaded or breaks its contract outside a run."""

    exit_code = 3


class StoreError(BenchError):
    """A results folder cannot be read or written; the system's own error is the `__cause__`."""

    exit_code = 4


class TransientStorageError(StoreError):
    """The storage failed at this moment: it says nothing about the file, and the next try may succeed."""


class CorruptFileError(StoreError):
    """A stored file is damaged for certain: it is gone, or its content is not what was written."""


class MethodFailure(BenchError):
    """A method failed on one cell: recorded there, the run goes on."""


class MetricFailure(BenchError):
    """A metric failed on one video: recorded there, the run goes on."""


def require_supported_platform() -> None:
    """Raises ConfigError on native Windows, which lacks the process groups and file semantics that runs rely on."""
    if sys.platform == "win32":
        raise ConfigError("native Windows is not supported: run longvideo-bench in WSL (`wsl --install`)")


class InterruptHandler:
    """A handler of Ctrl-C that remembers having been called: an interrupt that nobody sent is some plugin's error."""

    def __init__(self) -> None:
        self.seen = False

    def __call__(self, number: int, frame: FrameType | None) -> None:
        """Raises KeyboardInterrupt."""
        self.seen = True
        raise KeyboardInterrupt


@contextmanager
def interruptible() -> Iterator[None]:
    """Returns a context in which Ctrl-C ends the work even if a plugin swallows it; only a signal counts as Ctrl-C."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    watch = InterruptHandler()
    before = signal.signal(signal.SIGINT, watch)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, before)
    if watch.seen:
        raise KeyboardInterrupt


@contextmanager
def wrap_errors(error: type[BenchError], who: str, passing: tuple[type[Exception], ...] = ()) -> Iterator[None]:
    """Returns a context in which whatever code of others raises comes out as `error`, from its cause.

    `SystemExit`, `GeneratorExit` and a `KeyboardInterrupt` that no signal sent are errors of that code like any other,
    and what the storage has caused comes out as PassingError. `who` names the code that runs, and classes in `passing`
    go through untouched.
    """
    known: tuple[type[BaseException], ...] = (error, TransientStorageError, *passing)
    try:
        yield
    except known:
        _end_if_interrupted()
        raise
    except BaseException as cause:  # the cell boundary: nothing a method, a metric or a plugin raises may end a run
        _end_if_interrupted(cause)
        from metrics.errors import (
            missing_package_hint,  # here: a `metrics.py` of the caller's may hide the package, and is named
        )

        sentence = f"{who} {missing_package_hint(cause) or f'raised {_named(cause)}{_place(cause)}'}"
        raise_if_transient(cause, sentence)
        raise error(sentence) from cause


def raise_if_transient(error: BaseException, sentence: str = "") -> None:
    """Raises PassingError in place of an error that the storage has caused.

    Libraries raise errors of their own where a file of theirs cannot be read; the system's stands behind them.
    """
    cause: BaseException | None = error
    while cause is not None:
        if isinstance(cause, TransientStorageError) or (isinstance(cause, OSError) and cause.errno in TRANSIENT_ERRNOS):
            raise TransientStorageError(sentence or str(error)) from cause
        cause = cause.__cause__ or (None if cause.__suppress_context__ else cause.__context__)


@contextmanager
def storage_errors() -> Iterator[None]:
    """Returns a context out of which an error of the system that may be over soon comes as PassingError."""
    try:
        yield
    except OSError as error:
        where = f"{error.filename}: " if error.filename else ""
        raise_if_transient(error, f"{where}{error.strerror}; give the same command again once that is over")
        raise


def sanitize(text: str) -> str:
    """Returns text that every file and terminal can hold: no half characters, no control characters, not too long."""
    whole = text.encode("utf-8", "backslashreplace").decode()
    shown = "".join(c if c.isprintable() or c in "\n\t" else repr(c)[1:-1] for c in whole[: MAX_MESSAGE_LENGTH + 1])
    return shown if len(whole) <= MAX_MESSAGE_LENGTH else f"{shown[:MAX_MESSAGE_LENGTH]} … ({len(text)} characters)"


def _named(cause: BaseException) -> str:
    """Returns class and text of an error, though its own `__str__` may raise."""
    lines = traceback.format_exception_only(cause)
    line = lines[-1] if isinstance(cause, SyntaxError) else lines[0]
    text = line.partition(": ")[2].strip()
    return f"{type(cause).__name__}: {sanitize(text)}"


def _end_if_interrupted(cause: BaseException | None = None) -> None:
    """Raises KeyboardInterrupt if Ctrl-C came, or may have come where nobody watches for it."""
    if threading.current_thread() is not threading.main_thread():
        return
    watch = signal.getsignal(signal.SIGINT)
    if watch.seen if isinstance(watch, InterruptHandler) else isinstance(cause, KeyboardInterrupt):
        raise KeyboardInterrupt from cause


def format_traceback(error: BaseException) -> str:
    """Returns the traceback of what lies behind an error of ours, as Python prints it; empty where nothing does."""
    cause = error.__cause__
    if cause is None:
        return ""
    frames = "".join(traceback.format_list(traceback.extract_tb(cause.__traceback__)))
    text = f"Traceback (most recent call last):\n{frames}{_named(cause)}\n"
    return text[-MAX_TRACEBACK_LENGTH:].encode("utf-8", "backslashreplace").decode()


def _place(cause: BaseException) -> str:
    """Returns " (file, line n)" of the innermost frame that belongs to no library: the author's own line.

    Of a plugin that is installed among the packages, the outermost frame; of a file that does not parse, the line that
    Python names. Empty where there is no frame of others.
    """
    if isinstance(cause, SyntaxError) and cause.filename and not cause.filename.startswith(_HARNESS):
        return f" ({sanitize(Path(cause.filename).name)}, line {cause.lineno})"
    frames = [f for f in traceback.extract_tb(cause.__traceback__) if not f.filename.startswith(_HARNESS)]
    packaged = [frame for frame in frames if frame.filename.startswith(_PACKAGES)]
    own = [f for f in frames if not f.filename.startswith((*_STANDARD, *_PACKAGES))] or packaged[:1]
    return f" ({sanitize(Path(own[-1].filename).name)}, line {own[-1].lineno})" if own else ""
