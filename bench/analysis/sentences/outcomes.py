"""Describe in words how one video or one model fares. Every count refers to the videos that it names.

Example:
    >>> format_time_range([2.98, 3.02]), format_time_range([3.0, 7.44]), format_time_range([0.5])
    ('3.0 s', '3.0 to 7.4 s', '0.5 s')
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from bench.analysis.ranking.rows import TableRow
from bench.analysis.ranking.stability import ModelStability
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
    details = [name_kinds(video.kinds), "borderline" if video.is_borderline else ""]
    length = format_length([video.length])
    if video.onset is None:
        finding = f"{subject} holds up for all {length}{parenthesize(details)}"
        conjunction = "though it"
    else:
        finding = f"{subject} degrades after {video.onset:.1f} s of {length}{parenthesize(details)}"
        conjunction = "and it"
    if video.stagnation_onset is None:
        return f"{finding}."
    when = f"after {video.stagnation_onset:.1f} s" if video.stagnation_onset else "from the start"
    return f"{finding}, {conjunction} hardly changes {when}."


def summarize_outcome(model: ModelStability) -> OutcomeText:
    """Return a model's outcome. The verdict gives its worst finding, and the details give all others."""
    videos = len(model.videos)
    degraded = len(model.degraded)
    details = []
    if broken := [video.broken for video in model.videos.values() if video.broken]:
        verdict = f"{len(broken)} of {videos} broken" if videos > 1 else "broken"
        details.append(name_broken_kinds(broken))
        if degraded:
            details.append(f"{_count_videos(degraded, videos, 'degrade', model.row)} after {_format_onsets(model)}")
    elif model.median_seconds is not None:
        verdict = f"degrades after {format_time_range([model.median_seconds])}"
        details += ["median", f"{degraded} of {videos} videos"]
    elif degraded:
        verdict = f"{_count_videos(degraded, videos, 'degrade', model.row)} after {_format_onsets(model)}"
    else:
        verdict = "holds up"
    details.append(describe_kinds(model))
    return OutcomeText(verdict, (*map(Detail, filter(None, details)), *_list_reservations(model)))


def _list_reservations(model: ModelStability) -> Iterator[Detail]:
    if model.borderline:
        yield Detail(f"{model.borderline} borderline" if model.row.ok > 1 else "borderline", is_warning=True)
    if model.stagnant:
        yield Detail(
            _count_videos(model.stagnant, model.checked_for_stagnation, "stagnate", model.row), model.mostly_stagnates
        )


def describe_broken(row: TableRow) -> str:
    """Return a clause about a model with broken videos, such as "A is broken in 3 of 12 videos (blank)"."""
    return f"{row.title} is broken{_format_extent(len(row.broken), row.ok, row)} ({name_broken_kinds(row.broken)})"


def describe_degradation(model: ModelStability) -> str:
    """Return a clause about a model with degraded videos. Its verb names a kind only if all of them show that kind."""
    count = len(model.degraded)
    videos = len(model.videos)
    verb = next((VERBS[kind] for kind, num in model.kinds.items() if num == count and kind in VERBS), "degrades")
    if model.median_seconds is None or model.row.broken:
        finding = f"{verb}{_format_extent(count, videos, model.row)} after {_format_onsets(model)}"
        details = []
    else:
        finding = f"{verb} after {format_time_range([model.median_seconds])}"
        details = ["median", f"{count} of {videos} videos" if count < videos else ""]
    stagnation = f" and stagnates{_format_extent(model.stagnant, model.checked_for_stagnation, model.row)}"
    details.append("borderline" if model.is_borderline else "")
    return f"{model.row.title} {finding}{parenthesize(details)}{stagnation if model.mostly_stagnates else ''}"


def describe_kinds(model: ModelStability) -> str:
    """Return a model's main kinds of degradation, such as "blur, noise in 2"."""
    return _count_kinds(model.kinds, len(model.degraded), KINDS)


def name_broken_kinds(kinds: Sequence[str]) -> str:
    """Return the kinds of some broken videos, such as "blank" or "blank in 2, noise in 1"."""
    return _count_kinds(dict(Counter(kinds).most_common()), len(kinds), content.KINDS)


def _count_kinds(counts: Mapping[str, int], videos: int, names: Mapping[str, str]) -> str:
    """Join kinds of failure. A kind that only some of the videos show is followed by their number."""
    return ", ".join(
        names.get(kind, kind) + (f" in {count}" if count < videos else "") for kind, count in counts.items()
    )


def _count_videos(count: int, videos: int, verb: str, row: TableRow) -> str:
    """Return a phrase such as "1 of 4 degrades" or "2 of 4 stagnate". A model's only video is not counted."""
    return f"{count} of {videos} {verb}{'s' * (count == 1)}" if row.ok > 1 else f"{verb}s"


def _format_extent(count: int, videos: int, row: TableRow) -> str:
    """Return " in 2 of 4 videos", or "" for a model's only video."""
    return f" in {count} of {videos} video{'s' * (videos > 1)}" if row.ok > 1 else ""


def _format_onsets(model: ModelStability) -> str:
    return format_time_range([video.stable_seconds for video in model.degraded])


def parenthesize(details: Sequence[str]) -> str:
    """Return " (first; second)" without the empty details, or "" if all are empty."""
    return f" ({'; '.join(filter(None, details))})" if any(details) else ""


def name_kinds(kinds: Sequence[str]) -> str:
    """Return kinds of degradation in words. A kind that this release does not know keeps its identifier."""
    return ", ".join(KINDS.get(kind, kind) for kind in kinds)


def format_time_range(seconds: Sequence[float]) -> str:
    """Return the range of some onsets in tenths of a second, the precision of every onset in a report."""
    ends = (f"{value:.1f}" for value in (min(seconds), max(seconds)))
    return f"{' to '.join(dict.fromkeys(ends))} s"


def format_length(lengths: Sequence[float]) -> str:
    """Return the range of some video lengths, rounded down so that it never overstates how long a video lasts."""
    ends = (int(length) if length >= 10 else int(10 * length) / 10 for length in (min(lengths), max(lengths)))
    return f"{' to '.join(f'{end:g}' for end in dict.fromkeys(ends))} s"
