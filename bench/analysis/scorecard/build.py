"""Assemble a scorecard, and put its notes in the order of their importance."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import pandas as pd

from bench.analysis.metric_names import STABILITY_METRICS
from bench.analysis.model_events.pooling import ModelEvent
from bench.analysis.ranking.rows import TableRow
from bench.analysis.ranking.stability import summarize_stability
from bench.analysis.results import Results
from bench.analysis.scorecard import notes
from bench.analysis.scorecard.card import Scorecard, ScorecardRow, build_rows
from bench.analysis.scorecard.verdict import write_verdict
from bench.analysis.sentences.caveats import warn_about_scores
from bench.analysis.sentences.detector import (
    advise_on_detector,
    describe_accuracy_by_length,
    describe_checks,
    describe_detector,
)
from bench.analysis.sentences.model_events import describe_model_events, name_event
from bench.analysis.sentences.scope import describe_toys
from metrics.api import MetricInfo


@dataclass(frozen=True, eq=False)
class ScorecardInput:
    """The parts of a report from which its scorecard follows.

    Attributes:
        results: The records and their DataFrames.
        table: The rows of the results table, in the order of the scorecard.
        columns: All columns of that table.
        main_columns: The columns of the scorecard. Empty if it is about the time to failure.
        comparisons: The paired tests.
        events: The events that a model shows under different prompts.
        warnings: Further warnings without which the scorecard would be misread.
        remarks: Further notes of little importance.
    """

    results: Results
    table: Sequence[TableRow]
    columns: Sequence[MetricInfo]
    main_columns: Sequence[MetricInfo]
    comparisons: pd.DataFrame
    events: Sequence[ModelEvent]
    warnings: Sequence[str]
    remarks: Sequence[str]


def build_scorecard(source: ScorecardInput) -> Scorecard:
    """Return the verdict, the rows and the notes."""
    results = source.results
    rows = build_rows(source.table, summarize_stability(results, source.table), source.events, results.records)
    verdict = write_verdict(rows, source.main_columns, source.comparisons, results)
    distinct_notes = dict.fromkeys(filter(None, _write_notes(source, rows)))
    return Scorecard(verdict, tuple(source.main_columns), rows, tuple(distinct_notes))


def _write_notes(source: ScorecardInput, rows: Sequence[ScorecardRow]) -> Iterator[str]:
    """Yield every note, the most important first. A note may be empty, or repeat an earlier one."""
    records = source.results.records
    shown = source.main_columns or [column for column in source.columns if column.name in STABILITY_METRICS]
    hidden = [column for column in source.columns if column not in shown]
    titles = {row.method: row.title for row in source.table}
    main_findings = {row.model.method: row.findings[:1] for row in rows}
    other_events = [event for event in source.events if name_event(event) not in main_findings[event.method]]

    # Warnings on what the scorecard shows.
    yield describe_toys(source.table, shown, records)
    yield from warn_about_scores(source.table, shown, records)
    yield from source.warnings

    # How far the verdict can be trusted.
    if source.main_columns:
        yield notes.describe_baseline_wins(rows, shown, source.comparisons)
        yield from notes.describe_losses_of_winners(rows, shown, source.comparisons, source.results)
    else:
        yield from notes.qualify_failures(rows, source.comparisons, source.results)
    yield describe_checks(records)
    yield " ".join(describe_accuracy_by_length(records))
    yield advise_on_detector(records)

    # Findings for which the rows have no room, and warnings on the other columns.
    yield from describe_model_events(other_events, titles, also=True)
    yield notes.describe_borderline(rows)
    yield describe_detector(records)
    yield from describe_model_events([event for event in source.events if event not in other_events], titles)
    yield from warn_about_scores(source.table, hidden, records)
    yield from source.remarks
