"""Converts decoded frames to 8-bit RGB, the same on every machine and with every version of the library.

The library's quick conversion repeats every chroma sample; this one interpolates them and rounds exactly, as FFmpeg's
own program does. The position of 4:2:0 samples between their four pixels is left unspecified on purpose: only some
versions of the library use it.

Planes of green, blue and red in place of packed pixels: the library rounds both alike, and has vector instructions for
the planes only, which makes them five times as fast. All happens in one filter graph, which uses its memory again.
"""

from __future__ import annotations

from typing import Any

import numpy as np
from av.filter import Graph

from metrics.decoding.sources import RgbFrame

EXACT_SCALE_FLAGS = "bicubic+accurate_rnd+full_chroma_int+bitexact"
"""Flags of FFmpeg's filter `scale`."""

DRAFT_SCALE_FLAGS = "bilinear"
"""Its flags for previews."""

PLANAR_RGB_FORMAT = "gbrp"
"""FFmpeg's name of planes of green, blue and red."""


class RgbConverter:
    """Converts the frames of one video.

    Args:
        draft_side: If positive, larger frames are scaled down to this longest side with a fast, inexact filter. Such
            frames are for previews, never for scores.
    """

    def __init__(self, draft_side: int = 0) -> None:
        self._draft_side = draft_side
        self._graph: Any = None
        self._fits: tuple[object, ...] | None = None

    def convert(self, frame: Any) -> RgbFrame:
        """Returns a frame of PyAV as RGB [H, W, 3], as it is stored."""
        looks = frame.width, frame.height, frame.format.name, frame.colorspace, frame.color_range
        if looks != self._fits:
            self._graph, self._fits = _build_filter_graph(frame, self._draft_side), looks
        self._graph.push(frame)
        converted = self._graph.pull()
        return (
            _pack_planes(converted)
            if converted.format.name == PLANAR_RGB_FORMAT
            else np.asarray(converted.to_ndarray(), np.uint8)
        )


def _pack_planes(frame: Any) -> RgbFrame:
    """Returns planes of green, blue and red as RGB [H, W, 3]."""
    import cv2

    green, blue, red = (
        np.frombuffer(plane, np.uint8).reshape(-1, plane.line_size)[:, : frame.width] for plane in frame.planes
    )
    return np.asarray(cv2.merge([red, green, blue]), np.uint8)


def _build_filter_graph(frame: Any, draft_side: int) -> Any:
    """Returns a graph that converts frames like this one: to planes where chroma is converted, else to packed RGB."""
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
