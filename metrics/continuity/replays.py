"""Match every moment of a video with the earlier moment that it may replay, forwards or backwards.

Two things make a replay. The image returns: a frame is much closer to an earlier frame than to the frames in between.
And the motion is the same: all parts of the image change as they did then. A walking person or a talking head also
returns to earlier poses, but the rest of the image moves differently each time.

Example: twenty random frames, played three times.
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
from metrics.continuity.opening import standardize
from metrics.continuity.spans import find_spans
from metrics.features.base import to_json_list
from metrics.packed_series import has_values, to_array

REPLAY_SERIES = ("replay_lag", "replay_distance", "replay_correlation")
"""The series of `match_earlier_frames`."""

STEP_SECONDS = 0.25
"""The time between the frames that are matched. Motion is the change of the image over one step."""

CLIP_STEPS = 4
"""The number of steps over which motion is compared."""

SPEEDS = (1.0, 0.8, 1.25)
"""The playback speeds at which the earlier motion is tried."""

RECENT_FRAMES = 4096
OPENING_FRAMES = 1024
"""A new replay is searched among this many recent frames and first frames, so the cost is linear in the length."""

SEARCH_BLOCK = 64
"""The number of frames that are searched for in one matrix product."""

NOISE_LEVEL = 0.5
"""The difference between thumbnails, in gray levels, that rounding and compression alone can cause."""

TIE_RATIO = 1.1
"""A loop matches at every multiple of its period. The shortest lag wins if it is within this factor of the best."""

LARGE_CHANGE = 6.0
"""The change of a pixel over one step, in gray levels, beyond which it gains little weight."""

MAX_CYCLE_SECONDS = 4.5
MAX_CYCLE_AREA = 0.6
"""The longest period of a subject's own cycle, such as a bounce or a spin, and the largest area that it covers."""

CYCLE_DISTANCE = 0.6
"""The relative distance at which such a cycle closes. Its period need not be a whole number of frames."""

STATIC_RANGE = 2
"""A pixel belongs to the fixed background if it varies by at most this many gray levels."""

SEAM_RATIO = 1.5
"""A cycle is not smooth if its largest frame difference is this many times both of its neighbors."""

MAX_DISTANCE = 0.4
"""The largest `replay_distance` of a replayed frame."""

MAX_REVERSED_DISTANCE = 0.18
"""The same for a reversed frame, and at `TRAVEL_SPEED`. A camera that retraces its path comes nearly as close."""

CALM_SPEED = 10.0
"""Below this change of the thumbnails, in gray levels per second, noise dominates and `MAX_DISTANCE` applies."""

TRAVEL_SPEED = 80.0
"""From this change of the thumbnails, a return to an earlier image may be a camera that drives another lap."""

NATURAL_CORRELATION = 0.6
"""The `replay_correlation` that natural repeated motion reaches. Only the excess is evidence of a replay."""

MIN_EVIDENCE_SECONDS = 0.4
"""The integral of that excess that confirms a replay. An exact replay needs 2 s, and an approximate one longer."""

GAP_SECONDS = 1.25
MERGE_SECONDS = 5.0
"""The longest interruption of a replay before and after it is confirmed, such as the seam of a loop."""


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
    may_retrace = _read_speeds(series, fps) >= np.where(correlations < 0, CALM_SPEED, TRAVEL_SPEED)
    limits = np.where(may_retrace, MAX_REVERSED_DISTANCE, MAX_DISTANCE)
    evidence = np.where(distances <= limits, np.abs(correlations) - NATURAL_CORRELATION, 0.0)
    threshold = MIN_EVIDENCE_SECONDS * fps
    clip_frames = CLIP_STEPS * _frames_per_step(fps)
    for span in find_spans(evidence, threshold, GAP_SECONDS * fps, MERGE_SECONDS * fps):
        frames = span.start + np.flatnonzero(evidence[span.start : span.confirmed + 1] > 0)
        is_reversed = bool(correlations[frames].sum() < 0)
        frames = frames[(correlations[frames] < 0) == is_reversed]
        lag = int(np.quantile(lags[frames], 0.25, method="lower"))  # Some matches are several periods back.
        start = max(1, span.start - clip_frames)
        # A reversal starts no earlier than halfway between a frame and its match, and a loop after one period.
        earliest = int(frames[0] - lags[frames[0]] / 2) + 1 if is_reversed else lag
        if abs(start - earliest) <= 2 * clip_frames:
            start = min(earliest, span.start)
        yield Replay(start, span.stop, lag, is_reversed, span.evidence / threshold)


def _read_speeds(series: Series, fps: float) -> NDArray[np.float64]:
    """Return how much the thumbnails changed in the second before each frame, or zeros if that is not stored."""
    if not has_values(series, "thumbnail_difference"):
        return np.zeros(len(series["replay_lag"]))
    per_frame = np.append(0.0, to_array(series, "thumbnail_difference"))
    return np.convolve(per_frame, np.ones(max(1, round(fps))))[: len(per_frame)]


def match_earlier_frames(thumbnails: NDArray[np.uint8], fps: float) -> dict[str, list[float | None]]:
    """Return the series of `REPLAY_SERIES` for grayscale thumbnails [T, H, W], with one value per frame.

    `replay_lag` is the number of frames back to the best match. `replay_distance` is the distance to that match,
    divided by the mean distance to the frames in between. `replay_correlation` is the correlation of the last second's
    motion with the motion at the match, and is negative if the motion runs backwards. It is 0 for a subject that
    bounces, swings or spins in front of a fixed background, which repeats by nature.

    One frame per step is matched, and the frames up to the next step repeat its values. No value depends on a later
    frame.
    """
    frames = thumbnails.reshape(len(thumbnails), np.prod(thumbnails.shape[1:]))
    step = _frames_per_step(fps)
    cycle = max(2, round(MAX_CYCLE_SECONDS * fps))
    values = np.tile([0.0, 1.0, 0.0], (len(frames), 1))
    for frame, match, distance in _search_history(frames, step):
        correlation = _correlate_motion(frames, frame, match, step)
        if abs(correlation) > NATURAL_CORRELATION and _is_subject_cycle(frames[max(0, frame - cycle) : frame + 1]):
            correlation = 0.0
        values[frame : frame + step] = frame - match, distance, correlation
    return {name: to_json_list(column) for name, column in zip(REPLAY_SERIES, values.round(2).T, strict=True)}


def _frames_per_step(fps: float) -> int:
    return max(1, round(STEP_SECONDS * fps))


def _search_history(frames: NDArray[np.uint8], step: int) -> Iterator[tuple[int, int, float]]:
    """Yield (frame, best earlier match, relative distance) for one frame per step."""
    span = SEARCH_BLOCK * step
    match = 0
    for start in range(CLIP_STEPS * step, len(frames), span):
        stop = min(start + span, len(frames))
        is_candidate = np.zeros(stop, bool)
        is_candidate[:OPENING_FRAMES] = True
        is_candidate[max(0, start - RECENT_FRAMES) :] = True
        is_candidate[max(0, match - span) : match + span + 1] = True  # follows a replay of any length
        candidates = np.flatnonzero(is_candidate)
        distances = _pairwise_distances(frames[start:stop:step], frames[candidates])

        for frame, row in zip(range(start, stop, step), distances, strict=True):
            num_earlier = int(np.searchsorted(candidates, frame))
            relative = _relate_to_frames_in_between(row[:num_earlier])
            is_dip = np.diff(relative, append=np.inf) >= 0
            best = int(np.argmax(is_dip & (relative <= TIE_RATIO * relative.min())))
            match = int(candidates[num_earlier - 1 - best])
            yield frame, match, float(relative[best])


def _relate_to_frames_in_between(distances: NDArray[np.float64]) -> NDArray[np.float64]:
    """Divide a frame's distance to each earlier frame by its mean distance since then. The latest frame comes first."""
    by_lag = distances[::-1] + NOISE_LEVEL
    means = np.cumsum(by_lag) / np.arange(1, len(by_lag) + 1)
    return by_lag / means


def _pairwise_distances(queries: NDArray[np.uint8], candidates: NDArray[np.uint8]) -> NDArray[np.float64]:
    """Return the RMS differences [queries, candidates], at the brightness and contrast of each query."""
    correlations = standardize(queries) @ standardize(candidates).T
    distances: NDArray[np.float64] = queries.std(axis=1, keepdims=True) * np.sqrt(2 * np.maximum(1 - correlations, 0))
    return distances


def _is_subject_cycle(clip: NDArray[np.uint8]) -> bool:
    """Return whether only a part of the image moves, smoothly, and the last frame closes a cycle within the clip."""
    if np.mean(np.ptp(clip, axis=0) > STATIC_RANGE) > MAX_CYCLE_AREA:
        return False
    speeds = np.abs(np.diff(clip.astype(np.int16), axis=0)).mean(axis=1)
    fastest = int(speeds.argmax())
    neighbors = np.pad(speeds, 1)[[fastest, fastest + 2]]
    if speeds[fastest] > SEAM_RATIO * neighbors.max():
        return False
    (distances,) = _pairwise_distances(clip[-1:], clip[:-1])
    return bool(_relate_to_frames_in_between(distances).min() <= CYCLE_DISTANCE)


def _correlate_motion(frames: NDArray[np.uint8], frame: int, match: int, step: int) -> float:
    """Return the best correlation between the motion up to `frame` and the motion at `match`; negative if reversed."""
    offsets = step * np.arange(CLIP_STEPS + 1)
    if step > 1:
        offsets[1::2] -= 1  # Equal steps would see no motion in a loop whose period is one step.
    motion = _describe_motion(frames[frame - offsets])
    best = 0.0
    for direction in (1, -1):
        for speed in SPEEDS:
            earlier = match - np.rint(direction * speed * offsets).astype(int)
            if 0 <= earlier[-1] <= frame:
                correlation = round(float(np.vdot(motion, _describe_motion(frames[earlier]))), 2)
                if correlation > abs(best):
                    best = direction * correlation
    return best


def _describe_motion(clip: NDArray[np.uint8]) -> NDArray[np.float32]:
    """Return the changes between the frames of a clip as a unit vector.

    Large changes are compressed, so that the background counts too, and not only the subject.
    """
    changes = np.diff(clip.astype(np.float32), axis=0)
    changes -= changes.mean(axis=1, keepdims=True)
    motion: NDArray[np.float32] = np.tanh(changes / LARGE_CHANGE)
    motion /= max(float(np.linalg.norm(motion)), 1e-9)
    return motion
