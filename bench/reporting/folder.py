"""The output folder of a report.

Every file is written atomically. An existing symbolic link is replaced rather than followed, so a report never writes
outside its folder.
"""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

from bench._system.portability import describe_write_error, retry_while_open
from bench.errors import StoreError
from bench.store.files import encode_text
from bench.store.json_files import read_json, write_json
from bench.store.mounts import atomic_seekable_write
from bench.store.store import Store
from generators.paths import is_file, is_symlink

FILE_LIST = ".files.json"
"""Name of the file that lists everything the last report wrote, and its options."""

SUBFOLDERS = ("vbench", "videos")
"""The subfolders that a report writes to."""


class ReportFolder:
    """A report's output folder, which tracks the files written to it.

    Attributes:
        path: The folder. It is created if necessary.
        written: The relative POSIX paths of the files that belong to this report so far.

    Raises:
        StoreError: The folder cannot be created.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        self.written: set[str] = set()
        try:
            path.mkdir(parents=True, exist_ok=True)
        except OSError as cause:
            raise StoreError(
                f"{path}: cannot be written ({cause.strerror}). Make the results folder writable, or use --out."
            ) from cause
        for name in SUBFOLDERS:
            if is_symlink(path / name):
                (path / name).unlink()

    @contextmanager
    def replacing(self, name: str) -> Iterator[Path]:
        """Yield a temporary path, and rename it to `name` if the block succeeds."""
        path = self.path / name
        path.parent.mkdir(exist_ok=True)
        with atomic_seekable_write(path) as temporary:
            yield temporary
        self.written.add(name)

    def write_text(self, name: str, text: str) -> None:
        """Write a UTF-8 text file."""
        with self.replacing(name) as temporary:
            temporary.write_bytes(encode_text(text))

    def keep_existing(self, name: str) -> bool:
        """Keep a file from an earlier report as part of this one. Return False if the file does not exist."""
        path = self.path / name
        is_kept = is_file(path) and not is_symlink(path)
        if is_kept:
            self.written.add(name)
        return is_kept

    def remove_stale_files(self, options: Mapping[str, object] | None = None) -> None:
        """Delete the files that the previous report wrote and this one did not, such as those of an omitted model.

        Only files named in `FILE_LIST` are deleted, so the user's own files stay. A corrupt list is ignored.

        Args:
            options: The options of this report, which are stored with the new list. See `saved_options`.
        """
        for name in set(list_report_files(self.path)) - self.written:
            path = self.path / name
            is_inside = path.resolve().is_relative_to(self.path.resolve())
            if is_inside and is_file(path):
                try:
                    retry_while_open(path.unlink)
                except OSError as cause:
                    raise StoreError(f"{path}: cannot be deleted ({describe_write_error(cause)})") from cause
        write_json(self.path / FILE_LIST, {"files": sorted(self.written), **(options or {})})


def fetch_earlier_report(store: Store, destination: Path) -> None:
    """Download the report of a run in object storage, so that the new report in `destination` reuses its previews.

    Raises:
        StoreError: The new report belongs in that storage, which is not writable.
    """
    path = store.path / "report"
    store.fetch_report_files([FILE_LIST])
    if destination == path:
        write_json(path / FILE_LIST, read_file_list(path))
        try:
            store.upload(f"report/{FILE_LIST}")
        except StoreError as error:
            raise StoreError(f"{error}. To write the report to a local folder, add --out DIR") from error
    store.fetch_report_files(list_report_files(path))


def list_report_files(path: Path) -> list[str]:
    """Return the names of the files that the last report wrote into the folder `path`."""
    files = read_file_list(path).get("files")
    if not isinstance(files, list):
        return []
    return [str(name) for name in files]


def read_file_list(path: Path) -> Mapping[str, object]:
    """Return the content of a report's `FILE_LIST`, which is empty if the file is missing or corrupt."""
    try:
        return read_json(path / FILE_LIST)
    except StoreError:
        return {}
