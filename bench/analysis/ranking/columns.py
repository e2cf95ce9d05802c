"""The columns of the results table: metric scores, their VBench-scaled values, or their drift."""

from __future__ import annotations

from dataclasses import replace

from bench.analysis.protocols.table_1 import TABLE_1
from bench.analysis.results import Results
from bench.analysis.temporal.switch_scores import find_excused_metrics
from bench.analysis.temporal.windows import VBENCH, VIDEO, column_name
from bench.errors import ConfigError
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
    metrics = [
        replace(metric, better="neither") if metric.name in excused else metric for metric in results.info.metrics
    ]
    if reading == VIDEO:
        return tuple(sorted(metrics, key=lambda m: TABLE_1.index(m.name) if m.name in TABLE_1 else len(TABLE_1)))
    if reading == VBENCH:
        if scaled := [_vbench_scaled_column(metric) for metric in metrics if metric.name in RANGES]:
            return tuple(scaled)
        raise ConfigError(
            f"--scale vbench: the run has no VBench metric ({', '.join(RANGES)}). Score it with --metrics vbench"
        )
    if reading not in DRIFTS:
        raise ConfigError(f"--drift {reading!r}: unknown drift definition. Available: {', '.join(DRIFTS)}")
    available = {*results.scores["metric"][results.scores["reading"] == reading]}
    better = {metric.name: metric.better if metric.name in excused else DRIFTS[reading].better for metric in metrics}
    return tuple(
        MetricInfo(column_name(m.name, reading), f"{m.title}, {reading}", m.unit, better[m.name], m.version)
        for m in metrics
        if m.name in available
    )


def _vbench_scaled_column(metric: MetricInfo) -> MetricInfo:
    return replace(
        metric,
        name=column_name(metric.name, VBENCH),
        title=f"{metric.title}, VBench scale",
        unit="0..1",
        definition=f"{metric.title} on VBench's final scale: (x - lowest) / (highest - lowest).",
    )
