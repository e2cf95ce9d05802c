"""Unpack bundles: ZIP files that contain the report and the records of a run."""

import errno
import json
import lzma
import re
import weakref
import zipfile
import zlib
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from bench._system.urls import require_local_input, require_local_output
from bench.errors import ConfigError, StoreError
from bench.store.backends import create_local_folder
from bench.store.file_operations import file_digest, is_visible
from bench.store.json_files import check_format, read_json
from bench.store.run_to_report import find_run_to_report
from bench.store.store import Store, open_store
from generators.paths import is_file, list_files_below

BUNDLE_FORMAT = "longvideo-bench bundle 1"
"""The value of `format` in bundle.json."""

MAX_UNPACKED_BYTES = 4 * 2**30
"""The most that a bundle may grow when it is unpacked. A report with hundreds of previews needs about a tenth of it."""

ALWAYS_ALLOWED_BYTES = 128 * 2**20
"""The unpacked size that is always allowed, however small the bundle is.

Beyond it, a bundle may unpack to `MAX_COMPRESSION_RATIO` times its size. Real reports compress by about five.
"""

MAX_COMPRESSION_RATIO = 25

DISK_ERRORS = (errno.ENOSPC, errno.EDQUOT, errno.EFBIG, errno.EROFS, errno.EACCES)
"""The errors that come from the folder into which a bundle is unpacked."""

LISTING_FILE = "bundle.json"
"""The file in a bundle that lists the hashes of all other files."""

RECORD_FILES = re.compile(r"(^|/)(bundle\.json|run\.json|cells/.+|exports/.+|reviews/.+)$")
"""The names of the files that `open_records` needs."""


@contextmanager
def open_runs(runs: Sequence[str], out: str | None) -> Iterator[list[Store]]:
    """Open the stores for a report: those of `runs`, otherwise `out`, otherwise the latest run with a video.

    Bundles stay unpacked for the duration of the block. A report on a bundle or on several runs requires `out`.
    """
    bundles = [run for run in runs if is_bundle(run)]
    if runs:
        require_local_output(out)
    for bundle in bundles:
        require_local_input(bundle)
    if (len(runs) > 1 or bundles) and out is None:
        raise ConfigError("a report on several runs or on a bundle needs an output folder. Pass --out.")
    with TemporaryDirectory() as scratch:
        yield [
            unpack(Path(run), Path(scratch) / str(number)) if run in bundles else open_store(run)
            for number, run in enumerate(runs or [out or str(find_run_to_report(Path("results")))])
        ]


def open_records(run: str, *, whole: bool = False) -> Store:
    """Open a folder, URL or bundle in order to read its records. Only `whole` unpacks the other files of a bundle."""
    if not is_bundle(run):
        store = open_store(run)
        store.reads_scores_only = True
        return store
    require_local_input(run)
    folder, remove = create_local_folder()
    with remove:
        store = unpack(Path(run), folder, records_only=not whole)
        weakref.finalize(store, remove.pop_all().close)  # The folder now lives as long as the store.
    return store


def is_bundle(run: str) -> bool:
    """Return whether a path or address names a bundle."""
    return run.endswith(".zip") or is_file(Path(run))  # A results folder is never a file.


def is_unpacked_bundle(store: Store) -> bool:
    """Return whether a store has the files of a bundle, and therefore no videos."""
    return is_file(store.path / LISTING_FILE)


def unpack(bundle: Path, into: Path, records_only: bool = False) -> Store:
    """Unpack a bundle under `into`, verify the hash of every file, and return it as a store.

    The bundle may have been unpacked and zipped again, with an outer folder and system files such as .DS_Store.
    """
    folder = into / re.sub(r"[^A-Za-z0-9_.-]", "_", bundle.stem)
    unpacked = into / "unpacked"
    try:
        with zipfile.ZipFile(bundle) as archive:
            size = bundle.stat().st_size
            size_limit = min(size + MAX_UNPACKED_BYTES, max(ALWAYS_ALLOWED_BYTES, MAX_COMPRESSION_RATIO * size))
            if sum(entry.file_size for entry in archive.infolist()) > size_limit:
                raise StoreError(f"{bundle}: unpacks to more than {size_limit / 2**20:.0f} MiB, too much for its size")
            names = [name for name in archive.namelist() if not records_only or RECORD_FILES.search(name)]
            _extract(archive, names, unpacked, bundle)
        extracted = {path.relative_to(unpacked): path for path in list_files_below(unpacked)}
        files = {name: path for name, path in extracted.items() if all(map(is_visible, name.parts))}
        listings = sorted((name for name in files if name.name == LISTING_FILE), key=lambda name: len(name.parts))
        if not listings:
            raise ValueError(f"it contains no {LISTING_FILE}")
        outer = listings[0].parent
        digests = _parse_listing(bundle, json.loads(files[outer / LISTING_FILE].read_bytes()))
        for name, path in files.items():
            inner = name.relative_to(outer).as_posix() if name.is_relative_to(outer) else ""
            if inner not in digests:
                raise StoreError(f"{bundle}: {str(name)!r} does not belong in a bundle. Remove it from the ZIP.")
            if digests.pop(inner) not in ("", file_digest(path)):
                raise StoreError(
                    f"{bundle}: {_describe_file(inner)} does not match its hash. Get a new copy of the bundle."
                )
        if missing := [name for name in digests if not records_only or RECORD_FILES.search(name)]:
            raise StoreError(f"{bundle}: {_describe_file(missing[0])} is missing. Get a new copy of the bundle.")
        (unpacked / outer).rename(folder)
    except (OSError, zipfile.BadZipFile, ValueError, EOFError, NotImplementedError, RuntimeError) as cause:
        raise StoreError(
            f"{bundle}: not a report bundle ({cause}). Create one with `report --bundle FILE.zip`"
        ) from cause
    return Store(folder)


def _extract(archive: zipfile.ZipFile, names: Sequence[str], folder: Path, bundle: Path) -> None:
    """Extract some files. Raise StoreError if the archive is damaged inside, or if the disk cannot take them."""
    try:
        archive.extractall(folder, names)  # It never writes outside the target folder.
    except (OSError, EOFError, zipfile.BadZipFile, zlib.error, lzma.LZMAError) as cause:
        if isinstance(cause, OSError) and cause.errno in DISK_ERRORS:
            raise StoreError(
                f"{bundle}: cannot unpack it in {folder.parent} ({cause.strerror}). Free some space there, or set "
                "TMPDIR to another folder"
            ) from cause
        raise StoreError(f"{bundle}: the file is damaged ({cause}). Get a new copy of the bundle.") from cause


def _describe_file(name: str) -> str:
    return f"the first chunk {name!r}" if name.startswith("starts/") else repr(name)


def read_bundled_digests(report: Path) -> dict[str, str]:
    """Return the hash of each file by name, if `report` is the report folder of an unpacked bundle."""
    report = report.resolve()
    try:
        digests = _parse_listing(report.parent, read_json(report.parent / LISTING_FILE))
    except StoreError:  # There is no bundle, or that name belongs to another program's file.
        return {}
    prefix = f"{report.name}/"
    return {name.removeprefix(prefix): digest for name, digest in digests.items() if name.startswith(prefix)}


def _parse_listing(bundle: Path, content: object) -> dict[str, str]:
    """Return the hash of each file by name from the content of bundle.json. Its own hash is ""."""
    if isinstance(content, dict):
        check_format(bundle, content, BUNDLE_FORMAT)
    digests = content.get("files") if isinstance(content, dict) and content.get("format") == BUNDLE_FORMAT else None
    if not isinstance(digests, dict) or not all(isinstance(digest, str) for digest in digests.values()):
        raise StoreError(f"{bundle}: its {LISTING_FILE} does not have the expected format, {BUNDLE_FORMAT!r}")
    return {**digests, LISTING_FILE: ""}
