"""Detection of videos whose frames differ from the frames that earlier revisions of the reader gave.

`READER_VERSION` is part of every video's key, so raising it discards all stored scores. `READER_REVISION` covers
changes that affect only some videos. A record stores the revision that read its video, and only affected videos are
scored again.
"""

import math
from collections.abc import Iterator, Sequence
from pathlib import Path

from metrics.decoding.delays import read_timeline
from metrics.decoding.headers import read_frame_times
from metrics.decoding.joins import measure_joined_rate
from metrics.decoding.rates import TIME_TOLERANCE, FrameSelector
from metrics.decoding.reader import FrameFormat
from metrics.decoding.source_checks import source_kind

READER_REVISION = 2
"""Revision 1 expands held frames, and resamples to the nearest frame. Revision 2 finds joins only at keyframes."""


def has_only_true_joins(path: Path) -> bool:
    """Return whether joins explain all uneven times of a video. If so, revision 1 read the video alike."""
    from metrics.decoding.containers import read_packet_times

    times, has_joins = read_packet_times(path)
    return has_joins and len(times) > 1 and measure_joined_rate(times) is not None


def change_since_first_revision(path: Path, wanted: FrameFormat | None) -> str:
    """Return a clause that explains how revision 0 read this video differently, or "" if it read the same frames.

    Raises:
        VideoError: If the video cannot be opened.
    """
    if source_kind(path) in ("animation", "container") and read_timeline(path).repeated:
        return "an earlier release counted each held frame of a GIF, WebP or APNG only once"
    if wanted is None or not wanted.rate:
        return ""
    fps, times = read_frame_times(path, wanted.stated_fps)
    selector = FrameSelector(fps, wanted.rate)
    if list(map(selector.keeps, times)) != list(_select_next_frames(times, wanted.rate)):
        return "an earlier release did not select the nearest frames for --rate"
    return ""


def _select_next_frames(times: Sequence[float], rate: float) -> Iterator[bool]:
    """Yield for each frame whether revision 0 kept it: the first frame at or after each multiple of 1 / rate."""
    next_tick = 0
    for seconds in times:
        tick = math.floor((seconds + TIME_TOLERANCE) * rate)
        yield tick >= next_tick
        next_tick = max(next_tick, tick + 1)
