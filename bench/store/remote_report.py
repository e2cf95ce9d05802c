"""Download and upload the report of a run in object storage. A report is written to a local copy of its folder."""

import re

from bench._system.console import log_message
from bench.errors import StoreError
from bench.store.backends import Folder
from bench.store.file_operations import path_exists, read_bytes, write_bytes
from bench.store.json_files import read_json, write_json
from bench.store.own_files import SAVED_NAME
from bench.store.report_list import (
    FILE_LIST,
    FileList,
    describe_incomplete,
    encode_digests,
    is_report_name,
    read_digests,
    read_list,
)
from generators.paths import list_files_below

PREFIX = "report/"

_OTHER_VIDEO = re.compile(r"videos/(?![0-9a-f]{12})")
"""Matches the files in `videos/` that are never in the way, because a report names its own by a hash."""


class RemoteReport:
    """The folder `report` of a run in object storage.

    Attributes:
        path: The local copy of the folder.
    """

    def __init__(self, files: Folder) -> None:
        self.path = files.path / PREFIX
        self._files = files
        self._fetched: set[str] = set()
        self._earlier_digests: dict[str, set[str]] = {}

    def fetch(self, *, for_update: bool) -> None:
        """Download the earlier report, so that a new one can reuse its previews.

        Args:
            for_update: Whether the new report replaces this one. Then all files that may be in its way are downloaded.

        Raises:
            StoreError: `for_update` is set, and the storage is not writable.
        """
        self._files.fetch(PREFIX + FILE_LIST)
        listed = read_list(self.path / FILE_LIST) or FileList()
        names = {*listed.files, *(listed.sha256 or ())}
        if for_update:
            self._check_writable()
            stored = (name.removeprefix(PREFIX) for name in self._files.list_names(PREFIX))
            names.update(name for name in stored if not _OTHER_VIDEO.match(name))
        wanted = {PREFIX + name for name in names if is_report_name(name) or _is_saved_list(name)}
        self._fetched = {name for name in wanted if self._files.stat(name) is not None}
        self._files.fetch(*sorted(self._fetched))
        self._earlier_digests = read_digests(self.path) if for_update else {}

    def _check_writable(self) -> None:
        path = self.path / FILE_LIST
        self.path.mkdir(exist_ok=True)
        write_bytes(path, read_bytes(path) if path_exists(path) else b"{}\n")
        try:
            self._files.upload(PREFIX + FILE_LIST)
        except StoreError as error:
            raise StoreError(f"{error}. To write the report to a local folder, add --out DIR") from error

    def upload(self, page: str) -> None:
        """Upload the changed files, with `page` after the others, and delete those that the new report has deleted."""
        names = [path.relative_to(self.path).as_posix() for path in list_files_below(self.path)]
        try:
            for name in filter(SAVED_NAME.search, names):  # They must be stored before their originals are replaced.
                self._files.upload(PREFIX + name)
            self._upload_interim_list()
            for name in [*sorted({*names} - {page, FILE_LIST}), page]:
                self._files.upload(PREFIX + name)
            self._remove_stale_files()
            self._files.upload(PREFIX + FILE_LIST)
        except StoreError as error:
            raise StoreError(f"{error}\n{describe_incomplete(self._files.address('report'))}") from error

    def _upload_interim_list(self) -> None:
        """Store the hashes of both reports, because an interrupted upload leaves files of both."""
        path = self.path / FILE_LIST
        final = read_json(path)
        digests = read_digests(self.path)
        for name, earlier in self._earlier_digests.items():
            digests.setdefault(name, set()).update(earlier)
        write_json(path, final | encode_digests(digests))
        self._files.upload(PREFIX + FILE_LIST)
        write_json(path, final)

    def _remove_stale_files(self) -> None:
        try:
            for name in sorted(self._fetched):
                if not path_exists(self._files.path / name):
                    self._files.remove(name)
        except StoreError as error:
            log_message(f"warning: outdated files of the earlier report remain. {error}")


def _is_saved_list(name: str) -> bool:
    return re.fullmatch(r"\.files\.saved-\d+\.json", name) is not None
