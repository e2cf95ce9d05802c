"""Collect the events in a video from all detectors: jumps, resets, freezes, loops, reversals and moving stills.

A jump is an abrupt change between adjacent frames. A reset is a sudden return to the video's opening. A moving still is
a single image that only pans, zooms or rotates.
"""

from collections.abc import Sequence

from metrics.continuity.replays import has_replay_series
from metrics.failures.break_types import ASSUMED_FPS, LOOP, RESET, Finding, Kind, SeriesByMetric
from metrics.failures.freezes import find_freezes
from metrics.failures.jumps import find_jumps
from metrics.failures.motion import find_moving_stills, find_repeats
from metrics.failures.resets import RETURN_SECONDS, find_resets, select_scale
from metrics.failures.switches import Switches
from metrics.motion.moving_stills import has_rigid_series


def find_events(series: SeriesByMetric, fps: float, seams: Sequence[int], switches: Switches) -> list[Finding]:
    """Return all events, except the jumps and resets that a change of prompt requests.

    Args:
        series: The stored series of the video, by metric.
        fps: The frame rate, or 0 if it is unknown.
        seams: The first frame of each chunk after the first.
        switches: The video's changes of prompt.
    """
    fps = fps or ASSUMED_FPS
    jumps_and_resets = find_jumps_and_resets(series, fps, seams)
    # A loop often begins with a jump, which then gives its exact start.
    loops_and_reversals = list(find_repeats(series, fps, jumps=[event.frame for event in jumps_and_resets]))

    # A new prompt may request a jump. A switch back to the first prompt may request a reset.
    jump_frames = [event.frame for event in jumps_and_resets if event.kind != RESET]
    reset_frames = [event.frame for event in jumps_and_resets if event.kind == RESET]
    requested_frames = switches.select_requested(jump_frames, fps) | switches.select_returns(reset_frames, fps)
    return [
        *(event for event in jumps_and_resets if event.frame not in requested_frames),
        *loops_and_reversals,
        *find_freezes(series, fps),
        *find_moving_stills(series, fps),
    ]


def find_jumps_and_resets(series: SeriesByMetric, fps: float, seams: Sequence[int]) -> list[Finding]:
    """Return the resets and the jumps. A jump within `RETURN_SECONDS` of a reset is part of it, and is left out."""
    resets = list(find_resets(series, fps))
    radius = round(RETURN_SECONDS * fps)
    frames_of_resets = {reset.frame + offset for reset in resets for offset in range(-radius, radius + 1)}
    other_jumps = [jump for jump in find_jumps(series, fps, seams) if jump.frame not in frames_of_resets]
    return [*resets, *other_jumps]


def list_checkable_events(series: SeriesByMetric) -> frozenset[Kind]:
    """Return which of four kinds of event a video's stored series can show: reset, loop, reversal and moving still.

    These four need series that older releases did not store.
    """
    stillness = series.get("stillness", {})
    kinds: set[Kind] = set()
    has_distance_to_opening = select_scale(series) is not None
    if has_distance_to_opening:
        kinds.add(RESET)
    if has_replay_series(stillness):  # Without these series, too many loops are missed.
        kinds.update((LOOP, "reversal"))
    if has_rigid_series(stillness):
        kinds.add("moving_still")
    return frozenset(kinds)
