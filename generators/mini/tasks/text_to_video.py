"""The toy text-to-video model: diffusers' `UNet3DConditionModel` on 16 frames of 8x8 latents.

It generates the shared first chunk and is the base model of StreamingT2V. Its spatial layers are initialized from the
text-to-image model. It is trained on clips, interleaved with batches of single frames to keep the frames sharp.
"""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

import numpy as np
import torch
from diffusers import DPMSolverMultistepScheduler, UNet3DConditionModel
from diffusers.models.transformers.transformer_temporal import TransformerTemporalModel
from numpy.typing import NDArray
from torch import Tensor, nn

from generators.mini.denoiser_training import (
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
    """Denoising of clips, interleaved with batches of single frames.

    Training emphasizes motion in two ways. Clips are sampled with `clip_sampling_weights`. Timesteps are the square
    root of a uniform sample, because object and camera motion are decided at high noise levels.
    """

    name = "text_to_video"
    folder = "text_to_video/unet"
    recipe = Recipe(steps=4018, batch=32, learning_rate=1.5e-3)
    still_every = 4
    """Every n-th step trains on single frames instead of clips, with as many frames as a batch of clips has."""

    def __init__(self) -> None:
        super().__init__()
        self.odds = clip_sampling_weights(self.library.clip_captions)

    def build(self) -> nn.Module:
        """Return the denoiser. Before training, it generates 16 independent frames."""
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
        uniform = torch.rand(len(clean), generator=random.noise)
        return (1000 * (uniform if clean.shape[2] == 1 else uniform.sqrt())).long()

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
    """Return the sampling weight of each clip: tripled if the camera moves, and doubled if it has two objects.

    Of the 8,000 clips in the dataset, 3,381 have a static camera and 6,409 have a single object.
    """
    scenes = [parse(caption) for caption in captions]
    return np.array([(1.0 if s.camera == "stays" else 3.0) * len(s.things) for s in scenes])


def zero_temporal_layers(network: nn.Module) -> None:
    """Zero the output projection of every temporal transformer, which makes the transformer an identity."""
    for module in network.modules():
        if isinstance(module, TransformerTemporalModel):
            nn.init.zeros_(module.proj_out.weight)
            nn.init.zeros_(module.proj_out.bias)
