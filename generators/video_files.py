"""Writes the input frames of an external program, as a lossless clip or as numbered images."""

from __future__ import annotations

from fractions import Fraction
from pathlib import Path

import numpy as np

from generators.api import Frames


def write_clip(path: Path, frames: Frames, fps: float) -> None:
    """Writes frames [T, H, W, 3] as an mp4 without loss: H.264 over RGB, which usual readers open.

    Args:
        path: ends in .mp4.
        frames: height and width are even.
    """
    import av

    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264rgb", rate=Fraction(fps).limit_denominator(1001))
        stream.height, stream.width = frames.shape[1:3]
        stream.pix_fmt, stream.options = "rgb24", {"qp": "0"}
        for frame in frames:
            container.mux(stream.encode(av.VideoFrame.from_ndarray(np.ascontiguousarray(frame), format="rgb24")))
        container.mux(stream.encode())


def write_images(folder: Path, frames: Frames) -> None:
    """Writes frames as folder/00000.png and so on; makes the folder."""
    from PIL import Image

    folder.mkdir(parents=True, exist_ok=True)
    for number, frame in enumerate(frames):
        Image.fromarray(frame).save(folder / f"{number:05d}.png")
