"""The toy text-to-image model, from which all toy U-Nets are initialized.

Appearance is learned here, because a frame costs an eighth of what it costs in a video model. The text encoder is
trained jointly and then frozen. An encoder trained contrastively on single frames would ignore words about motion.
"""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

import torch
from diffusers import UNet2DConditionModel
from torch import Tensor, nn
from transformers import CLIPTextConfig, CLIPTextModel

from generators.mini.denoiser_training import Batch, DenoisingTask, drop_captions, sample_stills
from generators.mini.tasks.clip import IMAGE_ENCODER_TEXT
from generators.mini.tokenizer import PROMPT_LENGTH, build_tokenizer
from generators.pipelines import clip_token_ids
from generators.training import Recipe, StepRandom, save_half_precision

CONFIG = {
    "sample_size": 8,
    "in_channels": 4,
    "out_channels": 4,
    "down_block_types": ("CrossAttnDownBlock2D", "DownBlock2D"),
    "up_block_types": ("UpBlock2D", "CrossAttnUpBlock2D"),
    "block_out_channels": (32, 64),
    "layers_per_block": 1,
    "norm_num_groups": 8,
    "cross_attention_dim": 96,
    "attention_head_dim": (2, 4),  # despite its name, the number of heads; each has 16 channels
    "use_linear_projection": True,  # as in Stable Diffusion 2, on which the video models' blocks are based
}

TEXT_ENCODER_CONFIG = IMAGE_ENCODER_TEXT | {"max_position_embeddings": PROMPT_LENGTH}


class TextToImageTask(DenoisingTask):
    """Joint training of a single-frame denoiser and its text encoder."""

    name = "text_to_image"
    recipe = Recipe(steps=5000, batch=96, learning_rate=2e-3, ema_decay=0.998)

    def __init__(self) -> None:
        super().__init__()
        self.tokenizer = build_tokenizer()

    def build(self) -> nn.Module:
        """Return the randomly initialized denoiser and text encoder."""
        return nn.ModuleDict(
            {"unet": UNet2DConditionModel(**CONFIG), "text": CLIPTextModel(CLIPTextConfig(**TEXT_ENCODER_CONFIG))}
        )

    def draw(self, random: StepRandom) -> Batch:
        stills, captions = sample_stills(self.library, random, self.recipe.batch)
        return Batch(stills, drop_captions(captions, random))

    def context(self, network: Any, captions: Sequence[str]) -> Any:
        tokens = clip_token_ids(self.tokenizer, captions, "tokenizer")
        return network["text"](tokens.to(torch.get_default_device())).last_hidden_state

    def predict(self, network: Any, noisy: Tensor, times: Tensor, context: Tensor, clip: Batch) -> Tensor:
        return super().predict(network["unet"], noisy, times, context, clip)

    def export(self, network: Any, weights: Path) -> None:
        """Save `text_to_image/unet`, and `text_to_video/{text_encoder,tokenizer}`, which all toy methods share."""
        save_half_precision(network["unet"], weights / "text_to_image" / "unet")
        save_half_precision(network["text"], weights / "text_to_video" / "text_encoder")
        self.tokenizer.save_pretrained(weights / "text_to_video" / "tokenizer")
