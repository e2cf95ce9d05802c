"""OpenSoraPlan 1.2's causal video autoencoder: 4k + 1 frames to k + 1 latent frames, each side an eighth.

It is Stable Diffusion's autoencoder with causal 3D convolutions (the first frame stands for what came before), so that
one image is a valid video. Its layers stand under the class names that the checkpoint's `config.json` writes.

93 frames of 480 x 640 do not fit through it at once, and the authors' sampling script always tiles, so the tiles are
part of the released system. They overlap by one latent frame in time, whose repeat is dropped, and by an eighth of a
side in space, where they are blended linearly.

Source: Open-Sora-Plan eb1311b, opensora/models/causalvideovae/model (vae/modeling_causalvae.py, modules/conv.py,
resnet_block.py, attention.py, updownsample.py) and opensora/sample/sample_inpaint.py:47-58 (sizes of tiles); golden
data `opensoraplan12_causal_vae`.
"""

from __future__ import annotations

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
    """Size of a tile in pixels.

    Attributes:
        frames: frames of a tile, 4 k + 1.
        side: rows and columns of a tile, a multiple of 8.
        overlap: share of a side that neighbours have in common.
    """

    frames: int = 29
    side: int = 512
    overlap: float = 0.125

    @property
    def latent(self) -> Tiling:
        """The same tile, measured in latents."""
        return replace(self, frames=(self.frames - 1) // 4 + 1, side=self.side // 8)


def apply_tiled(network: Callable[[Tensor], Tensor], x: Tensor, tiling: Tiling | None, stretch: float) -> Tensor:
    """Returns network(x), put together from tiles where x exceeds one in any direction.

    Args:
        network: turns [B, C, T, h, w] into [B, C', T', stretch h, stretch w], its first frame standing for one frame.
        tiling: each tile begins with the last frame of the one before; None for a single call.
        stretch: rows of the output per row of the input.
    """
    if tiling is None or (x.shape[2] <= tiling.frames and max(x.shape[3:]) <= tiling.side):
        return network(x)
    parts = []
    for first in range(0, max(1, x.shape[2] - 1), tiling.frames - 1):
        part = _apply_spatially_tiled(network, x[:, :, first : first + tiling.frames], tiling, stretch)
        parts.append(part[:, :, 1:] if first else part)
    return torch.cat(parts, dim=2)


def _apply_spatially_tiled(network: Callable[[Tensor], Tensor], x: Tensor, tiling: Tiling, stretch: float) -> Tensor:
    """Returns network(x) put together from squares that are blended where they overlap."""
    side, step = tiling.side, int(tiling.side * (1 - tiling.overlap))
    common = int(side * stretch * tiling.overlap)
    kept = int(side * stretch) - common
    rows: list[list[Tensor]] = []
    for top in range(0, x.shape[3], step):
        row: list[Tensor] = []
        for left in range(0, x.shape[4], step):
            tile = network(x[..., top : top + side, left : left + side])
            if rows:
                tile = _blend_tiles(rows[-1][len(row)], tile, common, dim=3)
            if row:
                tile = _blend_tiles(row[-1], tile, common, dim=4)
            row.append(tile)
        rows.append(row)
    bands = [torch.cat([tile[..., :kept, :kept] for tile in row], dim=4) for row in rows]
    return torch.cat(bands, dim=3)


def _blend_tiles(before: Tensor, tile: Tensor, common: int, dim: int) -> Tensor:
    """Returns the tile, its first `common` rows (dim 3) or columns (dim 4) faded in over the end of the one before."""
    common = min(common, before.shape[dim], tile.shape[dim])
    shape = [1] * tile.ndim
    shape[dim] = common
    weight = (torch.arange(common, device=tile.device) / common).to(tile.dtype).view(shape)
    end = before.narrow(dim, before.shape[dim] - common, common)
    start, rest = torch.split(tile, [common, tile.shape[dim] - common], dim=dim)
    return torch.cat([end * (1 - weight) + start * weight, rest], dim=dim)


def apply_per_frame(layer: Callable[[Tensor], Tensor], x: Tensor) -> Tensor:
    """Returns a 2D layer applied to every frame of [B, C, T, h, w]."""
    return torch.unflatten(layer(x.transpose(1, 2).flatten(0, 1)), 0, (x.shape[0], x.shape[2])).transpose(1, 2)


class FrameConv2d(nn.Conv2d):
    """A 2D convolution of every frame."""

    def forward(self, x: Tensor) -> Tensor:
        return apply_per_frame(super().forward, x)


class CausalConv3d(nn.Module):
    """A 3D convolution that sees no later frame; the first frame is repeated in front."""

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
    """Two normalised causal convolutions beside a shortcut."""

    def __init__(self, in_channels: int, out_channels: int, norm_groups: int) -> None:
        super().__init__()
        self.norm1 = nn.GroupNorm(norm_groups, in_channels, eps=1e-6)
        self.conv1 = self.convolution(in_channels, out_channels, 3)
        self.norm2 = nn.GroupNorm(norm_groups, out_channels, eps=1e-6)
        self.conv2 = self.convolution(out_channels, out_channels, 3)
        same = in_channels == out_channels
        self.nin_shortcut = nn.Identity() if same else self.convolution(in_channels, out_channels, 1)

    def convolution(self, in_channels: int, out_channels: int, kernel: int) -> nn.Module:
        """Returns a convolution that keeps the size."""
        return CausalConv3d(in_channels, out_channels, (kernel, kernel, kernel))

    def forward(self, x: Tensor) -> Tensor:
        hidden = self.conv1(F.silu(self.norm1(x)))
        hidden = self.conv2(F.silu(self.norm2(hidden)))
        out: Tensor = self.nin_shortcut(x) + hidden
        return out


class ResnetBlock2D(ResnetBlock3D):
    """The same with 2D convolutions on each frame; its normalisations see one frame at a time."""

    def convolution(self, in_channels: int, out_channels: int, kernel: int) -> nn.Module:
        return nn.Conv2d(in_channels, out_channels, kernel, padding=kernel // 2)

    def forward(self, x: Tensor) -> Tensor:
        return apply_per_frame(super().forward, x)


class AttnBlock3DFix(nn.Module):
    """One-head attention among the places of each frame."""

    frames_first: ClassVar[bool] = True

    def __init__(self, channels: int, norm_groups: int) -> None:
        super().__init__()
        self.norm = nn.GroupNorm(norm_groups, channels, eps=1e-6)
        self.q, self.k, self.v, self.proj_out = (CausalConv3d(channels, channels, (1, 1, 1)) for _ in range(4))

    def forward(self, x: Tensor) -> Tensor:
        """Returns x plus what its places gather from each other, [B, C, T, h, w]."""
        batch, channels, frames = x.shape[:3]

        def places(features: Tensor) -> Tensor:  # [B * T, h * w, C]
            features = features.transpose(1, 2) if self.frames_first else features
            return features.reshape(batch * frames, channels, -1).transpose(1, 2)

        normed = self.norm(x)
        query, key, value = (places(project(normed)) for project in (self.q, self.k, self.v))
        attended = F.scaled_dot_product_attention(query, key, value)
        moved = x.transpose(1, 2) if self.frames_first else x
        seen = attended.transpose(1, 2).reshape(moved.shape)
        out: Tensor = x + self.proj_out(seen.transpose(1, 2) if self.frames_first else seen)
        return out


class AttnBlock3D(AttnBlock3DFix):
    """The older spelling, which mixes frames and channels: memory is read as frames without moving that axis first.

    Its parameters have the same names, and checkpoints trained with it need it. Source: attention.py, AttnBlock3D.
    """

    frames_first = False


class Downsample(nn.Module):
    """Halves rows and columns of every frame; zeros stand after the last row and column."""

    def __init__(self, channels: int) -> None:
        super().__init__()
        self.conv = self.convolution(channels)

    def convolution(self, channels: int) -> nn.Module:
        """Returns a convolution of stride 2."""
        return FrameConv2d(channels, channels, 3, stride=2)

    def forward(self, x: Tensor) -> Tensor:
        out: Tensor = self.conv(F.pad(x, (0, 1, 0, 1)))
        return out


class Spatial2xTime2x3DDownsample(Downsample):
    """Halves frames, too, but for the first: 2k + 1 -> k + 1."""

    def convolution(self, channels: int) -> nn.Module:
        return CausalConv3d(channels, channels, (3, 3, 3), stride=2, pad_sides=False)


class SpatialUpsample2x(nn.Module):
    """Doubles rows and columns by repetition, then convolves each frame."""

    def __init__(self, channels: int) -> None:
        super().__init__()
        self.conv = CausalConv3d(channels, channels, (1, 3, 3))

    def forward(self, x: Tensor) -> Tensor:
        out: Tensor = self.conv(x.repeat_interleave(2, dim=3).repeat_interleave(2, dim=4))
        return out


class Spatial2xTime2x3DUpsample(nn.Module):
    """Doubles rows and columns, and frames but for the first, trilinearly; the first frame is kept apart."""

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
    layer.__name__: layer
    for layer in (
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
"""The layers that a `config.json` may name."""


def layer(name: str) -> Callable[..., nn.Module]:
    """Returns the class of a layer that a `config.json` names."""
    if name not in LAYERS:
        raise ValueError(f"causal autoencoder config: no layer named {name!r}; known: {', '.join(LAYERS)}")
    return LAYERS[name]


@dataclass(frozen=True)
class CausalVAEConfig(JsonConfig):
    """Layout of the autoencoder, in the names of its `config.json`; the defaults are those of D4_4x8x8 as in v1.2.

    Attributes:
        hidden_size: channels of the first level.
        z_channels: channels before the last 1x1 convolution.
        num_res_blocks: residual blocks per level of the encoder; the decoder has one more.
        encoder_attention: `AttnBlock3D` or `AttnBlock3DFix`.
        encoder_resnet_blocks: residual blocks of each level of the encoder.
        encoder_spatial_downsample: what follows each level, empty for nothing.
        decoder_spatial_upsample: what follows each level of the decoder, which runs from the last to the first.
        scaling_factor: what the transformer's latents are multiplied with. Source: sample_inpaint.py, 0.18215.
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
        """Returns `count` residual blocks, the first of which changes the width."""
        widths = [in_channels] + [out_channels] * count
        return nn.Sequential(*(layer(name)(a, b, self.norm_groups) for a, b in pairwise(widths)))

    def middle(self, attention: str) -> nn.Sequential:
        """Returns a residual block, attention and a residual block, at the last level's width."""
        width = self.widths[-1]
        block_1, block_2 = (ResnetBlock3D(width, width, self.norm_groups) for _ in range(2))
        attn_1 = layer(attention)(width, self.norm_groups)
        return nn.Sequential(OrderedDict(block_1=block_1, attn_1=attn_1, block_2=block_2))


def build_encoder(config: CausalVAEConfig) -> nn.Sequential:
    """Returns the network from [B, 3, 4 k + 1, H, W] to [B, 2 z, k + 1, H / 8, W / 8]."""
    levels = []
    for level, (before, width) in enumerate(pairwise([config.hidden_size, *config.widths])):
        blocks = config.blocks(config.encoder_resnet_blocks[level], before, width, config.num_res_blocks)
        levels.append(nn.Sequential(OrderedDict(block=blocks)))
        if after := config.encoder_spatial_downsample[level]:
            levels[-1].add_module("downsample", layer(after)(width))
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
    """Returns the network from [B, z, k + 1, H / 8, W / 8] to [B, 3, 4 k + 1, H, W]."""
    levels = OrderedDict[str, nn.Module]()
    inputs = [*config.widths[1:], config.widths[-1]]
    for level, width in reversed(list(enumerate(config.widths))):  # numbered as in the encoder
        blocks = config.blocks(config.decoder_resnet_blocks[level], inputs[level], width, config.num_res_blocks + 1)
        levels[str(level)] = nn.Sequential(OrderedDict(block=blocks))
        if after := config.decoder_spatial_upsample[level]:
            levels[str(level)].add_module("upsample", layer(after)(width))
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
    """The autoencoder; latents are not scaled here (the transformer sees them times 0.18215)."""

    def __init__(self, config: CausalVAEConfig) -> None:
        super().__init__()
        self.config = config
        self.encoder = build_encoder(config)
        self.quant_conv = CausalConv3d(2 * config.z_channels, 2 * config.embed_dim, (1, 1, 1))
        self.post_quant_conv = CausalConv3d(config.embed_dim, config.z_channels, (1, 1, 1))
        self.decoder = build_decoder(config)

    def encode(self, video: Tensor, tiling: Tiling | None = None) -> tuple[Tensor, Tensor]:
        """Returns mean and log variance of the latents, both [B, C, k + 1, H / 8, W / 8].

        Args:
            video: [B, 3, 4 k + 1, H, W] in -1..1, H and W multiples of 8.
            tiling: works tile by tile where the video exceeds one, which changes the result a little; None never does.
        """
        moments = apply_tiled(lambda tile: self.quant_conv(self.encoder(tile)), video, tiling, 1 / 8)
        mean, log_variance = moments.chunk(2, dim=1)
        return mean, log_variance.clamp(-30.0, 20.0)

    def decode(self, latents: Tensor, tiling: Tiling | None = None) -> Tensor:
        """Returns the video, [B, 3, 4 k + 1, H, W] in about -1..1, of latents [B, C, k + 1, H / 8, W / 8]."""
        tile = tiling and tiling.latent
        return apply_tiled(lambda part: self.decoder(self.post_quant_conv(part)), latents, tile, 8.0)
