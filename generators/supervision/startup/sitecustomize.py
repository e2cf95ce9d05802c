"""Turn Python's audit events into accesses to files, and let a method's child process report its own.

The text of a script does not show which checkpoint it loads, so this folder is put on the child's `PYTHONPATH`. The
child appends one line per access to the file that `TRACE_VARIABLE` names, where the harness collects them. It may
belong to another environment, so this file imports only the standard library, and must run on Python 3.8.
"""

# ruff: noqa: PTH100, PTH116, PTH118, PTH120 - importing pathlib would slow down the start of every child

from __future__ import annotations

import os
import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, MutableMapping
    from typing import Any

TRACE_VARIABLE = "LONGVIDEO_BENCH_FILE_TRACE"

RUN, READ, WRITE, LIST, RESOLVE = "run", "read", "write", "list", "resolve"
"""The kinds of access: to run code, to read or write a file, to list a folder, and to resolve a link."""

READLINK_EVENT = "longvideo.readlink"
LISTING_EVENTS = frozenset({"os.listdir", "os.scandir"})
FILE_EVENTS = frozenset({"exec", "open", "os.rename", READLINK_EVENT, *LISTING_EVENTS})

LISTING_MODULES = ("glob", "os", "pathlib")
"""The modules that list folders for their callers."""

IMPORT_SYSTEM = ("importlib", "_frozen_importlib", "pkgutil", "generators.weights.")
"""Prefixes of the modules that list folders in search of code, or to see whether a download is complete."""

ENVIRONMENT_FOLDERS = ("bin", "conda-meta", "envs", "lib", "lib64", "pyvenv.cfg")
"""The parts of a Python environment. The user's project may be in the same folder."""

COMPILED_ACCESSES = (
    ("safetensors", "safe_open", 0, os.O_RDONLY),
    ("safetensors", "serialize_file", 1, os.O_WRONLY),
    ("torch.jit", "load", 0, os.O_RDONLY),
    ("torch.serialization", "_open_zipfile_writer", 0, os.O_WRONLY),  # `torch.save` calls it.
)
"""The callables that open a file in compiled code: their module, their name, the path's position, and the flags."""


def describe_access(
    event: str, arguments: tuple[Any, ...], caller: Any, ignored: tuple[str, ...] = IMPORT_SYSTEM
) -> tuple[str, str] | None:
    """Return the kind of access and the absolute path for one of `FILE_EVENTS`, or None if it is of no interest.

    Args:
        caller: The frame that has raised the event.
        ignored: Prefixes of the modules whose listings of folders do not count.
    """
    if event == "exec":
        kind, name = RUN, getattr(arguments[0], "co_filename", "")
        if not name.endswith(".py"):
            return None
    elif event == "open":  # It has the path, the mode and the flags of `os.open`.
        kind, name = WRITE if arguments[2] & (os.O_WRONLY | os.O_CREAT) else READ, arguments[0]
    elif event == "os.rename":
        kind, name = WRITE, arguments[1]
    elif event == READLINK_EVENT:
        kind, name = RESOLVE, arguments[0]
    elif _find_calling_module(caller).startswith(ignored):
        return None
    else:
        kind, name = LIST, os.curdir if arguments[0] is None else arguments[0]
    if not isinstance(name, (str, bytes, os.PathLike)):
        return None
    return kind, os.path.abspath(os.fsdecode(name))


def _find_calling_module(frame: Any) -> str:
    while frame is not None and str(frame.f_globals.get("__name__")).partition(".")[0] in LISTING_MODULES:
        frame = frame.f_back
    return "" if frame is None else str(frame.f_globals.get("__name__"))


def audit_readlink(readlink: Callable[..., Any]) -> Callable[..., Any]:
    """Return a replacement for `os.readlink`, which `Path.resolve` calls. The model then opens only the target."""

    def audited_readlink(path: Any, *, dir_fd: int | None = None) -> Any:
        target = readlink(path, dir_fd=dir_fd)
        sys.audit(READLINK_EVENT, path)
        return target

    return audited_readlink


def audit_compiled_accesses() -> None:
    """Make the loaded ones of `COMPILED_ACCESSES` raise "open", also in the modules that have imported them by name."""
    for module, name, position, flags in COMPILED_ACCESSES:
        original = _get_namespace(sys.modules.get(module)).get(name)
        if original is not None and not hasattr(original, "raises_open"):
            replacement = _audit_calls(original, position, flags)
            for namespace in map(_get_namespace, sys.modules.copy().values()):
                if namespace.get(name) is original:
                    namespace[name] = replacement


def _get_namespace(module: object) -> dict[str, Any]:
    """Return the variables of a module. A lazy module stays unloaded."""
    return object.__getattribute__(module, "__dict__") if issubclass(type(module), type(sys)) else {}


def _audit_calls(original: Any, position: int, flags: int) -> Any:
    def call(*arguments: Any, **options: Any) -> Any:
        sys.audit("open", arguments[position] if position < len(arguments) else options.get("filename"), None, flags)
        return original(*arguments, **options)

    replacement: Any = call
    if isinstance(original, type):  # It must remain a class to be valid in type annotations.
        replacement = type(original.__name__, (), {"__new__": lambda _, *given, **named: call(*given, **named)})
    replacement.raises_open = True
    return replacement


def report_access(trace: str, kind: str, path: str) -> None:
    """Append an access to a trace, with the time at which the file last changed."""
    try:
        changed_ns = 0 if kind == WRITE else os.stat(path).st_ctime_ns
        descriptor = os.open(trace, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600)
        try:
            os.write(descriptor, f"{kind} {changed_ns} {os.fsencode(path).hex()}\n".encode())
        finally:
            os.close(descriptor)
    except (OSError, ValueError):  # The file is missing, or the child runs in a container without the trace's folder.
        return


def enable_tracing(variables: MutableMapping[str, str], trace: str) -> None:
    """Change the environment variables of a child, so that it reports its accesses if it is a Python process."""
    folder = os.path.dirname(os.path.abspath(__file__))
    python_path = os.fspath(variables.get("PYTHONPATH", ""))
    if folder not in python_path.split(os.pathsep):
        variables["PYTHONPATH"] = os.pathsep.join(filter(None, [folder, python_path]))
    variables[TRACE_VARIABLE] = trace


def _trace_process(trace: str) -> None:
    prefixes = {sys.prefix, sys.base_prefix}
    skipped = (trace, *(os.path.join(prefix, name, "") for prefix in prefixes for name in ENVIRONMENT_FOLDERS))
    importing: list[bool] = []

    def audit(event: str, arguments: tuple[Any, ...]) -> None:
        if event in FILE_EVENTS:
            access = describe_access(event, arguments, sys._getframe().f_back)
            if access is not None and not f"{access[1]}{os.sep}".startswith(skipped) and not _is_starting_worker():
                audit_compiled_accesses()
                report_access(trace, *access)
        elif event == "subprocess.Popen":
            enable_tracing(os.environ if arguments[3] is None else _as_mutable(arguments[3]), trace)
        elif event == "import" and arguments[0].partition(".")[0] == "safetensors" and not importing:
            importing.append(True)  # The importer must not get the original `safe_open`.
            __import__("safetensors")
            audit_compiled_accesses()

    os.readlink = audit_readlink(os.readlink)
    sys.addaudithook(audit)


def _as_mutable(variables: Any) -> Any:
    return variables if hasattr(variables, "__setitem__") else {}


def _is_starting_worker() -> bool:
    """Return whether `multiprocessing` is importing the parent's main script, which is no part of the model."""
    current_process = getattr(sys.modules.get("multiprocessing.process"), "current_process", None)
    return current_process is not None and getattr(current_process(), "_inheriting", False)


def _run_hidden_sitecustomize() -> None:
    """Import the environment's own `sitecustomize`, if it has one."""
    sys.path[:] = [folder for folder in sys.path if folder != os.path.dirname(__file__)]
    own = sys.modules.pop(__name__)
    try:
        __import__(__name__)
    except ModuleNotFoundError as error:
        if error.name != __name__:
            raise
    finally:
        sys.modules.setdefault(__name__, own)


if __name__ == "sitecustomize":
    _run_hidden_sitecustomize()
    if TRACE_VARIABLE in os.environ and hasattr(sys, "addaudithook"):
        _trace_process(os.environ[TRACE_VARIABLE])
