"""Encode previews as H.264, either from RGB frames or directly from an ordinary video file.

Most external videos are upright 8-bit YUV, like their previews. Scaling such a video in YUV takes half the CPU time of
a round trip through RGB. Every other video is read by `metrics.decoding`.
"""

from collections.abc import Iterable, Iterator
from fractions import Fraction
from itertools import islice
from pathlib import Path
from typing import Any

import av
from av import VideoFrame
from av.sidedata.sidedata import SideDataContainer
from av.video.frame import PictureType
from av.video.reformatter import ColorRange, Colorspace, VideoReformatter

from generators.api import Frames
from metrics.decoding.containers import open_container

MIN_FRAME_RATE = Fraction(1, 1001)
"""Lowest frame rate of a preview, limited by the denominator of its time base."""

KEYFRAME_INTERVAL = 24
"""Frames between keyframes. A seek decodes at most this many frames."""

PREVIEW_QUALITY = 30
"""At this constant rate factor, compression artifacts stay weaker than the models' own artifacts."""

X264_OPTIONS = {
    "preset": "superfast",  # Less than half the size of "ultrafast". Decoding the source takes longer than either.
    "sc_threshold": "0",  # Otherwise, a flickering video would consist of keyframes.
    "bf": "0",  # Without B-frames, stepping one frame forward decodes one frame.
    "flags": "bitexact",
    "colorspace": "smpte170m",  # BT.601. Without this tag, players assume BT.709 from 720p on, which shifts the colors.
}

PLAIN_EXTENSIONS = frozenset({".mkv", ".mov", ".mp4", ".webm"})
"""Extensions of containers for which `metrics.decoding` yields each stored frame exactly once."""


def is_plain_video(path: Path, height: int, width: int) -> bool:
    """Return whether a file is a single stream of 8-bit YUV frames of the given size, neither rotated nor mirrored."""
    if path.suffix.lower() not in PLAIN_EXTENSIONS or not path.is_file():
        return False
    try:
        with _open_video(path) as container:
            if len(container.streams.video) != 1:
                return False
            frame = next(container.decode(video=0), None)
    except av.FFmpegError:
        return False  # The general reader either copes with the file or explains what is wrong with it.
    if frame is None or frame.format.name != "yuv420p" or (frame.height, frame.width) != (height, width):
        return False
    display_matrix = SideDataContainer(frame).get("DISPLAYMATRIX")  # type: ignore[call-arg]
    return display_matrix is None  # The matrix would rotate or mirror the frames.


def decode_plain_video(path: Path, num_frames: int) -> Iterator[VideoFrame]:
    """Yield the first frames of a file that passes `is_plain_video`, without converting them."""
    with _open_video(path) as container:
        yield from islice(container.decode(video=0), num_frames)


def wrap_rgb_frames(chunks: Iterable[Frames]) -> Iterator[VideoFrame]:
    """Yield the frames of RGB arrays [t, H, W, 3] as PyAV frames."""
    for chunk in chunks:
        for pixels in chunk:
            yield VideoFrame.from_ndarray(pixels, format="rgb24")


def encode_preview(
    frames: Iterable[VideoFrame], path: Path, size: tuple[int, int], fps: float, quality: int = PREVIEW_QUALITY
) -> None:
    """Encode frames as H.264 in an MP4 file, with frequent keyframes for fast seeking.

    Args:
        frames: RGB or YUV frames of any size.
        path: The file to write.
        size: The (height, width) of the preview.
        fps: The frame rate.
        quality: The constant rate factor of x264. A lower one gives fewer artifacts and a larger file.
    """
    converter = VideoReformatter()  # Reused, because its setup takes longer than encoding a small frame.
    rate = max(Fraction(fps), MIN_FRAME_RATE).limit_denominator(1001)
    height, width = size
    options = {"movflags": "faststart", "fflags": "bitexact"}
    with av.open(str(path), "w", format="mp4", options=options) as container:
        stream = container.add_stream("libx264", rate=rate)
        stream.codec_context.height = height
        stream.codec_context.width = width
        stream.codec_context.pix_fmt = "yuv420p"
        stream.codec_context.thread_count = 1  # The output must not depend on the number of CPU cores.
        stream.codec_context.gop_size = KEYFRAME_INTERVAL
        stream.codec_context.options = {**X264_OPTIONS, "crf": str(quality)}
        for index, frame in enumerate(frames):
            scaled = converter.reformat(
                frame,
                width,
                height,
                "yuv420p",
                dst_colorspace=Colorspace.ITU601,
                dst_color_range=ColorRange.MPEG,
                interpolation="POINT" if height >= frame.height else "AREA",
                threads=1,
            )
            scaled.pts = index
            scaled.time_base = 1 / rate
            scaled.pict_type = PictureType.NONE  # Otherwise x264 would copy the frame types of the source.
            container.mux(stream.encode(scaled))
        container.mux(stream.encode())


def _open_video(path: Path) -> Any:
    container = open_container(path)
    for stream in container.streams.video:
        if stream.codec_context is not None:
            stream.codec_context.thread_count = 1  # Previews are already written in parallel.
            # No other frame depends on these frames, and downscaling hides their unfiltered block edges.
            stream.codec_context.options = {"skip_loop_filter": "noref"}
    return container
