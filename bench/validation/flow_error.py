"""Optical flow against the exact one: the end-point error of every estimator, and what MAWE's warp makes of its flow.

Example:
    >>> (errors,) = flow_rows("dis", "", clip=0)
    >>> errors["visible"] < 4.0
    True
"""

from __future__ import annotations

import numpy as np
import pandas as pd
import torch

from bench.validation.measuring import Rows
from bench.validation.metrics_under_test import FLOW_SIZE
from generators.mini.grammar import random_scene
from generators.mini.renderer import Clip
from metrics.flow.estimators import load_estimator
from metrics.flow.resizing import resize_frames
from metrics.flow.warping import pair_numbers

PAIRS_PER_CLIP = 4
"""Consecutive frame pairs per clip."""

WARP_COLUMNS = ("its flow", "true flow", "no flow")
"""Columns with the warp error along a flow, grey levels squared."""


def measure_flow_error(estimator: str, weights: str, clip: int) -> Rows:
    """Returns the errors of an estimator, means over consecutive pairs of a clip.

    These are the end-point error over all pixels at `FLOW_SIZE`, over those that are `visible` in both frames and over
    the `occluded` others, the error of saying that `nothing moves`, and `WARP_COLUMNS`.

    Args:
        estimator: its name.
        weights: its file or folder.
        clip: number of the clip, which is the seed of everything in it.
    """
    rng = np.random.default_rng([128, clip])
    world, start = Clip(random_scene(rng, two_things=0.4), int(rng.integers(2**31))), int(rng.integers(0, 200))
    frames = resize_frames(world.render(start, start + PAIRS_PER_CLIP + 1), FLOW_SIZE)
    truth = [world.flow(start + pair, size=FLOW_SIZE) for pair in range(PAIRS_PER_CLIP)]
    true, hidden = (torch.from_numpy(np.stack(part)) for part in zip(*truth, strict=True))
    stream = load_estimator(estimator, weights).stream()
    found = torch.cat([pair.flow for pair in (*stream.push(frames), *stream.flush())])
    error = (found - true).norm(dim=1)
    errors = {"all": error, "visible": error[~hidden], "occluded": error[hidden], "nothing moves": true.norm(dim=1)}
    seen = torch.where(hidden[:, None], torch.nan, true)  # hidden pixels go nowhere, so that they claim no cell
    for name, flow in zip(WARP_COLUMNS, (found, seen, torch.zeros_like(true)), strict=True):
        errors[name] = pair_numbers(frames[:-1], frames[1:], flow).warp_error
    means = {name: float(values.mean()) for name, values in errors.items()}
    return [{"estimator": estimator, "background": world.scene.background, **means}]


def summarize_flow_errors(rows: pd.DataFrame) -> pd.DataFrame:
    """Returns the means of every estimator, and its error in the median clip, the worst one, and on each background."""
    clips = rows.groupby("estimator", sort=False)
    spread = clips["all"].agg(["size", "median", "max"]).set_axis(["clips", "median clip", "worst clip"], axis=1)
    backgrounds = rows.pivot_table("all", "estimator", "background", sort=False)
    return clips.mean(numeric_only=True).join([spread, backgrounds]).reset_index()
