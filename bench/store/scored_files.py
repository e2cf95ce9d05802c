"""Find the model that has scored a regenerated file, so that no message advises scoring that file again."""

import os
from collections.abc import Iterable
from pathlib import Path

from bench._system.grouping import group_by
from bench.store.records import Record
from bench.store.relocation import Relocation


class ScoredFiles:
    """The finished external videos of a results folder, by path. A bundle stores only their file names."""

    def __init__(self, records: Iterable[Record], relocation: Relocation) -> None:
        finished = (record for record in records if record.source and record.status == "ok")
        self._by_path = group_by(finished, lambda record: _resolve(record.source))
        self._relocation = relocation

    def find_successor(self, record: Record, path: str) -> Record | None:
        """Return the record of the video that has taken the place of this record's video at `path`."""
        for other in self._by_path.get(_resolve(path), []) + self._by_path.get(Path(path).name, []):
            if other.video_sha256 != record.video_sha256 and self._relocation.has_video(path, other):
                return other
        return None

    def describe_successor(self, record: Record) -> str:
        """Return why a record's video is gone if another model has scored the file in its place, and otherwise ""."""
        successor = self.find_successor(record, self._relocation.get_place(record))
        if successor is None:
            return ""
        return f"the video of {record.title} was overwritten by one of {successor.title}. Both keep their scores"


def _resolve(path: str) -> str:
    return os.path.realpath(path) if Path(path).is_absolute() else path
