"""Match the frames of a video with the earlier frames that they may replay, forwards or backwards.

This runs while a video is scored. `replays` later finds the loops and reversals in the stored series. Three terms:

    step                a quarter of a second
    clip                five frames that are about one step apart, and so span one second
    relative distance   the distance from frame t to an earlier frame s, divided by the mean distance from frame t to
                        the frames s, s + 1, ..., t - 1

A low relative distance means that frame t resembles frame s much more than it resembles the frames in between.

For one frame in every step:

1. Find its match: the earlier frame with the lowest relative distance. In a near tie, prefer the more recent one.
2. Correlate the motion in the clip that ends at this frame with the motion in a clip at the match.
3. Discard the correlation if the repetition is only a subject's natural cycle, such as a bouncing ball.

Example: twenty random frames, played twice. The last frame matches the frame 20 earlier, and moves in the same way.
    >>> frames = np.random.default_rng(0).integers(0, 256, (20, 8, 8), dtype=np.uint8)
    >>> series = match_earlier_frames(np.concatenate([frames, frames]), fps=8.0)
    >>> series["replay_lag"][-1], series["replay_correlation"][-1]
    (20.0, 1.0)
"""

from collections.abc import Iterator
from itertools import product

import numpy as np
from numpy.typing import NDArray

from metrics.continuity.opening import standardize
from metrics.features.base import to_json_list

REPLAY_SERIES = ("replay_lag", "replay_distance", "replay_correlation")
"""The series of `match_earlier_frames`."""

NO_MATCH = (0.0, 1.0, 0.0)
"""The lag, distance and correlation of the frames in the first second. They have no whole clip before them."""

STEP_SECONDS = 0.25
"""The time between the frames that are matched. Motion is the change of the image over one step."""

CLIP_STEPS = 4
"""The number of steps in a clip. Motion is compared between two clips."""

SPEEDS = (1.0, 0.8, 1.25)
"""The playback speeds at which the earlier clip is tried."""

FORWARDS, BACKWARDS = 1, -1

RECENT_FRAMES = 4096
"""The number of recent frames that are searched for a match. The limit keeps the cost linear in the video's length."""

OPENING_FRAMES = 1024
"""The number of frames at the start of the video that are searched as well."""

SEARCH_BLOCK = 64
"""The number of frames whose distances to all earlier candidates are computed in one matrix product."""

NOISE_LEVEL = 0.5
"""The difference between thumbnails, in gray levels, that rounding and compression alone can cause."""

TIE_RATIO = 1.1
"""Relative distances within this factor of the lowest one count as a tie, in which a shorter lag is preferred.

A loop matches at every multiple of its period, and the shortest of these lags is the period itself.
"""

LARGE_CHANGE = 6.0
"""Pixel changes saturate at about this many gray levels, so that a moving subject does not dominate the motion."""

MAX_CYCLE_SECONDS = 4.5
"""The longest period of a subject's own cycle, such as a bounce or a spin."""

MAX_CYCLE_AREA = 0.6
"""A subject's cycle moves at most this fraction of the pixels."""

CYCLE_DISTANCE = 0.6
"""A subject has completed a cycle if its relative distance to an earlier frame is at most this.

The limit is generous, because the period need not be a whole number of frames.
"""

STATIC_RANGE = 2
"""A pixel belongs to the fixed background if it varies by at most this many gray levels."""

SEAM_RATIO = 1.5
"""The largest difference between adjacent frames is a jump if it is this many times the previous and the next one."""

NATURAL_CORRELATION = 0.6
"""Natural repeated motion can reach this `replay_correlation`. Only a higher correlation is evidence of a replay."""


def match_earlier_frames(thumbnails: NDArray[np.uint8], fps: float) -> dict[str, list[float | None]]:
    """Return three series with one value per frame, given grayscale thumbnails [T, H, W].

    - `replay_lag` is the number of frames back to the match.
    - `replay_distance` is the relative distance to the match.
    - `replay_correlation` is the correlation of the last second's motion with the motion at the match. It is negative
      if the motion runs backwards. A high correlation is replaced by 0 if it comes from a subject that bounces, swings
      or spins in front of a fixed background.

    One frame per step is matched, and the frames up to the next step repeat its values. No value depends on a later
    frame.
    """
    frames = thumbnails.reshape(len(thumbnails), np.prod(thumbnails.shape[1:]))  # [T, pixels]
    step = count_step_frames(fps)
    max_cycle_frames = max(2, round(MAX_CYCLE_SECONDS * fps))
    values = np.tile(NO_MATCH, (len(frames), 1))  # [T, series]
    for frame, match, distance in _search_history(frames, step):
        correlation = _correlate_motion(frames, frame, match, step)
        recent_frames = frames[max(0, frame - max_cycle_frames) : frame + 1]
        if abs(correlation) > NATURAL_CORRELATION and _is_subject_cycle(recent_frames):
            correlation = 0.0
        values[frame : frame + step] = frame - match, distance, correlation
    return {name: to_json_list(column) for name, column in zip(REPLAY_SERIES, values.round(2).T, strict=True)}


def count_step_frames(fps: float) -> int:
    """Return the number of frames in one step."""
    return max(1, round(STEP_SECONDS * fps))


def _search_history(frames: NDArray[np.uint8], step: int) -> Iterator[tuple[int, int, float]]:
    """Yield (frame, best earlier match, relative distance) for one frame per step."""
    first_frame = CLIP_STEPS * step  # the first one with a whole clip before it
    block_frames = SEARCH_BLOCK * step
    latest_match = 0
    for start in range(first_frame, len(frames), block_frames):
        stop = min(start + block_frames, len(frames))
        candidates = _list_candidates(start, stop, latest_match, radius=block_frames)
        distances = _pairwise_distances(frames[start:stop:step], frames[candidates])  # [queries, candidates]
        for frame, to_candidates in zip(range(start, stop, step), distances, strict=True):
            num_earlier = int(np.searchsorted(candidates, frame))  # Only the candidates before this frame count.
            latest_match, distance = _select_match(candidates[:num_earlier], to_candidates[:num_earlier])
            yield frame, latest_match, distance


def _list_candidates(start: int, stop: int, latest_match: int, radius: int) -> NDArray[np.intp]:
    """Return the frames among which the matches of frames start <= i < stop are searched, in ascending order."""
    is_candidate = np.zeros(stop, bool)
    is_candidate[:OPENING_FRAMES] = True
    is_candidate[max(0, start - RECENT_FRAMES) :] = True
    # Also search around the previous match, so that a replay is still tracked when it leaves the two ranges above.
    is_candidate[max(0, latest_match - radius) : latest_match + radius + 1] = True
    return np.flatnonzero(is_candidate)


def _select_match(earlier_frames: NDArray[np.intp], distances: NDArray[np.float64]) -> tuple[int, float]:
    """Return a frame's match and the relative distance to it, given its distance to each of the earlier frames."""
    # Reverse both arrays, so that index 0 is the most recent frame and the lag grows with the index.
    latest_first = earlier_frames[::-1]
    relative = _relate_to_frames_in_between(distances[::-1])

    # A loop matches at every multiple of its period, so choose the shortest lag that is nearly as good as the best.
    # A lag just below the period can be nearly as good too, so skip a lag if the next one is better.
    is_near_best = relative <= TIE_RATIO * relative.min()
    next_relative = np.append(relative[1:], np.inf)
    next_is_no_better = relative <= next_relative
    chosen = int(np.argmax(is_near_best & next_is_no_better))  # the first entry for which both hold
    return int(latest_first[chosen]), float(relative[chosen])


def _relate_to_frames_in_between(distances_by_lag: NDArray[np.float64]) -> NDArray[np.float64]:
    """Divide a frame's distance at each lag by the mean of its distances up to that lag.

    Example: the frame three back is much closer than the two frames in between.
        >>> _relate_to_frames_in_between(np.array([9.5, 18.5, 0.5])).round(2).tolist()
        [1.0, 1.31, 0.1]
    """
    with_noise = distances_by_lag + NOISE_LEVEL
    running_means = np.cumsum(with_noise) / np.arange(1, len(with_noise) + 1)
    return with_noise / running_means


def _pairwise_distances(queries: NDArray[np.uint8], candidates: NDArray[np.uint8]) -> NDArray[np.float64]:
    """Return the RMS differences [queries, candidates], ignoring differences in brightness and contrast.

    The result is as if each candidate had first been scaled to the mean and standard deviation of the query.
    """
    correlations = standardize(queries) @ standardize(candidates).T
    # Two images with mean 0, standard deviation 1 and correlation r have an RMS difference of sqrt(2 (1 - r)).
    unit_distances = np.sqrt(2 * np.maximum(1 - correlations, 0))
    return np.asarray(queries.std(axis=1, keepdims=True) * unit_distances)


def _is_subject_cycle(recent_frames: NDArray[np.uint8]) -> bool:
    """Return whether consecutive frames show a subject's natural cycle.

    Three conditions must hold. Part of the image is a fixed background. The motion has no jump, which would be the
    restart of a loop. And the last frame resembles an earlier frame.
    """
    is_moving = np.ptp(recent_frames, axis=0) > STATIC_RANGE  # [pixels]
    if is_moving.mean() > MAX_CYCLE_AREA or _has_jump(recent_frames):
        return False
    from_last_frame = _pairwise_distances(recent_frames[-1:], recent_frames[:-1])[0]
    distances_by_lag = from_last_frame[::-1]
    return bool(_relate_to_frames_in_between(distances_by_lag).min() <= CYCLE_DISTANCE)


def _has_jump(frames: NDArray[np.uint8]) -> bool:
    """Return whether the largest difference between adjacent frames far exceeds the one before and the one after it."""
    differences = np.abs(np.diff(frames.astype(np.int16), axis=0)).mean(axis=1)
    peak = int(differences.argmax())
    before = differences[peak - 1] if peak > 0 else 0.0
    after = differences[peak + 1] if peak + 1 < len(differences) else 0.0
    return bool(differences[peak] > SEAM_RATIO * max(before, after))


def _correlate_motion(frames: NDArray[np.uint8], frame: int, match: int, step: int) -> float:
    """Return the highest correlation between the motion up to `frame` and the motion at `match`.

    The clip at `match` is tried forwards and backwards, at each of `SPEEDS`. The result is negated if a backward clip
    fits best.
    """
    offsets = _list_clip_offsets(step)  # for example 0, 3, 8, 11, 16
    recent_clip = frame - offsets  # frame indices, going back in time from `frame`
    motion = _describe_motion(frames[recent_clip])
    best_correlation, best_direction = 0.0, FORWARDS
    for direction, speed in product((FORWARDS, BACKWARDS), SPEEDS):
        # In a loop, frame - k shows the same image as match - k. In a reversal, it shows the same image as match + k.
        earlier_offsets = np.rint(speed * offsets).astype(int)
        earlier_clip = match - earlier_offsets if direction == FORWARDS else match + earlier_offsets
        farthest_frame = earlier_clip[-1]  # It has the largest offset.
        if not 0 <= farthest_frame <= frame:
            continue
        earlier_motion = _describe_motion(frames[earlier_clip])
        correlation = round(float(np.vdot(motion, earlier_motion)), 2)
        if correlation > best_correlation:
            best_correlation, best_direction = correlation, direction
    return best_direction * best_correlation


def _list_clip_offsets(step: int) -> NDArray[np.int_]:
    """Return the offsets of a clip's frames, counted backwards from the end of the clip.

    The offsets are multiples of `step`, but every second one is reduced by 1. With even spacing, a loop whose period is
    exactly one step would show the same image at every offset, and so no motion.

    Example:
        >>> _list_clip_offsets(step=4).tolist()
        [0, 3, 8, 11, 16]
    """
    offsets = step * np.arange(CLIP_STEPS + 1)
    if step > 1:
        offsets[1::2] -= 1
    return offsets


def _describe_motion(clip: NDArray[np.uint8]) -> NDArray[np.float32]:
    """Return the changes between the frames of a clip as a unit vector.

    tanh limits the large changes, so that the background counts too, and not only the subject.
    """
    changes = np.diff(clip.astype(np.float32), axis=0)  # [steps, pixels]
    changes -= changes.mean(axis=1, keepdims=True)  # A change of brightness is not motion.
    motion: NDArray[np.float32] = np.tanh(changes / LARGE_CHANGE)
    motion /= max(float(np.linalg.norm(motion)), 1e-9)
    return motion
