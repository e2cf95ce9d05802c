"""The table of a protocol: our rows under the published ones, with the totals, and every deviation.

Example:
    >>> table = whole_report(sources, options).protocol     # doctest: +SKIP
    >>> table.rows[0].values["total"], table.deviations[0]  # doctest: +SKIP
    (78.1, '98 of 128 prompts')
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from msgspec.structs import replace

from bench.analysis.leaderboard.rows import TableRow
from bench.analysis.protocols.deviations import find_deviations, has_dimension_tags
from bench.analysis.protocols.imports import MAX_RATING, ImportedResults
from bench.analysis.results import Results
from bench.analysis.sources import Sources
from bench.config.profile import load_profile
from bench.config.prompt import DIMENSION_PREFIX
from bench.config.protocol import Column, Protocol, get_protocol, read_protocol
from bench.store.run_info import settings_of_runs
from metrics.aggregation.drift import DRIFTS
from metrics.aggregation.helios import THRESHOLDS, rating
from metrics.aggregation.totals import totals
from metrics.api import MetricInfo
from metrics.vbench.totals import DIMENSIONS

MOVING = "moving"
"""Reading of a column: the share of videos that VBench calls dynamic."""


MEASURED = "measured"
"""Source of our rows."""


@dataclass(frozen=True)
class ProtocolRow:
    """One system.

    Attributes:
        title: of the row.
        values: by column.
        missing: columns that a total without a value lacks, by total.
        imported: columns that were not measured here but stated by others.
        source: where its values are printed; `MEASURED` for ours.
    """

    title: str
    values: Mapping[str, float]
    missing: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    imported: tuple[str, ...] = ()
    source: str = MEASURED


@dataclass(frozen=True)
class ProtocolTable:
    """A published table with our rows.

    Attributes:
        protocol: whose table it is.
        columns: its columns that some row has a value of.
        better: direction of the columns of which it is known: "lower", "higher" or "neither".
        rows: ours.
        deviations: in what ours were not measured as the published ones; only without any are they comparable.
    """

    protocol: Protocol
    columns: Mapping[str, Column]
    better: Mapping[str, str]
    rows: tuple[ProtocolRow, ...]
    deviations: tuple[str, ...]

    @property
    def caveats(self) -> tuple[str, ...]:
        """Why our rows may not stand beside the published ones, in a sentence; nothing if they may."""
        if not self.deviations:
            return ()
        first, *others = self.deviations
        more = f", and {len(others)} more differences" if others else ""
        return (f"Not comparable with the published rows of {self.protocol.title}: {first}{more}.",)

    @property
    def lines(self) -> list[ProtocolRow]:
        """The published rows, then ours."""
        printed = [(title, own, of.source) for of in self.protocol.published for title, own in of.rows.items()]
        return [*(ProtocolRow(title, own, source=source) for title, own, source in printed), *self.rows]


def find_protocol(sources: Sources) -> Protocol | None:
    """Returns the protocol that all runs were scored by, or that of the suite that results were imported from."""
    first, *others = settings_of_runs(sources.info)
    protocol, imported = None, sources.imported
    if all(run.get("table", {}) == first.get("table", {}) for run in others):
        protocol = read_protocol(sources.info.profile, first.get("table", {}), first.get("published", ()))
    if imported is not None and (protocol is None or _import_scale(protocol, imported) == 0):
        return get_protocol(load_profile("helios" if imported.full == MAX_RATING else "vbench"))
    return protocol


def protocol_table(
    protocol: Protocol, results: Results, rows: Sequence[TableRow], chosen: Mapping[str, str]
) -> ProtocolTable:
    """Returns the table of a protocol.

    Args:
        protocol: says the columns.
        results: of all metrics of the run.
        rows: ours, in order; those with videos stand in it.
        chosen: titles of the columns to show, by name; empty for all that some row has a value of.
    """
    shown = [row for row in rows if row.ok]
    ours = tuple(protocol_row(protocol, results, row) for row in shown)
    filled = {name for row in ours for name in row.values}
    filled |= {name for table in protocol.published for row in table.rows.values() for name in row}
    columns = {name: column for name, column in protocol.columns.items() if name in filled}
    columns = {name: replace(columns[name], title=title) for name, title in chosen.items() if name in filled} or columns
    differing: dict[str, list[str]] = {}
    for row, own in zip(shown, ours, strict=True):
        for sentence in find_deviations(protocol, results.info, results.finished(row.method), own.values):
            differing.setdefault(sentence, []).append(row.title)
    said = (text if len(who) == len(shown) else f"{', '.join(who)}: {text}" for text, who in differing.items())
    return ProtocolTable(protocol, columns, _column_directions(protocol, results.info.metrics), ours, tuple(said))


def _column_directions(protocol: Protocol, metrics: Sequence[MetricInfo]) -> dict[str, str]:
    """Returns in which direction the values of columns are better, where that is known."""
    measured = {metric.name: metric.better for metric in metrics}
    higher = {formula.name for formula in protocol.totals} | {*DIMENSIONS, *THRESHOLDS}
    found: dict[str, str] = {}
    for name, column in protocol.columns.items():
        if column.reading in DRIFTS and not column.rated:
            found[name] = DRIFTS[column.reading].better
        elif column.speed:
            found[name] = "lower" if column.speed == "latency" else "higher"
        elif name in higher:
            found[name] = "higher"
        elif column.metric in measured:
            found[name] = measured[column.metric]
    return found


def _import_scale(protocol: Protocol, imported: ImportedResults) -> float:
    """Returns what imported means are multiplied by to stand in a table; 0 for ratings in one of percent, say."""
    return protocol.full / imported.full if (imported.full == MAX_RATING) == (protocol.full == MAX_RATING) else 0.0


def protocol_row(protocol: Protocol, results: Results, row: TableRow) -> ProtocolRow:
    """Returns a row as the table of a protocol has it: what was measured here, and of the rest what others state."""
    columns = {
        name: _generation_speed(row, column.speed)
        if column.speed
        else _column_mean(results, column, _select_videos(results, row.method, name if protocol.own_prompts else ""))
        for name, column in protocol.columns.items()
    }
    scaled: dict[str, float] = {}
    if (imported := results.sources.imported) and (times := _import_scale(protocol, imported)):
        for name, mean in imported.means.get(row.method, {}).items():
            if name in columns and (columns[name] is None or _is_imported(results, row, protocol.columns[name])):
                scaled[name] = times * mean
    columns |= scaled
    found = totals(columns, protocol.totals)
    values = {name: value for name, value in columns.items() if value is not None}
    values |= {name: total.value for name, total in found.items() if total.value is not None}
    return ProtocolRow(
        row.title, values, {name: total.missing for name, total in found.items() if total.missing}, tuple(scaled)
    )


def _is_imported(results: Results, row: TableRow, column: Column) -> bool:
    """Returns whether a column has no score that was measured here."""
    scores = (record.scores.get(column.metric) for record in results.finished(row.method))
    return not any(score and score.value is not None and "imported" not in score.settings for score in scores)


def _select_videos(results: Results, method: str, dimension: str) -> list[int]:
    """Returns the positions of a row's videos, of a dimension with prompts of its own those of these."""
    prompts = {at: record.prompt for at, record in enumerate(results.records) if record.method == method}
    if not dimension or not any(map(has_dimension_tags, prompts.values())):
        return [*prompts]
    return [at for at, prompt in prompts.items() if f"{DIMENSION_PREFIX}{dimension}" in prompt.tags]


def _generation_speed(row: TableRow, speed: str) -> float | None:
    """Returns how fast the videos of a row were made, as one of `bench.config.protocol.SPEEDS`."""
    if speed == "latency":
        return row.cost["seconds_to_first_chunk"]
    seconds = row.cost["seconds_per_frame"]
    return 1 / seconds if seconds else None


def _column_mean(results: Results, column: Column, counted: Sequence[int]) -> float | None:
    """Returns the mean of a column over some videos of a row, as the protocol prints it; None without a value."""
    if column.reading == MOVING:
        scores = (results.records[at].scores.get(column.metric) for at in counted)
        moving = [bool(score.parts["dynamic"]) for score in scores if score is not None and "dynamic" in score.parts]
        return column.times * sum(moving) / len(moving) if moving else None
    table = results.scores[results.scores["reading"] == column.reading]
    table = table[(table["metric"] == column.metric) & table["video"].isin(counted)]
    if column.segment:
        table = table[table["window"] == column.segment - 1]
    mean = float(table["value"].mean())
    if math.isnan(mean):
        return None
    return rating(column.rated, mean) if column.rated else column.times * mean
