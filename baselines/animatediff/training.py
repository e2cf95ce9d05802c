"""Training of the toy AnimateDiff: motion modules for the frozen text-to-image model.

SparseCtrl and FreeNoise's AnimateDiff variant both use the exported adapter.
"""

from pathlib import Path
from typing import Any

import torch
from diffusers import MotionAdapter, UNet2DConditionModel, UNetMotionModel
from torch import Tensor, nn

from generators.mini.denoiser_training import WEIGHTS_DIR, Batch, DenoisingTask

CONFIG = {
    "block_out_channels": (32, 64),
    "motion_layers_per_block": 1,
    "motion_num_attention_heads": (2, 4),
    "motion_norm_num_groups": 8,
    "motion_max_seq_length": 32,
    "use_motion_mid_block": True,
}


class AnimateDiffTask(DenoisingTask):
    """Denoising task in which only the motion modules are trained.

    Source: Guo et al., AnimateDiff (arXiv:2307.04725), section 4.2 (frozen image layers, zero-initialized output
    projections).
    """

    name = "animatediff"
    folder = "motion_adapter"

    def build(self) -> nn.Module:
        """Build the frozen image UNet with trainable motion modules, which start as the identity."""
        adapter = MotionAdapter(**CONFIG)
        for name, tensor in adapter.named_parameters():
            if ".proj_out." in name:
                nn.init.zeros_(tensor)
        network: nn.Module = build_motion_unet(adapter)
        return network

    def predict(self, network: Any, noisy: Tensor, times: Tensor, context: Tensor, clip: Batch) -> Tensor:
        return super().predict(network, noisy, times, context.repeat_interleave(self.num_frames, dim=0), clip)

    def export(self, network: Any, weights: Path) -> None:
        """Export the motion modules only."""
        adapter = MotionAdapter(**CONFIG)
        motion = {name: tensor for name, tensor in network.state_dict().items() if name in adapter.state_dict()}
        adapter.load_state_dict(motion)
        super().export(adapter, weights)


def build_motion_unet(adapter: MotionAdapter) -> UNetMotionModel:
    """Combine the frozen text-to-image UNet with the adapter's trainable motion modules."""
    image = UNet2DConditionModel.from_pretrained(WEIGHTS_DIR / "text_to_image" / "unet", torch_dtype=torch.float32)
    network = UNetMotionModel.from_unet2d(image, adapter)
    network.freeze_unet2d_params()
    return network
