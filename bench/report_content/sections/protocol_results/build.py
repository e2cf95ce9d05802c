"""Build a protocol's table: the published results, the measured models with their totals, and all deviations.

Example:
    >>> table = build_full_report(sources, options).protocol  # doctest: +SKIP
    >>> table.rows[0].values["total"], table.deviations[0]  # doctest: +SKIP
    (78.1, '98 of 128 prompts')
"""

import math
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from types import MappingProxyType

from msgspec import structs

from bench._system.console import count_noun
from bench.analysis.exclusions import Cause
from bench.analysis.protocols.deviations import find_deviations
from bench.analysis.protocols.published_table_1 import is_table_1
from bench.analysis.ranking.rows import TableRow
from bench.analysis.records.sources import Sources
from bench.analysis.results import Results
from bench.analysis.titles import list_column_titles
from bench.config.profile import load_profile
from bench.config.protocol import Column, Protocol, VideoRequirements, get_protocol, is_same_table, read_protocol
from bench.errors import ConfigError
from bench.inputs.known_lists import load_known_lists
from bench.inputs.result_files.imports import ImportedResults
from bench.inputs.result_files.reader import MAX_RATING
from bench.inputs.result_files.suites import VBENCH_I2V, get_suite
from bench.report_content.sections.protocol_results.mixed_suites import describe_other_suite
from bench.report_content.sections.protocol_results.ranking import ProtocolRanking, RankedValues, rank_protocol
from bench.report_content.sections.protocol_results.values import (
    ColumnValues,
    Direction,
    ModelValues,
    find_directions,
    get_import_scale,
    read_model_values,
)
from bench.report_content.sections.protocol_results.video_counts import VideoCount, count_file_names, count_videos
from bench.store.records import Record
from bench.store.run_info import RunInfo, settings_of_runs
from metrics.aggregation.totals import totals
from metrics.names import find_name
from metrics.vbench.dimensions import QUALITY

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
        count: The number of videos behind the row, and the number that it should have.
        method: The name of a measured model.
        columns: The values of a measured model's videos, in each column that is not a total.
    """

    title: str
    values: Mapping[str, float]
    missing: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    imported: tuple[str, ...] = ()
    source: str = MEASURED
    count: VideoCount = field(default_factory=lambda: VideoCount(0, 0))
    method: str = ""
    columns: ModelValues = field(default_factory=dict, repr=False)

    @property
    def is_wholly_imported(self) -> bool:
        """True if the model has imported columns, and no measured one."""
        return bool(self.imported) and len(self.imported) == len(self.columns)


@dataclass(frozen=True)
class ProtocolTable:
    """A published table, extended with the measured models.

    Attributes:
        protocol: The protocol that defines the table.
        columns: The columns in which at least one model has a value.
        better: "lower", "higher" or "neither" for each column whose direction is known.
        rows: The measured models.
        deviations: How the measurements deviate from the protocol. They are comparable only if there are none.
        ranking: The marks of the measured models, and the tests of the totals. None for StreamingT2V's Table 1, which
            the report ranks by itself.
        has_chosen_columns: Whether the user chose the columns.
        has_videos: False if only result files were read.
    """

    protocol: Protocol
    columns: Mapping[str, Column]
    better: Mapping[str, Direction]
    rows: tuple[ProtocolRow, ...]
    deviations: tuple[str, ...]
    ranking: ProtocolRanking | None = None
    has_chosen_columns: bool = False
    has_videos: bool = True

    @property
    def caveats(self) -> tuple[str, ...]:
        """A sentence on how the measured models deviate from the protocol. Empty if they do not."""
        if not self.deviations:
            return ()
        first, *others = self.deviations
        suffix = f", and {count_noun(len(others), 'more difference')}" if others else ""
        verdict = (
            "Not comparable with the published results of" if self.protocol.published else "Differs from the protocol"
        )
        return (f"{verdict} {self.protocol.title}: {first}{suffix}.",)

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
    if protocol is None or get_import_scale(protocol, imported) == 0:
        return get_protocol(load_profile("helios" if imported.full == MAX_RATING else "vbench"))
    return protocol


def _implies_protocol(imported: ImportedResults) -> bool:
    """Return whether imports follow VBench or Helios. VBench-I2V may write its quality dimensions to separate files."""
    suites = {get_suite(score) for record in imported.records for score in record.scores.values()}
    dimensions = {dimension for means in imported.means.values() for dimension in means}
    return imported.full > 0 and not (VBENCH_I2V in suites and dimensions <= set(QUALITY))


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
    original, protocol = protocol, replace(protocol, columns={**protocol.columns, **added})
    has_videos = results.sources.has_videos
    finished_rows = [row for row in rows if row.ok]
    if not has_videos and all(row.is_excluded_for(Cause.NO_SHARED_PROMPTS) for row in finished_rows):
        finished_rows = [
            row.without_exclusions(Cause.NO_SHARED_PROMPTS) for row in finished_rows
        ]  # The answer says it.
    measured = tuple(protocol_row(protocol, results, row) for row in finished_rows)
    models = [own.columns for row, own in zip(finished_rows, measured, strict=True) if row.is_model]
    measured = tuple(
        replace(own, count=count_videos(row, own.columns, models, has_videos=has_videos))
        for row, own in zip(finished_rows, measured, strict=True)
    )
    titles_by_deviation: dict[str, list[str]] = {}
    for row in measured:
        records = results.finished(row.method)
        required, counts = original, None
        if not has_videos:
            required, counts = count_file_names(_keep_counts(original, records), results, row.columns, models)
        others = find_deviations(required, results.info, records, row.values, row.imported, counts)
        for deviation in (*describe_other_suite(protocol, row.columns), *others):
            titles_by_deviation.setdefault(deviation, []).append(row.title)
    deviations = []
    for deviation, titles in titles_by_deviation.items():
        applies_to_all = len(titles) == len(finished_rows)
        deviations.append(deviation if applies_to_all else f"{', '.join(titles)}: {deviation}")
    columns = _select_columns(original, measured, column_titles)
    columns |= {name: column for name, column in added.items() if any(name in row.values for row in measured)}
    better = find_directions(protocol, results.info.metrics)
    ranking = None
    if not is_table_1(protocol):
        tested = measured
        if common is not None and common is not results:
            tested = tuple(protocol_row(protocol, common, row) for row in finished_rows)
        shown, compared = _collect_values(measured), _collect_values(tested)
        ranking = rank_protocol(protocol, results, finished_rows, columns, better, shown, compared)
    table = ProtocolTable(protocol, columns, better, measured, tuple(deviations), ranking)
    return replace(table, has_chosen_columns=bool(column_titles), has_videos=has_videos)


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


def find_protocol_column(protocol: Protocol | None, info: RunInfo, text: str) -> str:
    """Return the protocol's column or total with a name or title, or "". A metric of the run takes precedence."""
    if protocol is None or not text:
        return ""
    if find_name(text, list_column_titles(info), error=ConfigError) in {metric.name for metric in info.metrics}:
        return ""
    name = find_name(text, [(name, column.title) for name, column in protocol.columns.items()], error=ConfigError)
    return name if name in protocol.columns else ""


def sort_by_column(table: ProtocolTable, column: str) -> ProtocolTable:
    """Return a table with the best value of a column first. Models without a value come last."""
    sign = 1 if table.better.get(column) == "lower" else -1
    rows = sorted(table.rows, key=lambda row: sign * row.values[column] if column in row.values else math.inf)
    return replace(table, rows=tuple(rows))


def keep_named_totals(table: ProtocolTable, names: Collection[str]) -> ProtocolTable:
    """Return a table that adds only these totals to the data files."""
    if table.ranking is None:
        return table
    named = tuple(total for total in table.ranking.data_columns if total.name in names)
    return replace(table, ranking=replace(table.ranking, data_columns=named))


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
