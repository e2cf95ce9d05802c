"""Find external videos that are the beginning or the end of another video of their model.

Some generators save the video so far after each section. Such a file is encoded separately, so its bytes differ, but
the stored change from frame to frame follows the same course. No video is decoded. If no metric stores that series, the
record itself does.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

import numpy as np
from numpy.typing import NDArray

from bench._system.grouping import group_by
from bench.store.inspection.hidden_videos import HiddenVideo
from bench.store.records import Record

MOTION_METRICS = ("stillness", "flickering")
"""The metrics that may store `MOTION_SERIES`."""

MOTION_SERIES = "difference"
"""The mean absolute difference between adjacent frames, in gray levels."""

MIN_FRAME_PAIRS = 16
"""The length of the shortest series that is compared. Shorter ones may agree by chance."""

MAX_RELATIVE_ERROR = 0.25
"""The largest mean difference between two series of the same frames, relative to their mean absolute deviation."""


INTERIM_SAVE = "only a part of a longer video's frames (interim saves)"
"""The `HiddenVideo.difference` of such a video."""


def find_interim_saves(records: Iterable[Record]) -> list[HiddenVideo]:
    """Return the videos that are a part of a longer one with the same model and prompt. They count in no mean."""
    external = [record for record in records if record.source and record.status == "ok"]
    parts = {}
    for group in group_by(external, lambda record: (record.method, record.prompt.text_hash)).values():
        if len({record.num_frames for record in group}) == 1:
            continue
        motions = [(record, _read_motion(record)) for record in group]
        motions = [(record, motion) for record, motion in motions if len(motion) >= MIN_FRAME_PAIRS]
        for step in (1, -1):  # Some generators work backward from the last frame.
            for index in _find_beginnings([motion[::step] for _, motion in motions]):
                record, _ = motions[index]
                parts[record.key] = HiddenVideo(record, INTERIM_SAVE, record.method, record.title)
    return list(parts.values())


def with_motion(record: Record, differences: NDArray[np.float32]) -> Record:
    """Return a record that has `MOTION_SERIES`, in one of its scores or else in its own series."""
    record = replace(record, series={})
    if len(_read_motion(record)):
        return record
    return replace(record, series={MOTION_SERIES: differences.astype(np.float64).round(3).tolist()})


def _read_motion(record: Record) -> NDArray[np.float64]:
    """Return the change between adjacent frames, or an empty array if an earlier release has not stored it."""
    for series in (*(record.scores[name].series for name in MOTION_METRICS if name in record.scores), record.series):
        if values := series.get(MOTION_SERIES):
            return np.array(values, dtype=np.float64)
    return np.empty(0)


def _find_beginnings(series: Sequence[NDArray[np.float64]]) -> Iterator[int]:
    """Yield the index of each series that begins a longer one."""
    lengths = np.array([len(values) for values in series])
    heads = np.array([values[:MIN_FRAME_PAIRS] for values in series])
    for part, values in enumerate(series):
        max_total_error = MAX_RELATIVE_ERROR * np.abs(values - values.mean()).sum()  # Constant series match nothing.
        head_errors = np.abs(heads - heads[part]).sum(axis=1)
        for whole in np.flatnonzero((lengths > len(values)) & (head_errors < max_total_error)).tolist():
            if np.abs(series[whole][: len(values)] - values).sum() < max_total_error:
                yield part
                break
