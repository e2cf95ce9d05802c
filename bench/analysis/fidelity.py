"""Whether a changed model is still the same one: how far its videos are from those of the untouched model.

Two runs of one model part for good after some seconds, and from then on every setting scores alike. So the windows of a
report are short at the beginning, and the whole video says least.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from operator import itemgetter
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd

from bench.analysis.sides import open_sides, row_of, shared_places
from bench.analysis.sources import gather
from bench.analysis.versions import Change, CompareOptions, Margin, VersionComparison, comparison_of
from bench.config.settings import construct, with_local_weights
from bench.errors import ConfigError
from bench.execution.fidelity import compare, refusals
from bench.store.bundles import open_records
from bench.store.records import Record
from metrics.api import BESIDE, MetricInfo, Score
from metrics.fidelity import IDENTICAL, Fidelity, Lpips, Psnr, Ssim

SPANS = ((0.0, 2.0), (2.0, 5.0), (5.0, 10.0))
"""Windows in seconds; the last one that videos reach ends with the longest of them."""

FOLLOWS = 25.0
"""PSNR in dB above which a second still shows the same: a picture moved by two pixels has some 22, H.264 leaves 39."""

METRICS: Mapping[str, type[Fidelity]] = {cls.info.name: cls for cls in (Psnr, Ssim, Lpips)}
"""Metrics that compare two videos frame by frame."""


# -- runs that were scored beside a reference --------------------------------------------------------------------------


def fidelity_table(records: Sequence[Record], classes: Mapping[str, type[Any]]) -> pd.DataFrame:
    """Returns the fidelity of every row in each of `SPANS`: method, metric, start and stop in seconds, value, videos.

    Args:
        records: of a run.
        classes: classes of its metrics by name.
    """
    rows, longest = [], max((record.num_frames / record.fps for record in records if record.num_frames), default=0.0)
    for metric, own in _compared(records, classes):
        for start, stop in SPANS:
            if means := _means(metric, own, start, stop):
                end = round(min(stop, longest), 1)
                rows.append((own[0].method, metric.info.name, start, end, _value(metric, means), len(means)))
    return pd.DataFrame(rows, columns=["method", "metric", "start_seconds", "stop_seconds", "value", "videos"])


def followed(records: Sequence[Record], classes: Mapping[str, type[Any]], reference: str) -> Iterator[str]:
    """Yields why videos are not compared with the reference row, and how long each row with a PSNR follows it."""
    name = next((record.title for record in records if record.method == reference), reference)
    yield from refusals(records, name)
    for metric, own in _compared(records, classes):
        if metric.info.name == "psnr":
            yield f"{own[0].title} {_follows(metric, own, name)}."


def _follows(psnr: Fidelity, records: Sequence[Record], name: str) -> str:
    """Returns how long videos follow the reference `name`: until the first second whose PSNR is below `FOLLOWS`."""
    if all(record.scores["psnr"].value == IDENTICAL for record in records):
        return f"is identical to {name}"
    lengths = [record.num_frames / record.fps for record in records]
    seconds = (_means(psnr, records, second, second + 1.0) for second in range(math.ceil(max(lengths))))
    parted = next((s for s, means in enumerate(seconds) if means and _value(psnr, means) < FOLLOWS), None)
    if parted == 0:
        return f"parts from {name} in the first second (PSNR below {FOLLOWS:g} dB)"
    whole = " to ".join(dict.fromkeys(f"{round(length, 1):g}" for length in (min(lengths), max(lengths))))
    return f"follows {name} for {f'all {whole}' if parted is None else parted} s (PSNR above {FOLLOWS:g} dB)"


def _compared(records: Sequence[Record], classes: Mapping[str, type[Any]]) -> Iterator[tuple[Fidelity, list[Record]]]:
    """Yields each metric that compares with a reference, for each row, and the videos that were compared."""
    metrics = [cls() for cls in classes.values() if cls.info.reads == BESIDE]
    for method in dict.fromkeys(record.method for record in records):
        for metric in metrics:
            scored = [r for r in records if r.method == method and metric.info.name in r.scores]
            if own := [r for r in scored if r.scores[metric.info.name].value is not None]:
                yield metric, own


def _means(metric: Fidelity, records: Sequence[Record], start: float, stop: float) -> list[float]:
    """Returns the means of the series of videos between two moments; none of those that have ended."""
    series = [(record.fps, record.scores[metric.info.name].series[metric.column]) for record in records]
    inside = [values[round(start * fps) : round(stop * fps)] for fps, values in series]
    return [_mean(values) for values in inside if values]


def _mean(values: Sequence[float | None]) -> float:
    return float(np.mean(np.array(values, dtype=np.float64)))


def _value(metric: Fidelity, means: Sequence[float]) -> float:
    """Returns the value of several videos, from the means of their series."""
    return float(metric.scaled(np.array([np.mean(means)]))[0])


# -- two versions whose videos are read --------------------------------------------------------------------------------


def compare_videos(old: str, new: str, options: CompareOptions) -> VersionComparison:
    """Returns how far the videos of a new version are from the old one's; a margin is the value that has to be reached.

    Args:
        old: a run folder, an address, or a row of one.
        new: likewise.
        options: its margins name the metrics; without any, PSNR has to reach `FOLLOWS`.

    Raises:
        ConfigError: a margin is not of this kind, or no videos pair.
        StoreError: a video is missing, or is not the one that was scored.
    """
    margins = options.margins or {"psnr": Margin(FOLLOWS, relative=False)}
    if options.metrics or any(name not in METRICS or margin.relative for name, margin in margins.items()):
        raise ConfigError(
            f"--reference compares videos by {', '.join(METRICS)}: name each in --margin with the value that it has to "
            "reach, such as --margin psnr=30,lpips=0.1, and none in --metrics"
        )
    metrics = [_loaded(name) for name in margins]
    before, after = open_sides(old, new)
    there, here = (gather([open_records(row_of(word)[0])]) for word in (old, new))
    both = [(before.records[place], after.records[place]) for place in shared_places(before, after)]
    pairs = [(reference, record) for reference, record in both if reference.status == record.status == "ok"]
    missing = len(before.records) + before.unmade - len(pairs)
    gaps = (f"videos are missing: {missing} of {before.name} have no finished pair",) if missing else ()
    changes, notes = [], list[str]()
    for metric, margin in zip(metrics, margins.values(), strict=True):
        scores = [
            (record, compare(metric, (record, here.frames(record)), (reference, there.frames(reference))))
            for reference, record in pairs
        ]
        change = _change(metric, scores, margin.size)
        failures = change.failures if options.allow_missing and pairs else (*gaps, *change.failures)
        changes.append(change._replace(failures=failures, lacks=(*gaps, *change.lacks)))
        notes += _furthest(metric.info, scores, margin.size)
    return comparison_of(before, after, changes, notes)


def _change(metric: Fidelity, scores: Sequence[tuple[Record, Score]], limit: float) -> Change:
    """Returns a metric's row: the old version is equal to itself, and the new one has the value of all its pairs."""
    info, equal = metric.info, _value(metric, [metric.equal])
    compared = [(record, score) for record, score in scores if score.value is not None]
    means = [_mean(score.series[metric.column]) for _, score in compared]
    lacks = tuple(dict.fromkeys(f"cannot be compared: {score.reason}" for _, score in scores if score.value is None))
    row = Change(info.name, "not compared", equal, None, margin=limit, failures=lacks, lacks=lacks)
    row = row._replace(title=info.title, unit=info.unit, better=info.better)
    if not means:
        return row
    value = _value(metric, means)
    kept = value >= limit if info.better == "higher" else value <= limit
    return row._replace(
        verdict="worse" if not kept else "equal" if value == equal else "not worse",
        new=value,
        prompts=len({record.prompt_key for record, _ in compared}),
        videos=len(compared),
        margin_kept=kept,
        failures=lacks if kept else (*lacks, f"{value:.4g} is beyond the margin of {limit:g}"),
    )


def _furthest(metric: MetricInfo, scores: Sequence[tuple[Record, Score]], limit: float) -> Iterator[str]:
    """Yields what is asked of a metric, and the pair that is furthest apart: a mean may hide it."""
    higher = metric.better == "higher"
    yield f"Frame by frame, {metric.title} over all pairs has to be {limit:g} or {'more' if higher else 'less'}."
    values = [(score.value, record) for record, score in scores if score.value is not None]
    if len({value for value, _ in values}) > 1:
        value, record = (min if higher else max)(values, key=itemgetter(0))
        name = Path(record.source).name or f"{record.prompt.id}, seed {record.seed}"
        yield f"The pair furthest apart has {value:.4g}: {name}."


def _loaded(name: str) -> Fidelity:
    """Returns a metric with its network: weights that are missing show before any video is read."""
    settings = {"weights": ""} if name == "lpips" else {}
    metric: Fidelity = construct(METRICS[name], with_local_weights(name, settings, ""), name)
    metric.beside(None, 1.0)
    return metric
