"""Build the `scores` DataFrame: one row per video, metric and window.

Columns:

- video: the index of the video's record.
- prompt: the index of its prompt.
- place: the index of its prompt and seed, by which the videos of different models are paired.
- method, metric: their names.
- reading: the kind of window, or "video" for the whole video. See `bench.analysis.temporal.windows.read_windows`.
- window, start, stop: the index of the window within the reading, and its frame range.
- value: the score, or NaN if it is undefined. Broken videos are penalized; see `bench.analysis.broken`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np
import pandas as pd
from numpy.typing import NDArray

from bench.analysis.broken import fail_if_broken, penalize_broken
from bench.analysis.inline_code import without_backticks
from bench.analysis.stats.intervals import DECIBELS, Array
from bench.analysis.temporal.windows import (
    DIFFERENCES,
    READINGS,
    VBENCH,
    VIDEO,
    Layout,
    Reading,
    Window,
    WindowReader,
    can_read_series,
    first_seconds,
    is_complete,
    prefix_lengths,
    read_windows,
    restore_metric,
    video_layout,
)
from bench.analysis.titles import display_title
from bench.errors import PluginError, wrap_errors
from bench.store.records import Record, StoredScore
from metrics.api import MetricInfo
from metrics.reference.fidelity import IDENTICAL_PSNR
from metrics.vbench.scale import RANGES, final_scale

SEAMS = "seams"
"""The metric behind the reading "seam". Its series are `seam` (first frame after a boundary) and `contrast`."""


class _Block(NamedTuple):
    """The values of several videos on the same windows, with shape [windows, videos]."""

    metric: str
    reading: str
    videos: Sequence[int]
    windows: Sequence[Window]
    values: Array


class _Batch(NamedTuple):
    """The properties that videos must share for one `WindowReader` to read their series together."""

    settings: str
    layout: Layout
    fps: float
    series_lengths: tuple[int, ...]
    is_complete: bool


def build_scores_table(
    records: Sequence[Record],
    metrics: Sequence[MetricInfo],
    classes: Mapping[str, type[Any]],
    shared: Callable[[Record], int],
) -> tuple[pd.DataFrame, tuple[str, ...]]:
    """Return the `scores` DataFrame, and notes on metrics whose stored series cannot be read.

    Args:
        records: The records of the run. Only finished videos get rows.
        metrics: The metrics of the run.
        classes: Metric classes by name, needed to compute scores over time. Empty for whole-video scores only.
        shared: A function that returns the length of a video's shared first chunk.
    """
    records = [fail_if_broken(record) for record in records]
    names = [metric.name for metric in metrics]
    notes = []
    blocks = [_whole_video_block(records, name, VIDEO, _stored_value) for name in names]
    blocks += [_whole_video_block(records, name, VBENCH, _vbench_scaled_value) for name in names if name in RANGES]
    blocks += _seam_blocks(records)
    for metric in metrics:
        cls = classes.get(metric.name)
        if cls is None or metric.better == "neither":
            continue
        notes += _describe_unreadable_series(records, cls.info)
        try:
            with wrap_errors(PluginError, f"metric {metric.name} on its own series"):
                blocks += list(_window_blocks(records, metric.name, cls, shared))
        except PluginError as error:
            notes.append(f"No scores over time for {without_backticks(display_title(cls.info))}: {error}.")
    scores = _blocks_to_dataframe(blocks, records, [*names, SEAMS])
    return penalize_broken(scores, records, metrics), tuple(notes)


def _whole_video_block(
    records: Sequence[Record], metric: str, reading: str, read: Callable[[str, StoredScore], float | None]
) -> _Block:
    """Return the stored score of every finished video, with NaN if it is undefined or not scored yet."""
    videos = []
    values = []
    for number, record in enumerate(records):
        if record.status == "ok":
            score = record.scores.get(metric)
            videos.append(number)
            values.append(None if score is None else read(metric, score))
    return _Block(metric, reading, videos, [Window(0, 0, 0)], np.array([values], dtype=np.float64))


def _stored_value(metric: str, score: StoredScore) -> float | None:
    return score.value


def _vbench_scaled_value(metric: str, score: StoredScore) -> float | None:
    """Normalize a score to 0..1 with VBench's constants. The dynamic degree becomes VBench's binary decision."""
    if score.value is None:
        return None
    if metric == "dynamic_degree":
        # An import from VBench-Long has the fraction of dynamic clips here.
        return final_scale(metric, float(score.parts.get("dynamic") or 0))
    return final_scale(metric, score.value)


def _seam_blocks(records: Sequence[Record]) -> Iterator[_Block]:
    """Yield the contrast at every seam, in one block per group of videos with the same seams."""
    groups: dict[tuple[int, ...], list[int]] = {}
    for number, record in enumerate(records):
        score = record.scores.get(SEAMS)
        if record.status == "ok" and score is not None and score.value is not None and score.series:
            seams = tuple(int(seam or 0) for seam in score.series["seam"])
            groups.setdefault(seams, []).append(number)
    for seams, videos in groups.items():
        contrasts = np.array([records[number].scores[SEAMS].series["contrast"] for number in videos], dtype=np.float64)
        windows = [Window(seam, seam, seam + 1) for seam in seams]
        yield _Block(SEAMS, "seam", videos, windows, contrasts.reshape(len(videos), len(seams)).T)


def _window_blocks(
    records: Sequence[Record], metric: str, cls: type[Any], shared: Callable[[Record], int]
) -> Iterator[_Block]:
    """Yield the scores on all windows, for the videos whose series are compatible with the current metric version."""
    videos_by_batch: dict[_Batch, list[int]] = {}
    for number, record in enumerate(records):
        score = record.scores.get(metric)
        if record.status != "ok" or score is None or not score.series or not can_read_series(cls.info, score):
            continue
        batch = _Batch(
            settings=repr(score.settings),
            layout=video_layout(record, shared(record)),
            fps=record.fps,
            series_lengths=tuple(map(len, score.series.values())),
            is_complete=is_complete(score.series),
        )
        videos_by_batch.setdefault(batch, []).append(number)

    frames = [record.num_frames for record in records if record.status == "ok"]
    prefixes = prefix_lengths(min(frames, default=0), max(frames, default=0))
    for batch, videos in videos_by_batch.items():
        scores = [records[number].scores[metric] for number in videos]
        for reading, windows, values in _read_batch(batch, scores, cls, prefixes):
            yield _Block(metric, reading, videos, windows, values)


def _read_batch(batch: _Batch, scores: Sequence[StoredScore], cls: type[Any], prefixes: Sequence[int]) -> list[Reading]:
    """Return every reading of one metric's scores on a batch of videos."""
    metric = restore_metric(scores[0], cls)
    series = [score.series for score in scores]
    reader = WindowReader(metric, series, together=batch.is_complete)
    readings = list(read_windows(reader, len(scores), batch.layout, prefixes))
    if cls.info.unit == DECIBELS:  # Identical frames have infinite PSNR, so differences skip them.
        finite_reader = WindowReader(metric, series, together=batch.is_complete, below=IDENTICAL_PSNR)
        finite_readings = read_windows(finite_reader, len(scores), batch.layout, prefixes)
        for index, (name, windows, values) in enumerate(finite_readings):
            if name in DIFFERENCES:
                readings[index] = (name, windows, values)
    if cls.info.needs_reference:
        readings += first_seconds(reader, batch.layout.num_frames, batch.fps)
    return readings


def _describe_unreadable_series(records: Sequence[Record], info: MetricInfo) -> list[str]:
    """Return a note that names the models whose series come from an incompatible version, if there are any."""
    titles = []
    unreadable_versions = set()
    for record in records:
        score = record.scores.get(info.name)
        if score is not None and score.series and not can_read_series(info, score):
            titles.append(without_backticks(record.title))
            unreadable_versions.add(score.version)
    if not titles:
        return []
    models = ", ".join(dict.fromkeys(titles))
    versions = " and ".join(sorted(unreadable_versions))
    title = without_backticks(display_title(info))
    return [
        f"No scores over time for {title} of {models}: version {versions} computed them, and "
        f"version {info.version} cannot read their series. Rerun the original command to score them again."
    ]


def _blocks_to_dataframe(blocks: Sequence[_Block], records: Sequence[Record], metrics: Sequence[str]) -> pd.DataFrame:
    """Join the blocks into one DataFrame, with categorical columns for names to save memory.

    Each column is built at once, which is 36 times faster than concatenating thousands of small DataFrames.
    """
    metrics = list(dict.fromkeys(metrics))
    methods = list(dict.fromkeys(record.method for record in records))
    num_rows = sum(block.values.size for block in blocks)
    videos = np.empty(num_rows, np.int32)
    metric_codes = np.empty(num_rows, np.int16)
    reading_codes = np.empty(num_rows, np.int8)
    windows = np.empty((num_rows, len(Window._fields)), np.int32)
    values = np.empty(num_rows, np.float64)
    first_row = 0
    for block in blocks:
        if not block.values.size:
            continue
        rows = slice(first_row, first_row + block.values.size)
        videos[rows] = np.tile(block.videos, len(block.windows))
        metric_codes[rows] = metrics.index(block.metric)
        reading_codes[rows] = READINGS.index(block.reading)
        windows[rows] = np.repeat(block.windows, len(block.videos), axis=0)
        values[rows] = block.values.ravel()
        first_row = rows.stop

    method_codes = np.array([methods.index(record.method) for record in records], dtype=np.int16)
    prompt_codes = _number_in_order([record.prompt_key for record in records])
    place_codes = _number_in_order([(record.prompt_key, record.seed) for record in records])
    return pd.DataFrame(
        {
            "video": videos,
            "prompt": prompt_codes[videos],
            "place": place_codes[videos],
            "method": pd.Categorical.from_codes(method_codes[videos], methods),
            "metric": pd.Categorical.from_codes(metric_codes, metrics),
            "reading": pd.Categorical.from_codes(reading_codes, READINGS),
            "window": windows[:, 0],
            "start": windows[:, 1],
            "stop": windows[:, 2],
            "value": values,
        }
    )


def _number_in_order(keys: Sequence[Any]) -> NDArray[np.int32]:
    """Number the distinct keys in ascending order, and return the number of each key."""
    numbers = {key: number for number, key in enumerate(sorted(set(keys)))}
    return np.array([numbers[key] for key in keys], dtype=np.int32)
