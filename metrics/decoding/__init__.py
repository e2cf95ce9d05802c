"""Decoding of video files, animated images, NumPy files and image folders.

Frames are returned in display order, upright, as 8-bit RGB. See docs/background/video-decoding.md for the exact rules.
"""

from metrics.conversion import ChunkConverter, FramesError
from metrics.decoding.images import frame_files
from metrics.decoding.reader import READER_VERSION, FrameFormat, Probe, VideoReader, probe, read_frames
from metrics.decoding.sources import (
    DEFAULT_FPS,
    END_UNKNOWN,
    PLAUSIBLE_FPS,
    UNEVEN_FPS_PREFIX,
    ColorConversion,
    Condition,
    source_kind,
)
from metrics.errors import VideoError

__all__ = [
    "DEFAULT_FPS",
    "END_UNKNOWN",
    "PLAUSIBLE_FPS",
    "READER_VERSION",
    "UNEVEN_FPS_PREFIX",
    "ChunkConverter",
    "ColorConversion",
    "Condition",
    "FrameFormat",
    "FramesError",
    "Probe",
    "VideoError",
    "VideoReader",
    "frame_files",
    "probe",
    "read_frames",
    "source_kind",
]
