"""Write a video as a real-time model delivers it: in chunks that are encoded one by one."""

from fractions import Fraction
from pathlib import Path

import av

from tests.support.video_files import picture_frames

FPS, CHUNK_FRAMES, NUM_FRAMES = 24, 12, 48
TIME_BASE = Fraction(1, 90000)


def write_timed(path, times, first=0, keyframe_interval=CHUNK_FRAMES):
    """Encode the frames from `first` on, with B-frames and with these times in seconds."""
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    options = {"qp": "4", "g": str(keyframe_interval), "sc_threshold": "0"}
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", rate=FPS, options=options)
        encoder = stream.codec_context
        encoder.width, encoder.height, encoder.pix_fmt, encoder.time_base = 64, 48, "yuv420p", TIME_BASE
        for image, seconds in zip(picture_frames(NUM_FRAMES)[first:], times, strict=False):
            frame = av.VideoFrame.from_ndarray(image, format="rgb24")
            frame.pts, frame.time_base = round(seconds / TIME_BASE), TIME_BASE
            container.mux(stream.encode(frame))
        container.mux(stream.encode())
    return Path(path)


def write_with_gaps(path, gap, fps=FPS):
    """Write a video with a gap of some seconds before each chunk."""
    return write_timed(path, [index / fps + index // CHUNK_FRAMES * gap for index in range(NUM_FRAMES)])


def write_segments(folder, restarts=False):
    """Write each chunk as an MPEG-TS file, whose timestamps either continue or restart."""
    segments = []
    for first in range(0, NUM_FRAMES, CHUNK_FRAMES):
        times = [1 + (index + (0 if restarts else first)) / FPS for index in range(CHUNK_FRAMES)]
        segments.append(write_timed(Path(folder, f"part{len(segments)}.ts"), times, first))
    return segments


def write_appended(path, restarts):
    """Write the bytes of all segments into one file."""
    segments = write_segments(Path(path).with_name(".segments"), restarts)
    Path(path).write_bytes(b"".join(segment.read_bytes() for segment in segments))
    return Path(path)
