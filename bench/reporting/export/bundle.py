"""Packs a report with everything behind it but the videos into one file, and reads such a file again.

A bundle is a run folder without videos: page, pictures, previews, tables, run.json and the records. `bundle.json` in it
holds the SHA-256 of every file. Unpacked anywhere, no link of the page is dead, and `report` reads it like a folder. Of
given videos and plugins it has the names, not the folders.

Example:
    >>> store = unpack(Path("mini.zip"), Path("scratch"))   # doctest: +SKIP
    >>> store.info().profile                                # doctest: +SKIP
    'mini'
"""

from __future__ import annotations

import dataclasses
import hashlib
import json
import zipfile
from collections.abc import Mapping
from pathlib import Path

from bench.analysis.sources import Sources
from bench.reporting.export.redact_paths import create_redactor
from bench.reporting.folder import ReportFolder
from bench.store.bundles import BUNDLE_FORMAT
from bench.store.files import atomic_write, list_visible, nan_to_none
from bench.store.records import Record
from bench.store.run_info import RunInfo

REDIRECT_PAGE = """<!doctype html>
<html lang="en"><meta charset="utf-8"><title>Report</title>
<meta http-equiv="refresh" content="0; url=report/index.html">
<a href="report/index.html">Report</a></html>
"""
"""Leads whoever unpacks a bundle to the report."""

_FIXED_TIMESTAMP = (1980, 1, 1, 0, 0, 0)
"""Time of every file in a bundle: the same report gives the same bytes."""


def write_bundle(sources: Sources, report: ReportFolder, page: str, target: Path) -> None:
    """Writes a bundle.

    Args:
        sources: what the report shows: of several folders, they become one.
        report: the folder of the report; only what the report wrote there is shared.
        page: without links to the videos, which a bundle leaves out.
        target: the ZIP file.

    Raises:
        StoreError: it cannot be written.
    """
    short = create_redactor(sources)
    files = {"report/index.html": short.text(page).encode()}
    for name in sorted(report.written - {"index.html"}):
        files[f"report/{name}"] = short.file(name, (report.path / name).read_bytes())
    files["index.html"] = REDIRECT_PAGE.encode()
    files |= {"run.json": encode_json(short.info(sources.info))}
    files |= {f"cells/{r.method}/{r.key}.json": encode_json(short.record(r)) for r in sources.records}
    for store in {id(store): store for store, _ in sources.places.values()}.values():
        for path in list_visible(store.path / "judgements", "*.json"):
            files[f"judgements/{path.name}"] = path.read_bytes()
    write_zip(files, sources.info.name, target)


def write_zip(files: Mapping[str, bytes], run: str, target: Path, compression: int = zipfile.ZIP_DEFLATED) -> None:
    """Writes files, by their names in the bundle, and the list of their hashes into one ZIP file.

    Args:
        files: `run.json` and the records, and what else there is.
        run: its name.
        target: the ZIP file.
        compression: of texts, as `zipfile` numbers it; the default is what every system unpacks.

    Raises:
        StoreError: it cannot be written.
    """
    digests = {name: hashlib.sha256(file).hexdigest() for name, file in files.items()}
    listing = json.dumps({"format": BUNDLE_FORMAT, "run": run, "files": digests}, indent=1, ensure_ascii=False)
    with atomic_write(target) as temporary, zipfile.ZipFile(temporary, "w") as bundle:
        for name, file in {"bundle.json": listing.encode(), **files}.items():
            entry = zipfile.ZipInfo(name, _FIXED_TIMESTAMP)
            entry.external_attr = 0o644 << 16
            small = not name.endswith((".mp4", ".png", ".jpg", ".parquet"))
            bundle.writestr(entry, file, compression if small else zipfile.ZIP_STORED)


def encode_json(part: RunInfo | Record) -> bytes:
    """Returns the JSON of a run's description or of a record."""
    return json.dumps(nan_to_none(dataclasses.asdict(part)), indent=1, ensure_ascii=False, allow_nan=False).encode(
        "utf-8", "backslashreplace"
    )
