"""Compare both formulas of MAWE with the published values, and between static and moving videos."""

import numpy as np
import pandas as pd

from bench.config.protocol import packaged_protocols
from bench.studies.stability.label_accuracy import compute_auc, format_bootstrap
from metrics.motion.mawe import Mawe, MaweScript

FORMULAS = ("official", "paper")


def score_videos(pairs: pd.DataFrame, video_column: str) -> pd.DataFrame:
    """Return each video's number of measured pairs, and its score under both formulas."""
    rows = {}
    for video, measured in pairs.groupby(video_column):
        series = {name: measured[name].tolist() for name in ("warp_error", "motion", "motion_squared")}
        rows[video] = {
            "pairs": len(measured),
            "official": MaweScript().window(series, 0, len(measured) + 1),
            "paper": Mawe().window(series, 0, len(measured) + 1),
        }
    return pd.DataFrame.from_dict(rows, orient="index")


def summarize_groups(videos: pd.DataFrame, group_column: str) -> pd.DataFrame:
    """Return the mean, its 95% bootstrap interval over videos, and the median, for each formula and group."""
    rows = {}
    for formula in FORMULAS:
        for group, members in videos.groupby(group_column):
            scores = members[formula].to_numpy()
            rows[f"{group}, {formula}"] = {
                "videos": len(members),
                "pairs": members.pairs.sum(),
                "mean": format_bootstrap(np.mean, scores),
                "median": np.median(scores),
                "largest": scores.max(),
            }
    return pd.DataFrame.from_dict(rows, orient="index").rename_axis(group_column)


def compare_with_published(videos: pd.DataFrame) -> pd.DataFrame:
    """Return the summary of each model, with the published value that the `table1` profile puts beside each formula."""
    protocol = packaged_protocols()["table1"]
    published: dict[str, float] = {}
    for table in protocol.published:
        for model, values in table.rows.items():
            published |= {f"{model}, {protocol.columns[name].part}": value for name, value in values.items()}
    return summarize_groups(videos, "published_model").assign(published=pd.Series(published))


def compare_static_with_moving(videos: pd.DataFrame) -> pd.DataFrame:
    """Return the probability that a static video scores worse than a moving one, with a 95% bootstrap interval."""
    rows = {}
    for formula in FORMULAS:
        static, moving = (videos[formula][videos.motion_group == group].to_numpy() for group in ("static", "moving"))
        rows[formula] = {"AUC": format_bootstrap(compute_auc, static, moving)}
    return pd.DataFrame.from_dict(rows, orient="index").rename_axis("static is worse")


def estimate_sampling_bias(dense: pd.DataFrame) -> pd.DataFrame:
    """Return by which factor a few evenly spaced pairs overstate the `paper` formula of densely measured videos.

    A ratio of means is biased in a small sample, which often misses the few pairs that have most of the motion.
    """
    rows = {}
    for count in (1, 2, 4):
        factors = []
        for _, video in dense.groupby("video"):
            samples = video.groupby(video.pair % (len(video) // count))[["warp_error", "motion_squared"]].sum()
            exact = video.warp_error.sum() / video.motion_squared.sum()
            factors.append((samples.warp_error / samples.motion_squared).mean() / exact)
        rows[count] = {"videos": len(factors), "median factor": np.median(factors), "greatest factor": max(factors)}
    return pd.DataFrame.from_dict(rows, orient="index").rename_axis("pairs per video")
