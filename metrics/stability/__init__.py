"""Metrics for the typical failures of long video generation: degradation, stagnation and forgetting.

`degradation` and `stable_time` compare a video with its own beginning. `stagnation` finds segments without progress.
`subject_drift` measures whether the video keeps its subject. All four read a few small frames per second, and none
needs a prompt. Only the SigLIP variant needs PyTorch.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from metrics.stability.variants import ScoreLike

DEGRADATION = "degradation"
STABLE_TIME = "stable_time"
STAGNATION = "stagnation"

ONSET_METRICS = (STABLE_TIME, DEGRADATION)
"""The metrics that report when degradation begins. A report that compares models tries them in this order."""


def reports_onset(score: ScoreLike) -> bool:
    """Return whether a score has the part `onset_frame`, even if its value is None.

    This tells the scores of `ONSET_METRICS` from those of a user's plugin that has the same name.
    """
    return "onset_frame" in score.parts
