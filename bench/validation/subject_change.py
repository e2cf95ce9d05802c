"""Measure the detection of subject changes against labelled videos, and fit its threshold.

The label file is a CSV table with the columns `path` (relative to `--videos`), `source` and `subject_changes` (0 or 1;
other values are skipped). The command needs the weights that `python -m bench fetch breaks` downloads.

Example:
    $ python -m bench.validation.subject_change labels.csv --videos FOLDER --cache features
"""

from __future__ import annotations

import argparse
import hashlib
import math
from pathlib import Path
from statistics import NormalDist

import numpy as np
import pandas as pd
from numpy.typing import NDArray

from bench._compat.drift_rules import find_one_way_change
from bench.analysis.stats.intervals import Array
from bench.analysis.temporal.sampled_subject import interpolate_series
from bench.analysis.temporal.single_video import SUBJECT_WEIGHTS
from bench.analysis.temporal.subject_change import SUBJECT, final_distance
from bench.validation.markdown import markdown_table
from generators.weights import resolve_weights
from metrics.appearance.directional_change import directional_change
from metrics.decoding import VideoReader
from metrics.features.networks import DinoFeatures

NUM_SAMPLES = 16
"""The number of evenly spaced frames per video."""

FALSE_ALARM_RATE = 0.05
"""The fraction of videos with an unchanged subject that the fitted threshold flags."""


def embed_video(path: Path, weights: str, cache: Path | None) -> tuple[NDArray[np.int64], NDArray[np.float32]]:
    """Return the indices of evenly spaced frames and their DINOv2 features. `cache` keeps them between runs."""
    with path.open("rb") as stream:
        digest = hashlib.file_digest(stream, "sha256").hexdigest()
    cached = None if cache is None else cache / f"{digest}.npz"
    if cached is not None and cached.is_file():
        with np.load(cached) as stored:
            return stored["indices"], stored["features"]
    num_frames = sum(len(chunk) for chunk in VideoReader(path).frames())
    indices = np.unique(np.linspace(0, num_frames - 1, NUM_SAMPLES).round().astype(np.int64))
    frames = (frame for chunk in VideoReader(path).frames() for frame in chunk)
    samples = np.stack([frame.copy() for index, frame in enumerate(frames) if index in indices])
    feature_pass = DinoFeatures(str(resolve_weights(weights)), "cpu", preprocess="long").load().begin("")
    feature_pass.update(samples)
    features = np.asarray(feature_pass.arrays()["image"], np.float32)
    if cached is not None:
        cached.parent.mkdir(parents=True, exist_ok=True)
        np.savez(cached, indices=indices, features=features)
    return indices, features


def measure_video(indices: NDArray[np.int64], features: NDArray[np.float32]) -> dict[str, float]:
    """Return the statistics of the current rule (`distance`) and of the rule of release 0.2.0 for one video."""
    directions = features / np.linalg.norm(features, axis=1, keepdims=True)
    similarity = interpolate_series((directions[1:] @ directions[0]).tolist(), indices.tolist())
    progress = interpolate_series(directional_change(directions)[1:].tolist(), indices.tolist())
    earlier_findings = list(find_one_way_change({SUBJECT: {"one_way": progress}}, jumps=()))
    return {
        "distance": final_distance(np.array(similarity)),
        "one_way": float(np.var(np.array(progress))),
        "flagged_earlier": bool(earlier_findings),
    }


def fit_threshold(videos: pd.DataFrame) -> float:
    """Return the distance that `FALSE_ALARM_RATE` of the videos with an unchanged subject exceed."""
    return float(videos.loc[~videos["changed"], "distance"].quantile(1 - FALSE_ALARM_RATE))


def cross_validate(videos: pd.DataFrame) -> pd.Series:
    """Return whether each video is flagged by a threshold that was fitted without the video's source."""
    thresholds = {source: fit_threshold(videos[videos["source"] != source]) for source in videos["source"].unique()}
    return videos["distance"] >= videos["source"].map(thresholds)


def compute_auc(values: Array, changed: NDArray[np.bool_]) -> float:
    """Return the probability that a video with a changed subject has the larger value; ties count half."""
    return float(np.sign(values[changed, None] - values[~changed]).mean() / 2 + 0.5)


def summarize(videos: pd.DataFrame) -> pd.DataFrame:
    """Return the AUC, detection rate and false alarm rate of both rules."""
    changed = videos["changed"].to_numpy()
    rules = {
        "final distance (cross-validated)": ("distance", cross_validate(videos)),
        "one-way change (release 0.2.0)": ("one_way", videos["flagged_earlier"]),
    }
    rows = {
        rule: {
            "AUC": f"{compute_auc(videos[column].to_numpy(), changed):.2f}",
            "changed subjects found": _format_rate(flagged[changed]),
            "false alarms": _format_rate(flagged[~changed]),
        }
        for rule, (column, flagged) in rules.items()
    }
    return pd.DataFrame(rows).T.rename_axis("rule")


def _format_rate(flagged: pd.Series) -> str:
    """Format a proportion with its 95% Wilson score interval."""
    count, total = int(flagged.sum()), len(flagged)
    z = NormalDist().inv_cdf(0.975)
    center = (count + z**2 / 2) / (total + z**2)
    radius = z * math.sqrt(count * (total - count) / total + z**2 / 4) / (total + z**2)
    return f"{count} of {total} ({count / total:.0%}; 95% CI {max(0, center - radius):.0%} to {center + radius:.0%})"


def main() -> None:
    """Print the figures as Markdown, the threshold fitted on all videos, and the misclassified videos."""
    parser = argparse.ArgumentParser(prog="python -m bench.validation.subject_change", description=__doc__)
    parser.add_argument("labels", type=Path)
    parser.add_argument("--videos", type=Path, help="folder of the videos; default: the folder of the label file")
    parser.add_argument("--weights", default=SUBJECT_WEIGHTS, help="location of DINOv2-small")
    parser.add_argument("--cache", type=Path, help="folder that keeps the features between runs")
    options = parser.parse_args()
    labels = pd.read_csv(options.labels)
    if missing := {"path", "source", "subject_changes"} - set(labels.columns):
        parser.error(f"{options.labels} lacks the columns {', '.join(sorted(missing))}")
    labels = labels[labels["subject_changes"].isin([0, 1])].reset_index(drop=True)
    if labels["source"].nunique() < 2 or labels["subject_changes"].nunique() < 2:
        parser.error(f"{options.labels} needs videos from two sources or more, with and without a changed subject")
    folder = options.videos or options.labels.parent
    measured = [measure_video(*embed_video(folder / path, options.weights, options.cache)) for path in labels["path"]]
    videos = labels.join(pd.DataFrame(measured)).assign(changed=labels["subject_changes"] == 1)
    print(markdown_table(summarize(videos)))
    print(f"\nThreshold fitted on all {len(videos)} videos: {fit_threshold(videos):.2f}\n")
    misclassified = videos[cross_validate(videos) != videos["changed"]]
    print(markdown_table(misclassified.set_index("path")[["changed", "distance"]], ".2f"))


if __name__ == "__main__":
    main()
