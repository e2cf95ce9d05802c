"""The autoencoder of Open-Sora 1.2: an image autoencoder per frame, then a causal temporal autoencoder on its latents.

The temporal autoencoder encodes segments of 17 frames to 5 latents. It pads at the *front* to a multiple of 4 frames,
so the latents of 16 and of 17 frames of the same clip are aligned differently and do not match.

Source: Open-Sora branch opensora/v1.2, opensora/models/vae/vae_temporal.py and vae.py; golden data
`opensora12_vae_temporal`.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Any

import torch
import torch.nn.functional as F
from diffusers import AutoencoderKL
from torch import Tensor, nn

from baselines.networks.checkpoint_files import JsonConfig

SEGMENT_FRAMES = 17
"""Frames per segment. Segments are encoded independently. Source: vae.py, micro_frame_size."""
SEGMENT_LATENTS = 5
"""Latent frames per segment. Source: vae.py, micro_z_frame_size."""
_TIME_FACTOR = 4
_FRAME_BATCH_SIZE = 4
"""Batch size of the image autoencoder. Source: configs/opensora-v1-2/inference/sample.py, micro_batch_size."""
_LATENT_SHIFT = (-0.10, 0.34, 0.27, 0.98)
_LATENT_SCALE = (3.85, 2.32, 2.33, 3.06)
"""Per-channel mean and standard deviation of the latents. Source: vae.py:268-269."""


@dataclass(frozen=True)
class TemporalVAEConfig(JsonConfig):
    """Configuration of the temporal autoencoder. The defaults match the pretrained model.

    Attributes:
        filters: Channels of the first level.
        channel_multipliers: Channels of each level, as multiples of `filters`.
        temporal_downsample: For each level except the last, whether it halves the number of frames.
    """

    in_out_channels: int = 4
    embed_dim: int = 4
    filters: int = 128
    num_res_blocks: int = 4
    channel_multipliers: tuple[int, ...] = (1, 2, 2, 4)
    temporal_downsample: tuple[bool, ...] = (False, True, True)
    num_groups: int = 32


class CausalTimeConv(nn.Module):
    """Causal 3D convolution, with zero padding before the first frame and around each frame."""

    def __init__(
        self, in_channels: int, out_channels: int, kernel: int, time_stride: int = 1, bias: bool = True
    ) -> None:
        super().__init__()
        side = kernel // 2
        self.padding = (side, side, side, side, kernel - time_stride, 0)
        self.conv = nn.Conv3d(in_channels, out_channels, kernel, stride=(time_stride, 1, 1), bias=bias)

    def forward(self, x: Tensor) -> Tensor:
        out: Tensor = self.conv(F.pad(x, self.padding))
        return out


class ResBlock(nn.Module):
    """Residual block with two group-normalized, bias-free convolutions."""

    def __init__(self, in_channels: int, out_channels: int, num_groups: int) -> None:
        super().__init__()
        self.norm1 = nn.GroupNorm(num_groups, in_channels)
        self.conv1 = CausalTimeConv(in_channels, out_channels, 3, bias=False)
        self.norm2 = nn.GroupNorm(num_groups, out_channels)
        self.conv2 = CausalTimeConv(out_channels, out_channels, 3, bias=False)
        self.conv3 = CausalTimeConv(in_channels, out_channels, 1, bias=False) if in_channels != out_channels else None

    def forward(self, x: Tensor) -> Tensor:
        hidden = self.conv1(F.silu(self.norm1(x)))
        hidden = self.conv2(F.silu(self.norm2(hidden)))
        shortcut = x if self.conv3 is None else self.conv3(x)
        out: Tensor = shortcut + hidden
        return out


def _res_blocks(in_channels: int, out_channels: int, config: TemporalVAEConfig) -> nn.Sequential:
    """Build `num_res_blocks` residual blocks. The first one changes the number of channels."""
    widths = [in_channels] + [out_channels] * config.num_res_blocks
    return nn.Sequential(*(ResBlock(a, b, config.num_groups) for a, b in pairwise(widths)))


class TemporalEncoder(nn.Module):
    """Encoder from image latents to the posterior's moments, excluding the final 1x1 convolution."""

    def __init__(self, config: TemporalVAEConfig) -> None:
        super().__init__()
        widths = [config.filters * multiplier for multiplier in config.channel_multipliers]
        self.conv_in = CausalTimeConv(config.in_out_channels, config.filters, 3, bias=False)
        inputs = [config.filters, *widths]
        self.block_res_blocks = nn.ModuleList(_res_blocks(a, b, config) for a, b in zip(inputs, widths, strict=False))
        self.conv_blocks = nn.ModuleList(
            CausalTimeConv(width, width, 3, time_stride=2) if halve else nn.Identity()
            for width, halve in zip(widths, config.temporal_downsample, strict=False)
        )
        self.res_blocks = _res_blocks(widths[-1], widths[-1], config)
        self.norm1 = nn.GroupNorm(config.num_groups, widths[-1])
        self.conv2 = CausalTimeConv(widths[-1], 2 * config.embed_dim, 1)

    def forward(self, x: Tensor) -> Tensor:
        """Encode [B, C, T, h, w] to [B, 2 * embed_dim, T / 4, h, w]. T must be a multiple of 4."""
        x = self.conv_in(x)
        for level, blocks in enumerate(self.block_res_blocks):
            x = blocks(x)
            if level < len(self.conv_blocks):
                x = self.conv_blocks[level](x)
        out: Tensor = self.conv2(F.silu(self.norm1(self.res_blocks(x))))
        return out


class TemporalUpsample(nn.Module):
    """Temporal 2x upsampling: a convolution doubles the channels, and each channel pair becomes two frames."""

    def __init__(self, channels: int) -> None:
        super().__init__()
        self.conv = nn.Conv3d(channels, 2 * channels, 3)

    def forward(self, x: Tensor) -> Tensor:
        """Upsample [B, C, T, h, w] to [B, C, 2 T, h, w]."""
        pairs = torch.unflatten(self.conv(F.pad(x, (1, 1, 1, 1, 2, 0))), 1, (-1, 2))
        out: Tensor = pairs.transpose(2, 3).flatten(2, 3)
        return out


class TemporalDecoder(nn.Module):
    """Decoder from latents to image latents. Its levels are numbered as in the encoder and run in reverse order."""

    def __init__(self, config: TemporalVAEConfig) -> None:
        super().__init__()
        widths = [config.filters * multiplier for multiplier in config.channel_multipliers]
        self.conv1 = CausalTimeConv(config.embed_dim, widths[-1], 3)
        self.res_blocks = _res_blocks(widths[-1], widths[-1], config)
        inputs = [*widths[1:], widths[-1]]
        self.block_res_blocks = nn.ModuleList(_res_blocks(a, b, config) for a, b in zip(inputs, widths, strict=True))
        self.conv_blocks = nn.ModuleList(
            TemporalUpsample(width) if double else nn.Identity()
            for width, double in zip(widths[1:], config.temporal_downsample, strict=True)
        )
        self.norm1 = nn.GroupNorm(config.num_groups, widths[0])
        self.conv_out = CausalTimeConv(widths[0], config.in_out_channels, 3)

    def forward(self, z: Tensor) -> Tensor:
        """Decode [B, embed_dim, T, h, w] to [B, C, 4 T, h, w]."""
        x = self.res_blocks(self.conv1(z))
        for level in reversed(range(len(self.block_res_blocks))):
            x = self.block_res_blocks[level](x)
            if level > 0:
                x = self.conv_blocks[level - 1](x)
        out: Tensor = self.conv_out(F.silu(self.norm1(x)))
        return out


class TemporalVAE(nn.Module):
    """The temporal autoencoder, for one segment of at most 17 frames."""

    def __init__(self, config: TemporalVAEConfig) -> None:
        super().__init__()
        self.config = config
        self.encoder = TemporalEncoder(config)
        self.quant_conv = CausalTimeConv(2 * config.embed_dim, 2 * config.embed_dim, 1)
        self.post_quant_conv = CausalTimeConv(config.embed_dim, config.embed_dim, 1)
        self.decoder = TemporalDecoder(config)

    def encode(self, x: Tensor) -> tuple[Tensor, Tensor]:
        """Encode [B, C, T, h, w] to the posterior's mean and log variance, both [B, embed_dim, ceil(T / 4), h, w]."""
        padded = F.pad(x, (0, 0, 0, 0, -x.shape[2] % _TIME_FACTOR, 0))
        mean, log_variance = self.quant_conv(self.encoder(padded)).chunk(2, dim=1)
        return mean, log_variance.clamp(-30.0, 20.0)

    def decode(self, z: Tensor, num_frames: int) -> Tensor:
        """Decode [B, embed_dim, ceil(num_frames / 4), h, w] to [B, C, num_frames, h, w], without the front padding."""
        decoded: Tensor = self.decoder(self.post_quant_conv(z))
        return decoded[:, :, -num_frames % _TIME_FACTOR :]


IMAGE_VAE_DEFAULTS: Mapping[str, Any] = {
    "block_out_channels": (128, 256, 512, 512),
    "layers_per_block": 2,
    "norm_num_groups": 32,
    "latent_channels": 4,
    "scaling_factor": 0.18215,
}
"""Default `AutoencoderKL` arguments, those of Stable Diffusion XL. A `config.json` can override them.

The image latents are multiplied by the scaling factor before they enter the temporal autoencoder. The factor differs
from SDXL's own 0.13025, and has not been confirmed by reconstructing a clip with the official checkpoint.

Source: vae.py, VideoAutoencoderKL.
"""


class FrameVAE(nn.Module):
    """An image autoencoder (diffusers' `AutoencoderKL`) that is applied to each frame independently."""

    def __init__(self, sizes: Mapping[str, Any]) -> None:
        super().__init__()
        config = {name: sizes.get(name, value) for name, value in IMAGE_VAE_DEFAULTS.items()}
        levels = len(config["block_out_channels"])
        self.module: Any = AutoencoderKL(
            down_block_types=("DownEncoderBlock2D",) * levels, up_block_types=("UpDecoderBlock2D",) * levels, **config
        )

    def encode(self, video: Tensor, generator: torch.Generator | None) -> Tensor:
        """Encode a video [B, 3, T, H, W] in -1..1 to image latents [B, 4, T, H / 8, W / 8]; see `sample_posterior`."""
        parts = []
        for part in torch.split(video.transpose(1, 2).flatten(0, 1), _FRAME_BATCH_SIZE):
            posterior = self.module.encode(part).latent_dist
            parts.append(sample_posterior(posterior.mean, posterior.logvar, generator))
        latents = torch.cat(parts) * self.module.config.scaling_factor
        return torch.unflatten(latents, 0, (video.shape[0], -1)).transpose(1, 2)

    def decode(self, latents: Tensor) -> Tensor:
        """Decode image latents [B, 4, T, h, w] to a video [B, 3, T, H, W] in approximately -1..1."""
        frames = latents.transpose(1, 2).flatten(0, 1) / self.module.config.scaling_factor
        parts = [self.module.decode(part).sample for part in torch.split(frames, _FRAME_BATCH_SIZE)]
        return torch.unflatten(torch.cat(parts), 0, (latents.shape[0], -1)).transpose(1, 2)


def sample_posterior(mean: Tensor, log_variance: Tensor, generator: torch.Generator | None) -> Tensor:
    """Sample from N(mean, exp(log_variance)), or return the mean if `generator` is None."""
    if generator is None:
        return mean
    noise = torch.randn(mean.shape, generator=generator, device=generator.device, dtype=torch.float32)
    return mean + (0.5 * log_variance).exp() * noise.to(mean)


class OpenSoraVAE(nn.Module):
    """The complete autoencoder between frames and normalized latents. Parameter names match the official checkpoint."""

    shift: Tensor
    scale: Tensor

    def __init__(
        self,
        frame: Mapping[str, Any],
        temporal: TemporalVAEConfig,
        shift: Sequence[float] = _LATENT_SHIFT,
        scale: Sequence[float] = _LATENT_SCALE,
    ) -> None:
        """Build the image and the temporal autoencoder.

        Args:
            frame: Overrides for `IMAGE_VAE_DEFAULTS`.
            temporal: Configuration of the temporal autoencoder.
            shift: Per-channel mean of the latents.
            scale: Per-channel standard deviation of the latents.
        """
        super().__init__()
        self.spatial_vae = FrameVAE(frame)
        self.temporal_vae = TemporalVAE(temporal)
        self.register_buffer("shift", torch.tensor(shift).view(1, -1, 1, 1, 1))
        self.register_buffer("scale", torch.tensor(scale).view(1, -1, 1, 1, 1))

    @classmethod
    def from_json(cls, values: Mapping[str, Any]) -> OpenSoraVAE:
        """Build the autoencoder from a `config.json` with the optional keys vae_2d, vae_temporal, shift and scale."""
        return cls(
            values.get("vae_2d", {}),
            TemporalVAEConfig.from_json(values.get("vae_temporal", {})),
            values.get("shift", _LATENT_SHIFT),
            values.get("scale", _LATENT_SCALE),
        )

    def load_released(self, state: Mapping[str, Tensor]) -> None:
        """Load an official state dict strictly.

        Only `shift` and `scale` may be missing, because the configuration also provides them.
        """
        self.load_state_dict({"shift": self.shift, "scale": self.scale, **state}, assign=True)

    def encode(self, video: Tensor, generator: torch.Generator | None = None) -> Tensor:
        """Encode a video to normalized latents [B, 4, latent_frames(T), H / 8, W / 8].

        Args:
            video: [B, 3, T, H, W] in -1..1. H and W are multiples of 8.
            generator: Generator for sampling both posteriors, as the official code does. None uses their means.
        """
        return self.compress(self.spatial_vae.encode(video, generator), generator)

    def compress(self, images: Tensor, generator: torch.Generator | None = None) -> Tensor:
        """Encode image latents [B, 4, T, h, w] to normalized latents. This is the temporal stage of `encode`."""
        segments = torch.split(images, SEGMENT_FRAMES, dim=2)
        parts = [sample_posterior(*self.temporal_vae.encode(segment), generator) for segment in segments]
        return (torch.cat(parts, dim=2) - self.shift) / self.scale

    def decode(self, latents: Tensor, num_frames: int) -> Tensor:
        """Decode latents to a video [B, 3, num_frames, H, W] in about -1..1. `num_frames` is the original length."""
        parts = []
        for index, segment in enumerate(torch.split(latents * self.scale + self.shift, SEGMENT_LATENTS, dim=2)):
            remaining = num_frames - index * SEGMENT_FRAMES
            parts.append(self.temporal_vae.decode(segment, min(SEGMENT_FRAMES, remaining)))
        return self.spatial_vae.decode(torch.cat(parts, dim=2))


def latent_frames(num_frames: int) -> int:
    """Return the number of latent frames: 5 for every 17 frames, plus a quarter of the remainder, rounded up.

    Example:
        >>> latent_frames(51), latent_frames(17), latent_frames(16), latent_frames(1)
        (15, 5, 4, 1)
    """
    segments, remainder = divmod(num_frames, SEGMENT_FRAMES)
    return segments * SEGMENT_LATENTS + -(-remainder // _TIME_FACTOR)
