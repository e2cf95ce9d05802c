"""Reads the resolution, frame rate and length of a video without decoding more than its first frame."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

from metrics.decoding.pictures import frame_files
from metrics.decoding.reader import FrameFormat, probe, read_frames
from metrics.decoding.sources import absolute, source_kind


@dataclass(frozen=True)
class Header:
    """The properties of a video that are known before it is decoded.

    Attributes:
        width: Width of the upright frames, in pixels.
        height: Height of the upright frames, in pixels.
        fps: Frame rate, or 0 if the file does not state one.
        num_frames: Number of frames.
        exact: False if decoding may give a different number of frames, because only packets were counted and the
            stream does not guarantee one frame per packet.
    """

    width: int
    height: int
    fps: float
    num_frames: int
    exact: bool


def read_header(path: str | Path) -> Header:
    """Return the header of a video file or a folder of images.

    The first frame is decoded, because it determines the rotation. Animated images have no frame index, so they are
    read to the end, one frame at a time.

    Raises:
        VideoError: If the video cannot be opened.
    """
    from metrics.decoding.containers import count_packets

    facts = probe(path)
    kind = source_kind(path)
    if kind == "folder":
        num_frames, exact = len(frame_files(absolute(path))), True
    elif kind == "container":
        num_frames, exact = count_packets(absolute(path))
    else:
        num_frames, exact = _count_by_decoding(path, None), True
    return Header(facts.width, facts.height, facts.fps if facts.fps_known else 0.0, num_frames, exact)


def count_frames(path: str | Path, wanted: FrameFormat | None = None) -> int:
    """Return the exact number of frames that `read_frames` yields. Decode them only if the header is not enough."""
    if wanted is not None and wanted.rate:
        return _count_by_decoding(path, FrameFormat(rate=wanted.rate, stated_fps=wanted.stated_fps))
    header = read_header(path)
    return header.num_frames if header.exact else _count_by_decoding(path, None)


def _count_by_decoding(path: str | Path, wanted: FrameFormat | None) -> int:
    return sum(len(frames) for frames in read_frames(path, chunk=1, wanted=wanted))
