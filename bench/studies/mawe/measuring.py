"""Measure single frame pairs of real videos, and keep the values in a CSV file so that the study can be resumed.

Each row is one frame pair with one `variant` of optical flow: "full" as in `mawe`, "fast" as in `mawe_fast`, "dis",
or "coarse". That is RAFT at 192 x 192, which is cheap enough for the many pairs on which the other results rest.
"""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from itertools import pairwise, product
from pathlib import Path

import numpy as np
import pandas as pd

from metrics import Frames, read_frames
from metrics.decoding.headers import read_header
from metrics.features.flow_statistics import FlowSettings
from metrics.features.sampled_flow import SampledFlowSettings

SHIPPED_PAIRS = Path(__file__).with_name("pairs.csv")
"""The values behind the metric cards, measured with the RAFT authors' `raft-sintel.pth`."""

STATISTICS = ("warp_error", "motion", "motion_squared")

SPARSE_POSITIONS = (0.05, 0.95)
"""The pairs that are measured in every video under `videos/`, as fractions of its length."""

COMPARED_POSITIONS = (0.1, 0.3, 0.5, 0.7, 0.9)
"""The pairs on which the variants are compared."""

COMPARED_VARIANTS = ("full", "fast", "dis")

DENSE_PAIRS = 48
"""The number of leading pairs that are measured in `DENSE_VIDEOS`."""

DENSE_VIDEOS = (
    "fifo/freenoise/astronaut",
    "fifo/freenoise/lion",
    "fifo/freenoise/tango",
    "fifo/lavie-seine/astronaut",
    "fifo/lavie-seine/lion",
    "fifo/lavie-seine/tango",
    "fifo/fifo-diffusion/astronaut",
    "fifo/fifo-diffusion/lion",
    "streamingt2v/streamingt2v-modelscope/ants",
    "streamingt2v/streamingt2v-modelscope/mansion",
    "resampling/causvid/balloon",
    "resampling/longlive/rockman",
    "resampling/magi-1/milk",
    "resampling/nova/sheep",
    "resampling/self-forcing/rockman",
    "resampling/skyreels-v2/balloon",
)
"""Videos that show the effect of sampling."""

PairMeter = Callable[[Frames], list[float]]
"""Maps two frames to their `STATISTICS`."""


def shorten_path(path: str) -> str:
    """Return a video's name in this study, given its path in the label file."""
    return path.removeprefix("videos/").removesuffix(".mp4")


def select_pairs(num_pairs: int, positions: Sequence[float]) -> list[int]:
    """Return the pairs at some fractions of a video's length."""
    return [int(position * num_pairs) for position in positions]


def select_compared_videos(labels: pd.DataFrame) -> list[str]:
    """Return the path of one video from each of 25 sources that played no part in designing `mawe_fast`.

    These are the sources of the split "fit". That name refers to `degradation`: nothing in MAWE is fitted on them.
    """
    return list(labels[labels.split == "fit"].sort_values("original_sha256").groupby("source").path.first())


def load_meter(settings: FlowSettings) -> PairMeter:
    """Return the function that measures a frame pair with some optical flow."""
    feature = settings.flow_feature().load()

    def measure(frames: Frames) -> list[float]:
        running = feature.begin("")
        running.update(frames)
        arrays = running.arrays()
        return [float(arrays[name][0]) for name in STATISTICS]

    return measure


def load_meters(weights: str) -> dict[str, PairMeter]:
    """Return the function that measures a frame pair, for each variant."""
    return {
        "full": load_meter(FlowSettings(flow_weights=weights)),
        "fast": load_meter(SampledFlowSettings(flow_weights=weights)),
        "coarse": load_meter(SampledFlowSettings(flow_weights=weights, flow_size=192, refinements=0)),
        "dis": load_meter(FlowSettings(flow="dis")),
    }


def measure_missing_pairs(videos: Path, paths: Sequence[str], meters: Mapping[str, PairMeter], file: Path) -> None:
    """Append to `file` every pair of the study that it lacks. `paths` are relative to `videos`."""
    for relative in paths:
        name, path = shorten_path(relative), videos / relative
        num_pairs = read_header(path).num_frames - 1
        if relative.startswith("videos/"):
            missing = set(product(select_pairs(num_pairs, SPARSE_POSITIONS), ["coarse"]))
        else:
            missing = set(product(select_pairs(num_pairs, COMPARED_POSITIONS), COMPARED_VARIANTS))
        if name in DENSE_VIDEOS:
            missing |= {(pair, "coarse") for pair in range(min(num_pairs, DENSE_PAIRS))}
        if file.exists():
            stored = pd.read_csv(file).query("video == @name")
            missing -= set(zip(stored.pair, stored.variant, strict=True))
        rows = [
            (name, num_pairs, pair, variant, *meters[variant](frames))
            for pair, frames in decode_pairs(path, {pair for pair, _ in missing})
            for variant in meters
            if (pair, variant) in missing
        ]
        table = pd.DataFrame(rows, columns=["video", "num_pairs", "pair", "variant", *STATISTICS])
        table.to_csv(file, mode="a", header=not file.exists(), index=False, float_format="%.5g")


def decode_pairs(path: Path, pairs: Collection[int]) -> Iterator[tuple[int, Frames]]:
    """Yield the index and the two frames of each of `pairs`, in the order of the video."""
    if not pairs:
        return
    frames = (frame for chunk in read_frames(path, num_frames=max(pairs) + 2) for frame in chunk)
    for index, pair in enumerate(pairwise(frames)):
        if index in pairs:
            yield index, np.stack(pair)
