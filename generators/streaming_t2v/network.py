"""The streaming network: a video U-Net with a short-term memory (CAM) and a long-term memory (APM).

In tensor shapes, B is the batch size, k the number of guidance branches, F the number of frames in a window, and K the
number of conditioning frames.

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

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import ClassVar, Literal, get_args

import torch
from torch import Tensor

from generators.components.derived_network import DerivedNetwork
from generators.streaming_t2v.apm import AnchorTokens, add_projection_blocks
from generators.streaming_t2v.cam import FeatureExtractor, FeatureInjector, FrameEncoder
from generators.streaming_t2v.unet import EncoderOutput, VideoUNetConfig, decode, encode, video_unet

ShortTerm = Literal["cam", "none", "concat", "sparse"]
"""The short-term memory that conditions the network on the previous frames: CAM or one of the `ablations`."""

DECODER_PREFIXES = ("up_blocks.", "conv_norm_out.", "conv_out.")
"""Prefixes of the parameter names in a U-Net's decoder half."""


@dataclass(frozen=True)
class NetworkConfig:
    """Architecture of a streaming network. The defaults are those of the official model.

    Attributes:
        long_term: True if the network has APM.
        window: number of frames in a window.
        conditioning_frames: number of previous frames that condition a window. The window starts by repeating them.
        text_tokens: length of the encoded prompt.
        image_tokens: number of tokens computed from the anchor frame.
        image_width: width of the CLIP image embedding.
        merger_head_dim: head size of CAM's temporal attention.
        merger_norm_groups: number of normalization groups in CAM's temporal attention.
        frame_encoder_channels: width of each level of the frame encoder, which must downsample as much as the VAE does.
        cam_positions: add positional encodings to CAM's attention (an ablation).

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
                f"conditioning_frames = {self.conditioning_frames} must be at least 1 and less than the window length "
                f"of {self.window}"
            )

    @property
    def new_frames(self) -> int:
        """The number of frames that each window adds to the video."""
        return self.window - self.conditioning_frames


@dataclass(frozen=True)
class Conditioning:
    """The conditioning of one window, computed once for all denoising steps.

    Attributes:
        text: text tokens [k B, N, D], for CAM.
        context: text tokens followed by image tokens [k B, N + M, D], for the U-Net.
        frames: the conditioning frames as encoded for the short-term memory.
    """

    text: Tensor
    context: Tensor
    frames: Tensor | None


class StreamingNetwork(DerivedNetwork):
    """Denoiser for one window, conditioned on the prompt, the anchor frame and the last frames of the video."""

    reads_latents: ClassVar[bool] = False
    """True if the short-term memory takes the latents of the conditioning frames instead of their pixels."""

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
        """Create the modules of CAM. Ablations override this method."""
        frame_encoder = FrameEncoder(config.frame_encoder_channels, config.unet.block_out_channels[0])
        self.cam = FeatureExtractor(video_unet(config.unet), frame_encoder)
        self.injector = FeatureInjector(config.unet, config.merger_head_dim, config.merger_norm_groups)

    def prepare(self, text: Tensor, image_embeddings: Tensor | None, frames: Tensor) -> Conditioning:
        """Compute the conditioning of one window. Call this once per window.

        Args:
            text: text tokens [k B, N, D]. With guidance, k = 2 and the unconditional batch comes first.
            image_embeddings: embeddings [k B, A, W] of A anchor frames; None for a network without APM.
            frames: the conditioning frames [B, K, 3, H, W] in -1..1, or their latents [B, K, C, h, w] if
                `reads_latents` is set.
        """
        context = text
        if self.anchor_tokens is not None:
            context = torch.cat([text, self.anchor_tokens(image_embeddings)], dim=1)
        return Conditioning(text, context, self.remember(frames))

    def remember(self, frames: Tensor) -> Tensor | None:
        """Encode the conditioning frames for the short-term memory."""
        return self.cam.embed(frames)

    def forward(self, latents: Tensor, timestep: Tensor, conditioning: Conditioning) -> Tensor:
        """Return the prediction [k B, C, F, h, w] for noisy latents [B, C, F, h, w] and a timestep [] or [B]."""
        encoded = encode(self.unet, latents, timestep, conditioning.context)
        injected = self.inject(encoded, latents, timestep, conditioning)
        return decode(self.unet, injected, conditioning.context)

    def inject(
        self, encoded: EncoderOutput, latents: Tensor, timestep: Tensor, conditioning: Conditioning
    ) -> EncoderOutput:
        """Let the U-Net's encoder features attend to CAM's features, and return the result."""
        injected: EncoderOutput = self.injector(
            encoded, self.cam(latents, timestep, conditioning.text, conditioning.frames)
        )
        return injected

    def inherited(self, base: Mapping[str, Tensor]) -> dict[str, Tensor]:
        """Return the base model's tensors for the U-Net, and a copy of its encoder half for CAM."""
        return add_prefix("unet.", base) | add_prefix("cam.encoder.", encoder_half(base))


def encoder_half(base: Mapping[str, Tensor]) -> dict[str, Tensor]:
    """Return the part of a U-Net's state dict that belongs to its encoder half."""
    return {name: value for name, value in base.items() if not name.startswith(DECODER_PREFIXES)}


def add_prefix(prefix: str, tensors: Mapping[str, Tensor]) -> dict[str, Tensor]:
    """Return a state dict with `prefix` prepended to every name."""
    return {prefix + name: value for name, value in tensors.items()}
