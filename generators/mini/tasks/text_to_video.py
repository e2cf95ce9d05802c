"""The text-to-video model of the miniature world: diffusers' `UNet3DConditionModel` on 8x8 latents of 16 frames.

It generates the shared first chunk and is the base model of StreamingT2V. Its spatial layers are initialised from the
text-to-image model; it is trained on clips, with batches of single frames in between to keep frames sharp.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Any

import numpy as np
import torch
from diffusers import DPMSolverMultistepScheduler, UNet3DConditionModel
from diffusers.models.transformers.transformer_temporal import TransformerTemporalModel
from numpy.typing import NDArray
from torch import Tensor, nn

from generators.mini.denoising import (
    NOISE_SCHEDULE,
    Batch,
    DenoisingTask,
    drop_captions,
    init_from_image_model,
    sample_clips,
    sample_stills,
    write_model_index,
)
from generators.mini.grammar import parse
from generators.training import Recipe, StepRandom

CONFIG = {
    "sample_size": 8,
    "in_channels": 4,
    "out_channels": 4,
    "down_block_types": ("CrossAttnDownBlock3D", "DownBlock3D"),
    "up_block_types": ("UpBlock3D", "CrossAttnUpBlock3D"),
    "block_out_channels": (32, 64),
    "layers_per_block": 1,
    "norm_num_groups": 8,
    "cross_attention_dim": 96,
    "attention_head_dim": 16,
}


class TextToVideoTask(DenoisingTask):
    """Denoising clips, and single frames in between.

    Motion is weighted up: clips are sampled by `clip_sampling_weights`, and noise levels as the square root of a
    uniform draw, since
    motion and camera are determined at high noise.
    """

    name = "text_to_video"
    folder = "text_to_video/unet"
    recipe = Recipe(steps=4018, batch=32, learning_rate=1.5e-3)
    still_every = 4
    """Every how many steps single frames are drawn in place of clips: as many samples as a clip batch has frames."""

    def __init__(self) -> None:
        super().__init__()
        self.odds = clip_sampling_weights(self.library.clip_captions)

    def build(self) -> nn.Module:
        """Returns the denoiser; before training it draws sixteen frames that do not know of each other."""
        network: nn.Module = UNet3DConditionModel(**CONFIG)
        init_from_image_model(network)
        zero_temporal_layers(network)
        return network

    def draw(self, random: StepRandom) -> Batch:
        if random.step % self.still_every == 0:
            stills, captions = sample_stills(self.library, random, self.recipe.batch * self.num_frames)
            return Batch(stills.unsqueeze(2), drop_captions(captions, random))
        clips, captions = sample_clips(self.library, random, self.recipe.batch, self.num_frames, self.odds)
        return Batch(clips.transpose(1, 2), drop_captions(captions, random))

    def times(self, clean: Tensor, random: StepRandom) -> Tensor:
        drawn = torch.rand(len(clean), generator=random.noise)
        return (1000 * (drawn if clean.shape[2] == 1 else drawn.sqrt())).long()

    def export(self, network: Any, weights: Path) -> None:
        super().export(network, weights)
        folder = weights / "text_to_video"
        DPMSolverMultistepScheduler(**NOISE_SCHEDULE, algorithm_type="dpmsolver++").save_pretrained(
            folder / "scheduler"
        )
        write_model_index(
            folder,
            "TextToVideoSDPipeline",
            scheduler="DPMSolverMultistepScheduler",
            text_encoder="CLIPTextModel",
            tokenizer="CLIPTokenizer",
            unet="UNet3DConditionModel",
            vae="AutoencoderKL",
        )


def clip_sampling_weights(captions: Sequence[str]) -> NDArray[np.float64]:
    """Returns the sampling weight of each clip: threefold if the camera moves, twofold if there are two objects.

    Of the library's 8,000 clips, 3,381 have a camera that stays and 6,409 one thing.
    """
    scenes = [parse(text) for text in captions]
    return np.array([(1.0 if s.camera == "stays" else 3.0) * len(s.things) for s in scenes])


def zero_temporal_layers(network: nn.Module) -> None:
    """Sets the last layer of every temporal transformer to zero, so that it passes on what it reads."""
    for module in network.modules():
        if isinstance(module, TransformerTemporalModel):
            nn.init.zeros_(module.proj_out.weight)
            nn.init.zeros_(module.proj_out.bias)
