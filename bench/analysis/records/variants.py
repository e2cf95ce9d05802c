"""Show `degradation` and `stable_time` in one variant per table, and name that variant in their titles.

A score also stores the results of the simpler variants. A table uses the best variant that all of its videos have.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from bench.planning.variants import VARIANT_METRICS
from bench.store.records import Record, StoredScore
from metrics.api import MetricInfo
from metrics.stability.variants import LABELS, PIXELS, list_variants, view_variant

MIXED_VARIANTS = (
    "Degradation and stable time use the {} variant for all videos, because they were scored with different variants."
)


def with_common_variant(
    metrics: Sequence[MetricInfo], records: Sequence[Record]
) -> tuple[tuple[MetricInfo, ...], tuple[Record, ...], tuple[str, ...]]:
    """Convert the scores of a table to the variant that all of its videos have.

    Returns:
        The metrics with the variant in their titles, the converted records, and a note if variants were mixed.
    """
    scored_metrics = set()
    scored_variants = set()
    shared_variants = set(LABELS)
    for record in records:
        for name, score in _select_variant_scores(record).items():
            scored_metrics.add(name)
            scored_variants.add(score.parts["variant"])
            shared_variants.intersection_update(list_variants(score))
    if not scored_metrics:
        return tuple(metrics), tuple(records), ()

    common = next((variant for variant in LABELS if variant in shared_variants), PIXELS)
    labeled = tuple(_add_label(metric, common) if metric.name in scored_metrics else metric for metric in metrics)
    converted = tuple(_convert_record(record, common) for record in records)
    if len(scored_variants) == 1:
        return labeled, converted, ()
    return labeled, converted, (MIXED_VARIANTS.format(LABELS[common]),)


def _select_variant_scores(record: Record) -> dict[str, StoredScore]:
    """Return the scores of a video that have a variant. Failed scores and those of a plugin have none."""
    scores = {}
    for name in VARIANT_METRICS:
        score = record.scores.get(name)
        if score is not None and score.status == "ok" and score.parts.get("variant") in LABELS:
            scores[name] = score
    return scores


def _add_label(metric: MetricInfo, variant: str) -> MetricInfo:
    title = metric.title
    for label in LABELS.values():  # a bundle stores the titles of the report that it was created from
        title = title.removesuffix(f" ({label})")
    return replace(metric, title=f"{title} ({LABELS[variant]})")


def _convert_record(record: Record, variant: str) -> Record:
    converted = {name: _convert_score(score, variant) for name, score in _select_variant_scores(record).items()}
    if not converted:
        return record
    return replace(record, scores={**record.scores, **converted})


def _convert_score(score: StoredScore, variant: str) -> StoredScore:
    """Return a score in a variant. Its `model` setting becomes the variant, wherever the weights were stored."""
    if variant != score.parts["variant"]:
        score = score.with_score(view_variant(score, variant))
    return replace(score, settings={**score.settings, "model": variant})
