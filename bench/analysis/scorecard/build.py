"""Assemble a scorecard, and put its notes in the order of their importance."""

from collections.abc import Iterable, Sequence

import pandas as pd

from bench.analysis.dataframes.comparisons import has_too_few_prompts
from bench.analysis.metric_names import is_time_to_failure
from bench.analysis.model_events.pooling import ModelEvent
from bench.analysis.ranking.rows import TableRow
from bench.analysis.ranking.stability import summarize_stability
from bench.analysis.records.time_to_failure import list_limiting_scores
from bench.analysis.results import Results
from bench.analysis.scorecard import notes
from bench.analysis.scorecard.card import MAX_SHOWN_FINDINGS, Scorecard, build_rows
from bench.analysis.scorecard.findings import name_counted_event
from bench.analysis.scorecard.review import ReviewSummary
from bench.analysis.scorecard.verdict import write_verdict
from bench.analysis.sentences.caveats import warn_about_scores
from bench.analysis.sentences.detector import (
    advise_on_detector,
    describe_accuracy_by_length,
    describe_checks,
    describe_detector,
    warn_about_bars,
)
from bench.analysis.sentences.formulas import explain_formulas
from bench.analysis.sentences.model_events import describe_model_events
from bench.analysis.sentences.scope import describe_toys
from metrics.api import MetricInfo


def build_scorecard(
    results: Results,
    *,
    table: Sequence[TableRow],
    main_columns: Sequence[MetricInfo],
    comparisons: pd.DataFrame,
    events: Sequence[ModelEvent],
    warnings: Sequence[str],
    remarks: Sequence[str],
    review: ReviewSummary | None = None,
) -> Scorecard:
    """Return the verdict, the rows and the notes.

    Args:
        results: The records and their DataFrames.
        table: The rows of the results table, in the order of the scorecard.
        main_columns: The columns of the scorecard. Empty if it is about the time to failure.
        comparisons: The paired tests.
        events: The events that a model shows under different prompts.
        warnings: Further warnings without which the scorecard would be misread.
        remarks: Further notes of little importance.
        review: The result of a blind review, if there is one.
    """
    records = results.records
    rows = build_rows(table, summarize_stability(results, table), events, records)
    shown = main_columns or [metric for metric in results.info.metrics if is_time_to_failure(metric)]
    titles = {row.method: row.title for row in table}
    findings = {row.model.method: row.findings for row in rows}
    named_events = [event for event in events if name_counted_event(event) in findings[event.method]]
    unnamed_events = [event for event in events if event not in named_events]
    shown_findings = {method: texts[:MAX_SHOWN_FINDINGS] for method, texts in findings.items()}
    main_events = [event for event in events if name_counted_event(event) in shown_findings[event.method]]
    further_events = [event for event in events if event not in main_events]

    has_table_1 = any(row.is_in_table_1 for row in table)
    if main_columns:
        baseline_wins = {} if has_table_1 else notes.find_baseline_wins(rows, shown, comparisons)  # Table 1 has them.
        qualifications = [
            notes.describe_baseline_wins(baseline_wins),
            *notes.describe_losses_of_winners(rows, shown, comparisons, results),
        ]
    else:
        failed_in_review = review.failed_methods if review else ()
        qualifications = list(notes.qualify_failures(rows, comparisons, results, failed_in_review))

    score_warnings = [*warn_about_scores(table, shown, records), *warnings, *list_limiting_scores(results.sources)]
    score_warnings += [notes.describe_jumps_at_switches(records), warn_about_bars(records)]
    detector_advice = advise_on_detector(records, results.info)
    notes_on_checks = [describe_checks(records), " ".join(describe_accuracy_by_length(records, table)), detector_advice]
    notes_on_detector = [notes.describe_borderline(rows), describe_detector(records)]
    all_notes = [  # The most important note comes first.
        describe_toys(table, shown, records),
        *score_warnings,
        *qualifications,
        *notes_on_checks,
        *describe_model_events(further_events, titles, also=True),
        *notes_on_detector,
        *describe_model_events(main_events, titles),
        *remarks,
    ]
    minor_notes = [detector_advice, *notes_on_detector, *describe_model_events(main_events, titles)]
    if not main_columns and len(comparisons) and has_too_few_prompts(comparisons):
        minor_notes += qualifications  # There is no lead to qualify.
    num_models = sum(row.is_model and row.ok > 0 for row in table)
    scorecard = Scorecard(
        verdict="" if has_table_1 and num_models > 1 else write_verdict(rows, main_columns, comparisons, results),
        columns=tuple(main_columns),
        rows=rows,
        all_notes=_list_distinct(all_notes),
        warnings=_list_distinct(score_warnings),
        qualifications=_list_distinct([*qualifications, *remarks]),
        minor_notes=_list_distinct(minor_notes),
        notes_on_checks=_list_distinct([*notes_on_checks, *notes_on_detector]),
        notes_on_events=_list_distinct(describe_model_events(unnamed_events, titles, also=True)),
        formula_legend=explain_formulas(main_columns, records),
    )
    return review.add_to(scorecard) if review else scorecard


def _list_distinct(sentences: Iterable[str]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(filter(None, sentences)))
