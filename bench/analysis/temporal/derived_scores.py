"""Derive additional metrics from stored series, without decoding the videos again.

Example:
    >>> with_long_dynamics(info, records)[1][0].scores["dynamic_degree_long"].value  # doctest: +SKIP
    0.5333333333333333
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import replace
from functools import partial
from statistics import fmean

import numpy as np

from bench._compat.drift_rules import is_legacy_record
from bench.analysis.metric_names import EXPOSURE
from bench.analysis.temporal.breaks import checkable_kinds, drop_newer_series, find_breaks
from bench.analysis.temporal.onset_breaks import has_degradation
from bench.store.external_videos import stated_rate
from bench.store.records import Record, StoredScore
from bench.store.run_info import RunInfo
from metrics.api import MetricInfo
from metrics.failures.switches import Switches
from metrics.motion.local_change import LOCAL_CHANGE
from metrics.packed_series import has_values, to_array
from metrics.stability import DEGRADATION, STAGNATION
from metrics.vbench.long import count_dynamic_clips

DYNAMIC_DEGREE = "dynamic_degree"
"""The metric whose series shows which clips move."""

DYNAMIC_DEGREE_LONG = MetricInfo(
    "dynamic_degree_long",
    "Dynamic (long)",
    "share of clips",
    "higher",
    "1",
    "Fraction of two-second clips that VBench classifies as dynamic, as in VBench-Long.",
)
"""VBench-Long's dynamic degree."""


NOISE = MetricInfo(
    "noise",
    "Noise",
    "grey levels",
    "lower",
    "1",
    "Standard deviation of the noise in smooth image regions.",
    resolution=0.25,
)
BLUR = MetricInfo("blur", "Blur", "pixels", "lower", "1", "The width of edges.", resolution=0.1)

EXPOSURE_SERIES = {NOISE: "noise", BLUR: "edge_width"}
"""Derived metrics that are the mean of one series of `EXPOSURE`."""


BREAKS = MetricInfo(
    "breaks",
    "Breaks",
    "a video",
    "lower",
    "2",
    "The number of cuts, loops, freezes and drifts in a video.",
)
BREAK_METRICS = ("scuts", "stillness", "exposure", "collapse")
"""Metrics whose series reveal breaks (see `bench.analysis.temporal.breaks`) without weights or optical flow."""


CONTEXT_FIGURES = {
    "color_drift": ("neighbours", 1.0, "Colors kept between adjacent frames (the noise floor of that column)"),
    "motion_drift": ("first_moves", 100.0, "Videos that move at the start (only these can lose motion)"),
}
"""For metrics that mislead on their own: the detail that gives context, its factor to percent, and a label."""


def describe_context(records: Sequence[Record]) -> Iterator[str]:
    """Yield a sentence with each model's mean for every entry of `CONTEXT_FIGURES` that has values."""
    for metric, (part, factor, label) in CONTEXT_FIGURES.items():
        percentages: dict[str, list[float]] = {}
        for record in records:
            score = record.scores.get(metric)
            value = None if score is None else score.parts.get(part)
            if isinstance(value, int | float):
                percentages.setdefault(record.title, []).append(factor * value)
        means = [f"{title} {fmean(values):.0f} %" for title, values in percentages.items()]
        if means:
            yield f"{label}: {', '.join(means)}."


def source_metric(metric: str) -> str:
    """Return the stored metric from which a column is derived, or the column's own name if it is not derived."""
    return DYNAMIC_DEGREE if metric == DYNAMIC_DEGREE_LONG.name else metric


def with_long_dynamics(info: RunInfo, records: Sequence[Record]) -> tuple[RunInfo, tuple[Record, ...]]:
    """Add VBench-Long's dynamic degree after VBench's, if any video is long enough to have several clips."""
    names = [metric.name for metric in info.metrics]
    if DYNAMIC_DEGREE not in names or DYNAMIC_DEGREE_LONG.name in names:
        return info, tuple(records)
    extended = tuple(_add_moving_fraction(record) for record in records)
    if not any(DYNAMIC_DEGREE_LONG.name in record.scores for record in extended):
        return info, tuple(records)
    index = names.index(DYNAMIC_DEGREE) + 1
    return replace(info, metrics=(*info.metrics[:index], DYNAMIC_DEGREE_LONG, *info.metrics[index:])), extended


def _add_moving_fraction(record: Record) -> Record:
    score = record.scores.get(DYNAMIC_DEGREE)
    rate = stated_rate(record)
    if record.status != "ok" or score is None or not score.series or not rate:
        return record
    moving, clips = count_dynamic_clips(score.series, record.num_frames, rate)
    if clips < 2:
        return record
    fraction = StoredScore(
        moving / clips, {"moving": moving, "clips": clips}, {}, score.version, settings=score.settings
    )
    return replace(record, scores={**record.scores, DYNAMIC_DEGREE_LONG.name: fraction})


def _list_unshared_series(records: Sequence[Record]) -> list[str]:
    """Return the series of `stillness` that refine the breaks, but that some of the records lack."""
    scores = [record.scores["stillness"] for record in records if "stillness" in record.scores]
    return [name for name in ("correlation", LOCAL_CHANGE) if any(name not in score.series for score in scores)]


def shared_break_metrics(records: Sequence[Record]) -> tuple[str, ...]:
    """Return the metrics from which the breaks of all finished videos can be counted by the same rules."""
    finished = [record.scores for record in records if record.status == "ok"]
    if not all(map(has_degradation, finished)):
        return BREAK_METRICS
    if not all(STAGNATION in scores and scores[STAGNATION].value is not None for scores in finished):
        return (*BREAK_METRICS, DEGRADATION)
    return (*BREAK_METRICS, DEGRADATION, STAGNATION)


def create_break_counter(records: Sequence[Record]) -> Callable[[Record], Record]:
    """Return `with_breaks` with the arguments that count the breaks of all these records by the same rules."""
    checks = {checkable_kinds(record.scores) for record in records if record.status == "ok"}
    return partial(
        with_breaks,
        metrics=shared_break_metrics(records),
        ignored_series=_list_unshared_series(records),
        legacy=any(map(is_legacy_record, records)),
        newer_series=len(checks) == 1,
    )


def with_breaks(
    record: Record,
    metrics: Sequence[str] = BREAK_METRICS,
    *,
    ignored_series: Collection[str] = (),
    legacy: bool = True,
    newer_series: bool = True,
) -> Record:
    """Add the number of breaks that `metrics` show as a score. Return the record unchanged if one has no series.

    The breaks are found as if `stillness` lacked the `ignored_series`. For `legacy`, see `find_breaks`. With
    `newer_series=False`, see `drop_newer_series`.
    """
    scores = {name: record.scores[name] for name in metrics if name in record.scores}
    if record.status != "ok" or len(scores) < len(metrics) or not all(score.series for score in scores.values()):
        return record
    if not newer_series:
        scores = drop_newer_series(scores)
    if ignored_series:
        series = {name: values for name, values in scores["stillness"].series.items() if name not in ignored_series}
        scores["stillness"] = replace(scores["stillness"], series=series)
    breaks = find_breaks(scores, stated_rate(record), record.seams, Switches.of(record), legacy=legacy)
    count = StoredScore(
        float(len(breaks)),
        dict(Counter[str](event.kind for event in breaks)),
        {},
        BREAKS.version,
        profile=record.scores[EXPOSURE].profile,
    )
    return replace(record, scores={**record.scores, BREAKS.name: count})


def with_noise_and_blur(record: Record) -> Record:
    """Add the scores noise and blur. Return the record unchanged if `EXPOSURE` lacks their series.

    Both depend on the scene, so they end at the first prompt switch. Until then, every model shows the same scene.
    """
    score = record.scores.get(EXPOSURE)
    if score is None or not all(has_values(score.series, name) for name in EXPOSURE_SERIES.values()):
        return record
    stop = min(Switches.of(record).frames, default=None)
    scores = dict(record.scores)
    for metric, name in EXPOSURE_SERIES.items():
        values = to_array(score.series, name)[:stop]
        mean = float(values.mean()) if len(values) and np.isfinite(values).all() else None
        scores[metric.name] = StoredScore(mean, version=score.version, settings=score.settings, profile=score.profile)
    return replace(record, scores=scores)
