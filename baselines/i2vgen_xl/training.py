"""Training of the toy I2VGen-XL, with all conditioning paths of the original UNet.

The conditioning frame enters as latents concatenated to the noise, together with the position of every later frame. It
also enters cross-attention next to the text, as tokens computed from those latents and as tokens computed from its
image embedding. The frame rate is added to the timestep embedding. The encoded image latents are doubled, as in the
pretrained model.
"""

from pathlib import Path
from typing import Any

import torch
from diffusers import DDIMScheduler, I2VGenXLUNet
from torch import Tensor, nn

from baselines.i2vgen_xl.network import double_image_latents
from generators.mini.denoiser_training import (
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
    # Half the image model's head size. This is 2 % worse, but makes the first temporal block fast enough.
    "attention_head_dim": 8,
}

TRAINING_FPS = 10
"""Frame rate of the toy dataset. The pipeline must be given the same value at inference."""


class I2vgenXlTask(DenoisingTask):
    """Denoising of 16 frames, conditioned on the first frame and the caption.

    For classifier-free guidance, the caption and the image embedding are dropped together for 10 % of the clips. The
    image latents are never dropped.

    Source: Zhang et al., I2VGen-XL (arXiv:2311.04145), section 3.2; VGen tools/modules/unet/unet_i2vgen.py 263-323.
    """

    name = "i2vgen_xl"
    folder = "i2vgen_xl/unet"
    penultimate = True

    def build(self) -> nn.Module:
        """Build the UNet. Before training, it generates independent images and ignores the conditioning frame."""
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
        prompts = drop_captions(captions, random)
        has_prompt = torch.tensor([bool(prompt) for prompt in prompts]).float().view(-1, 1, 1)
        return Batch(
            clips.transpose(1, 2),
            prompts,
            self.library.image_embeddings[rows, columns].float().unsqueeze(1) * has_prompt,
        )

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
    """Extend the first frame's latents [B, 4, 1, h, w] to `num_frames` with constant planes k / (num_frames - 1).

    Source: diffusers' `I2VGenXLPipeline.prepare_image_latents`.
    """
    planes = torch.linspace(0, 1, num_frames).view(1, 1, -1, 1, 1).expand(*first.shape[:2], -1, *first.shape[3:])
    return torch.cat([first, planes[:, :, 1:]], dim=2)
