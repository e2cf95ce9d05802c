"""The values of a metric over time for the rows of `bench.load`: one curve per video, and a plot per model."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np
import pandas as pd

from bench._system.containers import group_by
from bench.analysis.broken import fail_if_broken
from bench.analysis.records.plugins import load_usable_plugins
from bench.analysis.records.reviews import REVIEWED_METRIC
from bench.analysis.temporal.derived_scores import add_script_mawe
from bench.analysis.temporal.windows import can_read_series, restore_metric
from bench.config.importing.scopes import use_modules_of
from bench.config.plugin_trust import is_trusted_plugin
from bench.errors import ConfigError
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
    curves = _compute_curves(rows, _find_metric_class(rows, stores))
    return pd.concat(curves, ignore_index=True)[[*VIDEO_COLUMNS, "frame", "seconds", "value"]]


def plot_model_curves(rows: pd.DataFrame, stores: Sequence[Store], ax: Axes | None) -> Axes:
    """Plot the mean curve of each model in the rows of one metric, with the report's titles and penalties."""
    metric_class = _find_metric_class(rows, stores)
    curves = _compute_curves(rows, metric_class)
    by_title = group_by(_penalize_broken_curves(curves, metric_class.info), lambda curve: curve["title"].iloc[0])
    return plot_curves(by_title, metric_class.info, ax)


def _penalize_broken_curves(curves: Sequence[pd.DataFrame], metric: MetricInfo) -> Iterator[pd.DataFrame]:
    """Yield the curves, of which no broken video's is better than the worst intact video at the same time."""
    is_broken = np.array([curve["broken"].iloc[0] for curve in curves], dtype=bool)
    if metric.better == "neither" or not is_broken.any():
        yield from curves
        return
    sign = 1.0 if metric.better == "lower" else -1.0
    worst_losses = (sign * align_curves(curves).loc[:, ~is_broken]).max(axis=1)
    for curve, is_penalized in zip(curves, is_broken, strict=True):
        if is_penalized:
            losses = np.fmax(sign * curve["value"].to_numpy(), worst_losses.loc[curve["seconds"]].to_numpy())
            yield curve.assign(value=sign * losses)
        else:
            yield curve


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


def _compute_curves(rows: pd.DataFrame, metric_class: type[Any]) -> list[pd.DataFrame]:
    """Return the curve of each video that has one, with the columns `VIDEO_COLUMNS` and `broken`."""
    try:
        with use_modules_of(metric_class):
            curves = [curve for curve in _read_curves(rows, metric_class) if len(curve)]
    except SettingError as error:
        raise ConfigError(str(error)) from None
    if not curves:
        reason = next(filter(None, rows["reason"]), "it describes only whole videos")
        raise ConfigError(f"the metric {metric_class.info.name!r} has no values over time: {reason}")
    return curves


def _read_curves(rows: pd.DataFrame, metric_class: type[Any]) -> Iterator[pd.DataFrame]:
    info: MetricInfo = metric_class.info
    records = [read_record_file(Path(path)) for path in rows["record"]]
    for record, video in zip(records, rows[[*VIDEO_COLUMNS]].to_dict("records"), strict=True):
        score = fail_if_broken(add_script_mawe(record)).scores.get(info.name)
        if score is None or not score.series:
            continue
        if not can_read_series(info, score):
            raise ConfigError(
                f"version {info.version} of {info.name} cannot read the series of version {score.version}. Score "
                f"{record.title} again, or use `series({info.name!r})`."
            )
        metric = restore_metric(score, metric_class)
        curve = compute_curve(metric, score.series, record.num_frames, record.fps)
        yield curve.assign(**video, broken=bool(record.broken))
