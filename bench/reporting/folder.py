r"""The folder of a report: every file in it is a new one that takes the place of the old one.

A link that lies there is replaced, never followed, so that a report writes nothing outside its folder.

Example:
    >>> folder = ReportFolder(Path("report"))            # doctest: +SKIP
    >>> folder.write_text("table1.md", "# Table 1\n")   # doctest: +SKIP
    >>> folder.drop_others()                             # doctest: +SKIP
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from bench.errors import StoreError
from bench.store.files import atomic_write, read_json, write_json

FILE_LIST = ".files.json"
"""Name of the list of what a report wrote, in its folder."""


SUBFOLDERS = ("vbench", "videos")
"""Folders in that of a report."""


class ReportFolder:
    """Writes the files of a report, and knows which they are.

    Attributes:
        path: the folder; it is made if it is not there.
        written: the names of all files so far, with `/` in those of folders below it.

    Raises:
        StoreError: the folder cannot be written.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        self.written: set[str] = set()
        try:
            path.mkdir(parents=True, exist_ok=True)
        except OSError as cause:
            raise StoreError(
                f"{path}: cannot be written ({cause.strerror}); make the folder of the run writable"
            ) from cause
        for name in SUBFOLDERS:
            if (path / name).is_symlink():
                (path / name).unlink()

    @contextmanager
    def replacing(self, name: str) -> Iterator[Path]:
        """Yields a temporary path that becomes the file `name` when the block ends without an error."""
        path = self.path / name
        path.parent.mkdir(exist_ok=True)
        with atomic_write(path) as temporary:
            yield temporary
        self.written.add(name)

    def write_text(self, name: str, text: str) -> None:
        """Writes a text file."""
        with self.replacing(name) as temporary:
            temporary.write_text(text, encoding="utf-8")

    def keep_existing(self, name: str) -> bool:
        """Returns whether an earlier report left this file; it belongs to this one, too, then."""
        path = self.path / name
        there = path.is_file() and not path.is_symlink()
        if there:
            self.written.add(name)
        return there

    def remove_stale_files(self) -> None:
        """Removes what the report before wrote and this one did not, as for rows that are left out.

        Files of others stay: a list in the folder says which are the report's. A damaged one says nothing.
        """
        listing, earlier = self.path / FILE_LIST, []
        with suppress(StoreError):
            earlier = read_json(listing).get("files", [])
        for name in set(map(str, earlier if isinstance(earlier, list) else ())) - self.written:
            path = self.path / name
            if path.resolve().is_relative_to(self.path.resolve()) and path.is_file():
                path.unlink()
        write_json(listing, {"files": sorted(self.written)})
