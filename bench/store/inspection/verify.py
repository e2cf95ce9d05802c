"""Read every file of a run and list the corrupt ones, without changing anything.

Videos are compared with the hash in their record. First chunks are decoded and then compared with their hash, because
FFV1 may decode a flipped bit to different frames without an error.

Example:
    >>> Verification(52, 52, 4, 0).sentence()
    '52 records, 52 videos, 4 first chunks: all intact'
"""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from bench._system.console import escape_text
from bench.errors import CorruptFileError, StoreError
from bench.store.cell_names import get_method
from bench.store.external_videos import video_state
from bench.store.file_operations import find_file, list_visible, path_exists
from bench.store.inspection.mixed_videos import find_mixed_videos
from bench.store.records import Record
from bench.store.store import Store
from generators.paths import is_dir, is_symlink


@dataclass
class Verification:
    """The result of verifying a run.

    Attributes:
        records: The number of valid records, including those that run.json no longer lists.
        unfinished: The number of videos in run.json without a valid record.
        damage: A message for each corrupt file, which explains how to repair it.
        unread: A message for each file that could not be read, and that may still be valid.
        away: A message for each external video that has moved since it was scored. This is not corruption.
        mixed: The videos that did not continue the stored first chunk.
    """

    records: int = 0
    videos: int = 0
    starts: int = 0
    unfinished: int = 0
    damage: list[str] = field(default_factory=list)
    unread: list[str] = field(default_factory=list)
    away: list[str] = field(default_factory=list)
    mixed: list[Record] = field(default_factory=list)

    def sentence(self) -> str:
        """Return a one-line summary of the counts."""
        rest = f", {self.unfinished} videos not generated yet" if self.unfinished else ""
        rest += f", {len(self.away)} external videos moved" if self.away else ""
        problems = []
        if self.damage:
            problems.append(f"{len(self.damage)} corrupt")
        if self.unread:
            problems.append(f"{len(self.unread)} could not be read")
        if self.mixed:
            problems.append(f"{len(self.mixed)} with another first chunk")
        return (
            f"{self.records} records, {self.videos} videos, {self.starts} first chunks{rest}: "
            f"{', '.join(problems) or 'all intact'}"
        )

    @contextmanager
    def collect_errors(self) -> Iterator[None]:
        """Catch a storage error in the block, and add its message to `damage` or `unread`."""
        try:
            yield
        except CorruptFileError as error:
            self.damage.append(str(error))
        except StoreError as error:
            self.unread.append(str(error))


def verify(store: Store) -> Verification:
    """Read and check every file of a run."""
    if not any(find_file(store.path / name) for name in ("run.json", "cells")):
        raise StoreError(f"{store}: no run found; specify a results folder")
    result = Verification()
    unfinished: set[str] = set()
    methods: set[str] = set()
    with result.collect_errors():
        info = store.info()
        unfinished = set(info.cells)
        methods.update(*info.former_names.values())
    listed = frozenset(unfinished)
    methods |= {get_method(cell) for cell in unfinished}
    folders = _list_entries(store.path / "cells", "*", result)
    record_paths = (path for folder in folders for path in _list_entries(folder, "*.json", result))
    for path in record_paths:
        with result.collect_errors():
            record = store.read_record(path)
            result.records += 1
            cell = record.cell_name
            unfinished.discard(cell)
            if record.source and record.method in methods and cell not in listed:
                continue  # Another video has replaced this one in the run, possibly at the same path.
            if record.joined_from:
                continue
            if record.status == "ok" and record.source and video_state(store.video_path(record)) == "missing":
                name = escape_text(record.source)
                moved = "moved or deleted. Its scores are intact; pass its new path to `score`"
                result.away.append(f"{name}: {escape_text(store.scored_files.describe_successor(record)) or moved}")
            elif record.status == "ok":
                with store.temporary_video(record):
                    store.verified_video(record)
                result.videos += 1
    for path in _list_entries(store.path / "starts", "*.json", result):
        with result.collect_errors():
            store.first_chunks.load(path.stem)
            result.starts += 1
    if not result.unread:
        with result.collect_errors():
            result.mixed = find_mixed_videos(store)
    result.unfinished = len(unfinished)
    return result


def _list_entries(folder: Path, pattern: str, result: Verification) -> list[Path]:
    """List a folder without hidden files. A missing folder counts as empty, because archives omit empty folders."""
    entries: list[Path] = []
    with result.collect_errors():
        if (is_symlink(folder) or path_exists(folder)) and not is_dir(folder):
            raise CorruptFileError(f"{folder}: not a folder; remove it, and repeat the `score` or `run` command")
        entries += list_visible(folder, pattern)
    return entries
