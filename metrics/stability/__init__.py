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
"""The metrics that find the onset of degradation, in the order in which a report looks for a difference."""


def reports_onset(score: ScoreLike) -> bool:
    """Return whether a score states an onset, or that there is none. A plugin with one of these names does not."""
    return "onset_frame" in score.parts
