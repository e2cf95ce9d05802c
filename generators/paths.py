"""Inspect paths without mistaking an unreadable file for a missing one.

`Path.exists`, `is_file`, `is_dir` and `is_symlink` return False for every error, such as a denied permission or a lost
network drive, and `Path.glob` skips a folder after any error. These functions raise the OSError instead.
Use them wherever "missing" leads to replacing, deleting or omitting something.

Example:
    >>> exists(Path("missing")), is_dir(Path())
    (False, True)
"""

import errno
import stat
from fnmatch import fnmatch
from pathlib import Path

MISSING_ERRNOS = (errno.ENOENT, errno.ENOTDIR, errno.EBADF, errno.ELOOP)

MISSING_WINDOWS_ERRORS = (21, 123, 1921)
"""A drive without a medium, an invalid name, and a symbolic link to itself."""


def exists(path: Path) -> bool:
    """Return whether a path exists. A broken symbolic link does not."""
    return _read_mode(path) is not None


def is_file(path: Path) -> bool:
    """Return whether a path is a regular file, or a symbolic link to one."""
    return stat.S_ISREG(_read_mode(path) or 0)


def is_dir(path: Path) -> bool:
    """Return whether a path is a folder, or a symbolic link to one."""
    return stat.S_ISDIR(_read_mode(path) or 0)


def is_symlink(path: Path) -> bool:
    """Return whether a path is a symbolic link, even a broken one."""
    return stat.S_ISLNK(_read_mode(path, follow_symlinks=False) or 0)


def list_folder(folder: Path, pattern: str = "*") -> list[Path]:
    """Return the sorted entries of a folder whose names match a pattern, including hidden ones.

    A missing folder has no entries. Neither has one that the user may not list, such as `lost+found`.
    """
    try:
        return sorted(path for path in folder.iterdir() if fnmatch(path.name, pattern))
    except OSError as error:
        if _is_missing(error) or isinstance(error, PermissionError):
            return []
        raise


def list_files_below(folder: Path) -> list[Path]:
    """Return the sorted files in a folder and its subfolders. Symbolic links to subfolders are not followed."""
    files = []
    for path in list_folder(folder):
        if is_file(path):
            files.append(path)
        elif not is_symlink(path):
            files += list_files_below(path)
    return files


def _read_mode(path: Path, *, follow_symlinks: bool = True) -> int | None:
    try:
        return path.stat(follow_symlinks=follow_symlinks).st_mode
    except OSError as error:
        if _is_missing(error):
            return None
        raise
    except ValueError:  # No file can have this name, for example because it contains NUL.
        return None


def _is_missing(error: OSError) -> bool:
    return error.errno in MISSING_ERRNOS or getattr(error, "winerror", 0) in MISSING_WINDOWS_ERRORS
