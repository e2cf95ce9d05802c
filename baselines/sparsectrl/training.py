"""Training of the toy SparseCtrl: a sparse encoder for the frozen AnimateDiff model.

It needs the motion adapter that the `animatediff` task exports.
"""

from pathlib import Path
from typing import Any

import torch
from diffusers import MotionAdapter, SparseControlNetModel
from torch import Tensor, nn

from baselines.animatediff.training import build_motion_unet
from generators.mini.denoiser_training import (
    WEIGHTS_DIR,
    Batch,
    DenoisingTask,
    drop_captions,
    init_from_image_model,
    sample_clips,
)
from generators.training import StepRandom

CONFIG = {
    "down_block_types": ("CrossAttnDownBlockMotion", "DownBlockMotion"),
    "block_out_channels": (32, 64),
    "layers_per_block": 1,
    "norm_num_groups": 8,
    "cross_attention_dim": 96,
    "num_attention_heads": (2, 4),
    "use_linear_projection": True,
    "motion_num_attention_heads": (2, 4),
}

CONDITIONING_COUNTS = (1, 4, 4, 8)
"""Numbers of conditioning frames, sampled uniformly. The official recipe's 4 is listed twice."""


class SparseCtrlTask(DenoisingTask):
    """Denoising of clips conditioned on their first frames. Only the sparse encoder is trained.

    Source: Guo et al., SparseCtrl (arXiv:2311.16933), section 3.2. The encoder receives no noisy latents, only the
    conditioning frames and a mask. Its motion layers propagate them to the other frames.
    """

    name = "sparsectrl"
    folder = "sparsectrl"

    def build(self) -> nn.Module:
        """Build the frozen UNet and the sparse encoder, which is initialized from the UNet's down path.

        The encoder's outputs start at zero, as in every ControlNet. Its conditioning embedding is initialized from the
        image UNet's input convolution, since the conditioning latents replace the noisy latents.
        """
        adapter = MotionAdapter.from_pretrained(WEIGHTS_DIR / "motion_adapter", torch_dtype=torch.float32)
        base = build_motion_unet(adapter).requires_grad_(False)
        encoder = SparseControlNetModel(**CONFIG)
        init_from_image_model(encoder, rename=lambda name: name.replace("conv_in", "controlnet_cond_embedding"))
        state = encoder.state_dict()
        with torch.no_grad():
            for name, tensor in adapter.state_dict().items():
                if name in state:  # The encoder has no up path, and no motion module in its middle block.
                    state[name].copy_(tensor)
        return nn.ModuleDict({"base": base, "encoder": encoder})

    def draw(self, random: StepRandom) -> Batch:
        clips, captions = sample_clips(self.library, random, self.recipe.batch, self.num_frames)
        clean = clips.transpose(1, 2)
        counts = torch.as_tensor(random.scenes.choice(CONDITIONING_COUNTS, size=len(clips)))
        return Batch(clean, drop_captions(captions, random), build_sparse_condition(clean, counts))

    def predict(self, network: Any, noisy: Tensor, times: Tensor, context: Tensor, clip: Batch) -> Tensor:
        context = context.repeat_interleave(self.num_frames, dim=0)
        condition, mask = clip.shown
        skips, middle = network["encoder"](
            noisy, times, context, controlnet_cond=condition, conditioning_mask=mask, return_dict=False
        )
        v: Tensor = network["base"](
            noisy, times, context, down_block_additional_residuals=skips, mid_block_additional_residual=middle
        ).sample
        return v

    def export(self, network: Any, weights: Path) -> None:
        super().export(network["encoder"], weights)


def build_sparse_condition(clips: Tensor, counts: Tensor) -> tuple[Tensor, Tensor]:
    """Zero all but the first `counts` frames of each clip. Also return the mask [B, 1, F, h, w], 1 for kept frames."""
    batch, _, frames, height, width = clips.shape
    mask = (torch.arange(frames) < counts[:, None]).to(clips)[:, None, :, None, None]
    mask = mask.expand(batch, 1, frames, height, width)
    return clips * mask, mask
