"""Name the preview of a video, and find one that an earlier report created."""

from __future__ import annotations

from pathlib import Path

from bench.store.external_videos import truncation_flag
from bench.store.files import path_exists
from bench.store.records import Record
from bench.store.store import Store
from metrics.decoding.sources import stored_file

PREVIEW_ENCODING_VERSION = "1"
"""The version of the encoding in `bench.reporting.html.previews`. It is part of every preview's file name."""


def preview_file(record: Record) -> str:
    """Return the path of a video's preview within the report folder. It depends on the content, so it can be reused.

    The preview of an external or shortened video shows only the frames that were scored.
    """
    name = record.video_sha256[:24] or record.key
    if record.source or truncation_flag(record.num_frames) in record.flags:
        name += f"-{record.num_frames}"
    if record.wanted is not None:
        name += f"-{record.wanted.identity}"
    return f"videos/{name}-{PREVIEW_ENCODING_VERSION}.mp4"


def find_preview(record: Record, store: Store, stored: Record) -> Path | None:
    """Return a video's preview in its results folder, or None. `stored` is its record as found in `store`."""
    candidates = [record]
    if not path_exists(stored_file(store.video_path(stored))):
        candidates.append(stored)  # A bundle may have only the preview of the whole video.
    paths = (store.path / "report" / preview_file(candidate) for candidate in candidates)
    return next((path for path in paths if path.is_file() and not path.is_symlink()), None)
