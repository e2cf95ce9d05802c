"""Describe the rows and columns of a table that mix several versions of a checkpoint or a module."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence

from bench._system.console import abbreviate, escape_text
from bench.identity.comparison import Fingerprints, list_mixed_files
from bench.store.records import Record


def describe_mixtures(records: Sequence[Record]) -> tuple[str, ...]:
    """Return a warning for each model and metric that mixes versions of a file."""
    return (*describe_mixed_videos(records), *describe_mixed_scores(records))


def describe_mixed_videos(records: Iterable[Record], *, advise: bool = True) -> list[str]:
    """Return a warning for each model whose videos come from different versions of a file."""
    versions: dict[tuple[str, str], list[Fingerprints]] = defaultdict(list)
    for record in records:
        if record.fingerprints:
            versions[record.method, record.title].append(record.fingerprints)
        if record.status == "ok":
            versions[record.method, record.title].append({"its toy weights": record.earlier_weights or "current"})
    warnings = []
    for (_, title), fingerprints in versions.items():
        if names := list_mixed_files(fingerprints):
            files = abbreviate(names) if advise else "its code or weights"
            warning = f"The videos of {title} come from different versions of {files}, and its means mix them."
            warnings.append(escape_text(f"{warning} Generate them again with --redo all." if advise else warning))
    return warnings


def describe_mixed_scores(records: Iterable[Record]) -> list[str]:
    """Return a warning for each metric whose scores come from different versions of a file."""
    versions: dict[str, list[Fingerprints]] = defaultdict(list)
    for record in records:
        for metric, score in record.scores.items():
            if score.fingerprints and score.status == "ok":
                versions[metric].append(score.fingerprints)
    warnings = []
    for metric, fingerprints in versions.items():
        if names := list_mixed_files(fingerprints):
            warning = (
                f"The scores of {metric} come from different versions of {abbreviate(names)}. To compute them with "
                f"the current version, run `score` without paths, with --out RESULTS and --metrics {metric}."
            )
            warnings.append(escape_text(warning))
    return warnings
