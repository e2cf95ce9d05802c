"""Match every moment of a video with the earlier moment that it may replay, forwards or backwards.

Two things make a replay. The image returns: a frame is much closer to an earlier frame than to the frames in between.
And the motion is the same: all parts of the image change as they did then. A walking person or a talking head also
returns to earlier poses, but the rest of the image moves differently each time.

`match_earlier_frames` measures both while a video is scored. `find_replays` later reads the stored series.

Example: twenty random frames, played three times.
    >>> frames = np.random.default_rng(0).integers(0, 256, (20, 8, 8), dtype=np.uint8)
    >>> series = match_earlier_frames(np.concatenate([frames] * 3), fps=8.0)
    >>> [(replay.start, replay.lag, replay.is_reversed) for replay in find_replays(series, fps=8.0)]
    [(20, 20, False)]
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import product
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from metrics.api import Series
from metrics.continuity.opening import standardize
from metrics.continuity.spans import Span, find_spans
from metrics.features.base import to_json_list
from metrics.packed_series import has_values, to_array

REPLAY_SERIES = ("replay_lag", "replay_distance", "replay_correlation")
"""The series of `match_earlier_frames`."""

NO_MATCH = (0.0, 1.0, 0.0)
"""The values of these series in the first frames, which have too little motion before them to be matched."""

STEP_SECONDS = 0.25
"""The time between the frames that are matched. Motion is the change of the image over one step."""

CLIP_STEPS = 4
"""The number of steps over which motion is compared."""

SPEEDS = (1.0, 0.8, 1.25)
FORWARDS, BACKWARDS = 1, -1
"""The playback speeds and the directions in which the earlier motion is tried."""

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
    evidence = _weigh_evidence(distances, correlations, _read_speeds(series, fps))  # [frames]
    runs_backwards = correlations < 0
    threshold = MIN_EVIDENCE_SECONDS * fps
    for span in find_spans(evidence, threshold, GAP_SECONDS * fps, MERGE_SECONDS * fps):
        # The frames that confirm the replay decide its direction, and those with that direction decide its lag.
        confirming = span.start + np.flatnonzero(evidence[span.start : span.confirmed + 1] > 0)
        is_reversed = bool(correlations[confirming].sum() < 0)
        agreeing = confirming[runs_backwards[confirming] == is_reversed]
        lag = int(np.quantile(lags[agreeing], 0.25, method="lower"))  # Some matches are several periods back.

        # A reversal starts no earlier than halfway between a frame and its match, and a loop after one period.
        turning_point = int(agreeing[0] - lags[agreeing[0]] / 2)
        earliest_start = turning_point + 1 if is_reversed else lag
        start = _estimate_start(span, earliest_start, fps)
        yield Replay(start, span.stop, lag, is_reversed, span.evidence / threshold)


def _weigh_evidence(
    distances: NDArray[np.float64], correlations: NDArray[np.float64], speeds: NDArray[np.float64]
) -> NDArray[np.float64]:
    """Return, for each frame whose image returns, by how much its motion repeats more than natural motion does."""
    # A moving camera may retrace its path backwards, and a fast one may drive another lap. It must then match closer.
    retracing_speeds = np.where(correlations < 0, CALM_SPEED, TRAVEL_SPEED)
    may_retrace = speeds >= retracing_speeds
    image_returns = distances <= np.where(may_retrace, MAX_REVERSED_DISTANCE, MAX_DISTANCE)
    return np.where(image_returns, np.abs(correlations) - NATURAL_CORRELATION, 0.0)


def _estimate_start(span: Span, earliest_start: int, fps: float) -> int:
    """Return the first frame of a replay: its earliest possible start if the evidence agrees, or else an estimate."""
    clip_frames = CLIP_STEPS * _frames_per_step(fps)
    estimate = max(1, span.start - clip_frames)  # Evidence appears only once a whole clip has been replayed.
    if abs(estimate - earliest_start) <= 2 * clip_frames:
        return min(earliest_start, span.start)
    return estimate


def _read_speeds(series: Series, fps: float) -> NDArray[np.float64]:
    """Return how much the thumbnails changed in the second before each frame, or zeros if that is not stored."""
    if not has_values(series, "thumbnail_difference"):
        return np.zeros(len(series["replay_lag"]))
    per_frame = np.append(0.0, to_array(series, "thumbnail_difference"))
    frames_per_second = max(1, round(fps))
    running_sums = np.convolve(per_frame, np.ones(frames_per_second))
    return running_sums[: len(per_frame)]


def match_earlier_frames(thumbnails: NDArray[np.uint8], fps: float) -> dict[str, list[float | None]]:
    """Return the series of `REPLAY_SERIES` for grayscale thumbnails [T, H, W], with one value per frame.

    `replay_lag` is the number of frames back to the best match. `replay_distance` is the distance to that match,
    divided by the mean distance to the frames in between. `replay_correlation` is the correlation of the last second's
    motion with the motion at the match, and is negative if the motion runs backwards. It is 0 for a subject that
    bounces, swings or spins in front of a fixed background, which repeats by nature.

    One frame per step is matched, and the frames up to the next step repeat its values. No value depends on a later
    frame.
    """
    frames = thumbnails.reshape(len(thumbnails), np.prod(thumbnails.shape[1:]))  # [T, pixels]
    step = _frames_per_step(fps)
    max_cycle_frames = max(2, round(MAX_CYCLE_SECONDS * fps))
    values = np.tile(NO_MATCH, (len(frames), 1))  # [T, series]
    for frame, match, distance in _search_history(frames, step):
        correlation = _correlate_motion(frames, frame, match, step)
        recent_frames = frames[max(0, frame - max_cycle_frames) : frame + 1]
        if abs(correlation) > NATURAL_CORRELATION and _is_subject_cycle(recent_frames):
            correlation = 0.0
        values[frame : frame + step] = frame - match, distance, correlation
    return {name: to_json_list(column) for name, column in zip(REPLAY_SERIES, values.round(2).T, strict=True)}


def _frames_per_step(fps: float) -> int:
    return max(1, round(STEP_SECONDS * fps))


def _search_history(frames: NDArray[np.uint8], step: int) -> Iterator[tuple[int, int, float]]:
    """Yield (frame, best earlier match, relative distance) for one frame per step."""
    block_frames = SEARCH_BLOCK * step
    latest_match = 0
    for start in range(CLIP_STEPS * step, len(frames), block_frames):
        stop = min(start + block_frames, len(frames))
        candidates = _list_candidates(start, stop, latest_match, block_frames)
        distances = _pairwise_distances(frames[start:stop:step], frames[candidates])  # [queries, candidates]
        for frame, to_candidates in zip(range(start, stop, step), distances, strict=True):
            num_earlier = int(np.searchsorted(candidates, frame))
            latest_match, distance = _select_match(candidates[:num_earlier], to_candidates[:num_earlier])
            yield frame, latest_match, distance


def _list_candidates(start: int, stop: int, latest_match: int, radius: int) -> NDArray[np.intp]:
    """Return the frames among which the matches of frames start <= i < stop are searched, in ascending order."""
    is_candidate = np.zeros(stop, bool)
    is_candidate[:OPENING_FRAMES] = True
    is_candidate[max(0, start - RECENT_FRAMES) :] = True
    # The frames around the latest match let the search follow a replay of any length.
    is_candidate[max(0, latest_match - radius) : latest_match + radius + 1] = True
    return np.flatnonzero(is_candidate)


def _select_match(earlier_frames: NDArray[np.intp], distances: NDArray[np.float64]) -> tuple[int, float]:
    """Return the most recent frame that matches about as well as the best one, and its relative distance."""
    latest_first = earlier_frames[::-1]
    relative = _relate_to_frames_in_between(distances)  # in the same order
    is_near_best = relative <= TIE_RATIO * relative.min()
    is_dip = np.diff(relative, append=np.inf) >= 0  # The frame before this one matches no better.
    first = int(np.argmax(is_near_best & is_dip))
    return int(latest_first[first]), float(relative[first])


def _relate_to_frames_in_between(distances: NDArray[np.float64]) -> NDArray[np.float64]:
    """Divide a frame's distance to each earlier frame by its mean distance since then. The latest frame comes first."""
    by_lag = distances[::-1] + NOISE_LEVEL
    running_means = np.cumsum(by_lag) / np.arange(1, len(by_lag) + 1)
    return by_lag / running_means


def _pairwise_distances(queries: NDArray[np.uint8], candidates: NDArray[np.uint8]) -> NDArray[np.float64]:
    """Return the RMS differences [queries, candidates], at the brightness and contrast of each query."""
    correlations = standardize(queries) @ standardize(candidates).T
    unit_distances = np.sqrt(2 * np.maximum(1 - correlations, 0))  # between images with a standard deviation of 1
    return np.asarray(queries.std(axis=1, keepdims=True) * unit_distances)


def _is_subject_cycle(clip: NDArray[np.uint8]) -> bool:
    """Return whether only a part of the image moves, smoothly, and the last frame closes a cycle within the clip."""
    is_moving = np.ptp(clip, axis=0) > STATIC_RANGE  # [pixels]
    if is_moving.mean() > MAX_CYCLE_AREA or _has_seam(clip):
        return False
    from_last_frame = _pairwise_distances(clip[-1:], clip[:-1])[0]
    return bool(_relate_to_frames_in_between(from_last_frame).min() <= CYCLE_DISTANCE)


def _has_seam(clip: NDArray[np.uint8]) -> bool:
    """Return whether the largest frame difference in a clip far exceeds the differences just before and after it."""
    differences = np.abs(np.diff(clip.astype(np.int16), axis=0)).mean(axis=1)
    padded = np.pad(differences, 1)
    peak = 1 + int(differences.argmax())
    return bool(padded[peak] > SEAM_RATIO * max(padded[peak - 1], padded[peak + 1]))


def _correlate_motion(frames: NDArray[np.uint8], frame: int, match: int, step: int) -> float:
    """Return the best correlation between the motion up to `frame` and the motion at `match`; negative if reversed."""
    offsets = step * np.arange(CLIP_STEPS + 1)  # A clip consists of the frames this far back.
    if step > 1:
        offsets[1::2] -= 1  # Equal steps would see no motion in a loop whose period is one step.
    motion = _describe_motion(frames[frame - offsets])
    best = 0.0
    for direction, speed in product((FORWARDS, BACKWARDS), SPEEDS):
        earlier_clip = match - np.rint(direction * speed * offsets).astype(int)
        is_available = 0 <= earlier_clip[-1] <= frame
        if not is_available:
            continue
        earlier_motion = _describe_motion(frames[earlier_clip])
        correlation = round(float(np.vdot(motion, earlier_motion)), 2)
        if correlation > abs(best):
            best = direction * correlation
    return best


def _describe_motion(clip: NDArray[np.uint8]) -> NDArray[np.float32]:
    """Return the changes between the frames of a clip as a unit vector.

    Large changes are compressed, so that the background counts too, and not only the subject.
    """
    changes = np.diff(clip.astype(np.float32), axis=0)  # [steps, pixels]
    changes -= changes.mean(axis=1, keepdims=True)  # A change of brightness is not motion.
    motion: NDArray[np.float32] = np.tanh(changes / LARGE_CHANGE)
    motion /= max(float(np.linalg.norm(motion)), 1e-9)
    return motion
