"""Compare the first frames of external videos with the shared first chunks of their results folder."""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

import numpy as np

from bench._system.console import escape_text
from bench._system.grouping import group_by
from bench.errors import CorruptFileError
from bench.formats.openings import compare_opening
from bench.store.cell import Cell
from bench.store.inspection.hidden_videos import list_shown_records
from bench.store.records import OpeningCheck, Record
from bench.store.store import Store
from generators.api import Frames
from metrics.decoding import read_frames
from metrics.errors import VideoError


def check_openings(cells: Sequence[Cell], store: Store) -> list[str]:
    """Store how each external video begins, unless its record says so. Return a warning for each failure."""
    keys = {cell.key for cell in cells if cell.external is not None and not cell.unavailable}
    if not keys or not store.first_chunks.list_keys():
        return []
    records = list_shown_records(store)
    chunks = store.first_chunks.find_continued(records)
    videos = (record for record in records if record.key in keys and record.status == "ok")
    warnings = []
    for sample, own in group_by(videos, lambda record: (record.prompt_key, record.seed)).items():
        if sample not in chunks:
            continue
        key, continuation = chunks[sample]
        for record in own:
            if record.opening is not None and record.opening.start == continuation.start:
                continue
            try:
                check = _compare(record, key, store)
            except (CorruptFileError, VideoError) as error:
                warnings.append(f"{escape_text(record.source)} was not compared with its first chunk: {error}")
            else:
                store.amend_record(record, partial(replace, opening=check))
    return warnings


def _compare(record: Record, chunk_key: str, store: Store) -> OpeningCheck:
    chunk, digest = store.first_chunks.load(chunk_key)
    return OpeningCheck(digest, compare_opening(_read_opening(record, len(chunk.frames), store), chunk.frames))


def _read_opening(record: Record, num_frames: int, store: Store) -> Frames:
    """Return the first scored frames of a video, before `--size` has cropped them."""
    wanted = replace(record.wanted, width=0, height=0) if record.wanted is not None and record.wanted.rate else None
    batches = read_frames(store.verified_video(record), num_frames=min(num_frames, record.num_frames), wanted=wanted)
    return np.concatenate(list(batches))
