"""Time to failure: the seconds until a video first fails in any way.

Example: a video of 10 fps that freezes at frame 21.
    >>> score = score_failures(Failures({"freeze": 21}, checked=("broken", "freeze"), num_frames=61, fps=10.0))
    >>> score.value, score.parts["cause"]
    (2.1, 'freeze')
"""

from collections.abc import Collection, Mapping

from metrics.api import AssumedFps, MetricInfo, Part, Score
from metrics.failures.rules import SAME_EVENT_SECONDS, Failures, ScoredVideo, find_failures
from metrics.registry import GROUPS
from metrics.stability import DEGRADATION
from metrics.stability.variants import ScoreLike

TIME_TO_FAILURE = MetricInfo(
    name="time_to_failure",
    title="Time to failure",
    unit="s",
    better="higher",
    version="2",
    definition="Seconds until a video first fails in any way (degradation, a reset, a loop), or else its duration.",
    position=50,
    resolution=0.5,
)
"""The metric's description. Its scores are never stored, but derived from the scores of other metrics."""

MAIN_CHECKS = (DEGRADATION, "reset")
"""A video has a time to failure only if it could be checked for at least one of these kinds of failure."""


def has_all_inputs(metrics: Collection[str]) -> bool:
    """Return whether the time to failure can be derived from the scores of the metrics with these names."""
    if TIME_TO_FAILURE.name in metrics:  # A user's plugin has this name, and its score must not be replaced.
        return False
    required_metrics = GROUPS[TIME_TO_FAILURE.name]
    return all(name in metrics for name in required_metrics)


def score_video(scores: Mapping[str, ScoreLike], num_frames: int, fps: float, *, is_broken: bool) -> Score:
    """Return the time to failure of a single video that is scored outside a run, given its other scores by metric."""
    if isinstance(fps, AssumedFps):
        return Score(None, reason="the frame rate is unknown")
    failures = find_failures(ScoredVideo(scores, num_frames, fps, is_broken))
    if not any(check in failures.checked for check in MAIN_CHECKS):
        return Score(None, reason="the video could be checked neither for degradation nor for resets")
    return score_failures(failures)


def score_failures(failures: Failures) -> Score:
    """Return the seconds until a video first fails, or its duration if it never does.

    `parts` contains:

    - `onset_frame` and `onset_seconds`: The time of the first failure, or None.
    - `cause`: The kind of that failure, as a key of `FAILURE_KINDS`, or "".
    - `capped`: True if the video does not fail, so that the score is the duration.
    - `checks`: The kinds of failure for which the video was checked, comma-separated.
    - For each kind of failure that was found, its first frame under the name of the kind.
    """
    found = failures.first_frames
    onset = min(found.values(), default=None)
    seconds = failures.num_frames / failures.fps
    cause = ""
    if onset is not None:
        seconds = onset / failures.fps
        # One event may be detected as several kinds of failure. The kind that `FAILURE_KINDS` lists first is the cause.
        at_onset = [name for name, frame in found.items() if frame - onset < SAME_EVENT_SECONDS * failures.fps]
        cause = at_onset[0]  # `find_failures` fills `first_frames` in that order.
    parts: dict[str, Part] = {
        "onset_frame": onset,
        "onset_seconds": None if onset is None else seconds,
        "capped": onset is None,
        "checks": ",".join(failures.checked),
    }
    return Score(seconds, {**parts, **found, "cause": cause})


def read_checks(score: ScoreLike | None) -> tuple[str, ...]:
    """Return the kinds of failure that were checked for a score of `score_failures`, or () for any other score."""
    if score is None or not {"cause", "checks"} <= score.parts.keys():
        return ()
    return tuple(str(score.parts["checks"]).split(","))
