"""Reads every file of a run and lists those that are damaged; changes nothing.

Videos are compared with the hash in their record, and first chunks are decoded and compared with theirs: after a bit
flip, FFV1 may decode to other frames without an error.

Example:
    >>> Verification(52, 52, 4, 0).sentence()
    '52 records, 52 videos, 4 first chunks: all whole'
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from bench._system.console import escape_text
from bench.errors import CorruptFileError, StoreError
from bench.store.files import find_file, list_visible, path_exists
from bench.store.records import read_record
from bench.store.store import Store
from metrics.decoding.sources import stored_file


@dataclass
class Verification:
    """Result of reading a whole run.

    Attributes:
        records: sound records, those outside the latest grid included.
        unfinished: cells of the latest grid without a sound record.
        damage: a sentence per damaged file, which says how it is repaired.
        unread: a sentence per file that could not be read: it may be sound.
        away: a sentence per external video that is not where it was scored, which damages nothing here.
    """

    records: int = 0
    videos: int = 0
    starts: int = 0
    unfinished: int = 0
    damage: list[str] = field(default_factory=list)
    unread: list[str] = field(default_factory=list)
    away: list[str] = field(default_factory=list)

    def sentence(self) -> str:
        """Returns the counts."""
        rest = f", {self.unfinished} cells not made yet" if self.unfinished else ""
        rest += f", {len(self.away)} external videos elsewhere" if self.away else ""
        problems = [f"{len(self.damage)} damaged"] * bool(self.damage)
        problems += [f"{len(self.unread)} could not be read"] * bool(self.unread)
        return (
            f"{self.records} records, {self.videos} videos, {self.starts} first chunks{rest}: "
            f"{', '.join(problems) or 'all whole'}"
        )

    @contextmanager
    def collect_errors(self) -> Iterator[None]:
        """Returns a context that an error of the store ends; its sentence goes to `damage` or `unread`."""
        try:
            yield
        except StoreError as error:
            (self.damage if isinstance(error, CorruptFileError) else self.unread).append(str(error))


def verify(store: Store) -> Verification:
    """Reads every file of a run."""
    if not any(find_file(store.path / name) for name in ("run.json", "cells")):
        raise StoreError(f"{store.path}: no run there; name the folder of a run")
    found, unfinished = Verification(), set[str]()
    with found.collect_errors():
        unfinished = set(store.info().cells)
    listed, rows = frozenset(unfinished), {cell.partition("/")[0] for cell in unfinished}
    for path in (
        path for row in _list_entries(store.path / "cells", "*", found) for path in _list_entries(row, "*.json", found)
    ):
        with found.collect_errors():
            record = read_record(path)
            found.records += 1
            unfinished.discard(cell := f"{record.method}/{record.key}")
            if record.source and record.method in rows and cell not in listed:
                continue  # another video has taken its place in the table, and may have taken its path
            if record.status == "ok" and record.source and not path_exists(stored_file(store.video_path(record))):
                name = escape_text(record.source)
                found.away.append(f"{name}: not there any more; its scores are whole, and `score` takes its new path")
            elif record.status == "ok":
                store.verified_video(record)
                found.videos += 1
    for path in _list_entries(store.path / "starts", "*.json", found):
        with found.collect_errors():
            store.load_start(path.stem)
            found.starts += 1
    found.unfinished = len(unfinished)
    return found


def _list_entries(folder: Path, pattern: str, found: Verification) -> list[Path]:
    """Returns what lies in a folder without temporary and other hidden files; archives leave out an empty one."""
    entries: list[Path] = []
    with found.collect_errors():
        if (folder.is_symlink() or path_exists(folder)) and not folder.is_dir():
            raise CorruptFileError(f"{folder}: not a folder; move it away, and `run` makes it anew")
        entries += list_visible(folder, pattern)
    return entries
