"""Layers and functions of StreamingT2V with the signatures that they had before 0.3.0."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

import torch
from torch import Tensor

from generators.streaming_t2v import ablations
from generators.streaming_t2v.cam import FeatureInjector, TemporalAttention
from generators.streaming_t2v.loading import new_network, read_network
from generators.streaming_t2v.network import NetworkConfig, StreamingNetwork
from generators.streaming_t2v.unet import EncoderOutput, VideoUNetConfig


class TemporalMerger(TemporalAttention):
    """Per-pixel temporal cross-attention, optionally with frame positions."""

    def __init__(self, channels: int, head_dim: int, norm_groups: int, positions: bool = False) -> None:
        super().__init__(channels, head_dim, norm_groups)
        self.positions = positions
        if positions:
            ablations.add_frame_positions(self.attention)

    def forward(self, feature: Tensor, memory: Tensor, num_frames: int, num_memory_frames: int) -> Tensor:
        return super().forward(feature, memory, num_frames, num_memory_frames)


class Injector(FeatureInjector):
    """One temporal attention per skip connection, optionally with frame positions."""

    def __init__(self, config: VideoUNetConfig, head_dim: int, norm_groups: int, positions: bool = False) -> None:
        super().__init__(config, head_dim, norm_groups)
        for layer in self.modules():
            if positions and isinstance(layer, TemporalAttention):
                ablations.add_frame_positions(layer.attention)

    def forward(self, encoded: EncoderOutput, memory: EncoderOutput) -> EncoderOutput:
        return super().forward(encoded, memory)


class SparseEncoder(ablations.SparseEncoder):
    """The SparseCtrl-style encoder that pads its input and adds its features to the UNet's."""

    def embed(self, frames: Tensor, num_frames: int) -> Tensor:  # type: ignore[override]
        return super().embed(ablations.pad_with_mask(frames.transpose(1, 2), num_frames).transpose(1, 2))

    def forward(  # type: ignore[override]
        self, encoded: EncoderOutput, latents: Tensor, timestep: Tensor, text: Tensor, embedded: Tensor
    ) -> EncoderOutput:
        return self.add(encoded, super().forward(torch.zeros_like(latents), timestep, text, embedded))


def frame_positions(count: int, like: Tensor) -> Tensor:
    """Return sinusoidal positions [count, C] with the width, dtype and device of `like`."""
    return ablations.frame_positions(like.new_empty(0, count, like.shape[-1]))


def tensor_frames(frames: Tensor) -> Tensor:
    """Convert uint8 frames [T, H, W, 3] to float frames [T, 3, H, W] in -1..1."""
    return frames.permute(0, 3, 1, 2).float() / 127.5 - 1


def network_from_base(_cls: object, config: NetworkConfig, state_dict: Mapping[str, Tensor]) -> StreamingNetwork:
    """Implement `StreamingNetwork.from_base`: return a new network whose output equals that of its base model."""
    return new_network(config, state_dict)


def load_network(
    _cls: object,
    folder: Path,
    dtype: torch.dtype = torch.float32,
    device: str = "cpu",
    base: Mapping[str, Tensor] | None = None,
) -> StreamingNetwork:
    """Implement `StreamingNetwork.load`: return a saved network in evaluation mode."""
    return read_network(folder, dtype, device, base)
