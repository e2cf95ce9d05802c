"""Choose the sentences that open a report, and those that follow as further findings."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

import pandas as pd

from bench.analysis.leaderboard.main_columns import find_table_1_columns
from bench.analysis.leaderboard.protocol_table import find_protocol
from bench.analysis.metric_names import HEADLINE_METRICS, STABILITY_METRICS
from bench.analysis.ranking.rows import TableRow
from bench.analysis.ranking.stability import ModelStability
from bench.analysis.results import Results
from bench.analysis.sentences.headline import describe_failures, write_headline
from bench.analysis.sentences.leaders import describe_leaders
from bench.analysis.sentences.losses import describe_losses_of_leaders, describe_losses_of_winners
from bench.analysis.sentences.ranking import describe_each_metric, describe_ranking, plan_prompts
from metrics.api import MetricInfo

MAX_HEADLINE_LINES = 3


class SummaryText(NamedTuple):
    """The sentences of a report. `bench.analysis.leaderboard.report.Report` describes the fields."""

    headline: tuple[str, ...]
    findings: tuple[str, ...]
    stability_summary: tuple[str, ...]
    leads_with_stability: bool


def write_summary(
    results: Results,
    rows: Sequence[TableRow],
    stability: Sequence[ModelStability],
    columns: Sequence[MetricInfo],
    comparisons: pd.DataFrame,
) -> SummaryText:
    """Return the summary of a table. It leads with how long the models last, unless a paper's table comes first."""
    table_1 = find_table_1_columns(results, columns)
    stability_summary: tuple[str, ...] = ()
    leads_with_stability = False
    described_metrics: Sequence[str] = ()  # The sentences on stability cover these, so the ranking leaves them out.
    if any(model.row.block == "systems" for model in stability):
        losses = describe_losses_of_leaders(results, stability)
        stability_summary = write_headline(rows, stability, columns, comparisons, losses)
        leads_with_stability = not table_1 and not _has_own_main_table(results)
        described_metrics = HEADLINE_METRICS if leads_with_stability else STABILITY_METRICS

    other_columns = [column for column in columns if column.name not in described_metrics]
    if leads_with_stability:
        lines = list(stability_summary)
    elif table_1:
        lines = list(describe_leaders(rows, table_1, comparisons))
    else:
        lines = list(describe_ranking(rows, other_columns, comparisons))
    if not leads_with_stability:
        lines.insert(1, describe_failures(rows, stability))

    details = [
        *describe_each_metric(rows, other_columns, comparisons),
        *describe_losses_of_winners(results, rows, columns, comparisons),
        *plan_prompts(rows, columns, comparisons),
    ]
    headline, findings = split_headline(lines, details)
    return SummaryText(headline, findings, stability_summary, leads_with_stability)


def split_headline(lines: Iterable[str], findings: Iterable[str]) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Return the first lines as the headline, and the other lines with those findings that the headline lacks."""
    lines = [line for line in lines if line]
    headline = lines[:MAX_HEADLINE_LINES]
    rest = []
    for sentence in (*lines[MAX_HEADLINE_LINES:], *findings):
        is_in_headline = any(sentence in line for line in headline)
        if not is_in_headline and sentence not in rest:
            rest.append(sentence)
    return tuple(headline), tuple(rest)


def _has_own_main_table(results: Results) -> bool:
    """Return whether a run follows a paper's protocol or compares with a reference, so that those scores come first."""
    names = {metric.name for metric in results.info.metrics}
    if names <= {*STABILITY_METRICS}:
        return False
    return bool(results.info.reference) or find_protocol(results.sources) is not None
