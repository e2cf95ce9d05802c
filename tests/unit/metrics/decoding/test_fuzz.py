"""Truncated, corrupted and concatenated files never crash or hang the reader, or pass as complete videos.

`LONGVIDEO_FUZZ=5000 pytest -m slow tests/unit/metrics/decoding/test_fuzz.py` tries more than the suite does. Such a
run also finds damage that no reader can detect: overwritten bytes that still decode, in a format without checksums.
"""

import os
from collections.abc import Mapping
from dataclasses import dataclass
from fractions import Fraction
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import av
import numpy as np
import pytest
from hypothesis import event, example, given, settings
from hypothesis import strategies as st
from PIL import Image

from metrics.decoding import VideoReader
from metrics.errors import VideoError
from tests.support.work import limit_calls

pytestmark = pytest.mark.slow


EXAMPLES = int(os.environ.get("LONGVIDEO_FUZZ", "300"))

MAX_CALLS = 2_000_000
FRAMES, HEIGHT, WIDTH, FPS = 20, 48, 64, 10
POSITION_STEPS = 10_000
"""Resolution of positions in a file, as a number of steps across its length."""

Video = np.ndarray[Any, np.dtype[np.uint8]]


@dataclass(frozen=True)
class Recipe:
    """How a small file is written.

    Attributes:
        codec: The video codec.
        pixels: The pixel format.
        options: The container options.
        sound: Whether to add an audio stream.
    """

    codec: str
    pixels: str = "yuv420p"
    options: Mapping[str, str] | None = None
    sound: bool = False


RECIPES = {
    "h264.mp4": Recipe("libx264"),
    "faststart.mp4": Recipe("libx264", options={"movflags": "faststart"}, sound=True),
    "fragments.mp4": Recipe("libx264", options={"movflags": "frag_keyframe+empty_moov"}),
    "mpeg4.mov": Recipe("mpeg4", options={"movflags": "faststart"}),
    "ffv1.mkv": Recipe("ffv1", "bgr0"),
    "h264.mkv": Recipe("libx264", sound=True),
    "live.mkv": Recipe("libx264", options={"live": "1"}),
    "vp8.webm": Recipe("libvpx"),
    "mpeg4.avi": Recipe("mpeg4"),
    "h263.flv": Recipe("flv"),
    "mpeg2.ts": Recipe("mpeg2video"),
    "vp8.ivf": Recipe("libvpx"),
    "moving.gif": Recipe("gif", "rgb8"),
    "moving.webp": Recipe("webp"),
    "moving.png": Recipe("png"),
}

UNKNOWN_COMPLETENESS = ("live.mkv", "mpeg2.ts", "fragments.mp4", "h263.flv", "vp8.ivf")
"""Files whose completeness cannot be verified without a dedicated parser."""


class SampleFile:
    """An intact sample file and its decoded frames."""

    def __init__(self, data: bytes, frames: Video) -> None:
        self.data, self.frames = data, frames


@cache
def build_sample_files() -> Mapping[str, SampleFile]:
    """Return the whole files; no fixture, or every falsifying example would print them."""
    files = {}
    with TemporaryDirectory() as folder:
        for name, recipe in RECIPES.items():
            write(Path(folder) / name, recipe)
            frames, flags = read(Path(folder) / name)
            files[name] = SampleFile((Path(folder) / name).read_bytes(), frames)
            assert frames.shape == (FRAMES, HEIGHT, WIDTH, 3), name
            assert flags == (("completeness unknown",) if name in UNKNOWN_COMPLETENESS else ()), name
    return files


def write(path: Path, recipe: Recipe) -> None:
    rng = np.random.default_rng(0)
    texture = rng.integers(0, 256, (20, 30, 3), dtype=np.uint8).repeat(5, 0).repeat(5, 1)
    frames = [np.ascontiguousarray(texture[i : i + HEIGHT, 2 * i : 2 * i + WIDTH]) for i in range(FRAMES)]
    if recipe.codec in ("webp", "png"):
        first, *others = map(Image.fromarray, frames)
        first.save(path, save_all=True, append_images=others, duration=1000 // FPS)
        return
    with av.open(str(path), "w", options=dict(recipe.options or {})) as container:
        stream = container.add_stream(recipe.codec, rate=FPS)
        stream.codec_context.width, stream.codec_context.height = WIDTH, HEIGHT
        stream.codec_context.pix_fmt = recipe.pixels
        audio_stream = container.add_stream("aac", rate=8000) if recipe.sound else None
        for i, image in enumerate(frames):
            frame = av.VideoFrame.from_ndarray(image, format="rgb24")
            frame.pts, frame.time_base = i, Fraction(1, FPS)
            container.mux(stream.encode(frame))
            if audio_stream is not None:
                audio_frame = av.AudioFrame.from_ndarray(
                    np.zeros((1, 8000 // FPS), np.float32), format="fltp", layout="mono"
                )
                audio_frame.sample_rate, audio_frame.pts = 8000, i * 8000 // FPS
                container.mux(audio_stream.encode(audio_frame))
        container.mux(stream.encode())
        if audio_stream is not None:
            container.mux(audio_stream.encode())


def read(path: Path) -> tuple[Video, tuple[str, ...]]:
    reader = VideoReader(path)
    reader.probe()
    frames = np.concatenate(list(reader.frames()))
    return frames, reader.condition.flags()


NAMES = st.sampled_from(sorted(RECIPES))
POSITIONS = st.integers(0, POSITION_STEPS - 1)


@st.composite
def corruptions(draw: st.DrawFn) -> tuple[str, list[tuple[Any, ...]]]:
    steps = st.one_of(
        st.tuples(st.just("end"), POSITIONS),
        st.tuples(st.just("middle"), POSITIONS, POSITIONS),
        st.tuples(st.just("zeros"), POSITIONS),
        st.tuples(st.just("flip"), st.lists(st.tuples(POSITIONS, st.integers(0, 7)), min_size=1, max_size=20)),
        st.tuples(st.just("join"), NAMES),
    )
    return draw(NAMES), draw(st.lists(steps, min_size=1, max_size=3, unique_by=lambda step: step[0]))


def apply_corruption(data: bytes, step: tuple[Any, ...]) -> bytes:
    kind, *arguments = step
    at = len(data) * arguments[0] // POSITION_STEPS if isinstance(arguments[0], int) else 0
    if kind == "end":
        return data[:at]
    if kind == "zeros":  # an unfinished download into a preallocated file
        return (data[: max(0, min(at, len(data) - 64))]).ljust(len(data), b"\0")
    if kind == "middle":
        return data[:at] + data[at + (len(data) - at) * arguments[1] // POSITION_STEPS :]
    if kind == "join":
        return data + build_sample_files()[arguments[0]].data
    flipped = bytearray(data)
    for position, bit in arguments[0]:
        if flipped:
            flipped[len(flipped) * position // POSITION_STEPS] ^= 1 << bit
    return bytes(flipped)


@settings(max_examples=EXAMPLES)
@given(case=corruptions())
@example(case=("moving.webp", [("zeros", 4224)]))
@example(case=("moving.png", [("zeros", 9960)]))
@example(case=("moving.png", [("end", 3888), ("middle", 9627, 8), ("flip", [(65, 7)])]))
@example(case=("moving.gif", [("middle", 141, 1)]))
@example(case=("moving.gif", [("join", "moving.png"), ("middle", 2, 989)]))
def test_broken_files_never_crash_hang_or_pass_as_shorter_videos(case: tuple[str, list[tuple[Any, ...]]]) -> None:
    name, steps = case
    data = build_sample_files()[name].data
    for step in steps:
        data = apply_corruption(data, step)
    with TemporaryDirectory() as folder:
        path = Path(folder) / f"broken{Path(name).suffix}"
        path.write_bytes(data)
        try:
            with limit_calls(MAX_CALLS):
                frames, flags = read(path)
        except VideoError as error:
            event(f"refused: {error.reason}")
            return
    kinds = {step[0] for step in steps}
    corrupt = bool(kinds & {"end", "middle", "zeros"}) and "flip" not in kinds
    event(f"read, {'flagged' if flags else 'not flagged'}")
    inside = [name, *(step[1] for step in steps if step[0] == "join")]
    lacks_frames = corrupt and not any(
        starts_with_all_frames(frames, build_sample_files()[sample].frames) for sample in inside
    )
    assert flags or not lacks_frames


def starts_with_all_frames(frames: Video, whole: Video) -> bool:
    """Return whether all frames of a whole file are there: what was cut held none of them."""
    return len(frames) >= len(whole) and bool(np.array_equal(frames[: len(whole)], whole))
