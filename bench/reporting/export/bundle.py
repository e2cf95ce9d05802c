"""Pack a report and its records into one ZIP file for sharing.

A bundle is a results folder without the full-size videos. It holds the page, figures, previews, tables, `run.json`, the
records and people's answers. `bundle.json` lists the SHA-256 of every file. The page works wherever the bundle is
unpacked, and `report` reads a bundle like a folder. Paths of external videos and plugins are reduced to file names.

A compact bundle is small enough to attach to a message. It keeps only the text files and contact sheets of the report,
and rounds the series of each score.
"""

import hashlib
import io
import json
import zipfile
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from PIL import Image

from bench._system.console import escape_text, join_words, log_message
from bench.analysis.human_eval.export_versions import ORIGINS, list_file_names
from bench.analysis.human_eval.exports import Export
from bench.analysis.human_eval.judgements import list_own_columns, read_saved_exports
from bench.analysis.records.reviews import read_stored_reviews
from bench.analysis.records.sources import Sources
from bench.inputs.manifest import MANIFEST_SCHEMA
from bench.reporting.export.blind_archives import COMPARISON_ARCHIVE, REVIEW_ARCHIVE
from bench.reporting.export.redact_paths import PathRedactor, create_redactor
from bench.reporting.figures.contact_sheets import is_contact_sheet
from bench.reporting.folder import ReportFolder
from bench.reporting.html.failures import PUBLIC_URL
from bench.store.bundles import BUNDLE_FORMAT
from bench.store.external_videos import NONFINITE_MARK
from bench.store.files import encode_text
from bench.store.json_files import nan_to_none
from bench.store.mounts import atomic_seekable_write
from bench.store.records import Record
from bench.store.run_info import RunInfo

REDIRECT_PAGE = """<!doctype html>
<html lang="en"><meta charset="utf-8"><title>Report</title>
<meta http-equiv="refresh" content="0; url=report/index.html">
<a href="report/index.html">Report</a></html>
"""
"""The top-level `index.html` of a bundle, which redirects to the report."""

FIXED_TIMESTAMP = (1980, 1, 1, 0, 0, 0)
"""Modification time of every ZIP entry, so that the same report gives the same bytes."""

COMPACT_DIGITS = 6
"""The significant digits of a series in a compact bundle. Unrounded, the records of Table 1 alone take 26 MB."""

KNOWN_COLUMNS = ("id", "tags", PUBLIC_URL, NONFINITE_MARK[0])
"""The names in `Record.extra` that the benchmark itself uses, besides those of `MANIFEST_SCHEMA`."""


def write_bundle(sources: Sources, report: ReportFolder, page: str | None, target: Path) -> None:
    """Write a bundle.

    Args:
        sources: The runs in the report. Several results folders are merged into one.
        report: The report's folder. Only the files that this report wrote are included, except the blind archives.
        page: The HTML page, rendered without links to the full-size videos, or None for a compact bundle.
        target: The ZIP file to write.

    Raises:
        StoreError: The ZIP file cannot be written.
    """
    redactor = create_redactor(sources)
    is_compact = page is None
    files = _collect_summary(report, redactor) if page is None else _collect_report(report, page, redactor)
    files["run.json"] = encode_json(redactor.redact_run_info(sources.info))
    for record in sources.records:
        shared = redactor.redact_record(round_series(record, COMPACT_DIGITS) if is_compact else record)
        files[f"cells/{record.cell_name}.json"] = encode_json(shared, compact=is_compact)
    exports = read_saved_exports(sources)
    for path, export in exports.items():
        export.pop(ORIGINS, None)  # The hashes would confirm a guess of a local path.
        files[f"judgements/{path.name}"] = json.dumps(export, indent=1).encode()
    for review in read_stored_reviews(sources):
        files[review.file_name] = review.to_json().encode()
    write_zip(files, sources.info.name, target)
    _warn_of_own_columns(sources.records, [Export(path, content) for path, content in exports.items()])


def _warn_of_own_columns(records: Sequence[Record], exports: Sequence[Export]) -> None:
    """Name the columns of the user's tables that a bundle contains, because they may hold personal data."""
    sentences = []
    if copied := [name for record in records for name in record.extra if _is_own_column(name, record)]:
        sentences.append(
            f"From the prompt list or manifest: {_quote_names(copied)}. To omit a column, delete it there and repeat "
            "each `run` or `score` command, which computes nothing again."
        )
    if tables := {export: columns for export in exports if (columns := list_own_columns(export))}:
        sentences.append(
            f"From the answers in {list_file_names(tables)}: "
            f"{_quote_names(name for columns in tables.values() for name in columns)}. To omit a column, copy each "
            "table without it, pass the original (or its stored file in judgements/) to `judge --remove`, and import "
            "the copy. Replace people's names with aliases instead of deleting them."
        )
    if sentences:
        log_message(
            f"warning: the bundle contains your own columns, which may hold personal data. {' '.join(sentences)} "
            "Then write the bundle again."
        )


def _is_own_column(name: str, record: Record) -> bool:
    """Return whether a copied column tells more than the video's path, model, prompt and settings."""
    if name in KNOWN_COLUMNS or record.extra[name] in ("", record.prompt.text):
        return False
    return MANIFEST_SCHEMA.match_loose(name) in ("", "prompt")


def _quote_names(names: Iterable[str]) -> str:
    return escape_text(join_words([f"`{name}`" for name in dict.fromkeys(names)]))


def _collect_report(report: ReportFolder, page: str, redactor: PathRedactor) -> dict[str, bytes]:
    files = {"report/index.html": encode_text(redactor.redact_text(page))}
    for name in sorted(report.written - {"index.html", REVIEW_ARCHIVE, COMPARISON_ARCHIVE}):
        files[f"report/{name}"] = redactor.redact_file(name, (report.path / name).read_bytes())
    files["index.html"] = REDIRECT_PAGE.encode()
    return files


def _collect_summary(report: ReportFolder, redactor: PathRedactor) -> dict[str, bytes]:
    """Return the report's text and Markdown files, and its contact sheets as JPEG images."""
    files = {}
    for name in sorted(report.written):
        if name.endswith((".txt", ".md")):
            files[f"report/{name}"] = redactor.redact_file(name, (report.path / name).read_bytes())
        elif is_contact_sheet(name):
            encoded = io.BytesIO()
            with Image.open(report.path / name) as sheet:
                sheet.save(encoded, format="JPEG", quality=90)
            files[f"report/{name.removesuffix('.png')}.jpg"] = encoded.getvalue()
    return files


def round_series(record: Record, digits: int) -> Record:
    """Return the record with all series rounded to some significant digits. Counts and frame indices stay exact."""

    def round_value(value: float | None) -> float | None:
        if value is None or float(value).is_integer():
            return value
        return float(f"{value:.{digits}g}")

    scores = {}
    for metric, score in record.scores.items():
        series = {name: list(map(round_value, values)) for name, values in score.series.items()}
        scores[metric] = replace(score, series=series)
    return replace(record, scores=scores)


def write_zip(files: Mapping[str, bytes], run: str, target: Path, compression: int = zipfile.ZIP_DEFLATED) -> None:
    """Write files and a list of their hashes to a ZIP file.

    Args:
        files: The contents by path inside the bundle, including `run.json` and the records.
        run: The name of the run.
        target: The ZIP file to write.
        compression: The `zipfile` compression method for text files. Every operating system can unpack the default.

    Raises:
        StoreError: The ZIP file cannot be written.
    """
    digests = {name: hashlib.sha256(content).hexdigest() for name, content in files.items()}
    listing = json.dumps({"format": BUNDLE_FORMAT, "run": run, "files": digests}, indent=1, ensure_ascii=False)
    entries = {"bundle.json": listing.encode(), **files}
    with atomic_seekable_write(target) as temporary, zipfile.ZipFile(temporary, "w") as bundle:
        for name, content in entries.items():
            entry = zipfile.ZipInfo(name, FIXED_TIMESTAMP)
            entry.external_attr = 0o644 << 16  # The upper bits hold the Unix permissions.
            is_compressed = name.endswith((".mp4", ".png", ".jpg", ".parquet"))
            bundle.writestr(entry, content, zipfile.ZIP_STORED if is_compressed else compression)


def encode_json(part: RunInfo | Record, *, compact: bool = False) -> bytes:
    """Encode a run description or a record as JSON. Compact JSON has no white space."""
    indent = None if compact else 1
    separators = (",", ":") if compact else None
    text = json.dumps(nan_to_none(part), indent=indent, separators=separators, ensure_ascii=False, allow_nan=False)
    return text.encode("utf-8", "backslashreplace")
