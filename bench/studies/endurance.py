"""Measure StreamingT2V's memory and speed on a long video, or the error introduced by its faster settings.

Example:
    python -m bench.studies.endurance endurance --frames 1200
    python -m bench.studies.endurance precision
"""

import argparse
from tempfile import TemporaryDirectory

import numpy as np
import pandas as pd

from bench import run
from bench.errors import BenchError
from bench.studies.refiner import psnr
from bench.validation.templating import markdown_table
from generators.api import Frames
from metrics import read_frames

SPEED_SETTINGS: dict[str, dict[str, object]] = {
    "float32": {},
    "float32, compiled": {"compile": True},
    "bfloat16": {"dtype": "bfloat16"},
    "float16": {"dtype": "float16"},
}
"""Settings of `streaming_t2v` to compare. The first entry is the reference."""

FIRST_WINDOW = slice(16, 24)
"""The frames right after the first chunk. Later frames are not compared, because errors accumulate."""


def generate_and_measure(num_frames: int, settings: dict[str, object]) -> tuple[Frames, dict[str, float]]:
    """Generate a video with `streaming_t2v`. Return its first window, and the peak memory and generation speed."""
    overrides = {f"methods.streaming_t2v.{name}": value for name, value in settings.items()}
    with TemporaryDirectory() as folder:
        video = run("streaming_t2v", 1, frames=num_frames, metrics="scuts", out=folder, set=overrides).iloc[0]
        if video.status != "ok":
            raise BenchError(f"streaming_t2v with {settings or 'its defaults'}: {video.reason}")
        window = np.concatenate([*read_frames(video.video, num_frames=FIRST_WINDOW.stop)])[FIRST_WINDOW]
    return window, {"peak RAM, MB": video.peak_rss_mb, "steady frames a second": video.steady_fps}


def main() -> None:
    """Print the cost of a short and a long video, or the error and cost of each faster setting."""
    parser = argparse.ArgumentParser(prog="python -m bench.studies.endurance", description=__doc__)
    parser.add_argument("what", choices=("endurance", "precision"), help="the study to run")
    parser.add_argument("--frames", type=int, default=1200, help="number of frames of the long video")
    options = parser.parse_args()
    if options.what == "endurance":
        rows = {f"{frames} frames": generate_and_measure(frames, {})[1] for frames in (240, options.frames)}
    else:
        videos = {name: generate_and_measure(48, settings) for name, settings in SPEED_SETTINGS.items()}
        reference, _ = videos["float32"]
        rows = {
            name: {"first window, PSNR in dB": psnr(window, reference), **cost}
            for name, (window, cost) in videos.items()
        }
    print(markdown_table(pd.DataFrame(rows).T, ".1f"))


if __name__ == "__main__":
    main()
