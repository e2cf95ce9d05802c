"""Resize frames, and convert them to and from tensors.

The first chunk, the methods and the benchmark exchange only uint8 arrays. Floating-point frames exist only inside a
method. Both conversions are defined here, so that every model rounds and resizes in the same way.

Example:
    >>> import numpy as np
    >>> resize(np.zeros((2, 4, 4, 3), np.uint8), 8, 6).shape
    (2, 8, 6, 3)
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np

from generators.api import Frames

if TYPE_CHECKING:
    import torch


def resize(frames: Frames, height: int, width: int) -> Frames:
    """Resize frames to [T, height, width, 3] with anti-aliased bicubic interpolation.

    If the frames already have that size, the input array is returned.

    Source: Picsart-AI-Research/StreamingT2V, t2v_enhanced/inference_utils.py: `Image.resize` with Pillow's default
    filter, which is bicubic with support scaled by the reduction.
    """
    if frames.shape[1:3] == (height, width):
        return frames
    from PIL import Image

    bicubic = Image.Resampling.BICUBIC
    return np.stack([np.asarray(Image.fromarray(frame).resize((width, height), bicubic)) for frame in frames])


def to_tensor(frames: Frames | torch.Tensor) -> torch.Tensor:
    """Convert frames to a float32 tensor [..., 3, H, W] in -1..1, with channels-last memory layout."""
    import torch

    return torch.asarray(frames, copy=True).movedim(-1, -3).float() / 127.5 - 1


def to_frames(video: torch.Tensor) -> Frames:
    """Convert a decoded video [T, 3, H, W] in 0..1 to uint8 frames, rounding to the nearest value.

    Raises:
        ValueError: a value is NaN or infinite, which can happen in half precision.
    """
    finite = video.isfinite().all()
    pixels = (video.float() * 255.0).round().clamp(0, 255).byte()
    frames = np.ascontiguousarray(pixels.permute(0, 2, 3, 1).cpu().numpy())
    if not bool(finite):  # checked last, so that there is only one GPU synchronization
        raise ValueError(
            f"the model produced values that are not finite (dtype {str(video.dtype).removeprefix('torch.')} after "
            'decoding): set dtype = "bfloat16" or dtype = "float32" for this method'
        )
    return frames
