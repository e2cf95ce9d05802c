"""Small operators for channels-last maps on a GPU, in plain PyTorch."""

import torch
from torch import Tensor


def normalize_instances(maps: Tensor, eps: float) -> Tensor:
    """Apply an instance norm in place. torch's own would convert the layout twice."""
    variance, mean = torch.var_mean(maps, dim=(1, 2), correction=0, keepdim=True)
    return maps.sub_(mean).mul_(variance.add_(eps).rsqrt_())
