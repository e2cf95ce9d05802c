"""Playback of a video while it is made: speed, waits and stalls, from the times at which its chunks were ready.

Times count the method's own new frames, from the moment it begins; a shared first chunk is not among them.

Example:
    >>> chunks = [ChunkTime(2.0, 8), ChunkTime(3.5, 8), ChunkTime(4.0, 8)]
    >>> playback(chunks, fps=8.0)
    Playback(steady_fps=8.0, real_time_factor=1.0, stalls=1, stall_seconds=0.5, start_delay=2.5)
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import accumulate, pairwise
from statistics import fmean

from bench.store.records import ChunkTime

STALL_TOLERANCE_SECONDS = 0.001
"""Longest wait that is no stall, s: nobody sees it, and rounding makes some."""


@dataclass(frozen=True)
class Playback:
    """Figures of the playback of a video while it is made; None where one is unknown.

    Attributes:
        steady_fps: new frames per second from the first chunk on, without it; unknown with a single chunk.
        real_time_factor: this speed over the frame rate of the video: from 1 on, frames are made as fast as they play.
        stalls: how often playback waits if it starts as soon as the first chunk is ready.
        stall_seconds: how long it waits in all.
        start_delay: seconds from the method's beginning after which playback can start and never waits.
    """

    steady_fps: float | None = None
    real_time_factor: float | None = None
    stalls: int | None = None
    stall_seconds: float | None = None
    start_delay: float | None = None


def simulate_playback(chunks: Sequence[ChunkTime], fps: float) -> Playback:
    """Returns how a video plays while it is made.

    Args:
        chunks: when each chunk was ready, in order; empty where nobody knows.
        fps: frame rate of the video.
    """
    if not chunks or fps <= 0:
        return Playback()
    first, last = chunks[0], chunks[-1]
    seconds, frames = last.seconds - first.seconds, sum(chunk.frames for chunk in chunks[1:])
    steady = frames / seconds if seconds > 0 else None
    # The latest moment at which playback may have begun for a chunk to be there when it is due.
    begins = [chunk.seconds - due for chunk, due in zip(chunks, _chunk_start_times(chunks, fps), strict=True)]
    start, stalls = first.seconds, 0
    for begin in begins:
        if (
            begin > start + STALL_TOLERANCE_SECONDS
        ):  # playback waits for this chunk, and all that follows is shown later
            start, stalls = begin, stalls + 1
    return Playback(steady, steady / fps if steady else None, stalls, start - first.seconds, max(begins))


def prompt_latency(chunks: Sequence[ChunkTime], changes: Sequence[int], given: int) -> float | None:
    """Returns the mean wait from a change of the text to the first frames that follow it, s; None without a change.

    The text changes when all chunks that end before its first frame are ready, and the next one to begin reads it. That
    is one chunk where a method cuts there, and two where it does not.

    Args:
        chunks: when each chunk was ready, in order.
        changes: first frames of the later texts, counted from the start of the video.
        given: frames in front of the first chunk; changes in them are none while the video is made.

    Example:
        >>> chunks = [ChunkTime(2.0, 8), ChunkTime(3.5, 8), ChunkTime(4.0, 8)]
        >>> prompt_latency(chunks, [24], given=16), prompt_latency(chunks, [30], given=16)
        (1.5, 2.0)
    """
    edges = pairwise(accumulate((chunk.frames for chunk in chunks), initial=given))
    placed = [(start, stop, chunk.seconds) for (start, stop), chunk in zip(edges, chunks, strict=True)]
    waits = []
    for change in changes:
        changed = max((seconds for _, stop, seconds in placed if stop <= change), default=0.0)
        followed = [seconds for start, _, seconds in placed if start >= change]
        if followed and change > given:
            waits.append(followed[0] - changed)
    return fmean(waits) if waits else None


def _chunk_start_times(chunks: Sequence[ChunkTime], fps: float) -> list[float]:
    """Returns the second of the video at which each chunk begins."""
    return [frames / fps for frames in accumulate((chunk.frames for chunk in chunks[:-1]), initial=0)]
