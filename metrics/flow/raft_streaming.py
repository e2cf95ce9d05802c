"""Streaming RAFT inference, which reproduces torchvision's results without its redundant work.

RAFT accounts for over 98% of the cost of MAWE. Called pair by pair, it encodes every frame twice, upsamples twelve
flows only to discard eleven, and convolves the constant context in each iteration. This module skips those
steps. Batches start at fixed frame indices and are always full, so a pair's flow depends neither on how the frames are
chunked nor on the video's length.

This is the implementation for GPUs and for half precision. In float32 on a CPU, `RaftFlow` hands the work to
`metrics.flow.cpu_stream`.

Source: Teed and Deng, RAFT (arXiv:2003.12039), section 3 and appendix B; torchvision `models/optical_flow/raft.py`.
"""

from __future__ import annotations

import warnings
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from types import MappingProxyType
from typing import TYPE_CHECKING

import torch
from torch import Tensor
from torch.nn import functional

from metrics.errors import SettingError
from metrics.flow.api import FlowPairs, FlowStream
from metrics.flow.cpu_raft import CpuRaft
from metrics.flow.cpu_stream import CpuRaftStream, FlowCache
from metrics.flow.gru_weights import GruWeights, split_gru_weights
from metrics.runtime.precision import full_float32, has_native_bfloat16

if TYPE_CHECKING:
    from torchvision.models.optical_flow import RAFT

PRECISIONS = MappingProxyType({"float32": None, "tf32": None, "bfloat16": torch.bfloat16, "float16": torch.float16})
"""The autocast dtype of each precision. "float32" matches the reference; the others are faster but differ."""

PAIRS_PER_BATCH = 8
"""Maximum number of frame pairs per batch."""

MAX_SAMPLER_BATCH = 65_535
"""Largest batch that cuDNN accepts in `grid_sample`. The correlation lookup has one batch entry per pair and cell.

Source: pytorch/pytorch issue 88380.
"""

CELL_SIDE = 8
"""Side in pixels of the image square that one cell (spatial position) of RAFT's feature maps covers."""

MAX_CPU_BATCHED_PIXELS = 128 * 128
"""Largest frame, in pixels, that is batched on a CPU. Up to this size, operator overhead dominates."""

SLOW_BFLOAT16_WARNING = (
    "this CPU has no bfloat16 instructions, so optical flow in bfloat16 is several times slower than in float32, and "
    'less accurate: set `flow_precision` to "float32"'
)


class RaftFlow:
    """A flow estimator that calls the submodules of a RAFT directly to avoid redundant work.

    Attributes:
        uses_cpu_path: Whether `metrics.flow.cpu_raft` computes the flow. Threads may then share this estimator.
    """

    def __init__(self, model: RAFT, device: str = "cpu", precision: str = "float32", updates: int = 12) -> None:
        """Wrap a torchvision RAFT. `updates` is the number of refinement iterations."""
        if precision not in PRECISIONS:
            raise SettingError(f"unknown flow precision {precision!r}: choose one of {', '.join(PRECISIONS)}")
        self.device = device
        self._precision = precision
        self._model = model.to(device).eval()
        self._updates = updates
        self.smallest_side = 8 * 2**model.corr_block.num_levels  # in pixels: the coarsest level keeps 2 x 2 cells
        self._grus = [_ContextFreeGru(weights) for weights in split_gru_weights(model)]
        on_cpu = torch.device(device).type == "cpu"
        self.uses_cpu_path = on_cpu and precision == "float32"
        self._cpu_network = CpuRaft(model, updates) if self.uses_cpu_path else None
        self._first_flows = FlowCache()
        if on_cpu and precision == "bfloat16" and not has_native_bfloat16():
            warnings.warn(SLOW_BFLOAT16_WARNING, stacklevel=2)

    def stream(self) -> FlowStream:
        """Return a fresh stream for one video."""
        return _LazyStream(self._open_stream)

    def estimate_pair(self, frames: Tensor) -> Tensor:
        """Return the flow, float32 [2, H, W], between two frames, uint8 [2, 3, H, W], outside any video."""
        _check_size(frames, self)
        if self._cpu_network is None:
            (pairs,) = _RaftStream(self, self._precision, pairs_per_batch=1).push(frames)
            return pairs.flow[0]
        with full_float32():
            first, second = (self._cpu_network.encode(frame[None]) for frame in frames)
            return self._cpu_network.flow(frames[:1], first, second)[0]

    def _open_stream(self, frames: Tensor) -> FlowStream:
        """Return the stream that suits the device, the precision and the size of a video's frames."""
        _check_size(frames, self)
        if self._cpu_network is None:
            return _RaftStream(self, self._precision, _pairs_per_batch(frames))
        return CpuRaftStream(self._cpu_network, self._first_flows, _pairs_per_batch(frames))

    def encode(self, frames: Tensor) -> Tensor:
        """Encode frames [N, 3, H, W] in -1..1 to the features [N, C, H/8, W/8] for the correlation volume."""
        features: Tensor = self._model.feature_encoder(frames)
        return features

    def flow(self, frames: Tensor, features: Tensor, next_features: Tensor) -> Tensor:
        """Return the flow, float32 [N, 2, H, W], from each of the frames [N, 3, H, W] in -1..1 to its next frame."""
        model = self._model
        self._correlate(features, next_features)
        hidden, context = self._context(frames)
        context_terms = [gru.context_terms(context) for gru in self._grus]
        start = make_coordinate_grid(features)
        coordinates = start
        window = make_window_offsets(model.corr_block.radius, frames.device)
        for _ in range(self._updates):
            correlations = look_up_correlations(model.corr_block.corr_pyramid, coordinates, window)
            motion = model.update_block.motion_encoder(coordinates - start, correlations)
            for gru, terms in zip(self._grus, context_terms, strict=True):
                hidden = gru.step(hidden, motion, terms)
            coordinates = coordinates + model.update_block.flow_head(hidden)
        model.corr_block.corr_pyramid = []  # free it: about 0.3 GB at 720 x 720
        mask = None if model.mask_predictor is None else model.mask_predictor(hidden)
        with torch.autocast(frames.device.type, enabled=False):  # only the network runs in half precision
            return upsample(coordinates - start, mask)

    def _correlate(self, features: Tensor, next_features: Tensor) -> None:
        """Build the correlation pyramid. Scaling the features is cheaper than scaling the correlation volume."""
        n, channels, height, width = features.shape
        scaled = (features.float() * channels**-0.5).flatten(2).transpose(1, 2)
        with torch.autocast(features.device.type, enabled=False):  # only the network runs in half precision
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
    """A convolutional GRU on (context, motion) inputs that computes the context's contribution only once."""

    def __init__(self, weights: GruWeights) -> None:
        convolve = partial(functional.conv2d, padding=weights.padding)
        self._context = partial(convolve, weight=weights.context, bias=weights.bias)
        self._gates = partial(convolve, weight=weights.gates)
        self._candidate = partial(convolve, weight=weights.candidate)
        self._hidden = len(weights.candidate)

    def context_terms(self, context: Tensor) -> tuple[Tensor, Tensor]:
        """Return the contribution of the context and the biases to the gates and to the candidate state."""
        terms = self._context(context)
        return terms[:, : 2 * self._hidden], terms[:, 2 * self._hidden :]

    def step(self, hidden: Tensor, motion: Tensor, terms: tuple[Tensor, Tensor]) -> Tensor:
        """Return the next hidden state."""
        gates = self._gates(torch.cat([hidden, motion], dim=1)).add_(terms[0]).sigmoid_()
        update, reset = gates.chunk(2, dim=1)
        candidate = self._candidate(torch.cat([reset * hidden, motion], dim=1))
        return torch.lerp(hidden, candidate.add_(terms[1]).tanh_(), update)


def look_up_correlations(pyramid: Sequence[Tensor], places: Tensor, window: Tensor) -> Tensor:
    """Sample a window of correlations around each cell's target, [N, levels * k * k, h, w], with zero padding.

    torchvision's own function copies the window offsets to the device in every iteration.

    Args:
        pyramid: correlations [N * h * w, 1, H, W] of every cell, each level half the size of the one before.
        places: x and y [N, 2, h, w], in cells of the first level.

    Source: RAFT, section 3.2 (correlation lookup).
    """
    n, _, height, width = places.shape
    centers = places.permute(0, 2, 3, 1).reshape(-1, 1, 1, 2)
    samples = []
    for level in pyramid:
        x, y = (centers + window).unbind(dim=-1)
        rows, columns = level.shape[-2:]
        grid = torch.stack([2 * x / (columns - 1) - 1, 2 * y / (rows - 1) - 1], dim=-1)
        samples.append(_sample(level, grid).view(n, height, width, -1))
        centers = centers / 2
    return torch.cat(samples, dim=-1).permute(0, 3, 1, 2).contiguous()


def _sample(maps: Tensor, grid: Tensor) -> Tensor:
    """Apply `grid_sample`, in several calls if a single pair has more cells than cuDNN accepts (from 2048 x 2048)."""
    batches = [slice(start, start + MAX_SAMPLER_BATCH) for start in range(0, len(maps), MAX_SAMPLER_BATCH)]
    parts = [functional.grid_sample(maps[batch], grid[batch], align_corners=True) for batch in batches]
    return parts[0] if len(parts) == 1 else torch.cat(parts)


def make_window_offsets(radius: int, device: torch.device) -> Tensor:
    """Return the (x, y) offsets of a lookup window, float32 [2 r + 1, 2 r + 1, 2]. x varies along the first axis."""
    steps = torch.arange(-radius, radius + 1, dtype=torch.float32, device=device)
    return torch.stack(torch.meshgrid(steps, steps, indexing="ij"), dim=-1)


def make_coordinate_grid(maps: Tensor) -> Tensor:
    """Return the x and y of every cell of maps [N, C, h, w], float32 [N, 2, h, w]."""
    n, _, height, width = maps.shape
    x = torch.arange(width, dtype=torch.float32, device=maps.device).expand(height, width)
    y = torch.arange(height, dtype=torch.float32, device=maps.device)[:, None].expand(height, width)
    return torch.stack([x, y]).expand(n, -1, -1, -1)


def upsample(flow: Tensor, mask: Tensor | None) -> Tensor:
    """Upsample a flow [N, 2, h, w] by 8, and scale the vectors to the new resolution.

    Args:
        mask: [N, 9 * 64, h, w], logits of each fine pixel's weights over its cell's 3 x 3 neighborhood; without it
            the flow is interpolated.

    Source: RAFT, appendix B (convex upsampling).
    """
    n, _, height, width = flow.shape
    if mask is None:
        return 8 * functional.interpolate(flow, scale_factor=8, mode="bilinear", align_corners=True)
    weights = mask.float().view(n, 9, 8, 8, height, width).softmax(dim=1)
    neighbors = functional.unfold(8 * flow, kernel_size=3, padding=1).view(n, 2, 9, height, width)
    fine = torch.einsum("nkabhw,nckhw->nchawb", weights, neighbors)
    return fine.reshape(n, 2, 8 * height, 8 * width)


class _LazyStream:
    """A stream that is opened when the first frames arrive, because it depends on their size."""

    def __init__(self, open_stream: Callable[[Tensor], FlowStream]) -> None:
        self._open_stream = open_stream
        self._stream: FlowStream | None = None

    def push(self, frames: Tensor) -> Iterator[FlowPairs]:
        if self._stream is None:
            self._stream = self._open_stream(frames)
        yield from self._stream.push(frames)

    def flush(self) -> Iterator[FlowPairs]:
        if self._stream is not None:
            yield from self._stream.flush()


class _RaftStream:
    """The flow computation for one video. Every frame is encoded once, and pairs are processed in fixed batches."""

    def __init__(self, network: RaftFlow, precision: str, pairs_per_batch: int) -> None:
        self._network = network
        self._precision = precision
        self._batch = pairs_per_batch
        self._frames: list[Tensor] = []
        self._features: Tensor | None = None  # features of the last encoded frame

    def push(self, frames: Tensor) -> Iterator[FlowPairs]:
        for frame in frames:
            self._frames.append(frame)
            if len(self._frames) == self._batch + 1:
                yield from self._run()

    def flush(self) -> Iterator[FlowPairs]:
        """Pad the last batch by repeating its last frame, because the batch size can affect rounding."""
        remaining = len(self._frames) - 1
        self._frames += self._frames[-1:] * (self._batch - remaining)
        if remaining <= 0:
            return
        for pairs in self._run():
            yield FlowPairs(pairs.left[:remaining], pairs.right[:remaining], pairs.flow[:remaining])
            remaining -= len(pairs.flow)
            if remaining <= 0:
                return

    def _run(self) -> Iterator[FlowPairs]:
        frame_batch = torch.stack(self._frames)
        self._frames = self._frames[-1:]
        half = PRECISIONS[self._precision]
        with (
            torch.inference_mode(),
            full_float32(allow_tf32=self._precision == "tf32"),
            torch.autocast(frame_batch.device.type, dtype=half, enabled=half is not None),
        ):
            results = list(
                self._estimate_pairs(frame_batch)
            )  # evaluate here, so that the caller runs outside these contexts
        yield from results

    def _estimate_pairs(self, frame_batch: Tensor) -> Iterator[FlowPairs]:
        """Yield all pairs of these frames, halving the batch for as long as the device runs out of memory."""
        try:
            flow, self._features = self._estimate_flow(frame_batch)
        except torch.OutOfMemoryError:
            if len(frame_batch) == 2:
                raise
            torch.cuda.empty_cache()
            self._batch = max(1, (len(frame_batch) - 1) // 2)
        else:
            yield FlowPairs(frame_batch[:-1], frame_batch[1:], flow)
            return
        size = self._batch  # the recursive calls may reduce `self._batch` further
        for first in range(0, len(frame_batch) - 1, size):
            yield from self._estimate_pairs(frame_batch[first : first + size + 1])

    def _estimate_flow(self, frame_batch: Tensor) -> tuple[Tensor, Tensor]:
        """Return the flow of every pair of the buffered frames, and the features of the last frame."""
        images = frame_batch.float().div_(127.5).sub_(1)
        new_images = images if self._features is None else images[1:]
        encoded = self._network.encode(new_images)
        features = encoded if self._features is None else torch.cat([self._features, encoded])
        flow = self._network.flow(images[:-1], features[:-1], features[1:])
        return flow, features[-1:]


def _check_size(frames: Tensor, network: RaftFlow) -> None:
    height, width = frames.shape[-2:]
    if height % 8 or width % 8 or min(height, width) < network.smallest_side:
        raise SettingError(
            f"this RAFT needs frame sides divisible by 8 and of at least {network.smallest_side} pixels, "
            f"not {height} x {width}: set `size` (for mawe_fast, `flow_size`) accordingly"
        )


def _pairs_per_batch(frames: Tensor) -> int:
    """Return the number of frame pairs that go through the network together."""
    pixels = frames.shape[-2] * frames.shape[-1]
    if not frames.is_cuda and pixels > MAX_CPU_BATCHED_PIXELS:
        return 1
    cells = pixels // CELL_SIDE**2
    return max(1, min(PAIRS_PER_BATCH, MAX_SAMPLER_BATCH // cells))
