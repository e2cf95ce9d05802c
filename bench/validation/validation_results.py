"""The sample sizes of a validation and its results."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import pandas as pd


@dataclass(frozen=True)
class Counts:
    """The number of videos in each part of a validation.

    Attributes:
        scenes: Scenes that receive every corruption.
        network_scenes: How many of these scenes are also scored by metrics that need a model.
        cut_videos: Videos with cuts to another background. A quarter as many have cuts to any scene.
        pan_videos: Videos per kind and speed of camera pan.
        flow_clips: Clips per optical flow estimator.
        floor_clips: Ignored. Every flow clip now also measures the error of zero flow.
        invariance_videos: Videos that receive every harmless change.
    """

    scenes: int
    network_scenes: int
    cut_videos: int
    pan_videos: int
    flow_clips: int
    floor_clips: int
    invariance_videos: int


FULL = Counts(
    scenes=20, network_scenes=2, cut_videos=200, pan_videos=20, flow_clips=60, floor_clips=20, invariance_videos=8
)
"""The sample sizes of the published metric cards."""

QUICK = Counts(
    scenes=2, network_scenes=1, cut_videos=20, pan_videos=2, flow_clips=6, floor_clips=3, invariance_videos=1
)
"""A tenth of `FULL`, which is too few videos to quote a number."""


@dataclass(frozen=True)
class ValidationResults:
    """The tables that the metric cards are written from.

    Attributes:
        counts: The sample sizes.
        absent: Measurements that could not be made. Always empty, because the toy models are bundled.
        flow: The error of each optical flow estimator.
        cuts: Detected and missed cuts, and false alarms.
        doses: The response of each metric to each corruption.
        invariances: The effect of harmless changes on each metric.
        versions: The versions of the packages that the numbers depend on.
    """

    counts: Counts
    absent: Sequence[str]
    flow: pd.DataFrame
    cuts: pd.DataFrame
    doses: pd.DataFrame
    invariances: pd.DataFrame
    versions: Mapping[str, str]


def summary(validation: ValidationResults) -> list[str]:
    """Return the main results as lines for the terminal."""
    tables = {"Optical flow": validation.flow, "Cuts": validation.cuts, "Harmless changes": validation.invariances}
    lines = list(validation.absent)
    for title, table in tables.items():
        lines += [title, *table.to_string(float_format="{:.3f}".format).splitlines(), ""]
    return lines[:-1]
