"""The resolution, frame rate and length of a video, read without decoding more than its first frame."""

from dataclasses import dataclass
from pathlib import Path

from metrics.api import AssumedFps
from metrics.decoding.delays import read_timeline
from metrics.decoding.images import frame_files, has_transparent_first_image
from metrics.decoding.numpy_files import find_array
from metrics.decoding.reader import probe
from metrics.decoding.source_checks import DEFAULT_FPS, absolute_path, source_kind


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

    The first frame is decoded, because it determines the rotation.

    Raises:
        VideoError: If the video cannot be opened.
    """
    from metrics.decoding.containers import count_packets

    properties = probe(path)
    kind = source_kind(path)
    if kind == "folder":
        num_frames, exact = len(frame_files(absolute_path(path))), True
    elif kind == "array":
        num_frames, exact = find_array(absolute_path(path)).num_frames, True
    elif repeats := read_timeline(absolute_path(path)).repeats:
        num_frames, exact = sum(repeats), True
    elif kind == "container":
        num_frames, exact = count_packets(absolute_path(path))
    else:
        num_frames, exact = 1, True  # a still image
    return Header(
        properties.width, properties.height, properties.fps if properties.fps_known else 0.0, num_frames, exact
    )


def starts_transparent(path: str | Path) -> bool:
    """Return whether a video's first frame has transparent pixels. The decoder ignores their transparency.

    MP4 files are not opened, because they almost never have an alpha channel, and opening thousands takes minutes.

    Raises:
        VideoError: If the video cannot be opened.
    """
    from metrics.decoding.containers import has_transparent_first_frame

    file = absolute_path(path)
    if file.suffix.lower() == ".mp4":
        return False
    kind = source_kind(file)
    if kind == "container":
        return has_transparent_first_frame(file)
    return kind != "array" and has_transparent_first_image(frame_files(file)[0] if kind == "folder" else file)


def read_frame_times(path: str | Path, stated_fps: float = 0.0) -> tuple[float, list[float]]:
    """Return the frame rate and each frame's display time in seconds. `stated_fps` overrides the file's timing."""
    from metrics.decoding.containers import read_packet_times

    header = read_header(path)
    fps = stated_fps or header.fps or AssumedFps(DEFAULT_FPS)
    has_timestamps = source_kind(path) == "container" and not read_timeline(absolute_path(path)).repeats
    times = read_packet_times(absolute_path(path)).times if has_timestamps and header.fps and not stated_fps else []
    return fps, times or [index / fps for index in range(header.num_frames)]
