"""List the failed videos of a report, and select those whose frames the page shows."""

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace

from bench.analysis.temporal.survival_times import VideoStability, read_record_stability
from bench.report_content.sections.report import Report
from bench.store.records import Record
from metrics.stability import DEGRADATION

CONTEXT_SECONDS = 3.0
"""The evidence for a failure covers this time before it, and this time after it."""

EVIDENCE_PIXELS = 10**10
"""The pixels that a report decodes for evidence: 50 failures after 30 s, at 832×480 and 16 fps."""

MAX_EVIDENCE_PER_MODEL = 24
"""The limit for small videos, of which thousands would fit into `EVIDENCE_PIXELS`."""


@dataclass(frozen=True)
class FailedVideo:
    """A video and its first failure.

    Attributes:
        record: The record of the whole video, even if the table compares only its beginning.
        stability: The cause and the time of the failure.
        is_counted: False for a brief degradation, which the scorecard names although the video does not fail.
    """

    record: Record
    stability: VideoStability
    is_counted: bool = True

    @property
    def seconds(self) -> float:
        """The time at which the video fails, even if that is after the part that the table compares."""
        return self.stability.onset or 0.0

    @property
    def frame(self) -> int:
        """The frame at which the video fails."""
        return min(round(self.seconds * self.record.fps), self.record.num_frames - 1)

    @property
    def clip(self) -> range:
        """The frames around the failure."""
        context = max(1, round(CONTEXT_SECONDS * self.record.fps))
        return range(max(0, self.frame - context), min(self.frame + context + 1, self.record.num_frames))

    @property
    def decoded_pixels(self) -> int:
        """The cost of the evidence. A video is decoded from its first frame, as it was for scoring."""
        return self.clip.stop * self.record.height * self.record.width


def list_failed_videos(report: Report) -> list[FailedVideo]:
    """Return the borderline failures, which most need a look, the others by time, and then the brief degradations."""
    whole_records = {record.key: record for record in report.with_whole_videos.results.records}
    failed = []
    for record in report.results.records:
        stability = read_record_stability(record)
        if stability is None:
            continue
        if stability.onset is not None:
            failed.append(FailedVideo(whole_records[record.key], stability))
        elif stability.degradation_onset is not None:
            brief = replace(stability, onset=stability.degradation_onset, cause=DEGRADATION)
            failed.append(FailedVideo(whole_records[record.key], brief, is_counted=False))
    failed.sort(key=lambda video: (not video.stability.is_borderline, video.seconds))
    return sorted(failed, key=lambda video: not video.is_counted)


def limit_evidence(videos: Sequence[FailedVideo]) -> list[FailedVideo]:
    """Return the failed videos whose evidence fits into the limits. Every model keeps at least one."""
    ranks = _rank_within_models(videos)

    def priority(video: FailedVideo) -> tuple[bool, bool, bool, int]:
        rank = ranks[video.record.key]
        return rank > 0, not video.is_counted, not video.stability.is_borderline, rank  # The models take turns.

    kept = []
    pixels = 0
    for video in sorted(videos, key=priority):
        rank = ranks[video.record.key]
        fits = rank < MAX_EVIDENCE_PER_MODEL and pixels + video.decoded_pixels <= EVIDENCE_PIXELS
        if rank == 0 or fits:
            kept.append(video)
            pixels += video.decoded_pixels
    return kept


def _rank_within_models(videos: Iterable[FailedVideo]) -> dict[str, int]:
    """Return the position of each video among those of its model, by record key."""
    counts: Counter[str] = Counter()
    ranks = {}
    for video in videos:
        ranks[video.record.key] = counts[video.record.method]
        counts[video.record.method] += 1
    return ranks
