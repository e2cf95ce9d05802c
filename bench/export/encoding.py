"""Convert a stored video to MP4: either to H.264 for browsers, or without loss. Both read one frame at a time."""

from collections.abc import Generator
from fractions import Fraction
from io import BytesIO
from pathlib import Path
from typing import Any

import av
import numpy as np
from av import VideoFrame
from av.video.frame import PictureType
from av.video.reformatter import ColorRange, Colorspace, Interpolation, VideoReformatter

from bench.store.ffv1 import decode_video

ENCODING_VERSION = 2
"""Raise this if the pixels or the tags change. `export` then writes its earlier files again."""

X264_OPTIONS = {"preset": "veryfast", "crf": "16", "x264-params": "cpu-independent=1"}

X264_THREADS = 1
"""The number of threads changes the pixels, so only different videos are encoded in parallel."""

EXACT_CONVERSION = Interpolation.BILINEAR | Interpolation.ACCURATE_RND | Interpolation.BITEXACT
"""Without these flags, FFmpeg's rounding of the chroma depends on the CPU's instruction set."""

BT709, BT601, SRGB = 1, 6, 13
"""FFmpeg's codes for the color tags. The frames are sRGB, which has the primaries of BT.709.

The matrix is that of BT.601 at every resolution. Browsers follow the tag, but VBench also reads videos with OpenCV,
which ignores the tag and assumes BT.601 (as of version 4.10).
"""

MP4_OPTIONS = {"movflags": "faststart+write_colr", "fflags": "bitexact"}
"""With the index at the start of the file, a browser can play it during the download."""


def encode_h264(source: Path, target: Path, fps: float) -> Generator[None]:
    """Write a stored video as 8-bit H.264 with 4:2:0 chroma. Yields after each frame, so that the caller can stop."""
    converter = VideoReformatter()
    with av.open(str(target), "w", format="mp4", options=MP4_OPTIONS) as container:
        stream = container.add_stream("libx264", rate=_to_fraction(fps), options=X264_OPTIONS)
        for index, stored in enumerate(decode_video(source)):
            frame = converter.reformat(
                _pad_to_even(stored),
                format="yuv420p",
                dst_colorspace=Colorspace.ITU601,
                dst_color_range=ColorRange.MPEG,
                interpolation=EXACT_CONVERSION,
                threads=1,
            )
            if index == 0:
                _configure(stream.codec_context, frame)
            frame.pts, frame.time_base = index, 1 / _to_fraction(fps)
            frame.pict_type = PictureType.NONE  # Otherwise x264 would copy the frame types of the source.
            container.mux(stream.encode(frame))
            yield
        container.mux(stream.encode())


def _configure(encoder: Any, frame: VideoFrame) -> None:
    encoder.width, encoder.height, encoder.pix_fmt = frame.width, frame.height, frame.format.name
    encoder.colorspace, encoder.color_range = BT601, ColorRange.MPEG
    encoder.color_primaries, encoder.color_trc = BT709, SRGB
    encoder.thread_type, encoder.thread_count = "FRAME", X264_THREADS


def _pad_to_even(frame: VideoFrame) -> VideoFrame:
    """Repeat the last row or column of an odd size, which 4:2:0 chroma cannot represent."""
    if frame.height % 2 == frame.width % 2 == 0:
        return frame
    padding = ((0, frame.height % 2), (0, frame.width % 2), (0, 0))
    return VideoFrame.from_ndarray(np.pad(frame.to_ndarray(format="rgb24"), padding, mode="edge"), format="rgb24")


def copy_losslessly(source: Path | BytesIO, target: Path, fps: float) -> Generator[None]:
    """Copy the FFV1 frames of a stored video without decoding them. Yields after each frame, like `encode_h264`."""
    rate = _to_fraction(fps)
    with av.open(source) as stored, av.open(str(target), "w", format="mp4", options=MP4_OPTIONS) as container:
        stream = container.add_stream_from_template(stored.streams.video[0])
        stream.time_base = 1 / rate
        stream.codec_context.color_range = ColorRange.JPEG
        stream.codec_context.color_primaries, stream.codec_context.color_trc = BT709, SRGB
        for index, packet in enumerate(packet for packet in stored.demux(video=0) if packet.size):
            # Matroska has rounded the times to milliseconds.
            packet.pts, packet.dts, packet.duration, packet.time_base = index, index, 1, 1 / rate
            packet.stream = stream
            container.mux(packet)
            yield


def _to_fraction(fps: float) -> Fraction:
    return Fraction(fps).limit_denominator(1001)
