"""Test models against their baselines, for `report --pair`. With `--baseline`, all pairs share one baseline.

One Westfall-Young correction covers the pairs and the shown metrics. Each total of a protocol has its own correction,
over the pairs. The report's other tables keep their rankings.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace

import numpy as np
import pandas as pd

from bench._system.console import escape_text
from bench._system.portability import join_arguments
from bench.analysis.dataframes.comparisons import (
    as_tested,
    compare_named_pairs,
    compare_values,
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
from bench.analysis.stats.intervals import Array
from bench.analysis.stats.total_shares import split_for_paired_test, split_total
from bench.analysis.temporal.windows import column_metric, column_reading
from bench.analysis.titles import list_column_titles
from bench.errors import ConfigError
from bench.report_content.sections.ablation_blocks import build_blocks
from bench.report_content.sections.ablation_content import Ablation, AblationColumn, AblationGroup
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
        ConfigError: A model is unknown, a baseline has no video, or there is nothing to compare with it.
    """
    if not options.baseline and not options.pairs:
        return None
    models = _select_models(report, options)
    metrics = _select_metrics(report, [row for group in models for row in group], options.metrics)
    prompts = prompt_codes(report.results.scores_with(()))
    groups = tuple(_build_group(report, group, metrics, prompts) for group in models)
    if not groups[0].columns:
        option = "--pair" if options.pairs else "--baseline"
        raise ConfigError(f"{option} needs a metric that ranks models. Score one, or name it in --metrics")
    return Ablation(groups, _test_groups(groups, prompts))


def _build_group(
    report: Report, models: Sequence[TableRow], metrics: Sequence[MetricInfo], prompts: Sequence[int]
) -> AblationGroup:
    """Pair the scores of a baseline, which is the first of `models`, with those of the others.

    The report's other models do not decide which pairs are comparable, since each baseline may have its own format.
    """
    methods = [row.method for row in models]
    others = {row.method for row in report.rows if row.is_model and row.method not in methods}
    exclusions = report.results.find_exclusions(Output.ABLATION, without=others)
    baseline, *variants = (_apply_exclusions(row, exclusions, methods[0]) for row in models)
    columns = tuple(_list_columns(report, baseline, variants, metrics))
    return AblationGroup(baseline, tuple(variants), columns, build_blocks(baseline, variants, columns, prompts))


def _test_groups(groups: Sequence[AblationGroup], prompts: Sequence[int]) -> pd.DataFrame:
    """Return the tests of all pairs, column by column, with the totals last."""
    family = []
    totals: dict[str, dict[tuple[str, str], Array]] = {}
    for columns in zip(*(group.columns for group in groups), strict=True):
        for group, column in zip(groups, columns, strict=True):
            for method, paired in column.scores.items():
                pair = (method, group.baseline.method)
                if not column.is_total:
                    family.append((pair, paired))
                elif paired.num_pairs:
                    totals.setdefault(column.info.name, {})[pair] = np.stack([paired.new, paired.old])
    tests = [compare_named_pairs(family, prompts), compare_values(totals, prompts).assign(is_range=False)]
    return pd.concat(tests, ignore_index=True)


def _apply_exclusions(row: TableRow, exclusions: Sequence[Exclusion], baseline: str) -> TableRow:
    """Return a row with the ablation's exclusions. Of those on pairs, only the pairs with the baseline matter."""
    own = []
    for exclusion in select_exclusions(exclusions, row.method):
        rivals = exclusion.rivals if row.method == baseline else exclusion.rivals & {baseline}
        if rivals or not exclusion.rivals:
            own.append(replace(exclusion, rivals=rivals))
    flags = tuple(flag for flag in row.flags if flag.kind is not FlagKind.UNFINISHED)
    return replace(row, exclusions=tuple(own), flags=flags)


def _select_models(report: Report, options: ReportOptions) -> list[list[TableRow]]:
    """Return the rows of each group: its baseline, and then the other models in the order of the table."""
    if options.baseline and options.pairs:
        raise ConfigError("--baseline and --pair both choose the pairs to test. Use only one of them")
    rows = report.ordered_rows
    if options.baseline:  # Trivial baselines and the ground truth need `--methods`.
        option = f"--baseline {escape_text(options.baseline)}"
        baseline = _find_model(report, options.baseline, option, options)
        variants = [row for row in rows if row is not baseline and (row.is_model or options.methods)]
        if not any(row.ok for row in variants):
            raise ConfigError(
                f"{option}: no other model has a finished video. Add its results folder, or name it in --methods"
            )
        return [[baseline, *variants]]

    pairs = _find_pairs(report, options)
    by_method = {row.method: row for row in rows}
    return [
        [by_method[method], *(row for row in rows if (row.method, method) in pairs)]
        for method in dict.fromkeys(method for _, method in pairs)
    ]


def _find_pairs(report: Report, options: ReportOptions) -> list[tuple[str, str]]:
    """Return the methods of the model and of the baseline in each `--pair`."""
    pairs: list[tuple[str, str]] = []
    for names in options.pairs:
        option = escape_text(join_arguments(["--pair", *names]))
        model, baseline = (_find_model(report, name, f"{option}: {escape_text(name)}", options) for name in names)
        if model is baseline:
            raise ConfigError(f"{option}: both names are the same model. Name a model, and then its baseline")
        if (baseline.method, model.method) in pairs:
            raise ConfigError(f"{option}: another --pair has these models in the opposite order. Keep only one")
        pairs.append((model.method, baseline.method))
    return pairs


def _find_model(report: Report, name: str, option: str, options: ReportOptions) -> TableRow:
    """Return the row with a name or a title, which must have a finished video. An error starts with `option`."""
    rows = report.ordered_rows
    titles = [(row.method, row.title) for row in rows]
    method = find_shown_model(name, titles, report.results.sources.stored_titles)
    found = next((row for row in rows if row.method == method), None)
    if found is None:
        problem = "not among the models of --methods" if options.methods else "unknown model"
        names = [own if title == own else f"{own} ({escape_text(title)})" for own, title in titles]
        raise ConfigError(f"{option}: {problem}. Available: {', '.join(names)}")
    if not found.ok:
        raise ConfigError(f"{option}: this model has no finished video. Finish its run, or choose another model")
    return found


def _select_metrics(report: Report, models: Sequence[TableRow], selection: str) -> list[MetricInfo]:
    """Return the metrics of `--metrics`, or else of Table 1, or else all that rank, apart from a protocol's columns."""
    drift = report.drift_columns
    metrics = [
        column for column in report.columns if column not in drift and (selection or has_any_mean(models, column))
    ]
    if report.main_table is MainTable.PROTOCOL and report.protocol is not None:  # Its table has the drift.
        shown = {*report.protocol.columns, *(column.metric for column in report.protocol.columns.values())}
        named = list_selected_names(selection, list_column_titles(report.info)) - shown
        return [column for column in metrics if column_metric(column.name) in named]
    if not selection and report.main_table is MainTable.TABLE_1:
        metrics = list(find_table_1_columns(report.results, report.columns))
    elif not selection:
        metrics = [column for column in metrics if column.better != "neither"]
    return [*metrics, *drift]


def _list_columns(
    report: Report, baseline: TableRow, variants: Sequence[TableRow], metrics: Sequence[MetricInfo]
) -> Iterator[AblationColumn]:
    """Yield the columns of the protocol, if its table is the main one, and then those of some metrics."""
    if report.main_table is MainTable.PROTOCOL and report.protocol is not None:
        yield from _list_protocol_columns(report.protocol, report.results, baseline, variants)
    results = report.drift.results if report.drift else report.results
    table = results.scores_with({column_reading(column.name) for column in metrics})
    for metric in metrics:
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
