"""Score videos with the other metrics that need no weights, for comparison with `degradation` and `stagnation`."""

from pathlib import Path

import numpy as np

from metrics.files import score_file
from metrics.motion.stillness import Stillness
from metrics.registry import resolve_metrics

BASELINES = ("exposure", "color_drift", "scuts", "flickering", "collapse", "repetition")
"""With `stillness`, the other metrics that need no weights, optical flow, chunk boundaries or reference video."""


def score_baselines(path: Path) -> dict[str, float]:
    """Return the values of the other weight-free metrics, with signs chosen so that larger is worse."""
    metrics = resolve_metrics([*BASELINES, Stillness(flow="")])
    scores = score_file(path, metrics).scores
    losses = {}
    for name, metric in metrics.items():
        if not isinstance(metric, Exception):
            sign = -1 if metric.info.better == "higher" else 1
            value = scores[name].value
            losses[name] = np.nan if value is None else sign * value
    return losses
