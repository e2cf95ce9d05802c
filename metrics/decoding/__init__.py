"""Decoding of video files, animated images, NumPy files and image folders.

Frames are returned in display order, upright, as 8-bit RGB. `score`, `read_frames` and the adapter for external
programs share this decoder.

Files and streams:

- A path is never treated as a URL. Devices, pipes, sockets and playlists (.m3u8, .ffconcat, .mpd) are rejected.
- The first video stream is used, except for cover art and single images next to a longer stream.
- Frames that an edit list hides are not read. A file whose resolution changes is rejected.
- Numbered images (BMP, JPEG, PNG, PPM, TIFF or WebP) are read in numeric order. Ambiguous names are rejected.
- NumPy files must be in C order, and the range of floats is detected from the first 16 frames. The layout [3, T, H, W]
  is loaded whole. A batch acts as a folder, as in `samples.npz/0`. Pickles are never loaded.
- MPEG-TS, fragmented MP4, FLV and raw streams do not state their length reliably, so their completeness is flagged as
  unknown. Frames that the decoder reports as corrupt are counted and flagged.

Frame rate:

- It is the container's average, or FFmpeg's guess if the average is implausible. Without one, 10 fps is assumed.
- With a variable rate, every frame is scored once, and times are computed at the stated rate. A video is flagged if its
  actual average differs by more than 5%, or if it has a gap of at least 0.5 s and three times the median gap.
- Identical frames that a GIF, WebP or APNG encoder merged are expanded again, so that freezes are detected. The
  shortest common delay gives the rate. A pause at the end counts as a freeze, and a frozen animation is rejected.
- Two rates count as equal if they differ by at most 1%, or if the rounding of an animated image explains the
  difference. For example, GIF stores 24 fps as 40 ms.
- Resampling keeps every N-th frame if the rate is a multiple of the target. Otherwise it keeps the frame nearest to
  each tick, which causes judder and is flagged. No frame is repeated.

Color and orientation:

- The "exact" conversion has bicubic chroma and exact rounding, and is within two gray levels of the `ffmpeg` program.
  The "fast" one repeats chroma samples, and can depend on the CPU. A results folder keeps its conversion until `--set
  run.color_conversion=VALUE` changes it. Generated videos are stored as RGB, and can be compared with both.
- Matrix and range tags are respected. HDR is converted without tone mapping. Transparent pixels keep their color.
- 16-bit images keep their high byte. Images of floats must lie in [0, 1], and those of 32-bit integers are rejected.
- Rotation and mirroring from display matrices and EXIF are applied. Angles more than 2° from a right angle are
  rejected. The sample aspect ratio is not applied. It is flagged if it differs from 1 by more than 2%.
"""

from metrics.conversion import ChunkConverter, FramesError
from metrics.decoding.images import frame_files
from metrics.decoding.reader import READER_VERSION, FrameFormat, Probe, VideoReader, probe, read_frames
from metrics.decoding.source_checks import (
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
