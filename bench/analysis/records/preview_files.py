"""Name the preview of a video."""

from __future__ import annotations

from bench.store.external_videos import truncation_flag
from bench.store.records import Record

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
