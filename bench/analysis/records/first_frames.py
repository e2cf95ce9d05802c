"""Apply `report --frames N`: compute the scores of the first N frames from the stored series, without any video.

A metric's `window` gives the value. The series are cut too, so that curves and breaks end at frame N. Details in
`parts` describe the whole video, so they are dropped, except for those that a report needs and that the series give.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Any

import numpy as np

from bench._system.console import join_words
from bench.analysis.inline_code import without_backticks
from bench.analysis.metric_names import PROMPT_TRUNCATED_KEY, STILLNESS
from bench.analysis.records.sources import Sources
from bench.analysis.temporal import switch_scores
from bench.analysis.temporal.derived_scores import DYNAMIC_DEGREE, DYNAMIC_DEGREE_LONG
from bench.analysis.temporal.windows import can_read_series, restore_metric
from bench.errors import ConfigError, PluginError, wrap_errors
from bench.store.external_videos import stated_rate, truncation_flag
from bench.store.records import Number, Record, StoredScore
from metrics.aggregation.drift import window_value
from metrics.api import Series
from metrics.stability import DEGRADATION, STABLE_TIME, STAGNATION, stagnation
from metrics.stability.severity import find_onset
from metrics.vbench.dynamic_degree import is_dynamic

POSITION_SERIES = ("frame", "cuts", "seam", "clip_start")
"""Series that hold frame indices. A score's other series of the same length have one value for each of them."""

KEPT_PARTS = ("variant", "notes", PROMPT_TRUNCATED_KEY)
"""Details that do not depend on the length of the video."""

MIN_FRACTION_FOR_KINDS = 0.9
"""The stored kinds of degradation describe the whole video. They are named only if this much of it is kept."""

DERIVED_METRICS = frozenset({DYNAMIC_DEGREE_LONG.name, *(column.info.name for column in switch_scores.COLUMNS)})
"""Columns that are derived again from the shortened scores."""

NOT_DERIVABLE = "the stored series do not give its value for the first {0} frames; score the videos with --frames {0}"


def keep_first_frames(sources: Sources, frames: int, classes: Mapping[str, type[Any]]) -> Sources:
    """Return the sources as if each longer video ended after `frames` frames.

    Args:
        sources: The runs, with the stability scores already in one variant.
        frames: The number of frames to keep.
        classes: The metric classes by name. A metric without one has no score on a shortened video.

    Raises:
        ConfigError: `frames` is less than 2.
        PluginError: A metric fails on its own series.
    """
    if frames < 2:
        raise ConfigError(f"--frames {frames}: a score needs 2 frames or more")
    if all(record.num_frames <= frames for record in sources.records):
        return sources
    derived = DERIVED_METRICS - classes.keys()
    records = tuple(_shorten_record(record, frames, classes, derived) for record in sources.records)
    metrics = tuple(metric for metric in sources.info.metrics if metric.name not in derived)
    reason = NOT_DERIVABLE.format(frames)
    lost = {name for record in records for name, score in record.scores.items() if score.reason == reason}
    notes = [
        f"The scores of longer videos cover their first {frames} frames, and come from the stored series. A metric "
        f"that looks ahead can differ slightly from `score --frames {frames}`. Costs cover the whole videos."
    ]
    if titles := [without_backticks(metric.title) for metric in metrics if metric.name in lost]:
        notes.append(f"For {join_words(titles)}, score the videos again with `--frames {frames}`.")
    info = replace(sources.info, metrics=metrics)
    return replace(sources, info=info, records=records, notes=(*sources.notes, *notes)).with_derived_scores()


def _shorten_record(record: Record, frames: int, classes: Mapping[str, type[Any]], derived: frozenset[str]) -> Record:
    scores = {name: score for name, score in record.scores.items() if name not in derived}
    if record.num_frames <= frames:
        return replace(record, scores=scores)
    flags = [flag for flag in record.flags if flag != truncation_flag(record.num_frames)]
    return replace(
        record,
        num_frames=frames,
        seams=tuple(seam for seam in record.seams if seam < frames),
        flags=(*flags, truncation_flag(frames)),
        scores={name: _shorten_score(score, classes.get(name), record, frames) for name, score in scores.items()},
    )


def _shorten_score(score: StoredScore, cls: type[Any] | None, record: Record, frames: int) -> StoredScore:
    if score.value is None and not score.series:
        return score
    parts = {name: part for name, part in score.parts.items() if name in KEPT_PARTS}
    undefined = replace(score, value=None, parts=parts, series={}, reason=NOT_DERIVABLE.format(frames))
    if cls is None or not score.series or not can_read_series(cls.info, score):
        return undefined
    series = _cut_series(score.series, record.num_frames, frames)
    with wrap_errors(PluginError, f"metric {cls.info.name} on its own series"):
        metric = restore_metric(score, cls)
        value = window_value(metric, score.series, 0, frames)
        if value is None:
            return replace(undefined, reason=score.reason or undefined.reason)
        if (
            window_value(metric, series, 0, frames) != value
        ):  # The series have a layout that `_cut_series` does not know.
            series = {}
    shortened = replace(score, value=value, series=series, reason="")
    update = UPDATES.get(cls.info.name) if series and cls.__module__.startswith("metrics.") else None
    if update is None:
        return replace(shortened, parts=parts)
    updated = update(shortened, record, frames)
    return replace(updated, parts={**parts, **updated.parts})


def _cut_series(series: Series, length: int, frames: int) -> Series:
    """Drop the values that belong to frames from `frames` on, in a video of `length` frames.

    Example:
        >>> _cut_series({"cuts": [1, 3], "per_frame": [5, 6, 7, 8], "per_pair": [1, 1, 1], "fps": [8]}, 4, 2)
        {'cuts': [1], 'per_frame': [5, 6], 'per_pair': [1], 'fps': [8]}
    """
    kept = {length: frames, length - 1: frames - 1}  # by the length of a series
    for name in (name for name in POSITION_SERIES if name in series):
        kept.setdefault(len(series[name]), sum(frame is not None and frame < frames for frame in series[name]))
    return {name: values[: kept.get(len(values))] for name, values in series.items()}


def _describe_onset(onset: int | None, record: Record) -> dict[str, Number]:
    fps = stated_rate(record)
    return {"onset_frame": onset, "onset_seconds": onset / fps if onset is not None and fps else None}


def _update_onset(score: StoredScore, record: Record, frames: int) -> StoredScore:
    onset = find_onset(score.series, 0, frames)
    has_kinds = onset is not None and frames >= MIN_FRACTION_FOR_KINDS * record.num_frames
    return replace(
        score, parts={**_describe_onset(onset, record), "kinds": score.parts.get("kinds") if has_kinds else ""}
    )


def _update_stagnation(score: StoredScore, record: Record, frames: int) -> StoredScore:
    if frames < stagnation.MIN_SECONDS * record.fps:
        return replace(score, value=None, parts={}, series={}, reason=stagnation.TOO_SHORT)
    samples = [int(frame or 0) for frame in score.series["frame"]]
    onset = stagnation.find_stagnation_onset(samples, np.array(score.series["stagnant"], dtype=float), frames)
    return replace(score, parts=_describe_onset(onset, record))


def _update_stillness(score: StoredScore, record: Record, frames: int) -> StoredScore:
    """Decide again whether the video is frozen. It still counts as a loop if the period fits twice."""
    period = int(score.parts.get("period") or 0)
    loop = {name: score.parts.get(name) for name in ("period", "repeated_share") if 0 < 2 * period <= frames}
    is_frozen = (score.value or 0.0) >= 50
    return replace(score, parts={**loop, "flag": "frozen" if is_frozen else "loop" if loop else ""})


def _update_dynamic(score: StoredScore, record: Record, frames: int) -> StoredScore:
    step, limit = (score.series[name][0] or 0.0 for name in ("step", "threshold"))
    pairs = zip(score.series["frame"], score.series["top5"], strict=True)
    tops = [top or 0.0 for frame, top in pairs if (frame or 0) + step < frames]
    return replace(score, parts={"dynamic": is_dynamic(tops, len(tops) + 1, limit)})


UPDATES: Mapping[str, Callable[[StoredScore, Record, int], StoredScore]] = {
    DEGRADATION: _update_onset,
    STABLE_TIME: _update_onset,
    STAGNATION: _update_stagnation,
    STILLNESS: _update_stillness,
    DYNAMIC_DEGREE: _update_dynamic,
}
"""By built-in metric: a function that replaces the `parts` of a shortened score by those that its series give."""
