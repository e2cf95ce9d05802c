"""Assemble a scorecard: its rows, its verdict and its notes."""

from collections.abc import Mapping, Sequence

import pandas as pd

from bench.analysis.model_events.pooling import ModelEvent
from bench.analysis.ranking.marks import Ranking
from bench.analysis.ranking.rows import TableRow
from bench.analysis.ranking.stability_order import summarize_stability
from bench.analysis.records.failure_column import describe_unchecked_videos
from bench.analysis.results import Results
from bench.report_content.scorecard import verdict_notes
from bench.report_content.scorecard.card import Scorecard, build_rows
from bench.report_content.scorecard.review_summary import ReviewSummary
from bench.report_content.scorecard.verdict import write_verdict
from bench.report_content.sentences.detector import (
    advise_on_detector,
    describe_accuracy_by_length,
    describe_checks,
    describe_detector,
    warn_about_bars,
)
from bench.report_content.sentences.event_descriptions import describe_model_events
from bench.report_content.sentences.notes import Note, make_remarks, make_warnings
from metrics.api import MetricInfo
from metrics.failures.time_to_failure import TIME_TO_FAILURE


def build_scorecard(
    results: Results,
    *,
    table: Sequence[TableRow],
    columns: Sequence[MetricInfo],
    rankings: Mapping[str, Ranking],
    comparisons: pd.DataFrame,
    events: Sequence[ModelEvent],
    review: ReviewSummary | None,
    with_verdict: bool,
) -> Scorecard:
    """Return the verdict, the rows and the notes.

    Args:
        results: The records and their DataFrames.
        table: The rows of the results table, in the order of the scorecard.
        columns: The columns of the scorecard. Empty if it is about the time to failure.
        rankings: The ranking of each column of the report.
        comparisons: The paired tests.
        events: The events that a model shows under different prompts.
        review: The result of a blind review, if there is one.
        with_verdict: False if the scorecard only supplies the findings of Table 1.
    """
    records = results.records
    rows = build_rows(table, summarize_stability(results, table), events, records)
    contests = [rankings[column.name] for column in columns]
    failures = rankings.get(TIME_TO_FAILURE.name, Ranking(TIME_TO_FAILURE))

    qualifications = []
    if with_verdict and columns:
        qualifications = verdict_notes.qualify_winners(rows, contests, results)
    elif with_verdict:
        failed_in_review = review.failed_methods if review else ()
        qualifications = list(verdict_notes.qualify_failures(rows, failures, comparisons, results, failed_in_review))

    titles = {row.method: row.title for row in table}
    limits = [
        *describe_unchecked_videos(results.records),
        verdict_notes.describe_jumps_at_switches(records),
        warn_about_bars(records),
    ]
    checks = [describe_checks(records), " ".join(describe_accuracy_by_length(records, table))]
    checks.append(advise_on_detector(records, results.info))
    scorecard = Scorecard(
        verdict=write_verdict(rows, contests, failures, comparisons, results) if with_verdict else "",
        columns=tuple(columns),
        rows=rows,
        notes=(
            *make_warnings(*limits, *qualifications),
            *(Note(text, is_warning=with_verdict) for text in checks if text),
            *make_remarks(*describe_model_events(events, titles)),
            *make_remarks(verdict_notes.describe_borderline(rows), describe_detector(records)),
        ),
    )
    return review.add_to(scorecard) if review else scorecard
