"""The randomized blending API before 0.3.0, implemented with `ChunkedDenoising`."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from typing import Protocol, get_args

import numpy as np
from torch import Tensor

from generators.streaming_t2v.ablations import IndependentNoise
from generators.streaming_t2v.blending import (
    Blending,
    ChunkedDenoising,
    LatentChunk,
    SharedNoise,
    Thresholds,
    randomized_blending,
    split_into_chunks,
)


class ChunkDenoiser(Protocol):
    """A denoising step in two parts that return tensors."""

    @property
    def num_steps(self) -> int:
        """The number of denoising steps."""

    def predict(self, chunk: LatentChunk, step: int) -> Tensor:
        """Return the predicted clean latents."""

    def advance(self, chunk: LatentChunk, predicted: Tensor, step: int) -> Tensor:
        """Return the noisy latents of the next step."""


@dataclass(frozen=True)
class RandomThresholds:
    """Uniform thresholds in `range(count)` that depend only on the seed, the step and the boundary."""

    seed: int
    count: int

    def __call__(self, step: int, boundary: int) -> int:
        return int(np.random.default_rng((self.seed, step, boundary)).integers(self.count))


@dataclass(frozen=True)
class FrameNoise:
    """Noise that overlapping chunks share, unless `per_chunk` is set."""

    seed: int
    per_chunk: bool = False

    def __call__(self, step: int, chunk: LatentChunk) -> Tensor:
        noise = IndependentNoise(self.seed) if self.per_chunk else SharedNoise(self.seed)
        return noise(step, chunk)


@dataclass(frozen=True)
class Blender:
    """Denoises chunks and blends their overlaps. The step methods modify the chunks in place."""

    denoiser: ChunkDenoiser
    mode: Blending
    overlap: int
    thresholds: Thresholds

    def __post_init__(self) -> None:
        if self.mode not in get_args(Blending):
            raise ValueError(f"blending = {self.mode!r} is not one of {', '.join(get_args(Blending))}")

    # LatentChunk is frozen now, so these methods write to its instance dictionary.

    def propose(self, chunk: LatentChunk, step: int) -> None:
        """Compute the output of a step before blending."""
        predicted = self.denoiser.predict(chunk, step)
        if self.mode == "released":
            vars(chunk).update(proposal=predicted)
        else:
            vars(chunk).update(proposal=self.denoiser.advance(chunk, predicted, step), previous=predicted)

    def agree(self, left: LatentChunk, right: LatentChunk, step: int) -> None:
        """Blend the proposals of two neighbors in the frames that they share."""
        if self.mode in ("paper", "released") and self.overlap:
            threshold = self.thresholds(step, left.index)
            blended = randomized_blending(vars(left)["proposal"], vars(right)["proposal"], self.overlap, threshold)
            vars(left).update(proposal=blended[0])
            vars(right).update(proposal=blended[1])

    def commit(self, chunk: LatentChunk, step: int) -> None:
        """Complete a step with the blended proposal."""
        proposal = vars(chunk)["proposal"]
        if self.mode == "released":
            vars(chunk).update(latents=self.denoiser.advance(chunk, proposal, step), previous=proposal)
        else:
            vars(chunk).update(latents=proposal)

    def emit(self, chunk: LatentChunk) -> Tensor:
        """Return the frames that a finished chunk adds to the previous one."""
        return chunk.latents if chunk.index == 0 else chunk.latents[:, self.overlap :]


@dataclass(frozen=True)
class _DenoiserAsSolver:
    denoiser: ChunkDenoiser

    @property
    def num_steps(self) -> int:
        return self.denoiser.num_steps

    def predict(self, chunk: LatentChunk, step: int) -> LatentChunk:
        return replace(chunk, latents=self.denoiser.predict(chunk, step), noisy=chunk.latents)

    def advance(self, chunk: LatentChunk, step: int) -> LatentChunk:
        assert chunk.noisy is not None
        latents = self.denoiser.advance(replace(chunk, latents=chunk.noisy), chunk.latents, step)
        return replace(chunk, latents=latents, previous=chunk.latents)


def _as_denoising(blender: Blender) -> ChunkedDenoising:
    return ChunkedDenoising(_DenoiserAsSolver(blender.denoiser), blender.mode, blender.overlap, blender.thresholds)


def wavefront(chunks: Iterable[LatentChunk], blender: Blender) -> Iterator[Tensor]:
    """Yield the new frames of each finished chunk, holding at most `num_steps + 1` chunks."""
    return map(blender.emit, _as_denoising(blender).wavefront(chunks))


def lock_step(chunks: Iterable[LatentChunk], blender: Blender) -> Iterator[Tensor]:
    """Yield the same frames as `wavefront`, but advance all chunks one step at a time."""
    return map(blender.emit, _as_denoising(blender).lock_step(chunks))


def check_overlap(chunk: int, overlap: int) -> None:
    """Raise ValueError unless `0 <= overlap <= chunk / 2`."""
    list(split_into_chunks((), chunk, overlap))
