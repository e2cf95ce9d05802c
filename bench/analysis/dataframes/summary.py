"""The frame `summary`: means over the videos of each method, for every metric, reading and window.

Every table of a report, and every line of a figure, is a selection of its rows. Columns: metric, method, reading (see
`bench.analysis.temporal.windows.read_windows`; "video" is the score of the whole video), window (number within the
reading), start, stop, and the parts of `bench.analysis.stats.intervals.Summary`, NaN where there is none.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Collection, Sequence

import numpy as np
import pandas as pd

from bench.analysis.stats.intervals import DECIBELS, Summary, summarize_decibels, summarize_rows
from bench.analysis.temporal.windows import DIFFERENCES, READINGS, column_name
from metrics.api import MetricInfo

KEY_COLUMNS = ["metric", "method", "reading", "window", "start", "stop"]
"""Columns that say of what a row is the summary."""

STATISTIC_COLUMNS = [field.name for field in dataclasses.fields(Summary)]
"""Columns of the summary itself."""

WITHOUT_INTERVALS = ("sliding", "second")
"""Readings of so many windows that their intervals would take most of the time."""


def summarize_scores(scores: pd.DataFrame, metrics: Sequence[MetricInfo], *, intervals: bool = True) -> pd.DataFrame:
    """Returns one row per metric, method, reading and window; `undefined` counts videos that end before it, too.

    Args:
        scores: the frame of that name.
        metrics: of the run; of those in decibels, the mean is that of the errors that these stand for.
        intervals: False to leave them out, which take nearly all of the time.
    """
    in_decibels = {metric.name for metric in metrics if metric.unit == DECIBELS}
    columns = {name: scores[name].to_numpy() for name in ("video", "prompt", "window", "value")}
    reading = scores["reading"].cat.codes.to_numpy().astype(np.int64)
    differences = [READINGS.index(name) for name in DIFFERENCES]
    firsts, present, points = [], [], list[Summary]()
    for (metric, _), rows in scores.groupby(["metric", "method"], observed=True).indices.items():
        places = reading[rows] * 2**32 + columns["window"][rows]
        _, first, place, count = np.unique(places, return_index=True, return_inverse=True, return_counts=True)
        _, at, video = np.unique(columns["video"][rows], return_index=True, return_inverse=True)
        table = np.full((len(first), len(at)), np.nan)
        table[place, video] = columns["value"][rows]
        prompts, kinds = columns["prompt"][rows][at].tolist(), reading[rows][first]
        levels = ~np.isin(kinds, differences) & (metric in in_decibels)
        bare = np.isin(kinds, [*map(READINGS.index, WITHOUT_INTERVALS)]) | (not intervals)
        found = np.empty(len(first), dtype=object)
        for summarise, alike in ((summarize_decibels, levels), (summarize_rows, ~levels)):
            for some, whole in ((alike & ~bare, True), (alike & bare, False)):
                found[some] = summarise(table[some], prompts, intervals=whole)
        points += found.tolist()
        firsts.append(rows[first])
        present.append(count)
    table = scores[KEY_COLUMNS].iloc[np.concatenate([np.empty(0, np.int64), *firsts])].reset_index(drop=True)
    parts = pd.DataFrame([dataclasses.astuple(point) for point in points], columns=STATISTIC_COLUMNS)
    parts = parts.astype({name: np.int64 if name in ("n", "undefined") else np.float64 for name in STATISTIC_COLUMNS})
    # A video without a seam at some frame is none whose contrast is undefined there.
    at_seams = (table["reading"] == "seam").to_numpy()
    parts.loc[at_seams, "undefined"] = (np.concatenate([np.empty(0, np.int64), *present]) - parts["n"])[at_seams]
    return pd.concat([table, parts], axis=1)


def index_summaries(summary: pd.DataFrame, readings: Collection[str]) -> dict[tuple[str, str, int], Summary]:
    """Returns some readings of the frame by column (`windows.column_name`), method and window."""
    rows = summary[summary["reading"].isin(readings)]
    parts = rows[STATISTIC_COLUMNS].astype(object).where(rows[STATISTIC_COLUMNS].notna(), None)
    return {
        (column_name(row.metric, row.reading), row.method, row.window): Summary(*values)
        for row, values in zip(rows.itertuples(), parts.to_numpy(), strict=True)
    }
