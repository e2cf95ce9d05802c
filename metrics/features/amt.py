"""AMT-S: makes the frame halfway between two frames.

Two flows per pixel, one to each frame, are estimated from coarse to fine; after each step, correlations of the two
frames around where the flows point correct them. The finest step gives three pairs of flows, and the new frame is the
mean of the three pictures they warp together, plus a correction.

Written from facts about the released checkpoint, whose names the modules carry. A level is a power of two: maps of
level n have a 2^n-th of the picture's sides, and flows there count pixels of that size.

Source: Li et al., AMT (arXiv:2304.09790); checkpoint `amt-s.pth` of MCG-NKU/AMT.
"""

from __future__ import annotations

import math
from typing import NamedTuple

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn import functional
from torch.nn.functional import instance_norm

from metrics.api import Frames
from metrics.features.base import Arrays, Loaded
from metrics.features.buffers import DeviceRows
from metrics.features.preprocessing import frames_to_tensor, pad_to_multiple
from metrics.flow.raft_streaming import look_up_correlations, make_coordinate_grid, make_window_offsets
from metrics.runtime.precision import full_float32
from metrics.runtime.weights import load_weights, require_weights_file

CONTEXT_CHANNELS = (20, 32, 44, 56)
"""Channels of the context features at levels 1 to 4."""

MATCHING_CHANNELS = 84
"""Channels of the features that are correlated, at level 3."""

SIDE_CHANNELS = 20
"""Last channels of a residual block, which have two convolutions of their own."""

NUM_CANDIDATES = 3
"""Pictures that the new frame is the mean of."""

LOOKUP_RADIUS, PYRAMID_LEVELS = 3, 4
"""Steps from the middle of a window of correlations to its sides, and sizes at which it is read."""

SMALLEST_SIDE = 113
"""Pixels, padded to 128: below, the coarsest correlations are one cell wide, and the original divides by zero."""


def load(weights: str, device: str) -> Loaded:
    """Returns the loaded feature."""
    network = AmtS()
    load_weights(network, require_weights_file(weights, "AMT-S", "amt-s.pth"), "AMT-S", entry="state_dict")
    network.eval().to(device)
    return Loaded(lambda prompt: InterpolationPass(network, device))


class InterpolationPass:
    """Errors of one video; three frames are held at most.

    Arrays:
        error: float64 [P], mean absolute difference between frame 2p + 1 and the one made from frames 2p and 2p + 2,
            in grey levels; P is 0 for frames that are too small.
        size: int64 [3], height and width of the frames, and `SMALLEST_SIDE`.
    """

    def __init__(self, network: AmtS, device: str) -> None:
        self._network, self._device = network, device
        self._held: list[Frames] = []
        self._errors, self._size = DeviceRows(np.float64), (0, 0)

    def update(self, frames: Frames) -> None:
        self._size = frames.shape[1], frames.shape[2]
        for frame in frames if min(self._size) >= SMALLEST_SIDE else ():
            self._held.append(frame.copy())
            if len(self._held) == 3:
                before, real, after = self._held
                difference = self.between(before, after) - frames_to_tensor(real[None], self._device)[0].permute(
                    1, 2, 0
                )
                self._errors.append(difference.abs().sum(dtype=torch.float64)[None])  # of whole numbers: exact
                self._held = [after]

    def arrays(self) -> Arrays:
        error = self._errors.array((0,)) / (3 * math.prod(self._size))
        return {"error": error, "size": np.array([*self._size, SMALLEST_SIDE])}

    def between(self, before: Frames, after: Frames) -> Tensor:
        """Returns the frame [H, W, 3] that the network makes between two frames, cut down to whole grey levels.

        They are floats, so that what is not finite stays so.
        """
        height, width, _ = before.shape
        pictures = pad_to_multiple(frames_to_tensor(np.stack([before, after]), self._device), 16).float() / 255
        with torch.inference_mode(), full_float32():
            made = self._network(pictures[:1], pictures[1:])[0]
        top, left = (made.shape[-2] - height) // 2, (made.shape[-1] - width) // 2
        frame: Tensor = (made[:, top : top + height, left : left + width] * 255).floor().permute(1, 2, 0)
        return frame


class AmtS(nn.Module):
    """Two frames float32 [N, 3, H, W], 0..1, to the one between them; sides are multiples of 16 from 128 on."""

    def __init__(self) -> None:
        super().__init__()
        self.feat_encoder = _MatchingEncoder()
        self.encoder = _ContextEncoder()
        level_1, level_2, level_3, level_4 = CONTEXT_CHANNELS
        self.decoder4 = _Decoder(2 * level_4, 1, level_3)
        self.decoder3 = _Decoder(3 * level_3, 4, level_2)
        self.decoder2 = _Decoder(3 * level_2, 4, level_1)
        self.decoder1 = _LastDecoder(3 * level_1, 4)
        self.update4 = _Update(level_3, 1)
        self.update3 = _Update(level_2, 2)
        self.update2 = _Update(level_1, 4)
        pictures = 3 * NUM_CANDIDATES
        self.comb_block = nn.Sequential(
            nn.Conv2d(pictures, 2 * pictures, 3, padding=1),
            nn.PReLU(2 * pictures),
            nn.Conv2d(2 * pictures, 3, 3, padding=1),
        )

    def forward(self, before: Tensor, after: Tensor) -> Tensor:
        """Returns the frame halfway between, 0..1."""
        mean = torch.stack([before, after]).mean(dim=(0, 2, 3, 4)).view(-1, 1, 1, 1)
        before, after = before - mean, after - mean
        both = torch.cat([before, after])
        correlation = Correlation(*self.feat_encoder(both).chunk(2))
        half, quarter, eighth, sixteenth = (maps.chunk(2) for maps in self.encoder(both))

        halfway = torch.full_like(sixteenth[0][:, :1], 0.5)
        step = self.decoder4(torch.cat([*sixteenth, halfway], dim=1))
        step = self.update4(step, correlation)
        step = self.decoder3(_build_decoder_input(step, *eighth), step.flows)
        step = self.update3(step, correlation)
        step = self.decoder2(_build_decoder_input(step, *quarter), step.flows)
        step = self.update2(step, correlation)
        parts = self.decoder1(_build_decoder_input(step, *half), step.flows)

        pictures = _blend_candidates(parts, before, after) + mean
        joined = pictures.view(-1, NUM_CANDIDATES, 3, *before.shape[-2:]).mean(dim=1)
        made: Tensor = (joined + self.comb_block(pictures)).clamp(0, 1)
        return made


class Correlation:
    """How well each cell of one frame fits the cells around a place in the other, by their features [N, C, h, w].

    Attributes:
        forward: by level, [N * cells of the frame before, 1, h, w of the frame after].
        backward: by level, [N * cells of the frame after, 1, h, w of the frame before].
    """

    def __init__(self, before: Tensor, after: Tensor) -> None:
        finest = _correlate_all_pairs(before, after)
        self.forward = _build_pyramid(finest, before, after)
        self.backward = _build_pyramid(finest.transpose(1, 2), after, before)

    def around(self, flows: Tensor) -> Tensor:
        """Returns the correlations around where flows from the middle [N, 4, h, w] point: forward, then backward.

        A cell halfway between the frames sees the whole way from one to the other, twice its own flow.
        """
        places, window = make_coordinate_grid(flows), make_window_offsets(LOOKUP_RADIUS, flows.device)
        both = ((self.forward, flows[:, 2:]), (self.backward, flows[:, :2]))
        return torch.cat([look_up_correlations(levels, places + 2 * flow, window) for levels, flow in both], dim=1)


def _build_pyramid(finest: Tensor, queries: Tensor, keys: Tensor) -> list[Tensor]:
    """Returns the tables of all levels. A mean of products is the product with the mean, which is quicker."""
    tables = [finest.reshape(-1, 1, *keys.shape[-2:])]
    for _ in range(1, PYRAMID_LEVELS):
        keys = functional.avg_pool2d(keys, 2)
        tables.append(_correlate_all_pairs(queries, keys).view(-1, 1, *keys.shape[-2:]))
    return tables


def _correlate_all_pairs(queries: Tensor, keys: Tensor) -> Tensor:
    """Returns the scaled products of every cell with every cell, [N, cells of the queries, cells of the keys]."""
    products: Tensor = (queries / queries.shape[1] ** 0.5).flatten(2).transpose(1, 2) @ keys.flatten(2)
    return products


class LevelEstimate(NamedTuple):
    """What is known of the new frame at one level.

    Attributes:
        flows: [N, 4, h, w], x and y to the frame before, x and y to the frame after.
        features: [N, C, h, w].
    """

    flows: Tensor
    features: Tensor


class CandidateInputs(NamedTuple):
    """What the candidates are made of, at the size of the picture.

    Attributes:
        before: flows to the frame before [N, 6, H, W], x and y of each candidate.
        after: flows to the frame after, likewise.
        masks: share of the frame before in each candidate [N, 3, H, W], 0..1.
        residuals: colours that are added to each [N, 9, H, W].
    """

    before: Tensor
    after: Tensor
    masks: Tensor
    residuals: Tensor


class _MatchingEncoder(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.conv1 = nn.Conv2d(3, 32, 7, 2, 3)
        self.layer1 = nn.Sequential(_Bottleneck(32, 32), _Bottleneck(32, 32))
        self.layer2 = nn.Sequential(_Bottleneck(32, 64), _Bottleneck(64, 64))
        self.layer3 = nn.Sequential(_Bottleneck(64, 96), _Bottleneck(96, 96))
        self.conv2 = nn.Conv2d(96, MATCHING_CHANNELS, 1)

    def forward(self, pictures: Tensor) -> Tensor:
        maps = self.layer3(self.layer2(self.layer1(instance_norm(self.conv1(pictures)).relu())))
        features: Tensor = self.conv2(maps)
        return features


class _Bottleneck(nn.Module):
    """A residual block; one that widens its maps also halves their sides."""

    def __init__(self, inputs: int, outputs: int) -> None:
        super().__init__()
        inner, stride = outputs // 4, 1 if inputs == outputs else 2
        self.conv1 = nn.Conv2d(inputs, inner, 1)
        self.conv2 = nn.Conv2d(inner, inner, 3, stride, 1)
        self.conv3 = nn.Conv2d(inner, outputs, 1)
        self.downsample = nn.Sequential(nn.Conv2d(inputs, outputs, 1, stride)) if stride > 1 else None

    def forward(self, maps: Tensor) -> Tensor:
        straight = maps if self.downsample is None else instance_norm(self.downsample(maps))
        for convolution in (self.conv1, self.conv2, self.conv3):
            maps = instance_norm(convolution(maps)).relu()
        return (straight + maps).relu()


class _ContextEncoder(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.pyramid1, self.pyramid2, self.pyramid3, self.pyramid4 = (
            nn.Sequential(_build_conv_prelu(inputs, outputs, stride=2), _build_conv_prelu(outputs, outputs))
            for inputs, outputs in zip((3, *CONTEXT_CHANNELS), CONTEXT_CHANNELS, strict=False)
        )

    def forward(self, pictures: Tensor) -> tuple[Tensor, Tensor, Tensor, Tensor]:
        """Returns the features of levels 1 to 4."""
        half = self.pyramid1(pictures)
        quarter = self.pyramid2(half)
        eighth = self.pyramid3(quarter)
        return half, quarter, eighth, self.pyramid4(eighth)


class _Decoder(nn.Module):
    """Goes one level down: flows and features of twice the size.

    Args:
        width: channels of features in the input, and of the layers inside.
        others: further channels of the input.
        features: channels of features in the output.
    """

    def __init__(self, width: int, others: int, features: int) -> None:
        super().__init__()
        self.convblock = _build_decoder_block(width, others, 4 + features)

    def forward(self, maps: Tensor, flows: Tensor | None = None) -> LevelEstimate:
        out = self.convblock(maps)
        found, features = out[:, :4], out[:, 4:]
        return LevelEstimate(found if flows is None else found + _upsample_flows(flows), features)


class _LastDecoder(nn.Module):
    def __init__(self, width: int, others: int) -> None:
        super().__init__()
        self.convblock = _build_decoder_block(width, others, 8 * NUM_CANDIDATES)

    def forward(self, maps: Tensor, flows: Tensor) -> CandidateInputs:
        widths = [2 * NUM_CANDIDATES, 2 * NUM_CANDIDATES, NUM_CANDIDATES, 3 * NUM_CANDIDATES]
        before, after, masks, residuals = self.convblock(maps).split(widths, dim=1)
        finer = _upsample_flows(flows)
        every = [flow.repeat(1, NUM_CANDIDATES, 1, 1) for flow in (finer[:, :2], finer[:, 2:])]
        return CandidateInputs(before + every[0], after + every[1], masks.sigmoid(), residuals)


class _Residual(nn.Module):
    def __init__(self, width: int) -> None:
        super().__init__()
        self.conv1, self.conv3 = _build_conv_prelu(width, width), _build_conv_prelu(width, width)
        self.conv2, self.conv4 = (
            _build_conv_prelu(SIDE_CHANNELS, SIDE_CHANNELS),
            _build_conv_prelu(SIDE_CHANNELS, SIDE_CHANNELS),
        )
        self.conv5 = nn.Conv2d(width, width, 3, padding=1)
        self.prelu = nn.PReLU(width)

    def forward(self, maps: Tensor) -> Tensor:
        inner = maps
        for whole, side in ((self.conv1, self.conv2), (self.conv3, self.conv4)):
            inner = whole(inner)
            inner = torch.cat([inner[:, :-SIDE_CHANNELS], side(inner[:, -SIDE_CHANNELS:])], dim=1)
        out: Tensor = self.prelu(maps + self.conv5(inner))
        return out


class _Update(nn.Module):
    """Corrects flows and features by the correlations where the flows point.

    It works at level 3, whose maps are `factor` times as small as those that it takes.
    """

    def __init__(self, features: int, factor: int) -> None:
        super().__init__()
        self._factor, self._leaky = factor, nn.LeakyReLU(0.1)
        self.convc1 = nn.Conv2d(2 * PYRAMID_LEVELS * (2 * LOOKUP_RADIUS + 1) ** 2, 64, 1)
        self.convf1 = nn.Conv2d(4, 40, 7, padding=3)
        self.convf2 = nn.Conv2d(40, 20, 3, padding=1)
        self.conv = nn.Conv2d(84, 68, 3, padding=1)
        self.gru = _build_two_convs(68 + 4 + features, 76)
        self.feat_head = _build_two_convs(76, features)
        self.flow_head = _build_two_convs(76, 4)

    def forward(self, step: LevelEstimate, correlation: Correlation) -> LevelEstimate:
        flows = _resize(step.flows, 1 / self._factor) / self._factor
        found = self._leaky(self.convc1(correlation.around(flows)))
        moved = self._leaky(self.convf2(self._leaky(self.convf1(flows))))
        joined = self._leaky(self.conv(torch.cat([found, moved], dim=1)))
        state = self.gru(torch.cat([joined, flows, _resize(step.features, 1 / self._factor)], dim=1))
        return LevelEstimate(
            step.flows + self._factor * _resize(self.flow_head(state), self._factor),
            step.features + _resize(self.feat_head(state), self._factor),
        )


def _build_conv_prelu(inputs: int, outputs: int, stride: int = 1) -> nn.Sequential:
    return nn.Sequential(nn.Conv2d(inputs, outputs, 3, stride, 1), nn.PReLU(outputs))


def _build_decoder_block(width: int, others: int, outputs: int) -> nn.Sequential:
    return nn.Sequential(
        _build_conv_prelu(width + others, width), _Residual(width), nn.ConvTranspose2d(width, outputs, 4, 2, 1)
    )


def _build_two_convs(inputs: int, outputs: int) -> nn.Sequential:
    return nn.Sequential(nn.Conv2d(inputs, 76, 3, padding=1), nn.LeakyReLU(0.1), nn.Conv2d(76, outputs, 3, padding=1))


def _resize(maps: Tensor, factor: float) -> Tensor:
    if factor == 1:
        return maps
    return functional.interpolate(maps, scale_factor=factor, mode="bilinear", align_corners=False)


def _upsample_flows(flows: Tensor) -> Tensor:
    """Returns flows one level down: twice the size, and twice as long in its pixels."""
    return 2 * _resize(flows, 2)


def _build_decoder_input(step: LevelEstimate, first: Tensor, second: Tensor) -> Tensor:
    """Returns the input of a decoder: what is known, and the context of both frames moved to the new one."""
    moved = [backward_warp(first, step.flows[:, :2]), backward_warp(second, step.flows[:, 2:])]
    return torch.cat([step.features, *moved, step.flows], dim=1)


def _blend_candidates(parts: CandidateInputs, before: Tensor, after: Tensor) -> Tensor:
    """Returns the candidates [N, 9, H, W], three colours each."""
    pictures = []
    for number in range(NUM_CANDIDATES):
        flow, colours = slice(2 * number, 2 * number + 2), slice(3 * number, 3 * number + 3)
        mask = parts.masks[:, number : number + 1]
        moved = mask * backward_warp(before, parts.before[:, flow]) + (1 - mask) * backward_warp(
            after, parts.after[:, flow]
        )
        pictures.append(moved + parts.residuals[:, colours])
    return torch.cat(pictures, dim=1)


def backward_warp(maps: Tensor, flow: Tensor) -> Tensor:
    """Returns maps [N, C, H, W] read bilinearly where the flow [N, 2, H, W] points; outside is as the border.

    Example: every pixel shows its right neighbour.
        >>> warped(torch.tensor([[[[1.0, 2.0, 3.0]]]]), torch.tensor([1.0, 0.0]).view(1, 2, 1, 1).expand(1, 2, 1, 3))
        tensor([[[[2., 3., 3.]]]])
    """
    height, width = maps.shape[-2:]
    down = torch.arange(height, device=maps.device).view(-1, 1)
    across = torch.arange(width, device=maps.device)
    x = (2 * (flow[:, 0] + across) + 1) / width - 1
    y = (2 * (flow[:, 1] + down) + 1) / height - 1
    grid = torch.stack([x, y], dim=-1)
    return functional.grid_sample(maps, grid, mode="bilinear", padding_mode="border", align_corners=False)
