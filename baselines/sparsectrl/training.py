"""Training of the miniature SparseCtrl: a sparse encoder for the frozen AnimateDiff network.

Needs the motion adapter that `animatediff` exports.
"""

from __future__ import annotations

from pathlib import Path
from typing import Any

import torch
from diffusers import MotionAdapter, SparseControlNetModel
from torch import Tensor, nn

from baselines.animatediff.training import build_motion_unet
from generators.mini.denoising import (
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
"""Numbers of given frames, drawn evenly: the three that are sensible at use, the released recipe's four most often."""


class SparseCtrlTask(DenoisingTask):
    """Denoising clips of which the first frames are given; base and motion are frozen, the sparse encoder is trained.

    Source: Guo et al., SparseCtrl (arXiv:2311.16933), section 3.2: the encoder sees no noise, only the given frames and
        a mask, and its motion layers carry them to the other frames.
    """

    name = "sparsectrl"
    folder = "sparsectrl"

    def build(self) -> nn.Module:
        """Returns the frozen network and the sparse encoder, which starts as the network's own first half.

        Its outputs start at zero, as in every ControlNet. The given latents enter through the image network's first
        kernel, whose place the noisy ones leave empty.
        """
        adapter = MotionAdapter.from_pretrained(WEIGHTS_DIR / "motion_adapter", torch_dtype=torch.float32)
        base = build_motion_unet(adapter).requires_grad_(False)
        encoder = SparseControlNetModel(**CONFIG)
        init_from_image_model(encoder, rename=lambda name: name.replace("conv_in", "controlnet_cond_embedding"))
        state = encoder.state_dict()
        with torch.no_grad():
            for name, tensor in adapter.state_dict().items():
                if name in state:  # the first half: the encoder has no way up, and no motion in its middle
                    state[name].copy_(tensor)
        return nn.ModuleDict({"base": base, "encoder": encoder})

    def draw(self, random: StepRandom) -> Batch:
        clips, captions = sample_clips(self.library, random, self.recipe.batch, self.num_frames)
        clean, given = (
            clips.transpose(1, 2),
            torch.as_tensor(random.scenes.choice(CONDITIONING_COUNTS, size=len(clips))),
        )
        return Batch(clean, drop_captions(captions, random), build_sparse_condition(clean, given))

    def predict(self, network: Any, noisy: Tensor, times: Tensor, context: Tensor, clip: Batch) -> Tensor:
        context = context.repeat_interleave(self.num_frames, dim=0)
        shown, mask = clip.shown
        skips, middle = network["encoder"](
            noisy, times, context, controlnet_cond=shown, conditioning_mask=mask, return_dict=False
        )
        v: Tensor = network["base"](
            noisy, times, context, down_block_additional_residuals=skips, mid_block_additional_residual=middle
        ).sample
        return v

    def export(self, network: Any, weights: Path) -> None:
        super().export(network["encoder"], weights)


def build_sparse_condition(clips: Tensor, given: Tensor) -> tuple[Tensor, Tensor]:
    """Returns the clips with zeros for what is not given, and the mask [B, 1, F, h, w], 1 where it is."""
    batch, _, frames, height, width = clips.shape
    mask = (torch.arange(frames) < given[:, None]).to(clips)[:, None, :, None, None]
    mask = mask.expand(batch, 1, frames, height, width)
    return clips * mask, mask
