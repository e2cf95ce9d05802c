"""Compare the frames of a video with those of its reference, and identify that reference in the score."""

import math
from collections.abc import Callable, Generator
from contextlib import closing
from dataclasses import replace
from itertools import chain
from typing import NamedTuple

import numpy as np

from bench.store.external_videos import stated_rate
from bench.store.records import Record
from generators.api import Frames
from generators.frames import resize
from generators.native_format import needs_crop
from metrics.api import AssumedFps, Score
from metrics.decoding import FrameFormat
from metrics.reference.fidelity import Fidelity, Reference

NO_PARTNER = "none"
"""The value of `StoredScore.reference` if the reference model has no finished video to compare with."""


class DecodedVideo(NamedTuple):
    """A video's record, and its frames in chunks."""

    record: Record
    chunks: Generator[Frames]


def reference_identity(reference: Record) -> str:
    """Return `StoredScore.reference` for a score against this video."""
    revision = f" {reference.reader_revision}" if reference.reader_revision else ""
    return f"{reference.key} {reference.video_sha256}{revision}"


def read_aligned(record: Record, reference: Record, read: Callable[[Record], Generator[Frames]]) -> Generator[Frames]:
    """Yield a video's frames so that their pixels match those of its reference. `read` decodes either video.

    `--size` crops two videos of different aspect ratios differently. That is right if one is a crop of the other,
    but not if it was stretched, as imageio does to reach a multiple of 16. The first frames tell the cases apart.
    """
    (height, width), (own_height, own_width) = _get_source_shape(reference), _get_source_shape(record)
    is_comparable = (record.width, record.height) == (reference.width, reference.height)
    if not is_comparable or width * own_height == height * own_width:
        yield from read(record)
        return
    uncropped = replace(record, wanted=record.wanted and replace(record.wanted, width=0, height=0))
    target = FrameFormat(record.width, record.height)

    def crop(frames: Frames) -> Frames:
        return np.stack([target.fitted(frame) for frame in frames])

    def stretch(frames: Frames) -> Frames:
        return crop(resize(frames, height, width))

    with closing(read(uncropped)) as own, closing(read(reference)) as other:
        first, expected = next(own), next(other)[:1].astype(float)
        align = min(crop, stretch, key=lambda convert: np.abs(convert(first[:1]) - expected).mean())
        yield from map(align, chain([first], own))


def _get_source_shape(record: Record) -> tuple[int, int]:
    width, height = record.source_size or (record.width, record.height)
    return height, width


def _describe_different_crops(record: Record, reference: Record) -> str:
    """Return why a pair cannot be aligned, or "". A third aspect ratio may leave one video with more of the picture."""
    shapes = [_get_source_shape(record), _get_source_shape(reference)]
    target = (record.height, record.width)
    if target in shapes or not needs_crop(*shapes) or not all(needs_crop(shape, target) for shape in shapes):
        return ""
    height, width = min(shapes, key=math.prod)
    return f"--size crops the video and the reference differently: score both with --size {width}x{height}"


def compare(metric: Fidelity, video: DecodedVideo, reference: DecodedVideo) -> Score:
    """Score a video against its reference. Reading stops early if the videos turn out not to be comparable."""
    record, chunks = video
    reference_record, reference_chunks = reference
    fps = stated_rate(record) or AssumedFps(record.fps)
    reference_fps = stated_rate(reference_record) or None
    with closing(chunks), closing(reference_chunks):
        if reason := _describe_different_crops(record, reference_record):
            return Score(None, {}, {metric.column: []}, reason)
        accumulator = metric.beside(Reference(reference_chunks, reference_fps), fps)  # `begin`, with a given reference
        for chunk in chunks:
            accumulator.update(chunk)
            if accumulator.refused:
                break
        return accumulator.compute()
