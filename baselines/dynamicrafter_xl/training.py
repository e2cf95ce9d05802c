"""Training of the toy DynamiCrafter. The UNet and the resampler are trained jointly.

The first frame's latents are concatenated to the noisy latents of every frame. Its image tokens, four per frame of the
clip, enter cross-attention through separate keys and values.
"""

from pathlib import Path
from typing import Any

import torch
from torch import Tensor, nn
from transformers import CLIPVisionModel

from baselines.dynamicrafter_xl.network import DynamiCrafterUNet, ImageCrossAttention
from baselines.dynamicrafter_xl.resampler import Resampler, encode_image
from baselines.freenoise.training import CONFIG, TRAINING_FPS, init_video_unet, trailing_alphas
from generators.mini.denoiser_training import WEIGHTS_DIR, Batch, DenoisingTask, sample_clips_with_embeddings
from generators.mini.latent_dataset import frozen_settings, load_shared_codec
from generators.mini.tokenizer import PROMPT_LENGTH as TEXT_TOKENS
from generators.pipelines import load_network
from generators.training import StepRandom, save_half_precision

FRAME_TOKENS = 4
"""Image tokens per frame: a quarter of the pretrained model's 16, because the toy images have fewer patches."""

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
"""Probability of each dropout case: no caption, no image, or neither. Source: DynamiCrafter's `uncond_prob`."""


class DynamiCrafterXlTask(DenoisingTask):
    """Denoising of 16 frames, conditioned on the first frame and the caption, with zero terminal SNR.

    A dropped image is replaced by the tokens of a gray image, as at inference. The concatenated latents are never
    dropped.
    """

    name = "dynamicrafter_xl"
    folder = "dynamicrafter_xl"
    penultimate = True

    def __init__(self) -> None:
        super().__init__()
        settings = frozen_settings()
        self.codec = load_shared_codec(WEIGHTS_DIR, batch=64)
        self.tower = load_network(CLIPVisionModel, WEIGHTS_DIR / "svd" / "image_encoder", settings).to(settings.device)

    def schedule(self) -> Tensor:
        return trailing_alphas()

    def build(self) -> nn.Module:
        """Build the UNet and the resampler. Before training, the UNet behaves like the image model."""
        unet = DynamiCrafterUNet(**CONFIG, text_tokens=TEXT_TOKENS, frame_tokens=FRAME_TOKENS, default_fps=TRAINING_FPS)
        init_video_unet(unet)
        for module in unet.modules():
            if isinstance(module, ImageCrossAttention):
                nn.init.zeros_(module.to_v_ip.weight)
        return nn.ModuleDict({"unet": unet, "image_projection": Resampler(**RESAMPLER_CONFIG)})

    def draw(self, random: StepRandom) -> Batch:
        clips, captions, _, _ = sample_clips_with_embeddings(self.library, random, self.recipe.batch, self.num_frames)
        chance = random.scenes.random(len(clips))
        prompts = [caption if c >= 2 * CONDITION_DROPOUT else "" for caption, c in zip(captions, chance, strict=True)]
        drop_image = torch.as_tensor((chance >= CONDITION_DROPOUT) & (chance < 3 * CONDITION_DROPOUT))
        first_frames = self.codec.decode(clips[:, 0]).masked_fill(drop_image[:, None, None, None], 0.0)
        return Batch(clips.transpose(1, 2), prompts, encode_image(self.tower, first_frames))

    def predict(self, network: Any, noisy: Tensor, times: Tensor, context: Tensor, clip: Batch) -> Tensor:
        inputs = torch.cat([noisy, clip.clean[:, :, :1].expand_as(clip.clean)], dim=1)
        image = network["image_projection"](clip.shown)
        v: Tensor = network["unet"](inputs, times, context, image, torch.full((len(noisy),), TRAINING_FPS))
        return v

    def export(self, network: Any, weights: Path) -> None:
        for part in ("unet", "image_projection"):
            save_half_precision(network[part], weights / self.folder / part)
