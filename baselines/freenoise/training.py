"""Training of the miniature VideoCrafter2, the text-to-video network that FreeNoise runs on.

FreeNoise itself needs no training: it changes noise and attention of a network that knows windows of sixteen frames.
"""

from __future__ import annotations

from typing import Any

import torch
from torch import Tensor, nn

from baselines.networks.ddim import TRAIN_STEPS, trailing_schedule
from baselines.networks.videocrafter import VideoCrafterUNet
from generators.mini.denoising import Batch, DenoisingTask, init_from_image_model
from generators.mini.tasks.text_to_video import zero_temporal_layers

CONFIG = {
    "block_out_channels": (32, 64),
    "attention_levels": (True, False),
    "layers_per_block": 1,
    "cross_attention_dim": 96,
    "head_channels": 8,  # half the image model's, which costs it 2 % and makes the first temporal block affordable
    "norm_num_groups": 8,
}

TRAINING_FPS = 10
"""The one frame rate of the world; the methods have to be told the same."""

TERMINAL_SCALE = 1.0
"""No dynamic rescaling: it was made for large frames, and a few solver steps would not undo it."""


class FreeNoiseTask(DenoisingTask):
    """Denoising sixteen frames given the text and the frame rate, down to zero signal.

    The released network predicts noise on a schedule that never reaches pure noise. On latents this small the colour of
    the ground would leak through it, so the miniature has DynamiCrafter's schedule (the adapter's "trailing").
    """

    name = "freenoise"
    folder = "freenoise/unet"
    penultimate = True

    def schedule(self) -> Tensor:
        return trailing_alphas()

    def build(self) -> nn.Module:
        """Returns the network; before training it draws sixteen frames that do not know of each other."""
        network: nn.Module = VideoCrafterUNet(**CONFIG)
        init_video_unet(network)
        return network

    def predict(self, network: Any, noisy: Tensor, times: Tensor, context: Tensor, clip: Batch) -> Tensor:
        v: Tensor = network(noisy, times, context, torch.full((len(noisy),), TRAINING_FPS))
        return v


def trailing_alphas() -> Tensor:
    """Returns the cumulative alphas [1000] of the schedule with zero terminal signal that DynamiCrafter samples on."""
    return torch.tensor(trailing_schedule(TRAIN_STEPS, TERMINAL_SCALE).signal[::-1])


def init_video_unet(network: nn.Module) -> None:
    """Starts VideoCrafter2's or DynamiCrafter's network from the image model; temporal and fps parts start silent."""
    init_from_image_model(
        network, rename=lambda name: f"unet.{name}".replace("time_embedding.", "time_embedding.time.")
    )
    zero_temporal_layers(network)
    for kind in ("weight", "bias"):
        nn.init.zeros_(network.get_parameter(f"unet.time_embedding.fps.linear_2.{kind}"))
