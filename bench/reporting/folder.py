"""The output folder of a report.

A report replaces or deletes only the unchanged files of an earlier report. Any other file that is in the way is
renamed (`bench.store.own_files`). Every file is written atomically, and no link inside the folder is followed.
"""

import threading
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from types import TracebackType
from typing import Self

from bench._system.console import escape_text, join_words, log_message, normalize_nfc
from bench._system.portability import describe_write_error, retry_while_open
from bench.errors import StoreError
from bench.store.bundles import read_bundled_digests
from bench.store.file_locks import hold_lock
from bench.store.file_operations import TEMPORARY_PATTERN, encode_text, file_digest, make_writer_tag, remove_leftovers
from bench.store.json_files import encode_json, write_json
from bench.store.mounts import atomic_seekable_write
from bench.store.own_files import TEXT_EXTENSIONS, hash_text, is_taken, set_aside, warn_of_renames
from bench.store.report_list import (
    FILE_LIST,
    PENDING_FOLDER,
    SUBFOLDERS,
    describe_incomplete,
    encode_digests,
    find_report_digests,
    list_pending,
    read_digests,
    read_file_list,
    read_list,
)
from generators.paths import is_dir, is_symlink

LOCK_FILE = ".lock-report"


@contextmanager
def lock_report_folder(path: Path) -> Iterator[None]:
    """Create a report's folder, and keep other reports out of it during the block if the file system has locks.

    Two reports at once would take each other's files for the user's, and rename them.
    """
    with _explain_unwritable(path):
        path.mkdir(parents=True, exist_ok=True)
    with ExitStack() as stack:
        try:
            if not stack.enter_context(hold_lock(path / LOCK_FILE)):
                log_message(f"note: waiting for another report that is being written to {escape_text(str(path))}")
                stack.enter_context(hold_lock(path / LOCK_FILE, wait=True))
        except StoreError as error:
            error.args = (f"{error}, or choose another folder with --out",)
            raise
        yield


@contextmanager
def _explain_unwritable(path: Path) -> Iterator[None]:
    try:
        yield
    except OSError as cause:
        raise StoreError(
            f"{path}: cannot be written ({cause.strerror}). Make the results folder writable, or use --out."
        ) from cause


class ReportFolder:
    """A report's output folder, which tracks the files written to it. Several threads may write different files.

    As a context manager, it warns of the renamed files at the end, and adds to an error that the report is incomplete.

    Attributes:
        path: The folder. It is created if necessary.
        written: The relative POSIX paths of the files that belong to this report so far.

    Raises:
        StoreError: The folder cannot be created.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        self.written: set[str] = set()
        self._digests: dict[str, set[str]] = {}  # of the files in `written`
        self._renames: dict[str, str] = {}
        self._subfolder_lock = threading.Lock()
        with _explain_unwritable(path):
            path.mkdir(parents=True, exist_ok=True)
            for folder in (path, *self._list_subfolders()):
                remove_leftovers(folder, TEMPORARY_PATTERN)
            self._earlier = read_digests(path)
            self._known = {path: _index_contents(self._earlier, path)}
            listed = read_list(path / FILE_LIST)
            if listed is not None and listed.sha256 is None:  # Edits count from now on, even if this report fails.
                write_json(path / FILE_LIST, {**read_file_list(path), **encode_digests(self._earlier)})

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: object, error: BaseException | None, traceback: TracebackType | None) -> None:
        warn_of_renames(self._renames)
        incomplete = describe_incomplete(self.path)
        if isinstance(error, OSError):
            raise StoreError(
                f"{self.path}: the report cannot be written ({describe_write_error(error)}). "
                f"Free some disk space, or choose another folder with --out.\n{incomplete}"
            ) from error
        if isinstance(error, StoreError):
            error.args = (f"{error}\n{incomplete}",)
        elif error is not None:
            log_message(f"warning: {incomplete}")

    @contextmanager
    def replacing(self, name: str) -> Iterator[Path]:
        """Yield a temporary path, and rename it to `name` if the block succeeds."""
        path = self.path / name
        if path.parent != self.path and path.parent not in self._list_subfolders():
            self._announce(name, set())  # If the report stops here, the next one can remove the empty subfolder.
            self._make_subfolder(path.parent.name)
        with atomic_seekable_write(path) as temporary:
            yield temporary
            digests = {file_digest(temporary)}
            if path.suffix in TEXT_EXTENSIONS:  # A prompt may bring other line endings, and git unifies them.
                digests.add(hash_text(temporary, b"\n"))
            self._announce(name, digests)
            present = find_report_digests(self.path, name)
            if is_taken(path) and present.isdisjoint(digests) and not self._is_known(self.path, name, present):
                self._set_aside(name)
        self._known[self.path].update((_fold_case(name), digest) for digest in digests)
        self._add(name, digests)

    def write_text(self, name: str, text: str) -> None:
        """Write a UTF-8 text file."""
        with self.replacing(name) as temporary:
            temporary.write_bytes(encode_text(text))

    def keep_existing(self, name: str) -> bool:
        """Keep a file from an earlier report as part of this one. Return False if it is missing or was changed."""
        present = find_report_digests(self.path, name)
        if not self._is_known(self.path, name, present):
            return False
        self._add(name, present)
        return True

    def can_reuse(self, report: Path, name: str) -> bool:
        """Return whether the folder of another report has a file as that report wrote it."""
        return self._is_known(report, name, find_report_digests(report, name))

    def remove_stale_files(self, options: Mapping[str, object] | None = None) -> None:
        """Finish the report: delete the unchanged files that only earlier reports wrote, and store the new list.

        Args:
            options: The options of this report, which are stored with the new list. See `saved_options`.
        """
        spellings = {_fold_case(name): self.path / name for name in self.written}
        for name in sorted(self._earlier.keys() - self.written):
            if find_report_digests(self.path, name).isdisjoint(self._earlier[name]):
                continue
            path, namesake = self.path / name, spellings.get(_fold_case(name))
            if namesake is None or not path.samefile(namesake):  # The file system may ignore case.
                _delete(path)
        for subfolder in self._list_subfolders():
            if any(name.startswith(f"{subfolder.name}/") for name in self._earlier):
                _remove_if_empty(subfolder)
        self._store_list(options)

    def keep_stale_files(self, options: Mapping[str, object] | None = None) -> None:
        """Finish a partial report like `remove_stale_files`, but keep the earlier files, and name them in a note."""
        bundled = {name: {digest} for name, digest in read_bundled_digests(self.path).items()}
        written = set(map(_fold_case, self.written))
        stale = []
        for name, digests in sorted((bundled | self._earlier).items()):
            if _fold_case(name) not in written and is_taken(self.path / name):
                self._add(name, digests)  # The next whole report can still replace or delete it.
                stale.append("".join(name.partition("/")[:2]))
        self._store_list(options)
        if stale:
            names = escape_text(join_words(list(dict.fromkeys(stale))))
            log_message(f"note: left as they were, and possibly outdated: {names}. To update them, omit --tables-only.")

    def _store_list(self, options: Mapping[str, object] | None) -> None:
        if is_taken(self.path / FILE_LIST) and read_list(self.path / FILE_LIST) is None:
            self._set_aside(FILE_LIST)
        listing = {"files": sorted(self.written), **encode_digests(self._digests), **(options or {})}
        write_json(self.path / FILE_LIST, listing)
        for path in list_pending(self.path):
            _delete(path)
        _remove_if_empty(self.path / PENDING_FOLDER)

    def _add(self, name: str, digests: set[str]) -> None:
        self.written.add(name)
        self._digests[name] = digests

    def _is_known(self, report: Path, name: str, digests: set[str]) -> bool:
        """Return whether a report has written one of these contents under this name into the folder `report`."""
        if report not in self._known:
            self._known[report] = _index_contents(read_digests(report), report)
        return any((_fold_case(name), digest) in self._known[report] for digest in digests)

    def _announce(self, name: str, digests: set[str]) -> None:
        """List the upcoming files in a new file: a long list is slow to rewrite, and appending can fail."""
        self._make_subfolder(PENDING_FOLDER)
        pending = self.path / PENDING_FOLDER / f"{make_writer_tag()}~.json"
        pending.write_bytes(encode_json(encode_digests({name: digests})))

    def _list_subfolders(self) -> list[Path]:
        paths = (self.path / name for name in SUBFOLDERS)
        return [path for path in paths if is_dir(path) and not is_symlink(path)]

    def _make_subfolder(self, name: str) -> None:
        path = self.path / name
        with self._subfolder_lock:
            if is_symlink(path) or (is_taken(path) and not is_dir(path)):
                self._set_aside(name)
            path.mkdir(exist_ok=True)

    def _set_aside(self, name: str) -> None:
        self._renames[name] = set_aside(self.path / name).relative_to(self.path).as_posix()


def _index_contents(digests: Mapping[str, set[str]], report: Path) -> set[tuple[str, str]]:
    """Return the folded name and the hash of the listed contents, and of those that the folder got from a bundle."""
    contents = {(_fold_case(name), digest) for name in digests for digest in digests[name]}
    return contents | {(_fold_case(name), digest) for name, digest in read_bundled_digests(report).items()}


def _fold_case(name: str) -> str:
    """Return a form that is equal for all names that macOS or Windows takes for the same file."""
    return normalize_nfc(name).casefold()


def _delete(path: Path) -> None:
    try:
        retry_while_open(lambda: path.unlink(missing_ok=True))
    except OSError as cause:
        raise StoreError(f"{path}: cannot be deleted ({describe_write_error(cause)})") from cause


def _remove_if_empty(folder: Path) -> None:
    with suppress(OSError):
        folder.rmdir()
