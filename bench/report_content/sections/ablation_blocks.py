"""Divide an ablation into blocks, so that each difference covers the same videos as the two means beside it."""

import math
from collections.abc import Sequence
from dataclasses import replace

import numpy as np
from numpy.typing import NDArray

from bench.analysis.dataframes.comparisons import as_tested
from bench.analysis.metric_names import is_survival_time
from bench.analysis.ranking.rows import TableRow
from bench.analysis.stats.intervals import DECIBELS, Array, Summary, summarize_decibels, summarize_rows
from bench.analysis.stats.joint_test import mean_over_prompts
from bench.report_content.sections.ablation_content import AblationBlock, AblationColumn


def build_blocks(
    baseline: TableRow, variants: Sequence[TableRow], columns: Sequence[AblationColumn], prompts: Sequence[int]
) -> tuple[AblationBlock, ...]:
    """Group the variants whose tests use the same scores of the baseline. Those without any test come last.

    Args:
        baseline: The row of the baseline.
        variants: The other rows.
        columns: The columns, with the paired scores.
        prompts: [videos] The prompt of each pair of videos.
    """
    groups: list[list[TableRow]] = []
    untested = []
    for row in variants:
        if not _find_sample(columns, [row], len(prompts)).any():
            untested.append(row)
        elif group := next((own for own in groups if _fits(columns, own, row, len(prompts))), None):
            group.append(row)
        else:
            groups.append([row])
    blocks = [_build_block(baseline, group, columns, prompts) for group in groups]
    if not untested:
        return tuple(blocks)
    rows = (*([] if blocks else [baseline]), *untested)
    return (*blocks, AblationBlock(rows, {column.info.name: column.rows for column in columns}, 0, 0))


def _get_baseline_scores(column: AblationColumn, rows: Sequence[TableRow]) -> Array | None:
    """Return the baseline's scores in the first test of some rows, or None if they have no test in a column."""
    tested = (column.scores[row.method] for row in rows if row.method in column.scores)
    return next((paired.old for paired in tested if paired.num_pairs), None)


def _find_sample(columns: Sequence[AblationColumn], rows: Sequence[TableRow], size: int) -> NDArray[np.bool]:
    """Return for each pair of videos whether some rows are tested on it, in any column."""
    sample = np.zeros(size, dtype=bool)
    for column in columns:
        if (scores := _get_baseline_scores(column, rows)) is not None:
            sample |= np.isfinite(scores)
    return sample


def _fits(columns: Sequence[AblationColumn], group: Sequence[TableRow], row: TableRow, size: int) -> bool:
    """Return whether one row of the baseline serves both a group of variants and another variant."""
    for column in columns:
        usual, own = _get_baseline_scores(column, group), _get_baseline_scores(column, [row])
        if usual is None or own is None:
            continue
        if column.is_total:  # The shares of a total depend on both models, but their mean does not.
            is_same = np.array_equal(np.isnan(usual), np.isnan(own)) and math.isclose(*np.nanmean([usual, own], axis=1))
        else:
            is_same = np.array_equal(usual, own, equal_nan=True)
        if not is_same:
            return False
    return np.array_equal(_find_sample(columns, group, size), _find_sample(columns, [row], size))


def _build_block(
    baseline: TableRow, variants: Sequence[TableRow], columns: Sequence[AblationColumn], prompts: Sequence[int]
) -> AblationBlock:
    sample = _find_sample(columns, variants, len(prompts))
    num_videos = int(sample.sum())
    rows = [baseline, *variants]
    means: dict[str, dict[str, TableRow]] = {}
    for column in columns:
        name = column.info.name
        means[name] = {}
        for method in (row.method for row in rows if row.method in column.rows):
            values = _select_values(column, method, baseline, variants, sample)
            row = _with_count(column.rows[method], num_videos)
            summary = _summarize(column, row.scores[name], column.values.get(method), values, prompts)
            means[name][method] = replace(row, scores={**row.scores, name: summary})
    num_prompts = len(set(np.array(prompts)[sample]))
    return AblationBlock(tuple(_with_count(row, num_videos) for row in rows), means, num_videos, num_prompts)


def _with_count(row: TableRow, count: int) -> TableRow:
    return replace(row, ok=count, planned=count, usual_count=count, largest_count=count)


def _select_values(
    column: AblationColumn, method: str, baseline: TableRow, variants: Sequence[TableRow], sample: NDArray[np.bool]
) -> Array | None:
    """Return a model's tested scores or else its scores on a block's videos. None if only its mean is known."""
    if method == baseline.method:
        tested = _get_baseline_scores(column, variants)
    else:
        paired = column.scores.get(method)
        tested = paired.new if paired is not None and paired.num_pairs else None
    if tested is None and method in column.values:
        return np.where(sample, column.values[method], np.nan)
    return tested


def _summarize(
    column: AblationColumn, whole: Summary, all_values: Array | None, values: Array | None, prompts: Sequence[int]
) -> Summary:
    """Summarize some scores with the weights of the test. If they give the same mean as all, keep the table's."""
    if values is None:
        return whole
    info = as_tested(column.info)
    mean = mean_over_prompts(info, values, prompts)
    if all_values is not None and mean is not None and np.array_equal(np.isfinite(values), np.isfinite(all_values)):
        # A result file states its mean, and the median of a survival time comes from the survival curve.
        whole_mean = np.nanmean(all_values) if column.is_from_protocol else whole.mean
        if whole_mean is not None and math.isclose(mean, whole_mean):
            return whole
    summarize = summarize_decibels if info.unit == DECIBELS else summarize_rows
    (summary,) = summarize(column.scale * values[None], prompts, intervals=False)
    median = None if is_survival_time(column.info) else summary.median  # The plain one may be the length of a video.
    return replace(summary, mean=None if mean is None else column.scale * mean, median=median)
