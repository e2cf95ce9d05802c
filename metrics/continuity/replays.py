"""Find the replays in a video: spans that show earlier frames again, forwards (a loop) or backwards (a reversal).

Two things make a replay. The image returns: a frame is much closer to an earlier frame than to the frames in between.
And the motion is the same: all parts of the image change as they did then. A walking person or a talking head also
returns to earlier poses, but the rest of the image moves differently each time.

`replay_matching` stores three series with one value per frame: the lag back to the most similar earlier frame, the
distance to that match, and the correlation of their motion. The correlation is negative if the motion runs backwards.

Example: twenty random frames, played three times.
    >>> from metrics.continuity.replay_matching import match_earlier_frames
    >>> frames = np.random.default_rng(0).integers(0, 256, (20, 8, 8), dtype=np.uint8)
    >>> series = match_earlier_frames(np.concatenate([frames] * 3), fps=8.0)
    >>> [(replay.start, replay.lag, replay.is_reversed) for replay in find_replays(series, fps=8.0)]
    [(20, 20, False)]
"""

from __future__ import annotations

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

MAX_REVERSED_DISTANCE = 0.18
"""The stricter limit that applies where a moving camera may be retracing its path, and so returns naturally."""

CALM_SPEED = 10.0
"""From this change of the thumbnails, in gray levels per second, a camera may be retracing its path backwards."""

TRAVEL_SPEED = 80.0
"""From this change of the thumbnails, in gray levels per second, a camera may be driving another lap forwards."""

MIN_EVIDENCE_SECONDS = 0.4
"""The evidence, summed over time, that confirms a replay. An exact replay needs 2 s, and an approximate one longer."""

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
    """Return whether a score has the series of `REPLAY_SERIES`. Releases up to 0.6.0 did not store them."""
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
        frames = np.arange(span.start, span.confirmed + 1)
        frames = frames[evidence[frames] > 0]
        is_reversed = bool(correlations[frames].sum() < 0)

        # Those of them that run in this direction decide its lag.
        runs_backwards = correlations[frames] < 0
        frames = frames[runs_backwards] if is_reversed else frames[~runs_backwards]
        lag = int(np.quantile(lags[frames], LAG_QUANTILE, method="lower"))

        # A loop cannot start before one period has passed, nor a reversal before its turning point.
        earliest_start = _find_frame_after_turn(frames[0], lags[frames[0]]) if is_reversed else lag
        start = _estimate_start(span, earliest_start, fps)
        yield Replay(start, span.stop, lag, is_reversed, span.evidence / threshold)


def _find_frame_after_turn(frame: int, lag: float) -> int:
    """Return the first frame that plays backwards, given a reversed frame and the lag back to its match.

    The video turns halfway between the two. If frame 50 matches frame 30, it turns at frame 40, and the result is 41.
    """
    turning_point = int(frame - lag / 2)
    return turning_point + 1


def _weigh_evidence(
    distances: NDArray[np.float64], correlations: NDArray[np.float64], speeds: NDArray[np.float64]
) -> NDArray[np.float64]:
    """Return each frame's evidence: by how much its motion repeats more than natural motion does.

    The evidence is 0 unless the frame's image also returns.
    """
    runs_backwards = correlations < 0
    may_retrace = np.where(runs_backwards, speeds >= CALM_SPEED, speeds >= TRAVEL_SPEED)
    max_distances = np.where(may_retrace, MAX_REVERSED_DISTANCE, MAX_DISTANCE)
    image_returns = distances <= max_distances
    return np.where(image_returns, np.abs(correlations) - NATURAL_CORRELATION, 0.0)


def _estimate_start(span: Span, earliest_start: int, fps: float) -> int:
    """Return the first frame of a replay: its earliest possible start if the evidence agrees, or else an estimate."""
    # Motion is compared over a clip of about one second, so the evidence begins one clip after the replay does.
    clip_frames = CLIP_STEPS * count_step_frames(fps)
    estimate = max(1, span.start - clip_frames)
    is_near_earliest_start = abs(estimate - earliest_start) <= 2 * clip_frames
    return min(earliest_start, span.start) if is_near_earliest_start else estimate


def _read_speeds(series: Series, fps: float) -> NDArray[np.float64]:
    """Return how much the thumbnails changed in the second before each frame, or zeros if that is not stored."""
    if not has_values(series, "thumbnail_difference"):
        return np.zeros(len(series["replay_lag"]))
    per_frame = np.append(0.0, to_array(series, "thumbnail_difference"))  # Frame 0 has no frame before it.
    frames_per_second = max(1, round(fps))
    running_sums = np.convolve(per_frame, np.ones(frames_per_second))
    return running_sums[: len(per_frame)]
