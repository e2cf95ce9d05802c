"""Build the `scores` DataFrame, and the tidy table that `bench.load` returns.

`scores` has one row per video, metric and window, with these columns:

- video: the index of the video's record.
- prompt: the index of its prompt.
- place: the index of its prompt and seed, by which the videos of different models are paired.
- method, metric: their names.
- reading: the kind of window, or "video" for the whole video. See `bench.analysis.temporal.windows.read_windows`.
- window, start, stop: the index of the window within the reading, and its frame range.
- value: the score, or NaN if it is undefined. Broken videos are penalized; see `bench.analysis.broken`.

Example:
    >>> from bench import load
    >>> scores = load("results/table1")  # doctest: +SKIP
    >>> scores.groupby(["metric", "title"]).value.mean()  # doctest: +SKIP
    >>> scores.select_models("streaming_t2v").over_time("mawe")  # doctest: +SKIP
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import lru_cache, partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, NamedTuple

import msgspec
import numpy as np
import pandas as pd
from numpy.typing import NDArray

from bench._system.garbage_collection import gc_disabled
from bench.analysis.broken import fail_if_broken, penalize_broken
from bench.analysis.curves import plot_model_curves, tabulate_curves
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
from bench.config.environment import use_our_packages
from bench.config.training_steps import parse_step_name
from bench.errors import ConfigError, PluginError, wrap_errors
from bench.inputs.method_names import make_method_name
from bench.planning.grid import content_key
from bench.store.bundles import open_records
from bench.store.records import Record, StoredScore, read_record
from metrics.api import MetricInfo
from metrics.reference.fidelity import IDENTICAL_PSNR
from metrics.vbench.scale import RANGES, final_scale

if TYPE_CHECKING:
    from matplotlib.axes import Axes

__all__ = ["Scores"]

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


def can_read_series(info: MetricInfo, score: StoredScore) -> bool:
    """Return whether a score's series come from a compatible version of the metric.

    The hash that a plugin file appends to its version is ignored.
    """
    return score.version.split("+")[0] in (info.version, *info.same_series)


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


# -- load --------------------------------------------------------------------------------------------------------------

NOT_SCORED, IS_REFERENCE = "not scored yet", "others are compared with it"
"""Values of the `reason` column for a finished video without a score."""

COLUMNS = (
    *("method", "title", "prompt_id", "prompt", "seed", "metric", "value", "status", "reason", "frames", "fps", *COSTS),
    *("settings_hash", "video", "record", "score_prompt", "hardware", "broken"),
)
"""The columns of `Scores`, in order. Any `extra.NAME` columns follow."""


class UnknownMetricError(ConfigError, KeyError):
    """A table has no scores of the requested metric. Also a `KeyError`, which earlier releases raised."""

    def __str__(self) -> str:
        return str(self.args[0])  # `KeyError` would put the message in quotes


class Scores(pd.DataFrame):  # type: ignore[misc]
    """A tidy DataFrame with one row per video and metric.

    Columns:
        method, title, prompt_id, prompt, seed: Identify the video. `title` is the model's name as you gave it, and
            `method` is that name in lowercase with underscores.
        metric, value: The score. NaN if it is undefined.
        status, reason: Explain a missing value.
        frames, fps: Length and frame rate. Missing for a failed video.
        seconds_per_frame and the other `bench.analysis.dataframes.costs.COSTS`: The costs of the video.
        settings_hash: Equal for scores with the same metric version and settings.
        video, record: The paths of the video and of its JSON record.
        score_prompt: The prompt used for scoring, if it differs from `prompt`.
        hardware: The hardware on which the costs were measured.
        broken: "blank", "noise" or "unrelated" if the video is broken from its start, otherwise "". Such a video has
            the worst `degradation` and `stable_time`. Its other values are as measured, so they may look good.
        extra.NAME: Additional columns of a manifest.
        step: The training step. Present only if the models are checkpoints of a training run.
    """

    _metadata: ClassVar[list[str]] = ["_stores"]
    """Attributes that pandas copies to slices. Holding the stores keeps their temporary local copies alive."""

    @property
    def _constructor(self) -> type[Scores]:
        """The class that pandas uses for slices of this table."""
        return Scores

    def series(self, metric: str) -> pd.DataFrame:
        """Return the per-frame values of a metric for the videos in this table, in long format.

        Args:
            metric: The name of the metric.

        Returns:
            A DataFrame with the columns method, title, prompt_id, seed, series (its name), index (a frame, frame pair
                or event, as documented by the metric) and value (NaN if undefined).

        Raises:
            UnknownMetricError: The table has no rows of this metric. This is both a `BenchError` and a `KeyError`.
            StoreError: A record has become unreadable.
        """
        selected = self._select_metric(metric)
        rows = [
            (*names, series, index, value)
            for path, *names in selected[["record", "method", "title", "prompt_id", "seed"]].itertuples(index=False)
            for series, values in _read_stored_series(Path(path), metric)
            for index, value in enumerate(values)
        ]
        columns = ["method", "title", "prompt_id", "seed", "series", "index", "value"]
        table = pd.DataFrame(rows, columns=columns)
        return table.astype({"value": "float64", "seed": seed_type(table["seed"]), "index": "int64"})

    @use_our_packages()
    def over_time(self, metric: str) -> pd.DataFrame:
        """Return a metric's values over time for the videos in this table, with one row per video and sample.

        The columns are method, title, prompt_id, seed, and frame, seconds and value as in `VideoScores.over_time`.

        Raises:
            BenchError: The table has no rows of this metric, or the metric has no values over time.
        """
        return tabulate_curves(self._select_metric(metric), getattr(self, "_stores", ()))

    @use_our_packages()
    def plot_over_time(self, metric: str, ax: Axes | None = None) -> Axes:
        """Plot each model's mean of `over_time(metric)` on a Matplotlib axis, by default in a new figure."""
        return plot_model_curves(self._select_metric(metric), getattr(self, "_stores", ()), ax)

    def select_models(self, *names: str) -> Scores:
        """Return the rows of some models, each given as you named it ("Self-Forcing"), by title or by `method`.

        Raises:
            ConfigError: A model is not in this table.
        """
        methods = dict(zip(self["title"], self["method"], strict=True)) | {name: name for name in self["method"]}
        chosen = {name: methods.get(name) or methods.get(make_method_name(name)) for name in names}
        if unknown := [name for name, method in chosen.items() if method is None]:
            raise ConfigError(f"unknown model {unknown[0]!r}. Available: {', '.join(self['title'].unique())}")
        selected: Scores = self[self["method"].isin(chosen.values())]
        return selected

    def _select_metric(self, metric: str) -> pd.DataFrame:
        selected = self[self["metric"] == metric]
        if selected.empty:
            available = ", ".join(sorted(set(self["metric"]))) or "none"
            raise UnknownMetricError(f"this table has no scores of the metric {metric!r}. Available: {available}")
        return selected


def load_scores(folders: Sequence[str | Path], methods: str = "") -> Scores:
    """Load the scores of one or more runs, for the same videos that their report shows.

    Args:
        folders: Results folders, object storage URLs or bundles.
        methods: Comma-separated names of the models to load. Empty for all.

    Raises:
        ConfigError: A model is not in any of the runs.
        StoreError: A folder contains no run, or a bundle is corrupt.
    """
    return build_tidy_scores(gather([open_records(str(folder)) for folder in folders], methods))


@gc_disabled()
def build_tidy_scores(sources: Sources) -> Scores:
    """Build the tidy table of the videos in `sources`."""
    reads = {metric.name: metric.inputs for metric in sources.info.metrics}
    reference = sources.info.reference
    rows = [
        (index, *score)
        for index, r in enumerate(sources.records)
        for score in _score_rows(fail_if_broken(r), reads, r.method == reference)
    ]
    parts = ["metric", "value", "status", "reason", "settings_hash"]
    scores = pd.DataFrame(rows, columns=["at", *parts]).astype({**dict.fromkeys(parts, "str"), "value": "float64"})
    videos = build_videos_table(sources)
    video_columns = videos.drop(columns=["key", "status", "reason"]).iloc[scores["at"]].reset_index(drop=True)
    extra = [name for name in videos if name.startswith(EXTRA_PREFIX)]
    table = Scores(pd.concat([video_columns, scores], axis=1)[[*COLUMNS, *extra]])
    steps = {method: step for method in table["method"].unique() if (step := parse_step_name(method)) is not None}
    if steps:
        table["step"] = table["method"].map(steps).astype("Int64")
    table._stores = tuple({store.location: store for store, _ in sources.places.values()}.values())
    return table


def _score_rows(
    record: Record, reads: Mapping[str, frozenset[str]], is_reference: bool
) -> Iterator[tuple[str, float | None, str, str, str]]:
    """Yield (metric, value, status, reason, settings hash) for each metric of a video, including missing scores.

    `reads` gives each metric's inputs besides the frames. The reference model has no scores on reference metrics.
    """
    for metric in dict.fromkeys((*reads, *record.scores)):
        score = record.scores.get(metric)
        if score is None:
            status = record.status if record.status != "ok" else "skipped"
            reason = IS_REFERENCE if is_reference and "reference" in reads[metric] else NOT_SCORED
            yield metric, None, status, record.reason or reason, ""
        else:
            yield metric, score.value, score.status, score.reason, settings_hash(score)


def settings_hash(score: StoredScore) -> str:
    """Return a hash of the metric version and settings of a score."""
    return _settings_hash(score.version, msgspec.json.encode(score.settings))


@lru_cache(maxsize=1000)  # most scores of a run have the same settings
def _settings_hash(version: str, settings: bytes) -> str:
    return content_key({"version": version, "settings": msgspec.json.decode(settings)})


def _read_stored_series(path: Path, metric: str) -> list[tuple[str, Sequence[float | None]]]:
    record = read_record(path)
    return list(record.scores[metric].series.items()) if metric in record.scores else []
