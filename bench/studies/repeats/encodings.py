"""Store the same pictures in other ways, to test whether the file decides the verdict."""

import math
from dataclasses import dataclass
from fractions import Fraction
from pathlib import Path

import av
import cv2
import numpy as np

from metrics.api import Frames
from metrics.stability.variants import TEXTURE

ORIGINAL = "original"

REENCODED_SECONDS = 16
REENCODED_VARIANT = TEXTURE
"""To limit the cost, only the start of a video is encoded again, and it is scored with the bundled detector."""


@dataclass(frozen=True)
class Encoding:
    """A way to store a video as H.264.

    Attributes:
        name: Its name in tables.
        crf: The constant rate factor of x264.
        keyframe_seconds: The interval between keyframes. None leaves them to the encoder.
        scale: The factor by which both sides shrink.
        picture_fps: The rate at which pictures are taken from the video. None keeps all of them.
        frames_per_picture: How often a picture is stored, on average. The frame rate rises by this factor.
        reference: The name of the encoding that shows the same pictures, and whose verdict should be kept.
    """

    name: str
    crf: int = 23
    keyframe_seconds: float | None = None
    scale: float = 1.0
    picture_fps: float | None = None
    frames_per_picture: float = 1.0
    reference: str | None = ORIGINAL


ENCODINGS = (
    Encoding("CRF 18", crf=18),
    Encoding("CRF 28", crf=28),
    Encoding("a keyframe every second", keyframe_seconds=1.0),
    Encoding("half the size", scale=0.5),
    Encoding("every second frame repeated", frames_per_picture=1.5),
    Encoding("8 fps", picture_fps=8, reference=None),
    Encoding("8 fps stored at 24 fps", picture_fps=8, frames_per_picture=3, reference="8 fps"),
)


def write_encoding(path: Path, frames: Frames, fps: float, encoding: Encoding) -> None:
    """Write frames of the rate `fps` to a file. With one thread, the same frames always give the same file."""
    picture_fps = encoding.picture_fps or fps
    stored_fps = picture_fps * encoding.frames_per_picture
    options = {"crf": str(encoding.crf), "preset": "veryfast"}
    if encoding.keyframe_seconds is not None:
        options["g"] = str(round(encoding.keyframe_seconds * stored_fps))
    height, width = (2 * math.floor(side * encoding.scale / 2) for side in frames.shape[1:3])  # H.264 needs even sides.

    pictures = frames[_resample(len(frames), picture_fps / fps)]
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", rate=Fraction(stored_fps).limit_denominator(1001))
        stream.codec_context.height, stream.codec_context.width = height, width
        stream.codec_context.pix_fmt = "yuv420p"
        stream.codec_context.thread_count = 1
        stream.codec_context.options = options
        for index in _resample(len(pictures), encoding.frames_per_picture):
            picture = np.asarray(cv2.resize(pictures[index], (width, height), interpolation=cv2.INTER_AREA), np.uint8)
            container.mux(stream.encode(av.VideoFrame.from_ndarray(picture, format="rgb24")))
        container.mux(stream.encode())


def _resample(num_frames: int, factor: float) -> list[int]:
    """Return the frame that is on screen at each frame time of a rate that is `factor` times as high."""
    return [math.floor(index / factor) for index in range(math.floor(num_frames * factor))]
