r"""Training samples for the last two stages of the toy StreamingT2V, which teach it to continue a motion across a seam.

A window must repeat its conditioning frames in their order, or its first new frame does not follow the last one. CAM's
attention has no positional encoding, so its encoder half has to provide that order. Both stages train that encoder
half, on many more windows than the second stage has (`anchor_samples`).

In the third stage, a fifth of the samples have a hidden or recolored object in their past. They keep APM in use, and
keep the precedence of the caption. They also teach CAM to distrust its frames, which makes the seams more visible. The
short fourth stage therefore omits them.

The ablations get the same samples and steps, each from its own second stage. The bundled weights continue from the
second stages in `generators/mini/weights/` of commit 968686df.

Example:
    $ python -m generators.streaming_t2v.train @generators/mini/streaming_t2v_seams.args --init results/second-stage \
        --out results/third-stage
    $ python -m generators.streaming_t2v.train @generators/mini/streaming_t2v_final.args --init results/third-stage \
        --out results/fourth-stage --export generators/mini/weights/streaming_t2v
"""

from pathlib import Path

from generators.mini.anchor_samples import AnchorSampler, Past, build_sampler
from generators.mini.denoiser_training import CACHE_DIR
from generators.streaming_t2v.network import NetworkConfig

NUM_WINDOWS: dict[Past, int] = {"same": 2400, "hidden": 280, "recolored": 360}
"""Number of training windows of each kind."""

PAST_RATES: dict[Past, float] = {"same": 0.8, "hidden": 0.1, "recolored": 0.1}
"""Fraction of the samples of each kind in the third stage."""


def load_seam_sampler(config: NetworkConfig, cache: Path = CACHE_DIR) -> AnchorSampler:
    """Return the third stage's source of samples. The windows are computed first (in minutes) if `cache` lacks them."""
    return build_sampler(config, cache, NUM_WINDOWS, PAST_RATES)


def load_final_sampler(config: NetworkConfig, cache: Path = CACHE_DIR) -> AnchorSampler:
    """Return the fourth stage's source of samples, which has only the windows with an unchanged past."""
    return build_sampler(config, cache, {"same": NUM_WINDOWS["same"]}, {"same": 1.0})
