"""Recognize the joins of a video whose chunks were encoded one by one, and joined without encoding them again.

Every chunk begins with a keyframe. Its timestamps may restart, or follow after a small gap, because a chunk's sound is
longer than its pictures. In MPEG-TS, the packet counter restarts too. None of this changes a picture.

Example: the second chunk starts 23 ms late, and the third starts at zero.
    >>> clock = FrameClock()
    >>> times = [0, 0.1, 0.2, 0.3, 0.423, 0.523, 0.623, 0.723, 0, 0.1]
    >>> [round(clock.advance(time, is_keyframe=time in (0, 0.423)), 3) for time in times]
    [0.0, 0.1, 0.2, 0.3, 0.4, 0.5, 0.6, 0.7, 0.8, 0.9]
"""

import math
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from itertools import pairwise
from pathlib import Path
from statistics import fmean, median
from typing import Any

STEP_TOLERANCE = 0.0015
"""Seconds by which two equal intervals between frames may differ. Matroska rounds timestamps to milliseconds."""

EXACT_TOLERANCE = 0.0002
"""The same for timestamps that are not rounded to milliseconds."""

MAX_GAP_SECONDS, MAX_GAP_FRACTION = 0.15, 0.15
"""The longest gap at a join, also relative to its chunk. AAC's delay and padding take up to 0.128 s, at 16 kHz."""

MIN_STEADY_STEPS = 3
"""The equal intervals that must precede a join. A video with a variable frame rate has none."""

NTSC_FACTOR = 1000 / 1001

ROUNDING_TOLERANCE = 0.002
"""The relative error that rounded timestamps can leave in a measured frame rate."""

TS_PACKET_BYTES, TS_SYNC_BYTE, TS_PAYLOAD_BIT = 188, 0x47, 0x10

PARSER_DELAY = 2
"""FFmpeg reports a restarted packet counter up to this many frames before the keyframe at which it restarts."""


class FrameClock:
    """Converts timestamps to those of a video that was encoded in one piece.

    A gap of whole frames is left as it is, because it cannot be told from dropped frames. Once a gap has occurred where
    no chunk can begin, the timestamps are uneven, as in a screen recording. Later gaps are then left too.

    Attributes:
        has_joins: Whether there was a join so far, after which the video went on at the same frame rate.
    """

    def __init__(self) -> None:
        self.has_joins = False
        self._offset = 0.0
        self._unconfirmed_offset = 0.0
        self._previous: float | None = None
        self._period = 0.0
        self._steady_steps = 0
        self._jitter = 0.0
        self._follows_keyframe = False
        self._is_uneven = False

    def advance(self, seconds: float, *, is_keyframe: bool) -> float:
        """Return the corrected time of the next frame in display order."""
        if self._previous is not None:
            self._observe(seconds - self._previous, is_keyframe=is_keyframe)
        self._previous, self._follows_keyframe = seconds, is_keyframe
        return seconds + self._offset + self._unconfirmed_offset

    def _observe(self, step: float, *, is_keyframe: bool) -> None:
        correction, self._unconfirmed_offset = self._unconfirmed_offset, 0.0
        is_steady = self._steady_steps >= MIN_STEADY_STEPS
        may_begin_chunk = is_keyframe and not self._follows_keyframe  # In MJPEG and ProRes, every frame is a keyframe.
        if abs(step - self._period) <= STEP_TOLERANCE:
            self._jitter = max(self._jitter, abs(step - self._period))
            self._steady_steps += 1
            self._period += (step - self._period) / self._steady_steps
            self._offset += correction
            self.has_joins |= bool(correction)
        elif is_steady and _is_multiple(step, self._period, min(STEP_TOLERANCE, EXACT_TOLERANCE + 2 * self._jitter)):
            self._steady_steps += 1
        elif is_steady and (is_keyframe if step <= 0 else may_begin_chunk and self._is_gap_of_join(step)):
            self._unconfirmed_offset, self._steady_steps = self._period - step, 0
        else:
            self._is_uneven |= is_steady and not may_begin_chunk
            self._period, self._steady_steps = step, 1

    def _is_gap_of_join(self, step: float) -> bool:
        chunk_seconds = (self._steady_steps + 1) * self._period
        return not self._is_uneven and abs(step - self._period) <= min(
            MAX_GAP_SECONDS, MAX_GAP_FRACTION * chunk_seconds
        )


def _is_multiple(step: float, period: float, tolerance: float = STEP_TOLERANCE) -> bool:
    """Return whether an interval lasts one or more whole periods."""
    return 0 < period / 2 < step and abs(math.remainder(step, period)) <= tolerance


def find_standard_rate(fps: float) -> float:
    """Return the nearest whole frame rate, or its NTSC form such as 23.976 if that is nearer."""
    return min(float(round(fps)), round(fps / NTSC_FACTOR) * NTSC_FACTOR, key=lambda rate: abs(rate - fps))


def is_standard_rate(fps: float) -> bool:
    """Return whether a frame rate is whole, or an NTSC rate. Gaps at joins make a file state another mean rate."""
    return math.isclose(fps, find_standard_rate(fps), rel_tol=1e-5)


def find_tiny_gaps(times: Sequence[float]) -> set[int]:
    """Return the frames after the few intervals that differ from the others by too little for `FrameClock` to correct.

    Rounded timestamps differ in many intervals, or by the whole millisecond to which they are rounded.
    """
    steps = [later - earlier for earlier, later in pairwise(times)]
    if len(steps) <= MIN_STEADY_STEPS or max(steps) - min(steps) > STEP_TOLERANCE:
        return set()
    usual = median(steps)
    gaps = {frame: gap for frame, step in enumerate(steps, start=1) if (gap := abs(step - usual)) > EXACT_TOLERANCE}
    are_few = 0 < len(gaps) <= MAX_GAP_FRACTION * len(steps)
    return set(gaps) if are_few and not math.isclose(gaps[min(gaps)], 0.001, rel_tol=0.02) else set()


def measure_joined_rate(times: Sequence[float]) -> float | None:
    """Return the mean frame rate, given the times of a `FrameClock`, or None if the frame rate is variable."""
    steps = [later - earlier for earlier, later in pairwise(times)]
    usual = median(steps)
    tolerance = EXACT_TOLERANCE if find_tiny_gaps(times) else STEP_TOLERANCE
    period = fmean([step for step in steps if abs(step - usual) <= tolerance] or [usual])
    if not all(_is_multiple(step, period) for step in steps):
        return None
    rate = len(steps) / (period * sum(round(step / period) for step in steps))  # Dropped frames lower it.
    standard = find_standard_rate(rate)
    return standard if math.isclose(rate, standard, rel_tol=ROUNDING_TOLERANCE) else round(rate, 6)


def mark_false_alarms(packets: Iterable[Any], stream: Any, path: Path) -> Iterator[tuple[Any, bool]]:
    """Yield each packet, and whether it is flagged as corrupt only because a new MPEG-TS segment follows."""
    waiting: deque[Any] = deque()  # It starts with a flagged packet.
    for packet in packets:
        if not waiting and not (packet.is_corrupt and packet.stream == stream):
            yield packet, False
            continue
        waiting.append(packet)
        pictures = [entry for entry in waiting if entry.stream == stream]
        is_join = len(pictures) > 1 and pictures[-1] is packet and _only_restarts_counter(pictures[0], packet, path)
        if is_join or len(pictures) > PARSER_DELAY:
            yield from ((entry, is_join and entry is pictures[0]) for entry in waiting)
            waiting.clear()
    yield from ((entry, False) for entry in waiting)


def _only_restarts_counter(flagged: Any, later: Any, path: Path) -> bool:
    """Return whether the packet counter runs on from a flagged frame, and then restarts at a keyframe.

    Source: ISO 13818-1, 2.4.3.2 (the header of a transport packet).
    """
    if not later.is_keyframe or flagged.pos is None or later.pos is None or later.pos <= flagged.pos:
        return False
    with path.open("rb") as file:
        file.seek(flagged.pos)
        content = file.read(later.pos - flagged.pos + 4)
    headers = [int.from_bytes(content[start : start + 4]) for start in range(0, len(content), TS_PACKET_BYTES)]
    if any(header >> 24 != TS_SYNC_BYTE for header in headers):
        return False
    own = [header for header in headers if header >> 8 & 0x1FFF == flagged.stream.id and header & TS_PAYLOAD_BIT]
    counters = [header & 0xF for header in own]
    is_continuous = all((after - before) % 16 == 1 for before, after in pairwise(counters[:-1]))
    return bool(counters) and is_continuous and counters[-1] <= 1  # Muxers start with 0 or 1.
