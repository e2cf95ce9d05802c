"""Tell which variant of the detector gave a video's `degradation` and `stable_time`, and name it in their titles.

Each video keeps its own variant. Scores of different variants differ in their settings, so they are not compared.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from bench.config.degradation_default import VARIANT_METRICS
from bench.store.records import Record, StoredScore
from metrics.api import MetricInfo
from metrics.stability.variants import LABELS


def get_variant(score: StoredScore | None) -> str:
    """Return the variant of a score. Failed scores and those of other metrics have "" instead."""
    variant = score.parts.get("variant") if score is not None and score.status == "ok" else None
    return str(variant) if variant in LABELS else ""


def rank_variant(variant: str) -> int:
    """Return a number that is higher for a preferred variant, and 0 for none."""
    return ["", *reversed(LABELS)].index(variant)


def select_variant_scores(scores: Mapping[str, StoredScore]) -> dict[str, StoredScore]:
    """Return the scores of a video that have a variant."""
    return {name: scores[name] for name in VARIANT_METRICS if get_variant(scores.get(name))}


def name_variants(
    metrics: Sequence[MetricInfo], records: Sequence[Record]
) -> tuple[tuple[MetricInfo, ...], tuple[Record, ...]]:
    """Put the variant into the title of each metric that has only one, and into the `model` setting of each score.

    That setting may be a path, although it does not matter where the weights were stored.
    """
    variants: dict[str, set[str]] = {}
    named = []
    for record in records:
        scores = dict(record.scores)
        for name, score in select_variant_scores(record.scores).items():
            variants.setdefault(name, set()).add(get_variant(score))
            scores[name] = replace(score, settings={**score.settings, "model": get_variant(score)})
        named.append(replace(record, scores=scores))
    titled = (_add_label(metric, variants[metric.name]) if metric.name in variants else metric for metric in metrics)
    return tuple(titled), tuple(named)


def _add_label(metric: MetricInfo, variants: set[str]) -> MetricInfo:
    title = metric.title
    for label in LABELS.values():  # a bundle stores the titles of the report that it was created from
        title = title.removesuffix(f" ({label})")
    return replace(metric, title=f"{title} ({LABELS[min(variants)]})" if len(variants) == 1 else title)
