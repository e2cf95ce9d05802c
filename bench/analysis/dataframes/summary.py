"""Build the `summary` DataFrame: each model's mean over videos, for every metric, reading and window.

A reading is a kind of window, such as the whole video or sliding windows. See `bench.analysis.temporal.windows`.

Every mean of a model that `score`, `Monitor`, `load` or a report prints is one of its rows. The columns are
`KEY_COLUMNS`, as in the `scores` DataFrame, followed by the fields of `bench.analysis.stats.intervals.Summary`
(NaN where undefined).
"""

import dataclasses
import math
from collections.abc import Collection, Mapping, Sequence
from itertools import product
from typing import Any, NamedTuple

import numpy as np
import pandas as pd
from numpy.typing import NDArray

from bench.analysis.broken import fail_if_broken, flag_truncated, read_table_stability
from bench.analysis.dataframes.score_rows import build_scores_table
from bench.analysis.exclusions import Exclusion
from bench.analysis.metric_names import is_survival_time
from bench.analysis.stats.intervals import DECIBELS, Array, Summary, summarize_decibels, summarize_rows
from bench.analysis.temporal.survival_times import StabilityStatistics, read_model_stability
from bench.analysis.temporal.windows import DIFFERENCES, READINGS, VIDEO, column_name
from bench.store.records import Record
from metrics.api import MetricInfo
from metrics.stability import STABLE_TIME

KEY_COLUMNS = ["metric", "method", "reading", "window", "start", "stop"]
"""The columns that identify a row."""

STATISTIC_COLUMNS = [field.name for field in dataclasses.fields(Summary)]
"""The columns that hold the statistics."""

WITHOUT_INTERVALS = ("sliding", "second")
"""Kinds of window (readings) with so many windows that their confidence intervals would dominate the run time."""


def build_summary_table(
    scores: pd.DataFrame,
    records: Sequence[Record],
    metrics: Sequence[MetricInfo],
    exclusions: Sequence[Exclusion],
    *,
    intervals: bool = True,
) -> pd.DataFrame:
    """Return the `summary` DataFrame: the result of `summarize_scores`, with survival times from the survival curves.

    `records` are the videos of the table, after `fail_if_broken`. `scores` may have only some of them.
    """
    summary = summarize_scores(scores, metrics, intervals=intervals)
    keys = {records[video].key for video in scores["video"].unique()}
    for metric in filter(is_survival_time, metrics):
        times = summary[(summary["metric"] == metric.name) & (summary["reading"] == VIDEO)]
        models = read_table_stability(records, exclusions, degradation_only=metric.name == STABLE_TIME)
        for row, method, count in times[["method", "n"]].itertuples():
            model = models[method].select(keys) if method in models else None
            if model is None:
                continue
            plain_mean = summary.at[row, "mean"]
            has_every_video = count == len(model.videos.keys() | model.stand_ins.keys())
            for name, value in _correct_survival_time(model, plain_mean if has_every_video else None).items():
                summary.at[row, name] = math.nan if value is None else value
    return summary


def _correct_survival_time(model: StabilityStatistics, plain_mean: float | None) -> dict[str, float | None]:
    """Return the statistics of a model's survival time that its survival curve changes. No `plain_mean` keeps the mean.

    A plain mean would count the end of a short video as a failure, and would favor prompts with many seeds.
    """
    mean = model.restricted_mean
    if plain_mean is not None and not math.isclose(plain_mean, mean.seconds):
        low, high = mean.interval
        return {"mean": mean.seconds, "median": model.median_seconds, "low": low, "high": high}
    if model.is_censored or model.median_seconds is None:  # The plain median may be the length of a video.
        return {"median": model.median_seconds}
    return {}


def summarize_records(
    records: Sequence[Record], metrics: Sequence[MetricInfo], exclusions: Sequence[Exclusion] = ()
) -> dict[tuple[str, str], Summary]:
    """Return each model's summary of whole videos by (metric, method), as in a report, but without most intervals."""
    records = flag_truncated([fail_if_broken(record) for record in records])
    scores, _ = build_scores_table(records, metrics, {}, lambda record: 0, exclusions=exclusions)
    summaries = index_summaries(build_summary_table(scores, records, metrics, exclusions, intervals=False), [VIDEO])
    return {(metric, method): summary for (metric, method, _), summary in summaries.items()}


def is_lower_bound(metric: MetricInfo, records: Sequence[Record]) -> bool:
    """Return whether the mean of one model's videos is only a lower bound, because some end before they fail."""
    model = (
        read_model_stability(records, degradation_only=metric.name == STABLE_TIME) if is_survival_time(metric) else None
    )
    return model is not None and model.is_censored


def summarize_scores(scores: pd.DataFrame, metrics: Sequence[MetricInfo], *, intervals: bool = True) -> pd.DataFrame:
    """Return the plain statistics over videos, with one row per metric, model, reading and window.

    The column `undefined` also counts videos that end before the window.

    Args:
        scores: The `scores` DataFrame.
        metrics: The metrics of the run. Metrics in decibels are averaged as mean squared errors.
        intervals: False skips the confidence intervals, which take almost all of the time.
    """
    decibel_metrics = {metric.name for metric in metrics if metric.unit == DECIBELS}
    columns = {name: scores[name].to_numpy() for name in ("video", "prompt", "window", "value")}
    columns["reading"] = scores["reading"].cat.codes.to_numpy().astype(np.int64)
    key_rows: list[int] = []
    summaries: list[Summary] = []
    video_counts: list[int] = []
    for (metric, _), rows in scores.groupby(["metric", "method"], observed=True).indices.items():
        matrix = _pivot_windows({name: column[rows] for name, column in columns.items()})
        summaries += _summarize_windows(matrix, in_decibels=metric in decibel_metrics, intervals=intervals)
        key_rows += rows[matrix.first_rows].tolist()
        video_counts += matrix.video_counts.tolist()

    keys = scores[KEY_COLUMNS].iloc[key_rows].reset_index(drop=True)
    dtypes = {name: np.int64 if name in ("n", "undefined") else np.float64 for name in STATISTIC_COLUMNS}
    statistics = pd.DataFrame(map(dataclasses.astuple, summaries), columns=STATISTIC_COLUMNS).astype(dtypes)
    # A video that has no seam at some frame does not count as undefined there.
    is_seam = (keys["reading"] == "seam").to_numpy()
    statistics.loc[is_seam, "undefined"] = (np.array(video_counts, dtype=np.int64) - statistics["n"])[is_seam]
    return pd.concat([keys, statistics], axis=1)


class _WindowMatrix(NamedTuple):
    """The scores of one model on one metric.

    Attributes:
        values: [windows, videos] The scores, with NaN where missing.
        prompts: [videos] The prompt index of each video.
        readings: [windows] The index of each window's reading in `READINGS`.
        first_rows: [windows] The first input row of each window.
        video_counts: [windows] The number of videos that have each window.
    """

    values: Array
    prompts: list[int]
    readings: NDArray[np.int64]
    first_rows: NDArray[np.intp]
    video_counts: NDArray[np.intp]


def _pivot_windows(columns: Mapping[str, NDArray[Any]]) -> _WindowMatrix:
    """Pivot the score columns of one model and metric from long format to a matrix."""
    window_ids = columns["reading"] * 2**32 + columns["window"]  # sorts by reading, then by window
    _, first_rows, window_index, video_counts = np.unique(
        window_ids, return_index=True, return_inverse=True, return_counts=True
    )
    _, video_rows, video_index = np.unique(columns["video"], return_index=True, return_inverse=True)
    values = np.full((len(first_rows), len(video_rows)), np.nan)
    values[window_index, video_index] = columns["value"]
    prompts = columns["prompt"][video_rows].tolist()
    return _WindowMatrix(values, prompts, columns["reading"][first_rows], first_rows, video_counts)


def _summarize_windows(matrix: _WindowMatrix, *, in_decibels: bool, intervals: bool) -> list[Summary]:
    """Return the summary of each window. Windows that need the same computation are summarized as one batch."""
    is_difference = np.isin(matrix.readings, [READINGS.index(name) for name in DIFFERENCES])
    is_decibels = ~is_difference & in_decibels  # differences of decibels are averaged directly
    is_dense = np.isin(matrix.readings, [READINGS.index(name) for name in WITHOUT_INTERVALS])
    has_interval = ~is_dense & intervals
    summaries = np.empty(len(matrix.values), dtype=object)
    for as_decibels, with_interval in product((True, False), repeat=2):
        batch = (is_decibels == as_decibels) & (has_interval == with_interval)
        summarize_batch = summarize_decibels if as_decibels else summarize_rows
        summaries[batch] = summarize_batch(matrix.values[batch], matrix.prompts, intervals=with_interval)
    return list(summaries)


def index_summaries(summary: pd.DataFrame, readings: Collection[str]) -> dict[tuple[str, str, int], Summary]:
    """Return the summaries of some readings, keyed by (table column, method, window)."""
    rows = summary[summary["reading"].isin(readings)]
    cells = rows[["metric", "reading", "method", "window", *STATISTIC_COLUMNS]].to_numpy(object, na_value=None)
    return {
        (column_name(metric, reading), method, window): Summary(*values)
        for metric, reading, method, window, *values in cells
    }
