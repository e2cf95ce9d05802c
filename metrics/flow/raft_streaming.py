"""RAFT over a stream of frames: torchvision's modules, its numbers, about two thirds of its work.

RAFT is over 98 % of the cost of MAWE. Called pair by pair it encodes every frame twice, upsamples twelve flows of which
eleven are thrown away, and convolves the context, which never changes, in each of its twelve updates. None of that
changes the result, so none of it is done here. Batches lie at fixed places of the video and are always full, so a
pair's flow depends neither on how the video was cut into pushes nor on where it ends.

Source: Teed and Deng, RAFT (arXiv:2003.12039), section 3 and appendix B; torchvision `models/optical_flow/raft.py`.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from types import MappingProxyType
from typing import TYPE_CHECKING, Any

import torch
from torch import Tensor, nn
from torch.nn import functional

from metrics.errors import SettingError
from metrics.flow.api import FlowPairs
from metrics.runtime.precision import full_float32

if TYPE_CHECKING:
    from torchvision.models.optical_flow import RAFT

PRECISIONS = MappingProxyType({"float32": None, "tf32": None, "bfloat16": torch.bfloat16, "float16": torch.float16})
"""Arithmetic of the networks: "float32" is the parity setting, the others are faster and move the flow."""

PAIRS_PER_BATCH = 8
"""Pairs that go through a network together, where that pays."""

MAX_SAMPLER_BATCH = 65_535
"""Largest batch that cuDNN accepts in `grid_sample`. The correlation lookup has one batch entry per pair and cell.

Source: pytorch/pytorch issue 88380.
"""

CELL_SIDE = 8
"""Side of the square of pixels that one cell of RAFT's feature maps covers."""

MAX_CPU_BATCHED_PIXELS = 128 * 128
"""Largest frame, in pixels, whose pairs are batched on a CPU: there, calling an operator costs more than its work."""


class RaftFlow:
    """A RAFT network as a flow estimator: its parts, called in an order that does no work twice."""

    def __init__(self, model: RAFT, device: str = "cpu", precision: str = "float32", updates: int = 12) -> None:
        """Takes any RAFT of torchvision; `updates` is how often the flow of a pair is updated."""
        if precision not in PRECISIONS:
            raise SettingError(f"no flow precision is called {precision!r}: choose one of {', '.join(PRECISIONS)}")
        self.device, self._precision = device, precision
        self._model, self._updates = model.to(device).eval(), updates
        self.smallest_side = 8 * 2**model.corr_block.num_levels  # in pixels: the coarsest level keeps 2 x 2 cells
        block = model.update_block
        context = block.recurrent_block.convgru1.convz.in_channels - block.hidden_state_size
        context -= block.motion_encoder.out_channels
        grus = [block.recurrent_block.convgru1]
        if isinstance(block.recurrent_block.convgru2, nn.Module):
            grus.append(block.recurrent_block.convgru2)
        self._grus = [_ContextFreeGru(gru, block.hidden_state_size, context) for gru in grus]

    def stream(self) -> _RaftStream:
        return _RaftStream(self, self._precision)

    def encode(self, frames: Tensor) -> Tensor:
        """Returns the features [N, C, H/8, W/8] that are correlated, of frames [N, 3, H, W] in -1..1."""
        features: Tensor = self._model.feature_encoder(frames)
        return features

    def flow(self, frames: Tensor, features: Tensor, next_features: Tensor) -> Tensor:
        """Returns the flow float32 [N, 2, H, W] from frames [N, 3, H, W] in -1..1 to those that follow them."""
        model = self._model
        self._correlate(features, next_features)
        hidden, context = self._context(frames)
        steady = [gru.context_terms(context) for gru in self._grus]
        start = make_coordinate_grid(features)
        coordinates, window = start, make_window_offsets(model.corr_block.radius, frames.device)
        for _ in range(self._updates):
            looked_up = look_up_correlations(model.corr_block.corr_pyramid, coordinates, window)
            motion = model.update_block.motion_encoder(coordinates - start, looked_up)
            for gru, terms in zip(self._grus, steady, strict=True):
                hidden = gru.step(hidden, motion, terms)
            coordinates = coordinates + model.update_block.flow_head(hidden)
        model.corr_block.corr_pyramid = []  # a third of a gigabyte at 720 x 720
        mask = None if model.mask_predictor is None else model.mask_predictor(hidden)
        with torch.autocast(frames.device.type, enabled=False):  # half precision is for the network, not for the flow
            return upsample(coordinates - start, mask)

    def _correlate(self, features: Tensor, next_features: Tensor) -> None:
        """Fills the correlation block's pyramid; one factor is scaled instead of the whole volume."""
        n, channels, height, width = features.shape
        scaled = (features.float() * channels**-0.5).flatten(2).transpose(1, 2)
        with torch.autocast(features.device.type, enabled=False):  # half precision is for the network alone
            volume = torch.matmul(scaled, next_features.float().flatten(2)).view(n * height * width, 1, height, width)
        pyramid = [volume]
        for _ in range(self._model.corr_block.num_levels - 1):
            pyramid.append(functional.avg_pool2d(pyramid[-1], kernel_size=2, stride=2))
        self._model.corr_block.corr_pyramid = pyramid

    def _context(self, frames: Tensor) -> tuple[Tensor, Tensor]:
        encoded: Tensor = self._model.context_encoder(frames)
        size = self._model.update_block.hidden_state_size
        return torch.tanh(encoded[:, :size]), functional.relu(encoded[:, size:])


class _ContextFreeGru:
    """A convolutional GRU whose input is (context, motion), with the context's share of each convolution set apart.

    A convolution of concatenated inputs is the sum of convolutions of its parts, and the context is the same in every
    update: its terms are computed once. The two gates that read the same input become one convolution.
    """

    def __init__(self, gru: Any, hidden: int, context: int) -> None:
        of_context, of_motion = slice(hidden, hidden + context), slice(hidden + context, None)
        self._padding = gru.convz.padding
        convolutions = (gru.convz, gru.convr, gru.convq)
        self._context_weight = torch.cat([c.weight.detach()[:, of_context] for c in convolutions])
        self._bias = torch.cat([c.bias.detach() for c in convolutions])
        zrq = [torch.cat([c.weight.detach()[:, :hidden], c.weight.detach()[:, of_motion]], dim=1) for c in convolutions]
        self._gates_weight, self._candidate_weight = torch.cat(zrq[:2]), zrq[2].contiguous()
        self._hidden = hidden

    def context_terms(self, context: Tensor) -> tuple[Tensor, Tensor]:
        """Returns what the context and the biases add to both gates and to the candidate."""
        terms = functional.conv2d(context, self._context_weight, self._bias, padding=self._padding)
        return terms[:, : 2 * self._hidden], terms[:, 2 * self._hidden :]

    def step(self, hidden: Tensor, motion: Tensor, terms: tuple[Tensor, Tensor]) -> Tensor:
        """Returns the next hidden state."""
        gates_input = torch.cat([hidden, motion], dim=1)
        gates = functional.conv2d(gates_input, self._gates_weight, padding=self._padding).add_(terms[0]).sigmoid_()
        update, reset = gates.chunk(2, dim=1)
        candidate_input = torch.cat([reset * hidden, motion], dim=1)
        candidate = functional.conv2d(candidate_input, self._candidate_weight, padding=self._padding)
        return torch.lerp(hidden, candidate.add_(terms[1]).tanh_(), update)


def look_up_correlations(pyramid: Sequence[Tensor], places: Tensor, window: Tensor) -> Tensor:
    """Returns the correlations in a window around a place for every cell, [N, levels * k * k, h, w]; 0 outside.

    torchvision's own function sends its window to the device anew in every update.

    Args:
        pyramid: correlations [N * h * w, 1, H, W] of every cell, each level half the size of the one before.
        places: x and y [N, 2, h, w], in cells of the first level.

    Source: RAFT, section 3.2 (correlation lookup).
    """
    n, _, height, width = places.shape
    middle = places.permute(0, 2, 3, 1).reshape(-1, 1, 1, 2)
    found = []
    for level in pyramid:
        x, y = (middle + window).unbind(dim=-1)
        rows, columns = level.shape[-2:]
        grid = torch.stack([2 * x / (columns - 1) - 1, 2 * y / (rows - 1) - 1], dim=-1)
        found.append(_sample(level, grid).view(n, height, width, -1))
        middle = middle / 2
    return torch.cat(found, dim=-1).permute(0, 3, 1, 2).contiguous()


def _sample(maps: Tensor, grid: Tensor) -> Tensor:
    """Applies `grid_sample`, in several calls if a single pair has more cells than cuDNN accepts (from 2048 x 2048)."""
    batches = [slice(start, start + MAX_SAMPLER_BATCH) for start in range(0, len(maps), MAX_SAMPLER_BATCH)]
    parts = [functional.grid_sample(maps[batch], grid[batch], align_corners=True) for batch in batches]
    return parts[0] if len(parts) == 1 else torch.cat(parts)


def make_window_offsets(radius: int, device: torch.device) -> Tensor:
    """Returns the x and y of the cells around a place, float32 [2 r + 1, 2 r + 1, 2], x changing by row."""
    steps = torch.arange(-radius, radius + 1, dtype=torch.float32, device=device)
    return torch.stack(torch.meshgrid(steps, steps, indexing="ij"), dim=-1)


def make_coordinate_grid(maps: Tensor) -> Tensor:
    """Returns the x and y of every cell of maps [N, C, h, w], float32 [N, 2, h, w]."""
    n, _, height, width = maps.shape
    x = torch.arange(width, dtype=torch.float32, device=maps.device).expand(height, width)
    y = torch.arange(height, dtype=torch.float32, device=maps.device)[:, None].expand(height, width)
    return torch.stack([x, y]).expand(n, -1, -1, -1)


def upsample(flow: Tensor, mask: Tensor | None) -> Tensor:
    """Returns a flow [N, 2, h, w] at eight times its size, in pixels of that size.

    Args:
        mask: [N, 9 * 64, h, w], logits of each fine pixel's weights over its cell's 3 x 3 neighbourhood; without it
            the flow is interpolated.

    Source: RAFT, appendix B (convex upsampling).
    """
    n, _, height, width = flow.shape
    if mask is None:
        return 8 * functional.interpolate(flow, scale_factor=8, mode="bilinear", align_corners=True)
    weights = mask.float().view(n, 9, 8, 8, height, width).softmax(dim=1)
    neighbours = functional.unfold(8 * flow, kernel_size=3, padding=1).view(n, 2, 9, height, width)
    fine = torch.einsum("nkabhw,nckhw->nchawb", weights, neighbours)
    return fine.reshape(n, 2, 8 * height, 8 * width)


class _RaftStream:
    """Flow of one video: every frame is encoded once, pairs go through the network in fixed batches."""

    def __init__(self, network: RaftFlow, precision: str) -> None:
        self._network, self._precision = network, precision
        self._batch = 0  # pairs, known when the first frame is
        self._frames: list[Tensor] = []
        self._features: Tensor | None = None  # of the last frame that was encoded

    def push(self, frames: Tensor) -> Iterator[FlowPairs]:
        if not self._batch:
            _check_size(frames, self._network)
            self._batch = _pairs_per_batch(frames)
        for frame in frames:
            self._frames.append(frame)
            if len(self._frames) == self._batch + 1:
                yield from self._run()

    def flush(self) -> Iterator[FlowPairs]:
        """Fills the last batch with its last frame: networks may round differently in batches of another size."""
        missing = len(self._frames) - 1
        self._frames += self._frames[-1:] * (self._batch - missing)
        for pairs in self._run() if missing > 0 else ():
            yield FlowPairs(pairs.left[:missing], pairs.right[:missing], pairs.flow[:missing])
            missing -= len(pairs.flow)
            if missing <= 0:
                return

    def _run(self) -> Iterator[FlowPairs]:
        held = torch.stack(self._frames)
        self._frames = self._frames[-1:]
        half = PRECISIONS[self._precision]
        with (
            torch.inference_mode(),
            full_float32(allow_tf32=self._precision == "tf32"),
            torch.autocast(held.device.type, dtype=half, enabled=half is not None),
        ):
            found = list(self._pairs(held))  # inside, so that whoever reads the pairs keeps an arithmetic of its own
        yield from found

    def _pairs(self, held: Tensor) -> Iterator[FlowPairs]:
        """Yields all pairs of these frames, halving the batch for as long as the device runs out of memory."""
        try:
            flow, self._features = self._flow(held)
        except torch.OutOfMemoryError:
            if len(held) == 2:
                raise
            torch.cuda.empty_cache()
            self._batch = max(1, (len(held) - 1) // 2)
        else:
            yield FlowPairs(held[:-1], held[1:], flow)
            return
        size = self._batch  # which may shrink further on the way
        for first in range(0, len(held) - 1, size):
            yield from self._pairs(held[first : first + size + 1])

    def _flow(self, held: Tensor) -> tuple[Tensor, Tensor]:
        """Returns the flow of every pair of the held frames, and the features of the last frame."""
        pictures = held.float().div_(127.5).sub_(1)
        fresh = pictures if self._features is None else pictures[1:]
        encoded = self._network.encode(fresh)
        features = encoded if self._features is None else torch.cat([self._features, encoded])
        flow = self._network.flow(pictures[:-1], features[:-1], features[1:])
        return flow, features[-1:]


def _check_size(frames: Tensor, network: RaftFlow) -> None:
    height, width = frames.shape[-2:]
    if height % 8 or width % 8 or min(height, width) < network.smallest_side:
        raise SettingError(
            f"this RAFT needs frame sides divisible by 8 and of at least {network.smallest_side} pixels, "
            f"not {height} x {width}: set `size` to such a number"
        )


def _pairs_per_batch(frames: Tensor) -> int:
    """Returns the number of frame pairs that go through the network together."""
    pixels = frames.shape[-2] * frames.shape[-1]
    if not frames.is_cuda and pixels > MAX_CPU_BATCHED_PIXELS:
        return 1
    cells = pixels // CELL_SIDE**2
    return max(1, min(PAIRS_PER_BATCH, MAX_SAMPLER_BATCH // cells))
