"""The columns of the results table: metric scores, their VBench-scaled values, or their drift."""

from collections.abc import Sequence
from dataclasses import replace

from bench.analysis.protocols.published_table_1 import TABLE_1
from bench.analysis.results import Results
from bench.analysis.temporal.switch_scores import find_excused_metrics
from bench.analysis.temporal.windows import VBENCH, VIDEO, column_name
from bench.analysis.titles import display_title
from bench.errors import ConfigError
from bench.inputs.result_files.imports import is_imported_column
from metrics.aggregation.drift import DRIFTS
from metrics.api import MetricInfo
from metrics.vbench.scale import RANGES


def table_columns(results: Results, reading: str) -> tuple[MetricInfo, ...]:
    """Return the columns of the table. For plain scores, the metrics of StreamingT2V's Table 1 come first.

    Args:
        results: The results of the run.
        reading: "video" for plain scores, "vbench" for VBench's final scale, or a key of `DRIFTS`.

    Raises:
        ConfigError: The run has no values for this reading.
    """
    excused = find_excused_metrics(results.info.metrics, results.records)
    metrics = []
    for stored in results.info.metrics:
        metric = _with_current_definition(stored, results)
        metrics.append(replace(metric, better="neither") if metric.name in excused else metric)
    if reading == VIDEO:
        return tuple(sorted(metrics, key=_position_in_table_1))
    if reading == VBENCH:
        return _vbench_scaled_columns(metrics)
    if reading not in DRIFTS:
        raise ConfigError(f"--drift {reading!r}: unknown drift definition. Available: {', '.join(DRIFTS)}")

    scores = results.scores
    available = set(scores.loc[scores["reading"] == reading, "metric"])
    columns = []
    for metric in metrics:
        if metric.name not in available:
            continue
        better = "neither" if metric.name in excused else DRIFTS[reading].better
        title = f"{display_title(metric)} drift"
        name = column_name(metric.name, reading)
        columns.append(MetricInfo(name, title, metric.unit, better, metric.version, is_plugin=metric.is_plugin))
    return tuple(columns)


def _with_current_definition(metric: MetricInfo, results: Results) -> MetricInfo:
    """Return a built-in metric in the words of this release, if the stored scores are of its current version."""
    current = results.classes.get(metric.name)
    if current is None or is_imported_column(metric) or not metric.is_built_in or not current.info.is_built_in:
        return metric
    return replace(metric, definition=current.info.definition) if current.info.version == metric.version else metric


def _position_in_table_1(metric: MetricInfo) -> int:
    return TABLE_1.index(metric.name) if metric.name in TABLE_1 else len(TABLE_1)


def _vbench_scaled_columns(metrics: Sequence[MetricInfo]) -> tuple[MetricInfo, ...]:
    columns = tuple(_vbench_scaled_column(metric) for metric in metrics if metric.name in RANGES)
    if not columns:
        raise ConfigError(
            f"--scale vbench: the run has no VBench metric ({', '.join(RANGES)}). Score it with --metrics vbench"
        )
    return columns


def _vbench_scaled_column(metric: MetricInfo) -> MetricInfo:
    return replace(
        metric,
        name=column_name(metric.name, VBENCH),
        title=f"{metric.title}, VBench scale",
        unit="0..1",
        definition=f"{metric.title} on VBench's final scale: (x - lowest) / (highest - lowest).",
    )
