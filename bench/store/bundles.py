"""Unpacks bundles: ZIP files with the report and the records of a run."""

from __future__ import annotations

import json
import re
import weakref
import zipfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from bench.errors import ConfigError, StoreError
from bench.store.files import check_format, file_digest, is_visible
from bench.store.folder import create_local_folder
from bench.store.store import Store, find_latest_run, open_store

BUNDLE_FORMAT = "longvideo-bench bundle 1"
"""Value of `format` in bundle.json; other versions write another one."""

MAX_UNPACKED_BYTES = 4 * 2**30
"""Bytes that a bundle may unpack to; a page with hundreds of previews has a tenth of it."""

ALWAYS_ALLOWED_BYTES = 128 * 2**20
"""The unpacked size that is allowed for a bundle of any size.

Beyond it, a bundle may unpack to `MAX_COMPRESSION_RATIO` times its size. Real reports compress by about five.
"""

MAX_COMPRESSION_RATIO = 25

LISTING_FILE = "bundle.json"
"""Name of the file that holds the hash of every other one."""

RECORD_FILES = re.compile(r"(^|/)(bundle\.json|run\.json|cells/.+)$")
"""Names of the files that `open_records` needs."""


@contextmanager
def open_runs(runs: Sequence[str], out: str | None) -> Iterator[list[Store]]:
    """Returns a context with the stores that a report shows: of `runs`, else of `out`, else of the latest run.

    Bundles are unpacked for as long. The report of one, or of several runs, needs a folder `out`.
    """
    bundles = [run for run in runs if _is_bundle(run)]
    if (len(runs) > 1 or bundles) and out is None:
        raise ConfigError("say with --out where the report of several runs, or of a bundle, goes")
    with TemporaryDirectory() as scratch:
        yield [
            unpack(Path(run), Path(scratch) / str(number)) if run in bundles else open_store(run)
            for number, run in enumerate(runs or [out or str(find_latest_run(Path("results")))])
        ]


def open_records(run: str) -> Store:
    """Returns the store of a folder, an address or a bundle whose records are read, not its videos."""
    if not _is_bundle(run):
        return open_store(run)
    folder, remove = create_local_folder()
    with remove:
        store = unpack(Path(run), folder, records_only=True)
        weakref.finalize(store, remove.pop_all().close)  # from here on the folder lasts as long as the store
    return store


def _is_bundle(run: str) -> bool:
    return run.endswith(".zip") or Path(run).is_file()  # no file is a run folder


def unpack(bundle: Path, into: Path, records_only: bool = False) -> Store:
    """Unpacks a bundle below `into` and returns it as a run; every file is compared with its hash.

    It may have been unpacked and zipped again, with an outer folder around it and what desktops leave in folders.
    """
    folder, unpacked = into / re.sub(r"[^A-Za-z0-9_.-]", "_", bundle.stem), into / "unpacked"
    try:
        with zipfile.ZipFile(bundle) as archive:
            most = min(MAX_UNPACKED_BYTES, max(ALWAYS_ALLOWED_BYTES, MAX_COMPRESSION_RATIO * bundle.stat().st_size))
            if sum(entry.file_size for entry in archive.infolist()) > most:
                raise StoreError(f"{bundle}: unpacks to more than {most / 2**20:.0f} MiB; no report of its size does")
            names = [name for name in archive.namelist() if not records_only or RECORD_FILES.search(name)]
            archive.extractall(unpacked, names)  # which leaves no name outside
        found = {path.relative_to(unpacked): path for path in unpacked.rglob("*") if path.is_file()}
        files = {name: path for name, path in found.items() if all(map(is_visible, name.parts))}
        listings = sorted((name for name in files if name.name == LISTING_FILE), key=lambda name: len(name.parts))
        if not listings:
            raise ValueError(f"it holds no {LISTING_FILE}")
        outer = listings[0].parent
        digests = _parse_listing(bundle, json.loads(files[outer / LISTING_FILE].read_bytes()))
        for name, path in files.items():
            inner = name.relative_to(outer).as_posix() if name.is_relative_to(outer) else ""
            if inner not in digests:
                raise StoreError(f"{bundle}: {str(name)!r} does not belong in a bundle; take it out, or get it again")
            if digests.pop(inner) not in ("", file_digest(path)):
                raise StoreError(f"{bundle}: {inner!r} is not the file that was packed; get the bundle again")
        if lost := [name for name in digests if not records_only or RECORD_FILES.search(name)]:
            raise StoreError(f"{bundle}: {lost[0]!r} is missing; get the bundle again")
        (unpacked / outer).rename(folder)
    except (OSError, zipfile.BadZipFile, ValueError, EOFError, NotImplementedError, RuntimeError) as cause:
        raise StoreError(
            f"{bundle}: no bundle of a report ({cause}); make one with `report --bundle FILE.zip`"
        ) from cause
    return Store(folder)


def _parse_listing(bundle: Path, content: object) -> dict[str, str]:
    """Returns the hash of every file by name, and none for the list itself, whose content this is."""
    if isinstance(content, dict):
        check_format(bundle, content, BUNDLE_FORMAT)
    digests = content.get("files") if isinstance(content, dict) and content.get("format") == BUNDLE_FORMAT else None
    if not isinstance(digests, dict) or not all(isinstance(digest, str) for digest in digests.values()):
        raise StoreError(f"{bundle}: its {LISTING_FILE} is not of this version ({BUNDLE_FORMAT!r})")
    return {**digests, LISTING_FILE: ""}
