"""`python -m bench.studies.endurance`: cost of a long video, and the error of faster settings.

Example:
    python -m bench.studies.endurance endurance --frames 1200
    python -m bench.studies.endurance precision
"""

from __future__ import annotations

import argparse
from tempfile import TemporaryDirectory

import numpy as np
import pandas as pd

from bench import run
from bench.errors import BenchError
from bench.studies.blending import psnr
from bench.validation.markdown import markdown_table
from generators.api import Frames
from metrics import read_frames

SPEED_SETTINGS: dict[str, dict[str, object]] = {
    "float32": {},
    "float32, compiled": {"compile": True},
    "bfloat16": {"dtype": "bfloat16"},
    "float16": {"dtype": "float16"},
}
"""Settings of `streaming_t2v`; the first is what the others are compared with."""

FIRST_WINDOW = slice(16, 24)
"""Frames that follow the first chunk; later ones inherit their errors."""


def generate_and_measure(num_frames: int, settings: dict[str, object]) -> tuple[Frames, dict[str, float]]:
    """Returns the first window of a video of `streaming_t2v`, and what the video costs."""
    overrides = {f"methods.streaming_t2v.{name}": value for name, value in settings.items()}
    with TemporaryDirectory() as folder:
        video = run("streaming_t2v", 1, frames=num_frames, metrics="scuts", out=folder, set=overrides).iloc[0]
        if video.status != "ok":
            raise BenchError(f"streaming_t2v with {settings or 'its defaults'}: {video.reason}")
        window = np.concatenate([*read_frames(video.video, num_frames=FIRST_WINDOW.stop)])[FIRST_WINDOW]
    return window, {"peak RAM, MB": video.peak_rss_mb, "steady frames a second": video.steady_fps}


def main() -> None:
    """Prints the cost of a short and a long video, or error and cost of each faster setting."""
    parser = argparse.ArgumentParser(prog="python -m bench.studies.endurance", description=__doc__)
    parser.add_argument("what", choices=("endurance", "precision"))
    parser.add_argument("--frames", type=int, default=1200, help="of the long video")
    options = parser.parse_args()
    if options.what == "endurance":
        rows = {f"{frames} frames": generate_and_measure(frames, {})[1] for frames in (240, options.frames)}
    else:
        videos = {name: generate_and_measure(48, settings) for name, settings in SPEED_SETTINGS.items()}
        exact, _ = videos["float32"]
        rows = {name: {"first window, PSNR in dB": psnr(own, exact), **cost} for name, (own, cost) in videos.items()}
    print(markdown_table(pd.DataFrame(rows).T, ".1f"))


if __name__ == "__main__":
    main()
