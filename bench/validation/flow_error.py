"""Compare optical flow estimators with the exact flow, by end-point error and by MAWE's warp error.

Example:
    >>> (errors,) = measure_flow_error("dis", "", clip=0)
    >>> errors["visible"] < 4.0
    True
"""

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
"""The number of consecutive frame pairs per clip."""

SCENE_SEED = 128
"""An arbitrary seed from which, together with its index, each clip draws its scene."""

WARP_COLUMNS = ("its flow", "true flow", "no flow")
"""The columns with the warp error, in squared gray levels, for the estimated, the true and zero flow."""


def measure_flow_error(estimator: str, weights: str, clip: int) -> Rows:
    """Return an estimator's mean errors on one clip at `FLOW_SIZE`.

    The row has the end-point error over `all`, `visible` and `occluded` pixels, the end-point error of zero flow
    (`nothing moves`), and the `WARP_COLUMNS`.

    Args:
        estimator: The name of the flow estimator.
        weights: The file or folder with its weights.
        clip: The index of the clip, which seeds its content.
    """
    rng = np.random.default_rng([SCENE_SEED, clip])
    video = Clip(random_scene(rng, two_object_rate=0.4), int(rng.integers(2**31)))
    start = int(rng.integers(0, 200))
    frames = resize_frames(video.render(start, start + PAIRS_PER_CLIP + 1), FLOW_SIZE)
    truth = [video.flow(start + pair, size=FLOW_SIZE) for pair in range(PAIRS_PER_CLIP)]
    true_flow, occluded = (torch.from_numpy(np.stack(part)) for part in zip(*truth, strict=True))
    stream = load_estimator(estimator, weights).stream()
    estimated_flow = torch.cat([pair.flow for pair in (*stream.push(frames), *stream.flush())])
    error = (estimated_flow - true_flow).norm(dim=1)
    errors = {
        "all": error,
        "visible": error[~occluded],
        "occluded": error[occluded],
        "nothing moves": true_flow.norm(dim=1),
    }
    # NaN keeps occluded pixels from overwriting visible ones in the forward warp.
    visible_flow = torch.where(occluded[:, None], torch.nan, true_flow)
    for name, flow in zip(WARP_COLUMNS, (estimated_flow, visible_flow, torch.zeros_like(true_flow)), strict=True):
        errors[name] = pair_numbers(frames[:-1], frames[1:], flow).warp_error
    means = {name: float(values.mean()) for name, values in errors.items()}
    return [{"estimator": estimator, "background": video.scene.background, **means}]


def summarize_flow_errors(rows: pd.DataFrame) -> pd.DataFrame:
    """Return each estimator's mean errors, and its error on the median clip, the worst clip and each background."""
    clips = rows.groupby("estimator", sort=False)
    spread = clips["all"].agg(["size", "median", "max"]).set_axis(["clips", "median clip", "worst clip"], axis=1)
    backgrounds = rows.pivot_table("all", "estimator", "background", sort=False)
    return clips.mean(numeric_only=True).join([spread, backgrounds]).reset_index()
