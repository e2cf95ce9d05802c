"""Find the external videos of a results folder that was moved or copied together with them.

Records hold absolute paths, and run.json lists the locations that the folder has had. A video is looked for at the same
place relative to the folder. As in a project that never moved, whoever reads its frames first verifies its hash.
"""

# ruff: noqa: PTH110
# Unlike pathlib, os.path takes a path without permission, such as another user's original, for a missing one.

import os
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

from bench._system.portability import make_relative, parse_stored_path
from bench.errors import CorruptFileError
from bench.store.folder import Folder
from bench.store.index import Index
from bench.store.records import Record
from bench.store.run_info import RunInfo, external_methods, read_info

SAMPLED_VIDEOS = 8
"""The number of videos per model that decide whether the videos have moved with their results folder."""


@dataclass(frozen=True)
class Relocation:
    """Translates the paths in a results folder to its current location.

    Attributes:
        folder: The absolute path of the results folder.
        index: The cache of the videos' hashes.
        earlier: The locations from which the folder has come with its videos.
        is_settled: Whether a command has already stored the current paths. Any other path was then named on purpose.
    """

    folder: str
    index: Index
    earlier: tuple[str, ...] = ()
    is_settled: bool = False

    def trace(self, files: Folder) -> "Relocation":
        """Return a copy with the folder's earlier locations. There are none if it has left its videos behind."""
        try:
            info = read_info(files.path / "run.json")
        except CorruptFileError:  # The folder is new, or `Store.info` reports the error.
            return self
        locations = info.locations
        samples = [] if self.folder in locations else self._sample_records(files, info)
        known = dict.fromkeys([*locations, *self._infer_locations(samples)])
        earlier = tuple(path for path in known if os.path.realpath(path) != os.path.realpath(self.folder))
        moved = replace(self, earlier=earlier, is_settled=self.folder in locations[-1:])
        return moved if self.folder in locations or any(map(moved._has_followed, samples)) else self

    def _sample_records(self, files: Folder, info: RunInfo) -> list[Record]:
        """Return the first records of each external model that have a hash, with their stored paths."""
        samples = []
        for method in sorted(external_methods(info.method_infos)):
            cells = [cell for cell in info.cells if cell.startswith(f"{method}/")]
            for cell in cells[:SAMPLED_VIDEOS]:
                with suppress(CorruptFileError):  # `verify` reports corrupt records.
                    samples.append(self.index.find_without_series(files, f"cells/{cell}.json"))
        return [record for record in samples if record and record.video_sha256]

    def _has_followed(self, record: Record) -> bool:
        """Return whether a video has moved with the results folder. Only its hash can show that."""
        source = self.update_record(record).source
        return source != record.source and self.has_hash(source, record.video_sha256)

    def update_record(self, record: Record) -> Record:
        """Return a record with the current path of its video. Without a stored hash, the path stays."""
        source = self._locate(record.source, record.video_sha256)
        return record if source == record.source else replace(record, source=source)

    def update_info(self, info: RunInfo) -> RunInfo:
        """Return the content of run.json with the current paths of videos and of the models' folders."""
        folders = dict(info.folders)
        has_just_moved = info.locations[-1:] != (self.folder,)
        for method, folder in info.folders.items():
            if (has_just_moved or not _exists(folder)) and (found := self._list_existing(folder)):
                folders[method] = os.path.realpath(found[0])
        rates = {self._locate(path, sha256): (sha256, fps) for path, (sha256, fps) in info.stated_rates.items()}
        return replace(info, folders=folders, stated_rates=rates)

    def list_counterparts(self, path: str) -> list[str]:
        """Return a path, and then the same place in the project's other locations, whether or not it exists."""
        return [path, *self.list_copies(path), *self.list_originals(path)]

    def list_copies(self, path: str) -> list[str]:
        """Return where a path of an earlier location would be now."""
        return [_move(path, old, self.folder) for old in self.earlier]

    def list_originals(self, path: str) -> list[str]:
        """Return where a current path would have been in each earlier location."""
        return [_move(path, self.folder, old) for old in self.earlier]

    def _locate(self, path: str, sha256: str) -> str:
        """Return the current path of a video. If it exists in several locations, its hash decides."""
        if not (self.earlier and sha256 and parse_stored_path(path).is_absolute()):
            return path
        found = self._list_existing(path) or [path]
        if len(found) == 1:
            return found[0]
        return next((candidate for candidate in found if self.has_hash(candidate, sha256)), found[0])

    def has_hash(self, path: str, sha256: str) -> bool:
        """Return whether a video is readable and has this hash."""
        return self.index.hash_if_readable(Path(path), None).sha256 == sha256

    def _list_existing(self, path: str) -> list[str]:
        copies = reversed(self.list_copies(path))
        candidates = [path, *copies] if self.is_settled else [*copies, path]
        return list(filter(_exists, dict.fromkeys(candidates)))

    def _infer_locations(self, samples: Sequence[Record]) -> Iterator[str]:
        """Yield the locations that explain where the videos are now.

        Up to 0.14.0, run.json listed none. A listed one may also lead through a link that the videos' paths do not use.
        """
        sources = {record.source for record in samples}
        for record in samples:
            for candidate in _join_endings(Path(self.folder), Path(record.source)):
                if candidate in sources:  # The video has not moved, or this one belongs to another record.
                    break
                location = _move(self.folder, candidate, record.source)
                is_unrelated_copy = _exists(record.source) and not os.path.exists(Path(location, "run.json"))
                if not is_unrelated_copy and self.has_hash(candidate, record.video_sha256):
                    yield location
                    break


def _join_endings(folder: Path, video: Path) -> Iterator[str]:
    """Yield the existing paths that join a folder or its ancestor to an ending of a video's path, the nearest first."""
    for root in (folder, *folder.parents):
        yield from filter(_exists, (str(root.joinpath(*video.parts[start:])) for start in range(1, len(video.parts))))


def _move(path: str, start: str, end: str) -> str:
    """Make a path relative to the folder `start`, and resolve it from the folder `end`."""
    return os.path.normpath(Path(end, make_relative(path, start)))


def _exists(path: str) -> bool:
    """Return whether a video or folder exists. The parent of a video is a file if an array holds several videos."""
    return os.path.exists(path) or os.path.isfile(Path(path).parent)  # noqa: PTH113
