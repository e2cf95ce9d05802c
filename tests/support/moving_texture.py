"""Frames with a known optical flow."""

import numpy as np
import torch


def make_moving_frames(num_frames, side, seed=0, step=(2, 1)):
    """A smooth texture that moves `step` pixels (x, y) per frame."""
    generator = torch.Generator().manual_seed(seed)
    coarse = torch.rand(1, 3, side // 4, side // 4, generator=generator)
    margin = 4 * num_frames * max(step)
    fine = torch.nn.functional.interpolate(coarse, size=side + margin, mode="bicubic", align_corners=False)
    texture = fine.clamp(0, 1).mul(255).byte()[0].permute(1, 2, 0).numpy()
    starts = [((num_frames - i) * step[0], (num_frames - i) * step[1]) for i in range(num_frames)]
    return np.stack([texture[y : y + side, x : x + side] for x, y in starts])
