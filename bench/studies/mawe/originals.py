"""Measure frame pairs of original video files with the paper's optical flow: RAFT at 720 x 720."""

from collections.abc import Mapping
from pathlib import Path

import numpy as np
import pandas as pd

from bench.errors import BenchError
from bench.studies.mawe.measuring import STATISTICS, PairMeter, decode_pairs
from bench.studies.real_videos.addresses import list_videos_of_splits
from bench.studies.real_videos.github_files import GitHub, download_videos
from bench.studies.stability.labels import SPLITS
from metrics.decoding.headers import read_header

SHIPPED_ORIGINAL_PAIRS = Path(__file__).with_name("original_pairs.csv")
"""The two rounds behind the card of `mawe`, measured with the RAFT authors' `raft-sintel.pth`."""

PUBLISHED_MODELS = {
    "streamingt2v": "StreamingT2V",
    "streamingt2v-modelscope": "StreamingT2V",
    "freenoise": "FreeNoise",
    "seine": "SEINE",
    "lavie-seine": "SEINE",
    "opensora": "OpenSora",
    "open-sora": "OpenSora",
}
"""The models of StreamingT2V's Table 1, by their names in the label file."""

MOTION_SOURCES = ("arlon", "confiner", "lumosflow", "memrope", "mobius", "resampling", "streamingt2v")
"""The sources whose static videos are compared with equally many of their moving ones."""

MAX_STATIC_PER_SOURCE = 4

QUARTERS = (0, 2, 1, 3)
"""The offset of each round's pair from the first round's, in quarters of the video."""


def select_originals(labels: pd.DataFrame) -> pd.DataFrame:
    """Return the rows of the label file that are measured, indexed by the SHA-256 of the original file.

    The column `published_model` names the row of Table 1, and `motion_group` is "static" or "moving". Each is missing
    if the video is not part of that comparison. Videos that serve both comparisons are preferred, to save time.
    """
    videos = labels.set_index("original_sha256").sort_index()
    videos = videos.assign(published_model=videos.model.map(PUBLISHED_MODELS), motion_group=None)
    preferred_first = videos.sort_values("published_model", key=pd.Series.isna, kind="stable")
    for source in MOTION_SOURCES:
        candidates = preferred_first[preferred_first.source == source]
        static = candidates.index[candidates.static == 1][:MAX_STATIC_PER_SOURCE]
        moving = candidates.index[candidates.static == 0][: len(static)]
        videos.loc[static, "motion_group"] = "static"
        videos.loc[moving, "motion_group"] = "moving"
    return videos.dropna(subset=["published_model", "motion_group"], how="all")


def download_originals(videos: pd.DataFrame, folder: Path) -> dict[str, Path]:
    """Download those of `videos` that `folder` lacks, and return each file by its SHA-256."""
    remote = {video.sha256: video for video in list_videos_of_splits(SPLITS) if video.sha256 in videos.index}
    if failures := download_videos(list(remote.values()), folder, GitHub()):
        raise BenchError("\n".join(f"{path}: {reason}" for path, reason in failures.items()))
    return {sha256: folder / remote[sha256].path for sha256 in videos.index}


def sample_pairs(sha256: str, num_pairs: int) -> list[int]:
    """Return a video's pair for each round: evenly spaced from a random start, so every pair is equally likely."""
    start = np.random.default_rng(int(sha256, 16)).integers(num_pairs)
    return [int(start + quarter * num_pairs // 4) % num_pairs for quarter in QUARTERS]


def measure_originals(files: Mapping[str, Path], meter: PairMeter, output: Path) -> None:
    """Append the missing pairs to `output`, one per video and round, so that an interrupted study is balanced."""
    measured = pd.read_csv(output).sha256.value_counts().to_dict() if output.exists() else {}
    for round_index in range(len(QUARTERS)):
        for sha256, file in files.items():
            if measured.get(sha256, 0) > round_index:
                continue
            num_pairs = read_header(file).num_frames - 1
            [(pair, frames)] = decode_pairs(file, [sample_pairs(sha256, num_pairs)[round_index]])
            row = {"sha256": sha256, "num_pairs": num_pairs, "pair": pair}
            row.update(zip(STATISTICS, meter(frames), strict=True))
            pd.DataFrame([row]).to_csv(output, mode="a", header=not output.exists(), index=False, float_format="%.5g")
