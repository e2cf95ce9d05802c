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
from functools import partial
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
    records = [*map(fail_if_broken, records)]
    names = [metric.name for metric in metrics]
    notes = []
    blocks = [_whole_video_block(records, name, VIDEO, _stored_value) for name in names]
    blocks += [_whole_video_block(records, name, VBENCH, _vbench_scaled_value) for name in names if name in RANGES]
    blocks += _seam_blocks(records)
    for name in (metric.name for metric in metrics if metric.better != "neither" and metric.name in classes):
        try:
            notes += _describe_unreadable_series(records, classes[name].info)
            with wrap_errors(PluginError, f"metric {name} on its own series"):
                blocks += list(_window_blocks(records, name, classes[name], shared))
        except PluginError as error:
            notes.append(f"No scores over time for {without_backticks(classes[name].info.title)}: {error}.")
    return penalize_broken(_blocks_to_dataframe(blocks, records, [*names, SEAMS]), records, metrics), tuple(notes)


def _whole_video_block(
    records: Sequence[Record], metric: str, reading: str, read: Callable[[str, StoredScore], float | None]
) -> _Block:
    """Return the stored score of every finished video, with NaN if it is undefined or not scored yet."""
    videos = [number for number, record in enumerate(records) if record.status == "ok"]
    scores = [records[number].scores.get(metric) for number in videos]
    values = np.array([[None if score is None else read(metric, score) for score in scores]], dtype=np.float64)
    return _Block(metric, reading, videos, [Window(0, 0, 0)], values)


def _stored_value(metric: str, score: StoredScore) -> float | None:
    return score.value


def _vbench_scaled_value(metric: str, score: StoredScore) -> float | None:
    """Normalize a score to 0..1 with VBench's constants. The dynamic degree becomes VBench's binary decision."""
    if score.value is None:
        return None
    return final_scale(metric, float(bool(score.parts.get("dynamic"))) if metric == "dynamic_degree" else score.value)


def _seam_blocks(records: Sequence[Record]) -> Iterator[_Block]:
    """Yield the contrast at every seam, in one block per group of videos with the same seams."""
    groups: dict[tuple[int, ...], list[int]] = {}
    for number, record in enumerate(records):
        score = record.scores.get(SEAMS)
        if record.status == "ok" and score is not None and score.value is not None and score.series:
            groups.setdefault(tuple(int(seam or 0) for seam in score.series["seam"]), []).append(number)
    for seams, videos in groups.items():
        contrasts = np.array([records[number].scores[SEAMS].series["contrast"] for number in videos], dtype=np.float64)
        windows = [Window(seam, seam, seam + 1) for seam in seams]
        yield _Block(SEAMS, "seam", videos, windows, contrasts.reshape(len(videos), len(seams)).T)


def _window_blocks(
    records: Sequence[Record], metric: str, cls: type[Any], shared: Callable[[Record], int]
) -> Iterator[_Block]:
    """Yield the scores on all windows, for the videos whose series are compatible with the current metric version."""
    groups: dict[tuple[str, Layout, float, tuple[int, ...], bool], list[int]] = {}
    for number, record in enumerate(records):
        score = record.scores.get(metric)
        if record.status == "ok" and score is not None and score.series and can_read_series(cls.info, score):
            lengths = tuple(map(len, score.series.values()))
            layout = video_layout(record, shared(record))
            key = (repr(score.settings), layout, record.fps, lengths, is_complete(score.series))
            groups.setdefault(key, []).append(number)
    frames = [record.num_frames for record in records if record.status == "ok"]
    prefixes = prefix_lengths(min(frames, default=0), max(frames, default=0))
    for (_, layout, fps, _, complete), videos in groups.items():
        scores = [records[number].scores[metric] for number in videos]
        reader = partial(WindowReader, restore_metric(scores[0], cls), [s.series for s in scores], together=complete)
        readings = [*read_windows(reader(), len(videos), layout, prefixes)]
        if cls.info.unit == DECIBELS:  # identical frames have infinite PSNR, so differences skip them
            levels = read_windows(reader(below=IDENTICAL_PSNR), len(videos), layout, prefixes)
            readings = [
                reading_of_finite if reading_of_all[0] in DIFFERENCES else reading_of_all
                for reading_of_all, reading_of_finite in zip(readings, levels, strict=True)
            ]
        if cls.info.needs_reference:
            readings += first_seconds(reader(), layout.num_frames, fps)
        for reading, windows, values in readings:
            yield _Block(metric, reading, videos, windows, values)


def _describe_unreadable_series(records: Sequence[Record], info: MetricInfo) -> list[str]:
    """Return a note that names the models whose series come from an incompatible version, if there are any."""
    scores = [(record.title, record.scores[info.name]) for record in records if info.name in record.scores]
    unread = [(title, score.version) for title, score in scores if score.series and not can_read_series(info, score)]
    if not unread:
        return []
    models = ", ".join(dict.fromkeys(without_backticks(title) for title, _ in unread))
    versions = " and ".join(sorted({version for _, version in unread}))
    return [
        f"No scores over time for {without_backticks(info.title)} of {models}: version {versions} computed them, and "
        f"version {info.version} cannot read their series. Rerun the original command to score them again."
    ]


def _blocks_to_dataframe(blocks: Sequence[_Block], records: Sequence[Record], metrics: Sequence[str]) -> pd.DataFrame:
    """Join the blocks into one DataFrame, with categorical columns for names to save memory.

    Each column is built at once, which is 36 times faster than concatenating thousands of small DataFrames.
    """
    metrics = list(dict.fromkeys(metrics))
    methods = list(dict.fromkeys(record.method for record in records))
    sizes = [block.values.size for block in blocks]

    def repeat_per_block(values: Sequence[int], dtype: type[np.integer[Any]]) -> NDArray[Any]:
        return np.repeat(np.array(values, dtype=dtype), sizes)

    def concatenate(parts: Iterator[Any], dtype: type[np.generic]) -> NDArray[Any]:
        return np.concatenate([np.empty(0, dtype=dtype), *(np.asarray(part, dtype=dtype) for part in parts)])

    def window_column(field: int) -> NDArray[Any]:
        return concatenate((np.repeat([w[field] for w in b.windows], len(b.videos)) for b in blocks), np.int32)

    videos = concatenate((np.tile(b.videos, len(b.windows)) for b in blocks), np.int32)
    pairing_keys = [(record.prompt_key, record.seed) for record in records]
    key_codes = {key: number for number, key in enumerate(sorted(set(pairing_keys)))}
    prompts = {prompt: number for number, prompt in enumerate(dict.fromkeys(prompt for prompt, _ in key_codes))}
    method_codes = np.array([methods.index(record.method) for record in records], dtype=np.int16)
    return pd.DataFrame(
        {
            "video": videos,
            "prompt": np.array([prompts[prompt] for prompt, _ in pairing_keys], dtype=np.int32)[videos],
            "place": np.array([key_codes[key] for key in pairing_keys], dtype=np.int32)[videos],
            "method": pd.Categorical.from_codes(method_codes[videos], methods),
            "metric": pd.Categorical.from_codes(
                repeat_per_block([metrics.index(b.metric) for b in blocks], np.int16), metrics
            ),
            "reading": pd.Categorical.from_codes(
                repeat_per_block([READINGS.index(b.reading) for b in blocks], np.int8), READINGS
            ),
            "window": window_column(0),
            "start": window_column(1),
            "stop": window_column(2),
            "value": concatenate((b.values.ravel() for b in blocks), np.float64),
        }
    )
