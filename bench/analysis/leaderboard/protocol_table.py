"""Build a protocol's table: the published results, the measured models with their totals, and all deviations.

Example:
    >>> table = build_full_report(sources, options).protocol  # doctest: +SKIP
    >>> table.rows[0].values["total"], table.deviations[0]  # doctest: +SKIP
    (78.1, '98 of 128 prompts')
"""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

import pandas as pd
from msgspec.structs import replace

from bench._system.console import count_noun
from bench.analysis.broken import penalize_broken
from bench.analysis.metric_names import MAWE
from bench.analysis.protocols.deviations import find_deviations, has_dimension_tags
from bench.analysis.protocols.imports import ImportedResults, is_measured
from bench.analysis.protocols.result_files import MAX_RATING
from bench.analysis.protocols.suites import OTHER_SUITES, VBENCH_I2V, get_suite
from bench.analysis.ranking.rows import TableRow
from bench.analysis.records.formula_scores import find_formula
from bench.analysis.records.sources import Sources
from bench.analysis.results import Results
from bench.config.profile import load_profile
from bench.config.prompt import DIMENSION_PREFIX
from bench.config.protocol import Column, Protocol, get_protocol, is_same_table, read_protocol
from bench.store.run_info import settings_of_runs
from metrics.aggregation.drift import DRIFTS
from metrics.aggregation.helios import THRESHOLDS, rating
from metrics.aggregation.totals import totals
from metrics.api import MetricInfo
from metrics.motion.mawe_formulas import Formula
from metrics.vbench.totals import DIMENSIONS, QUALITY

MOVING = "moving"
"""The reading of a column that shows the fraction of videos that VBench classifies as dynamic."""


MEASURED = "measured"
"""The `source` of models that were measured in this run."""


@dataclass(frozen=True)
class ProtocolRow:
    """One model in a protocol's table.

    Attributes:
        title: The model's name.
        values: Its values by column.
        missing: For each total without a value, the columns that it lacks.
        imported: The columns that were imported instead of measured.
        source: The publication of the values, or `MEASURED`.
        count_label: See `TableRow.count_label`.
        mawe_formula: The formula with which its metric `mawe` was measured, if there is exactly one.
    """

    title: str
    values: Mapping[str, float]
    missing: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    imported: tuple[str, ...] = ()
    source: str = MEASURED
    count_label: str = ""
    mawe_formula: Formula | None = None


@dataclass(frozen=True)
class ProtocolTable:
    """A published table, extended with the measured models.

    Attributes:
        protocol: The protocol that defines the table.
        columns: The columns in which at least one model has a value.
        better: "lower", "higher" or "neither" for each column whose direction is known.
        rows: The measured models.
        deviations: How the measurements deviate from the protocol. They are comparable only if there are none.
    """

    protocol: Protocol
    columns: Mapping[str, Column]
    better: Mapping[str, str]
    rows: tuple[ProtocolRow, ...]
    deviations: tuple[str, ...]

    @property
    def caveats(self) -> tuple[str, ...]:
        """A sentence on why the measured models are not comparable with the published ones. Empty if they are."""
        if not self.deviations:
            return ()
        first, *others = self.deviations
        suffix = f", and {count_noun(len(others), 'more difference')}" if others else ""
        return (f"Not comparable with the published results of {self.protocol.title}: {first}{suffix}.",)

    @property
    def lines(self) -> list[ProtocolRow]:
        """The published models, followed by the measured ones."""
        published = []
        for table in self.protocol.published:
            for title, values in table.rows.items():
                published.append(ProtocolRow(title, values, source=table.source))
        return [*published, *self.rows]


def find_protocol(sources: Sources) -> Protocol | None:
    """Return the protocol that all runs were scored with, or else the protocol of the imported results."""
    first, *others = settings_of_runs(sources.info)
    protocol = None
    imported = sources.imported
    if all(is_same_table(run.get("table", {}), first.get("table", {})) for run in others):
        protocol = read_protocol(sources.info.profile, first.get("table", {}), first.get("published", ()))
    if imported is None or not _implies_protocol(imported):
        return protocol
    if protocol is None or _import_scale(protocol, imported) == 0:
        return get_protocol(load_profile("helios" if imported.full == MAX_RATING else "vbench"))
    return protocol


def _implies_protocol(imported: ImportedResults) -> bool:
    """Return whether imports follow VBench or Helios. VBench-I2V may write its quality dimensions to separate files."""
    suites = {get_suite(score) for record in imported.records for score in record.scores.values()}
    dimensions = {dimension for means in imported.means.values() for dimension in means}
    return imported.full > 0 and not (VBENCH_I2V in suites and dimensions <= set(QUALITY))


def protocol_table(
    protocol: Protocol, results: Results, rows: Sequence[TableRow], column_titles: Mapping[str, str]
) -> ProtocolTable:
    """Build the table of a protocol.

    Args:
        protocol: The protocol that defines the columns.
        results: The results of the run, with all its metrics.
        rows: The measured models, in order. Those without videos are left out.
        column_titles: The titles of the columns to show, by name. Empty for all columns that have a value.
    """
    finished_rows = [row for row in rows if row.ok]
    measured = tuple(protocol_row(protocol, results, row) for row in finished_rows)
    titles_by_deviation: dict[str, list[str]] = {}
    for row, measured_row in zip(finished_rows, measured, strict=True):
        records = results.finished(row.method)
        for deviation in find_deviations(protocol, results.info, records, measured_row.values, measured_row.imported):
            titles_by_deviation.setdefault(deviation, []).append(row.title)
    deviations = []
    for deviation, titles in titles_by_deviation.items():
        applies_to_all = len(titles) == len(finished_rows)
        deviations.append(deviation if applies_to_all else f"{', '.join(titles)}: {deviation}")
    return ProtocolTable(
        protocol=protocol,
        columns=_select_columns(protocol, measured, column_titles),
        better=_column_directions(protocol, results.info.metrics),
        rows=measured,
        deviations=tuple(deviations),
    )


def _select_columns(
    protocol: Protocol, measured: Sequence[ProtocolRow], column_titles: Mapping[str, str]
) -> dict[str, Column]:
    """Return the columns in which some model has a value: those in `column_titles` if there are any, or else all."""
    filled: set[str] = set()
    for row in measured:
        filled.update(row.values)
    for table in protocol.published:
        for values in table.rows.values():
            filled.update(values)
    selected = {}
    for name, title in column_titles.items():
        if name in filled:
            selected[name] = replace(protocol.columns[name], title=title)
    if selected:
        return selected
    return {name: column for name, column in protocol.columns.items() if name in filled}


def _column_directions(protocol: Protocol, metrics: Sequence[MetricInfo]) -> dict[str, str]:
    """Return the better direction of each column for which it is known."""
    measured = {metric.name: metric.better for metric in metrics}
    higher = {formula.name for formula in protocol.totals} | {*DIMENSIONS, *THRESHOLDS}
    directions: dict[str, str] = {}
    for name, column in protocol.columns.items():
        if column.reading in DRIFTS and not column.rated:
            directions[name] = DRIFTS[column.reading].better
        elif column.speed:
            directions[name] = "lower" if column.speed == "latency" else "higher"
        elif name in higher:
            directions[name] = "higher"
        elif column.metric in measured:
            directions[name] = measured[column.metric]
    return directions


def _import_scale(protocol: Protocol, imported: ImportedResults) -> float:
    """Return the factor from imported means to the protocol's scale, or 0 if ratings and percentages would mix."""
    imports_ratings = imported.full == MAX_RATING
    needs_ratings = protocol.full == MAX_RATING
    if imports_ratings != needs_ratings:
        return 0.0
    return protocol.full / imported.full


def protocol_row(protocol: Protocol, results: Results, row: TableRow) -> ProtocolRow:
    """Return a model's row in a protocol's table. Imported means fill the columns that were not measured."""
    columns: dict[str, float | None] = {}
    for name, column in protocol.columns.items():
        if column.speed:
            columns[name] = _generation_speed(row, column.speed)
        else:
            videos = select_videos(results, row.method, name if protocol.own_prompts else "")
            columns[name] = _column_mean(results, column, without_other_suites(results, videos, column.metric))
    imported = []
    for name, mean in _scale_imported_means(protocol, results.sources.imported, row.method).items():
        if name in columns and (columns[name] is None or _is_imported(results, row, protocol.columns[name])):
            columns[name] = mean
            imported.append(name)

    values = {name: value for name, value in columns.items() if value is not None}
    missing = {}
    for name, total in totals(columns, protocol.totals).items():
        if total.value is not None:
            values[name] = total.value
        if total.missing:
            missing[name] = total.missing
    formula = find_formula(results.finished(row.method), MAWE)
    return ProtocolRow(row.title, values, missing, tuple(imported), count_label=row.count_label, mawe_formula=formula)


def _scale_imported_means(protocol: Protocol, imported: ImportedResults | None, method: str) -> dict[str, float]:
    """Return a model's imported means on the scale of a protocol. Empty if they do not fit that scale."""
    if imported is None or not imported.full:
        return {}
    scale = _import_scale(protocol, imported)
    if not scale:
        return {}
    return {name: scale * mean for name, mean in imported.means.get(method, {}).items()}


def _is_imported(results: Results, row: TableRow, column: Column) -> bool:
    """Return whether none of a model's scores in a column was measured in this run."""
    return not any(is_measured(record.scores.get(column.metric)) for record in results.finished(row.method))


def select_videos(results: Results, method: str, dimension: str) -> list[int]:
    """Return the record indices of a model's videos, restricted to one VBench dimension if prompts are tagged."""
    prompts = {index: record.prompt for index, record in enumerate(results.records) if record.method == method}
    if not dimension or not any(map(has_dimension_tags, prompts.values())):
        return [*prompts]
    return [index for index, prompt in prompts.items() if f"{DIMENSION_PREFIX}{dimension}" in prompt.tags]


def without_other_suites(results: Results, videos: Sequence[int], metric: str) -> list[int]:
    """Return the record indices without those whose score was imported from a suite that has no protocol here."""
    return [index for index in videos if get_suite(results.records[index].scores.get(metric)) not in OTHER_SUITES]


def _generation_speed(row: TableRow, speed: str) -> float | None:
    """Return a model's latency or throughput. `speed` is "latency" or "throughput"."""
    if speed == "latency":
        return row.cost["seconds_to_first_chunk"]
    seconds = row.cost["seconds_per_frame"]
    return 1 / seconds if seconds else None


def _column_mean(results: Results, column: Column, videos: Sequence[int]) -> float | None:
    """Return the mean of a column over some videos on the protocol's scale, or None if there is no value."""
    if column.reading == MOVING:
        moving = []
        for index in videos:
            score = results.records[index].scores.get(column.metric)
            if score is not None and "dynamic" in score.parts:
                moving.append(float(score.parts["dynamic"] or 0))
        return column.times * sum(moving) / len(moving) if moving else None
    table = results.scores[results.scores["reading"] == column.reading]
    table = table[table["metric"] == column.metric]
    if column.part:
        table = _replace_with_part(table, results, column)
    table = table[table["video"].isin(videos)]
    if column.segment:
        table = table[table["window"] == column.segment - 1]
    mean = float(table["value"].mean())
    if math.isnan(mean):
        return None
    return rating(column.rated, mean) if column.rated else column.times * mean


def _replace_with_part(scores: pd.DataFrame, results: Results, column: Column) -> pd.DataFrame:
    """Return rows of the `scores` DataFrame with the column's detail as their value. Broken videos are penalized."""
    values = []
    for index in scores["video"]:
        score = results.records[index].scores.get(column.metric)
        part = None if score is None else score.parts.get(column.part)
        values.append(float(part) if isinstance(part, int | float) else math.nan)
    return penalize_broken(scores.assign(value=values), results.records, results.info.metrics)
