"""Show `degradation` and `stable_time` in one variant per table, and name that variant in their titles.

A score also stores the results of the simpler variants. A table uses the best variant that all of its videos have.
"""

from collections.abc import Sequence
from dataclasses import replace

from bench._system.console import join_words
from bench.config.degradation_default import VARIANT_METRICS
from bench.store.records import Record, StoredScore
from metrics.api import MetricInfo
from metrics.stability.variants import LABELS, PIXELS, list_variants, view_variant

MAX_NAMED_MODELS = 3


def with_common_variant(
    metrics: Sequence[MetricInfo], records: Sequence[Record]
) -> tuple[tuple[MetricInfo, ...], tuple[Record, ...], tuple[str, ...]]:
    """Convert the scores of a table to the variant that all of its videos have.

    Returns:
        The metrics with the variant in their titles, the converted records, and a note if variants were mixed.
    """
    scored_metrics = {name for record in records for name in _select_variant_scores(record)}
    if not scored_metrics:
        return tuple(metrics), tuple(records), ()

    common = _find_common_variant(records)
    labeled = tuple(_add_label(metric, common) if metric.name in scored_metrics else metric for metric in metrics)
    converted = tuple(_convert_record(record, common) for record in records)
    note = describe_mixed_variants(records)
    return labeled, converted, (note,) if note else ()


def describe_mixed_variants(records: Sequence[Record]) -> str:
    """Say which models were scored with which variant. "" if all have the same one. Takes the stored records."""
    titles_by_variant: dict[str, list[str]] = {}
    for record in records:
        for score in _select_variant_scores(record).values():
            titles_by_variant.setdefault(str(score.parts["variant"]), []).append(record.title)
    if len(titles_by_variant) < 2:
        return ""
    groups = []
    for variant, titles in titles_by_variant.items():
        groups.append(f"{LABELS[variant]}: {join_words([*dict.fromkeys(titles)], most=MAX_NAMED_MODELS)}")
    common = LABELS[_find_common_variant(records)]
    return (
        f"All videos are judged by the {common} variant of degradation, because they were scored with "
        f"different variants ({'; '.join(groups)}). Score them again with the same variant."
    )


def _find_common_variant(records: Sequence[Record]) -> str:
    shared_variants = set(LABELS)
    for record in records:
        for score in _select_variant_scores(record).values():
            shared_variants.intersection_update(list_variants(score))
    return next((variant for variant in LABELS if variant in shared_variants), PIXELS)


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
