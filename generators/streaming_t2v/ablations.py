"""The ablations of the paper: other short-term memories, and refiner chunks that do not share noise.

Each network is a `StreamingNetwork` with a replaced or modified CAM. See docs/studies/streaming-t2v.md.
"""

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


def network_class(config: NetworkConfig) -> type[StreamingNetwork]:
    """Return the network class for a configuration: `StreamingNetwork` or one of the ablations."""
    if config.short_term == "cam":
        return NumberedFrames if config.cam_positions else StreamingNetwork
    return {"none": WithoutCam, "concat": Concatenation, "sparse": SparseEncoding}[config.short_term]


class WithoutCam(StreamingNetwork):
    """Network without a short-term memory. A window is conditioned only on the prompt and the anchor frame."""

    def add_short_term_memory(self, config: NetworkConfig) -> None:
        """Add no modules."""

    def remember(self, frames: Tensor) -> Tensor | None:
        return None

    def inject(
        self, encoded: EncoderOutput, latents: Tensor, timestep: Tensor, conditioning: Conditioning
    ) -> EncoderOutput:
        return encoded

    def inherited(self, base: Mapping[str, Tensor]) -> dict[str, Tensor]:
        return add_prefix("unet.", base)


class Concatenation(WithoutCam):
    """Network that concatenates the latents of the conditioning frames and a mask to its input channels.

    The latents are zero-padded to the length of the window.
    """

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
        """Return the U-Net's tensors, with zero weights for the additional input channels."""
        weight = base["conv_in.weight"]
        added = weight.new_zeros(weight.shape[0], weight.shape[1] + 1, *weight.shape[2:])
        return super().inherited(base) | {"unet.conv_in.weight": torch.cat([weight, added], dim=1)}


class SparseEncoding(StreamingNetwork):
    """Network with a SparseCtrl-style encoder of zero-padded frames, whose features are added to the U-Net's."""

    def add_short_term_memory(self, config: NetworkConfig) -> None:
        frame_encoder = FrameEncoder(config.frame_encoder_channels, config.unet.block_out_channels[0], in_channels=4)
        self.sparse = SparseEncoder(video_unet(config.unet), frame_encoder, config.unet)

    def remember(self, frames: Tensor) -> Tensor:
        return self.sparse.embed(pad_with_mask(frames.transpose(1, 2), self.config.window).transpose(1, 2))

    def inject(
        self, encoded: EncoderOutput, latents: Tensor, timestep: Tensor, conditioning: Conditioning
    ) -> EncoderOutput:
        features = self.sparse(torch.zeros_like(latents), timestep, conditioning.text, conditioning.frames)
        return self.sparse.add(encoded, features)

    def inherited(self, base: Mapping[str, Tensor]) -> dict[str, Tensor]:
        return add_prefix("unet.", base) | add_prefix("sparse.encoder.", encoder_half(base))


class SparseEncoder(FeatureExtractor):
    """A variant of CAM's feature extractor that gets zeros instead of noisy latents, and whose features are added.

    Source: StreamingT2V appendix A.3; Guo et al., SparseCtrl (arXiv:2311.16933).
    """

    def __init__(self, unet: UNet3DConditionModel, frame_encoder: FrameEncoder, config: VideoUNetConfig) -> None:
        """Build the encoder. `frame_encoder` must take 4 channels: RGB and a mask of the known frames."""
        super().__init__(unet, frame_encoder)
        self.skips = nn.ModuleList(nn.Conv2d(width, width, 1) for width in config.skip_channels)
        self.middle = nn.Conv2d(config.block_out_channels[-1], config.block_out_channels[-1], 1)
        zero_init(self.skips)
        zero_init(self.middle)

    def add(self, encoded: EncoderOutput, seen: EncoderOutput) -> EncoderOutput:
        """Add the encoder's features `seen` to the U-Net's, each through a zero-initialized convolution."""
        skips = tuple(
            skip + zero_conv(feature)
            for zero_conv, skip, feature in zip(self.skips, encoded.skips, seen.skips, strict=True)
        )
        return replace(encoded, skips=skips, middle=encoded.middle + self.middle(seen.middle))


def pad_with_mask(known: Tensor, num_frames: int) -> Tensor:
    """Append a mask channel to frames [B, C, K, h, w] and zero-pad them to [B, C + 1, num_frames, h, w].

    The mask is 1 for the K known frames and 0 for the padding.
    """
    with_mask = torch.cat([known, torch.ones_like(known[:, :1])], dim=1)
    padding = with_mask.new_zeros(*with_mask.shape[:2], num_frames - with_mask.shape[2], *with_mask.shape[3:])
    return torch.cat([with_mask, padding], dim=2)


class NumberedFrames(StreamingNetwork):
    """Network whose CAM attention has positional encodings. The paper's CAM ignores the order of the frames."""

    def add_short_term_memory(self, config: NetworkConfig) -> None:
        super().add_short_term_memory(config)
        for module in self.injector.modules():
            if isinstance(module, Attention):
                add_frame_positions(module)


def add_frame_positions(attention: Attention) -> None:
    """Make a temporal attention layer add a positional encoding to every query and key.

    A query gets the position of its frame in the window, which starts with the conditioning frames. Without it, a query
    could not select a key by position.
    """

    def add(module: nn.Module, args: tuple[Tensor], kwargs: dict[str, Any]) -> tuple[tuple[Tensor], dict[str, Any]]:
        queries = args[0]
        keys = kwargs["encoder_hidden_states"]
        return (queries + frame_positions(queries),), {"encoder_hidden_states": keys + frame_positions(keys)}

    attention.register_forward_pre_hook(add, with_kwargs=True)


def frame_positions(tokens: Tensor) -> Tensor:
    """Return the sinusoidal positional encoding [F, C] for tokens [N, F, C].

    The channels are the sines and then the cosines of the frame indices, at frequencies that fall geometrically from 1
    to 1/10000.

    Source: Vaswani et al., Attention Is All You Need (arXiv:1706.03762), section 3.5.
    """
    count = tokens.shape[1]
    half = tokens.shape[2] // 2
    positions = torch.arange(count, dtype=torch.float32, device=tokens.device)
    exponents = torch.arange(half, dtype=torch.float32, device=tokens.device) / half
    angles = positions[:, None] * 10000.0**-exponents
    return torch.cat([angles.sin(), angles.cos()], dim=-1).to(tokens.dtype)


@dataclass(frozen=True)
class IndependentNoise(SharedNoise):
    """Noise that is independent between neighboring chunks, also in their overlap (fig. 4)."""

    def key(self, step: int, frame: int, chunk: LatentChunk) -> tuple[int, ...]:
        return *super().key(step, frame, chunk), chunk.index
