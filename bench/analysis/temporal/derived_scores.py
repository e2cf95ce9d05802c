"""Derive additional metrics from stored series, without decoding the videos again."""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from statistics import fmean

import numpy as np

from bench.analysis.metric_names import EXPOSURE, MAWE, MAWE_SCRIPT, STILLNESS
from bench.analysis.temporal.break_detection import checkable_kinds, drop_newer_series, drop_series, find_breaks
from bench.analysis.temporal.onset_breaks import has_degradation
from bench.store.external_videos import stated_rate
from bench.store.records import Record, StoredScore
from bench.store.run_info import RunInfo
from metrics.api import MetricInfo, Score
from metrics.failures.switches import Switches
from metrics.motion.local_change import LOCAL_CHANGE
from metrics.motion.mawe import MaweScript, derive_script_score
from metrics.packed_series import has_values, to_array
from metrics.stability import DEGRADATION, STAGNATION
from metrics.vbench.dimensions import DYNAMIC_DEGREE
from metrics.vbench.long import count_dynamic_clips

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

WHOLE_FRAME_BLUR_SERIES = "edge_width"
"""The only measure of blur that every stored score has. A border, bars or a caption can dominate it."""

BLUR_SERIES = ("salient_edge_width", "median_edge_width", WHOLE_FRAME_BLUR_SERIES)
"""The series of `EXPOSURE` whose mean can be `BLUR`, newest first. Grain can dominate the second."""


BREAKS = MetricInfo(
    "breaks",
    "Breaks",
    "a video",
    "lower",
    "2",
    "The number of cuts, loops, freezes and drifts in a video.",
)
BREAK_METRICS = ("scuts", "stillness", "exposure", "collapse")
"""Metrics whose series reveal breaks (see `break_detection`) without weights or optical flow."""


CONTEXT_FIGURES = {
    "color_drift": ("neighbours", 1.0, "Colors kept between adjacent frames (the noise floor of that column)"),
    "motion_drift": ("first_moves", 100.0, "Videos that move at the start (only these can lose motion)"),
}
"""For metrics that mislead on their own: the detail that gives context, its factor to percent, and a label."""


def describe_context(records: Sequence[Record], metrics: Sequence[str]) -> Iterator[str]:
    """Yield a sentence with each model's mean for those of the metrics that have values for `CONTEXT_FIGURES`."""
    for metric, (part, factor, label) in CONTEXT_FIGURES.items():
        if metric not in metrics:
            continue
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
    return {DYNAMIC_DEGREE_LONG.name: DYNAMIC_DEGREE, MAWE_SCRIPT: MAWE}.get(metric, metric)


def with_script_mawe(info: RunInfo, records: Sequence[Record]) -> tuple[RunInfo, tuple[Record, ...]]:
    """Add `mawe_script` as the last metric, if any video has it. A plugin of that name takes precedence."""
    if any(metric.name == MAWE_SCRIPT and not metric.is_built_in for metric in info.metrics):
        return info, tuple(records)
    extended = tuple(map(add_script_mawe, records))
    others = tuple(metric for metric in info.metrics if metric.name != MAWE_SCRIPT)
    has_scores = any(MAWE_SCRIPT in record.scores for record in extended)
    return replace(info, metrics=(*others, MaweScript.info) if has_scores else others), extended


def add_script_mawe(record: Record) -> Record:
    """Add the score of `mawe_script` that a record's `mawe` contains. It has the same status and settings."""
    mawe = record.scores.get(MAWE)
    if mawe is None or ("official" not in mawe.parts and (mawe.status == "ok" or MAWE_SCRIPT in record.scores)):
        return record
    script = derive_script_score(Score(mawe.value, mawe.parts, reason=mawe.reason))
    score = replace(mawe, value=script.value, reason=script.reason)
    return replace(record, scores={**record.scores, MAWE_SCRIPT: score})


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


def with_breaks(records: Sequence[Record], mixed_metrics: Collection[str]) -> list[Record]:
    """Add the number of breaks as a score, counted by the rules that the scores of all finished videos allow.

    The scores of `mixed_metrics` have different versions, and decide on no rule. A video gets no score if one of the
    metrics has no series.
    """
    rules = _find_shared_rules(records, mixed_metrics)
    return [_add_break_count(record, rules) for record in records]


@dataclass(frozen=True)
class _BreakRules:
    """The rules for counting breaks in videos that have different series. No video gets more checks than another.

    Attributes:
        metrics: The metrics whose series are searched.
        ignores_newer_series: Whether only some videos can be checked for resets, loops, reversals or moving stills.
        ignored_stillness_series: The series of `STILLNESS` that some videos lack.
    """

    metrics: tuple[str, ...]
    ignores_newer_series: bool
    ignored_stillness_series: list[str]


def _find_shared_rules(records: Sequence[Record], mixed_metrics: Collection[str]) -> _BreakRules:
    finished = []
    for record in records:
        if record.status == "ok":
            finished.append({name: score for name, score in record.scores.items() if name not in mixed_metrics})
    stillness = [scores[STILLNESS].series for scores in finished if STILLNESS in scores]
    unshared_series = [name for name in ("correlation", LOCAL_CHANGE) if any(name not in own for own in stillness)]
    return _BreakRules(
        metrics=_list_shared_break_metrics(finished),
        ignores_newer_series=len(set(map(checkable_kinds, finished))) > 1,
        ignored_stillness_series=unshared_series,
    )


def _add_break_count(record: Record, rules: _BreakRules) -> Record:
    has_series = all(name in record.scores and record.scores[name].series for name in rules.metrics)
    if record.status != "ok" or not has_series:
        return record
    scores = {name: record.scores[name] for name in rules.metrics}
    if rules.ignores_newer_series:
        scores = drop_newer_series(scores)
    if rules.ignored_stillness_series:
        scores[STILLNESS] = drop_series(scores[STILLNESS], rules.ignored_stillness_series)
    switches = Switches.of(record)
    breaks = find_breaks(scores, stated_rate(record), record.seams, switches)
    kinds = dict(Counter[str](event.kind for event in breaks))
    count = StoredScore(float(len(breaks)), kinds, version=BREAKS.version, profile=scores[EXPOSURE].profile)
    return replace(record, scores={**record.scores, BREAKS.name: count})


def _list_shared_break_metrics(videos: Sequence[Mapping[str, StoredScore]]) -> tuple[str, ...]:
    """Return the metrics from which the breaks of all these videos can be counted by the same rules."""
    if not all(map(has_degradation, videos)):
        return BREAK_METRICS
    if not all(STAGNATION in scores and scores[STAGNATION].value is not None for scores in videos):
        return (*BREAK_METRICS, DEGRADATION)
    return (*BREAK_METRICS, DEGRADATION, STAGNATION)


def with_noise_and_blur(records: Sequence[Record]) -> list[Record]:
    """Add the scores noise and blur to the records whose `EXPOSURE` has their series.

    Both depend on the scene, so they end at the first prompt switch. Until then, every model shows the same scene.
    All videos get their blur from the same series: see `select_blur_series`.
    """
    series_names = {NOISE: "noise", BLUR: select_blur_series(records)}
    return [_add_series_means(record, series_names) for record in records]


def select_blur_series(records: Sequence[Record]) -> str:
    """Return the newest of `BLUR_SERIES` that all finished videos have, apart from those without any."""
    scores = [record.scores[EXPOSURE] for record in records if record.status == "ok" and EXPOSURE in record.scores]
    measured = [score.series for score in scores if WHOLE_FRAME_BLUR_SERIES in score.series]
    return next(name for name in BLUR_SERIES if all(name in series for series in measured))


def _add_series_means(record: Record, series_names: Mapping[MetricInfo, str]) -> Record:
    score = record.scores.get(EXPOSURE)
    if score is None or not all(has_values(score.series, name) for name in series_names.values()):
        return record
    stop = min(Switches.of(record).frames, default=None)
    scores = dict(record.scores)
    for metric, name in series_names.items():
        values = to_array(score.series, name)[:stop]
        mean = float(values.mean()) if len(values) and np.isfinite(values).all() else None
        scores[metric.name] = StoredScore(mean, version=score.version, settings=score.settings, profile=score.profile)
    return replace(record, scores=scores)
