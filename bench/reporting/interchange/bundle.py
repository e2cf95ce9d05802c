"""Pack a report and its records into one ZIP file for sharing.

A bundle is a results folder without the full-size videos. It holds the page, figures, previews, tables, `run.json`, the
records, the shared first chunks and people's answers. `bundle.json` lists the SHA-256 of every file. The page works
wherever the bundle is unpacked, `report` reads a bundle like a folder, and `run --join` adds models to its table. Paths
of external videos and plugins are reduced to file names. The user's own columns and people's comments stay local, and
people get aliases.

A compact bundle is small enough to attach to a message. It keeps only the text files and contact sheets of the report,
omits the first chunks, and rounds the series of each score.
"""

import hashlib
import io
import json
import zipfile
from collections.abc import Callable, Mapping
from dataclasses import replace
from pathlib import Path
from types import MappingProxyType

import msgspec
import pandas as pd
from PIL import Image

from bench._system.console import log_message
from bench.analysis.dataframes.videos import EXTRA_PREFIX
from bench.analysis.records.reviewed_times import read_stored_reviews
from bench.analysis.records.sources import Sources
from bench.errors import CorruptFileError
from bench.human_eval.judgements import load_exports
from bench.human_eval.shared_answers import anonymize_exports
from bench.report_content.scorecard.review_summary import ReviewSummary
from bench.reporting.figures.contact_sheets import is_contact_sheet
from bench.reporting.folder import ReportFolder
from bench.reporting.html.failures import PUBLIC_URL
from bench.reporting.interchange.blind_archives import COMPARISON_ARCHIVE, REVIEW_ARCHIVE
from bench.reporting.interchange.csv_text import format_csv
from bench.reporting.interchange.redact_hashes import redact_hashes
from bench.reporting.interchange.redact_paths import PathRedactor, create_redactor
from bench.reporting.interchange.workbook import FIXED_TIMESTAMP, WORKBOOK_FILE, write_workbook
from bench.store.bundles import BUNDLE_FORMAT
from bench.store.export_log import encode_log
from bench.store.external_videos import NONFINITE_MARK
from bench.store.file_operations import encode_text
from bench.store.json_files import nan_to_none
from bench.store.mounts import atomic_seekable_write
from bench.store.records import Record
from bench.store.reviews import anonymize_reviews
from bench.store.run_info import RunInfo

REDIRECT_PAGE = """<!doctype html>
<html lang="en"><meta charset="utf-8"><title>Report</title>
<meta http-equiv="refresh" content="0; url=report/index.html">
<a href="report/index.html">Report</a></html>
"""
"""The top-level `index.html` of a bundle, which redirects to the report."""

COMPACT_DIGITS = 6
"""The significant digits of a series in a compact bundle. Unrounded, the records of Table 1 alone take 26 MB."""

SHARED_COLUMNS = ("id", "tags", PUBLIC_URL, NONFINITE_MARK[0])
"""The only names in `Record.extra` that a bundle contains."""

Content = bytes | Callable[[], bytes]
"""The content of a file, or a function that reads it. All first chunks together may not fit into memory."""


def write_bundle(
    sources: Sources,
    report: ReportFolder,
    tables: Mapping[str, pd.DataFrame],
    page: str | None,
    target: Path,
    texts: Mapping[str, str] = MappingProxyType({}),
) -> None:
    """Write a bundle.

    Args:
        sources: The runs in the report. Several results folders are merged into one.
        report: The report's folder. Only the files that this report wrote are included, except the blind archives.
        tables: The DataFrames of the report's CSV files, by file name.
        page: The HTML page, without links to the full-size videos and after `anonymize_summary`. None for a compact
            bundle.
        target: The ZIP file to write.
        texts: The content that replaces some of the report's text files, by name.

    Raises:
        StoreError: The ZIP file cannot be written.
    """
    redactor = create_redactor(sources)
    is_compact = page is None
    files = _collect_summary(report, redactor) if page is None else _collect_report(report, tables, page, redactor)
    for name, text in texts.items():
        if f"report/{name}" in files:
            files[f"report/{name}"] = redactor.redact_file(name, encode_text(text))
    info = replace(sources.info, columns=tuple(name for name in sources.info.columns if name in SHARED_COLUMNS))
    files["run.json"] = encode_json(redactor.redact_run_info(info))
    for record in redact_hashes(sources.records, sources.info.plugins):
        shared = replace(record, extra={name: text for name, text in record.extra.items() if name in SHARED_COLUMNS})
        shared = redactor.redact_record(round_series(shared, COMPACT_DIGITS) if is_compact else shared)
        files[f"cells/{record.cell_name}.json"] = encode_json(shared, compact=is_compact)
    for name, content in anonymize_exports(load_exports(sources)).items():
        files[f"judgements/{name}"] = json.dumps(content, indent=1).encode()
    for review in anonymize_reviews(read_stored_reviews(sources)).values():
        files[review.file_name] = review.to_json().encode()
    files |= _collect_export_log(sources)
    write_zip(files if is_compact else {**files, **collect_first_chunks(sources)}, sources.info.name, target)


def _collect_export_log(sources: Sources) -> dict[str, bytes]:
    """Return the file with the exported names of the videos, if they have any. Of a folder, it has only the name."""
    logs = {path: store.export_log.read() for path, store in sources.folders.items()}
    places = ((record.method, *sources.places[record.key]) for record in sources.records if record.is_generated_here)
    models = dict.fromkeys((method, store.path, stored.method) for method, store, stored in places)
    entries = [
        msgspec.structs.replace(entry, method=method, folder=entry.folder.rpartition("/")[2])
        for method, path, stored_method in models
        for entry in logs[path]
        if entry.method == stored_method
    ]
    return dict([encode_log(entries)]) if entries else {}


def collect_first_chunks(sources: Sources) -> dict[str, Content]:
    """Return the files of the first chunks that the videos continue. A corrupt one is left out with a warning."""
    continued = {record.start for record in sources.records}
    files: dict[str, Content] = {}
    digests: dict[str, str] = {}
    for store in sources.folders.values():
        for key, digest in store.first_chunks.read_digests().items():
            # Two machines round differently, so their folders can have different frames under one key.
            new_key = key if digests.get(key, digest) == digest else digest[:16]
            if digest not in continued or new_key in digests:
                continue
            try:
                files |= store.first_chunks.export(key, new_key)
            except CorruptFileError as error:
                log_message(f"warning: the bundle lacks a first chunk, which `run --join` needs. {error}")
            else:
                digests[new_key] = digest
    return files


def anonymize_summary(summary: ReviewSummary, sources: Sources) -> ReviewSummary:
    """Return the result of a blind review for a bundle's page: with the bundle's aliases, and without comments."""
    reviews = anonymize_reviews(read_stored_reviews(sources))
    compared = []
    for item in summary.compared:
        answers = {reviews[name].reviewer: replace(answer, comment="") for name, answer in item.video.answers.items()}
        compared.append(replace(item, video=replace(item.video, answers=dict(sorted(answers.items())))))
    return replace(summary, reviews=replace(summary.reviews, comments=()), compared=tuple(compared))


def _collect_report(
    report: ReportFolder, tables: Mapping[str, pd.DataFrame], page: str, redactor: PathRedactor
) -> dict[str, bytes]:
    rewritten = _format_shared_tables(tables, has_workbook=WORKBOOK_FILE in report.written)
    files = {"report/index.html": encode_text(redactor.redact_text(page))}
    for name in sorted(report.written - {"index.html", REVIEW_ARCHIVE, COMPARISON_ARCHIVE}):
        files[f"report/{name}"] = redactor.redact_file(name, rewritten.get(name) or (report.path / name).read_bytes())
    files["index.html"] = REDIRECT_PAGE.encode()
    return files


def _format_shared_tables(tables: Mapping[str, pd.DataFrame], *, has_workbook: bool) -> dict[str, bytes]:
    """Return the files of the report that have columns of the user's own, without these columns."""
    listed = {EXTRA_PREFIX + name for name in SHARED_COLUMNS}
    shared = {}
    for name, table in tables.items():
        if own := [column for column in table if str(column).startswith(EXTRA_PREFIX) and column not in listed]:
            shared[name] = table.drop(columns=own)
    files = {name: encode_text(format_csv(table)) for name, table in shared.items()}
    if shared and has_workbook:
        content = io.BytesIO()
        write_workbook({**tables, **shared}, content)
        files[WORKBOOK_FILE] = content.getvalue()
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


def write_zip(files: Mapping[str, Content], run: str, target: Path, compression: int = zipfile.ZIP_DEFLATED) -> None:
    """Write files and a list of their hashes to a ZIP file.

    Args:
        files: The contents by path inside the bundle, including `run.json` and the records.
        run: The name of the run.
        target: The ZIP file to write.
        compression: The `zipfile` compression method for text files. Every operating system can unpack the default.

    Raises:
        StoreError: The ZIP file cannot be written.
    """
    digests = {name: hashlib.sha256(_read(content)).hexdigest() for name, content in files.items()}
    listing = json.dumps({"format": BUNDLE_FORMAT, "run": run, "files": digests}, indent=1, ensure_ascii=False)
    entries: dict[str, Content] = {"bundle.json": listing.encode(), **files}
    with atomic_seekable_write(target) as temporary, zipfile.ZipFile(temporary, "w") as bundle:
        for name, content in entries.items():
            entry = zipfile.ZipInfo(name, FIXED_TIMESTAMP)
            entry.external_attr = 0o644 << 16  # The upper bits hold the Unix permissions.
            is_compressed = name.endswith((".mp4", ".mkv", ".png", ".jpg", ".parquet"))
            bundle.writestr(entry, _read(content), zipfile.ZIP_STORED if is_compressed else compression)


def _read(content: Content) -> bytes:
    return content() if callable(content) else content


def encode_json(part: RunInfo | Record, *, compact: bool = False) -> bytes:
    """Encode a run description or a record as JSON. Compact JSON has no white space."""
    indent = None if compact else 1
    separators = (",", ":") if compact else None
    text = json.dumps(nan_to_none(part), indent=indent, separators=separators, ensure_ascii=False, allow_nan=False)
    return text.encode("utf-8", "backslashreplace")
