"""Say in a few words what goes wrong with a model. A new kind of finding belongs here, and not in a sentence."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence

from bench._system.console import count_noun
from bench.analysis.model_events.pooling import ModelEvent
from bench.analysis.ranking.flags import FlagKind
from bench.analysis.ranking.rows import TableRow
from bench.analysis.ranking.stability import ModelStability
from bench.analysis.sentences.model_events import name_event
from bench.analysis.temporal.stability import StabilityStatistics
from metrics import content
from metrics.failures.rules import FAILURE_KINDS, SAME_EVENT_SECONDS
from metrics.stability import DEGRADATION
from metrics.stability.kinds import KINDS

REFERENCE_TITLES = {"floors": "trivial baseline", "ceiling": "ground truth"}
"""The labels of the rows that are only shown for reference, by block."""

RECURRING_FAULTS = {"jump": "cuts", "flash": "flashes"}
"""The kind of failure that a model's fault causes if it recurs. Resets, loops and freezes have one name for both."""

HARDLY_CHANGES = "hardly changes"
NOT_RANKED = "not ranked"


def list_findings(row: TableRow, model: ModelStability | None, events: Sequence[ModelEvent]) -> tuple[str, ...]:
    """Return everything that speaks against a model, the most important finding first.

    Args:
        row: The model's row in the results table.
        model: How long its videos last, or None if that was not scored.
        events: Its events that recur under different prompts.
    """
    findings = [*_name_exclusions(row, model)]
    event = max(events, key=lambda event: len(event.frames) * event.videos / event.total, default=None)
    if model is not None and not model.is_static and not _is_main_cause(event, model):
        findings.append(name_main_cause(model))
    if event is not None:
        findings.append(name_event(event))
    if model is not None and not model.is_static:
        findings += _name_other_faults(model)
    findings += _name_missing_videos(row, model)
    return tuple(finding for finding in findings if finding)


def name_main_cause(model: StabilityStatistics) -> str:
    """Return the most frequent cause of failure, such as "reset" or "blur". Empty if no intact video fails."""
    if not model.main_cause:
        return ""
    if model.main_cause == DEGRADATION and model.main_kind:
        return KINDS.get(model.main_kind, model.main_kind)
    return FAILURE_KINDS[model.main_cause].noun


def _is_main_cause(event: ModelEvent | None, model: ModelStability) -> bool:
    """Return whether videos fail at an event. The event then names the cause more precisely, with its time."""
    if event is None or not event.fps:
        return False
    if RECURRING_FAULTS.get(event.fault.name, event.fault.name) != model.main_cause:
        return False
    onsets = [video.onset or 0.0 for video in model.failed if video.cause == model.main_cause]
    return any(abs(frame / event.fps - onset) < SAME_EVENT_SECONDS for frame in event.frames for onset in onsets)


def _name_exclusions(row: TableRow, model: ModelStability | None) -> Iterator[str]:
    """Yield the reasons why the model, or some of its videos, cannot be taken at face value."""
    yield row.reference_note
    yield REFERENCE_TITLES.get(row.block, "")
    if row.broken:
        kind, _ = Counter(row.broken).most_common(1)[0]
        yield f"{len(row.broken)} broken ({content.KINDS[kind]})"
    for flag in row.flags:
        # If the videos were checked for failures, a few static ones are among the failed videos.
        if flag.kind is FlagKind.STATIC and (flag.unranked or model is None):
            yield flag.label
    if row.is_incomparable or (model is not None and model.has_other_detector):
        yield "not comparable"
    elif row.unranked:
        yield NOT_RANKED


def _name_other_faults(model: ModelStability) -> Iterator[str]:
    """Yield the faults that do not count as failures, or that may have been missed."""
    for kind, count in model.uncounted.items():
        yield f"{FAILURE_KINDS[kind].noun} in {count} (not counted)"
    if model.mostly_stagnates:
        yield HARDLY_CHANGES
    lasting = [video for video in model.videos.values() if video.onset is None]
    if count := sum(video.degradation_onset is not None for video in lasting):
        yield f"{count_noun(count, 'video degrades', 'videos degrade')} briefly"
    if count := sum(video.subject_onset is not None for video in lasting):
        yield f"subject changes in {count_noun(count, 'video')}"
    if not model.onsets and not all(video.has_degradation_score for video in lasting):
        yield "degradation unchecked"


def _name_missing_videos(row: TableRow, model: ModelStability | None) -> Iterator[str]:
    num_scored = row.ok if model is None else len(model.videos)
    if num_unscored := row.ok + row.failed + row.skipped - num_scored:
        yield f"{num_unscored} not scored"
    if row.pending:
        yield f"{row.pending} pending"
