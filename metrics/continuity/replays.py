"""Find the replays in a video: spans that show earlier frames again, forwards (a loop) or backwards (a reversal).

`replay_matching` matches frames with the earlier frames that they may repeat. It stores three series: the lag back to
the match, the distance to it, and the correlation of the motion at the two frames. The correlation is negative if the
motion runs backwards.

A frame is evidence of a replay if both the image and the motion repeat: the distance is small, and the correlation is
strong. The image alone is not enough, because a walking person or a talking head also returns to earlier poses. A
replay is confirmed once the evidence of nearby frames adds up to a threshold.

Example: twenty random frames, played three times.
    >>> from metrics.continuity.replay_matching import match_earlier_frames
    >>> frames = np.random.default_rng(0).integers(0, 256, (20, 8, 8), dtype=np.uint8)
    >>> series = match_earlier_frames(np.concatenate([frames] * 3), fps=8.0)
    >>> [(replay.start, replay.lag, replay.is_reversed) for replay in find_replays(series, fps=8.0)]
    [(20, 20, False)]
"""

from collections.abc import Iterator
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from metrics.api import Series
from metrics.continuity.replay_matching import CLIP_STEPS, NATURAL_CORRELATION, REPLAY_SERIES, count_step_frames
from metrics.continuity.spans import Span, find_spans
from metrics.packed_series import has_values, to_array

MAX_DISTANCE = 0.4
"""The largest `replay_distance` of a replayed frame."""

MAX_REVISIT_DISTANCE = 0.18
"""This stricter limit replaces `MAX_DISTANCE` when the camera moves.

A moving camera can revisit an earlier view without replaying any frames, so the match must be closer.
"""

PAN_SPEED = 10.0
"""From this speed on, backward motion may be a camera that pans back over the same view.

A speed is the change of the thumbnails, in gray levels per second.
"""

TRAVEL_SPEED = 80.0
"""From this speed on, forward motion may be a camera that drives another lap of the same route."""

MIN_EVIDENCE_SECONDS = 0.4
"""A replay is confirmed when the sum of its frames' evidence, divided by the frame rate, reaches this value.

A frame's evidence is at most 0.4 (see `_weigh_evidence`). Even an exact replay therefore needs one second.
"""

GAP_SECONDS = 1.25
"""The longest interruption of a replay that is not yet confirmed, such as the seam of a loop."""

MERGE_SECONDS = 5.0
"""The longest interruption of a confirmed replay."""

LAG_QUANTILE = 0.25
"""A replay's lag is this quantile of its frames' lags. It is low, because some frames match several periods back."""


class Replay(NamedTuple):
    """A span of frames, start <= i < stop, that replays earlier frames.

    Attributes:
        lag: The number of frames back to the replayed frames. For a loop, this is its period.
        is_reversed: Whether the replay begins backwards. A video that goes back and forth is one replay.
        evidence: The total evidence, divided by the threshold.
    """

    start: int
    stop: int
    lag: int
    is_reversed: bool
    evidence: float


def has_replay_series(series: Series) -> bool:
    """Return whether a score has the series of `REPLAY_SERIES`. An old score may lack them."""
    return all(name in series for name in REPLAY_SERIES)


def find_replays(series: Series, fps: float) -> Iterator[Replay]:
    """Yield the replays that the series of `match_earlier_frames` show."""
    if not has_replay_series(series):
        return
    lags, distances, correlations = (to_array(series, name) for name in REPLAY_SERIES)
    evidence = _weigh_evidence(distances, correlations, _read_speeds(series, fps))  # [frames]
    threshold = MIN_EVIDENCE_SECONDS * fps
    for span in find_spans(evidence, threshold, GAP_SECONDS * fps, MERGE_SECONDS * fps):
        # The frames with evidence, up to the one that confirms the replay, decide its direction.
        frames_until_confirmed = np.arange(span.start, span.confirmed + 1)
        evidence_frames = frames_until_confirmed[evidence[frames_until_confirmed] > 0]
        is_reversed = bool(correlations[evidence_frames].sum() < 0)

        # The frames that agree with this direction decide the lag.
        runs_backwards = correlations[evidence_frames] < 0
        agreeing_frames = evidence_frames[runs_backwards == is_reversed]
        lag = int(np.quantile(lags[agreeing_frames], LAG_QUANTILE, method="lower"))

        if is_reversed:
            first_frame = agreeing_frames[0]
            earliest_start = _find_frame_after_turn(first_frame, lags[first_frame])
        else:
            earliest_start = lag  # A loop cannot start before frame `lag`, which repeats frame 0.
        start = _estimate_start(span, earliest_start, fps)
        yield Replay(start=start, stop=span.stop, lag=lag, is_reversed=is_reversed, evidence=span.evidence / threshold)


def _find_frame_after_turn(frame: int, lag: float) -> int:
    """Return the first frame that plays backwards, given a reversed frame and the lag back to its match.

    The video turns halfway between the two. If frame 50 matches frame 30, it turns at frame 40, and the result is 41.
    """
    turning_point = int(frame - lag / 2)
    return turning_point + 1


def _weigh_evidence(
    distances: NDArray[np.float64], correlations: NDArray[np.float64], speeds: NDArray[np.float64]
) -> NDArray[np.float64]:
    """Return each frame's evidence: its absolute motion correlation minus `NATURAL_CORRELATION`.

    The evidence is 0 if the frame's distance to its match is too large. Only positive evidence counts.
    """
    runs_backwards = correlations < 0
    camera_moves = np.where(runs_backwards, speeds >= PAN_SPEED, speeds >= TRAVEL_SPEED)
    max_distances = np.where(camera_moves, MAX_REVISIT_DISTANCE, MAX_DISTANCE)
    image_returns = distances <= max_distances
    return np.where(image_returns, np.abs(correlations) - NATURAL_CORRELATION, 0.0)


def _estimate_start(span: Span, earliest_start: int, fps: float) -> int:
    """Return the first frame of a replay.

    `earliest_start` is the first frame at which this replay is possible.
    """
    # Motion is compared over a clip of about one second, so the evidence begins one clip after the replay does.
    first_frame_with_evidence = span.start
    clip_frames = CLIP_STEPS * count_step_frames(fps)
    estimate = max(1, first_frame_with_evidence - clip_frames)
    if abs(estimate - earliest_start) > 2 * clip_frames:
        return estimate
    # The estimate is imprecise, and is near `earliest_start`. So assume that the replay began as early as possible.
    return min(earliest_start, first_frame_with_evidence)


def _read_speeds(series: Series, fps: float) -> NDArray[np.float64]:
    """Return how much the thumbnails changed in the second before each frame, or zeros if that is not stored."""
    if not has_values(series, "thumbnail_difference"):
        return np.zeros(len(series["replay_lag"]))
    per_frame = np.append(0.0, to_array(series, "thumbnail_difference"))  # Frame 0 has no frame before it.
    frames_per_second = max(1, round(fps))
    running_sums = np.convolve(per_frame, np.ones(frames_per_second))
    return running_sums[: len(per_frame)]
