"""Frames on their way into a network: sent to its device, padded and normalised."""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache
from typing import TYPE_CHECKING

from metrics.api import Frames

if TYPE_CHECKING:
    import torch
    from torch import Tensor


def frames_to_tensor(frames: Frames, device: str | torch.device) -> Tensor:
    """Returns frames as uint8 [T, 3, H, W] on a device."""
    import torch

    return to_device(torch.from_numpy(frames), device).permute(0, 3, 1, 2)


def to_device(values: Tensor, device: str | torch.device) -> Tensor:
    """Returns a tensor of the CPU on a device. A GPU fetches it from pinned memory without stopping its work."""
    import torch

    if torch.device(device).type == "cuda":
        values = values.pin_memory()
    return values.to(device, non_blocking=True)


def pad_to_multiple(pixels: Tensor, multiple: int) -> Tensor:
    """Returns pictures whose sides a number divides, the border repeated as evenly as can be on both sides.

    Source: VBench 45e79ec, `vbench/third_party`: RAFT's padder and `amt/utils/utils.py:55-66`.
    """
    from torch.nn import functional

    down, across = -pixels.shape[-2] % multiple, -pixels.shape[-1] % multiple
    if not down and not across:
        return pixels
    sides = (across // 2, across - across // 2, down // 2, down - down // 2)
    return functional.pad(pixels.float(), sides, mode="replicate").to(pixels.dtype)


def normalize_pixels(pixels: Tensor, mean: Sequence[float], std: Sequence[float]) -> Tensor:
    """Returns pictures of 0..255 divided by 255, minus the mean, over the standard deviation, by channel."""
    return (pixels / 255 - _to_channel_tensor(tuple(mean), pixels.device)) / _to_channel_tensor(
        tuple(std), pixels.device
    )


@lru_cache(maxsize=32)
def _to_channel_tensor(values: tuple[float, ...], device: torch.device) -> Tensor:
    """Returns a number per channel as a tensor [C, 1, 1], which is sent to a device once."""
    import torch

    return torch.tensor(values, device=device).view(-1, 1, 1)
