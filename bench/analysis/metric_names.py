"""The built-in metrics that the analysis refers to by name. `metrics.stability` names the stability metrics."""

from __future__ import annotations

from bench.config.catalog import is_from_plugin_file
from metrics.api import MetricInfo
from metrics.cards import metrics_with_trait
from metrics.stability import STABLE_TIME

STILLNESS = "stillness"
"""The metric whose detail `flag` is "frozen", "loop" or empty."""

EXPOSURE = "exposure"
"""The metric whose series measure brightness, color, noise and sharpness."""

PROMPT_TRUNCATED_KEY = "prompt_truncated"
"""The score detail that is true if the prompt exceeded the token limit of the metric's model."""

STABILITY_METRICS = metrics_with_trait("stability")
"""The metrics that measure how long a model's videos stay stable, in the order in which tables show them."""

GUARD_METRICS = frozenset(metrics_with_trait("guard"))
"""Metrics that only expose a failure. A video that dissolves into noise scores perfectly, so no winner is named."""


DURATION_METRICS = frozenset(
    {*STABILITY_METRICS, *metrics_with_trait("compares_with_start"), "collapse", "repetition"}
    | {"scuts", "tcuts", "unrequested_scuts", "unrequested_tcuts", "breaks"}
) - {STABLE_TIME}
"""Metrics that measure a change over time or count events, so that a longer video has more time to score badly.

Stable time is not among them, because its paired test covers only the duration that two videos share.
"""


def is_stable_time(column: MetricInfo) -> bool:
    """Return whether a column is the built-in stable time."""
    return column.name == STABLE_TIME and not is_from_plugin_file(column)
