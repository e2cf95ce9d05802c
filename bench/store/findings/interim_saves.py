"""Find external videos that are the beginning or the end of another video of their model.

Some generators save the video so far after each section. Such a file is encoded separately, so its bytes differ, but
the stored change from frame to frame follows the same course. No video is decoded.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import PurePath

import numpy as np
from numpy.typing import NDArray

from bench._system.console import abbreviate, escape_text, pluralize
from bench._system.containers import group_by
from bench.store.records import Record

MOTION_METRICS = ("stillness", "flickering")
"""The metrics whose series `difference` is the change between adjacent frames."""

MIN_FRAME_PAIRS = 16
"""The length of the shortest series that is compared. Shorter ones may agree by chance."""

MAX_RELATIVE_ERROR = 0.25
"""The largest mean difference between two series of the same frames, relative to their mean absolute deviation."""


@dataclass(frozen=True)
class _Video:
    record: Record
    motion: NDArray[np.float64]


def describe_interim_saves(
    records: Iterable[Record], load_series: Callable[[Record], Record] = lambda record: record
) -> list[str]:
    """Return a warning for each model that has videos which are parts of its other videos.

    Args:
        records: The records of any models.
        load_series: Returns a record with its series. It is called only for models whose videos differ in length.
    """
    external = [record for record in records if record.source and record.status == "ok"]
    records_by_method = group_by(external, lambda record: record.method)
    warnings = []
    for own_records in records_by_method.values():
        if len({record.num_frames for record in own_records}) == 1:
            continue
        videos = [_Video(record, _read_motion(load_series(record))) for record in own_records]
        if examples := list(_describe_parts(videos)):
            are_parts = pluralize(len(examples), "is a part of another", "are parts of others")
            warnings.append(
                f"{len(examples)} of the {len(videos)} videos of {own_records[0].title} {are_parts}, as interim saves "
                f"are: {abbreviate(examples, 1)}. Each file counts as a video, which distorts the means and the "
                "failure counts. Score only the finished videos."
            )
    return warnings


def _read_motion(record: Record) -> NDArray[np.float64]:
    """Return the change between adjacent frames, or an empty array if no metric has stored it."""
    for metric in MOTION_METRICS:
        if metric in record.scores and (values := record.scores[metric].series.get("difference")):
            return np.array(values, dtype=np.float64)
    return np.empty(0)


def _describe_parts(videos: Sequence[_Video]) -> Iterator[str]:
    """Yield a clause for each video that is a part of a longer one, which names the longest."""
    videos = sorted(videos, key=lambda video: len(video.motion), reverse=True)
    videos = [video for video in videos if len(video.motion) >= MIN_FRAME_PAIRS]
    found: dict[str, str] = {}
    for position, step in (("beginning", 1), ("end", -1)):  # Some generators work backward from the last frame.
        for part, whole in _match_beginnings([video.motion[::step] for video in videos]):
            part_name, whole_name = (PurePath(videos[index].record.source).name for index in (part, whole))
            found.setdefault(videos[part].record.key, escape_text(f"{part_name} is the {position} of {whole_name}"))
    yield from found.values()


def _match_beginnings(series: Sequence[NDArray[np.float64]]) -> Iterator[tuple[int, int]]:
    """Yield the index of each series that begins a longer one, and the first such index. The longest comes first."""
    lengths = np.array([len(values) for values in series])
    heads = np.array([values[:MIN_FRAME_PAIRS] for values in series])
    for part, values in enumerate(series):
        max_total_error = MAX_RELATIVE_ERROR * np.abs(values - values.mean()).sum()  # Constant series match nothing.
        head_errors = np.abs(heads - heads[part]).sum(axis=1)
        for whole in np.flatnonzero((lengths > len(values)) & (head_errors < max_total_error)).tolist():
            if np.abs(series[whole][: len(values)] - values).sum() < max_total_error:
                yield part, whole
                break
