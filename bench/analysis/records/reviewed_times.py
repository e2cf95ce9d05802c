"""Choose the order of a blind review, and combine the reviewers' answers into one time to failure per video.

Only finished prompts count: those of which one reviewer has answered every model's videos. A strict reviewer therefore
affects all models alike. The result never enters the automatic scores.
"""

import hashlib
import math
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace

from bench.analysis.broken import MIN_DURATION_RATIO
from bench.analysis.records.common_duration import find_common_lengths
from bench.analysis.records.sources import Sources
from bench.config.catalog import REFERENCE_GROUPS
from bench.store.external_videos import stated_rate
from bench.store.records import Record, StoredScore
from bench.store.reviews import REVIEW_KINDS, WITHDRAWN, Answer, Review, identify_video, load_reviews
from generators.api import MethodInfo
from metrics.failures.rules import Failures
from metrics.failures.time_to_failure import TIME_TO_FAILURE, score_failures

REVIEWED_METRIC = "reviewed_time_to_failure"
"""The name of the reviewed time in `load` and in the CSV files."""

ORDER_SEED = 0


MIN_WATCHED_FRACTION = MIN_DURATION_RATIO
"""An answer counts if the page showed this much of the video, as it does after a cut to the common duration."""


@dataclass(frozen=True)
class ReviewedVideo:
    """A video of a finished prompt.

    Attributes:
        record: Its record, with the automatic scores.
        answers: The answer of each reviewer who finished its prompt.
        num_frames: The number of frames that the table compares and that all of these reviewers saw.
    """

    record: Record
    answers: Mapping[str, Answer]
    num_frames: int

    @property
    def marks(self) -> list[tuple[int, str]]:
        """The frame and kind of each reviewer's failure within `num_frames`, the earliest first."""
        marks = [(answer.frame, answer.kind) for answer in self.answers.values() if answer.frame is not None]
        return sorted(mark for mark in marks if mark[0] < self.num_frames)

    @property
    def score(self) -> StoredScore:
        """The time to failure. The video fails as soon as at least half of its reviewers have marked a failure."""
        needed = math.ceil(len(self.answers) / 2)
        first_frames = {}
        if len(self.marks) >= needed:
            frame, kind = self.marks[needed - 1]
            first_frames[kind] = frame
        failures = Failures(first_frames, tuple(REVIEW_KINDS), self.num_frames, stated_rate(self.record))
        return StoredScore(None, version=TIME_TO_FAILURE.version).with_score(score_failures(failures))


@dataclass(frozen=True)
class Reviews:
    """The answers that count for a table.

    Attributes:
        videos: The videos of the finished prompts.
        num_unfinished: The number of answers that do not count, because their reviewer has not finished the prompt.
        num_partial: The number of answers that do not count, because the page showed only the start of the video.
        comments: Every answer with a comment, after its video and its reviewer, whether or not it counts.
    """

    videos: tuple[ReviewedVideo, ...] = ()
    num_unfinished: int = 0
    num_partial: int = 0
    comments: tuple[tuple[Record, str, Answer], ...] = ()

    @property
    def num_prompts(self) -> int:
        """The number of finished prompts."""
        return len({video.record.prompt_key for video in self.videos})

    @property
    def num_reviewers(self) -> int:
        """The number of reviewers who finished a prompt."""
        return len({reviewer for video in self.videos for reviewer in video.answers})


def list_review_prompts(records: Sequence[Record], method_infos: Mapping[str, MethodInfo]) -> list[list[Record]]:
    """Return the videos to review, grouped by prompt, in the order in which every reviewer sees them.

    Prompts that more models have come first. Apart from that, the order is random, and depends on no score or name.
    """
    by_prompt: dict[str, list[Record]] = {}
    for record in records:
        method = method_infos.get(record.method)
        is_reference = method is not None and method.group in REFERENCE_GROUPS
        if record.status == "ok" and stated_rate(record) and not is_reference:
            by_prompt.setdefault(record.prompt_key, []).append(record)
    prompts = [by_prompt[key] for key in sorted(by_prompt, key=_draw_position)]
    for videos in prompts:
        videos.sort(key=lambda record: _draw_position(record.prompt_key + identify_video(record)))
    return sorted(prompts, key=lambda videos: -len({record.method for record in videos}))


def _draw_position(name: str) -> bytes:
    """Return a seeded random sort key. Unlike a shuffle, it keeps the order of the other items when one is added."""
    return hashlib.sha256(f"{ORDER_SEED} {name}".encode(errors="backslashreplace")).digest()


def read_stored_reviews(sources: Sources) -> list[Review]:
    """Return every reviewer's answers on the videos of some sources."""
    reviews = load_reviews(sources.folders)
    if not reviews:
        return []
    videos = {identify_video(record) for record in sources.records}
    selected = [review.select(videos) for review in reviews]
    return [review for review in selected if review.answers]


def combine_reviews(
    records: Sequence[Record], method_infos: Mapping[str, MethodInfo], reviews: Sequence[Review]
) -> Reviews:
    """Return the videos of the finished prompts with their answers."""
    prompts = list_review_prompts(records, method_infos)
    limits = find_common_lengths(records)
    lengths = {record.key: limits.get(record.key, record.num_frames) for videos in prompts for record in videos}
    counted: dict[str, dict[str, Answer]] = {}  # By record key and reviewer.
    num_unfinished = num_partial = 0
    comments = []
    for review in reviews:
        by_video = {answer.video: answer for answer in review.answers if answer.kind != WITHDRAWN}
        for videos in prompts:
            given = {record.key: answer for record in videos if (answer := by_video.get(identify_video(record)))}
            commented = [record for record in videos if record.key in given and given[record.key].comment]
            comments += [(record, review.reviewer, given[record.key]) for record in commented]
            complete = [key for key, answer in given.items() if answer.frames >= MIN_WATCHED_FRACTION * lengths[key]]
            num_partial += len(given) - len(complete)
            if len(complete) < len(videos):
                num_unfinished += len(complete)
                continue
            for key, answer in given.items():
                counted.setdefault(key, {})[review.reviewer] = answer

    reviewed = []
    for record in records:
        if answers := counted.get(record.key):
            watched = min(answer.frames for answer in answers.values())
            reviewed.append(ReviewedVideo(record, answers, min(watched, lengths[record.key])))
    return Reviews(tuple(reviewed), num_unfinished, num_partial, tuple(comments))


def build_reviewed_sources(sources: Sources, videos: Collection[ReviewedVideo]) -> Sources:
    """Return sources whose only score is the reviewed time to failure, so that the usual means and tests apply."""
    records = []
    for video in videos:
        scores = {TIME_TO_FAILURE.name: video.score}
        # The reviewers also decide whether a video is broken.
        records.append(replace(video.record, num_frames=video.num_frames, scores=scores, broken=""))
    info = replace(sources.info, metrics=(TIME_TO_FAILURE,))
    return replace(sources, info=info, records=tuple(records))
