"""Training of the toy VideoCrafter2, the text-to-video model that FreeNoise runs on.

FreeNoise itself needs no training. It only changes the noise and the attention of a model trained on 16-frame clips.
"""

from typing import Any

import torch
from torch import Tensor, nn

from baselines.networks.ddim import TRAIN_STEPS, trailing_schedule
from baselines.networks.videocrafter import VideoCrafterUNet
from generators.mini.denoiser_training import Batch, DenoisingTask, init_from_image_model
from generators.mini.tasks.text_to_video import zero_temporal_layers

CONFIG = {
    "block_out_channels": (32, 64),
    "attention_levels": (True, False),
    "layers_per_block": 1,
    "cross_attention_dim": 96,
    # Half the image model's head size. This is 2 % worse, but makes the first temporal block fast enough.
    "head_channels": 8,
    "norm_num_groups": 8,
}

TRAINING_FPS = 10
"""Frame rate of the toy dataset. The methods must be given the same value at inference."""

TERMINAL_SCALE = 1.0
"""Disables dynamic rescaling, which is meant for high resolutions and needs more than a few sampling steps."""


class FreeNoiseTask(DenoisingTask):
    """Denoising of 16 frames, conditioned on the caption and the frame rate, with zero terminal SNR.

    The pretrained model predicts noise on a schedule that never reaches pure noise. With latents this small, the
    background color would leak through the noise, so the toy model uses DynamiCrafter's schedule (`schedule =
    "trailing"`).
    """

    name = "freenoise"
    folder = "freenoise/unet"
    penultimate = True

    def schedule(self) -> Tensor:
        return trailing_alphas()

    def build(self) -> nn.Module:
        """Build the UNet. Before training, it generates 16 independent images."""
        network: nn.Module = VideoCrafterUNet(**CONFIG)
        init_video_unet(network)
        return network

    def predict(self, network: Any, noisy: Tensor, times: Tensor, context: Tensor, clip: Batch) -> Tensor:
        v: Tensor = network(noisy, times, context, torch.full((len(noisy),), TRAINING_FPS))
        return v


def trailing_alphas() -> Tensor:
    """Return the cumulative alphas [1000] of DynamiCrafter's schedule, which has zero terminal SNR."""
    return torch.tensor(trailing_schedule(TRAIN_STEPS, TERMINAL_SCALE).signal[::-1])


def init_video_unet(network: nn.Module) -> None:
    """Initialize a VideoCrafter2 or DynamiCrafter UNet from the image model; zero the temporal and fps outputs."""
    init_from_image_model(
        network, rename=lambda name: f"unet.{name}".replace("time_embedding.", "time_embedding.time.")
    )
    zero_temporal_layers(network)
    for kind in ("weight", "bias"):
        nn.init.zeros_(network.get_parameter(f"unet.time_embedding.fps.linear_2.{kind}"))
