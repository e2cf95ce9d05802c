"""Columns that are read from the stored series of others, without looking at a video again.

Example:
    >>> with_long_dynamics(info, records)[1][0].scores["dynamic_degree_long"].value   # doctest: +SKIP
    0.5333333333333333
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from statistics import fmean

from bench.analysis.temporal.breaks import find_breaks
from bench.analysis.temporal.onset_breaks import DEGRADATION, STAGNATION, has_degradation
from bench.store.external_videos import stated_rate
from bench.store.records import Record, StoredScore
from bench.store.run_info import RunInfo
from metrics.api import MetricInfo, mean_or_none
from metrics.vbench.long import moving_clips

DYNAMIC_DEGREE = "dynamic_degree"
"""The metric whose series tells which clips move."""

DYNAMIC_DEGREE_LONG = MetricInfo(
    "dynamic_degree_long",
    "Dynamic (long)",
    "share of clips",
    "higher",
    "1",
    "Share of two-second clips that VBench calls dynamic, as VBench-Long counts.",
)
"""The column that VBench-Long's dynamic degree is."""


EXPOSURE = "exposure"
"""The metric whose series tell how noisy and how sharp the frames are."""

NOISE = MetricInfo(
    "noise", "Noise", "grey levels", "lower", "1", "Standard deviation of the noise where the picture is calm."
)
BLUR = MetricInfo("blur", "Blur", "pixels", "lower", "1", "How wide the edges are.")

EXPOSURE_SERIES = {NOISE: "noise", BLUR: "edge_width"}
"""Columns that are means of a series of `EXPOSURE`."""


BREAKS = MetricInfo(
    "breaks",
    "Breaks",
    "a video",
    "lower",
    "1",
    "How many cuts, loops, standstills and drifts a video has.",
)
BREAK_METRICS = ("scuts", "stillness", "exposure", "collapse")
"""Metrics whose series show breaks, and need neither weights nor optical flow."""


CONTEXT_FIGURES = {
    "color_drift": ("neighbours", 1.0, "Colours kept from one frame to the next, which is the noise of that column"),
    "motion_drift": ("first_moves", 100.0, "Videos that move at first, as only these can lose their motion"),
}
"""By metric: the part of its scores without which it misleads, its factor to percent, and what it is."""


def describe_context(records: Sequence[Record]) -> Iterator[str]:
    """Yields a sentence with the mean of every row for each metric of `CONTEXT_FIGURES` that has values."""
    for metric, (part, factor, words) in CONTEXT_FIGURES.items():
        by_row = defaultdict[str, list[float]](list)
        for record in records:
            if metric in record.scores and isinstance(value := record.scores[metric].parts.get(part), int | float):
                by_row[record.title].append(factor * value)
        if by_row:
            yield f"{words}: {', '.join(f'{title} {fmean(own):.0f} %' for title, own in by_row.items())}."


def source_metric(metric: str) -> str:
    """Returns the metric whose scores a column is read from: itself, unless the column is derived."""
    return DYNAMIC_DEGREE if metric == DYNAMIC_DEGREE_LONG.name else metric


def with_long_dynamics(info: RunInfo, records: Sequence[Record]) -> tuple[RunInfo, tuple[Record, ...]]:
    """Returns a run with VBench-Long's dynamic degree behind VBench's; as it is where no video has several clips."""
    names = [metric.name for metric in info.metrics]
    found = tuple(_add_moving_fraction(record) for record in records)
    if (
        DYNAMIC_DEGREE not in names
        or DYNAMIC_DEGREE_LONG.name in names
        or all(DYNAMIC_DEGREE_LONG.name not in record.scores for record in found)
    ):
        return info, tuple(records)
    place = names.index(DYNAMIC_DEGREE) + 1
    return replace(info, metrics=(*info.metrics[:place], DYNAMIC_DEGREE_LONG, *info.metrics[place:])), found


def _add_moving_fraction(record: Record) -> Record:
    score, rate = record.scores.get(DYNAMIC_DEGREE), stated_rate(record)
    if record.status != "ok" or score is None or not score.series or not rate:
        return record
    moving, clips = moving_clips(score.series, record.num_frames, rate)
    if clips < 2:
        return record
    share = StoredScore(
        moving / clips, {"moving": moving, "clips": clips}, {}, DYNAMIC_DEGREE_LONG.version, settings=score.settings
    )
    return replace(record, scores={**record.scores, DYNAMIC_DEGREE_LONG.name: share})


def can_detect_flashes(records: Sequence[Record]) -> bool:
    """Return whether every `stillness` score has the series that tells flashes from cuts."""
    scores = [record.scores["stillness"] for record in records if "stillness" in record.scores]
    return all("correlation" in score.series for score in scores)


def shared_break_metrics(records: Sequence[Record]) -> tuple[str, ...]:
    """Return the metrics from which the breaks of all finished videos can be counted by the same rules."""
    finished = [record.scores for record in records if record.status == "ok"]
    if not all(map(has_degradation, finished)):
        return BREAK_METRICS
    if not all(STAGNATION in scores and scores[STAGNATION].value is not None for scores in finished):
        return (*BREAK_METRICS, DEGRADATION)
    return (*BREAK_METRICS, DEGRADATION, STAGNATION)


def with_breaks(record: Record, metrics: Sequence[str] = BREAK_METRICS, *, flashes: bool = True) -> Record:
    """Add the number of breaks that `metrics` show as a score. Return the record unchanged if one has no series.

    With `flashes=False`, jumps are found as in records that lack the series for flashes.
    """
    scores = {name: record.scores[name] for name in metrics if name in record.scores}
    if record.status != "ok" or len(scores) < len(metrics) or not all(score.series for score in scores.values()):
        return record
    if not flashes:
        series = {name: values for name, values in scores["stillness"].series.items() if name != "correlation"}
        scores["stillness"] = replace(scores["stillness"], series=series)
    found = find_breaks(scores, stated_rate(record), record.seams)
    count = StoredScore(
        float(len(found)),
        dict(Counter[str](one.kind for one in found)),
        {},
        BREAKS.version,
        profile=record.scores[EXPOSURE].profile,
    )
    return replace(record, scores={**record.scores, BREAKS.name: count})


def with_noise_and_blur(record: Record) -> Record:
    """Returns a video with scores for noise and blur; as it is where `EXPOSURE` keeps no series for them."""
    score = record.scores.get(EXPOSURE)
    if score is None or any(not score.series.get(name) for name in EXPOSURE_SERIES.values()):
        return record
    means = {
        metric.name: StoredScore(
            mean_or_none(score.series[name]), version=metric.version, settings=score.settings, profile=score.profile
        )
        for metric, name in EXPOSURE_SERIES.items()
    }
    return replace(record, scores={**record.scores, **means})
