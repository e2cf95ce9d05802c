"""MUSIQ: a transformer that judges the quality of a picture from patches of it at three sizes.

Written from the paper and from facts about the released checkpoint (names, padding, positions). Only the class token is
judged and padding is masked, so padding tokens are never made here: the numbers are the same.

Source: Ke et al., MUSIQ (arXiv:2108.05997); checkpoint `musiq_spaq_ckpt` of chaofengc/IQA-PyTorch.
"""

from __future__ import annotations

import torch
from timm.layers import Mlp, pad_same
from torch import Tensor, nn
from torch.nn import functional

from metrics.api import Frames
from metrics.features.base import FramePass, Loaded
from metrics.features.preprocessing import frames_to_tensor
from metrics.runtime.weights import load_weights, read_model_config, require_weights_file

PATCH_SIDE = 32
"""Side of a patch, pixels."""

LONG_SIDES = (224, 384)
"""Long sides of the two scaled copies; the third set of patches is of the picture itself."""

POSITION_GRID_SIDE = 10
"""Side of the table of positions, which patches of any picture are hashed to."""

STEM_CHANNELS = 64
"""Channels of the stem; the patch features have four times as many, on an 8 x 8 map."""

FRAMES_PER_BATCH = 4

LONGEST_SIDE = 512
"""Larger frames are scaled down to it. Source: VBench 45e79ec, `vbench/imaging_quality.py:11-55`."""


def load(weights: str, device: str) -> Loaded:
    """Returns the loaded feature."""
    file = require_weights_file(weights, "MUSIQ", "musiq_spaq_ckpt-358bb6af.pth")
    network = Musiq(**read_model_config(file))
    load_weights(network, file, "MUSIQ")
    network.eval().to(device)
    scores = torch.inference_mode()(lambda frames: network(preprocess_frames(frames, device)))
    return Loaded(lambda prompt: FramePass("score", scores, FRAMES_PER_BATCH))


def preprocess_frames(frames: Frames, device: str) -> Tensor:
    """Returns frames [T, H, W, 3] as the network takes them, float32 [T, 3, h, w], 0..1."""
    pixels = frames_to_tensor(frames, device).float()
    height, width = pixels.shape[-2:]
    longest = max(height, width)
    if longest > LONGEST_SIDE:
        size = (int(LONGEST_SIDE / longest * height), int(LONGEST_SIDE / longest * width))
        pixels = functional.interpolate(pixels, size=size, mode="bilinear", align_corners=False)
    return pixels / 255


class Musiq(nn.Module):
    """Pictures float32 [N, 3, H, W], 0..1, to scores float32 [N]; about 0..100 with the released weights.

    The defaults are the released sizes; `mlp` is the width inside of the blocks' second half.
    """

    def __init__(self, width: int = 384, mlp: int = 1152, heads: int = 6, depth: int = 14) -> None:
        super().__init__()
        self.conv_root = _StandardizedConv(3, STEM_CHANNELS, 7, 2)
        self.gn_root = nn.GroupNorm(32, STEM_CHANNELS, eps=1e-6)
        self.block1 = _Bottleneck()
        self.embedding = nn.Linear(4 * STEM_CHANNELS * (PATCH_SIDE // 4) ** 2, width)
        self.transformer_encoder = _Encoder(width, mlp, heads, depth)
        self.head = nn.Linear(width, 1)

    def forward(self, pictures: Tensor) -> Tensor:
        tokens, positions, scales = patch_tokens(2 * pictures - 1)
        count, length = tokens.shape[:2]
        stem = self.gn_root(self.conv_root(tokens.flatten(0, 1))).relu()
        stem = functional.max_pool2d(functional.pad(stem, (0, 1, 0, 1)), 3, 2)
        features = self.block1(stem).permute(0, 2, 3, 1).reshape(count, length, -1)
        encoded = self.transformer_encoder(self.embedding(features), positions, scales)
        scores: Tensor = self.head(encoded[:, 0])[:, 0]
        return scores


class _StandardizedConv(nn.Conv2d):
    """A convolution whose filters have mean 0 and (unbiased) standard deviation 1, padded as TensorFlow does."""

    def __init__(self, inputs: int, outputs: int, kernel: int, stride: int = 1) -> None:
        super().__init__(inputs, outputs, kernel, stride, bias=False)

    def forward(self, maps: Tensor) -> Tensor:
        deviation, mean = torch.std_mean(self.weight, dim=(1, 2, 3), keepdim=True)
        weight = (self.weight - mean) / (deviation + 1e-5)
        return functional.conv2d(pad_same(maps, self.kernel_size, self.stride), weight, stride=self.stride)


class _Bottleneck(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        wide = 4 * STEM_CHANNELS
        self.conv1, self.gn1 = (
            _StandardizedConv(STEM_CHANNELS, STEM_CHANNELS, 1),
            nn.GroupNorm(32, STEM_CHANNELS, eps=1e-4),
        )
        self.conv2, self.gn2 = (
            _StandardizedConv(STEM_CHANNELS, STEM_CHANNELS, 3),
            nn.GroupNorm(32, STEM_CHANNELS, eps=1e-4),
        )
        self.conv3, self.gn3 = _StandardizedConv(STEM_CHANNELS, wide, 1), nn.GroupNorm(32, wide, eps=1e-4)
        self.conv_proj, self.gn_proj = _StandardizedConv(STEM_CHANNELS, wide, 1), nn.GroupNorm(32, wide, eps=1e-4)

    def forward(self, maps: Tensor) -> Tensor:
        straight = self.gn_proj(self.conv_proj(maps))
        maps = self.gn1(self.conv1(maps)).relu()
        maps = self.gn2(self.conv2(maps)).relu()
        out: Tensor = (self.gn3(self.conv3(maps)) + straight).relu()
        return out


class _Encoder(nn.Module):
    def __init__(self, width: int, mlp: int, heads: int, depth: int) -> None:
        super().__init__()
        self.posembed_input = nn.ParameterDict(
            {"position_emb": torch.zeros(1, POSITION_GRID_SIDE * POSITION_GRID_SIDE, width)}
        )
        self.scaleembed_input = nn.ParameterDict({"scale_emb": torch.zeros(1 + len(LONG_SIDES), width)})
        self.cls = nn.Parameter(torch.zeros(1, 1, width))
        self.encoder_norm = nn.LayerNorm(width, eps=1e-6)
        self.transformer = nn.ModuleDict({f"encoderblock_{i}": _Block(width, mlp, heads) for i in range(depth)})

    def forward(self, tokens: Tensor, positions: Tensor, scales: Tensor) -> Tensor:
        places, sizes = self.posembed_input["position_emb"][0], self.scaleembed_input["scale_emb"]
        tokens = tokens + places[positions] + sizes[scales]
        tokens = torch.cat([self.cls.expand(len(tokens), -1, -1), tokens], dim=1)
        for block in self.transformer.values():
            tokens = block(tokens)
        normed: Tensor = self.encoder_norm(tokens)
        return normed


class _Block(nn.Module):
    def __init__(self, width: int, mlp: int, heads: int) -> None:
        super().__init__()
        self.norm1 = nn.LayerNorm(width, eps=1e-6)
        self.attention = _Attention(width, heads)
        self.norm2 = nn.LayerNorm(width, eps=1e-6)
        self.mlp = Mlp(width, mlp)

    def forward(self, tokens: Tensor) -> Tensor:
        tokens = tokens + self.attention(self.norm1(tokens))
        out: Tensor = tokens + self.mlp(self.norm2(tokens))
        return out


class _Attention(nn.Module):
    def __init__(self, width: int, heads: int) -> None:
        super().__init__()
        self._heads = heads
        self.query, self.key = nn.Linear(width, width), nn.Linear(width, width)
        self.value, self.out = nn.Linear(width, width), nn.Linear(width, width)

    def forward(self, tokens: Tensor) -> Tensor:
        count, length, width = tokens.shape
        asked, keys, values = (
            linear(tokens).view(count, length, self._heads, -1).transpose(1, 2)
            for linear in (self.query, self.key, self.value)
        )
        attended = functional.scaled_dot_product_attention(asked, keys, values)
        joined: Tensor = self.out(attended.transpose(1, 2).reshape(count, length, width))
        return joined


def patch_tokens(pictures: Tensor) -> tuple[Tensor, Tensor, Tensor]:
    """Returns the patches of pictures, -1..1, at all three sizes [N, L, 3, 32, 32], their positions [L] and scales [L].

    The copies of 224 and 384 pixels come first, then the picture itself. A size that 32 does not divide is padded with
    zeros on all sides, more behind than before. Positions are cells of a 10 x 10 table, rows first.
    """
    device = pictures.device
    patches, positions, scales = [], [], []
    for scale, side in enumerate((*LONG_SIDES, None)):
        scaled = pictures if side is None else _resize_long_side(pictures, side)
        cut = _split_into_patches(scaled)
        rows, columns = cut.shape[1:3]
        patches.append(cut.flatten(1, 2))
        down, across = (torch.arange(cells, device=device) * POSITION_GRID_SIDE // cells for cells in (rows, columns))
        positions.append((down[:, None] * POSITION_GRID_SIDE + across).flatten())
        scales.append(torch.full((rows * columns,), scale, device=device))
    return torch.cat(patches, dim=1), torch.cat(positions), torch.cat(scales)


def _resize_long_side(pictures: Tensor, side: int) -> Tensor:
    height, width = pictures.shape[-2:]
    factor = side / max(height, width)
    size = (round(height * factor), round(width * factor))
    return functional.interpolate(pictures, size=size, mode="bicubic", align_corners=False)


def _split_into_patches(pictures: Tensor) -> Tensor:
    """Returns [N, rows, columns, 3, 32, 32]."""
    whole: Tensor = pad_same(pictures, (PATCH_SIDE, PATCH_SIDE), (PATCH_SIDE, PATCH_SIDE))
    return whole.unfold(2, PATCH_SIDE, PATCH_SIDE).unfold(3, PATCH_SIDE, PATCH_SIDE).permute(0, 2, 3, 1, 4, 5)
