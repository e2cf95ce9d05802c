"""`compare --reference`: reads the videos of two versions, and says how far they are apart, frame by frame."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from operator import itemgetter
from pathlib import Path

import numpy as np

from bench.analysis.leaderboard.fidelity import MIN_MATCHING_PSNR
from bench.analysis.regression import runs as sides
from bench.analysis.regression.gate import Change, CompareOptions, Margin, VersionComparison, assemble_comparison
from bench.analysis.regression.metric_comparison import MarginTest, MetricComparison
from bench.analysis.regression.runs import OLD
from bench.analysis.results import Results
from bench.analysis.stats.significance import PairedTest
from bench.config.settings import construct, with_local_weights
from bench.errors import ConfigError
from bench.execution.reference_scoring import compare
from bench.inputs.references import VideoIdentity, match_all_models
from bench.store.records import Record
from metrics.api import MetricInfo, Score
from metrics.reference.fidelity import Fidelity, Lpips, Psnr, Ssim

METRICS: Mapping[str, type[Fidelity]] = {cls.info.name: cls for cls in (Psnr, Ssim, Lpips)}
"""Metrics that compare two videos frame by frame."""


def compare_videos(old: str, new: str, options: CompareOptions) -> VersionComparison:
    """Returns how far the videos of a new version are from the old one's; a margin is the value that has to be reached.

    Args:
        old: a run folder, an address, or a row of one.
        new: likewise.
        options: its margins name the metrics; without any, PSNR has to reach `MIN_MATCHING_PSNR`.

    Raises:
        ConfigError: a margin is not of this kind, or no videos pair.
        StoreError: a video is missing, or is not the one that was scored.
    """
    margins = options.margins or {"psnr": Margin(MIN_MATCHING_PSNR, relative=False)}
    if options.metrics or any(name not in METRICS or margin.relative for name, margin in margins.items()):
        raise ConfigError(
            f"--reference compares videos by {', '.join(METRICS)}: name each in --margin with the value that it has to "
            "reach, such as --margin psnr=30,lpips=0.1, and none in --metrics"
        )
    if bundles := [word for word in (old, new) if sides.split_run_argument(word)[0].endswith(".zip")]:
        raise ConfigError(
            f"--reference reads videos, and the bundle {bundles[0]} holds none: name the folder of its run"
        )
    metrics = [_load_metric(name) for name in margins]
    versions = sides.open_versions(old, new)
    results = Results(versions)
    pairs = [(was, now) for was, now in _pair_videos(versions.records) if was.status == now.status == "ok"]
    missing = len(sides.version_videos(results, OLD)) + results.count_pending(OLD) - len(pairs)
    gaps = (
        (f"videos are missing: {missing} of {sides.version_title(results, OLD)} have no finished pair",)
        if missing
        else ()
    )
    changes, notes = [], list[str]()
    for metric, margin in zip(metrics, margins.values(), strict=True):
        scores = [
            (now, compare(metric, (now, versions.frames(now)), (was, versions.frames(was)))) for was, now in pairs
        ]
        change = _compute_change(metric, scores, margin.size)
        failures = change.failures if options.allow_missing and pairs else (*gaps, *change.failures)
        changes.append(change._replace(failures=failures, lacks=(*gaps, *change.lacks)))
        notes += _describe_worst_pair(metric.info, scores, margin.size)
    objects = [_to_metric_comparison(*row) for row in zip(metrics, margins.values(), changes, strict=True)]
    return assemble_comparison(results, changes, notes, objects)


def _pair_videos(records: Sequence[Record]) -> list[tuple[Record, Record]]:
    """Return the old and the new video of each pair.

    Raises:
        ConfigError: there is no pair.
    """
    identities = []
    for record in records:
        identity = VideoIdentity.from_record(record)
        has_name_as_prompt = record.source and record.prompt.text == record.prompt.id  # See `paired_by_name`.
        identities.append(replace(identity, prompt="") if has_name_as_prompt else identity)
    by_key = {record.key: record for record in records}
    pairs = [(by_key[old], by_key[new]) for new, old in match_all_models(identities, OLD).items()]
    if not pairs:
        raise ConfigError(
            "--reference found no pair: no videos of the two versions have the same prompt and seed, or the same name. "
            "Generate both versions with the same prompts and seeds"
        )
    return pairs


def _to_metric_comparison(metric: Fidelity, margin: Margin, change: Change) -> MetricComparison:
    """Convert a table row to an element of `VersionComparison.metrics`. Fidelity has no paired test."""
    return MetricComparison(
        metric.info,
        change.old,
        change.new,
        change.videos,
        test=PairedTest(None, None, None, None, change.prompts, exact=True),
        p=None,
        smallest=None,
        margin=MarginTest(margin, margin.size, shown=bool(change.margin_kept), prompts=None),
        failures=change.failures,
        verdict=change.verdict,
    )


def _compute_change(metric: Fidelity, scores: Sequence[tuple[Record, Score]], limit: float) -> Change:
    """Returns a metric's row: the old version is equal to itself, and the new one has the value of all its pairs."""
    info, equal = metric.info, _pool_series(metric, [[metric.equal]])
    compared = [(record, score) for record, score in scores if score.value is not None]
    lacks = tuple(dict.fromkeys(f"cannot be compared: {score.reason}" for _, score in scores if score.value is None))
    row = Change(info.name, "not compared", equal, None, margin=limit, failures=lacks, lacks=lacks)
    row = row._replace(title=info.title, unit=info.unit, better=info.better)
    if not compared:
        return row
    value = _pool_series(metric, [score.series[metric.column] for _, score in compared])
    kept = value >= limit if info.better == "higher" else value <= limit
    return row._replace(
        verdict="worse" if not kept else "equal" if value == equal else "not worse",
        new=value,
        prompts=len({record.prompt_key for record, _ in compared}),
        videos=len(compared),
        margin_kept=kept,
        failures=lacks if kept else (*lacks, f"{value:.4g} is beyond the margin of {limit:g}"),
    )


def _pool_series(metric: Fidelity, series: Sequence[Sequence[float | None]]) -> float:
    """Returns the value of several videos, from the means of their series."""
    means = [np.array(values, dtype=np.float64).mean() for values in series]
    return float(metric.scaled(np.array([np.mean(means)]))[0])


def _describe_worst_pair(metric: MetricInfo, scores: Sequence[tuple[Record, Score]], limit: float) -> Iterator[str]:
    """Yields what is asked of a metric, and the pair that is furthest apart: a mean may hide it."""
    higher = metric.better == "higher"
    yield f"Frame by frame, {metric.title} over all pairs has to be {limit:g} or {'more' if higher else 'less'}."
    values = [(score.value, record) for record, score in scores if score.value is not None]
    if len({value for value, _ in values}) > 1:
        value, record = (min if higher else max)(values, key=itemgetter(0))
        name = Path(record.source).name or f"{record.prompt.id}, seed {record.seed}"
        yield f"The pair furthest apart has {value:.4g}: {name}."


def _load_metric(name: str) -> Fidelity:
    """Returns a metric with its network: weights that are missing show before any video is read."""
    settings = {"weights": ""} if name == "lpips" else {}
    metric: Fidelity = construct(METRICS[name], with_local_weights(name, settings, ""), name)
    metric.beside(None, 1.0)
    return metric
