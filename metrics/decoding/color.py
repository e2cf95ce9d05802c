"""Conversion of decoded frames to 8-bit RGB.

The "fast" conversion is FFmpeg's default, which PyAV, decord and OpenCV use, and with them most published evaluation
scripts. It repeats chroma samples and truncates, so frames are about one gray level darker than they should be.
PyAV 13.1 and OpenCV 4.10 ignore a BT.709 tag, and so give other frames. For 10-bit video, all of these libraries do.

The "exact" conversion interpolates chroma samples and rounds accurately, with identical results across machines and
FFmpeg versions. It sets the chroma location of 4:2:0 video to "unspecified", because only some versions use it. It
produces planar instead of packed RGB. Both give the same values, but only the planar path is vectorized, which makes it
five times as fast. A single filter graph is reused for all frames, so its buffers are reused too.
"""

from typing import Any

import numpy as np
from av.filter import Graph
from av.video.reformatter import VideoReformatter

from metrics.decoding.source_checks import ColorConversion, RgbFrame
from metrics.runtime.opencv import cv2

EXACT_SCALE_FLAGS = "bicubic+accurate_rnd+full_chroma_int+bitexact"
"""Flags of FFmpeg's `scale` filter for the exact conversion."""

DRAFT_SCALE_FLAGS = "bilinear"
"""Flags of FFmpeg's `scale` filter for previews."""

PLANAR_RGB_FORMAT = "gbrp"
"""FFmpeg's pixel format with separate green, blue and red planes."""


class RgbConverter:
    """An RGB converter for the frames of one video.

    Args:
        draft_side: If positive, larger frames are scaled down to this longest side with a fast, inexact filter. Such
            frames are for previews, never for scores.
        color_conversion: "exact" or "fast". Previews ignore it.
    """

    def __init__(self, draft_side: int = 0, color_conversion: ColorConversion = "exact") -> None:
        self._draft_side = draft_side
        self._fast_converter = VideoReformatter() if color_conversion == "fast" and not draft_side else None
        self._graph: Any = None
        self._graph_format: tuple[object, ...] | None = None

    def convert(self, frame: Any) -> RgbFrame:
        """Convert a PyAV frame to RGB [H, W, 3]. Rotation metadata is not applied."""
        if self._fast_converter is not None:
            return np.asarray(self._fast_converter.reformat(frame, format="rgb24", threads=1).to_ndarray(), np.uint8)
        frame_format = frame.width, frame.height, frame.format.name, frame.colorspace, frame.color_range
        if frame_format != self._graph_format:
            self._graph = _build_filter_graph(frame, self._draft_side)
            self._graph_format = frame_format
        self._graph.push(frame)
        converted = self._graph.pull()
        return (
            _pack_planes(converted)
            if converted.format.name == PLANAR_RGB_FORMAT
            else np.asarray(converted.to_ndarray(), np.uint8)
        )


def _pack_planes(frame: Any) -> RgbFrame:
    """Interleave green, blue and red planes into RGB [H, W, 3]."""
    green, blue, red = (
        np.frombuffer(plane, np.uint8).reshape(-1, plane.line_size)[:, : frame.width] for plane in frame.planes
    )
    return np.asarray(cv2.merge([red, green, blue]), np.uint8)


def _build_filter_graph(frame: Any, draft_side: int) -> Any:
    """Build the filter graph for frames of this format. It outputs planar RGB for YUV input, otherwise packed RGB."""
    target = "rgb24" if frame.format.is_rgb or len(frame.format.components) < 3 else PLANAR_RGB_FORMAT
    scaling = f"flags={EXACT_SCALE_FLAGS}"
    if 0 < draft_side < (longest := max(frame.width, frame.height)):
        width, height = (max(2, 2 * round(side * draft_side / longest / 2)) for side in (frame.width, frame.height))
        scaling = f"w={width}:h={height}:flags={DRAFT_SCALE_FLAGS}"
    graph = Graph()
    graph.threads = 1  # sharing one frame among threads costs CPU time that other videos can use
    graph.link_nodes(
        graph.add_buffer(width=frame.width, height=frame.height, format=frame.format, time_base=frame.time_base),
        graph.add("setparams", "chroma_location=unspecified"),
        graph.add("scale", scaling),
        graph.add("format", f"pix_fmts={target}"),
        graph.add("buffersink"),
    ).configure()
    return graph
