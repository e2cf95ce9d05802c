"""Training of the miniature DynamiCrafter: network and resampler, trained jointly.

The frame's latents stand beside the noise of every frame, and its tokens, four for each frame of the clip, reach the
cross attention through keys and values of their own.
"""

from __future__ import annotations

from pathlib import Path
from typing import Any

import torch
from torch import Tensor, nn
from transformers import CLIPVisionModel

from baselines.dynamicrafter_xl.network import DynamiCrafterUNet, ImageCrossAttention
from baselines.dynamicrafter_xl.resampler import Resampler, encode_image
from baselines.freenoise.training import CONFIG, TRAINING_FPS, init_video_unet, trailing_alphas
from generators.components.loading import load_codec
from generators.mini.denoising import WEIGHTS_DIR, Batch, DenoisingTask, sample_clips_with_embeddings
from generators.mini.latent_dataset import SHARED_VAE, frozen_settings
from generators.mini.tokenizer import PROMPT_LENGTH as TEXT_TOKENS
from generators.pipelines import load_network
from generators.training import StepRandom, save_half_precision

FRAME_TOKENS = 4
"""Image tokens that each frame sees: a quarter of the released 16, for fewer patches."""

RESAMPLER_CONFIG = {
    "width": 48,
    "depth": 1,
    "head_channels": 16,
    "heads": 4,
    "frame_tokens": FRAME_TOKENS,
    "num_frames": DenoisingTask.num_frames,
    "image_width": 96,
    "context_width": 96,
}

CONDITION_DROPOUT = 0.05
"""Share of clips without text, without image and without both. Source: DynamiCrafter's configs (`uncond_prob`)."""


class DynamiCrafterXlTask(DenoisingTask):
    """Denoising sixteen frames given the first and the text, down to zero signal.

    Without image means the tokens of a grey one, as at inference; the latents beside the noise always stay.
    """

    name = "dynamicrafter_xl"
    folder = "dynamicrafter_xl"
    penultimate = True

    def __init__(self) -> None:
        super().__init__()
        self.codec = load_codec([(WEIGHTS_DIR / SHARED_VAE).parent], frozen_settings(), batch=64)
        self.tower = load_network(CLIPVisionModel, WEIGHTS_DIR / "svd" / "image_encoder", frozen_settings()).to(
            frozen_settings().device
        )

    def schedule(self) -> Tensor:
        return trailing_alphas()

    def build(self) -> nn.Module:
        """Returns the network and its resampler; before training it draws what the image model draws."""
        unet = DynamiCrafterUNet(**CONFIG, text_tokens=TEXT_TOKENS, frame_tokens=FRAME_TOKENS, default_fps=TRAINING_FPS)
        init_video_unet(unet)
        for module in unet.modules():
            if isinstance(module, ImageCrossAttention):
                nn.init.zeros_(module.to_v_ip.weight)
        return nn.ModuleDict({"unet": unet, "image_projection": Resampler(**RESAMPLER_CONFIG)})

    def draw(self, random: StepRandom) -> Batch:
        clips, captions, _, _ = sample_clips_with_embeddings(self.library, random, self.recipe.batch, self.num_frames)
        chance = random.scenes.random(len(clips))
        told = [text if c >= 2 * CONDITION_DROPOUT else "" for text, c in zip(captions, chance, strict=True)]
        grey = torch.as_tensor((chance >= CONDITION_DROPOUT) & (chance < 3 * CONDITION_DROPOUT))
        first = self.codec.decode(clips[:, 0]).masked_fill(grey[:, None, None, None], 0.0)
        return Batch(clips.transpose(1, 2), told, encode_image(self.tower, first))

    def predict(self, network: Any, noisy: Tensor, times: Tensor, context: Tensor, clip: Batch) -> Tensor:
        beside_first = torch.cat([noisy, clip.clean[:, :, :1].expand_as(clip.clean)], dim=1)
        image = network["image_projection"](clip.shown)
        v: Tensor = network["unet"](beside_first, times, context, image, torch.full((len(noisy),), TRAINING_FPS))
        return v

    def export(self, network: Any, weights: Path) -> None:
        for part in ("unet", "image_projection"):
            save_half_precision(network[part], weights / self.folder / part)
