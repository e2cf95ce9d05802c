"""Describe the rows and columns of a table that mix several versions of a checkpoint or a module."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence

from bench._system.console import abbreviate, escape_text
from bench._system.grouping import group_by
from bench.identity.comparison import Fingerprints, is_guess, list_mixed_files, strip_location
from bench.identity.different_weights import list_different_weights
from bench.store.records import Record

ACCEPT_ADVICE = " If these files are outputs, or belong to certain prompts or seeds, run with --accept-changes instead."


def describe_mixtures(records: Sequence[Record]) -> tuple[str, ...]:
    """Return a warning for each model and metric that mixes versions of a file."""
    return (*describe_mixed_videos(records), *describe_mixed_scores(records))


def describe_mixed_videos(records: Iterable[Record], *, advise: bool = True) -> list[str]:
    """Return a warning for each model whose videos come from different versions of a file."""
    warnings = []
    for (_, title), row in group_by(records, lambda record: (record.method, record.title)).items():
        toys = ({"its toy weights": record.earlier_weights or "current"} for record in row if record.status == "ok")
        if names := sorted({*list_mixed_inputs(row), *list_mixed_files(toys)}):
            files = abbreviate(names) if advise else "its code or weights"
            warning = f"The videos of {title} come from different versions of {files}, and its means mix them."
            if advise:
                guess = explain_guess(names, (record.fingerprints or {} for record in row))
                warning += " Generate them again with --redo all." + (f" {guess}." if guess else "")
                has_other_names = list_mixed_inputs(row) and not list_mixed_files(own.fingerprints for own in row)
                warning += ACCEPT_ADVICE if guess or has_other_names else ""
            warnings.append(escape_text(warning))
    return warnings


def list_mixed_inputs(row: Sequence[Record]) -> list[str]:
    """Return the files in which the videos of one model differ, under the same name or under different ones."""
    videos = [(record.prompt_key, record.fingerprints) for record in row if record.fingerprints]
    return list_mixed_files(fingerprints for _, fingerprints in videos) or list_different_weights(videos)


def explain_guess(names: Collection[str], versions: Iterable[Fingerprints]) -> str:
    """Return how to end the guess if one of some changed files counts only because of it, and otherwise ""."""
    guessed = {strip_location(name) for version in versions for name, value in version.items() if is_guess(value)}
    if guessed.isdisjoint(names):
        return ""
    return (
        "The model's script hides its reads, as after `export PYTHONPATH=.`, so every checkpoint in its folder counts. "
        'To end this guess, name its own in the profile: requires = [{ path = "CHECKPOINT" }]. A plugin names it in a '
        "setting"
    )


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
