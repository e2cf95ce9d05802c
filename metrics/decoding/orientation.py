"""Rotation and mirroring of decoded frames by their display matrix, as a video player applies it."""

import math
from pathlib import Path
from typing import Any

import numpy as np
from av.filter import Graph
from av.sidedata.sidedata import SideDataContainer, Type

from metrics.decoding.source_checks import RgbFrame
from metrics.errors import VideoError

ROTATION_TOLERANCE = 2.0
"""Degrees by which a rotation may differ from a right angle, because some tools round the display matrix."""

NUM_SIDE_DATA_TYPES = 48
"""An upper bound on the number of side data types. FFmpeg 8.0 has 32."""


def make_upright(image: RgbFrame, frame: Any, path: Path) -> RgbFrame:
    """Apply the display matrix of a PyAV frame, if it has one, to the frame's RGB image."""
    # `frame.side_data` would put the frame in a reference cycle, which keeps its pixels until the collector runs.
    try:
        side_data = SideDataContainer(frame)  # type: ignore[call-arg]
    except ValueError:  # PyAV cannot list side data of a type that it does not know, such as EXIF.
        side_data = SideDataContainer(_drop_unknown_side_data(frame))  # type: ignore[call-arg]
    matrix = side_data.get("DISPLAYMATRIX")
    if matrix is None:
        return image
    return _apply_display_matrix(image, np.frombuffer(bytes(matrix), np.int32).tolist(), path)


def _drop_unknown_side_data(frame: Any) -> Any:
    """Return the frame without the side data types that FFmpeg has but PyAV lacks. Its pixels are not copied."""
    unknown = set(range(NUM_SIDE_DATA_TYPES)) - {known.value for known in Type}
    graph = Graph()
    graph.threads = 1
    graph.link_nodes(
        graph.add_buffer(width=frame.width, height=frame.height, format=frame.format, time_base=frame.time_base),
        *(graph.add("sidedata", f"mode=delete:type={number}") for number in unknown),
        graph.add("buffersink"),
    ).configure()
    graph.push(frame)
    return graph.pull()


def _apply_display_matrix(image: RgbFrame, matrix: list[int], path: Path) -> RgbFrame:
    """Rotate and mirror a frame by its display matrix, which maps (x, y) to (a x + c y, b x + d y).

    PyAV's `frame.rotation` is not enough, because it ignores mirroring.

    Source: ISO/IEC 14496-12, 6.2.2.
    """
    a, b, _, c, d = matrix[:5]
    degrees = math.degrees(math.atan2(b, a))
    if abs(math.remainder(degrees, 90)) > ROTATION_TOLERANCE:
        raise VideoError("rotated", f"{path} is rotated by {degrees:.0f} degrees: re-encode it without rotation")
    mirrored = a * d < b * c
    return np.rot90(image[::-1] if mirrored else image, -round(degrees / 90))
