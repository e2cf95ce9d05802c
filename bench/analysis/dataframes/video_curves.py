"""The values of a metric over time for the rows of `bench.load`: one curve per video, and a plot per model."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pandas as pd

from bench._system.grouping import group_by
from bench.analysis.broken import fail_if_broken, flag_truncated, penalize_lost
from bench.analysis.dataframes.score_blocks import ScoreBlock, join_blocks
from bench.analysis.exclusions import Exclusion
from bench.analysis.records.plugins import load_usable_plugins
from bench.analysis.records.reviewed_times import REVIEWED_METRIC
from bench.analysis.temporal.derived_scores import add_script_mawe
from bench.analysis.temporal.windows import Window, can_read_series, restore_metric
from bench.config.importing.scopes import use_modules_of
from bench.config.plugin_trust import is_trusted_plugin
from bench.errors import ConfigError
from bench.store.records import Record
from bench.store.store import Store, read_record_file
from metrics.api import MetricInfo
from metrics.curves import align_curves, compute_curve, plot_curves
from metrics.errors import SettingError
from metrics.failures.time_to_failure import TIME_TO_FAILURE

if TYPE_CHECKING:
    from matplotlib.axes import Axes

VIDEO_COLUMNS = ("method", "title", "prompt_id", "seed")
"""The columns that identify a video."""


def tabulate_curves(rows: pd.DataFrame, stores: Sequence[Store]) -> pd.DataFrame:
    """Return the curves of the rows of one metric. See `bench.analysis.scores.Scores.over_time`."""
    curves = _compute_curves(rows, _read_records(rows), _find_metric_class(rows, stores))
    videos = rows[[*VIDEO_COLUMNS]].to_dict("records")
    table = pd.concat([curve.assign(**videos[video]) for video, curve in curves.items()], ignore_index=True)
    return table[[*VIDEO_COLUMNS, "frame", "seconds", "value"]]


def plot_model_curves(
    rows: pd.DataFrame, stores: Sequence[Store], exclusions: Sequence[Exclusion], ax: Axes | None
) -> Axes:
    """Plot the mean curve of each model in the rows of one metric, with the report's titles and penalties."""
    metric_class = _find_metric_class(rows, stores)
    records = flag_truncated(_read_records(rows))
    curves = _compute_curves(rows, records, metric_class)
    values = _penalize_curves(curves, records, metric_class.info, exclusions)
    by_title = {}
    for title, videos in group_by(range(len(records)), lambda video: records[video].title).items():
        if own := [curves[video] for video in videos if video in curves]:
            mean = values.loc[align_curves(own).index, videos].mean(axis=1)
            by_title[title] = [mean.rename("value").reset_index()]
    return plot_curves(by_title, metric_class.info, ax)


def _penalize_curves(
    curves: Mapping[int, pd.DataFrame], records: Sequence[Record], metric: MetricInfo, exclusions: Sequence[Exclusion]
) -> pd.DataFrame:
    """Return each video's values by second, in a column with the index of its record. Lost videos are penalized."""
    videos = range(len(records))
    values = align_curves(list(curves.values())).set_axis(list(curves), axis=1).reindex(columns=videos)
    windows = [Window(number, 0, 0) for number in range(len(values))]
    block = ScoreBlock(metric.name, "segment", videos, windows, values.to_numpy())
    scores = penalize_lost(join_blocks([block], records, [metric.name]), records, [metric], exclusions)
    return pd.DataFrame(scores["value"].to_numpy().reshape(values.shape), index=values.index)


def _find_metric_class(rows: pd.DataFrame, stores: Sequence[Store]) -> type[Any]:
    name = rows["metric"].iloc[0]
    files: list[str] = []
    for store in stores:
        files.extend(filter(is_trusted_plugin, store.info().plugins))
    catalog, errors = load_usable_plugins(files)
    plugin = catalog.metrics.get(name)
    if plugin is None and name == TIME_TO_FAILURE.name:
        raise ConfigError(f"{name} describes a whole video, and has no values over time. `report` plots its curves.")
    if plugin is None and name == REVIEWED_METRIC:
        raise ConfigError(f"{name} describes a whole video, and has no values over time. `summarize` gives its means.")
    if plugin is None:
        cause = "".join(f" ({error})" for error in errors.values())
        raise ConfigError(f"the metric {name!r} is not installed{cause}. `series({name!r})` returns its stored series.")
    return plugin.cls


def _read_records(rows: pd.DataFrame) -> list[Record]:
    """Return the record of each row, with the names that the table gives to its model."""
    records = []
    for path, method, title in rows[["record", "method", "title"]].itertuples(index=False):
        record = fail_if_broken(add_script_mawe(read_record_file(Path(path))))
        records.append(replace(record, key=path, method=method, title=title))
    return records


def _compute_curves(rows: pd.DataFrame, records: Sequence[Record], metric_class: type[Any]) -> dict[int, pd.DataFrame]:
    """Return the curve of each video that has one, by the index of its record."""
    try:
        with use_modules_of(metric_class):
            curves = {video: curve for video, curve in _read_curves(records, metric_class) if len(curve)}
    except SettingError as error:
        raise ConfigError(str(error)) from None
    if not curves:
        reason = next(filter(None, rows["reason"]), "it describes only whole videos")
        raise ConfigError(f"the metric {metric_class.info.name!r} has no values over time: {reason}")
    return curves


def _read_curves(records: Sequence[Record], metric_class: type[Any]) -> Iterator[tuple[int, pd.DataFrame]]:
    info: MetricInfo = metric_class.info
    for video, record in enumerate(records):
        score = record.scores.get(info.name)
        if score is None or not score.series:
            continue
        if not can_read_series(info, score):
            raise ConfigError(
                f"version {info.version} of {info.name} cannot read the series of version {score.version}. Score "
                f"{record.title} again, or use `series({info.name!r})`."
            )
        yield video, compute_curve(restore_metric(score, metric_class), score.series, record.num_frames, record.fps)
