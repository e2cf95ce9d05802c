"""Add the scores that only a comparison of two models has: noise, blur, breaks, motion and contrast."""

from collections.abc import Sequence
from dataclasses import replace

from bench._system.console import join_words
from bench.analysis.metric_names import EXPOSURE
from bench.analysis.records.detector_labels import get_variant
from bench.analysis.records.sources import Sources
from bench.analysis.temporal.derived_scores import BLUR, BREAKS, NOISE, with_breaks, with_noise_and_blur
from bench.analysis.temporal.paired_qualities import RELATIVE_METRICS, with_motion_and_contrast
from bench.store.records import Record
from metrics.stability import DEGRADATION, STAGNATION


def add_derived_metrics(versions: Sources) -> Sources:
    """Add each of these metrics if it can be derived for any video, so that a gate fails for the others.

    Otherwise add a note. Runs that never scored `exposure` are returned unchanged.
    """
    if not any(EXPOSURE in record.scores for record in versions.records):
        return versions
    lacking: list[str] = []
    existing_names = {metric.name for metric in versions.info.metrics}
    for derive, metrics in (
        (with_noise_and_blur, (NOISE, BLUR)),
        (_add_breaks, (BREAKS,)),
        (with_motion_and_contrast, RELATIVE_METRICS),
    ):
        if any(metric.name in existing_names for metric in metrics):
            continue  # a plugin metric has this name
        records = tuple(derive(versions.records))
        if any(metrics[0].name in record.scores for record in records):
            info = replace(versions.info, metrics=(*versions.info.metrics, *metrics))
            versions = replace(versions, info=info, records=records)
        else:
            lacking += [metric.title for metric in metrics]
    note = f"Neither version has the scores for {join_words(lacking)}."
    if not any(record.joined_from for record in versions.records):  # A joined row has no videos to score.
        note += " Score both with `--profile gate` to add them."
    return replace(versions, notes=(*versions.notes, note)) if lacking else versions


def _list_versions(records: Sequence[Record], metric: str) -> set[tuple[str, str]]:
    """Return the versions and variants of a metric that computed the scores of these videos."""
    scores = (record.scores.get(metric) for record in records if record.status == "ok")
    return {(score.version, get_variant(score)) for score in scores if score is not None and score.status == "ok"}


def _add_breaks(records: Sequence[Record]) -> list[Record]:
    """Count the breaks without the metrics whose versions differ, so that all videos follow the same rules."""
    mixed = {name for name in (DEGRADATION, STAGNATION) if len(_list_versions(records, name)) > 1}
    return with_breaks(records, mixed)
