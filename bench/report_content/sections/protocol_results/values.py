"""Read the value of each video in the columns of a protocol. The table's means and all tests come from these values."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from statistics import fmean
from typing import Literal

import numpy as np
import pandas as pd

from bench._system.console import join_words
from bench.analysis.broken import penalize_lost
from bench.analysis.dataframes.comparisons import prompt_codes
from bench.analysis.protocols.deviations import find_dimension, has_dimension_tags
from bench.analysis.results import Results
from bench.analysis.stats.intervals import Array
from bench.analysis.stats.total_shares import WeightedSum
from bench.analysis.temporal.windows import VIDEO, column_metric
from bench.config.prompt import DIMENSION_PREFIX
from bench.config.protocol import MOVING, Column, Protocol
from bench.inputs.result_files.imports import PARTLY_REPLACED, ImportedResults, is_imported, is_measured
from bench.inputs.result_files.reader import (
    CLIP_GAP,
    IN_CLIP,
    LAST_FRAME,
    MAX_RATING,
    MEAN_TOLERANCE,
    STATIC_FILTER,
    Parts,
    get_video_scale,
)
from bench.inputs.result_files.suites import HELIOS, OTHER_SUITES, VBENCH, get_suite
from metrics.aggregation.drift import DRIFTS
from metrics.aggregation.helios import THRESHOLDS, rating
from metrics.aggregation.totals import totals
from metrics.api import MetricInfo
from metrics.vbench.dimensions import DIMENSIONS

Direction = Literal["lower", "higher", "neither"]

OPPOSITES: Mapping[Direction, Direction] = {"lower": "higher", "higher": "lower", "neither": "neither"}


@dataclass(frozen=True)
class ColumnValues:
    """One model's values in one column, on the protocol's scale.

    Attributes:
        mean: The value in the table. An imported column has the mean that its file states.
        by_video: The value of each video, by the index of its record. Empty for a rating or a speed.
        metric: The name under which the records store these values.
        suite: The tool that computed the values, or "" if they were measured here.
        num_unmatched: The number of further videos in an imported mean, which match no record.
        is_filtered: Whether VBench's static filter omitted the videos that move.
        is_partly_replaced: Whether the model's imports mix two folders of videos. See `PARTLY_REPLACED`.
        scale: The factor that converts the metric's unit to the table's unit.
    """

    mean: float
    by_video: Mapping[int, float] = field(default_factory=dict)
    metric: str = ""
    suite: str = ""
    num_unmatched: int = 0
    is_filtered: bool = False
    is_partly_replaced: bool = False
    scale: float = 1.0

    @property
    def is_imported(self) -> bool:
        """True if the values were imported instead of measured."""
        return bool(self.suite)

    @property
    def num_videos(self) -> int:
        """The number of videos in the mean, or 0 if it is unknown."""
        return len(self.by_video) + self.num_unmatched


ModelValues = Mapping[str, ColumnValues]
"""A model's values by column. A column without a value is absent."""


def read_model_values(protocol: Protocol, results: Results, method: str) -> dict[str, ColumnValues]:
    """Return a model's values without its measured speeds. Imports fill the columns that were not measured."""
    values = {name: _read_values(protocol, results, method, name) for name in protocol.columns}
    return {name: column for name, column in values.items() if column is not None}


def _read_values(protocol: Protocol, results: Results, method: str, name: str) -> ColumnValues | None:
    """Return a model's values in one column: measured, or else from a result file, or else from a bundle."""
    column = protocol.columns[name]
    own_name = column_metric(name)  # An added drift covers the same videos as its score.
    videos = select_videos(results, method, own_name if protocol.own_prompts and own_name in protocol.columns else "")
    scored = _read_column(results, column, without_other_suites(results, videos, column.metric))
    scores = [record.scores.get(column.metric) for record in results.finished(method)]
    if scored is not None and any(map(is_measured, scores)):
        return scored

    dimension = name
    if protocol.full == MAX_RATING or (not column.part and column.reading in (VIDEO, MOVING)):
        values = _read_import(protocol, results, method, name, scored)
    else:
        dimension = find_dimension(column)
        values = _read_imported_detail(protocol, results, method, name) or scored
    if values is None:
        return None
    parts = [*_list_imported_parts(results, method, dimension, column.metric).values()]
    parts += _list_unmatched(results, method, dimension)
    return replace(
        values,
        is_filtered=any(STATIC_FILTER in own for own in parts),
        is_partly_replaced=any(PARTLY_REPLACED in own for own in parts),
    )


def _read_import(
    protocol: Protocol, results: Results, method: str, name: str, scored: ColumnValues | None
) -> ColumnValues | None:
    """Return the imported scores of the dimension `name`. `scored` has the values of the column's own metric."""
    scores = [record.scores.get(protocol.columns[name].metric) for record in results.finished(method)]
    imported = _read_imported_videos(protocol, results, method, name, protocol.columns[name].metric)
    stated = _read_stated_mean(protocol, results.sources.imported, method, name)
    if stated is not None and imported is not None:
        return replace(imported, mean=stated.mean, num_unmatched=stated.num_unmatched)
    if stated is not None:
        return stated

    if imported is None:
        return scored
    if imported.metric != name and imported.metric in protocol.columns:
        # Two dimensions share this metric. Only result files show which one was imported, and a bundle has none.
        return None if _read_stated_mean(protocol, results.sources.imported, method, imported.metric) else scored
    has_last_frames = any(score is not None and LAST_FRAME in score.parts for score in scores)
    if scored is not None and scored.metric == imported.metric and not has_last_frames:
        return replace(scored, suite=imported.suite)  # This keeps the column's digits in protocol.csv.
    return imported


def _read_imported_detail(protocol: Protocol, results: Results, method: str, name: str) -> ColumnValues | None:
    """Return a column that shows a detail of a dimension. Result files have only `IN_CLIP` and some drifts."""
    column = protocol.columns[name]
    dimension, detail = find_dimension(column), column.part or column.reading
    stated = _read_stated_mean(protocol, results.sources.imported, method, dimension)
    matched = _list_imported_parts(results, method, dimension, column.metric)
    unmatched = _list_unmatched(results, method, dimension)
    if not matched and not unmatched:  # A mean that the user wrote by hand counts for the column that it names.
        sums = results.sources.imported.sums if results.sources.imported else ()
        is_sum = (method, name) in sums
        return None if is_sum else _read_stated_mean(protocol, results.sources.imported, method, name)
    if detail != IN_CLIP and detail not in DRIFTS:
        return None

    whole = _read_imported_videos(protocol, results, method, dimension, column.metric)
    if detail == IN_CLIP and all(CLIP_GAP in parts for parts in (*matched.values(), *unmatched)):
        if stated is not None and whole is not None:  # The score is the detail, and the file's mean weights the clips.
            return replace(whole, mean=stated.mean, num_unmatched=stated.num_unmatched)
        return stated or whole

    def read(parts: Parts) -> float:
        value = parts.get(detail)
        return column.times * value if isinstance(value, int | float) else math.nan

    by_video = {index: read(parts) for index, parts in matched.items() if not math.isnan(read(parts))}
    others = [value for value in map(read, unmatched) if not math.isnan(value)]
    origin = whole or stated
    if origin is None or not (by_video or others):
        return None
    return ColumnValues(fmean([*by_video.values(), *others]), by_video, origin.metric, origin.suite, len(others))


def _list_imported_parts(results: Results, method: str, dimension: str, metric: str) -> dict[int, Parts]:
    """Return the details of a model's imported scores, by record index. They are stored under one of the two names."""
    parts = {}
    for name in (metric, dimension):
        for index in without_other_suites(results, select_videos(results, method, ""), name):
            score = results.records[index].scores.get(name)
            if score is not None and is_imported(score):
                parts[index] = score.parts
    return parts


def _list_unmatched(results: Results, method: str, dimension: str) -> list[Parts]:
    return results.sources.imported.list_unmatched(method, dimension) if results.sources.imported else []


def _read_column(results: Results, column: Column, videos: Sequence[int]) -> ColumnValues | None:
    """Return the scores of some videos in a column, or None if they have none."""
    if column.reading == MOVING:
        scores = pd.Series(_read_dynamic_flags(results, column, videos), dtype=float)
    else:
        scores = _read_scores(results, column, videos)
    if not scores.count():
        return None
    if column.rated:
        return ColumnValues(rating(column.rated, float(scores.mean())), metric=column.metric)
    if column.reading == MOVING:  # This order of the operations keeps the last digit in protocol.csv.
        mean = column.times * sum(scores.tolist()) / len(scores)
    else:
        mean = column.times * float(scores.mean())
    by_video = scores.dropna().groupby(level=0).mean()  # A reading such as "sliding" has several windows per video.
    return ColumnValues(mean, (column.times * by_video).to_dict(), column.metric, scale=column.times)


def _read_dynamic_flags(results: Results, column: Column, videos: Sequence[int]) -> dict[int, float]:
    """Return 1 for each video that VBench classifies as dynamic, and 0 for the others."""
    flags = {}
    for index in videos:
        score = results.records[index].scores.get(column.metric)
        if score is not None and "dynamic" in score.parts:
            flags[index] = float(score.parts["dynamic"] or 0)
    return flags


def _read_scores(results: Results, column: Column, videos: Sequence[int]) -> pd.Series[float]:
    """Return the scores of some videos in the metric's unit, indexed by record. Broken videos are penalized."""
    table = results.scores_with([column.reading])
    table = table[(table["reading"] == column.reading) & (table["metric"] == column.metric)]
    if column.part:
        table = _replace_with_part(table, results, column)
    table = table[table["video"].isin(videos)]
    if column.segment:
        table = table[table["window"] == column.segment - 1]
    return table.set_index("video")["value"]


def _replace_with_part(scores: pd.DataFrame, results: Results, column: Column) -> pd.DataFrame:
    """Return rows of the `scores` DataFrame with the column's detail as their value. Broken videos are penalized."""
    values = []
    for index in scores["video"]:
        score = results.records[index].scores.get(column.metric)
        part = None if score is None else score.parts.get(column.part)
        values.append(float(part) if isinstance(part, int | float) else math.nan)
    return penalize_lost(scores.assign(value=values), results.records, results.info.metrics, results.exclusions)


def _read_imported_videos(
    protocol: Protocol, results: Results, method: str, name: str, own_metric: str
) -> ColumnValues | None:
    """Return the imported values of a model's videos in the dimension `name`, or None."""
    if name not in DIMENSIONS or protocol.full == MAX_RATING:
        return None
    for metric in (name, own_metric):  # The second applies if another model was measured.
        by_video = {}
        suite = ""
        for index in without_other_suites(results, select_videos(results, method, ""), metric):
            score = results.records[index].scores.get(metric)
            if score is not None and score.value is not None and is_imported(score):
                last_frame = score.parts.get(LAST_FRAME)
                value = score.value if last_frame is None else float(last_frame)
                by_video[index] = protocol.full * value / get_video_scale(name)
                suite = get_suite(score)
        if by_video:
            return ColumnValues(
                fmean(by_video.values()), by_video, metric, suite, scale=protocol.full / get_video_scale(name)
            )
    return None


def get_import_scale(protocol: Protocol, imported: ImportedResults) -> float:
    """Return the factor from imported means to the protocol's scale, or 0 if ratings and percentages would mix."""
    imports_ratings = imported.full == MAX_RATING
    needs_ratings = protocol.full == MAX_RATING
    if imports_ratings != needs_ratings:
        return 0.0
    return protocol.full / imported.full


def _read_stated_mean(
    protocol: Protocol, imported: ImportedResults | None, method: str, name: str
) -> ColumnValues | None:
    """Return the mean that a model's result files state, or None if there is none on the protocol's scale."""
    if imported is None or not imported.full or name not in imported.means.get(method, {}):
        return None
    scale = get_import_scale(protocol, imported)
    if not scale:
        return None
    suite = HELIOS if imported.full == MAX_RATING else imported.suites.get((method, name), VBENCH)
    num_unmatched = len(imported.list_unmatched(method, name))
    return ColumnValues(scale * imported.means[method][name], suite=suite, num_unmatched=num_unmatched)


def select_videos(results: Results, method: str, dimension: str) -> list[int]:
    """Return the record indices of a model's videos, restricted to one VBench dimension if prompts are tagged."""
    prompts = {index: results.records[index].prompt for index in results.indices_by_method.get(method, ())}
    if not dimension or not any(map(has_dimension_tags, prompts.values())):
        return [*prompts]
    return [index for index, prompt in prompts.items() if f"{DIMENSION_PREFIX}{dimension}" in prompt.tags]


def without_other_suites(results: Results, videos: Sequence[int], metric: str) -> list[int]:
    """Return the record indices without those whose score was imported from a suite that has no protocol here."""
    return [index for index in videos if get_suite(results.records[index].scores.get(metric)) not in OTHER_SUITES]


def align_values(results: Results, models: Sequence[ModelValues], columns: Sequence[str]) -> Array:
    """Return the values as [models, columns, videos], with the videos of `paired_values` and NaN where missing."""
    scores = results.scores_with(())
    positions = dict(zip(scores["video"].tolist(), scores["prompt_seed"].tolist(), strict=True))
    aligned = np.full((len(models), len(columns), len(prompt_codes(scores))), np.nan)
    for row, values in zip(aligned, models, strict=True):
        for cells, name in zip(row, columns, strict=True):
            by_video = values[name].by_video if name in values else {}
            cells[[positions[video] for video in by_video]] = list(by_video.values())
    return aligned


@dataclass(frozen=True)
class ColumnSum:
    """A column or a total as a weighted sum of the protocol's plain columns.

    Attributes:
        columns: The names of these columns.
        formula: Their weights, or None if the sum involves ratings, which are not linear in the videos' values.
    """

    columns: tuple[str, ...]
    formula: WeightedSum | None


def expand_column(protocol: Protocol, name: str) -> ColumnSum:
    """Resolve a total, and the totals that it uses, into plain columns. Any other column is a sum of one term."""
    terms: dict[str, list[str]] = {}
    ratings = {key for key, column in protocol.columns.items() if column.rated}
    for formula in protocol.totals:
        terms[formula.name] = [column for term in formula.weights for column in terms.get(term, [term])]
        if formula.steps is not None or ratings.intersection(formula.weights):
            ratings.add(formula.name)
    columns = tuple(dict.fromkeys(terms.get(name, [name])))
    if name in ratings:
        return ColumnSum(columns, None)
    if name not in terms:
        return ColumnSum(columns, WeightedSum(np.ones(1), 0.0))

    def evaluate(unit_column: str) -> float:  # The total is linear, so a single column at 1 reveals its weight.
        means = {column: float(column == unit_column) for column in columns}
        return totals(means, protocol.totals)[name].value or 0.0

    offset = evaluate("")
    return ColumnSum(columns, WeightedSum(np.array([evaluate(column) - offset for column in columns]), offset))


def explain_untestable(protocol: Protocol, total: ColumnSum, values: ModelValues) -> str:
    """Return why a model's total does not follow from the values of its videos, as a clause. Empty if it does."""
    if missing := [name for name in total.columns if name not in values]:
        return f"there are no scores for {_join_titles(protocol, missing)}"
    if total.formula is None:
        return "ratings are computed from a model's means, and not per video"
    if without_videos := [name for name in total.columns if not values[name].by_video]:
        return f"there are no values per video for {_join_titles(protocol, without_videos)}"
    gaps = {name: abs(fmean(values[name].by_video.values()) - values[name].mean) for name in total.columns}
    if unequal := [name for name, gap in gaps.items() if gap > MEAN_TOLERANCE * protocol.full]:
        return f"the table's value is not the mean of the scored videos for {_join_titles(protocol, unequal)}"
    return ""


def _join_titles(protocol: Protocol, names: Sequence[str]) -> str:
    return join_words([protocol.get_title(name) for name in names], most=4)


def find_directions(protocol: Protocol, metrics: Sequence[MetricInfo]) -> dict[str, Direction]:
    """Return the better direction of each column for which it is known."""
    measured = {metric.name: metric.better for metric in metrics}
    total_names = [formula.name for formula in protocol.totals]
    directions: dict[str, Direction] = {}
    for name, column in protocol.columns.items():
        if column.reading in DRIFTS and not column.rated:
            directions[name] = DRIFTS[column.reading].better
        elif column.speed:
            directions[name] = "lower" if column.speed == "latency" else "higher"
        elif name in (*total_names, *DIMENSIONS, *THRESHOLDS):
            directions[name] = "higher"
        elif column.metric in measured:
            directions[name] = measured[column.metric]
        if column.times < 0 and name in directions:
            directions[name] = OPPOSITES[directions[name]]
    for name in directions.keys() & total_names:
        total = expand_column(protocol, name)
        adds_columns = total.formula is not None and bool((total.formula.weights > 0).all())
        if adds_columns and all(directions.get(column) == "lower" for column in total.columns):
            directions[name] = "lower"
    return directions


def describe_column(name: str, column: Column, better: Direction) -> MetricInfo:
    """Return a protocol's column as a metric, for the functions that rank and test metrics."""
    return MetricInfo(name, column.title, "", better, version="1", is_plugin=True)
