"""Name the faults of a model in a few words. A new kind of finding belongs here, and not in a sentence."""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from bench._system.console import count_noun
from bench.analysis.exclusion_rules.flags import FlagKind
from bench.analysis.exclusions import STATIC_ROWS, Cause
from bench.analysis.model_events.pooling import ModelEvent
from bench.analysis.ranking.rows import TableRow
from bench.analysis.ranking.stability_order import ModelStability
from bench.analysis.temporal.survival_times import StabilityStatistics
from bench.report_content.sentences.event_descriptions import name_event
from metrics import content
from metrics.failures.rules import FAILURE_KINDS, SAME_EVENT_SECONDS
from metrics.stability import DEGRADATION
from metrics.stability.kinds import KINDS

REFERENCE_TITLES = {"floors": "trivial baseline", "ceiling": "ground truth"}
"""The labels of the rows that are only shown for reference, by block."""

RECURRING_FAULTS = {"jump": "cuts", "flash": "flashes"}
"""The kind of failure that a model's fault causes if it recurs. Resets, loops and freezes have one name for both."""

BRIEF_CAUSES = {"cuts": "jumps", "flashes": "flashes", "oversaturation": "saturation"}
"""Shorter names of some kinds of failure and of degradation, for a narrow column."""

CAUSE_MEANINGS = {
    "cuts": "abrupt changes between frames",
    "flashes": "brief changes of brightness",
    "moving_still": "only panning or zooming one image",
    "freeze": "standing still",
    "loop": "replaying earlier frames",
    "reversal": "playing backwards",
    "reset": "returning to their opening",
    DEGRADATION: "this loss of quality",
}
"""The words that complete "videos that first fail by", for each kind of failure."""

STATIC_MEANINGS = {
    "frozen": "videos that mostly show one image",
    "nearly static": "videos whose frames mostly change too little to measure",
    "moving still": "videos that mostly pan or zoom one image",
    "long loop": "videos that replay earlier frames for most of their length",
}
"""The videos that a label of `find_static_flag` counts, unless it covers several kinds."""

NOT_RANKED = "not ranked"

OMISSION_SIGN = " …"
"""Follows a finding if its cell has no room for the others, or for their number."""

VERY_LITTLE_MOTION = 0.2
"""A model with at most this fraction of the other models' motion gets the finding "very little motion"."""


class Finding(NamedTuple):
    """A fault of a model, with the number of videos that it concerns.

    Attributes:
        text: The finding, such as "resets at 50.1 s (12/13)".
        brief: The finding without its size, time or reason, such as "reset 12/13".
        meaning: A sentence that says which videos `brief` counts. Empty if it counts no fault.
        is_widespread: True if most of the model's videos have the fault.
        is_lack: True if it counts videos that are missing or broken.
    """

    text: str
    brief: str
    meaning: str = ""
    is_widespread: bool = False
    is_lack: bool = False


def _count_fault(text: str, word: str, count: int, total: int, videos: str) -> Finding:
    """Return the finding on a fault of `count` videos. `videos` describes these videos."""
    meaning = f"{word.capitalize()}: {videos}."
    return Finding(text, f"{word} {count}/{total}", meaning, is_widespread=2 * count > total)


def _count_lack(text: str) -> Finding:
    return Finding(text, text, is_lack=True)


def list_findings(
    row: TableRow, model: ModelStability | None, events: Sequence[ModelEvent], motion: float | None = None
) -> list[Finding]:
    """Return all findings on a model, the most important first.

    Args:
        row: The model's row in the results table.
        model: How long its videos last, or None if that was not scored.
        events: Its events that recur under different prompts.
        motion: Its motion as a multiple of the other models', or None if that is unknown.
    """
    moving_model = None if model is None or row.is_excluded_for(*STATIC_ROWS) else model
    event = max(events, key=lambda event: len(event.frames) * event.videos / event.total, default=None)
    findings = list(_find_exclusions(row, model))
    faults = _find_main_faults(moving_model, event)
    if moving_model is not None:
        is_slow = motion is not None and motion <= VERY_LITTLE_MOTION
        lack_of_motion = list(_find_lack_of_motion(moving_model, is_slow=is_slow))
        if not moving_model.main_cause:
            faults = lack_of_motion + faults
        elif is_slow:  # Only the cause of failure is worse.
            faults = faults[:1] + lack_of_motion + faults[1:]
        else:
            faults += lack_of_motion
        faults += _find_other_faults(moving_model)
    missing_videos = list(map(_count_lack, _name_missing_videos(row, model)))
    if row.failed and moving_model is not None and not moving_model.main_cause:
        findings += missing_videos + faults  # An error is worse than a fault that fails no video.
    else:
        findings += faults + missing_videos
    if row.pending:
        pending = f"{row.pending} pending"
        findings.append(Finding(pending, "") if row.ok else _count_lack(pending))  # Table 1 counts the videos itself.
    return findings


def select_for_table_1(
    row: TableRow, model: ModelStability | None, findings: Sequence[Finding], events: Sequence[ModelEvent]
) -> list[Finding]:
    """Return the findings that Table 1 shows: all missing and broken videos, and one fault of most videos.

    A trivial baseline or the ground truth gets no fault.
    """
    lacks = [finding for finding in findings if finding.is_lack]
    if not row.is_model:
        return lacks
    faults = [finding for finding in findings if finding.is_widespread]
    if len(faults) > 1:
        return [*lacks, faults[0]._replace(brief=faults[0].brief + OMISSION_SIGN)]
    if model is not None:  # Most videos may fail although no single cause is that frequent.
        faults.append(_count_fault("", "failures", len(model.failed), len(model.videos), "videos that fail any check"))
    for event in sorted(events, key=lambda event: -event.videos / event.total):
        videos = "videos with this fault at the same frames, whether or not it fails them"
        faults.append(_count_fault("", f"regular {event.fault.verb}", event.videos, event.total, videos))
    widespread = [fault for fault in faults if fault.is_widespread]
    return [*lacks, *widespread[:1]]


def name_counted_event(event: ModelEvent) -> str:
    """Return the text of the finding on an event, such as "resets at 50.1 s (12/13)"."""
    return f"{name_event(event)} ({event.videos}/{event.total})"


def _find_main_faults(model: ModelStability | None, event: ModelEvent | None) -> list[Finding]:
    """Return the most frequent cause of failure, and then the event. If both are the same, they are one finding."""
    if model is None or not model.main_cause:
        return [] if event is None else [_describe_event(event, is_checked=model is not None)]
    name, num_failed, total = name_main_cause(model), _count_main_cause(model), len(model.videos)
    kind = model.main_kind if model.main_cause == DEGRADATION else model.main_cause
    videos = _describe_failed_videos(model)
    cause = _count_fault(describe_main_cause(model), BRIEF_CAUSES.get(kind, name), num_failed, total, videos)
    if event is None:
        return [cause]
    if event.videos == num_failed and _is_main_cause(event, model):
        return [cause._replace(text=name_counted_event(event))]
    # Table 1 prefers a count of the videos that fail. See `select_for_table_1`.
    return [cause, Finding(name_counted_event(event), "")]


def _describe_event(event: ModelEvent, *, is_checked: bool) -> Finding:
    """Return the finding on an event of a model in whose videos no failure was found."""
    word, videos = event.fault.verb, "videos with this fault at the same frames"
    if is_checked and event.fault.unit:  # It must not read as worse than a failure in fewer videos.
        word, videos = f"minor {word}", f"{videos}, too faint to fail them"
    return _count_fault(name_counted_event(event), word, event.videos, event.total, videos)


def name_main_cause(model: StabilityStatistics) -> str:
    """Return the most frequent cause of failure, such as "reset" or "blur". Empty if no intact video fails."""
    if not model.main_cause:
        return ""
    if model.main_cause == DEGRADATION and model.main_kind:
        return KINDS.get(model.main_kind, model.main_kind)
    return FAILURE_KINDS[model.main_cause].noun


def describe_main_cause(model: StabilityStatistics) -> str:
    """Return the most frequent cause of failure with its count, such as "blur 9/13"."""
    return f"{name_main_cause(model)} {_count_main_cause(model)}/{len(model.videos)}"


def _describe_failed_videos(model: StabilityStatistics) -> str:
    return f"videos that first fail by {CAUSE_MEANINGS.get(model.main_cause, 'this cause')}"


def _count_main_cause(model: StabilityStatistics) -> int:
    """Return the number of videos that first fail by the cause that `name_main_cause` names."""
    videos = [video for video in model.failed if video.cause == model.main_cause]
    if model.main_cause == DEGRADATION and model.main_kind:
        return sum(model.main_kind in video.kinds for video in videos)
    return len(videos)


def _is_main_cause(event: ModelEvent, model: ModelStability) -> bool:
    """Return whether videos fail at an event. The event then names the cause more precisely, with its time."""
    if not event.fps:
        return False
    if RECURRING_FAULTS.get(event.fault.name, event.fault.name) != model.main_cause:
        return False
    onsets = [video.onset or 0.0 for video in model.failed if video.cause == model.main_cause]
    return any(abs(frame / event.fps - onset) < SAME_EVENT_SECONDS for frame in event.frames for onset in onsets)


def _find_exclusions(row: TableRow, model: ModelStability | None) -> Iterator[Finding]:
    """Yield the reasons why the model, or some of its videos, cannot be taken at face value."""
    for label in filter(None, (row.reference_note, REFERENCE_TITLES.get(row.block))):
        yield Finding(label, label.partition(": ")[0])
    if row.broken:
        kind, _ = Counter(row.broken).most_common(1)[0]
        yield _count_lack(f"{len(row.broken)} broken ({content.KINDS[kind]})")
    for flag in row.flags:
        is_static = flag.kind is FlagKind.STATIC
        is_widespread = flag.kind is FlagKind.FROZEN_RESULTS or (is_static and row.is_excluded_for(Cause.STATIC))
        # If the videos were checked for failures, a few static ones are among the failed videos.
        if is_widespread or (is_static and model is None):
            word, _, _ = flag.label.rpartition(" ")
            meaning = f"{word.capitalize()}: {STATIC_MEANINGS.get(word, 'videos that are mostly static or repeat')}."
            yield Finding(flag.label, flag.label, meaning, is_widespread=is_widespread)
    if not row.is_compared_on(None) or (model is not None and model.has_other_detector):
        yield Finding("not comparable", "not comparable")
    elif row.unranked:
        yield Finding(NOT_RANKED, NOT_RANKED)


def _find_lack_of_motion(model: ModelStability, *, is_slow: bool) -> Iterator[Finding]:
    """Yield one finding if most of a model's videos stagnate, or else if they move far less than the others."""
    if model.mostly_stagnates:
        checked = [video for video in model.videos.values() if video.has_stagnation_score]
        count = sum(video.stagnation_onset is not None for video in checked)
        text = f"stagnant {count}/{len(checked)}"
        yield _count_fault(text, "stagnant", count, len(checked), "videos that hardly change")
    elif is_slow:
        meaning = f"Little motion: at most {VERY_LITTLE_MOTION:.0%} of the other models' motion."
        yield Finding("very little motion", "little motion", meaning, is_widespread=True)


def _find_other_faults(model: ModelStability) -> Iterator[Finding]:
    """Yield the faults that do not count as failures, or that may have been missed."""
    total = len(model.videos)
    if count := model.num_blank:
        yield _count_fault(f"blank frames {count}/{total}", "blank", count, total, "videos with a stretch of one color")
    lasting = [video for video in model.videos.values() if video.onset is None]
    if count := sum(video.degradation_onset is not None for video in lasting):
        text = f"{count_noun(count, 'video degrades', 'videos degrade')} briefly"
        yield _count_fault(text, "minor decay", count, total, "videos that lose some quality, and recover")
    if count := sum(video.subject_onset is not None for video in lasting):
        text = f"subject changes in {count_noun(count, 'video')}"
        yield _count_fault(text, "new subject", count, total, "videos whose subject changes")
    if not model.onsets and not all(video.has_degradation_score for video in lasting):
        yield Finding("degradation unchecked", "partly unchecked")


def _name_missing_videos(row: TableRow, model: ModelStability | None) -> Iterator[str]:
    """Yield the numbers of videos that raised an error, were skipped, or are finished but were not checked."""
    if row.failed:
        yield count_noun(row.failed, "error")
    if row.skipped:
        yield f"{row.skipped} skipped"
    if model is not None and len(model.videos) < row.ok:
        yield f"{row.ok - len(model.videos)} not scored"
