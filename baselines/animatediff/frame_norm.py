"""Per-frame normalization in motion modules, with which AnimateDiff's pretrained weights were trained.

diffusers' motion modules take the statistics of their input over the whole clip instead. That matters most in
SparseCtrl's encoder, whose input mixes conditioning frames with empty ones.

Source: guoyww/AnimateDiff e92bd56, animatediff/models/motion_module.py:139-144.
"""

from diffusers.models.unets.unet_motion_model import AnimateDiffTransformer3D
from torch import Tensor, nn


class FrameGroupNorm(nn.GroupNorm):
    """Group normalization of each frame of a video [B, C, T, H, W]."""

    def forward(self, video: Tensor) -> Tensor:
        frames = video.transpose(1, 2)
        return super().forward(frames.flatten(0, 1)).reshape(frames.shape).transpose(1, 2)


def use_frame_norm(network: nn.Module) -> None:
    """Make every motion module of a network normalize each frame separately, with the same parameters."""
    motion_modules = [module for module in network.modules() if isinstance(module, AnimateDiffTransformer3D)]
    for module in motion_modules:
        norm = FrameGroupNorm(module.norm.num_groups, module.norm.num_channels, module.norm.eps)
        norm.weight, norm.bias = module.norm.weight, module.norm.bias
        module.norm = norm
