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
    variants = {name: {_variant_of(record, name) for record in records} - {""} for name in VARIANT_METRICS}
    present = set[str]().union(*variants.values())
    if not present:
        return tuple(metrics), tuple(records), ()
    scores = [record.scores[name] for record in records for name in VARIANT_METRICS if _variant_of(record, name)]
    available = {list_variants(score) for score in scores}
    common = next((variant for variant in LABELS if all(variant in names for names in available)), PIXELS)
    labeled = tuple(_add_label(metric, common) if variants.get(metric.name) else metric for metric in metrics)
    converted = tuple(_convert_record(record, common) for record in records)
    return labeled, converted, (MIXED_VARIANTS.format(LABELS[common]),) if len(present) > 1 else ()


def _variant_of(record: Record, metric: str) -> str:
    """Return the variant of a score. Empty if the score is missing, failed, or comes from a plugin."""
    score = record.scores.get(metric)
    variant = None if score is None or score.status != "ok" else score.parts.get("variant")
    return variant if isinstance(variant, str) and variant in LABELS else ""


def _add_label(metric: MetricInfo, variant: str) -> MetricInfo:
    title = metric.title
    for label in LABELS.values():  # a bundle stores the titles of the report that it was created from
        title = title.removesuffix(f" ({label})")
    return replace(metric, title=f"{title} ({LABELS[variant]})")


def _convert_record(record: Record, variant: str) -> Record:
    converted = {
        name: _convert_score(record.scores[name], variant) for name in VARIANT_METRICS if _variant_of(record, name)
    }
    return replace(record, scores={**record.scores, **converted}) if converted else record


def _convert_score(score: StoredScore, variant: str) -> StoredScore:
    """Return a score in a variant. Its `model` setting becomes the variant, wherever the weights were stored."""
    if variant != score.parts["variant"]:
        score = score.with_score(view_variant(score, variant))
    return replace(score, settings={**score.settings, "model": variant})
