"""The column that `report --drift METRIC:DEFINITION` adds beside the scores.

Its values and tests are those of `--drift DEFINITION`. The other columns, their tests and the answer stay the same.
"""

from dataclasses import dataclass, replace

import msgspec

from bench._system.console import escape_text
from bench.analysis.loader import LoadedResults
from bench.analysis.ranking.digits import get_usual_decimals
from bench.analysis.ranking.table_columns import table_columns
from bench.analysis.records.sources import Sources
from bench.analysis.results import Results
from bench.analysis.temporal.windows import VIDEO, column_metric, column_name, column_reading
from bench.analysis.titles import display_title, list_column_titles
from bench.config.protocol import MOVING, Column, Protocol
from bench.errors import ConfigError
from bench.inputs.result_files.clip_drift import DECIMALS, RELATIVE_DRIFTS, add_clip_drifts, require_drift
from bench.inputs.result_files.imports import is_imported, is_measured
from bench.report_content.sections.report_options import ReportOptions
from bench.store.run_info import RunInfo
from metrics.aggregation.drift import DRIFTS
from metrics.api import MetricInfo
from metrics.names import find_name


@dataclass(frozen=True)
class DriftColumn:
    """One metric's drift.

    Attributes:
        info: The column of the results table.
        results: The results that have its values, even if `--metrics` omits its metric.
        meaning: The words that define it.
    """

    info: MetricInfo
    results: Results
    meaning: str


def find_drift_metric(info: RunInfo, protocol: Protocol | None, options: ReportOptions) -> str:
    """Return the metric that `--drift` names, directly or through a protocol's column. Empty if it names none.

    Raises:
        ConfigError: The results have no such metric, or the definition is unknown.
    """
    if options.drift_metric is None:
        return ""
    require_drift(options.drift_definition)
    metrics = [metric.name for metric in info.metrics]
    columns = {} if protocol is None else protocol.columns
    titles = [(name, title) for name, column in columns.items() for title in (name, column.title)]
    name = find_name(options.drift_metric, list_column_titles(info), titles, error=ConfigError)
    synonyms = [own for key, column in columns.items() if name in (key, column.metric) for own in (key, column.metric)]
    for candidate in (name, *synonyms):
        if candidate in metrics:
            return candidate
    raise ConfigError(
        f"--drift {escape_text(options.drift)}: the results have no scores of {options.drift_metric!r}. "
        f"Available: {', '.join(metrics) or 'none'}"
    )


def add_imported_drifts(loaded: LoadedResults, metric: str, definition: str) -> LoadedResults:
    """Return the results of scored videos with the drifts of a metric whose scores were imported from result files."""
    sources = loaded.stored
    scores = [record.scores[metric] for record in sources.records if metric in record.scores]
    has_imports = any(score.value is not None and is_imported(score) for score in scores)
    if sources.imported is None or not sources.has_videos or not has_imports:
        return loaded
    required = None if any(map(is_measured, scores)) else metric
    imported = add_clip_drifts(replace(sources.imported, records=sources.records), definition, None, required)
    return replace(loaded, stored=replace(sources, records=imported.records))


def find_drift_column(results: Results, shown: RunInfo, metric: str, options: ReportOptions) -> DriftColumn | None:
    """Return a metric's drift, or None if it has no scores over time. `shown` has the titles of `--metrics`."""
    definition = options.drift_definition
    column = next((own for own in table_columns(results, definition) if column_metric(own.name) == metric), None)
    if column is None:
        return None
    title = next(display_title(own) for own in (*shown.metrics, *results.info.metrics) if own.name == metric)
    meaning = DRIFTS[definition].title + _describe_scope(results.sources, options)
    unit = "" if definition in RELATIVE_DRIFTS else column.unit
    return DriftColumn(replace(column, title=f"{title} drift", unit=unit, definition=meaning), results, meaning)


def _describe_scope(sources: Sources, options: ReportOptions) -> str:
    return "" if sources.has_videos or options.seconds is not None else ", without each video's last clip"


def build_protocol_column(drift: DriftColumn, protocol: Protocol, titles: dict[str, str]) -> dict[str, Column]:
    """Return the drift as a protocol's column by its name, with the title and the unit of the metric's own column."""
    metric, definition = column_metric(drift.info.name), column_reading(drift.info.name)
    decimals = max(DECIMALS, get_usual_decimals(drift.info))
    column = Column(drift.info.title, metric, definition, decimals=decimals)
    for name, own in protocol.columns.items():
        if metric in (name, own.metric) and own.reading in (VIDEO, MOVING) and not (own.part or own.rated):
            title = f"{titles.get(name, own.title)} drift"
            column = msgspec.structs.replace(column, title=title)
            if definition not in RELATIVE_DRIFTS and own.times != 1:
                column = msgspec.structs.replace(column, times=abs(own.times), decimals=DECIMALS)
            return {column_name(name, definition): column}
    return {drift.info.name: column}
