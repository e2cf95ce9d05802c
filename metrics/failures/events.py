"""Collect the events in a video from all detectors: jumps, resets, freezes, loops, reversals and moving stills.

A jump is an abrupt change between adjacent frames. A reset is a sudden return to the video's opening. A moving still is
a single image that only pans, zooms or rotates.
"""

from __future__ import annotations

from collections.abc import Sequence

from metrics.continuity.replays import has_replay_series
from metrics.failures.findings import ASSUMED_FPS, LOOP, RESET, Finding, Kind, SeriesByMetric
from metrics.failures.freezes import find_freezes
from metrics.failures.jumps import find_jumps
from metrics.failures.motion import find_moving_stills, find_repeats
from metrics.failures.resets import RETURN_SECONDS, find_resets, select_scale
from metrics.failures.switches import Switches
from metrics.motion.moving_stills import has_rigid_series


def find_events(series: SeriesByMetric, fps: float, seams: Sequence[int], switches: Switches) -> list[Finding]:
    """Return all events, except the cuts and resets that the video's prompts request.

    Args:
        series: The stored series of the video, by metric.
        fps: The frame rate, or 0 if it is unknown.
        seams: The first frame of each chunk after the first.
        switches: The frames at which the prompt changes.
    """
    fps = fps or ASSUMED_FPS
    jumps = find_jumps_and_resets(series, fps, seams)
    repeats = list(find_repeats(series, fps, [jump.frame for jump in jumps]))
    cut_frames = [jump.frame for jump in jumps if jump.kind != RESET]
    reset_frames = [jump.frame for jump in jumps if jump.kind == RESET]
    requested_frames = switches.select_requested(cut_frames, fps) | switches.select_returns(reset_frames, fps)
    return [
        *(jump for jump in jumps if jump.frame not in requested_frames),
        *repeats,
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
    """Return the kinds of event that can be detected from a video's stored series.

    Only resets, loops, reversals and moving stills are considered. Their series are missing in scores of older
    releases. Releases up to 0.6.0 flagged some exact loops, but missed too many to count as a check for loops.
    """
    stillness = series.get("stillness", {})
    kinds: set[Kind] = set()
    if select_scale(series) is not None:
        kinds.add(RESET)
    if has_replay_series(stillness):
        kinds.update((LOOP, "reversal"))
    if has_rigid_series(stillness):
        kinds.add("moving_still")
    return frozenset(kinds)
