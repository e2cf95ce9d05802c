"""Write the input frames of an external program, as a lossless clip or as numbered images."""

from __future__ import annotations

from fractions import Fraction
from pathlib import Path

import numpy as np

from generators.api import Frames


def write_clip(path: Path, frames: Frames, fps: float) -> None:
    """Write frames [T, H, W, 3] to a lossless MP4 file. The codec is H.264 in RGB, which common decoders support.

    Args:
        path: a path with the extension .mp4.
        frames: frames with an even height and width.
    """
    import av

    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264rgb", rate=Fraction(fps).limit_denominator(1001))
        stream.height, stream.width = frames.shape[1:3]
        stream.pix_fmt = "rgb24"
        stream.options = {"qp": "0"}
        for frame in frames:
            container.mux(stream.encode(av.VideoFrame.from_ndarray(np.ascontiguousarray(frame), format="rgb24")))
        container.mux(stream.encode())


def write_images(folder: Path, frames: Frames) -> None:
    """Write frames to `folder` as 00000.png, 00001.png and so on. The folder is created if necessary."""
    from PIL import Image

    folder.mkdir(parents=True, exist_ok=True)
    for number, frame in enumerate(frames):
        Image.fromarray(frame).save(folder / f"{number:05d}.png")
