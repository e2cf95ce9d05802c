"""Preprocessing that several networks share: device transfer, padding and normalization."""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache
from typing import TYPE_CHECKING, Any

from metrics.api import Frames
from metrics.runtime.precision import find_widest_float

if TYPE_CHECKING:
    import torch
    from torch import Tensor


type AnyFrames = Frames | Tensor
"""Frames, uint8 [T, H, W, 3], as an array or as a tensor that is already on its device."""


class Chunk:
    """Consecutive frames for several consumers, which upload them only once to each GPU.

    A consumer is a feature's pass or a metric's accumulator. If its attribute `frames_device` names a GPU, its `update`
    also accepts a tensor there, and does not modify it.
    """

    def __init__(self, frames: Frames) -> None:
        self.frames = frames
        self._uploads: dict[str, AnyFrames] = {}

    def feed(self, consumer: Any) -> None:
        """Pass the frames to a consumer's `update`."""
        device = get_frames_device(consumer)
        if device not in self._uploads:
            self._uploads[device] = upload(self.frames, device)
        consumer.update(self._uploads[device])


def get_frames_device(consumer: object) -> str:
    """Return the GPU on which a consumer wants its frames, or "" if it wants arrays."""
    device: str = getattr(consumer, "frames_device", "")
    return device


def choose_frames_device(device: str) -> str:
    """Return a network's device if it prepares its own input, otherwise "". That needs CUDA and float64."""
    import torch

    is_cuda = torch.device(device).type == "cuda"
    return device if is_cuda and find_widest_float(torch.device(device)) == torch.float64 else ""


def upload(frames: AnyFrames, frames_device: str) -> AnyFrames:
    """Return frames on a result of `choose_frames_device`."""
    return frames_to_tensor(frames, frames_device).permute(0, 2, 3, 1) if frames_device else frames


def frames_to_tensor(frames: AnyFrames, device: str | torch.device) -> Tensor:
    """Return frames as uint8 [T, 3, H, W] on a device."""
    import torch

    on_device = frames if isinstance(frames, torch.Tensor) else to_device(torch.from_numpy(frames), device)
    return on_device.permute(0, 3, 1, 2)


def to_device(values: Tensor, device: str | torch.device) -> Tensor:
    """Copy a CPU tensor to a device. Copies to a CUDA GPU use pinned memory, so that they are asynchronous.

    Other devices wait for the copy, because Apple's GPUs may read its source after it has been freed.

    Source: pytorch/pytorch issue 189690.
    """
    import torch

    if torch.device(device).type == "cuda":
        return values.pin_memory().to(device, non_blocking=True)
    return values.to(device)


def pad_to_multiple(pixels: Tensor, multiple: int) -> Tensor:
    """Pad height and width to a multiple of `multiple` by replicating the border evenly on both sides.

    Source: VBench 45e79ec, `vbench/third_party`: RAFT's padder and `amt/utils/utils.py:55-66`.
    """
    from torch.nn import functional

    pad_height = -pixels.shape[-2] % multiple
    pad_width = -pixels.shape[-1] % multiple
    if not pad_height and not pad_width:
        return pixels
    sides = (pad_width // 2, pad_width - pad_width // 2, pad_height // 2, pad_height - pad_height // 2)
    return functional.pad(pixels.float(), sides, mode="replicate").to(pixels.dtype)


def normalize_pixels(pixels: Tensor, mean: Sequence[float], std: Sequence[float]) -> Tensor:
    """Scale pixels from 0..255 to 0..1, then standardize each channel with `mean` and `std`."""
    return (pixels / 255 - _to_channel_tensor(tuple(mean), pixels.device)) / _to_channel_tensor(
        tuple(std), pixels.device
    )


@lru_cache(maxsize=32)
def _to_channel_tensor(values: tuple[float, ...], device: torch.device) -> Tensor:
    """Convert per-channel values to a tensor [C, 1, 1]. Cached to avoid repeated transfers to the device."""
    import torch

    return torch.tensor(values, device=device).view(-1, 1, 1)
