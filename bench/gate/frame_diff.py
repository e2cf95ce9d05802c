"""`compare --reference`: measure frame by frame how far the videos of two versions differ."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from operator import itemgetter
from pathlib import Path

import numpy as np

from bench.analysis.loader import LoadedResults
from bench.analysis.results import Results
from bench.analysis.stats.significance import PairedTest
from bench.config.settings import construct, with_local_weights
from bench.errors import ConfigError
from bench.gate import runs
from bench.gate.gate import CompareOptions, VersionComparison, assemble_comparison
from bench.gate.metric_comparison import Margin, MarginTest, MetricComparison
from bench.gate.runs import OLD
from bench.inputs.reference_comparison import DecodedVideo, compare, read_aligned
from bench.inputs.reference_matching import VideoIdentity, match_all_models
from bench.report_content.sections.fidelity_summary import MIN_MATCHING_PSNR
from bench.store.records import Record
from metrics.api import MetricInfo, Score
from metrics.names import list_metric_titles
from metrics.reference.fidelity import Fidelity, Lpips, Psnr, Ssim

METRICS: Mapping[str, type[Fidelity]] = {cls.info.name: cls for cls in (Psnr, Ssim, Lpips)}
"""Metrics that compare two videos frame by frame."""


def compare_videos(old: str, new: str, options: CompareOptions) -> VersionComparison:
    """Compare the videos of a new version with those of the old version, frame by frame.

    Args:
        old: The old version, as a results folder or URL, optionally followed by `:MODEL`.
        new: The new version, in the same form.
        options: Each margin names a metric and the value that it must reach. By default, PSNR must reach
            `MIN_MATCHING_PSNR`.

    Raises:
        ConfigError: A margin is relative or names another metric, or no videos can be paired.
        StoreError: A video is missing or has changed since it was scored.
    """
    options = options.resolve_titles(list_metric_titles(cls.info for cls in METRICS.values()))
    margins = options.margins or {"psnr": Margin(MIN_MATCHING_PSNR, relative=False)}
    if options.metrics or any(name not in METRICS or margin.relative for name, margin in margins.items()):
        raise ConfigError(
            f"--reference compares videos by {', '.join(METRICS)}. Do not use --metrics. Give each metric's "
            "required value in --margin, such as --margin psnr=30,lpips=0.1"
        )
    for argument in (old, new):
        location, _ = runs.split_run_argument(argument)
        if location.endswith(".zip"):
            raise ConfigError(
                f"--reference needs the videos, but the bundle {argument} has none. Pass the results folder instead"
            )
    metrics = [_load_metric(name) for name in margins]
    versions = runs.open_versions(old, new, all_runs=options.all_runs, reads_frames=True)
    results = Results(LoadedResults(versions).whole)
    pairs = [
        (old_video, new_video)
        for old_video, new_video in _pair_videos(versions.records)
        if old_video.status == new_video.status == "ok"
    ]
    missing = len(runs.version_videos(results, OLD)) + results.count_pending(OLD) - len(pairs)
    gaps: tuple[str, ...] = ()
    if missing:
        gaps = (f"{missing} of the videos of {runs.version_title(results, OLD)} have no finished pair",)
    comparisons = []
    notes = list[str]()
    for metric, margin in zip(metrics, margins.values(), strict=True):
        scores = []
        for old_video, new_video in pairs:
            video = DecodedVideo(new_video, read_aligned(new_video, old_video, versions.frames))
            reference = DecodedVideo(old_video, versions.frames(old_video))
            scores.append((new_video, compare(metric, video, reference)))
        comparison = _compare_pooled_scores(metric, scores, margin)
        with_gaps = replace(comparison, missing=gaps)
        lacks = comparison.lacks if options.allow_missing and pairs else with_gaps.lacks
        comparisons.append(replace(with_gaps, failures=(*lacks, *comparison.failures)))
        notes += _describe_worst_pair(metric.info, scores, margin.size)
    return assemble_comparison(results, comparisons, notes)


def _pair_videos(records: Sequence[Record]) -> list[tuple[Record, Record]]:
    """Return the old and the new video of each pair.

    Raises:
        ConfigError: there is no pair.
    """
    identities = []
    for record in records:
        identity = VideoIdentity.from_record(record)
        has_name_as_prompt = record.source and record.prompt.text == record.prompt.id  # See `use_name_as_prompt`.
        identities.append(replace(identity, prompt="") if has_name_as_prompt else identity)
    by_key = {record.key: record for record in records}
    pairs = [(by_key[old], by_key[new]) for new, old in match_all_models(identities, OLD).items()]
    if not pairs:
        raise ConfigError(
            "--reference found no pair: no videos of the two versions have the same prompt and seed, or the same name. "
            "Generate both versions with the same prompts and seeds"
        )
    return pairs


def _compare_pooled_scores(
    metric: Fidelity, scores: Sequence[tuple[Record, Score]], margin: Margin
) -> MetricComparison:
    """Compare the pooled value of all pairs with the margin, without a test. The old value is a perfect match."""
    limit = margin.size
    perfect = _pool_series(metric, [[metric.equal]])
    compared = [(record, score) for record, score in scores if score.value is not None]
    prompts = len({record.prompt_key for record, _ in compared})
    comparison = MetricComparison(
        metric.info,
        old=perfect,
        new=None,
        videos=len(compared),
        test=PairedTest(None, None, None, None, prompts, exact=True),
        smallest=None,
        obstacle="; ".join(dict.fromkeys(score.reason for _, score in scores if score.value is None)),
        margin=MarginTest(margin, limit, shown=False),
    )
    if not compared:
        return comparison
    value = _pool_series(metric, [score.series[metric.column] for _, score in compared])
    is_within_margin = value >= limit if metric.info.better == "higher" else value <= limit
    comparison = replace(comparison, new=value, margin=MarginTest(margin, limit, shown=is_within_margin))
    if not is_within_margin:
        return replace(comparison, verdict="worse", failures=(f"{value:.4g} is beyond the margin of {limit:g}",))
    return replace(comparison, verdict="equal" if value == perfect else "not worse")


def _pool_series(metric: Fidelity, series: Sequence[Sequence[float | None]]) -> float:
    """Pool the per-frame series of several videos into one value on the metric's scale."""
    means = [np.array(values, dtype=np.float64).mean() for values in series]
    return float(metric.scaled(np.array([np.mean(means)]))[0])


def _describe_worst_pair(metric: MetricInfo, scores: Sequence[tuple[Record, Score]], limit: float) -> Iterator[str]:
    """Yield the required value of a metric, and the worst pair of videos, which the mean could hide."""
    higher_is_better = metric.better == "higher"
    direction = "more" if higher_is_better else "less"
    yield f"Frame by frame, {metric.title} over all pairs must be {limit:g} or {direction}."
    values = [(score.value, record) for record, score in scores if score.value is not None]
    if len({value for value, _ in values}) > 1:
        find_worst = min if higher_is_better else max
        value, record = find_worst(values, key=itemgetter(0))
        name = Path(record.source).name or f"{record.prompt.id}, seed {record.seed}"
        yield f"The worst pair scores {value:.4g}: {name}."


def _load_metric(name: str) -> Fidelity:
    """Create a metric and load its weights, so that missing weights are reported before any video is read."""
    settings = {"weights": ""} if name == "lpips" else {}
    metric: Fidelity = construct(METRICS[name], with_local_weights(name, settings, ""), name)
    metric.beside(None, 1.0)
    return metric
