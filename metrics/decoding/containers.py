"""Decoding of container files, such as MP4 and Matroska, with FFmpeg through PyAV."""

import re
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from itertools import accumulate
from pathlib import Path
from typing import Any, NamedTuple

import av
import numpy as np
from av.format import Flags
from av.stream import Disposition

from metrics.decoding.color import RgbConverter
from metrics.decoding.joins import FrameClock, find_tiny_gaps, is_standard_rate, mark_false_alarms, measure_joined_rate
from metrics.decoding.orientation import make_upright
from metrics.decoding.source_checks import (
    DEFAULT_FPS,
    EVEN_FPS_TOLERANCE,
    OPAQUE_ALPHA,
    PLAUSIBLE_FPS,
    ColorConversion,
    Condition,
    RgbFrame,
    check_frame_size,
)
from metrics.errors import VideoError

PAUSE_SECONDS = 0.5
"""Shortest gap between two frames that is flagged as a pause, as when an encoder drops duplicate frames."""

PAUSE_RATIO = 3.0
"""A pause also lasts at least this multiple of the usual gap."""

MAX_MISSING_FRAMES = 2.0
"""Frames by which the header's duration may exceed the last packet. Muxers round, and often omit its duration."""

FORMATS_WITH_DURATION = frozenset({"mp4", "matroska", "flv", "asf", "ivf"})
"""Formats whose duration FFmpeg reads from the header. For other formats it is estimated from the data."""

PLAYLIST_FORMATS = frozenset({"concat", "dash", "hls", "image2", "imf", "sdp"})
"""Formats that refer to other files."""

ONE_FRAME_PER_PACKET = frozenset({"av1", "ffv1", "h264", "hevc", "mjpeg", "png", "prores", "rawvideo", "vp9"})
"""Codecs whose packets each hold one displayed frame. VP8, for example, also has packets with hidden frames."""

PROGRESSIVE_FIELD_ORDERS = (0, 1)
"""FFmpeg's field orders "unknown" and "progressive". An interlaced stream may store each field in its own packet."""

WEBM_ALPHA_DECODERS = {"vp8": "libvpx", "vp9": "libvpx-vp9"}
"""WebM stores the alpha channel beside the frames, where FFmpeg's default decoders do not read it."""


def open_container(path: Path, formats: str | None = None) -> Any:
    """Open a local file with PyAV. In its tags, bytes that are not UTF-8 become surrogates.

    Args:
        formats: FFmpeg's names of the accepted formats, separated by commas. By default, all are accepted.
    """
    options = {"protocol_whitelist": "file"}
    if formats is not None:
        options["format_whitelist"] = formats
    return av.open(str(path), options=options)


def read_container_frames(
    path: Path, condition: Condition, draft_side: int = 0, color_conversion: ColorConversion = "exact"
) -> Iterator[RgbFrame]:
    """Yield the frames of a container and update `condition`. Undecodable packets are counted as corrupt."""
    with _open_video_stream(path) as (container, stream):
        codec = stream.codec_context.codec
        condition.lossy = bool(codec.lossy or codec.name == "gif")  # GIF is limited to 256 colors
        rate = _read_frame_rate(container, stream)
        if rate and not is_standard_rate(rate):
            packet_times, has_joins = read_packet_times(path)
            if has_joins and packet_times and (joined_rate := measure_joined_rate(packet_times)):
                rate, condition.is_joined = joined_rate, True
        condition.rate = rate
        condition.pixel_aspect = float(stream.sample_aspect_ratio or 1)
        converter = RgbConverter(draft_side, color_conversion)
        corrupt_timestamps: set[int | None] = set()
        clock = FrameClock()
        times: list[float] = []
        num_packets = 0
        end_seconds = 0.0
        for packet, is_false_alarm in mark_false_alarms(_demux_packets(container, path), stream, path):
            end_seconds = max(end_seconds, _packet_end_time(packet, (packet.stream == stream) / (rate or DEFAULT_FPS)))
            if packet.stream != stream:
                continue
            if not num_packets and _is_lossless_h264(stream, packet):
                condition.lossy = False
            num_packets += bool(packet.size) and not packet.is_corrupt
            condition.is_joined |= is_false_alarm
            if packet.is_corrupt and not is_false_alarm:
                corrupt_timestamps.add(packet.pts)
            try:
                frames = packet.decode()
            except av.FFmpegError:
                condition.damaged += 1
                continue
            for frame in frames:
                condition.damaged += bool(
                    frame.is_corrupt or (frame.pts is not None and frame.pts in corrupt_timestamps)
                )
                corrupt_timestamps.discard(frame.pts)  # A later chunk may have the same timestamps.
                if rate and frame.time is not None:
                    times.append(clock.advance(frame.time, is_keyframe=frame.key_frame))
                    condition.seconds = times[-1] - times[0]
                condition.is_joined |= clock.has_joins
                yield _to_upright_rgb(frame, converter, path)
        condition.end_known = _is_complete(path, container, stream, num_packets, end_seconds, rate or DEFAULT_FPS)
        if rate and times and times[-1] > times[0]:
            actual_rate = (len(times) - 1) / (times[-1] - times[0])
            condition.uneven = (rate, actual_rate) if abs(actual_rate / rate - 1) > EVEN_FPS_TOLERANCE else None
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


class PacketTimes(NamedTuple):
    """When each frame is displayed, in seconds from the first, and whether the video has joins that need correcting."""

    times: list[float]
    has_joins: bool


def read_packet_times(path: Path) -> PacketTimes:
    """Return the times that decoding would give, or none if a packet has no timestamp. Nothing is decoded."""
    groups: list[list[int]] = []  # Each starts at a keyframe, where the timestamps may restart.
    has_false_alarms = False
    with _open_video_stream(path) as (container, stream):
        for packet, is_false_alarm in mark_false_alarms(_demux_packets(container, path), stream, path):
            has_false_alarms |= is_false_alarm
            if packet.stream == stream and packet.size and not packet.is_discard:
                if packet.pts is None:
                    return PacketTimes([], has_false_alarms)
                if packet.is_keyframe or not groups:
                    groups.append([])
                groups[-1].append(packet.pts)
        clock = FrameClock()
        times = [
            clock.advance(float(stamp * stream.time_base), is_keyframe=stamp == group[0])
            for group in groups
            for stamp in sorted(group)
        ]
    tiny_gaps = find_tiny_gaps(times)
    has_tiny_joins = bool(tiny_gaps) and tiny_gaps.issubset(accumulate(map(len, groups)))
    return PacketTimes([time - times[0] for time in times], clock.has_joins or has_false_alarms or has_tiny_joins)


def has_transparent_first_frame(path: Path) -> bool:
    """Return whether the first frame has a pixel that is not opaque."""
    with _open_video_stream(path) as (container, stream), suppress(av.FFmpegError, ValueError):  # Decoding reports it.
        decoder = stream.codec_context
        has_webm_alpha = "alpha_mode" in map(str.lower, stream.metadata)
        if has_webm_alpha and decoder.name in WEBM_ALPHA_DECODERS:
            decoder = av.CodecContext.create(WEBM_ALPHA_DECODERS[decoder.name], "r")
        elif not (decoder.format and _may_have_alpha(decoder.format)):
            return False
        for packet in container.demux(stream):
            for frame in decoder.decode(packet):
                check_frame_size(path, frame.width, frame.height)
                return bool(frame.to_ndarray(format="rgba")[..., 3].min() < OPAQUE_ALPHA)
    return False


def _may_have_alpha(pixel_format: Any) -> bool:
    return pixel_format.has_palette or any(component.is_alpha for component in pixel_format.components)


def _is_lossless_h264(stream: Any, first_packet: Any) -> bool:
    """Return whether x264 encoded RGB frames without quantization. It writes its options into the first packet."""
    context = stream.codec_context
    is_rgb = context.codec.canonical_name == "h264" and context.pix_fmt == "gbrp"
    return is_rgb and re.search(rb" rc=cqp [ -~]*\bqp=0\b", bytes(first_packet)) is not None


@contextmanager
def _open_video_stream(path: Path) -> Iterator[tuple[Any, Any]]:
    """Open a container and yield it with its main video stream. Cover art and thumbnail streams are skipped."""
    try:
        container = open_container(path)
    except (av.FFmpegError, ValueError) as error:
        cause = error.strerror if isinstance(error, av.FFmpegError) else error  # FFmpeg's full text repeats the path.
        message = f"{path} cannot be opened as a video: {cause}. Check that the file is complete"
        raise VideoError("not-a-video", message) from error
    with container:
        if PLAYLIST_FORMATS.intersection(container.format.name.split(",")):
            raise VideoError("not-a-video", f"{path} is a playlist: pass the videos that it lists instead")
        streams = [s for s in container.streams.video if not s.disposition & Disposition.attached_pic]
        if not streams or streams[0].codec_context is None:
            raise VideoError("not-a-video", f"{path} has no video stream that FFmpeg can decode")
        longer = [s for s in streams if s.frames > 1]
        stream = longer[0] if streams[0].frames == 1 and longer else streams[0]
        check_frame_size(path, stream.codec_context.width, stream.codec_context.height)
        stream.codec_context.thread_count = 1  # error concealment depends on the number of threads
        yield container, stream


def _read_frame_rate(container: Any, stream: Any) -> float | None:
    """Return the stream's frame rate, or None if it is missing or implausible."""
    if container.format.flags & Flags.no_timestamps.value or not stream.average_rate:
        return None  # a raw stream has no timestamps, and FFmpeg would assume 25 fps
    rates = (float(rate) for rate in (stream.average_rate, stream.guessed_rate) if rate)
    return next((rate for rate in rates if PLAUSIBLE_FPS[0] <= rate <= PLAUSIBLE_FPS[1]), None)


def _demux_packets(container: Any, path: Path) -> Iterator[Any]:
    try:
        yield from container.demux()
    except av.FFmpegError as error:
        raise VideoError("truncated", f"{path} cannot be read to its end: {error}") from error


def _packet_end_time(packet: Any, default_duration: float) -> float:
    """Return a packet's end time in seconds, or 0 if unknown. `default_duration` is used if it has no duration."""
    timestamp = packet.pts if packet.pts is not None else packet.dts
    if timestamp is None or not packet.size:
        return 0.0
    return float(timestamp * packet.time_base) + (
        float(packet.duration * packet.time_base) if packet.duration else default_duration
    )


def _is_complete(path: Path, container: Any, stream: Any, packets: int, end: float, rate: float) -> bool:
    """Return True if the file is known to be complete, and False if this cannot be determined.

    Args:
        packets: The number of intact packets in the video stream.
        end: The end time of the last packet of any stream, in seconds.

    Raises:
        VideoError: If frames are known to be missing.
    """
    formats = set(container.format.name.split(","))
    if "mp4" in formats and stream.frames:
        num_indexed = len(stream.index_entries)  # excludes frames removed by an edit list
        if packets < num_indexed:
            raise VideoError("truncated", f"{path} is truncated: it has only {packets} of its {num_indexed} frames")
        return bool(packets <= stream.frames)  # a fragmented MP4 has more frames than its first index lists
    if _matches_declared_size(path):
        return True
    duration = container.duration / 1e6 if container.duration and formats & FORMATS_WITH_DURATION else 0.0
    if (duration - end) * rate > MAX_MISSING_FRAMES:
        raise VideoError("truncated", f"{path} is truncated: it ends at {end:.2f} s instead of {duration:.2f} s")
    return False


def _matches_declared_size(path: Path) -> bool:
    """Return whether an AVI or Matroska file has the size given in its header, or a GIF has its trailer.

    Checking the duration is not enough, because a long last frame looks like truncation.

    Raises:
        VideoError: If the file is smaller than its header specifies.

    Source: RFC 9559, 5.1 (Segment).
    """
    with path.open("rb") as file:
        header = file.read(1024)
        size = path.stat().st_size
        file.seek(max(0, size - 32))
        tail = file.read()
    declared = 0
    if header.startswith(b"GIF8"):
        return tail.endswith(b"\0;")
    if header.startswith(b"RIFF") and header[4:8] not in (bytes(4), b"\xff" * 4):
        declared = 8 + int.from_bytes(header[4:8], "little")
    elif header.startswith(b"\x1aE\xdf\xa3") and (segment := header.partition(b"\x18S\x80g")[2]):
        num_bytes = 9 - segment[0].bit_length()  # leading zero bits encode the length of the integer
        unknown = (1 << 7 * num_bytes) - 1
        length = int.from_bytes(segment[:num_bytes], "big") & unknown
        declared = 0 if length == unknown else len(header) - len(segment) + num_bytes + length
    if declared > size:
        raise VideoError("truncated", f"{path} is truncated: it is smaller than its header specifies")
    return size <= declared + declared % 2 and any(tail)  # an unfinished, preallocated file ends in zeros


def _to_upright_rgb(frame: Any, converter: RgbConverter, path: Path) -> RgbFrame:
    check_frame_size(path, frame.width, frame.height)  # the frame's size can differ from the header's
    try:
        image = converter.convert(frame)
    except (av.FFmpegError, ValueError, MemoryError) as error:
        raise VideoError("not-a-video", f"{path}: its frames cannot be converted to RGB: {error}") from error
    return make_upright(image, frame, path)
