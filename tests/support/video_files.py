"""Write small video files for the tests of decoding and scoring."""

import shutil
from fractions import Fraction
from pathlib import Path

import av
import numpy as np

from bench.store.ffv1 import VideoWriter


def write_gray_videos(folder, levels):
    """Write one gray video per level, whose brightness score is that level."""
    Path(folder).mkdir(parents=True, exist_ok=True)
    for number, level in enumerate(levels):
        cached = Path(f"level-{level}.mkv")  # Equal levels must give equal bytes.
        if not cached.exists():
            with VideoWriter(cached, 8.0) as video:
                video.write(np.full((2, 16, 16, 3), level, np.uint8))
        shutil.copy(cached, Path(folder, f"{number}.mkv"))
    return folder


def picture_frames(num_frames=12, height=48, width=64, seed=0):
    rng = np.random.default_rng(seed)
    texture = rng.integers(0, 256, (40, 60, 3), dtype=np.uint8).repeat(4, 0).repeat(4, 1)
    return np.stack([texture[i : i + height, 2 * i : 2 * i + width] for i in range(num_frames)])


def write_video(path, frames, codec="ffv1", fps=8, pixels="bgr0", times=None, pixel_aspect=None):
    with av.open(str(path), "w") as container:
        stream = container.add_stream(codec, rate=fps)
        stream.codec_context.width, stream.codec_context.height = frames.shape[2], frames.shape[1]
        stream.codec_context.pix_fmt = pixels
        if pixel_aspect:
            stream.codec_context.sample_aspect_ratio = Fraction(pixel_aspect)
        for i, image in enumerate(frames):
            frame = av.VideoFrame.from_ndarray(image, format="rgb24")
            frame.pts, frame.time_base = (i if times is None else times[i]), Fraction(1, fps)
            container.mux(stream.encode(frame))
        container.mux(stream.encode())
    return path
