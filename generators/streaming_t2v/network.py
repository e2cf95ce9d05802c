"""The network of the streaming stage: a video UNet with CAM, the short-term memory, and APM, the long-term memory.

Example:
    >>> tiny = NetworkConfig(
    ...     unet=VideoUNetConfig(block_out_channels=(8, 16), norm_num_groups=4, attention_head_dim=4,
    ...                          cross_attention_dim=8),
    ...     text_tokens=5, image_tokens=2, image_width=6, anchor_hidden_width=10, merger_head_dim=4,
    ...     merger_norm_groups=4, frame_encoder_channels=(4, 4, 4, 4))
    >>> network = StreamingNetwork(tiny)
    >>> conditioning = network.prepare(torch.randn(1, 5, 8), torch.randn(1, 1, 6), torch.zeros(1, 8, 3, 64, 64))
    >>> network(torch.randn(1, 4, 16, 8, 8), torch.tensor(7), conditioning).shape
    torch.Size([1, 4, 16, 8, 8])
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import ClassVar, Literal, get_args

import torch
from torch import Tensor

from generators.components.derived_network import DerivedNetwork
from generators.streaming_t2v.apm import AnchorTokens, add_projection_blocks
from generators.streaming_t2v.cam import FeatureExtractor, FeatureInjector, FrameEncoder
from generators.streaming_t2v.unet import EncoderOutput, VideoUNetConfig, decode, encode, video_unet

__all__ = [
    "DECODER_PREFIXES",
    "Conditioning",
    "NetworkConfig",
    "ShortTerm",
    "StreamingNetwork",
    "add_prefix",
    "encoder_half",
]

ShortTerm = Literal["cam", "none", "concat", "sparse"]
"""How the last frames reach the network: through CAM, or as in one of the `ablations`."""

DECODER_PREFIXES = ("up_blocks.", "conv_norm_out.", "conv_out.")
"""Where the names of the parameters in a UNet's decoder half begin."""


@dataclass(frozen=True)
class NetworkConfig:
    """Sizes and memories of a network; the defaults are the released ones.

    Attributes:
        long_term: whether it has APM.
        window: frames of one window.
        conditioning_frames: frames of the video so far that condition it; the first of the window repeat them.
        text_tokens: length of the encoded prompt.
        image_tokens: tokens made from the anchor frame.
        image_width: width of the CLIP image embedding.
        merger_head_dim: size of one head in CAM's temporal attention.
        merger_norm_groups: groups of the norms there.
        frame_encoder_channels: width of each level of the frame encoder; its scale must be the autoencoder's.
        cam_positions: whether CAM's attention knows frames by their number, an ablation.

    Source: Picsart-AI-Research/StreamingT2V, configs/text_to_video/config.yaml and the sizes fixed in its code.
    """

    unet: VideoUNetConfig = field(default_factory=VideoUNetConfig)
    short_term: ShortTerm = "cam"
    long_term: bool = True
    window: int = 16
    conditioning_frames: int = 8
    text_tokens: int = 77
    image_tokens: int = 16
    image_width: int = 1024
    anchor_hidden_width: int = 1280
    merger_head_dim: int = 64
    merger_norm_groups: int = 32
    frame_encoder_channels: tuple[int, ...] = (32, 96, 256, 512)
    cam_positions: bool = False

    def __post_init__(self) -> None:
        if self.short_term not in get_args(ShortTerm):
            raise ValueError(f"short_term = {self.short_term!r} is not one of {', '.join(get_args(ShortTerm))}")
        if not 0 < self.conditioning_frames < self.window:
            raise ValueError(
                f"conditioning_frames = {self.conditioning_frames} must be at least 1 and leave new frames in a "
                f"window of {self.window}"
            )

    @property
    def new_frames(self) -> int:
        """Frames a window adds to the video."""
        return self.window - self.conditioning_frames


@dataclass(frozen=True)
class Conditioning:
    """What a window is conditioned on, computed once for all denoising steps.

    Attributes:
        text: text tokens [k B, N, D]; what CAM reads.
        context: text tokens and, behind them, image tokens [k B, N + M, D]; what the UNet reads.
        frames: the last frames of the video, as the short-term memory reads them.
    """

    text: Tensor
    context: Tensor
    frames: Tensor | None


class StreamingNetwork(DerivedNetwork):
    """Predicts the noise of a window from text, anchor frame and the last frames of the video so far."""

    reads_latents: ClassVar[bool] = False
    """Whether the short-term memory reads latents of the last frames and not their pixels."""

    def __init__(self, config: NetworkConfig) -> None:
        super().__init__()
        self.config = config
        self.unet = video_unet(config.unet)
        self.anchor_tokens: AnchorTokens | None = None
        if config.long_term:
            width = config.unet.cross_attention_dim
            self.anchor_tokens = AnchorTokens(
                config.image_width, config.anchor_hidden_width, width, config.image_tokens
            )
            add_projection_blocks(self.unet, config.text_tokens, config.image_tokens, width)
        self.add_short_term_memory(config)

    def add_short_term_memory(self, config: NetworkConfig) -> None:
        """Gives the network CAM; ablations have something else."""
        frame_encoder = FrameEncoder(config.frame_encoder_channels, config.unet.block_out_channels[0])
        self.cam = FeatureExtractor(video_unet(config.unet), frame_encoder)
        self.injector = FeatureInjector(config.unet, config.merger_head_dim, config.merger_norm_groups)

    def prepare(self, text: Tensor, image_embeddings: Tensor | None, frames: Tensor) -> Conditioning:
        """The conditioning of one window; call it once per window.

        Args:
            text: text tokens [k B, N, D]; under guidance k = 2, all without the prompt first.
            image_embeddings: of A anchor frames [k B, A, W]; None for a network without APM.
            frames: the last frames [B, K, 3, H, W] in -1..1, or their latents [B, K, C, h, w] (see `reads_latents`).
        """
        context = text
        if self.anchor_tokens is not None:
            context = torch.cat([text, self.anchor_tokens(image_embeddings)], dim=1)
        return Conditioning(text, context, self.remember(frames))

    def remember(self, frames: Tensor) -> Tensor | None:
        """What the short-term memory keeps of the last frames."""
        return self.cam.embed(frames)

    def forward(self, latents: Tensor, timestep: Tensor, conditioning: Conditioning) -> Tensor:
        """The prediction [k B, C, F, h, w] for noisy latents [B, C, F, h, w] at a timestep [] or [B]."""
        encoded = encode(self.unet, latents, timestep, conditioning.context)
        injected = self.inject(encoded, latents, timestep, conditioning)
        return decode(self.unet, injected, conditioning.context)

    def inject(
        self, encoded: EncoderOutput, latents: Tensor, timestep: Tensor, conditioning: Conditioning
    ) -> EncoderOutput:
        """The UNet's features after they have attended to CAM's."""
        injected: EncoderOutput = self.injector(
            encoded, self.cam(latents, timestep, conditioning.text, conditioning.frames)
        )
        return injected

    def inherited(self, base: Mapping[str, Tensor]) -> dict[str, Tensor]:
        """The UNet's tensors, and those of its first half for CAM, which begins as a copy of it."""
        return add_prefix("unet.", base) | add_prefix("cam.encoder.", encoder_half(base))


def encoder_half(base: Mapping[str, Tensor]) -> dict[str, Tensor]:
    """The tensors of a UNet's first half."""
    return {name: value for name, value in base.items() if not name.startswith(DECODER_PREFIXES)}


def add_prefix(prefix: str, tensors: Mapping[str, Tensor]) -> dict[str, Tensor]:
    """The tensors under names that begin with a prefix."""
    return {prefix + name: value for name, value in tensors.items()}
