"""Publish a folder once and atomically, on a file system whose locks may not reach other machines.

Each writer fills its own draft and renames it. Renaming fails if the target has files, so the first writer wins.
"""

import errno
import os
import platform
import secrets
import shutil
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import psutil

from generators.file_systems import FILE_SYNC_FAULTS, skip_if_unsupported
from generators.paths import exists, is_dir, is_symlink, list_files_below

FILE_LIST = ".files"
"""The file in a published folder that names all other files, one per line."""

ABANDONED_AFTER_SECONDS = 3600
"""The time without a change after which any draft is removed. If its writer was only suspended, it starts again."""

MAX_ATTEMPTS = 3


def publish_folder(target: Path, write: Callable[[Path], object]) -> None:
    """Create `target` with the files that `write` puts into a folder, unless another process creates it first."""
    for attempt in range(1, MAX_ATTEMPTS + 1):
        if is_dir(target):
            return
        draft = _name_draft(target)
        draft.mkdir()
        try:
            # `write` may recreate a draft that was removed halfway. The absence of this file then reveals the loss.
            (draft / FILE_LIST).touch()
            draft = draft.rename(_name_draft(target))  # A mount that cannot rename folders fails before the work.
            write(draft)
            _seal_draft(draft)
            draft.rename(target)
        except Exception:
            may_retry = not exists(draft / FILE_LIST) and attempt < MAX_ATTEMPTS
            if not may_retry and not is_dir(target):
                raise
        finally:
            shutil.rmtree(draft, ignore_errors=True)


def remove_abandoned_drafts(parent: Path) -> None:
    """Remove the drafts in a folder that have lost their race or their writer."""
    for draft in parent.glob("*.unfinished"):
        with suppress(OSError):  # It is already gone, or belongs to another user.
            if _is_abandoned(draft):
                # After the renaming, a writer that is still alive cannot publish a partly deleted draft.
                shutil.rmtree(draft.rename(_name_draft(parent / "removed")))


def _name_draft(target: Path) -> Path:
    return target.with_name(f"{target.name}~{secrets.token_hex(4)}@{platform.node()}@{os.getpid()}.unfinished")


def _is_abandoned(draft: Path) -> bool:
    target_name = draft.stem.rsplit("~", 1)[0]
    if is_dir(draft.with_name(target_name)):
        return True
    _, _, local_pid = draft.stem.partition(f"@{platform.node()}@")
    if local_pid.isdecimal() and not psutil.pid_exists(int(local_pid)):
        return True
    last_change = max(path.stat().st_mtime for path in (draft, *draft.rglob("*")))
    return time.time() - last_change > ABANDONED_AFTER_SECONDS


def _seal_draft(draft: Path) -> None:
    """List a draft's files, apply the umask to them, which safetensors ignores, and flush them to disk."""
    file_list = draft / FILE_LIST
    files = [path for path in list_files_below(draft) if path != file_list]
    with file_list.open("r+", encoding="utf-8") as listing:  # This mode fails if the draft was removed.
        listing.writelines(f"{file.relative_to(draft).as_posix()}\n" for file in files)
    for file in (*files, file_list):
        if is_symlink(file):  # Its target belongs to someone else.
            continue
        with suppress(OSError):  # Some file systems have no modes.
            shutil.copymode(file_list, file)
        with skip_if_unsupported(FILE_SYNC_FAULTS | {errno.ENOENT}), file.open("r+b") as stream:
            os.fsync(stream.fileno())
