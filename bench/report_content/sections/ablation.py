"""Test each model of a report against one baseline, for `report --baseline`.

One Westfall-Young correction covers the shown models and metrics. Each total of a protocol has its own correction, over
the models. The report's other tables keep their rankings.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace

import numpy as np
import pandas as pd

from bench._system.console import escape_text
from bench.analysis.dataframes.comparisons import (
    as_tested,
    compare_values,
    compare_with_baseline,
    pair_scores,
    pair_values,
    paired_values,
    prompt_codes,
)
from bench.analysis.exclusion_rules.flags import FlagKind
from bench.analysis.exclusions import PROTOCOL_CAUSES, Exclusion, Output, find_obstacle, select_exclusions
from bench.analysis.ranking.broken_pairs import find_broken_pairs, tie_broken_pairs
from bench.analysis.ranking.rows import TableRow, has_any_mean
from bench.analysis.records.selection import find_shown_model, list_selected_names
from bench.analysis.results import Results
from bench.analysis.stats.total_shares import split_for_paired_test, split_total
from bench.analysis.temporal.windows import column_metric, column_reading
from bench.analysis.titles import list_column_titles
from bench.errors import ConfigError
from bench.report_content.sections.ablation_blocks import build_blocks
from bench.report_content.sections.ablation_content import Ablation, AblationColumn
from bench.report_content.sections.main_columns import find_table_1_columns
from bench.report_content.sections.protocol_results.ranking import translate_exclusions
from bench.report_content.sections.protocol_results.table import ProtocolTable
from bench.report_content.sections.protocol_results.values import expand_column
from bench.report_content.sections.report import MainTable, Report
from bench.report_content.sections.report_options import ReportOptions
from metrics.api import MetricInfo


def build_ablation(report: Report, options: ReportOptions) -> Ablation | None:
    """Return the ablation that the options ask for, if any.

    Raises:
        ConfigError: The baseline is unknown or has no video, or there is nothing to compare with it.
    """
    if not options.baseline:
        return None
    exclusions = report.results.find_exclusions(Output.ABLATION)
    baseline, variants = _select_models(report, options)
    baseline, *variants = (_apply_exclusions(row, exclusions, baseline.method) for row in (baseline, *variants))
    columns = list(_list_columns(report, baseline, variants, options.metrics))
    if not columns:
        raise ConfigError("--baseline needs a metric that ranks models. Score one, or name it in --metrics")

    prompts = prompt_codes(report.results.scores_with(()))
    family = [pair for column in columns if not column.is_total for pair in column.scores.items()]
    totals = {
        column.info.name: {
            (method, baseline.method): np.stack([paired.new, paired.old])
            for method, paired in column.scores.items()
            if paired.num_pairs
        }
        for column in columns
        if column.is_total
    }
    tests = [
        compare_with_baseline(family, baseline.method, prompts),
        compare_values(totals, prompts).assign(is_range=False),
    ]
    blocks = build_blocks(baseline, variants, columns, prompts)
    return Ablation(baseline, tuple(variants), tuple(columns), pd.concat(tests, ignore_index=True), blocks)


def _apply_exclusions(row: TableRow, exclusions: Sequence[Exclusion], baseline: str) -> TableRow:
    """Return a row with the ablation's exclusions. Of those on pairs, only the pairs with the baseline matter."""
    own = []
    for exclusion in select_exclusions(exclusions, row.method):
        rivals = exclusion.rivals if row.method == baseline else exclusion.rivals & {baseline}
        if rivals or not exclusion.rivals:
            own.append(replace(exclusion, rivals=rivals))
    flags = tuple(flag for flag in row.flags if flag.kind is not FlagKind.UNFINISHED)
    return replace(row, exclusions=tuple(own), flags=flags)


def _select_models(report: Report, options: ReportOptions) -> tuple[TableRow, list[TableRow]]:
    """Return the baseline and the other models. Trivial baselines and the ground truth need `--methods`."""
    rows = report.ordered_rows
    titles = [(row.method, row.title) for row in rows]
    method = find_shown_model(options.baseline, titles, report.results.sources.stored_titles)
    baseline = next((row for row in rows if row.method == method), None)
    option = f"--baseline {escape_text(options.baseline)}"
    if baseline is None:
        problem = "not among the models of --methods" if options.methods else "unknown model"
        names = [name if title == name else f"{name} ({escape_text(title)})" for name, title in titles]
        raise ConfigError(f"{option}: {problem}. Available: {', '.join(names)}")
    if not baseline.ok:
        raise ConfigError(f"{option}: this model has no finished video. Finish its run, or choose another baseline")

    variants = [row for row in rows if row is not baseline and (row.is_model or options.methods)]
    if not any(row.ok for row in variants):
        raise ConfigError(
            f"{option}: no other model has a finished video. Add its results folder, or name it in --methods"
        )
    return baseline, variants


def _list_columns(
    report: Report, baseline: TableRow, variants: Sequence[TableRow], selection: str
) -> Iterator[AblationColumn]:
    """Yield the columns of `--metrics`, or else those of the protocol or of Table 1, or else all ranking metrics."""
    metrics = [column for column in report.columns if selection or has_any_mean([baseline, *variants], column)]
    drift = report.drift_columns
    metrics = [column for column in metrics if column not in drift]
    if report.main_table is MainTable.PROTOCOL and report.protocol is not None:
        yield from _list_protocol_columns(report.protocol, report.results, baseline, variants)
        shown = {*report.protocol.columns, *(column.metric for column in report.protocol.columns.values())}
        named = list_selected_names(selection, list_column_titles(report.info)) - shown
        metrics = [column for column in metrics if column_metric(column.name) in named]
        drift = ()  # The protocol's table has it.
    elif not selection and report.main_table is MainTable.TABLE_1:
        metrics = list(find_table_1_columns(report.results, report.columns))
    elif not selection:
        metrics = [column for column in metrics if column.better != "neither"]

    results = report.drift.results if report.drift else report.results
    table = results.scores_with({column_reading(column.name) for column in (*metrics, *drift)})
    for metric in (*metrics, *drift):
        scores = {}
        for method in _list_comparable(metric, baseline, variants):
            pair = (baseline.method, method)
            paired = pair_scores(table, as_tested(metric), pair, results.durations)
            scores[method] = tie_broken_pairs(paired, find_broken_pairs(results, pair))
        rows = {row.method: row for row in (baseline, *variants)}
        values = dict(zip(rows, paired_values(table, metric.name, list(rows)), strict=True))
        yield AblationColumn(metric, rows, scores, values)


def _list_protocol_columns(
    table: ProtocolTable, results: Results, baseline: TableRow, variants: Sequence[TableRow]
) -> Iterator[AblationColumn]:
    """Yield the columns of a protocol. A total is tested in the table's unit, and other columns in their own."""
    ranking = table.ranking
    assert ranking is not None
    rows = _select_protocol_rows(table, [baseline, *variants])
    scored = [rows[row.method] for row in variants if row.method in rows]
    own_values = next(row.columns for row in table.rows if row.method == baseline.method)
    prompts = prompt_codes(results.scores_with(()))

    for name, terms in ranking.terms.items():
        info = ranking.columns[name].column
        is_total = info in ranking.totals
        scale = abs(own_values[name].scale) if name in own_values and not is_total else 1.0
        formula = expand_column(table.protocol, name).formula
        whole = {}
        if formula is not None:
            for method, own in terms.items():
                whole[method] = split_total(formula, own[None])[0] if is_total else own[0] / scale
        scores = {}
        for method in _list_comparable(info, rows[baseline.method], scored):
            if formula is None or not {baseline.method, method} <= terms.keys():
                continue
            values = np.stack([terms[baseline.method], terms[method]])
            values = split_for_paired_test(formula, values, prompts) if is_total else values[:, 0] / scale
            broken_pairs = find_broken_pairs(results, (baseline.method, method))
            scores[method] = tie_broken_pairs(pair_values(info, values), broken_pairs)
        yield AblationColumn(info, rows, scores, whole, scale, is_from_protocol=True, is_total=is_total)


def _select_protocol_rows(table: ProtocolTable, models: Sequence[TableRow]) -> dict[str, TableRow]:
    """Return the protocol's rows of some models, with the exclusions of these models in its columns."""
    assert table.ranking is not None
    tested_rows = table.ranking.tested_rows
    values = {row.method: row.columns for row in table.rows}
    rows = {}
    for model in (model for model in models if model.method in tested_rows):
        row = tested_rows[model.method]
        exclusions = translate_exclusions(table.protocol, model.exclusions, values[model.method])
        exclusions += tuple(own for own in row.exclusions if own.cause in PROTOCOL_CAUSES)
        rows[model.method] = replace(row, exclusions=exclusions)
    return rows


def _list_comparable(column: MetricInfo, baseline: TableRow, variants: Sequence[TableRow]) -> list[str]:
    """Return the methods that can be tested against the baseline. A diagnostic metric has no tests."""
    if column.better == "neither":
        return []
    return [
        row.method
        for row in variants
        if not find_obstacle((*baseline.exclusions, *row.exclusions), (baseline.method, row.method), column.name)
    ]
