"""Build a protocol's table: read each model's values, list the deviations, select the columns, and rank."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from types import MappingProxyType

from msgspec import structs

from bench.analysis.exclusions import Cause
from bench.analysis.protocols.deviations import find_deviations
from bench.analysis.protocols.published_table_1 import is_table_1
from bench.analysis.ranking.rows import TableRow
from bench.analysis.results import Results
from bench.analysis.titles import display_title
from bench.config.protocol import Column, Protocol, VideoRequirements
from bench.inputs.known_lists import load_known_lists
from bench.inputs.result_files.imports import is_imported_column
from bench.inputs.result_files.reader import MAX_RATING, get_video_scale
from bench.report_content.sections.protocol_results.mixed_suites import describe_other_suite
from bench.report_content.sections.protocol_results.ranking import RankedValues, rank_protocol
from bench.report_content.sections.protocol_results.table import ProtocolRow, ProtocolTable
from bench.report_content.sections.protocol_results.values import (
    ColumnValues,
    ModelValues,
    find_directions,
    read_model_values,
)
from bench.report_content.sections.protocol_results.video_counts import count_file_names, count_videos
from bench.store.records import Record
from metrics.aggregation.totals import totals
from metrics.api import MetricInfo
from metrics.vbench.dimensions import DIMENSIONS


def protocol_table(
    protocol: Protocol,
    results: Results,
    rows: Sequence[TableRow],
    column_titles: Mapping[str, str],
    common: Results | None = None,
    added: Mapping[str, Column] = MappingProxyType({}),
) -> ProtocolTable:
    """Build the table of a protocol.

    Args:
        protocol: The protocol that defines the columns.
        results: The results of the run, with all its metrics.
        rows: The measured models, in order. Those without videos are left out.
        column_titles: The titles of the columns to show, by name. Empty for all columns that have a value.
        common: The results on the common duration of the videos, which the tests cover. Defaults to `results`.
        added: Further columns, by name. They come last, and the protocol requires nothing of them.
    """
    extended = replace(protocol, columns={**protocol.columns, **added})
    finished_rows = _select_rows(rows, has_videos=results.sources.has_videos)
    measured = [protocol_row(extended, results, row) for row in finished_rows]
    model_values = [own.columns for row, own in zip(finished_rows, measured, strict=True) if row.is_model]
    measured = [
        replace(own, count=count_videos(row, own.columns, model_values, has_videos=results.sources.has_videos))
        for row, own in zip(finished_rows, measured, strict=True)
    ]
    deviations = {
        row.method: (
            *describe_other_suite(extended, row.columns),
            *_find_row_deviations(protocol, results, row, model_values),
        )
        for row in measured
    }

    columns = _select_columns(protocol, measured, column_titles)
    columns |= {name: column for name, column in added.items() if any(name in row.values for row in measured)}
    better = find_directions(extended, results.info.metrics)

    ranking = None
    if not is_table_1(extended):
        shown = tested = _collect_values(measured)
        if common is not None and common is not results:
            tested = _collect_values([protocol_row(extended, common, row) for row in finished_rows])
        ranking = rank_protocol(extended, results, finished_rows, columns, better, shown, tested)
    return ProtocolTable(
        protocol=extended,
        columns=columns,
        better=better,
        rows=tuple(measured),
        deviations=_merge_deviations(measured, deviations),
        ranking=ranking,
        has_chosen_columns=bool(column_titles),
        has_videos=results.sources.has_videos,
    )


def build_imported_columns(protocol: Protocol, metrics: Sequence[MetricInfo]) -> dict[str, Column]:
    """Return a column on the protocol's scale for each imported one of these metrics that the protocol lacks."""
    present = {*protocol.columns, *(column.metric for column in protocol.columns.values())}
    columns = {}
    for metric in metrics:
        if is_imported_column(metric) and metric.name not in present and not is_table_1(protocol):
            is_scaled = metric.name in DIMENSIONS and protocol.full != MAX_RATING
            times = protocol.full / get_video_scale(metric.name) if is_scaled else 1.0
            columns[metric.name] = Column(display_title(metric), metric.name, times=times)
    return columns


def _select_rows(rows: Sequence[TableRow], *, has_videos: bool) -> list[TableRow]:
    """Return the rows that have results. If no two result files share a prompt, the table's answer says so instead."""
    finished = [row for row in rows if row.ok]
    if not has_videos and all(row.is_excluded_for(Cause.NO_SHARED_PROMPTS) for row in finished):
        return [row.without_exclusions(Cause.NO_SHARED_PROMPTS) for row in finished]
    return finished


def _find_row_deviations(
    protocol: Protocol, results: Results, row: ProtocolRow, model_values: Sequence[ModelValues]
) -> Iterator[str]:
    """Return how a model deviates from the protocol. Without videos, only the names in its result files are checked."""
    records = results.finished(row.method)
    counts = None
    if not results.sources.has_videos:
        protocol, counts = count_file_names(_keep_counts(protocol, records), results, row.columns, model_values)
    return find_deviations(protocol, results.info, records, row.values, row.imported, counts)


def _merge_deviations(rows: Sequence[ProtocolRow], deviations: Mapping[str, Sequence[str]]) -> tuple[str, ...]:
    """Return each deviation once, after the titles of its models unless it applies to all."""
    titles_by_deviation: dict[str, list[str]] = {}
    for row in rows:
        for deviation in deviations[row.method]:
            titles_by_deviation.setdefault(deviation, []).append(row.title)
    return tuple(
        deviation if len(titles) == len(rows) else f"{', '.join(titles)}: {deviation}"
        for deviation, titles in titles_by_deviation.items()
    )


def _keep_counts(protocol: Protocol, records: Sequence[Record]) -> Protocol:
    """Return a protocol that requires only the numbers of prompts and samples, which the file names show."""
    counts = VideoRequirements()
    if any(record.prompt.text for record in records):
        lists = [known for known in load_known_lists() if known.sha256 in protocol.asked.prompts]
        num_distinct = [len(known.short_hashes) for known in lists if known.short_hashes]  # A list may repeat a prompt.
        number = min([protocol.asked.number, *num_distinct])
        counts = VideoRequirements(number=number, per_prompt=protocol.asked.per_prompt)
    return replace(protocol, asked=counts, published=())


def _collect_values(rows: Sequence[ProtocolRow]) -> RankedValues:
    return RankedValues({row.method: row.values for row in rows}, {row.method: row.columns for row in rows})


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
            selected[name] = structs.replace(protocol.columns[name], title=title)
    if selected:
        return selected
    return {name: column for name, column in protocol.columns.items() if name in filled}


def protocol_row(protocol: Protocol, results: Results, row: TableRow) -> ProtocolRow:
    """Return a model's row in a protocol's table."""
    columns = read_model_values(protocol, results, row.method)
    for name, column in protocol.columns.items():
        if column.speed and name not in columns and (speed := _generation_speed(row, column.speed)) is not None:
            columns[name] = ColumnValues(speed)
    means = {name: column.mean for name, column in columns.items()}
    missing = {}
    for name, total in totals(means, protocol.totals).items():
        if total.value is not None:
            means[name] = total.value
        if total.missing:
            missing[name] = total.missing
    return ProtocolRow(
        row.title,
        means,
        missing,
        imported=_list_imported_columns(results, row.method, columns),
        method=row.method,
        columns=columns,
    )


def _list_imported_columns(results: Results, method: str, columns: ModelValues) -> tuple[str, ...]:
    """Return a model's imported columns, in the order of their files."""
    stated = results.sources.imported.means.get(method, {}) if results.sources.imported else {}
    return tuple(name for name in dict.fromkeys((*stated, *columns)) if name in columns and columns[name].is_imported)


def _generation_speed(row: TableRow, speed: str) -> float | None:
    """Return a model's latency or throughput. `speed` is "latency" or "throughput"."""
    if speed == "latency":
        return row.cost["seconds_to_first_chunk"]
    seconds = row.cost["seconds_per_frame"]
    return 1 / seconds if seconds else None
