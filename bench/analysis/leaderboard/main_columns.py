"""Choose the columns with which a report opens, such as those of StreamingT2V's Table 1."""

from __future__ import annotations

from collections.abc import Sequence

from bench.analysis.leaderboard.protocol_table import find_protocol
from bench.analysis.metric_names import STABILITY_METRICS
from bench.analysis.protocols.table_1 import TABLE_1, find_published_row
from bench.analysis.results import Results
from metrics.api import MetricInfo
from metrics.registry import BUILT_IN


def find_table_1_columns(results: Results, columns: Sequence[MetricInfo]) -> tuple[MetricInfo, ...]:
    """Return MAWE, SCuts and CLIP if the table has all three and the run repeats the paper's experiment, or else ()."""
    by_name = {column.name: column for column in columns}
    if not by_name.keys() >= {*TABLE_1} or not _repeats_table_1(results):
        return ()
    return tuple(by_name[name] for name in TABLE_1)


def _repeats_table_1(results: Results) -> bool:
    """Return whether a run follows the paper's protocol, generates one of its models or continues a first chunk."""
    if results.info.reference:
        return False
    protocol = find_protocol(results.sources)
    if protocol is not None:
        return protocol.columns.keys() >= {*TABLE_1}
    generated = (record for record in results.records if not record.source)
    return any(find_published_row(record.method).values or results.shared_frames(record) for record in generated)


def has_own_main_table(results: Results, columns: Sequence[MetricInfo]) -> bool:
    """Return whether a paper's table or the distance from a reference comes before the time to failure."""
    if {metric.name for metric in results.info.metrics} <= {*STABILITY_METRICS}:
        return False
    if find_table_1_columns(results, columns):
        return True
    return bool(results.info.reference) or find_protocol(results.sources) is not None


def omit_diagnostics(columns: Sequence[MetricInfo]) -> list[MetricInfo]:
    """Return the ranking metrics and the plugin metrics. Built-in diagnostics stay only if there are no others."""
    chosen = [column for column in columns if column.better != "neither" or column.name not in BUILT_IN]
    return chosen or list(columns)
