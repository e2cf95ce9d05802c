"""Describe the detector of degradation: its variant, its accuracy, and what it left out of which videos."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence

from bench._system.console import join_words
from bench.analysis.metric_names import STABILITY_METRICS
from bench.store.records import Record
from metrics.stability import ONSET_METRICS
from metrics.stability.accuracy import DetectorAccuracy, detector_accuracy
from metrics.stability.notes import describe_notes
from metrics.stability.variants import LABELS

MAX_NOTED_MODELS = 3
"""A remark of the detector names this many models. With more, it counts them."""


def describe_detector(records: Sequence[Record]) -> str:
    """Name the variant of the degradation metric, and what it left out of which videos. "" if it was not scored."""
    labels = sorted({LABELS.get(variant, variant) for variant, _ in _list_detectors(records)})
    if not labels:
        return ""
    variants = f"{join_words(labels)} variant{'s' * (len(labels) > 1)}"
    return " ".join([f"Degradation is detected with the {variants}.", *_describe_detector_notes(records)])


def find_detector_accuracies(records: Sequence[Record]) -> dict[str, DetectorAccuracy | None]:
    """Return the measured accuracy of each detector that scored the videos, by its name. None if it is unknown."""
    return {
        f"{LABELS.get(variant, variant)}, version {version}": detector_accuracy(variant, version)
        for variant, version in sorted(_list_detectors(records))
    }


def _list_detectors(records: Sequence[Record]) -> set[tuple[str, str]]:
    """Return the variants and metric versions of the scores."""
    scores = (record.scores.get(name) for record in records for name in ONSET_METRICS)
    return {(str(score.parts["variant"]), score.version) for score in scores if score and "variant" in score.parts}


def _describe_detector_notes(records: Sequence[Record]) -> Iterator[str]:
    titles_by_note: dict[str, list[str]] = {}
    for record in records:
        scores = (record.scores[name] for name in STABILITY_METRICS if name in record.scores and not record.broken)
        for note in dict.fromkeys(note for score in scores for note in describe_notes(score.parts.get("notes"))):
            titles_by_note.setdefault(note, []).append(record.title)
    for note, titles in titles_by_note.items():
        counts = Counter(titles)
        if len(counts) > MAX_NOTED_MODELS:
            counts = Counter({f"{len(counts)} models": len(titles)})
        videos = [f"{count} video{'s' * (count > 1)} of {title}" for title, count in counts.items()]
        yield f"In {join_words(videos)}, {note}."
