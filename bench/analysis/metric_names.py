"""The built-in metrics that the analysis refers to by name. `metrics.stability` names the stability metrics."""

from metrics.api import MetricInfo
from metrics.cards import metrics_with_trait
from metrics.failures.time_to_failure import TIME_TO_FAILURE
from metrics.stability import ONSET_METRICS, STABLE_TIME

MAWE, MAWE_SCRIPT = "mawe", "mawe_script"

STILLNESS = "stillness"
"""The metric whose detail `flag` is "frozen", "loop" or empty."""

EXPOSURE = "exposure"
"""The metric whose series measure brightness, color, noise and sharpness."""

PROMPT_TRUNCATED_KEY = "prompt_truncated"
"""The score detail that is true if the prompt exceeded the token limit of the metric's model."""

WHOLE_VIDEO_MOVES = "whole_video_moves"
"""The detail of a shortened `STILLNESS` score that is true if the whole video is neither a moving still nor a loop."""

STABILITY_METRICS = (TIME_TO_FAILURE.name, *metrics_with_trait("stability"))
"""The metrics that measure how long a model's videos stay stable, in the order in which tables show them."""

HEADLINE_METRICS = (TIME_TO_FAILURE.name, *ONSET_METRICS)
"""The columns that the summary of stability is about, in the order in which it looks for a significant difference."""

GUARD_METRICS = frozenset(metrics_with_trait("guard"))
"""Metrics that only expose a failure. A video that dissolves into noise scores perfectly, so no winner is named."""


DURATION_METRICS = frozenset(
    {*STABILITY_METRICS, *metrics_with_trait("compares_with_start"), "collapse", "repetition"}
    | {"scuts", "tcuts", "unrequested_scuts", "unrequested_tcuts", "breaks"}
) - {STABLE_TIME, TIME_TO_FAILURE.name}
"""Metrics that measure a change over time or count events, so that a longer video has more time to score badly.

The survival times are not among them, because their paired test covers only the duration that two videos share.
"""


def is_time_to_failure(column: MetricInfo) -> bool:
    """Return whether a column is the derived time to failure, rather than a plugin of that name."""
    return column.name == TIME_TO_FAILURE.name and column.is_built_in


def is_mawe(column: MetricInfo) -> bool:
    """Return whether a column is a built-in version of MAWE with either formula, rather than its drift or a plugin."""
    return column.name in (MAWE, MAWE_SCRIPT, "mawe_fast", "mawe_within_shots") and column.is_built_in


def is_survival_time(column: MetricInfo) -> bool:
    """Return whether a column is a time that the end of a video caps: the stable time or the time to failure."""
    return column.name in (STABLE_TIME, TIME_TO_FAILURE.name) and column.is_built_in
