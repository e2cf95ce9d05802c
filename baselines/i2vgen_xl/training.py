"""Training of the miniature I2VGen-XL, with the conditioning frame on all four paths of the network.

The frame reaches it as latents beside the noise (with the position of every later frame), as tokens made of those
latents, as tokens made of its image embedding, and with the text, which the image tokens join; the frame rate is heard
with the timestep. The branch of image latents counts twice, as in the released network.
"""

from __future__ import annotations

from pathlib import Path
from typing import Any

import torch
from diffusers import DDIMScheduler, I2VGenXLUNet
from torch import Tensor, nn

from baselines.i2vgen_xl.network import double_image_latents
from generators.mini.denoising import (
    NOISE_SCHEDULE,
    Batch,
    DenoisingTask,
    drop_captions,
    init_from_image_model,
    sample_clips_with_embeddings,
    write_model_index,
)
from generators.mini.tasks.text_to_video import CONFIG as TEXT_TO_VIDEO
from generators.mini.tasks.text_to_video import zero_temporal_layers
from generators.training import StepRandom

CONFIG = TEXT_TO_VIDEO | {
    "attention_head_dim": 8,  # half the image model's, which costs it 2 % and makes the first temporal block affordable
}

TRAINING_FPS = 10
"""The one frame rate of the world; the pipeline has to be told the same."""


class I2vgenXlTask(DenoisingTask):
    """Denoising sixteen frames given the first and the text.

    What guidance leaves out goes together, the text and the image embedding of one clip in ten; the latents stay.

    Source: Zhang et al., I2VGen-XL (arXiv:2311.04145), section 3.2; VGen tools/modules/unet/unet_i2vgen.py 263-323.
    """

    name = "i2vgen_xl"
    folder = "i2vgen_xl/unet"
    penultimate = True

    def build(self) -> nn.Module:
        """Returns the network; before training it draws frames that know neither of each other nor of the first."""
        network: nn.Module = I2VGenXLUNet(**CONFIG)
        init_from_image_model(network)
        zero_temporal_layers(network)
        double_image_latents(network)
        for kind in ("weight", "bias"):
            nn.init.zeros_(network.get_parameter(f"fps_embedding.2.{kind}"))
        return network

    def draw(self, random: StepRandom) -> Batch:
        clips, captions, rows, columns = sample_clips_with_embeddings(
            self.library, random, self.recipe.batch, self.num_frames
        )
        told = drop_captions(captions, random)
        known = torch.tensor([bool(text) for text in told]).float().view(-1, 1, 1)
        return Batch(clips.transpose(1, 2), told, self.library.looks[rows, columns].float().unsqueeze(1) * known)

    def predict(self, network: Any, noisy: Tensor, times: Tensor, context: Tensor, clip: Batch) -> Tensor:
        v: Tensor = network(
            noisy,
            times,
            fps=torch.full((len(noisy),), TRAINING_FPS),
            image_latents=append_frame_positions(clip.clean[:, :, :1], self.num_frames),
            image_embeddings=clip.shown,
            encoder_hidden_states=context,
        ).sample
        return v

    def export(self, network: Any, weights: Path) -> None:
        super().export(network, weights)
        folder = weights / "i2vgen_xl"
        DDIMScheduler(**NOISE_SCHEDULE, clip_sample=False).save_pretrained(folder / "scheduler")
        write_model_index(folder, "I2VGenXLPipeline", scheduler="DDIMScheduler", unet="I2VGenXLUNet")


def append_frame_positions(first: Tensor, num_frames: int) -> Tensor:
    """Returns image latents [B, 4, num_frames, h, w]: the first frame's [B, 4, 1, h, w], then planes k / (frames - 1).

    Source: diffusers' `I2VGenXLPipeline.prepare_image_latents`.
    """
    planes = torch.linspace(0, 1, num_frames).view(1, 1, -1, 1, 1).expand(*first.shape[:2], -1, *first.shape[3:])
    return torch.cat([first, planes[:, :, 1:]], dim=2)
