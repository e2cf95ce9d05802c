"""Measures what a frame costs before any network sees it, in CPU time of all threads together.

The steps take turns, so that a busy machine slows all of them alike; compare their ratios, not the milliseconds of two
machines.

Example:
    $ python -m bench.studies.speed
"""

from __future__ import annotations

import argparse
import tempfile
import time
from collections.abc import Callable, Mapping
from pathlib import Path

import av
import cv2
import numpy as np
import pandas as pd
import torch
from open_clip.transform import PreprocessCfg, image_transform_v2
from PIL import Image

from bench.validate.invariances import write_h264
from bench.validate.markdown import markdown_table
from metrics import Frames, read_frames, score
from metrics.features.frame_statistics import FrameStatistics
from metrics.flow.resizing import resize_frames

SIZES = ((480, 832), (720, 1280))
"""Height and width of the videos, pixels."""

FLOW_SIDE = 720
"""Side of the square that MAWE's network takes, pixels."""

PLAIN = "PyAV: decode and convert to RGB"

WITHOUT_NETWORKS = ("scuts", "exposure", "flickering", "collapse", "repetition")


def moving_texture(num_frames: int, height: int, width: int) -> Frames:
    """Returns a smooth texture that moves by two pixels a frame, [T, H, W, 3]."""
    noise = np.random.default_rng(0).integers(0, 256, (height, width + 2 * num_frames, 3), np.uint8)
    texture = cv2.normalize(cv2.GaussianBlur(noise, (0, 0), 4), None, 0, 255, cv2.NORM_MINMAX)
    return np.stack([texture[:, 2 * i : 2 * i + width] for i in range(num_frames)])


def steps(path: Path, frames: Frames) -> Mapping[str, Callable[[], object]]:
    """Returns what is done with the frames of a video, by name."""
    for_clip = image_transform_v2(PreprocessCfg(), is_train=False)
    return {
        "PyAV: decode alone": lambda: decoded(path, convert=False),
        PLAIN: lambda: decoded(path, convert=True),
        "read_frames: the same, exact colours": lambda: list(read_frames(path)),
        "resize for MAWE": lambda: resize_frames(frames, FLOW_SIDE),
        "resize for CLIP": lambda: [for_clip(Image.fromarray(frame)) for frame in frames],
        "frame statistics, all": lambda: FrameStatistics().begin("").update(frames),
        "frame statistics, difference alone": lambda: FrameStatistics("difference").begin("").update(frames),
        "read, and all metrics without networks": lambda: score(path, metrics=WITHOUT_NETWORKS),
    }


def decoded(path: Path, *, convert: bool) -> None:
    """Reads a video as PyAV's own examples do, with one thread."""
    with av.open(str(path)) as container:
        stream = container.streams.video[0]
        stream.codec_context.thread_count = 1
        for frame in container.decode(stream):
            if convert:
                frame.to_ndarray(format="rgb24")


def least_seconds(todo: Mapping[str, Callable[[], object]], rounds: int) -> pd.Series[float]:
    """Returns the least CPU time of each call over some rounds in which all take turns; one more warms up."""
    least = dict.fromkeys(todo, float("inf"))
    for _ in range(rounds + 1):
        for name, call in todo.items():
            began = time.process_time()
            call()
            least[name] = min(least[name], time.process_time() - began)
    return pd.Series(least)


def main() -> None:
    """Prints the table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--frames", type=int, default=16)
    parser.add_argument("--rounds", type=int, default=10)
    options = parser.parse_args()
    torch.set_num_threads(1)
    cv2.setNumThreads(1)
    table = pd.DataFrame()
    for height, width in SIZES:
        with tempfile.TemporaryDirectory() as scratch:
            frames, path = moving_texture(options.frames, height, width), Path(scratch, "video.mp4")
            write_h264(path, frames)
            seconds = least_seconds(steps(path, frames), options.rounds)
        table[f"{width}×{height}, ms a frame"] = 1000 * seconds / options.frames
        table[f"{width}×{height}, × PyAV's reading"] = seconds / seconds[PLAIN]
    print(markdown_table(table.rename_axis("step"), ".2f"))


if __name__ == "__main__":
    main()
