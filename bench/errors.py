"""The errors of `bench`, and the conversion of third-party exceptions into them.

Every message states what is wrong, where, and what to do. The error's class determines the command's exit code.

Example:
    >>> try:
    ...     with wrap_errors(PluginError, "plugin.py"):
    ...         int("x")
    ... except PluginError as error:
    ...     print(error)
    plugin.py raised ValueError: invalid literal for int() with base 10: 'x'
"""

import errno
import re
import signal
import sys
import sysconfig
import threading
import traceback
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from types import FrameType
from typing import ClassVar

MAX_MESSAGE_LENGTH = 2000
"""The number of characters that are kept of a third-party exception's message."""

MAX_TRACEBACK_LENGTH = 20000
"""The number of characters that are kept of a traceback. They are counted from the end, where the cause is."""

THREAD_LIMIT = "the limit on threads and processes (`ulimit -u`, or `pids.max` of a container or job)"

FEWER_WORKERS_HINT = "Raise that limit, or use fewer workers with --workers N or --executor serial"

_ROOT = Path(__file__).parents[1]

_HARNESS_PATHS = (
    str(_ROOT / "bench"),
    *(str(_ROOT / file) for file in ("generators/api.py", "metrics/api.py", "metrics/scoring.py")),
    str(_ROOT / "metrics" / "features" / "base.py"),
    *(str(_ROOT / file) for file in ("baselines/adapters/program", "generators/pipelines.py")),
    "<",
)
"""Path prefixes of our own code and of code without a file. A plugin's author cannot fix an error there."""

_STDLIB_PATHS = tuple({sysconfig.get_path(name) for name in ("stdlib", "platstdlib")})
"""The directories of the standard library."""

_PACKAGE_PATHS = tuple({sysconfig.get_path(name) for name in ("purelib", "platlib")})
"""The directories of installed packages, which may be inside those of the standard library."""


_LINUX_ONLY = (errno.EREMOTEIO,) if hasattr(errno, "EREMOTEIO") else ()
_DISK_ERRNOS = (errno.EIO, errno.ESTALE, errno.EAGAIN, errno.EBUSY, *_LINUX_ONLY)
_RESOURCE_ERRNOS = (errno.EMFILE, errno.ENFILE, errno.ENOMEM)
_NETWORK_ERRNOS = (
    errno.ETIMEDOUT,
    errno.ENOTCONN,
    errno.ECONNRESET,
    errno.ENETDOWN,
    errno.ENETUNREACH,
    errno.EHOSTUNREACH,
)

TRANSIENT_ERRNOS = frozenset(_DISK_ERRNOS + _RESOURCE_ERRNOS + _NETWORK_ERRNOS)
"""Operating system errors that may go away by themselves, so that a retry can succeed."""

INCONCLUSIVE_EXIT_CODE = 5
"""The exit code of a regression gate that needs more prompts to pass or to fail."""


class BenchError(Exception):
    """The base class of errors that are shown to the user as a message. The command exits with `exit_code`."""

    exit_code: ClassVar[int] = 1


class ConfigError(BenchError):
    """An argument, the profile or an input file is invalid."""

    exit_code = 2


Remedy = Mapping[str, str | bool | list[str] | Mapping[str, object]] | str
"""A whole command, or the options to change and their values. "" removes an option, and `--set` adds settings."""

Remedies = dict[str, Remedy]
"""The remedies by purpose."""


class ConflictError(ConfigError):
    """A command would replace or hide something that it does not name. The command line prints each remedy in full.

    Attributes:
        problem: What is wrong, without advice.
        remedies: The ways forward, with purposes such as "To replace the scores".
        hint: Further advice, which follows the remedies.
    """

    def __init__(self, problem: str, remedies: Remedies | None = None, hint: str = "") -> None:
        self.problem = problem
        self.remedies = remedies or {}
        self.hint = hint
        advice = [f"{purpose}, {_describe_remedy(remedy)}" for purpose, remedy in self.remedies.items()]
        super().__init__(". ".join(filter(None, [problem, *advice, hint])))


def _describe_remedy(remedy: Remedy) -> str:
    """Return a remedy for a Python program, whose arguments are named like the options."""
    if isinstance(remedy, str):
        return f"run `{remedy}`"
    names = {option: "imports" if option == "--import" else option[2:].replace("-", "_") for option in remedy}
    return "pass " + ", ".join(f"{names[option]}={value!r}" for option, value in remedy.items())


class PluginError(BenchError):
    """A method or metric cannot be loaded, or violates its interface outside a run."""

    exit_code = 3


class StoreError(BenchError):
    """A results folder cannot be read or written. The operating system's error is the `__cause__`."""

    exit_code = 4


class TransientStorageError(StoreError):
    """The storage failed temporarily. The file itself may be intact, and a retry may succeed."""


class CorruptFileError(StoreError):
    """A stored file is missing, or its content differs from what was written. A retry will not help."""


class MethodFailure(BenchError):
    """A method failed to generate one video. The failure is stored in the video's record, and the run continues."""


class MetricFailure(BenchError):
    """A metric failed on one video. The failure is stored in the video's record, and the run continues."""


def require_supported_platform() -> None:
    """Raise ConfigError on native Windows, which lacks the process groups and locks that runs and Monitor need."""
    if sys.platform == "win32":
        raise ConfigError(
            "generating videos and Monitor are not supported on native Windows: use WSL (`wsl --install`). "
            "`score` and `report` work here"
        )


class InterruptHandler:
    """A SIGINT handler that records its call, to tell Ctrl-C from a KeyboardInterrupt that a plugin raised."""

    def __init__(self) -> None:
        self.seen = False

    def __call__(self, number: int, frame: FrameType | None) -> None:
        """Record the signal and raise KeyboardInterrupt."""
        self.seen = True
        raise KeyboardInterrupt


class TerminationHandler:
    """A context in which SIGTERM, which job schedulers send, ends a command as Ctrl-C does."""

    def __init__(self) -> None:
        self.seen = False
        self._is_installed = False

    def __enter__(self) -> None:
        """Handle the signal, unless the calling program handles or ignores it."""
        is_main_thread = threading.current_thread() is threading.main_thread()
        self._is_installed = is_main_thread and signal.getsignal(signal.SIGTERM) is signal.SIG_DFL
        if self._is_installed:
            signal.signal(signal.SIGTERM, self)

    def __exit__(self, *_: object) -> None:
        """Restore the default handler."""
        if self._is_installed:
            signal.signal(signal.SIGTERM, signal.SIG_DFL)

    def __call__(self, number: int, frame: FrameType | None) -> None:
        """Record the signal and raise KeyboardInterrupt."""
        if self.seen:  # `timeout` signals the command, and then its whole process group.
            return
        self.seen = True
        if isinstance(handler := signal.getsignal(signal.SIGINT), InterruptHandler):
            handler.seen = True
        raise KeyboardInterrupt


def is_terminating() -> bool:
    """Return whether SIGTERM has arrived, so that a KeyboardInterrupt does not come from Ctrl-C."""
    handler = signal.getsignal(signal.SIGTERM)
    return isinstance(handler, TerminationHandler) and handler.seen


@contextmanager
def interruptible() -> Iterator[None]:
    """Ensure that Ctrl-C inside the block raises KeyboardInterrupt, even if a plugin swallows the exception."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    handler = InterruptHandler()
    previous = signal.signal(signal.SIGINT, handler)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, previous)
    if handler.seen:
        raise KeyboardInterrupt


@contextmanager
def wrap_errors(
    error: type[BenchError], who: str, passing: tuple[type[Exception], ...] = (), *, wrap_transient: bool = False
) -> Iterator[None]:
    """Convert any exception of third-party code inside the block into `error`, with the original as its cause.

    This includes `SystemExit`, `GeneratorExit`, and a `KeyboardInterrupt` that no signal caused. An exception that a
    temporary storage failure caused becomes TransientStorageError instead.

    Args:
        error: The class to raise.
        who: A description of the running code, which starts the message.
        passing: Exception classes that propagate unchanged.
        wrap_transient: Whether temporary failures become `error` too, because the caller stores them with their cause.
    """
    unchanged: tuple[type[BaseException], ...] = (error, *passing)
    if not wrap_transient:
        unchanged += (TransientStorageError,)
    try:
        yield
    except unchanged:
        _raise_if_interrupted()
        raise
    except BaseException as cause:  # No exception of a method, a metric or a plugin may end the run.
        _raise_if_interrupted(cause)
        # Imported late: if the user's `metrics.py` shadows our package, this module must still load to report that.
        from metrics.errors import missing_package_hint

        problem = missing_package_hint(cause) or f"raised {describe_exception(cause)}{_locate_exception(cause)}"
        if _lacked_input(cause):
            problem = f"stopped in a debugger or in `input()`{_locate_exception(cause)}. Both need --executor serial"
        if is_refused_thread(cause):
            problem += f". It has reached {THREAD_LIMIT}. {FEWER_WORKERS_HINT}"
        message = f"{who} {problem}"
        if not wrap_transient:
            raise_if_transient(cause, message)
        raise error(message) from cause


def is_refused_thread(error: BaseException) -> bool:
    """Return whether the system has refused a new thread. Python has no class or code for this error."""
    return type(error) is RuntimeError and any(
        isinstance(argument, str) and argument == "can't start new thread" for argument in error.args
    )


def raise_if_transient(error: BaseException, sentence: str = "") -> None:
    """Raise TransientStorageError if a temporary storage failure caused `error`.

    The whole chain of causes is searched, because libraries wrap I/O errors in their own exceptions. `sentence`
    replaces the message of `error`.
    """
    for cause in walk_chain(error):
        if isinstance(cause, TransientStorageError) or (isinstance(cause, OSError) and cause.errno in TRANSIENT_ERRNOS):
            raise TransientStorageError(sentence or str(error)) from cause


def walk_chain(error: BaseException | None) -> Iterator[BaseException]:
    """Yield an exception, and then each one that led to it."""
    seen = set()
    while error is not None and id(error) not in seen:
        seen.add(id(error))
        yield error
        error = error.__cause__ or (None if error.__suppress_context__ else error.__context__)


@contextmanager
def storage_errors() -> Iterator[None]:
    """Convert transient operating system errors inside the block into TransientStorageError."""
    try:
        yield
    except OSError as error:
        where = f"{error.filename}: " if error.filename else ""
        raise_if_transient(error, f"{where}{error.strerror}. This may be temporary: run the same command again.")
        raise


def sanitize(text: str) -> str:
    """Make a message safe to store and print: escape surrogates and control characters, and truncate it."""
    encodable = text.encode("utf-8", "backslashreplace").decode()
    escaped = "".join(
        char if char.isprintable() or char in "\n\t" else repr(char)[1:-1]
        for char in encodable[: MAX_MESSAGE_LENGTH + 1]
    )
    if len(encodable) <= MAX_MESSAGE_LENGTH:
        return escaped
    whole_words = re.sub(r"(?<![\w-])[\w-]{1,200}$", "", escaped[:MAX_MESSAGE_LENGTH])  # Half a key escapes redaction.
    return f"{whole_words} … ({len(text)} characters)"


def describe_exception(cause: BaseException) -> str:
    """Return "Class: message" for an exception, even if its `__str__` raises."""
    from generators.supervision.redaction import find_secrets, redact  # Late, as in `wrap_errors`.

    lines = traceback.format_exception_only(cause)
    line = lines[-1] if isinstance(cause, SyntaxError) else lines[0]
    notes = [note for note in getattr(cause, "__notes__", ()) if isinstance(note, str)]
    text = ". ".join([line.partition(": ")[2].strip().removesuffix("." if notes else ""), *notes])
    text = redact(text, find_secrets())  # Only this process knows the variables that a plugin has set.
    return f"{type(cause).__name__}: {sanitize(text)}"


def _lacked_input(cause: BaseException) -> bool:
    """Return whether a debugger has quit, or `input()` has failed. Both happen at once in a process without input."""
    files = [frame.f_code.co_filename for frame, _ in traceback.walk_tb(cause.__traceback__)]
    is_in_debugger = bool(files) and Path(files[-1]).name in ("bdb.py", "pdb.py")
    return is_in_debugger or (isinstance(cause, EOFError) and cause.args == ("EOF when reading a line",))


def _raise_if_interrupted(cause: BaseException | None = None) -> None:
    """Raise KeyboardInterrupt if the user pressed Ctrl-C. Without an InterruptHandler, trust the type of `cause`."""
    if threading.current_thread() is not threading.main_thread():
        return
    handler = signal.getsignal(signal.SIGINT)
    interrupted = handler.seen if isinstance(handler, InterruptHandler) else isinstance(cause, KeyboardInterrupt)
    if interrupted:
        raise KeyboardInterrupt from cause


def format_traceback(error: BaseException) -> str:
    """Format the traceback of the exception that caused `error`. Return an empty string if there is no cause."""
    cause = error.__cause__
    if cause is None:
        return ""
    frames = "".join(traceback.format_list(traceback.extract_tb(cause.__traceback__)))
    text = f"Traceback (most recent call last):\n{frames}{describe_exception(cause)}\n"
    return text[-MAX_TRACEBACK_LENGTH:].encode("utf-8", "backslashreplace").decode()


def _locate_exception(cause: BaseException) -> str:
    """Return " (file, line n)" for the line that a plugin's author should look at, or an empty string.

    This is the innermost frame outside the benchmark and all libraries. If the plugin is an installed package, it is
    the outermost frame in a package. For a syntax error, it is the line that Python reports.
    """
    if hasattr(cause, "evidence"):  # An external program has failed, wherever Python has started it.
        return ""
    if isinstance(cause, SyntaxError) and cause.filename and not cause.filename.startswith(_HARNESS_PATHS):
        return f" ({sanitize(Path(cause.filename).name)}, line {cause.lineno})"
    stack = traceback.extract_tb(cause.__traceback__)
    frames = [frame for frame in stack if not frame.filename.startswith(_HARNESS_PATHS)]
    in_user_code = [frame for frame in frames if not frame.filename.startswith((*_STDLIB_PATHS, *_PACKAGE_PATHS))]
    in_packages = [frame for frame in frames if frame.filename.startswith(_PACKAGE_PATHS)]
    if not in_user_code and not in_packages:
        return ""
    frame = in_user_code[-1] if in_user_code else in_packages[0]
    return f" ({sanitize(Path(frame.filename).name)}, line {frame.lineno})"
