"""Time to failure: the seconds until a video first fails in any way.

Example: a video of 10 fps that freezes at frame 21, measured whole and on its first 2 s.
    >>> failures = Failures({"freeze": 21}, checked=("broken", "freeze"), num_frames=61, fps=10.0)
    >>> score = score_failures(failures, max_frames=20)
    >>> score_failures(failures).value, score.value, score.parts["cause"]
    (2.1, 2.0, 'freeze')
"""

from __future__ import annotations

from collections.abc import Collection

from metrics.api import MetricInfo, Part, Score
from metrics.failures.rules import FAILURE_KINDS, SAME_EVENT_SECONDS, Failures
from metrics.stability.variants import ScoreLike

TIME_TO_FAILURE = MetricInfo(
    "time_to_failure",
    "Time to failure",
    "s",
    "higher",
    "1",
    "Seconds until a video first fails in any way, such as degradation, a reset or a loop, or its duration.",
    position=50,
    resolution=0.5,
)
"""The metric's description. Its scores are never stored, but derived from the scores of other metrics."""


def score_failures(failures: Failures, checks: Collection[str] | None = None, max_frames: int | None = None) -> Score:
    """Return the seconds until a video first fails, or its duration if it never does.

    `parts` has `onset_frame`, `cause` (a key of `FAILURE_KINDS`, or ""), `capped` (true without a failure) and `checks`
    (comma-separated). It also has the first frame of every failure in the video, under the name of its kind.

    Args:
        failures: The result of `find_failures`.
        checks: The kinds of failure that count. None for all that were checked.
        max_frames: The length on which videos are compared. It limits the value, but a later failure keeps its cause.
    """
    checks = failures.checked if checks is None else checks
    counted = {name: frame for name, frame in failures.first_frames.items() if name in checks}
    onset = min(counted.values(), default=None)
    cause = ""
    last_frame = failures.num_frames
    if onset is not None:
        cause = next(name for name, frame in counted.items() if frame - onset < SAME_EVENT_SECONDS * failures.fps)
        last_frame = onset
    if max_frames is not None:
        last_frame = min(last_frame, max_frames)
    parts: dict[str, Part] = {"onset_frame": onset, "capped": onset is None, "checks": ",".join(checks)}
    return Score(last_frame / failures.fps, {**parts, **failures.first_frames, "cause": cause})


def read_checks(score: ScoreLike | None) -> tuple[str, ...]:
    """Return the checks behind a score of `score_failures`. Any other score has none."""
    if score is None or not {"cause", "checks"} <= score.parts.keys():
        return ()
    return tuple(str(score.parts["checks"]).split(","))


def read_uncounted_failures(score: ScoreLike) -> tuple[str, ...]:
    """Return the kinds of failure that a video shows, but that are not among the checks behind its score."""
    checks = read_checks(score)
    return tuple(name for name in FAILURE_KINDS if checks and name in score.parts and name not in checks)
