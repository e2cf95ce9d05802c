"""Training of the toy SEINE, which is initialized from the toy text-to-image model."""

from typing import Any

import numpy as np
import torch
from torch import Tensor, nn

from baselines.networks.ddim import linear_betas
from baselines.seine.network import SeineUNet
from generators.mini.denoiser_training import (
    WEIGHTS_DIR,
    Batch,
    DenoisingTask,
    drop_captions,
    init_from_image_model,
    sample_clips,
)
from generators.mini.latent_dataset import load_shared_codec
from generators.training import StepRandom

CONFIG = {
    "block_out_channels": (32, 64),
    "attention_levels": (True, False),
    "layers_per_block": 1,
    "cross_attention_dim": 96,
    "num_attention_heads": (2, 4),
    "norm_num_groups": 8,
    "num_frames": DenoisingTask.num_frames,
    "prediction_type": "v_prediction",
}

MAX_CONDITIONING_FRAMES = 5
"""Maximum number of conditioning frames in training, which is the range that `Seine` documents."""


class SeineTask(DenoisingTask):
    """Denoising of clips conditioned on their first frames, with v-prediction on SEINE's noise schedule.

    The pretrained model predicts noise, like the image model that it was initialized from. The toy image model predicts
    v, and a few hundred steps cannot convert it to noise prediction. At the noisiest timestep, an error in the
    predicted noise is amplified 150 times in the frame, so every chunk would get a different background.

    Source: Chen et al., SEINE (arXiv:2310.20700), section 3.3 (masked concatenation); Salimans and Ho
    (arXiv:2202.00512), section 4 and appendix D (v).
    """

    name = "seine"
    folder = "seine/unet"

    def __init__(self) -> None:
        super().__init__()
        codec = load_shared_codec(WEIGHTS_DIR, batch=1)
        self.gray_latent = codec.encode(torch.zeros(1, 3, 64, 64))[0]  # The latent of a masked frame.

    def schedule(self) -> Tensor:
        return torch.cumprod(1 - linear_betas(), dim=0).float()

    def build(self) -> nn.Module:
        """Build the UNet from the text-to-image model, with zero-initialized temporal attention outputs."""
        network: nn.Module = SeineUNet(**CONFIG)
        init_from_image_model(network, rename=lambda name: f"unet.{name}")
        for name, tensor in network.named_parameters():
            if ".attn_temp.to_out." in name:
                nn.init.zeros_(tensor)
        return network

    def draw(self, random: StepRandom) -> Batch:
        clips, captions = sample_clips(self.library, random, self.recipe.batch, self.num_frames)
        clean = clips.transpose(1, 2)
        counts = torch.as_tensor(sample_conditioning_counts(random.scenes, len(clips)))
        mask = (torch.arange(self.num_frames) >= counts[:, None]).to(clean)[:, None, :, None, None]
        masked_latents = torch.where(mask.bool(), self.gray_latent[:, None], clean)
        condition = torch.cat([mask.expand_as(clean[:, :1]), masked_latents], dim=1)
        return Batch(clean, drop_captions(captions, random), condition)

    def predict(self, network: Any, noisy: Tensor, times: Tensor, context: Tensor, clip: Batch) -> Tensor:
        v: Tensor = network(torch.cat([noisy, clip.shown], dim=1), times, context)
        return v


def sample_conditioning_counts(rng: np.random.Generator, size: int) -> np.ndarray[tuple[int], np.dtype[np.int64]]:
    """Sample the number of conditioning frames of `size` clips: 1 with probability 0.6, otherwise 2 or more."""
    larger_counts = rng.integers(2, MAX_CONDITIONING_FRAMES + 1, size=size)
    return np.where(rng.random(size) < 0.6, 1, larger_counts)
