"""Keep a copy of a file with people's answers before it is changed or deleted, because it may be the only one."""

from pathlib import Path

from bench._system.console import escape_text, log_message
from bench.store.file_operations import file_digest, make_folders, read_bytes, write_bytes
from bench.store.own_files import find_digest, is_taken

REPLACED_FOLDER = "replaced"
"""The subfolder with the copies. Its answers do not count, and no bundle contains them."""


def back_up_answers(path: Path) -> Path:
    """Copy a file to `REPLACED_FOLDER` beside it, and return the copy. An earlier copy with other content stays."""
    digest = file_digest(path)
    backup = path.parent / REPLACED_FOLDER / path.name
    if is_taken(backup) and find_digest(backup) != digest:
        backup = backup.with_stem(f"{path.stem}-{digest[:8]}")
    make_folders(backup.parent)
    write_bytes(backup, read_bytes(path))
    return backup


def back_up_before_removal(path: Path) -> None:
    """Apply `back_up_answers`, and say where the copy is."""
    backup = back_up_answers(path)
    log_message(f"note: the removed answers are kept in {escape_text(str(backup))}, where they do not count")
