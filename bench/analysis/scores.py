"""The frame `scores`: one row per video, metric and stretch of frames; and `load`, the scores of whole videos.

Columns: video (position of its record), prompt (number of its text), place (number of its text and seed, by which
methods are paired), method, metric, reading (see `bench.analysis.temporal.windows.read_windows`; "video" is the score
of the whole video), window (number within the reading), start, stop and value (NaN where undefined).

Example:
    >>> from bench import load
    >>> scores = load("results/table1")                                          # doctest: +SKIP
    >>> scores.groupby(["metric", "title"]).value.mean()                         # doctest: +SKIP
    >>> scores[scores.method == "streaming_t2v"].series("mawe")                  # doctest: +SKIP
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import lru_cache, partial
from pathlib import Path
from typing import Any, ClassVar, NamedTuple

import msgspec
import numpy as np
import pandas as pd
from numpy.typing import NDArray

from bench._system.garbage_collection import gc_disabled
from bench.analysis.dataframes.costs import COSTS
from bench.analysis.dataframes.videos import EXTRA_PREFIX, build_videos_table, seed_type
from bench.analysis.leaderboard.inline_code import without_backticks
from bench.analysis.sources import Sources, gather
from bench.analysis.stats.intervals import DECIBELS, Array
from bench.analysis.temporal.windows import (
    DIFFERENCES,
    READINGS,
    VBENCH,
    VIDEO,
    Layout,
    Window,
    WindowReader,
    first_seconds,
    is_complete,
    prefix_lengths,
    read_windows,
    restore_metric,
    video_layout,
)
from bench.config.training_steps import parse_step_name
from bench.errors import PluginError, wrap_errors
from bench.planning.grid import content_key
from bench.store.bundles import open_records
from bench.store.records import Record, StoredScore, read_record
from metrics.api import MetricInfo
from metrics.reference.fidelity import IDENTICAL_PSNR
from metrics.vbench.scale import RANGES, final_scale

__all__ = ["Scores"]

SEAMS = "seams"
"""Name of the metric whose series `seam` (first frame after a boundary) and `contrast` make the reading "seam"."""


class _Block(NamedTuple):
    """Values of several videos on the same windows, [windows, videos]."""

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
    """Returns the frame of a run, and sentences about metrics that cannot read their own series.

    Args:
        records: of its cells; only finished videos have rows.
        metrics: its metrics.
        classes: metric classes by name, to read scores over time of those that rank; none for whole videos only.
        shared: number of frames of a video that are the shared first chunk.
    """
    names, notes = [metric.name for metric in metrics], []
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
    return _blocks_to_dataframe(blocks, records, [*names, SEAMS]), tuple(notes)


def _whole_video_block(
    records: Sequence[Record], metric: str, reading: str, read: Callable[[str, StoredScore], float | None]
) -> _Block:
    """Returns the stored score of every finished video; NaN where it is undefined or not scored yet."""
    videos = [number for number, record in enumerate(records) if record.status == "ok"]
    scores = [records[number].scores.get(metric) for number in videos]
    values = np.array([[None if score is None else read(metric, score) for score in scores]], dtype=np.float64)
    return _Block(metric, reading, videos, [Window(0, 0, 0)], values)


def _stored_value(metric: str, score: StoredScore) -> float | None:
    return score.value


def _vbench_scaled_value(metric: str, score: StoredScore) -> float | None:
    """Returns a score stretched to 0..1 between VBench's constants; of the dynamic degree its yes or no."""
    if score.value is None:
        return None
    return final_scale(metric, float(bool(score.parts.get("dynamic"))) if metric == "dynamic_degree" else score.value)


def _seam_blocks(records: Sequence[Record]) -> Iterator[_Block]:
    """Yields the contrast at every seam; videos with the same seams stand in one block."""
    alike: dict[tuple[int, ...], list[int]] = {}
    for number, record in enumerate(records):
        score = record.scores.get(SEAMS)
        if record.status == "ok" and score is not None and score.value is not None and score.series:
            alike.setdefault(tuple(int(seam or 0) for seam in score.series["seam"]), []).append(number)
    for seams, videos in alike.items():
        contrasts = np.array([records[number].scores[SEAMS].series["contrast"] for number in videos], dtype=np.float64)
        windows = [Window(seam, seam, seam + 1) for seam in seams]
        yield _Block(SEAMS, "seam", videos, windows, contrasts.reshape(len(videos), len(seams)).T)


def _window_blocks(
    records: Sequence[Record], metric: str, cls: type[Any], shared: Callable[[Record], int]
) -> Iterator[_Block]:
    """Yields every reading of every video whose series this version of the metric reads."""
    alike: dict[tuple[str, Layout, float, tuple[int, ...], bool], list[int]] = {}
    for number, record in enumerate(records):
        score = record.scores.get(metric)
        if record.status == "ok" and score is not None and score.series and _can_read_series(cls.info, score):
            lengths = tuple(map(len, score.series.values()))
            layout = video_layout(record, shared(record))
            key = (repr(score.settings), layout, record.fps, lengths, is_complete(score.series))
            alike.setdefault(key, []).append(number)
    frames = [record.num_frames for record in records if record.status == "ok"]
    prefixes = prefix_lengths(min(frames, default=0), max(frames, default=0))
    for (_, layout, fps, _, complete), videos in alike.items():
        scores = [records[number].scores[metric] for number in videos]
        reader = partial(WindowReader, restore_metric(scores[0], cls), [s.series for s in scores], together=complete)
        found = [*read_windows(reader(), len(videos), layout, prefixes)]
        if cls.info.unit == DECIBELS:  # identical frames have no level, so there is no difference from theirs
            levels = read_windows(reader(below=IDENTICAL_PSNR), len(videos), layout, prefixes)
            found = [other if one[0] in DIFFERENCES else one for one, other in zip(found, levels, strict=True)]
        if cls.info.needs_reference:
            found += first_seconds(reader(), layout.num_frames, fps)
        for reading, windows, values in found:
            yield _Block(metric, reading, videos, windows, values)


def _can_read_series(info: MetricInfo, score: StoredScore) -> bool:
    """Returns whether a metric reads the series of a score: other versions may have meant something else by them.

    What the hash of a plugin file adds to a version does not count.
    """
    return score.version.split("+")[0] in (info.version, *info.same_series)


def _describe_unreadable_series(records: Sequence[Record], info: MetricInfo) -> list[str]:
    """Returns a sentence about the rows whose series a metric does not read; none if it reads all."""
    scores = [(record.title, record.scores[info.name]) for record in records if info.name in record.scores]
    unread = [(title, score.version) for title, score in scores if score.series and not _can_read_series(info, score)]
    if not unread:
        return []
    rows = ", ".join(dict.fromkeys(without_backticks(title) for title, _ in unread))
    versions = " and ".join(sorted({version for _, version in unread}))
    return [
        f"No scores over time for {without_backticks(info.title)} of {rows}: version {versions} computed them, and "
        f"version {info.version} does not read their series; the command that made them scores them anew."
    ]


def _blocks_to_dataframe(blocks: Sequence[_Block], records: Sequence[Record], metrics: Sequence[str]) -> pd.DataFrame:
    """Returns the blocks as one frame; names are categories, which take a byte or two each.

    Columns are built whole: frames of thousands of blocks take 36 times as long to join.
    """
    metrics, methods = list(dict.fromkeys(metrics)), list(dict.fromkeys(record.method for record in records))
    sizes = [block.values.size for block in blocks]

    def repeated(values: Sequence[int], kind: type[np.integer[Any]]) -> NDArray[Any]:
        return np.repeat(np.array(values, dtype=kind), sizes)

    def joined(parts: Iterator[Any], kind: type[np.generic]) -> NDArray[Any]:
        return np.concatenate([np.empty(0, dtype=kind), *(np.asarray(part, dtype=kind) for part in parts)])

    def of_windows(field: int) -> NDArray[Any]:
        return joined((np.repeat([w[field] for w in b.windows], len(b.videos)) for b in blocks), np.int32)

    videos = joined((np.tile(b.videos, len(b.windows)) for b in blocks), np.int32)
    places = [(record.prompt_key, record.seed) for record in records]
    ordered = {place: number for number, place in enumerate(sorted(set(places)))}
    prompts = {prompt: number for number, prompt in enumerate(dict.fromkeys(prompt for prompt, _ in ordered))}
    method_of = np.array([methods.index(record.method) for record in records], dtype=np.int16)
    return pd.DataFrame(
        {
            "video": videos,
            "prompt": np.array([prompts[prompt] for prompt, _ in places], dtype=np.int32)[videos],
            "place": np.array([ordered[place] for place in places], dtype=np.int32)[videos],
            "method": pd.Categorical.from_codes(method_of[videos], methods),
            "metric": pd.Categorical.from_codes(repeated([metrics.index(b.metric) for b in blocks], np.int16), metrics),
            "reading": pd.Categorical.from_codes(
                repeated([READINGS.index(b.reading) for b in blocks], np.int8), READINGS
            ),
            "window": of_windows(0),
            "start": of_windows(1),
            "stop": of_windows(2),
            "value": joined((b.values.ravel() for b in blocks), np.float64),
        }
    )


# -- load --------------------------------------------------------------------------------------------------------------

NOT_SCORED, IS_REFERENCE = "not scored yet", "others are compared with it"
"""Reasons where a metric of the table has no score of a finished video."""

COLUMNS = (
    *("method", "title", "prompt_id", "prompt", "seed", "metric", "value", "status", "reason", "frames", "fps", *COSTS),
    *("settings_hash", "video", "record", "score_prompt", "hardware"),
)
"""Columns of every table, in order; `extra.NAME` follow."""


class Scores(pd.DataFrame):  # type: ignore[misc]
    """One row per video and metric: who made it, of which prompt and seed, and the score.

    Columns: method, title, prompt_id, prompt, seed, metric, value (NaN where undefined), status and reason (why there
    is no value), frames and fps (none of a video that failed), the cost columns
    (`bench.analysis.dataframes.costs.COSTS`),
    settings_hash (equal where a metric's version and settings are), video (path), record (path of its JSON),
    score_prompt (the text that scored, where it is not the prompt), hardware (that the costs are of), `extra.NAME` for
    further columns of a manifest, and where rows are steps of a training, step as a number.
    """

    _metadata: ClassVar[list[str]] = ["_stores"]
    """Names what goes from a table to a selection of its rows: the stores, whose local copies end with them."""

    @property
    def _constructor(self) -> type[Scores]:
        """Keeps selections of rows of this class."""
        return Scores

    def series(self, metric: str) -> pd.DataFrame:
        """Returns the per-frame values of a metric for the videos in this table, in long form.

        Columns: method, title, prompt_id, seed, series (its name), index (frame, pair or event, as the metric's
        docstring says), value (NaN where undefined).

        Args:
            metric: name of the metric.

        Raises:
            KeyError: the table has no rows of that metric.
            StoreError: a record has been damaged since.
        """
        own = self[self["metric"] == metric]
        if own.empty:
            raise KeyError(f"no rows of metric {metric!r}: there are {', '.join(sorted(set(self['metric'])))}")
        rows = [
            (*names, series, index, value)
            for path, *names in own[["record", "method", "title", "prompt_id", "seed"]].itertuples(index=False)
            for series, values in _read_stored_series(Path(path), metric)
            for index, value in enumerate(values)
        ]
        columns = ["method", "title", "prompt_id", "seed", "series", "index", "value"]
        table = pd.DataFrame(rows, columns=columns)
        return table.astype({"value": "float64", "seed": seed_type(table["seed"]), "index": "int64"})


def load_scores(folders: Sequence[str | Path], methods: str = "") -> Scores:
    """Returns the scores of one run folder or several, of the same videos that their report shows.

    Args:
        folders: of runs, addresses in object storage, or bundles.
        methods: names of the rows to take, separated by commas; empty for all.

    Raises:
        ConfigError: no folder has a row of that name.
        StoreError: a folder holds no run, or a bundle is damaged.
    """
    return build_tidy_scores(gather([open_records(str(folder)) for folder in folders], methods))


@gc_disabled()
def build_tidy_scores(sources: Sources) -> Scores:
    """Returns the tidy table of what a report shows."""
    reads, own = {metric.name: metric.inputs for metric in sources.info.metrics}, sources.info.reference
    found = [(at, *score) for at, r in enumerate(sources.records) for score in _score_rows(r, reads, r.method == own)]
    parts = ["metric", "value", "status", "reason", "settings_hash"]
    scores = pd.DataFrame(found, columns=["at", *parts]).astype({**dict.fromkeys(parts, "str"), "value": "float64"})
    videos = build_videos_table(sources)
    about = videos.drop(columns=["key", "status", "reason"]).iloc[scores["at"]].reset_index(drop=True)
    extra = [name for name in videos if name.startswith(EXTRA_PREFIX)]
    typed = Scores(pd.concat([about, scores], axis=1)[[*COLUMNS, *extra]])
    steps = {row: step for row in typed["method"].unique() if (step := parse_step_name(row)) is not None}
    if steps:
        typed["step"] = typed["method"].map(steps).astype("Int64")
    typed._stores = tuple({store.location: store for store, _ in sources.places.values()}.values())
    return typed


def _score_rows(
    record: Record, reads: Mapping[str, frozenset[str]], is_reference: bool
) -> Iterator[tuple[str, float | None, str, str, str]]:
    """Yields metric, value, status, reason and hash of the settings of every score that a video has or lacks.

    `reads` says by metric what it reads beside the frames; one that reads a reference has no score of that.
    """
    for metric in dict.fromkeys((*reads, *record.scores)):
        score = record.scores.get(metric)
        if score is None:
            status = record.status if record.status != "ok" else "skipped"
            why = IS_REFERENCE if is_reference and "reference" in reads[metric] else NOT_SCORED
            yield metric, None, status, record.reason or why, ""
        else:
            yield metric, score.value, score.status, score.reason, settings_hash(score)


def settings_hash(score: StoredScore) -> str:
    """Returns a name that is equal for scores of the same version and settings of a metric."""
    return _settings_hash(score.version, msgspec.json.encode(score.settings))


@lru_cache(maxsize=1000)  # most scores of a run share theirs
def _settings_hash(version: str, settings: bytes) -> str:
    return content_key({"version": version, "settings": msgspec.json.decode(settings)})


def _read_stored_series(path: Path, metric: str) -> list[tuple[str, Sequence[float | None]]]:
    record = read_record(path)
    return list(record.scores[metric].series.items()) if metric in record.scores else []
