"""Describe in words how one video or one model fares. Every count refers to the videos that it names.

Example:
    >>> format_time_range([2.98, 3.02]), format_time_range([3.0, 7.44]), format_time_range([0.5])
    ('3.0 s', '3.0 to 7.4 s', '0.5 s')
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from bench._system.console import count_noun, join_words, pluralize
from bench.analysis.ranking.rows import TableRow
from bench.analysis.ranking.stability import ModelStability
from bench.analysis.sentences.names import format_range
from bench.analysis.temporal.stability import MAX_KINDS, VideoStability
from metrics import content
from metrics.failures.rules import FAILURE_KINDS
from metrics.stability import DEGRADATION
from metrics.stability.kinds import KINDS

VERBS = {
    "oversaturation": "oversaturates",
    "color_cast": "shifts color",
    "darkening": "darkens",
    "washing_out": "washes out",
    "blur": "blurs",
    "noise": "turns noisy",
    "loss_of_structure": "loses structure",
}
"""The verb phrase for each kind of degradation."""

COURSES = {"recovered": "is only temporary", "only_at_end": "rests on the last seconds"}
"""The phrase for a degradation that does not simply last. See `metrics.stability.persistence`."""


class Detail(NamedTuple):
    """A few words that qualify an outcome. A warning is emphasized on the page."""

    text: str
    is_warning: bool = False


class OutcomeText(NamedTuple):
    """A model's outcome for a table or chart, such as "degrades after 3.0 s", and its details."""

    verdict: str
    details: tuple[Detail, ...]


def describe_video(video: VideoStability, subject: str = "The video") -> str:
    """Return one sentence about a single video."""
    if video.broken:
        return f"{subject} is broken from the start ({content.KINDS[video.broken]})."
    details = [name_kinds(video.kinds)] if video.cause == DEGRADATION else []
    if video.is_borderline:
        details.append("borderline")
    if video.cause == DEGRADATION and video.persistence in COURSES:
        details.append(COURSES[video.persistence])
    length = format_length([video.length])
    if video.onset is None:
        finding = f"{subject} holds up for all {length}{parenthesize(details)}"
        conjunction = "though it"
    else:
        moment = f"after {video.onset:.1f} s of {length}" if video.onset else "from the start"
        finding = f"{subject} {FAILURE_KINDS[video.cause].verb} {moment}{parenthesize(details)}"
        if video.cause != DEGRADATION and video.degradation_onset is not None:
            finding += f" and degrades after {video.degradation_onset:.1f} s{parenthesize([name_kinds(video.kinds)])}"
        conjunction = "and it"
    if video.stagnation_onset is None:
        return f"{finding}."
    if video.stagnation_onset == 0:
        return f"{finding}, {conjunction} hardly changes from the start."
    return f"{finding}, {conjunction} hardly changes after {video.stagnation_onset:.1f} s."


def summarize_outcome(model: ModelStability) -> OutcomeText:
    """Return a model's outcome. The verdict gives its worst finding, and the details give all others."""
    videos = len(model.videos)
    broken = [video.broken for video in model.videos.values() if video.broken]
    details = []
    if broken:
        verdict = f"{len(broken)} of {videos} broken" if videos > 1 else "broken"
        details.append(name_broken_kinds(broken))
        if model.failed:
            details += [_count_failed(model), describe_causes(model)]
    elif model.median_seconds is not None:
        verdict = f"{_name_failure(model)} {_format_moment([model.median_seconds])}"
        details += ["median", f"{len(model.failed)} of {videos} videos"]
        if model.degraded or len(model.causes) > 1:  # Otherwise, the verb names the only cause.
            details.append(describe_causes(model))
    elif model.failed:
        verdict = _count_failed(model)
        details.append(describe_causes(model))
    elif model.holds_up:
        verdict = "holds up"
    elif model.uncounted:
        verdict = describe_uncounted(model)
        details.append("not counted")
    else:
        verdict = "makes no progress"
    plain_details = [Detail(text) for text in details if text]
    return OutcomeText(verdict, (*plain_details, *_list_reservations(model)))


def _name_failure(model: ModelStability) -> str:
    """Return the verb of the cause that all failures of a model share, or "fails"."""
    cause, *others = model.causes
    return "fails" if others else FAILURE_KINDS[cause].verb


def only_degrades(model: ModelStability) -> bool:
    """Return whether degradation is the cause of every failure of a model, apart from broken videos."""
    return len(model.degraded) == len(model.failed)


def _count_failed(model: ModelStability) -> str:
    """Return a phrase such as "2 of 4 degrade after 3.0 to 7.4 s"."""
    verb = "degrade" if only_degrades(model) else "fail"
    return f"{_count_videos(len(model.failed), len(model.videos), verb, model.row)} {format_onsets(model)}"


def _list_reservations(model: ModelStability) -> Iterator[Detail]:
    if model.may_hold_up:
        yield Detail("within the false-alarm rate")
    if model.borderline:
        text = f"{model.borderline} borderline" if model.row.ok > 1 else "borderline"
        yield Detail(text, is_warning=True)
    if model.stagnant:
        text = _count_videos(model.stagnant, model.checked_for_stagnation, "stagnate", model.row)
        yield Detail(text, is_warning=model.mostly_stagnates)


def describe_broken(row: TableRow) -> str:
    """Return a clause about a model with broken videos, such as "A is broken in 3 of 12 videos (blank)"."""
    extent = _format_extent(len(row.broken), row.ok, row)
    return f"{row.title} is broken{extent} ({name_broken_kinds(row.broken)})"


def describe_failure(model: ModelStability) -> str:
    """Return a clause about a model with failed videos. Its verb names a kind only if all of them show that kind."""
    count = len(model.failed)
    videos = len(model.videos)
    verb = _choose_verb(model)
    details = []
    if model.median_seconds is None or model.row.broken:
        finding = f"{verb}{_format_extent(count, videos, model.row)} {format_onsets(model)}"
    else:
        finding = f"{verb} {_format_moment([model.median_seconds])}"
        details.append("median")
        if count < videos:
            details.append(f"{count} of {videos} videos")
    if len(model.causes) > 1:
        details.append(f"first failure: {describe_causes(model)}")
    if model.is_borderline:
        details.append("borderline")
    clause = f"{model.row.title} {finding}{parenthesize(details)}"
    if model.mostly_stagnates:
        clause += f" and stagnates{_format_extent(model.stagnant, model.checked_for_stagnation, model.row)}"
    return clause


def _choose_verb(model: ModelStability) -> str:
    for kind, videos in model.kinds.items():
        if videos == len(model.failed) and kind in VERBS:
            return VERBS[kind]
    return _name_failure(model)


def describe_causes(model: ModelStability) -> str:
    """Return why a model's videos first fail: "reset in 9, degradation in 2" or, if all degrade, "blur, noise in 2"."""
    if only_degrades(model):
        return _count_kinds(model.kinds, len(model.degraded), KINDS)
    nouns = {name: kind.noun for name, kind in FAILURE_KINDS.items()}
    return _count_kinds(model.causes, len(model.failed), nouns)


def describe_uncounted(model: ModelStability) -> str:
    """Return a phrase such as "loops in 2 of 4 videos" for the failures that the time to failure leaves out."""
    phrases = []
    for kind, count in model.uncounted.items():
        phrases.append(FAILURE_KINDS[kind].verb + _format_extent(count, len(model.videos), model.row))
    return join_words(phrases)


def name_cause(video: VideoStability) -> str:
    """Return the first failure of a failed video in a few words, such as "reset" or "blur, noise"."""
    if video.cause == DEGRADATION and video.kinds:
        return name_kinds(video.kinds[:MAX_KINDS])
    return FAILURE_KINDS[video.cause].noun


def name_broken_kinds(kinds: Sequence[str]) -> str:
    """Return the kinds of some broken videos, such as "blank" or "blank in 2, noise in 1"."""
    return _count_kinds(dict(Counter(kinds).most_common()), len(kinds), content.KINDS)


def _count_kinds(counts: Mapping[str, int], videos: int, names: Mapping[str, str]) -> str:
    """Join kinds of failure. A kind that only some of the videos show is followed by their number."""
    phrases = []
    for kind, count in counts.items():
        name = names.get(kind, kind)
        phrases.append(f"{name} in {count}" if count < videos else name)
    return ", ".join(phrases)


def _count_videos(count: int, videos: int, verb: str, row: TableRow) -> str:
    """Return a phrase such as "1 of 4 degrades" or "2 of 4 stagnate". A model's only video is not counted."""
    singular = f"{verb}s"
    if row.ok <= 1:
        return singular
    return f"{count} of {videos} {pluralize(count, singular, verb)}"


def _format_extent(count: int, videos: int, row: TableRow) -> str:
    """Return " in 2 of 4 videos", or "" for a model's only video."""
    if row.ok <= 1:
        return ""
    return f" in {count} of {count_noun(videos, 'video')}"


def format_onsets(model: ModelStability) -> str:
    """Return when a model's videos fail, such as "after 3.0 to 7.4 s"."""
    return _format_moment([video.stable_seconds for video in model.failed])


def _format_moment(seconds: Sequence[float]) -> str:
    return f"after {format_time_range(seconds)}" if any(seconds) else "from the start"


def parenthesize(details: Sequence[str]) -> str:
    """Return " (first; second)" without the empty details, or "" if all are empty."""
    text = "; ".join(detail for detail in details if detail)
    return f" ({text})" if text else ""


def name_kinds(kinds: Sequence[str]) -> str:
    """Return kinds of degradation in words. A kind that this release does not know keeps its identifier."""
    return ", ".join(KINDS.get(kind, kind) for kind in kinds)


def format_time_range(seconds: Sequence[float]) -> str:
    """Return the range of some onsets in tenths of a second, the precision of every onset in a report."""
    return format_range(f"{min(seconds):.1f}", f"{max(seconds):.1f}") + " s"


def format_length(lengths: Sequence[float]) -> str:
    """Return the range of some video lengths, rounded down so that it never overstates how long a video lasts."""
    return format_range(_round_down(min(lengths)), _round_down(max(lengths))) + " s"


def _round_down(seconds: float) -> str:
    """Format a length in whole seconds, or in tenths if it is below 10 s."""
    if seconds >= 10:
        return str(int(seconds))
    return f"{int(10 * seconds) / 10:g}"
