"""Lay out the result of a blind review for the page: its notes, comments and disagreements with the checks."""

from collections.abc import Mapping
from dataclasses import dataclass

from bench._system.console import count_noun, to_one_line
from bench.analysis.dataframes.comparisons import name_test, significant_pairs
from bench.report_content.scorecard.review_summary import ComparedVideo, ReviewSummary
from bench.report_content.sections.failed_videos import CONTEXT_SECONDS
from bench.report_content.sections.report import Report
from bench.report_content.sentences.outcomes import name_cause
from bench.reporting.html.previews import Preview, Previews
from bench.store.records import Record
from bench.store.reviews import REVIEW_KINDS, Answer


@dataclass(frozen=True)
class QuotedAnswer:
    """One reviewer's answer on one video.

    Attributes:
        record: The video.
        reviewer: The reviewer's name.
        mark: The answer in words.
        frame: The marked frame, or 0 if the video has no failure.
        comment: The reviewer's own words, or "".
    """

    record: Record
    reviewer: str
    mark: str
    frame: int
    comment: str


@dataclass(frozen=True)
class Disagreement:
    """A video on which the review and the automatic checks disagree.

    Attributes:
        record: The video.
        reviewed: The combined answer in words.
        automatic: The automatic verdict in words.
        answers: The answer of each reviewer.
        preview: The files that show the video, or None.
        link: The URL of the full-size video, or "".
        start: The second at which playback starts, just before the earlier failure.
    """

    record: Record
    reviewed: str
    automatic: str
    answers: list[QuotedAnswer]
    preview: Preview | None
    link: str
    start: float


def describe_review_results(report: Report, previews: Previews, links: Mapping[str, str]) -> dict[str, object]:
    """Return the variables of `reviewed.html.j2`. `links` has the URLs of the full-size videos."""
    review = report.review
    if review is None:
        return {"review_comments": []}
    return {
        "review_comments": [_quote_answer(*comment) for comment in review.reviews.comments],
        "review_notes": _write_notes(review),
        "disagreements": [_describe_disagreement(video, previews, links) for video in review.disagreements],
    }


def _write_notes(review: ReviewSummary) -> list[str]:
    notes = []
    shared = [video for video in review.reviews.videos if len(video.answers) > 1]
    if shared:
        num_unanimous = sum(len(video.marks) in (0, len(video.answers)) for video in shared)
        notes.append(
            f"The reviewers agree on whether a video fails for {num_unanimous} of the "
            f"{count_noun(len(shared), 'video')} that several of them saw."
        )
    if len(review.comparisons):
        num_significant = len(significant_pairs(review.comparisons))
        notes.append(
            f"Significant differences in the reviewed time: {num_significant} of "
            f"{count_noun(len(review.comparisons), 'pair')} ({name_test(review.comparisons)}; see `comparisons.csv`)."
        )
    return notes


def _describe_disagreement(compared: ComparedVideo, previews: Previews, links: Mapping[str, str]) -> Disagreement:
    record = compared.video.record
    reviewed, automatic = compared.reviewed, compared.automatic
    automatic_text = "no failure found"
    if automatic.onset is not None:
        automatic_text = f"{name_cause(automatic)} at {automatic.onset:.1f} s"
    return Disagreement(
        record=record,
        reviewed=_describe_answer(reviewed.cause, reviewed.onset),
        automatic=automatic_text,
        answers=[_quote_answer(record, *item) for item in compared.video.answers.items()],
        preview=previews.by_key.get(record.key),
        link=links.get(record.key, ""),
        start=max(0.0, min(reviewed.stable_seconds, automatic.stable_seconds) - CONTEXT_SECONDS),
    )


def _quote_answer(record: Record, reviewer: str, answer: Answer) -> QuotedAnswer:
    mark = _describe_answer(answer.kind, None if answer.frame is None else answer.frame / record.fps)
    return QuotedAnswer(record, reviewer, mark, answer.frame or 0, to_one_line(answer.comment))


def _describe_answer(kind: str, seconds: float | None) -> str:
    return "no failure" if seconds is None else f"{REVIEW_KINDS[kind]} at {seconds:.1f} s"
