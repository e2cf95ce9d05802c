"""Decide from its metadata whether a local file has changed.

A file is unchanged if its `FileState` equals an earlier state, which must have been settled when it was read.
"""

import os
import stat
import time
from pathlib import Path
from typing import NamedTuple

TIMESTAMP_RESOLUTION = 2.0
"""The file age in seconds after which any change gives a new timestamp. Some file systems store whole seconds."""


class FileState(NamedTuple):
    """The attributes of a file that change whenever it is written or replaced."""

    size: int
    modified_ns: int
    changed_ns: int
    inode: int

    @classmethod
    def from_stat(cls, status: os.stat_result) -> FileState:
        """Select the attributes from the result of `stat`."""
        return cls(status.st_size, status.st_mtime_ns, status.st_ctime_ns, status.st_ino)

    def matches_across_machines(self, other: FileState) -> bool:
        """Compare only the attributes that all mounts of a shared folder agree on."""
        return self.size == other.size and self.modified_ns == other.modified_ns


def read_state(path: Path) -> FileState | None:
    """Return the state of a regular file, or None if there is no such file."""
    try:
        status = path.stat()
    except OSError, ValueError:
        return None
    return FileState.from_stat(status) if stat.S_ISREG(status.st_mode) else None


def is_settled(timestamp_ns: int) -> bool:
    """Return whether a file's timestamp is so old that another change would give a new one."""
    return time.time_ns() - timestamp_ns > TIMESTAMP_RESOLUTION * 1e9
