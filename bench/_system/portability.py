r"""The differences between Windows and POSIX systems: files, paths, shells and pipes.

Other modules of `bench` call these functions instead of testing the platform. `run`, `check`, `validate` and `Monitor`
need POSIX process groups and locks, and refuse Windows through `bench.errors.require_supported_platform`.

Example:
    >>> parse_stored_path(r"D:\videos\fox.mp4").name, parse_stored_path("/videos/fox.mp4").name
    ('fox.mp4', 'fox.mp4')
"""

import errno
import glob
import os
import re
import shlex
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from io import TextIOWrapper
from pathlib import Path, PurePath, PurePosixPath, PureWindowsPath

from bench.errors import ConfigError, sanitize

OPEN_FILE_DELAYS = (0.01, 0.05, 0.2, 0.5, 1.0, 2.0)
"""The delays in seconds between attempts at a file that is open elsewhere. Readers and virus scanners are brief."""

MAX_WINDOWS_PATH = 259
"""The longest path that Windows accepts, unless an administrator has enabled long paths."""

_IMPOSSIBLE_PATH_ERRORS = (21, 123)
"""The Windows error codes for a drive without a medium, and for a name with a forbidden character such as "?"."""

_DEVICE_NAME = re.compile(r"con|prn|aux|nul|(com|lpt)\d", re.IGNORECASE)
_ABSOLUTE_WINDOWS_PATH = re.compile(r"[A-Za-z]:[\\/]|\\\\")
_UNDECODED_NAME = re.compile(r'[^\s"]{0,200}[\udc80-\udcff][^\s"]*')
_PLAIN_WINDOWS_ARGUMENT = re.compile(r"[\w\\/:.,=+*-]+")


def is_windows() -> bool:
    """Return whether this is native Windows. WSL is Linux."""
    return sys.platform == "win32"


# -- files -------------------------------------------------------------------------------------------------------------


def open_without_blocking(name: str, flags: int) -> int:
    """An opener for `open` that does not wait for the writer of a named pipe. Folders on Windows contain no pipes."""
    if is_windows():
        return retry_while_open(lambda: os.open(name, flags))
    return os.open(name, flags | os.O_NONBLOCK)


def sync_to_disk(path: Path) -> None:
    """Flush a file or a folder's entries to disk. Windows can flush only files, and only if they are writable."""
    if is_windows() and path.is_dir():
        return
    descriptor = os.open(path, os.O_RDWR if is_windows() else os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def retry_while_open[T](operation: Callable[[], T]) -> T:
    """Call a file operation, and repeat it for a few seconds while Windows denies access.

    Windows neither replaces nor deletes a file that a process has open, and does not open one that is being replaced.
    """
    for delay in OPEN_FILE_DELAYS if is_windows() else ():
        try:
            return operation()
        except PermissionError:
            time.sleep(delay)
    return operation()


def delete_locked_file(path: Path) -> None:
    """Delete a file that this process has locked. Windows forbids that, so `filelock` deletes it upon release."""
    if not is_windows():
        path.unlink(missing_ok=True)


def get_stem(path: str | PurePath) -> str:
    """Return a path's name without its extension. A final period stays, although `pathlib` takes it for one.

    Example:
        >>> get_stem("videos/A fox runs..mp4"), get_stem("frames/A fox runs.")
        ('A fox runs.', 'A fox runs.')
    """
    path = PurePath(path)
    return path.name if path.name.endswith(".") else path.stem


def is_missing_file_error(error: OSError) -> bool:
    """Return whether an error means that a file certainly does not exist."""
    return error.errno in (errno.ENOENT, errno.ENOTDIR) or getattr(error, "winerror", 0) in _IMPOSSIBLE_PATH_ERRORS


def describe_write_error(error: OSError) -> str:
    """Return the reason for a failed write, with a remedy if the message of Windows is misleading."""
    reason = str(error.strerror or error)
    if not is_windows() or not error.filename:
        return reason
    path = Path(error.filename2 or error.filename).absolute()
    if isinstance(error, PermissionError):
        return f"{reason}; close any program that has it open, such as Excel or a video player"
    if len(str(path)) > MAX_WINDOWS_PATH:
        return f"{reason}; Windows limits paths to {MAX_WINDOWS_PATH} characters, so choose a shorter --out"
    return reason


def avoid_device_name(name: str) -> str:
    """Return a name that a folder can have. Windows reserves names such as "aux" and "con" for devices."""
    return f"{name}_" if is_windows() and _DEVICE_NAME.fullmatch(name) else name


# -- paths -------------------------------------------------------------------------------------------------------------


def parse_stored_path(text: str) -> PurePath:
    """Parse a path from a results folder by the rules of the system that wrote it."""
    return PureWindowsPath(text) if _ABSOLUTE_WINDOWS_PATH.match(text) else PurePosixPath(text)


def localize_stored_path(text: str) -> str:
    """Give an absolute Windows path this system's separators, so that `pathlib` finds its name and its folders."""
    if not _ABSOLUTE_WINDOWS_PATH.match(text):
        return text
    return text.replace("/", "\\") if is_windows() else text.replace("\\", "/")


def describe_unencodable_path(path: str) -> str:
    """Return why this process cannot pass a path to the operating system, and what to set. Return "" if it can."""
    try:
        os.fsencode(path)
    except UnicodeEncodeError:
        return f"the locale's encoding ({sys.getfilesystemencoding()}) cannot represent this name. Set PYTHONUTF8=1"
    return ""


@contextmanager
def path_encoding_errors() -> Iterator[None]:
    """Raise ConfigError for a path that the locale cannot encode or decode, wherever a command fails on it."""
    try:
        yield
    except UnicodeEncodeError as error:
        if undecoded := _UNDECODED_NAME.search(error.object):  # The text may be much more than the path.
            encoding = sys.getfilesystemencoding()
            advice = "Rename it" if encoding == "utf-8" else "Set PYTHONUTF8=1"
            raise ConfigError(
                f"{sanitize(undecoded[0])}: this name is invalid in the locale's encoding ({encoding}). {advice}"
            ) from error
        if problem := describe_unencodable_path(error.object):
            raise ConfigError(f"{sanitize(error.object)}: {problem}") from error
        raise


def make_relative(path: str | Path, start: str | Path = os.curdir) -> str:
    """Return a path relative to a folder. A path on another drive has no relative form, and is returned unchanged."""
    try:
        return os.path.relpath(path, start)
    except ValueError:
        return str(path)


def remove_common_folder(files: Sequence[PurePath]) -> list[str]:
    """Return absolute paths without the folder that they share, with forward slashes. Different drives share none."""
    folders = {file.parent for file in files}
    for shared in files[0].parents:
        if all(folder.is_relative_to(shared) for folder in folders):
            return [file.relative_to(shared).as_posix() for file in files]
    return [file.as_posix() for file in files]


def list_path_names(path: PurePath) -> list[str]:
    r"""Return the names in an absolute path, starting with the drive letter or the network share if it has one.

    Example:
        >>> list_path_names(PureWindowsPath(r"D:\videos\ours")), list_path_names(PurePosixPath("/videos/ours"))
        (['D', 'videos', 'ours'], ['videos', 'ours'])
    """
    return [*re.findall(r"[^\\:]+", path.drive), *path.parts[1:]]


# -- shells and pipes --------------------------------------------------------------------------------------------------


def quote_argument(text: str) -> str:
    """Quote an argument of a suggested command, for a POSIX shell or for both cmd and PowerShell.

    No quoting protects "$" and "`" in both Windows shells. Such an argument is quoted for PowerShell.
    """
    if not is_windows():
        return shlex.quote(text)
    if _PLAIN_WINDOWS_ARGUMENT.fullmatch(text):
        return text
    if "$" in text or "`" in text:
        return "'" + text.replace("'", "''") + "'"
    escaped = re.sub(r'(\\+)(?="|\Z)', r"\1\1", text)  # A single backslash would escape the quote that follows.
    return '"' + escaped.replace('"', '""') + '"'


def join_arguments(words: Iterable[str]) -> str:
    """Join the words of a suggested command; see `quote_argument`."""
    return " ".join(map(quote_argument, words))


def chain_commands(commands: Sequence[str]) -> str:
    """Return commands that run in order as inline code. Windows PowerShell has no `&&`, and cmd has no `$(...)`."""
    if not is_windows():
        return f"`{' && '.join(commands)}`"
    return ", then ".join(f"`{command}`" + (" in PowerShell" if "$(" in command else "") for command in commands)


def quote_folder_entries(folder: Path) -> str:
    """Return the argument that stands for all entries of a folder. A POSIX shell expands no wildcard inside quotes."""
    if is_windows():
        return quote_argument(str(folder / "*"))
    return shlex.quote(f"{folder}/") + "*" if folder.parts else "*"


def requote_example(example: str) -> str:
    """Adapt an example for a POSIX shell to this system."""
    return join_arguments(shlex.split(example)) if is_windows() else example


def expand_arguments(words: Sequence[str], *, wildcards: bool) -> list[str]:
    """Expand a leading "~", and optionally "*" and "?", as a POSIX shell does. cmd and PowerShell leave them to us.

    Raises:
        ConfigError: A backslash at the end of a folder has escaped the closing quote. Tab completion adds one.
    """
    if not is_windows():
        return list(words)
    expanded = []
    for word in words:
        folder, quote, _ = word.partition('"')
        if quote and " " in folder and os.path.isdir(folder):  # noqa: PTH112 - Path.is_dir raises for a long prompt.
            raise ConfigError(
                f"the backslash at the end of {folder}\\ escapes the closing quote. Write {quote_argument(folder)}"
            )
        if word.startswith(("~/", "~\\")):
            word = str(Path.home()) + word[1:]
        matches = []
        if wildcards and ("*" in word or "?" in word):
            matches = sorted(glob.glob(word.replace("[", "[[]")))  # noqa: PTH207 - Path.glob takes relative patterns only.
        expanded += matches or [word]
    return expanded


def configure_output_streams() -> None:
    """Make standard output and standard error accept any text, in this process and on Windows in its workers.

    Windows would encode pipes and redirected output in a legacy code page, which lacks "≥" and most scripts.
    """
    encoding = None
    if is_windows() and not os.environ.get("PYTHONIOENCODING"):
        encoding = os.environ["PYTHONIOENCODING"] = "utf-8"
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, TextIOWrapper):
            stream.reconfigure(encoding=encoding, errors="backslashreplace")
