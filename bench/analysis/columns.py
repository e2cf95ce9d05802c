"""The columns of the table: metrics, or what another reading says of them."""

from __future__ import annotations

from dataclasses import replace

from bench.analysis.over_time.windows import VBENCH, VIDEO, column_name
from bench.analysis.published.table_1 import TABLE_1
from bench.analysis.results import Results
from bench.errors import ConfigError
from metrics.api import MetricInfo
from metrics.drift import DRIFTS
from metrics.vbench_scale import RANGES


def table_columns(results: Results, reading: str) -> tuple[MetricInfo, ...]:
    """Returns the columns, each with the name, title and unit of a metric; of scores, the published ones first.

    Args:
        results: of the run.
        reading: "video" for scores, "vbench" for its final scale, or a name in `DRIFTS`.

    Raises:
        ConfigError: the run has nothing of this reading.
    """
    metrics = results.info.metrics
    if reading == VIDEO:
        return tuple(sorted(metrics, key=lambda m: TABLE_1.index(m.name) if m.name in TABLE_1 else len(TABLE_1)))
    if reading == VBENCH:
        if scaled := [_on_vbenchs_scale(metric) for metric in metrics if metric.name in RANGES]:
            return tuple(scaled)
        raise ConfigError(f"--scale vbench: the run has none of {', '.join(RANGES)}; score it with --metrics vbench")
    if reading not in DRIFTS:
        raise ConfigError(f"--drift {reading!r}: there are {', '.join(DRIFTS)}")
    read = {*results.scores["metric"][results.scores["reading"] == reading]}
    return tuple(
        MetricInfo(column_name(m.name, reading), f"{m.title}, {reading}", m.unit, DRIFTS[reading].better, m.version)
        for m in metrics
        if m.name in read
    )


def _on_vbenchs_scale(metric: MetricInfo) -> MetricInfo:
    return replace(
        metric,
        name=column_name(metric.name, VBENCH),
        title=f"{metric.title}, VBench scale",
        unit="0..1",
        definition=f"{metric.title} on VBench's final scale: (x - lowest) / (highest - lowest).",
    )
