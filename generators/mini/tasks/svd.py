"""A toy Stable Video Diffusion: an image-to-video model for 25 frames that uses the shared image VAE."""

from pathlib import Path
from typing import Any

import torch
from diffusers import EulerDiscreteScheduler, UNetSpatioTemporalConditionModel
from torch import Tensor, nn

from generators.mini.denoiser_training import DenoisingTask, sample_clips_with_embeddings, write_model_index
from generators.training import Recipe, StepRandom

CONFIG: dict[str, Any] = {
    "sample_size": 8,
    "in_channels": 8,
    "out_channels": 4,
    "num_frames": 25,
    "down_block_types": ("CrossAttnDownBlockSpatioTemporal", "DownBlockSpatioTemporal"),
    "up_block_types": ("UpBlockSpatioTemporal", "CrossAttnUpBlockSpatioTemporal"),
    "block_out_channels": (32, 64),
    "num_attention_heads": (2, 4),
    "cross_attention_dim": 96,
    "layers_per_block": 1,
    "addition_time_embed_dim": 32,
    "projection_class_embeddings_input_dim": 96,
    "transformer_layers_per_block": 1,
}

SVD_SCHEDULE = {
    "beta_start": 0.00085,
    "beta_end": 0.012,
    "beta_schedule": "scaled_linear",
    "interpolation_type": "linear",
    "prediction_type": "v_prediction",
    "sigma_max": 700.0,
    "sigma_min": 0.002,
    "steps_offset": 1,
    "timestep_spacing": "leading",
    "timestep_type": "continuous",
    "use_karras_sigmas": True,
}
"""The scheduler configuration of the pretrained model."""

FPS_ID, MOTION_BUCKET, NOISE_AUG = 6.0, 127.0, 0.02
"""The pretrained model's default micro-conditioning. The pipeline passes fps - 1."""


class SvdTask(DenoisingTask):
    """Denoising of 25 frames given the first, with EDM preconditioning, v-prediction and log-normal noise levels.

    Source: Blattmann et al., Stable Video Diffusion (arXiv:2311.15127), appendix D; Karras et al., EDM
        (arXiv:2206.00364), table 1.
    """

    name = "svd"
    folder = "svd/unet"
    recipe = Recipe(steps=8143, batch=8, learning_rate=1.5e-3)

    def build(self) -> nn.Module:
        network: nn.Module = UNetSpatioTemporalConditionModel(**CONFIG)
        return network

    def loss(self, network: Any, random: StepRandom) -> tuple[Tensor, dict[str, float]]:
        """Return the squared error of the denoised clip, weighted by (1 + sigma^2) / sigma^2."""
        count = self.recipe.batch
        clean, _, rows, columns = sample_clips_with_embeddings(self.library, random, count, CONFIG["num_frames"])
        conditioned = torch.as_tensor(random.scenes.random(count) > 0.1).float()
        embedding = self.library.image_embeddings[rows, columns].float().unsqueeze(1) * conditioned.view(-1, 1, 1)
        first_frame = clean[:, :1] / self.library.scaling_factor * conditioned.view(-1, 1, 1, 1, 1)
        sigma = torch.exp(0.7 + 1.6 * torch.randn(count, generator=random.noise)).view(-1, 1, 1, 1, 1)
        noisy = clean + sigma * torch.randn(clean.shape, generator=random.noise)
        scaled = noisy / (sigma.square() + 1).sqrt()
        ids = torch.tensor([[FPS_ID, MOTION_BUCKET, NOISE_AUG]]).repeat(count, 1)
        times = 0.25 * sigma.log().flatten()
        v = network(
            torch.cat([scaled, first_frame.expand(-1, clean.shape[1], -1, -1, -1)], 2), times, embedding, ids
        ).sample
        # Expressed in v, the loss weight is 1: v - target = (denoised - clean) * sqrt(1 + sigma^2) / sigma, up to sign.
        target = (noisy / (sigma.square() + 1) - clean) * (sigma.square() + 1).sqrt() / sigma
        return (v.float() - target).square().mean(), {}

    def export(self, network: Any, weights: Path) -> None:
        super().export(network, weights)
        folder = weights / "svd"
        EulerDiscreteScheduler(**SVD_SCHEDULE).save_pretrained(folder / "scheduler")
        write_model_index(
            folder,
            "StableVideoDiffusionPipeline",
            feature_extractor="CLIPImageProcessor",
            image_encoder="CLIPVisionModelWithProjection",
            scheduler="EulerDiscreteScheduler",
            unet="UNetSpatioTemporalConditionModel",
            vae="AutoencoderKL",
        )
