"""Count the failed videos of two versions, list those that newly fail, and compare the versions' motion."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import PurePath
from typing import NamedTuple

from bench.analysis.broken import name_video
from bench.analysis.results import Results
from bench.analysis.temporal.survival_times import StabilityStatistics, read_record_stability
from bench.gate import runs
from bench.report_content.scorecard.findings import name_main_cause
from bench.report_content.scorecard.motion_comparison import compare_motion
from bench.report_content.sentences.outcomes import name_cause
from bench.report_content.sentences.scope import describe_duration
from bench.store.records import Record


class NewFailure(NamedTuple):
    """A new video that fails, although the old video of its pair does not."""

    video: str
    cause: str
    seconds: float


@dataclass(frozen=True)
class Overview:
    """The facts on two versions that no single metric gives. They cover only paired videos.

    Attributes:
        checked: Number of pairs that were checked for failures.
        old_failed: Number of old videos that fail.
        new_failed: Number of new videos that fail.
        main_cause: The most frequent failure of the new videos, or "".
        new_failures: The videos that newly fail, the earliest failure first.
        motion: The new version's motion as a multiple of the old version's, or None if that is unknown.
        late_failures: The names of the newly failing videos that fail only after the duration that is compared.
        duration: The duration that is compared, such as "4.2 s", or "" if it is unknown.
    """

    checked: int = 0
    old_failed: int = 0
    new_failed: int = 0
    main_cause: str = ""
    new_failures: tuple[NewFailure, ...] = ()
    motion: float | None = None
    late_failures: frozenset[str] = frozenset()
    duration: str = ""


def build_overview(results: Results) -> Overview:
    """Return the overview of two versions."""
    pairs = runs.pair_videos(results)
    names = _name_videos([new for _, new in pairs])
    old_failed = 0
    new_videos = {}
    new_failures = []
    late_failures = set()
    for old, new in pairs:
        before, after = read_record_stability(old), read_record_stability(new)
        if before is None or after is None:
            continue
        old_failed += before.onset is not None
        new_videos[new.key] = after
        if before.onset is None and after.onset is not None:
            new_failures.append(NewFailure(names[new.key], name_cause(after), after.onset))
            if after.onset > before.length:
                late_failures.add(names[new.key])
    new_version = StabilityStatistics(new_videos)
    motion = compare_motion([video for pair in pairs for video in pair], reference={runs.OLD})
    return Overview(
        checked=len(new_videos),
        old_failed=old_failed,
        new_failed=len(new_version.onsets),
        main_cause=name_main_cause(new_version),
        new_failures=tuple(sorted(new_failures, key=lambda failure: failure.seconds)),
        motion=motion.get(runs.NEW),
        late_failures=frozenset(late_failures),
        duration=describe_duration(results),
    )


def _name_videos(videos: Sequence[Record]) -> dict[str, str]:
    """Return a name by record key. Files of the same name also get their folder or, in a bundle, their prompt."""
    counts = Counter(map(name_video, videos))
    names = {}
    for video in videos:
        name = name_video(video)
        if counts[name] > 1:
            folder = PurePath(video.source).parent.name
            name = f"{folder}/{name}" if folder else f"{name} of {video.prompt.id}"
        names[video.key] = name
    return names
