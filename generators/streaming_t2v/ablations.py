"""What the paper compares its parts with: other short-term memories, and chunks that do not share their noise.

Each network here is `StreamingNetwork` with something else in the place of CAM. docs/ablations.md measures them.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any, ClassVar

import torch
from diffusers import UNet3DConditionModel
from diffusers.models.attention_processor import Attention
from torch import Tensor, nn

from generators.streaming_t2v.blending import LatentChunk, SharedNoise
from generators.streaming_t2v.cam import FeatureExtractor, FrameEncoder, zero_init
from generators.streaming_t2v.network import Conditioning, NetworkConfig, StreamingNetwork, add_prefix, encoder_half
from generators.streaming_t2v.unet import EncoderOutput, VideoUNetConfig, video_unet

__all__ = [
    "Concatenation",
    "IndependentNoise",
    "NumberedFrames",
    "SparseEncoder",
    "SparseEncoding",
    "WithoutCam",
    "add_frame_positions",
    "frame_positions",
    "network_class",
    "pad_with_mask",
]


def network_class(config: NetworkConfig) -> type[StreamingNetwork]:
    """The class of the networks with a configuration: StreamingT2V's own or that of an ablation."""
    if config.short_term == "cam":
        return NumberedFrames if config.cam_positions else StreamingNetwork
    return {"none": WithoutCam, "concat": Concatenation, "sparse": SparseEncoding}[config.short_term]


class WithoutCam(StreamingNetwork):
    """No short-term memory: a window knows the text and the anchor frame only."""

    def add_short_term_memory(self, config: NetworkConfig) -> None:
        """Adds nothing."""

    def remember(self, frames: Tensor) -> Tensor | None:
        return None

    def inject(
        self, encoded: EncoderOutput, latents: Tensor, timestep: Tensor, conditioning: Conditioning
    ) -> EncoderOutput:
        return encoded

    def inherited(self, base: Mapping[str, Tensor]) -> dict[str, Tensor]:
        return add_prefix("unet.", base)


class Concatenation(WithoutCam):
    """Latents of the last frames as further input channels, zero-padded to the window, with a mask."""

    reads_latents: ClassVar[bool] = True

    def add_short_term_memory(self, config: NetworkConfig) -> None:
        channels = config.unet.in_channels
        self.unet.conv_in = nn.Conv2d(2 * channels + 1, config.unet.block_out_channels[0], 3, padding=1)

    def remember(self, frames: Tensor) -> Tensor:
        return pad_with_mask(frames.transpose(1, 2), self.config.window)

    def forward(self, latents: Tensor, timestep: Tensor, conditioning: Conditioning) -> Tensor:
        assert conditioning.frames is not None
        return super().forward(torch.cat([latents, conditioning.frames], dim=1), timestep, conditioning)

    def inherited(self, base: Mapping[str, Tensor]) -> dict[str, Tensor]:
        """The UNet's tensors; the added input channels start at zero."""
        weight = base["conv_in.weight"]
        added = weight.new_zeros(weight.shape[0], weight.shape[1] + 1, *weight.shape[2:])
        return super().inherited(base) | {"unet.conv_in.weight": torch.cat([weight, added], dim=1)}


class SparseEncoding(StreamingNetwork):
    """A zero-padded encoder in the manner of SparseCtrl, whose features are added."""

    def add_short_term_memory(self, config: NetworkConfig) -> None:
        frame_encoder = FrameEncoder(config.frame_encoder_channels, config.unet.block_out_channels[0], in_channels=4)
        self.sparse = SparseEncoder(video_unet(config.unet), frame_encoder, config.unet)

    def remember(self, frames: Tensor) -> Tensor:
        return self.sparse.embed(pad_with_mask(frames.transpose(1, 2), self.config.window).transpose(1, 2))

    def inject(
        self, encoded: EncoderOutput, latents: Tensor, timestep: Tensor, conditioning: Conditioning
    ) -> EncoderOutput:
        seen = self.sparse(torch.zeros_like(latents), timestep, conditioning.text, conditioning.frames)
        return self.sparse.add(encoded, seen)

    def inherited(self, base: Mapping[str, Tensor]) -> dict[str, Tensor]:
        return add_prefix("unet.", base) | add_prefix("sparse.encoder.", encoder_half(base))


class SparseEncoder(FeatureExtractor):
    """CAM's feature extractor, which sees zeros in place of noise and whose features are added.

    Source: StreamingT2V appendix A.3; Guo et al., SparseCtrl (arXiv:2311.16933).
    """

    def __init__(self, unet: UNet3DConditionModel, frame_encoder: FrameEncoder, config: VideoUNetConfig) -> None:
        """`frame_encoder` reads 4 channels: a frame, and whether it is known."""
        super().__init__(unet, frame_encoder)
        self.skips = nn.ModuleList(nn.Conv2d(width, width, 1) for width in config.skip_channels)
        self.middle = nn.Conv2d(config.block_out_channels[-1], config.block_out_channels[-1], 1)
        zero_init(self.skips)
        zero_init(self.middle)

    def add(self, encoded: EncoderOutput, seen: EncoderOutput) -> EncoderOutput:
        """The UNet's features plus the encoder's, each through a convolution that starts at zero."""
        skips = tuple(
            skip + zero(feature) for zero, skip, feature in zip(self.skips, encoded.skips, seen.skips, strict=True)
        )
        return replace(encoded, skips=skips, middle=encoded.middle + self.middle(seen.middle))


def pad_with_mask(known: Tensor, num_frames: int) -> Tensor:
    """Known frames [B, C, K, h, w] and a mask channel, zero-padded to [B, C + 1, num_frames, h, w]; mask 1 = known."""
    marked = torch.cat([known, torch.ones_like(known[:, :1])], dim=1)
    missing = marked.new_zeros(*marked.shape[:2], num_frames - marked.shape[2], *marked.shape[3:])
    return torch.cat([marked, missing], dim=2)


class NumberedFrames(StreamingNetwork):
    """CAM whose attention knows frames by their number, where the paper's order of conditioning frames is free."""

    def add_short_term_memory(self, config: NetworkConfig) -> None:
        super().add_short_term_memory(config)
        for module in self.injector.modules():
            if isinstance(module, Attention):
                add_frame_positions(module)


def add_frame_positions(attention: Attention) -> None:
    """Lets a temporal attention add its frame's position to every query and key.

    Queries have that of their frame in the window, whose first frames the conditioning frames are: without it no query
    could ask for a place.
    """

    def add(module: nn.Module, queries: tuple[Tensor], keys: dict[str, Any]) -> tuple[tuple[Tensor], dict[str, Any]]:
        seen = keys["encoder_hidden_states"]
        return (queries[0] + frame_positions(queries[0]),), {"encoder_hidden_states": seen + frame_positions(seen)}

    attention.register_forward_pre_hook(add, with_kwargs=True)


def frame_positions(tokens: Tensor) -> Tensor:
    """Sines, then cosines, of the frame numbers 0 .. F - 1 at geometric frequencies 1 .. 1/10000, for tokens [N, F, C].

    Source: Vaswani et al., Attention Is All You Need (arXiv:1706.03762), section 3.5.
    """
    count, half = tokens.shape[1], tokens.shape[2] // 2
    numbers = torch.arange(count, dtype=torch.float32, device=tokens.device)
    exponents = torch.arange(half, dtype=torch.float32, device=tokens.device) / half
    angles = numbers[:, None] * 10000.0**-exponents
    return torch.cat([angles.sin(), angles.cos()], dim=-1).to(tokens.dtype)


@dataclass(frozen=True)
class IndependentNoise(SharedNoise):
    """Noise of which neighbouring chunks share nothing (fig. 4)."""

    def key(self, step: int, frame: int, chunk: LatentChunk) -> tuple[int, ...]:
        return *super().key(step, frame, chunk), chunk.index
