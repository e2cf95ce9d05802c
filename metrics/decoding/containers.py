"""Reads the video stream of a container with FFmpeg's libraries (PyAV)."""

from __future__ import annotations

import math
import re
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import av
import numpy as np
from av.format import Flags
from av.sidedata.sidedata import SideDataContainer
from av.stream import Disposition

from metrics.decoding.color import RgbConverter
from metrics.decoding.sources import (
    DEFAULT_FPS,
    EVEN_FPS_TOLERANCE,
    PLAUSIBLE_FPS,
    Condition,
    RgbFrame,
    check_frame_size,
)
from metrics.errors import VideoError

ROTATION_TOLERANCE = 2.0
"""Degrees by which a stated angle may miss a right angle: tools that write angles as decimals round them."""

PAUSE_SECONDS = 0.5
"""Shortest gap between two frames that is flagged as a pause, as when an encoder drops duplicate frames."""

PAUSE_RATIO = 3.0
"""A pause also lasts at least this multiple of the usual gap."""

MAX_MISSING_FRAMES = 2.0
"""Frames by which a stated end may lie behind the last packet: writers round, and few say how long the last one is."""

FORMATS_WITH_DURATION = frozenset({"mp4", "matroska", "flv", "asf", "ivf"})
"""Formats whose duration FFmpeg takes from the header; of others it is an estimate from what is there."""

PLAYLIST_FORMATS = frozenset({"concat", "dash", "hls", "image2", "imf", "sdp"})
"""Formats that lead to other files."""

ONE_FRAME_PER_PACKET = frozenset({"av1", "ffv1", "h264", "hevc", "mjpeg", "png", "prores", "rawvideo", "vp9"})
"""Codecs whose packets each hold one displayed frame. VP8, for example, also has packets with hidden frames."""

PROGRESSIVE_FIELD_ORDERS = (0, 1)
"""FFmpeg's field orders "unknown" and "progressive". An interlaced stream may store each field in its own packet."""


def read_container_frames(path: Path, condition: Condition, draft_side: int = 0) -> Iterator[RgbFrame]:
    """Yields the frames of a container and notes their condition; a packet that cannot be decoded counts as damaged."""
    with _open_video_stream(path) as (container, stream):
        codec = stream.codec_context.codec
        condition.lossy = bool(codec.lossy or codec.name == "gif")  # which keeps 256 colours
        rate = condition.rate = _read_frame_rate(container, stream)
        converter, corrupt, times = RgbConverter(draft_side), set[int | None](), list[float]()
        packets, end = 0, 0.0
        for packet in _demux_packets(container, path):
            end = max(end, _packet_end_time(packet, (packet.stream == stream) / (rate or DEFAULT_FPS)))
            if packet.stream != stream:
                continue
            if not packets and _is_lossless_h264(stream, packet):
                condition.lossy = False
            packets += bool(packet.size) and not packet.is_corrupt
            if packet.is_corrupt:
                corrupt.add(packet.pts)
            try:
                frames = packet.decode()
            except av.FFmpegError:
                condition.damaged += 1
                continue
            for frame in frames:
                condition.damaged += bool(frame.is_corrupt or (frame.pts is not None and frame.pts in corrupt))
                if rate and frame.time is not None:
                    times.append(frame.time)
                    condition.seconds = frame.time - times[0]
                yield _to_upright_rgb(frame, converter, path)
        condition.end_known = _is_complete(path, container, stream, packets, end, rate or DEFAULT_FPS)
        if rate and times and times[-1] > times[0]:
            shown = (len(times) - 1) / (times[-1] - times[0])
            condition.uneven = (rate, shown) if abs(shown / rate - 1) > EVEN_FPS_TOLERANCE else None
            gaps = np.diff(times)
            if gaps.max() >= max(PAUSE_SECONDS, PAUSE_RATIO * np.median(gaps)):
                condition.pause = float(gaps.max())


def count_packets(path: Path) -> tuple[int, bool]:
    """Return the number of displayed video packets, and whether it is certain to equal the number of frames.

    Nothing is decoded. An MP4 lists its packets in the header; other containers are read to the end.
    """
    with _open_video_stream(path) as (container, stream):
        context = stream.codec_context
        exact = context.codec.canonical_name in ONE_FRAME_PER_PACKET and context.field_order in PROGRESSIVE_FIELD_ORDERS
        index = stream.index_entries
        if "mp4" in container.format.name.split(",") and 0 < stream.frames == len(index):
            return sum(not entry.is_discard for entry in index), exact and index[0].is_keyframe
        count = 0
        for packet in _demux_packets(container, path):
            if packet.stream != stream or not packet.size:
                continue
            if packet.is_corrupt or (count == 0 and not packet.is_keyframe):
                exact = False
            count += not packet.is_discard
        return count, exact


def packet_times(path: Path) -> list[float]:
    """Return when each frame is displayed, in seconds from the first, or [] if unknown. Nothing is decoded."""
    with _open_video_stream(path) as (container, stream):
        packets = (packet for packet in _demux_packets(container, path) if packet.stream == stream and packet.size)
        stamps = [packet.pts for packet in packets if not packet.is_discard]
        if not stamps or None in stamps:
            return []
        stamps.sort()
        return [float((stamp - stamps[0]) * stream.time_base) for stamp in stamps]


def _is_lossless_h264(stream: Any, first_packet: Any) -> bool:
    """Return whether x264 encoded RGB frames without quantization. It writes its options into the first packet."""
    context = stream.codec_context
    is_rgb = context.codec.canonical_name == "h264" and context.pix_fmt == "gbrp"
    return is_rgb and re.search(rb" rc=cqp [ -~]*\bqp=0\b", bytes(first_packet)) is not None


@contextmanager
def _open_video_stream(path: Path) -> Iterator[tuple[Any, Any]]:
    """Gives the container and its first video stream that is no cover, nor a single picture beside a longer stream."""
    try:
        container = av.open(str(path), options={"protocol_whitelist": "file"}, metadata_errors="replace")
    except (av.FFmpegError, ValueError) as error:
        raise VideoError("not-a-video", f"{path} cannot be opened as a video: {error}") from error
    with container:
        if PLAYLIST_FORMATS.intersection(container.format.name.split(",")):
            raise VideoError("not-a-video", f"{path} is a list of other files: give the videos it names")
        streams = [s for s in container.streams.video if not s.disposition & Disposition.attached_pic]
        if not streams or streams[0].codec_context is None:
            raise VideoError("not-a-video", f"{path} holds no video stream for which a decoder is known")
        longer = [s for s in streams if s.frames > 1]
        stream = longer[0] if streams[0].frames == 1 and longer else streams[0]
        check_frame_size(path, stream.codec_context.width, stream.codec_context.height)
        stream.codec_context.thread_count = 1  # threads patch up damaged frames each in their own way
        yield container, stream


def _read_frame_rate(container: Any, stream: Any) -> float | None:
    if container.format.flags & Flags.no_timestamps.value or not stream.average_rate:
        return None  # a raw stream has no clock: FFmpeg invents 25 frames a second
    rates = (float(rate) for rate in (stream.average_rate, stream.guessed_rate) if rate)
    return next((rate for rate in rates if PLAUSIBLE_FPS[0] <= rate <= PLAUSIBLE_FPS[1]), None)


def _demux_packets(container: Any, path: Path) -> Iterator[Any]:
    try:
        yield from container.demux()
    except av.FFmpegError as error:
        raise VideoError("truncated", f"{path} cannot be read to its end: {error}") from error


def _packet_end_time(packet: Any, usual: float) -> float:
    """Returns when a packet ends, in seconds, 0 if unknown; `usual` is how long one lasts that says nothing."""
    shown = packet.pts if packet.pts is not None else packet.dts
    if shown is None or not packet.size:
        return 0.0
    return float(shown * packet.time_base) + (float(packet.duration * packet.time_base) if packet.duration else usual)


def _is_complete(path: Path, container: Any, stream: Any, packets: int, end: float, rate: float) -> bool:
    """Returns True if no frame is missing, False if that cannot be known; missing frames are a `VideoError`.

    Args:
        packets: complete ones of the stream.
        end: of the last packet of any stream, in seconds.
    """
    formats = set(container.format.name.split(","))
    if "mp4" in formats and stream.frames:
        listed = len(stream.index_entries)  # without those that an edit list leaves out
        if packets < listed:
            raise VideoError("truncated", f"{path} is cut off: {packets} of the {listed} frames in its table are there")
        return bool(packets <= stream.frames)  # a recording in fragments has more than its first table
    if _matches_declared_size(path):
        return True
    stated = container.duration / 1e6 if container.duration and formats & FORMATS_WITH_DURATION else 0.0
    if (stated - end) * rate > MAX_MISSING_FRAMES:
        raise VideoError("truncated", f"{path} is cut off: it ends at {end:.2f} s, its header says at {stated:.2f} s")
    return False


def _matches_declared_size(path: Path) -> bool:
    """Returns whether a file ends where it says (AVI, Matroska) or as it should (GIF); a shorter one is a `VideoError`.

    A duration would not do: a long last frame looks like a torn file. Source: RFC 9559, 5.1 (Segment).
    """
    with path.open("rb") as file:
        head, size, stated = file.read(1024), path.stat().st_size, 0
        file.seek(max(0, size - 32))
        tail = file.read()
    if head.startswith(b"GIF8"):
        return tail.endswith(b"\0;")
    if head.startswith(b"RIFF") and head[4:8] not in (bytes(4), b"\xff" * 4):
        stated = 8 + int.from_bytes(head[4:8], "little")
    elif head.startswith(b"\x1aE\xdf\xa3") and (segment := head.partition(b"\x18S\x80g")[2]):
        digits = 9 - segment[0].bit_length()  # the leading zeros say how many bytes the number has
        unknown = (1 << 7 * digits) - 1
        length = int.from_bytes(segment[:digits], "big") & unknown
        stated = 0 if length == unknown else len(head) - len(segment) + digits + length
    if stated > size:
        raise VideoError("truncated", f"{path} is cut off: it is shorter than its first bytes say")
    return size <= stated + stated % 2 and any(tail)  # a file that was allocated and never finished ends with zeros


def _to_upright_rgb(frame: Any, converter: RgbConverter, path: Path) -> RgbFrame:
    check_frame_size(path, frame.width, frame.height)  # which may not be the size in the header
    try:
        picture = converter.convert(frame)
    except (av.FFmpegError, ValueError, MemoryError) as error:
        raise VideoError("not-a-video", f"{path}: its frames cannot be converted to RGB: {error}") from error
    # `frame.side_data` would put the frame in a reference cycle, which keeps its pixels until the collector runs.
    matrix = SideDataContainer(frame).get("DISPLAYMATRIX")  # type: ignore[call-arg]
    return (
        picture
        if matrix is None
        else _apply_display_matrix(picture, np.frombuffer(bytes(matrix), np.int32).tolist(), path)
    )


def _apply_display_matrix(picture: RgbFrame, matrix: list[int], path: Path) -> RgbFrame:
    """Returns a frame as its display matrix shows it: column x and row y at (a x + c y, b x + d y).

    Source: ISO/IEC 14496-12, 6.2.2. PyAV's `frame.rotation` does not know of mirrors.
    """
    a, b, _, c, d = matrix[:5]
    degrees = math.degrees(math.atan2(b, a))
    if abs(math.remainder(degrees, 90)) > ROTATION_TOLERANCE:
        raise VideoError("rotated", f"{path} is to be shown turned by {degrees:.0f} degrees: re-encode it upright")
    mirrored = a * d < b * c
    return np.rot90(picture[::-1] if mirrored else picture, -round(degrees / 90))
