"""Summarize a blind review with the means, tests and verdict of the automatic time to failure, and compare the two."""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import Enum
from functools import cached_property

import pandas as pd

from bench._system.console import count_noun, pluralize
from bench.analysis.dataframes.comparisons import compare_pairs
from bench.analysis.dataframes.summary import index_summaries
from bench.analysis.exclusions import OTHER_FORMATS, Cause
from bench.analysis.ranking.marks import Ranking, rank_columns, withhold_tests
from bench.analysis.ranking.rows import TableRow, ranked_methods
from bench.analysis.ranking.stability_order import ModelStability
from bench.analysis.records.reviewed_times import (
    REVIEWED_METRIC,
    ReviewedVideo,
    Reviews,
    build_reviewed_sources,
    combine_reviews,
    read_stored_reviews,
)
from bench.analysis.results import Results
from bench.analysis.stats.intervals import NO_SUMMARY
from bench.analysis.temporal.survival_times import VideoStability, read_model_stability, read_record_stability
from bench.analysis.temporal.windows import VIDEO
from bench.report_content.scorecard.card import Scorecard, ScorecardRow
from bench.report_content.scorecard.verdict import judge_failures
from bench.report_content.sentences.notes import make_warnings
from metrics.failures.time_to_failure import TIME_TO_FAILURE

MAX_SECONDS_APART = 3.0
"""The review and the automatic checks agree on a failure if their times differ by at most this much."""

COMBINATION_RULE = "A video fails as soon as at least half of its reviewers have marked a failure."


class Outcome(Enum):
    """The outcome of comparing the review with the automatic checks on one video. The value describes it."""

    AGREE = "in both or in neither"
    ONLY_REVIEW = "only in the review"
    ONLY_AUTOMATIC = "only in the checks"
    OTHER_TIME = f"over {MAX_SECONDS_APART:g} s apart"


@dataclass(frozen=True)
class ComparedVideo:
    """A video with both verdicts. Both cover only the frames that its reviewers saw."""

    video: ReviewedVideo
    reviewed: VideoStability
    automatic: VideoStability

    @property
    def outcome(self) -> Outcome:
        """How the verdicts compare. Only the times count, because one event often fits several kinds of failure."""
        if self.automatic.onset is None:
            return Outcome.AGREE if self.reviewed.onset is None else Outcome.ONLY_REVIEW
        if self.reviewed.onset is None:
            return Outcome.ONLY_AUTOMATIC
        seconds_apart = round(abs(self.reviewed.onset - self.automatic.onset), 6)
        return Outcome.AGREE if seconds_apart <= MAX_SECONDS_APART else Outcome.OTHER_TIME


@dataclass(frozen=True, eq=False)
class ReviewSummary:
    """The result of a blind review. Without a finished prompt, it has only `reviews`.

    Attributes:
        reviews: The answers.
        rows: The reviewed failures and time of each model, by method.
        ranking: Their ranking on that time.
        claim: Which model lasts longest in the review, and whether that is significant.
        comparisons: The paired tests on the reviewed time. See `bench.analysis.dataframes.comparisons`.
        compared: The reviewed videos that also have an automatic time to failure.
    """

    reviews: Reviews
    rows: Mapping[str, ScorecardRow] = field(default_factory=dict)
    ranking: Ranking = field(default_factory=lambda: Ranking(TIME_TO_FAILURE))
    claim: str = ""
    comparisons: pd.DataFrame = field(default_factory=pd.DataFrame)
    compared: tuple[ComparedVideo, ...] = ()

    @property
    def scope(self) -> str:
        """The size of the review, such as "6 prompts, 2 reviewers"."""
        return f"{count_noun(self.reviews.num_prompts, 'prompt')}, {count_noun(self.reviews.num_reviewers, 'reviewer')}"

    @property
    def failed_methods(self) -> list[str]:
        """The models with a reviewed failure."""
        return [method for method, row in self.rows.items() if row.stability and row.stability.onsets]

    @cached_property
    def automatic_rows(self) -> dict[str, ScorecardRow]:
        """The automatic failures and time of each model on the reviewed videos only, by method."""
        videos: dict[str, dict[str, VideoStability]] = {}
        for compared in self.compared:
            record = compared.video.record
            videos.setdefault(record.method, {})[record.key] = compared.automatic
        rows = {}
        for method, own_videos in videos.items():
            row = self.rows[method].model
            rows[method] = _build_scorecard_row(row, ModelStability(own_videos, row))
        return rows

    @property
    def disagreements(self) -> list[ComparedVideo]:
        """The videos on which the review and the automatic checks disagree, grouped by outcome."""
        outcomes = [outcome for outcome in Outcome if outcome is not Outcome.AGREE]
        return [video for outcome in outcomes for video in self.compared if video.outcome is outcome]

    @property
    def agreement(self) -> str:
        """One sentence on how often the review agrees with the automatic checks. Empty if no video has both."""
        if not self.compared:
            return ""
        counts = Counter(video.outcome for video in self.disagreements)
        sentence = f"Review and checks agree on {self._format_agreeing_videos()}"
        clauses = [f"{count} {pluralize(count, 'fails', 'fail')} {outcome.value}" for outcome, count in counts.items()]
        return f"{sentence}; {', '.join(clauses)}." if clauses else f"{sentence}."

    def _format_agreeing_videos(self) -> str:
        num_agreeing = len(self.compared) - len(self.disagreements)
        return f"{num_agreeing} of {count_noun(len(self.compared), 'video')}"

    @property
    def uncounted_notes(self) -> list[str]:
        """A sentence for each reason why stored answers do not count."""
        notes = []
        if count := self.reviews.num_unfinished:
            notes.append(
                f"{count_noun(count, 'answer')} of the blind review will count once the same reviewer has seen "
                "all videos of the prompt."
            )
        if count := self.reviews.num_partial:
            notes.append(
                f"{count_noun(count, 'answer')} of the blind review {pluralize(count, 'covers', 'cover')} only the "
                "start of a video. Pass the `--seconds` or `--frames` of the reviewed report to `report`."
            )
        return notes

    def add_to(self, scorecard: Scorecard) -> Scorecard:
        """Return a scorecard with the notes on the review."""
        result = "No prompt of the blind review is finished yet."
        if self.rows:
            result = f"Blind review ({self.scope}): {self.claim}."
        if self.rows and scorecard.verdict and not scorecard.columns:
            scorecard = replace(scorecard, verdict=f"Automatic checks: {scorecard.verdict}")
        notes = make_warnings(result, self.agreement, *self.uncounted_notes)
        return replace(scorecard, notes=(*notes, *scorecard.notes))


def summarize_review(results: Results, table: Sequence[TableRow]) -> ReviewSummary | None:
    """Return the review of a table's videos, or None if its results folders have no answer on them."""
    stored = read_stored_reviews(results.sources)
    if not stored:
        return None
    reviews = combine_reviews(results.records, results.method_infos, stored)
    if not reviews.videos:
        return ReviewSummary(reviews) if reviews.num_unfinished or reviews.num_partial else None
    reviewed_results = Results(build_reviewed_sources(results.sources, reviews.videos))
    models = _summarize_models(reviewed_results, table)
    comparisons = _compare_models(models, reviewed_results)
    reviewed_rows = {model.row.method: _build_scorecard_row(model.row, model) for model in models}
    # The claim must not extend to a model that has none of the finished prompts.
    rows = [*reviewed_rows.values(), *_build_unreviewed_rows(table, reviewed_rows.keys())]
    (ranking,) = rank_columns([row.model for row in rows], [TIME_TO_FAILURE], comparisons).values()
    return ReviewSummary(
        reviews,
        rows=reviewed_rows,
        ranking=ranking,
        claim=judge_failures(rows, ranking, comparisons, reviewed_results),
        comparisons=comparisons.assign(metric=REVIEWED_METRIC),
        compared=_compare_verdicts(reviews.videos, models),
    )


def _compare_models(models: Sequence[ModelStability], reviewed: Results) -> pd.DataFrame:
    """Return the paired tests on the reviewed time to failure."""
    rows = [model.row for model in models]
    methods = ranked_methods(rows, [TIME_TO_FAILURE])
    tests = compare_pairs(methods, [TIME_TO_FAILURE], reviewed.scores_with([VIDEO]), durations=reviewed.durations)
    return withhold_tests(tests, rows)


def _build_unreviewed_rows(table: Sequence[TableRow], reviewed_methods: Collection[str]) -> list[ScorecardRow]:
    """Return a row without a time to failure for each compared model that has videos, but no reviewed one."""
    unreviewed = [row for row in table if row.is_model and row.ok and row.method not in reviewed_methods]
    return [_build_scorecard_row(replace(row, scores={TIME_TO_FAILURE.name: NO_SUMMARY}), None) for row in unreviewed]


def _build_scorecard_row(row: TableRow, stability: ModelStability | None) -> ScorecardRow:
    return ScorecardRow(row, stability, motion=None, findings=())


def _summarize_models(reviewed: Results, table: Sequence[TableRow]) -> list[ModelStability]:
    """Return the reviewed videos of each model that has some. A model that hardly moves still cannot win."""
    means = index_summaries(reviewed.summary_with([VIDEO]), [VIDEO])
    models = []
    for row in table:
        statistics = read_model_stability(reviewed.finished(row.method))
        if statistics is None:
            continue
        # Reviewers look for every kind of failure, whichever metrics and settings a model was scored with.
        videos = {key: replace(video, has_degradation_score=True) for key, video in statistics.videos.items()}
        scores = {TIME_TO_FAILURE.name: means[TIME_TO_FAILURE.name, row.method, 0]}
        reviewed_row = row.without_exclusions(Cause.OTHER_SETTINGS, Cause.NO_DEGRADATION_SCORE, *OTHER_FORMATS)
        models.append(ModelStability(videos, replace(reviewed_row, scores=scores)))
    return models


def _compare_verdicts(videos: Sequence[ReviewedVideo], models: Sequence[ModelStability]) -> tuple[ComparedVideo, ...]:
    """Pair each reviewed video with its automatic verdict, limited to the frames that the reviewers saw."""
    by_key = {key: video for model in models for key, video in model.videos.items()}
    compared = []
    for video in videos:
        automatic = read_record_stability(video.record)
        if automatic is None:
            continue
        reviewed = by_key[video.record.key]
        if automatic.onset is not None and automatic.onset >= reviewed.length:
            automatic = replace(automatic, onset=None, cause="")
        compared.append(ComparedVideo(video, reviewed, replace(automatic, length=reviewed.length)))
    return tuple(compared)
