"""Describe in words how videos fare.

Example:
    >>> format_length([9.99]), format_length([29.8, 60.2])
    ('9.9 s', '29 to 60 s')
"""

from collections import Counter
from collections.abc import Iterable, Sequence

from bench.analysis.temporal.survival_times import MAX_KINDS, VideoStability, read_record_stability
from bench.report_content.sentences.phrases import format_range
from bench.store.records import Record
from metrics import content
from metrics.failures.rules import FAILURE_KINDS
from metrics.stability import DEGRADATION
from metrics.stability.kinds import KINDS

COURSES = {"recovered": "is only temporary", "only_at_end": "rests on the last seconds"}
"""The phrase for a degradation that does not simply last. See `metrics.stability.persistence`."""


def describe_video(video: VideoStability, model: str = "") -> str:
    """Return one sentence about a single video. It names the video after its `model`, if there is one."""
    subject = model or "The video"
    if video.broken:
        return f"{subject} is broken from the start ({content.KINDS[video.broken]})."
    details = [name_kinds(video.kinds)] if video.cause == DEGRADATION else []
    if video.is_borderline:
        details.append("borderline")
    if video.cause == DEGRADATION and video.persistence in COURSES:
        details.append(COURSES[video.persistence])
    length = format_length([video.length])
    if video.onset is None and video.blank_onset is not None:
        finding = f"{subject} turns blank after {video.blank_onset:.1f} s of {length}"
        conjunction = "and it"
    elif video.onset is None:
        if video.degradation_onset is not None:
            details.append(f"recovers from a mild degradation at {video.degradation_onset:.1f} s")
        finding = f"No failure found in {length} of {model or 'video'}{_parenthesize(details)}"
        conjunction = "though it"
    else:
        moment = f"after {video.onset:.1f} s" if video.onset else "from the start"
        if 0 < video.onset <= video.length:
            moment += f" of {length}"
        finding = f"{subject} {FAILURE_KINDS[video.cause].verb} {moment}{_parenthesize(details)}"
        if video.cause != DEGRADATION and video.degradation_onset is not None:
            finding += f" and degrades after {video.degradation_onset:.1f} s{_parenthesize([name_kinds(video.kinds)])}"
        conjunction = "and it"
    if video.stagnation_onset is None:
        return f"{finding}."
    if video.stagnation_onset == 0:
        return f"{finding}, {conjunction} is stagnant from the start."
    return f"{finding}, {conjunction} is stagnant after {video.stagnation_onset:.1f} s."


def name_cause(video: VideoStability) -> str:
    """Return the first failure of a failed video in a few words, such as "reset" or "blur, noise"."""
    if video.cause == DEGRADATION and video.kinds:
        return name_kinds(video.kinds[:MAX_KINDS])
    return FAILURE_KINDS[video.cause].noun


def _parenthesize(details: Sequence[str]) -> str:
    """Return " (first; second)" without the empty details, or "" if all are empty."""
    text = "; ".join(detail for detail in details if detail)
    return f" ({text})" if text else ""


def name_kinds(kinds: Sequence[str]) -> str:
    """Return kinds of degradation in words. A kind that this release does not know keeps its identifier."""
    return ", ".join(KINDS.get(kind, kind) for kind in kinds)


def format_length(lengths: Sequence[float]) -> str:
    """Return the range of some video lengths, rounded down so that it never overstates how long a video lasts."""
    return format_range(_round_down(min(lengths)), _round_down(max(lengths))) + " s"


def _round_down(seconds: float) -> str:
    """Format a length in whole seconds, or in tenths if it is below 10 s."""
    if seconds >= 10:
        return str(int(seconds))
    return f"{int(10 * seconds) / 10:g}"


def name_first_failure(record: Record) -> str:
    """Return the kind of a video's first failure, such as "reset", or "" if none was found."""
    video = read_record_stability(record) if record.status == "ok" else None
    if video is None or not video.cause:
        return ""
    return FAILURE_KINDS[video.cause].noun


def count_first_failures(records: Iterable[Record]) -> list[str]:
    """Return a phrase such as "reset in 9" for each kind of first failure in some videos, the most frequent first."""
    counts = Counter(filter(None, map(name_first_failure, records)))
    return [f"{cause} in {count}" for cause, count in counts.most_common()]
