"""Compare the frames of a video with those of its reference, and identify that reference in the score."""

from collections.abc import Generator
from contextlib import closing
from typing import NamedTuple

from bench.store.external_videos import stated_rate
from bench.store.records import Record
from generators.api import Frames
from metrics.api import AssumedFps, Score
from metrics.reference.fidelity import Fidelity, Reference

NO_PARTNER = "none"
"""The value of `StoredScore.reference` if the reference model has no finished video to compare with."""


class DecodedVideo(NamedTuple):
    """A video's record, and its frames in chunks."""

    record: Record
    chunks: Generator[Frames, None, None]


def reference_identity(reference: Record) -> str:
    """Return `StoredScore.reference` for a score against this video."""
    revision = f" {reference.reader_revision}" if reference.reader_revision else ""
    return f"{reference.key} {reference.video_sha256}{revision}"


def compare(metric: Fidelity, video: DecodedVideo, reference: DecodedVideo) -> Score:
    """Score a video against its reference. Reading stops early if the videos turn out not to be comparable."""
    record, chunks = video
    reference_record, reference_chunks = reference
    fps = stated_rate(record) or AssumedFps(record.fps)
    reference_fps = stated_rate(reference_record) or None
    with closing(chunks), closing(reference_chunks):
        accumulator = metric.beside(Reference(reference_chunks, reference_fps), fps)  # `begin`, with a given reference
        for chunk in chunks:
            accumulator.update(chunk)
            if accumulator.refused:
                break
        return accumulator.compute()
