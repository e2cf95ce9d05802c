"""OpenSoraPlan 1.2's causal video autoencoder: 4k + 1 frames to k + 1 latent frames, at 1/8 of the resolution.

It is Stable Diffusion's autoencoder with causal 3D convolutions. These pad by repeating the first frame, so a single
image is a valid video. The layer classes have the names that the checkpoint's `config.json` refers to.

93 frames at 480 x 640 do not fit into memory at once. The official sampling script always uses tiles, so tiling is part
of the model. Tiles overlap by one latent frame in time, where the duplicate is dropped. They overlap by an eighth of a
side in space, where they are blended linearly.

Source: Open-Sora-Plan eb1311b, opensora/models/causalvideovae/model (vae/modeling_causalvae.py, modules/conv.py,
resnet_block.py, attention.py, updownsample.py) and opensora/sample/sample_inpaint.py:47-58 (tile sizes); golden data
`opensoraplan12_causal_vae`.
"""

from collections import OrderedDict
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from itertools import pairwise
from typing import ClassVar

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from baselines.networks.checkpoint_files import JsonConfig


@dataclass(frozen=True)
class Tiling:
    """The size and overlap of the autoencoder's tiles.

    Attributes:
        frames: Frames per tile, 4 k + 1.
        side: Height and width of a tile in pixels, a multiple of 8.
        overlap: Fraction of a side that neighboring tiles share.
    """

    frames: int = 29
    side: int = 512
    overlap: float = 0.125

    @property
    def latent(self) -> Tiling:
        """The same tiling, measured in latents."""
        return replace(self, frames=(self.frames - 1) // 4 + 1, side=self.side // 8)


def apply_tiled(network: Callable[[Tensor], Tensor], x: Tensor, tiling: Tiling | None, scale: float) -> Tensor:
    """Apply `network` to x, tile by tile if x exceeds the tile size along any axis.

    Args:
        network: Maps [B, C, T, h, w] to [B, C', T', scale * h, scale * w], and its first frame to one output frame.
        tiling: Tile size, or None for a single call. Each tile starts with the last frame of the previous tile.
        scale: Ratio of the output resolution to the input resolution.
    """
    if tiling is None or (x.shape[2] <= tiling.frames and max(x.shape[3:]) <= tiling.side):
        return network(x)
    parts = []
    for first in range(0, max(1, x.shape[2] - 1), tiling.frames - 1):
        part = _apply_spatially_tiled(network, x[:, :, first : first + tiling.frames], tiling, scale)
        parts.append(part[:, :, 1:] if first else part)
    return torch.cat(parts, dim=2)


def _apply_spatially_tiled(network: Callable[[Tensor], Tensor], x: Tensor, tiling: Tiling, scale: float) -> Tensor:
    """Apply `network` to square tiles of x and blend their overlaps."""
    side = tiling.side
    step = int(side * (1 - tiling.overlap))
    overlap = int(side * scale * tiling.overlap)
    output_step = int(side * scale) - overlap
    rows: list[list[Tensor]] = []
    for top in range(0, x.shape[3], step):
        row: list[Tensor] = []
        for left in range(0, x.shape[4], step):
            tile = network(x[..., top : top + side, left : left + side])
            if rows:
                tile = _blend_tiles(rows[-1][len(row)], tile, overlap, dim=3)
            if row:
                tile = _blend_tiles(row[-1], tile, overlap, dim=4)
            row.append(tile)
        rows.append(row)
    bands = [torch.cat([tile[..., :output_step, :output_step] for tile in row], dim=4) for row in rows]
    return torch.cat(bands, dim=3)


def _blend_tiles(previous: Tensor, tile: Tensor, overlap: int, dim: int) -> Tensor:
    """Cross-fade the first `overlap` rows (dim 3) or columns (dim 4) of a tile with the end of the previous tile."""
    overlap = min(overlap, previous.shape[dim], tile.shape[dim])
    shape = [1] * tile.ndim
    shape[dim] = overlap
    weight = (torch.arange(overlap, device=tile.device) / overlap).to(tile.dtype).view(shape)
    end = previous.narrow(dim, previous.shape[dim] - overlap, overlap)
    start, rest = torch.split(tile, [overlap, tile.shape[dim] - overlap], dim=dim)
    return torch.cat([end * (1 - weight) + start * weight, rest], dim=dim)


def apply_per_frame(layer: Callable[[Tensor], Tensor], x: Tensor) -> Tensor:
    """Apply a 2D layer to every frame of [B, C, T, h, w]."""
    return torch.unflatten(layer(x.transpose(1, 2).flatten(0, 1)), 0, (x.shape[0], x.shape[2])).transpose(1, 2)


class FrameConv2d(nn.Conv2d):
    """2D convolution that is applied to each frame."""

    def forward(self, x: Tensor) -> Tensor:
        return apply_per_frame(super().forward, x)


class CausalConv3d(nn.Module):
    """Causal 3D convolution that pads in time by repeating the first frame."""

    def __init__(
        self, in_channels: int, out_channels: int, kernel: tuple[int, int, int], stride: int = 1, pad_sides: bool = True
    ) -> None:
        super().__init__()
        self.frames_in_front = kernel[0] - 1
        sides = (0, kernel[1] // 2, kernel[2] // 2) if pad_sides else 0
        self.conv = nn.Conv3d(in_channels, out_channels, kernel, stride=stride, padding=sides)

    def forward(self, x: Tensor) -> Tensor:
        if self.frames_in_front:
            x = torch.cat([x[:, :, :1].expand(-1, -1, self.frames_in_front, -1, -1), x], dim=2)
        out: Tensor = self.conv(x)
        return out


class ResnetBlock3D(nn.Module):
    """Residual block with two group-normalized causal convolutions."""

    def __init__(self, in_channels: int, out_channels: int, norm_groups: int) -> None:
        super().__init__()
        self.norm1 = nn.GroupNorm(norm_groups, in_channels, eps=1e-6)
        self.conv1 = self.convolution(in_channels, out_channels, 3)
        self.norm2 = nn.GroupNorm(norm_groups, out_channels, eps=1e-6)
        self.conv2 = self.convolution(out_channels, out_channels, 3)
        same_channels = in_channels == out_channels
        self.nin_shortcut = nn.Identity() if same_channels else self.convolution(in_channels, out_channels, 1)

    def convolution(self, in_channels: int, out_channels: int, kernel: int) -> nn.Module:
        """Build a convolution that preserves the input size."""
        return CausalConv3d(in_channels, out_channels, (kernel, kernel, kernel))

    def forward(self, x: Tensor) -> Tensor:
        hidden = self.conv1(F.silu(self.norm1(x)))
        hidden = self.conv2(F.silu(self.norm2(hidden)))
        out: Tensor = self.nin_shortcut(x) + hidden
        return out


class ResnetBlock2D(ResnetBlock3D):
    """Residual block that is applied to each frame independently, including its normalization."""

    def convolution(self, in_channels: int, out_channels: int, kernel: int) -> nn.Module:
        return nn.Conv2d(in_channels, out_channels, kernel, padding=kernel // 2)

    def forward(self, x: Tensor) -> Tensor:
        return apply_per_frame(super().forward, x)


class AttnBlock3DFix(nn.Module):
    """Single-head spatial self-attention within each frame."""

    frames_first: ClassVar[bool] = True

    def __init__(self, channels: int, norm_groups: int) -> None:
        super().__init__()
        self.norm = nn.GroupNorm(norm_groups, channels, eps=1e-6)
        self.q, self.k, self.v, self.proj_out = (CausalConv3d(channels, channels, (1, 1, 1)) for _ in range(4))

    def forward(self, x: Tensor) -> Tensor:
        """Add the attention output to x [B, C, T, h, w]."""
        batch, channels, frames = x.shape[:3]

        def to_tokens(features: Tensor) -> Tensor:  # [B * T, h * w, C]
            features = features.transpose(1, 2) if self.frames_first else features
            return features.reshape(batch * frames, channels, -1).transpose(1, 2)

        normed = self.norm(x)
        query, key, value = (to_tokens(project(normed)) for project in (self.q, self.k, self.v))
        attended = F.scaled_dot_product_attention(query, key, value)
        reordered = x.transpose(1, 2) if self.frames_first else x
        output = attended.transpose(1, 2).reshape(reordered.shape)
        out: Tensor = x + self.proj_out(output.transpose(1, 2) if self.frames_first else output)
        return out


class AttnBlock3D(AttnBlock3DFix):
    """Legacy attention block, which reshapes without a transpose and therefore mixes frames and channels.

    It has the same parameter names as `AttnBlock3DFix`, and checkpoints that were trained with it need it.

    Source: attention.py, AttnBlock3D.
    """

    frames_first = False


class Downsample(nn.Module):
    """Spatial 2x downsampling, with zero padding after the last row and column."""

    def __init__(self, channels: int) -> None:
        super().__init__()
        self.conv = self.convolution(channels)

    def convolution(self, channels: int) -> nn.Module:
        """Build the stride-2 convolution."""
        return FrameConv2d(channels, channels, 3, stride=2)

    def forward(self, x: Tensor) -> Tensor:
        out: Tensor = self.conv(F.pad(x, (0, 1, 0, 1)))
        return out


class Spatial2xTime2x3DDownsample(Downsample):
    """Spatial and temporal 2x downsampling: 2k + 1 frames become k + 1."""

    def convolution(self, channels: int) -> nn.Module:
        return CausalConv3d(channels, channels, (3, 3, 3), stride=2, pad_sides=False)


class SpatialUpsample2x(nn.Module):
    """Spatial 2x nearest-neighbor upsampling, followed by a convolution per frame."""

    def __init__(self, channels: int) -> None:
        super().__init__()
        self.conv = CausalConv3d(channels, channels, (1, 3, 3))

    def forward(self, x: Tensor) -> Tensor:
        out: Tensor = self.conv(x.repeat_interleave(2, dim=3).repeat_interleave(2, dim=4))
        return out


class Spatial2xTime2x3DUpsample(nn.Module):
    """Spatial and temporal 2x trilinear upsampling. The first frame is upsampled only in space."""

    def __init__(self, channels: int) -> None:
        super().__init__()
        self.conv = CausalConv3d(channels, channels, (3, 3, 3))

    def forward(self, x: Tensor) -> Tensor:
        parts = [F.interpolate(x[:, :, :1], scale_factor=(1, 2, 2), mode="trilinear")]
        if x.shape[2] > 1:
            parts.append(F.interpolate(x[:, :, 1:], scale_factor=(2, 2, 2), mode="trilinear"))
        out: Tensor = self.conv(torch.cat(parts, dim=2))
        return out


LAYERS: Mapping[str, Callable[..., nn.Module]] = {
    layer_class.__name__: layer_class
    for layer_class in (
        AttnBlock3D,
        AttnBlock3DFix,
        Downsample,
        ResnetBlock2D,
        ResnetBlock3D,
        Spatial2xTime2x3DDownsample,
        Spatial2xTime2x3DUpsample,
        SpatialUpsample2x,
    )
}
"""Layer classes by the names that a `config.json` may use."""


def layer_class(name: str) -> Callable[..., nn.Module]:
    """Return the layer class with the given name from a `config.json`."""
    if name not in LAYERS:
        raise ValueError(f"unknown layer {name!r} in the autoencoder's config.json; available: {', '.join(LAYERS)}")
    return LAYERS[name]


@dataclass(frozen=True)
class CausalVAEConfig(JsonConfig):
    """Configuration of the autoencoder, with the keys of its `config.json`. The defaults match D4_4x8x8 of v1.2.

    Attributes:
        hidden_size: Channels of the first level.
        z_channels: Channels before the last 1x1 convolution.
        num_res_blocks: Residual blocks per encoder level. The decoder has one more.
        encoder_attention: `AttnBlock3D` or `AttnBlock3DFix`.
        encoder_resnet_blocks: Residual block class of each encoder level.
        encoder_spatial_downsample: Downsampling layer after each encoder level; empty for none.
        decoder_spatial_upsample: Upsampling layer after each decoder level. The decoder runs its levels in reverse
            order.
        scaling_factor: Factor from the autoencoder's latents to the transformer's. Source: sample_inpaint.py, 0.18215.
    """

    hidden_size: int = 128
    hidden_size_mult: tuple[int, ...] = (1, 2, 4, 4)
    z_channels: int = 4
    embed_dim: int = 4
    num_res_blocks: int = 2
    encoder_attention: str = "AttnBlock3DFix"
    encoder_resnet_blocks: tuple[str, ...] = ("ResnetBlock2D", "ResnetBlock2D", "ResnetBlock3D", "ResnetBlock3D")
    encoder_spatial_downsample: tuple[str, ...] = (
        "Downsample",
        "Spatial2xTime2x3DDownsample",
        "Spatial2xTime2x3DDownsample",
        "",
    )
    decoder_attention: str = "AttnBlock3DFix"
    decoder_resnet_blocks: tuple[str, ...] = ("ResnetBlock3D",) * 4
    decoder_spatial_upsample: tuple[str, ...] = (
        "",
        "SpatialUpsample2x",
        "Spatial2xTime2x3DUpsample",
        "Spatial2xTime2x3DUpsample",
    )
    norm_groups: int = 32
    scaling_factor: float = 0.18215

    @property
    def widths(self) -> list[int]:
        """Channels of each level."""
        return [self.hidden_size * multiplier for multiplier in self.hidden_size_mult]

    def blocks(self, name: str, in_channels: int, out_channels: int, count: int) -> nn.Sequential:
        """Build `count` residual blocks. The first one changes the number of channels."""
        widths = [in_channels] + [out_channels] * count
        return nn.Sequential(*(layer_class(name)(a, b, self.norm_groups) for a, b in pairwise(widths)))

    def middle(self, attention: str) -> nn.Sequential:
        """Build the middle block: a residual block, attention and another residual block."""
        width = self.widths[-1]
        block_1, block_2 = (ResnetBlock3D(width, width, self.norm_groups) for _ in range(2))
        attn_1 = layer_class(attention)(width, self.norm_groups)
        return nn.Sequential(OrderedDict(block_1=block_1, attn_1=attn_1, block_2=block_2))


def build_encoder(config: CausalVAEConfig) -> nn.Sequential:
    """Build the encoder, which maps [B, 3, 4 k + 1, H, W] to [B, 2 z, k + 1, H / 8, W / 8]."""
    levels = []
    for level, (in_channels, width) in enumerate(pairwise([config.hidden_size, *config.widths])):
        blocks = config.blocks(config.encoder_resnet_blocks[level], in_channels, width, config.num_res_blocks)
        levels.append(nn.Sequential(OrderedDict(block=blocks)))
        if resampler := config.encoder_spatial_downsample[level]:
            levels[-1].add_module("downsample", layer_class(resampler)(width))
    return nn.Sequential(
        OrderedDict(
            conv_in=FrameConv2d(3, config.hidden_size, 3, padding=1),
            down=nn.Sequential(*levels),
            mid=config.middle(config.encoder_attention),
            norm_out=nn.GroupNorm(config.norm_groups, config.widths[-1], eps=1e-6),
            activation=nn.SiLU(),
            conv_out=CausalConv3d(config.widths[-1], 2 * config.z_channels, (3, 3, 3)),
        )
    )


def build_decoder(config: CausalVAEConfig) -> nn.Sequential:
    """Build the decoder, which maps [B, z, k + 1, H / 8, W / 8] to [B, 3, 4 k + 1, H, W]."""
    levels = OrderedDict[str, nn.Module]()
    inputs = [*config.widths[1:], config.widths[-1]]
    for level, width in reversed(list(enumerate(config.widths))):  # numbered as in the encoder
        blocks = config.blocks(config.decoder_resnet_blocks[level], inputs[level], width, config.num_res_blocks + 1)
        levels[str(level)] = nn.Sequential(OrderedDict(block=blocks))
        if resampler := config.decoder_spatial_upsample[level]:
            levels[str(level)].add_module("upsample", layer_class(resampler)(width))
    return nn.Sequential(
        OrderedDict(
            conv_in=CausalConv3d(config.z_channels, config.widths[-1], (3, 3, 3)),
            mid=config.middle(config.decoder_attention),
            up=nn.Sequential(levels),
            norm_out=nn.GroupNorm(config.norm_groups, config.widths[0], eps=1e-6),
            activation=nn.SiLU(),
            conv_out=CausalConv3d(config.widths[0], 3, (3, 3, 3)),
        )
    )


class CausalVAE(nn.Module):
    """The causal video autoencoder. The caller applies `config.scaling_factor` to its latents."""

    def __init__(self, config: CausalVAEConfig) -> None:
        super().__init__()
        self.config = config
        self.encoder = build_encoder(config)
        self.quant_conv = CausalConv3d(2 * config.z_channels, 2 * config.embed_dim, (1, 1, 1))
        self.post_quant_conv = CausalConv3d(config.embed_dim, config.z_channels, (1, 1, 1))
        self.decoder = build_decoder(config)

    def encode(self, video: Tensor, tiling: Tiling | None = None) -> tuple[Tensor, Tensor]:
        """Encode a video to the posterior's mean and log variance, both [B, C, k + 1, H / 8, W / 8].

        Args:
            video: [B, 3, 4 k + 1, H, W] in -1..1. H and W are multiples of 8.
            tiling: Tile size for large videos, or None to disable tiling. Tiling changes the result slightly.
        """
        moments = apply_tiled(lambda tile: self.quant_conv(self.encoder(tile)), video, tiling, 1 / 8)
        mean, log_variance = moments.chunk(2, dim=1)
        return mean, log_variance.clamp(-30.0, 20.0)

    def decode(self, latents: Tensor, tiling: Tiling | None = None) -> Tensor:
        """Decode latents [B, C, k + 1, H / 8, W / 8] to a video [B, 3, 4 k + 1, H, W] in approximately -1..1."""
        latent_tiling = None if tiling is None else tiling.latent
        return apply_tiled(lambda tile: self.decoder(self.post_quant_conv(tile)), latents, latent_tiling, 8.0)
