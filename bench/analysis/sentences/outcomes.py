"""Describe in words how one video or one model fares. Every count refers to the videos that it names.

Example:
    >>> format_time_range([2.98, 3.02]), format_time_range([3.0, 7.44]), format_time_range([0.5])
    ('3.0 s', '3.0 to 7.4 s', '0.5 s')
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from bench._system.console import count_noun, pluralize
from bench.analysis.ranking.rows import TableRow
from bench.analysis.ranking.stability import ModelStability
from bench.analysis.sentences.names import format_range
from bench.analysis.temporal.stability import VideoStability
from metrics import content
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
    details = [name_kinds(video.kinds)]
    if video.is_borderline:
        details.append("borderline")
    length = format_length([video.length])
    if video.onset is None:
        finding = f"{subject} holds up for all {length}{parenthesize(details)}"
        conjunction = "though it"
    else:
        finding = f"{subject} degrades after {video.onset:.1f} s of {length}{parenthesize(details)}"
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
        if model.degraded:
            details.append(_count_degraded(model))
    elif model.median_seconds is not None:
        verdict = f"degrades after {format_time_range([model.median_seconds])}"
        details += ["median", f"{len(model.degraded)} of {videos} videos"]
    elif model.degraded:
        verdict = _count_degraded(model)
    else:
        verdict = "holds up"
    details.append(describe_kinds(model))
    plain_details = [Detail(text) for text in details if text]
    return OutcomeText(verdict, (*plain_details, *_list_reservations(model)))


def _count_degraded(model: ModelStability) -> str:
    """Return a phrase such as "2 of 4 degrade after 3.0 to 7.4 s"."""
    count = _count_videos(len(model.degraded), len(model.videos), "degrade", model.row)
    return f"{count} after {_format_onsets(model)}"


def _list_reservations(model: ModelStability) -> Iterator[Detail]:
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


def describe_degradation(model: ModelStability) -> str:
    """Return a clause about a model with degraded videos. Its verb names a kind only if all of them show that kind."""
    count = len(model.degraded)
    videos = len(model.videos)
    verb = _choose_verb(model)
    details = []
    if model.median_seconds is None or model.row.broken:
        finding = f"{verb}{_format_extent(count, videos, model.row)} after {_format_onsets(model)}"
    else:
        finding = f"{verb} after {format_time_range([model.median_seconds])}"
        details.append("median")
        if count < videos:
            details.append(f"{count} of {videos} videos")
    if model.is_borderline:
        details.append("borderline")
    clause = f"{model.row.title} {finding}{parenthesize(details)}"
    if model.mostly_stagnates:
        clause += f" and stagnates{_format_extent(model.stagnant, model.checked_for_stagnation, model.row)}"
    return clause


def _choose_verb(model: ModelStability) -> str:
    for kind, videos in model.kinds.items():
        if videos == len(model.degraded) and kind in VERBS:
            return VERBS[kind]
    return "degrades"


def describe_kinds(model: ModelStability) -> str:
    """Return a model's main kinds of degradation, such as "blur, noise in 2"."""
    return _count_kinds(model.kinds, len(model.degraded), KINDS)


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


def _format_onsets(model: ModelStability) -> str:
    return format_time_range([video.stable_seconds for video in model.degraded])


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
