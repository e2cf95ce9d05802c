"""Keep the previews of a joined table, whose videos a results folder lacks.

They are stored outside `report/`, because that folder is safe to delete.
"""

from collections.abc import Collection
from pathlib import Path

from bench.store.backends import Folder
from bench.store.file_operations import make_folders, read_bytes, write_bytes
from generators.paths import is_file, is_symlink

JOINED_FOLDER = "joined"

HASH_DIGITS = 24
"""The number of digits of a video's SHA-256 with which the name of its preview begins."""


class JoinedPreviews:
    """The previews that `run --join` has copied into a results folder. A name has the form "videos/NAME.mp4"."""

    def __init__(self, files: Folder) -> None:
        self._files = files

    def find(self, name: str) -> Path | None:
        """Return the local path of a preview, or None if the table had none."""
        return self._fetch(f"{JOINED_FOLDER}/{name}")

    def copy_from(self, table: JoinedPreviews, video_hashes: Collection[str]) -> None:
        """Copy the previews of some videos from another folder's report, or from the table that it has joined."""
        prefixes = {digest[:HASH_DIGITS] for digest in video_hashes}
        for folder in ("report", JOINED_FOLDER):
            for source in table._files.list_names(f"{folder}/videos/"):
                name = source.rpartition("/")[2]
                target = f"{JOINED_FOLDER}/videos/{name}"
                is_needed = name[:HASH_DIGITS] in prefixes and name.endswith(".mp4") and not self._files.stat(target)
                if is_needed and (path := table._fetch(source)):
                    make_folders(self._files.path, JOINED_FOLDER, f"{JOINED_FOLDER}/videos")
                    write_bytes(self._files.path / target, read_bytes(path))
                    self._files.upload(target, keep=False)

    def _fetch(self, name: str) -> Path | None:
        self._files.fetch(name)
        path = self._files.path / name
        return path if is_file(path) and not is_symlink(path) else None
