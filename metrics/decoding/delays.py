"""Frame delays and held frames of GIF, WebP and APNG files.

Pillow and libwebp merge equal consecutive frames into one frame with a longer delay. Such a held frame has to be
repeated, or a frozen video would look as if it never froze. Delays are read from the file's structure, because Pillow
reports them only after decoding each frame. The frame rate comes from the base delay: the shortest one that at least
two frames and `RARE_FRACTION` of all frames have.

Example:
    >>> timeline = build_timeline([125, 125, 500, 125], step=1)
    >>> timeline.repeats, timeline.fps
    ((1, 1, 4, 1), 8.0)
"""

import math
import os
import struct
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from statistics import fmean
from typing import BinaryIO

from metrics.decoding.rates import GIF_STEP, MILLISECOND_STEP, same_rate, with_rounding
from metrics.errors import VideoError

MAX_REPEATED_FRAMES = 20_000
"""Limit on the frames added by repeating held frames: 11 minutes at 30 fps. A tiny file can state a delay of hours."""

HELD_RATIO = 1.75
"""A frame is held if its delay is at least this multiple of the base delay."""

COMMON_RATES = (24, 16, 8, 12, 30, 15, 6, 7, 14, 60, 48)
"""Common frame rates whose frame delays an animated image cannot store exactly, the most likely first."""

RARE_FRACTION = 0.05
"""A short delay is an outlier, not the base delay, if it occurs in less than this fraction of the frames."""


@dataclass(frozen=True)
class Timeline:
    """The display timing of the frames stored in an animated image.

    Attributes:
        repeats: Number of video frames that each stored frame represents.
        fps: Frame rate of the base delay, or None if no frame has a delay.
        seconds: Sum of all delays.
        is_gif: Whether the file is a GIF.
    """

    repeats: tuple[int, ...] = ()
    fps: float | None = None
    seconds: float = 0.0
    is_gif: bool = False

    @property
    def repeated(self) -> int:
        """Number of frames added by repeating held frames."""
        return sum(self.repeats) - len(self.repeats)


def read_timeline(path: Path) -> Timeline:
    """Return the timeline of an animated image, or an empty timeline for any other file.

    A truncated file gives the frames that are present. The decoder reports the truncation.

    Raises:
        VideoError: If the file cannot be read, or its held frames exceed `MAX_REPEATED_FRAMES`.
    """
    try:
        with path.open("rb") as file:
            signature = file.read(12)
            if signature.startswith(b"GIF8"):
                timeline = replace(build_timeline(list(_gif_delays(file)), GIF_STEP), is_gif=True)
            elif signature.startswith(b"RIFF") and signature.endswith(b"WEBP"):
                timeline = build_timeline(list(_webp_delays(file)), MILLISECOND_STEP)
            elif signature.startswith(b"\x89PNG"):
                timeline = build_timeline(list(_apng_delays(file)), MILLISECOND_STEP)
            else:
                timeline = Timeline()
    except OSError as error:
        raise VideoError("unreadable", f"{path} cannot be read: {error}") from error
    if timeline.repeated > MAX_REPEATED_FRAMES:
        raise VideoError(
            "too-long",
            f"{path} holds frames for so long that expanding them adds {timeline.repeated:,} frames, and the limit is "
            f"{MAX_REPEATED_FRAMES:,}. Save it as a video with a constant frame rate, such as MP4.",
        )
    return timeline


def build_timeline(delays: Sequence[float], step: float) -> Timeline:
    """Return the timeline of frames with these delays, which are rounded to `step`. Both are in milliseconds."""
    stated = [delay for delay in delays if delay > 0]
    if not stated:
        return Timeline((1,) * len(delays))
    shortest = _shortest_usual_delay(stated)
    held = {delay for delay in stated if delay >= HELD_RATIO * shortest and delay > shortest + step}
    base = fmean(delay for delay in stated if delay not in held and (delay >= shortest or not held))
    period = _unrounded_delay(base, held, step)
    repeats = tuple(max(1, round(delay / period)) if delay in held else 1 for delay in delays)
    return Timeline(repeats, with_rounding(round(1000 / base, 6), step), sum(stated) / 1000)


def _shortest_usual_delay(delays: Sequence[float]) -> float:
    """Return the shortest delay that is not an outlier, as the delay of a trimmed first or last frame would be."""
    counts = Counter(delays)
    max_count = max(counts.values())
    needed = min(max_count, max(2, RARE_FRACTION * len(delays))) if max_count > 2 else 1
    return min(delay for delay, count in counts.items() if count >= needed)


def _unrounded_delay(base: float, held: set[float], step: float) -> float:
    """Estimate the unrounded delay of one frame from the delays of the held frames.

    Pillow adds up exact delays and then rounds. At 8 fps, a GIF has 120 ms for one frame but 2120 ms for 17 frames.
    """
    rounded = with_rounding(1000 / base, step)
    periods = [1000 / rate for rate in COMMON_RATES if same_rate(rounded, rate)]
    for period in (base, *periods, *map(math.floor, periods)):
        if all(abs(math.remainder(delay, period)) < step - 1e-6 for delay in held):
            return period
    return base


def _webp_delays(file: BinaryIO) -> Iterator[float]:
    """Yield the duration of every ANMF chunk. Source: RFC 9649, section 2.7.1.1."""
    file.seek(4)
    end = 8 + int.from_bytes(file.read(4), "little")
    file.seek(12)
    while file.tell() < end and len(chunk := file.read(24)) >= 8:
        name, size = struct.unpack_from("<4sI", chunk)
        if not any(name):  # libwebp would skip the zeros and read a shorter video.
            raise VideoError("truncated", f"{file.name} is truncated: it ends in zeros, like an unfinished download")
        if name == b"ANMF":
            yield int.from_bytes(chunk[20:23], "little")
        file.seek(8 + size + size % 2 - len(chunk), os.SEEK_CUR)


def _apng_delays(file: BinaryIO) -> Iterator[float]:
    """Yield the delay of every fcTL chunk. Source: PNG specification, third edition, "Frame Control Chunk"."""
    file.seek(8)
    while len(chunk := file.read(32)) == 32:
        size, name = struct.unpack_from(">I4s", chunk)
        if name == b"IEND":
            return
        if name == b"fcTL":
            numerator, denominator = struct.unpack_from(">HH", chunk, 28)
            yield 1000 * numerator / (denominator or 100)
        file.seek(12 + size - len(chunk), os.SEEK_CUR)


def _gif_delays(file: BinaryIO) -> Iterator[float]:
    """Yield the delay of every image. Source: GIF89a specification, sections 18, 20 and 23."""
    file.seek(10)
    _skip_color_table(file, file.read(3)[:1])
    delay = 0.0
    while (introducer := file.read(1)) not in (b"", b";"):
        if introducer == b",":
            _skip_color_table(file, file.read(9)[8:])
            file.read(1)  # LZW code size
            yield delay
            delay = 0.0
        elif introducer != b"!":
            continue  # Decoders tolerate stray bytes between blocks.
        elif file.read(1) == b"\xf9":
            delay = GIF_STEP * int.from_bytes(file.read(5)[2:4], "little")
        while size := int.from_bytes(file.read(1)):
            file.seek(size, os.SEEK_CUR)


def _skip_color_table(file: BinaryIO, packed_fields: bytes) -> None:
    flags = int.from_bytes(packed_fields)
    if flags & 0x80:
        file.seek(3 * 2 ** ((flags & 7) + 1), os.SEEK_CUR)
