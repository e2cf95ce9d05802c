"""Detect mounts that lack ordinary file operations, and write videos and archives to those that write only in order.

Muxers and zip writers seek back to complete their headers. An rclone mount without a write cache refuses that.
"""

import shutil
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import lru_cache
from pathlib import Path

from bench._system.portability import retry_while_open
from bench.errors import TRANSIENT_ERRNOS, StoreError
from bench.store.backends import create_local_folder
from bench.store.file_operations import MOUNT_HINT, atomic_write, temporary_file
from generators.file_systems import STORAGE_FAULTS


@contextmanager
def atomic_seekable_write(path: Path) -> Iterator[Path]:
    """Like `atomic_write`, for a writer that seeks. If necessary, it gets a local file, which is then copied."""
    with atomic_write(path) as temporary:
        if not _writes_only_in_order(path.parent.absolute()):
            yield temporary
            return
        folder, cleanup = create_local_folder()
        with cleanup:
            yield folder / temporary.name
            shutil.copyfile(folder / temporary.name, temporary)


def describe_limited_mount(folder: Path) -> str:
    """Return a warning if a writable folder lacks an operation that a run needs, otherwise ""."""
    if _refuses_replacing(folder):
        return f"{folder}: this storage cannot replace a file, so results cannot be updated. {MOUNT_HINT}"
    if _writes_only_in_order(folder.absolute()):
        return (
            f"{folder}: this storage writes files only in order, so new videos need space in the temporary folder, "
            f"and locks and logs are unreliable. {MOUNT_HINT}"
        )
    return ""


@lru_cache  # rclone takes a second to refuse the write.
def _writes_only_in_order(folder: Path) -> bool:
    is_refused = False
    # If the probe fails in another way, the next real write reports the problem.
    with suppress(StoreError), temporary_file(folder / "probe") as probe, probe.open("wb", buffering=0) as file:
        file.write(b"ab")
        try:
            file.seek(0)
            file.write(b"c")
        except OSError as error:
            is_refused = error.errno not in STORAGE_FAULTS
    return is_refused


def _refuses_replacing(folder: Path) -> bool:
    with suppress(StoreError), temporary_file(folder / "probe") as source, temporary_file(folder / "probe") as target:
        try:
            retry_while_open(lambda: source.replace(target))
        except OSError as error:
            return error.errno not in STORAGE_FAULTS | TRANSIENT_ERRNOS
    return False
