"""Measure how much the conversion from YUV to RGB affects the script's MAWE.

The official script reads videos with torchvision's `read_video`, which uses PyAV's default conversion. That conversion
repeats chroma samples, whereas our exact conversion interpolates them. This study scores the same pairs both ways.

    python -m bench.studies.color_conversion VIDEO [VIDEO ...]
"""

import argparse
from itertools import pairwise
from pathlib import Path

import numpy as np

from metrics.decoding import ColorConversion, read_frames
from metrics.motion.mawe import MaweScript


def compute_sampled_mawe(metric: MaweScript, path: Path, conversion: ColorConversion, stride: int) -> float:
    """Return MAWE over every `stride`-th pair of consecutive frames, skipping pairs without motion."""
    frames = (chunk[0] for chunk in read_frames(path, chunk=1, color_conversion=conversion))
    values = []
    for index, pair in enumerate(pairwise(frames)):
        if index % stride == 0:
            accumulator = metric.begin("", 1.0)
            accumulator.update(np.stack(pair))
            values.append(accumulator.compute(()).value)
    return float(np.mean([value for value in values if value is not None]))


def main() -> None:
    """Print MAWE under both conversions for each video, then the distribution of the relative change."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("videos", nargs="+", type=Path)
    parser.add_argument("--flow", default="dis", help="optical flow estimator")
    parser.add_argument("--stride", type=int, default=1, help="score every N-th pair of frames")
    arguments = parser.parse_args()
    metric = MaweScript(flow=arguments.flow)
    changes = []
    for path in arguments.videos:
        ours = compute_sampled_mawe(metric, path, "exact", arguments.stride)
        official = compute_sampled_mawe(metric, path, "fast", arguments.stride)
        changes.append(100 * (official / ours - 1))
        print(f"{path}: ours {ours:.4f}, official conversion {official:.4f} ({changes[-1]:+.1f} %)", flush=True)
    print(f"{len(changes)} videos: median {np.median(changes):+.1f} %, {min(changes):+.1f} to {max(changes):+.1f} %")


if __name__ == "__main__":
    main()
