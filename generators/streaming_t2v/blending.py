"""Randomized blending: one denoising process over a video that is too long for the network.

Section 4.3 of the paper. The video is cut into chunks that overlap. Where they do, neighbours share their noise (eq.
7), and after every step a random threshold says how many of the shared frames are the left chunk's and how many the
right one's (eq. 8), so that no seam stays in one place.

`ChunkedDenoising.lock_step` is the paper's loop. `wavefront` gives the same for videos of any length.

Example:
    >>> left, right = torch.zeros(1, 4), torch.ones(1, 4)
    >>> randomized_blending(left, right, overlap=3, threshold=1)
    (tensor([[0., 0., 1., 1.]]), tensor([[0., 1., 1., 1.]]))
    >>> spans(40, chunk=24, overlap=8)
    [(0, 24), (16, 40)]
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field, replace
from typing import Literal, Protocol

import numpy as np
import torch
from torch import Tensor

__all__ = [
    "Blending",
    "ChunkedDenoising",
    "LatentChunk",
    "SharedNoise",
    "Solver",
    "Thresholds",
    "chunk_ranges",
    "random_thresholds",
    "randomized_blending",
    "split_into_chunks",
]

Blending = Literal["paper", "released", "shared_noise", "independent"]
"""How overlapping chunks are brought together.

paper: the noisy latents are blended after each step; the left chunk keeps 0..O of the O frames (eq. 8).
released: the predicted clean latents are blended within each step; the left chunk keeps 0..O-1 of the O frames.
shared_noise: nothing is blended; overlapping frames start from and are given the same noise (ablation of fig. 4).
independent: nothing is shared at all (ablation of fig. 4).
"""

Thresholds = Callable[[int, int], int]
"""How many shared frames are the left chunk's in a step, at a boundary; boundary b is between chunks b and b + 1."""


@dataclass(frozen=True)
class LatentChunk:
    """A chunk of a video on its way through the solver.

    Attributes:
        start: number of its first frame in the video.
        latents: [C, F, h, w], noisy; within a step the clean ones predicted from them.
        noisy: within a step what `latents` were predicted from.
        previous: clean latents of the last step.
        is_last: whether this chunk ends the video.
    """

    index: int
    start: int
    latents: Tensor
    noisy: Tensor | None = None
    previous: Tensor | None = None
    is_last: bool = field(default=False, kw_only=True)


class Solver(Protocol):
    """The two halves of a denoising step, between which chunks can be blended."""

    @property
    def num_steps(self) -> int:
        """Number of steps."""

    def predict(self, chunk: LatentChunk, step: int) -> LatentChunk:
        """The chunk with the clean latents that the network predicts."""

    def advance(self, chunk: LatentChunk, step: int) -> LatentChunk:
        """The chunk with the noisy latents of the next step."""


@dataclass(frozen=True)
class SharedNoise:
    """Unit noise of which neighbouring chunks have the same in the frames they share (eq. 7).

    The paper puts the noise of the last O frames of one chunk before fresh noise for the next. Here every frame of the
    video has noise of its own in each step, which is the same in law and does not depend on the order of chunks.
    """

    seed: int

    def __call__(self, step: int, chunk: LatentChunk) -> Tensor:
        """Noise shaped like the chunk's latents; step -1 is the noise that the video starts from."""
        channels, count, *sides = chunk.latents.shape
        noise = []
        for frame in range(chunk.start, chunk.start + count):
            drawn = np.random.SeedSequence(self.key(step + 1, frame, chunk)).generate_state(1, np.uint64)
            generator = torch.Generator().manual_seed(int(drawn[0] >> 1))
            noise.append(torch.randn((channels, *sides), generator=generator))
        return torch.stack(noise, dim=1).to(chunk.latents, non_blocking=True)

    def key(self, step: int, frame: int, chunk: LatentChunk) -> tuple[int, ...]:
        """What the noise of a frame depends on."""
        return self.seed, step, frame


def random_thresholds(blending: Blending, overlap: int, seed: int) -> Thresholds:
    """Uniform thresholds that depend on seed, step and boundary only, not on the order of calls.

    Source: paper: StreamingT2V eq. 8, {0, ..., O}. released: diffusion_sdedit.py, random.randint(0, O - 1).
    """
    count = overlap + 1 if blending == "paper" else max(overlap, 1)
    return lambda step, boundary: int(np.random.default_rng((seed, step, boundary)).integers(count))


def randomized_blending(left: Tensor, right: Tensor, overlap: int, threshold: int) -> tuple[Tensor, Tensor]:
    """Two chunks [C, F, ...] that agree on the frames they share: `threshold` of the left one's, then the right one's.

    Source: StreamingT2V eq. 8.
    """
    before, shared = torch.tensor_split(left, [left.shape[1] - overlap], dim=1)
    blended = torch.cat([shared[:, :threshold], right[:, threshold:overlap]], dim=1)
    return torch.cat([before, blended], dim=1), torch.cat([blended, right[:, overlap:]], dim=1)


@dataclass(frozen=True)
class ChunkedDenoising:
    """Denoises overlapping chunks that are blended in every step."""

    solver: Solver
    blending: Blending
    overlap: int
    thresholds: Thresholds

    def lock_step(self, chunks: Iterable[LatentChunk]) -> Iterator[LatentChunk]:
        """Denoises chunks as the paper does: all of them make a step before any makes the next."""
        for step in range(self.solver.num_steps):
            chunks = list(self.step(chunks, step))
        return iter(chunks)

    def wavefront(self, chunks: Iterable[LatentChunk]) -> Iterator[LatentChunk]:
        """The same chunks as `lock_step`, bit for bit, with at most `num_steps` + 1 of them in memory.

        Steps take chunks from each other as they need them. A chunk leaves a step as soon as its right neighbour has
        made it, too: when chunk n arrives, chunk n - 1 ends its first step, chunk n - 2 its second, and so on.
        """
        for step in range(self.solver.num_steps):
            chunks = self.step(chunks, step)
        return iter(chunks)

    def step(self, chunks: Iterable[LatentChunk], step: int) -> Iterator[LatentChunk]:
        """Chunks after one more step."""
        chunks = (self.solver.predict(chunk, step) for chunk in chunks)
        if self.blending == "released":
            chunks = self.blended(chunks, step)
        chunks = (self.solver.advance(chunk, step) for chunk in chunks)
        return self.blended(chunks, step) if self.blending == "paper" else chunks

    def blended(self, chunks: Iterator[LatentChunk], step: int) -> Iterator[LatentChunk]:
        """Yields chunks that agree with their neighbours; holds one, until its right neighbour has come."""
        left = next(chunks)
        for right in chunks:
            threshold = self.thresholds(step, left.index)
            ours, theirs = randomized_blending(left.latents, right.latents, self.overlap, threshold)
            yield replace(left, latents=ours)
            left = replace(right, latents=theirs)
        yield left

    def new_frames(self, chunk: LatentChunk) -> Tensor:
        """The latents [C, F', h, w] that a finished chunk adds to the one before it."""
        return chunk.latents if chunk.index == 0 else chunk.latents[:, self.overlap :]


def split_into_chunks(frames: Iterable[Tensor], chunk: int, overlap: int) -> Iterator[LatentChunk]:
    """Yields the chunks of a stream of latent frames [C, h, w]; a tail that fills no chunk becomes a shorter one."""
    if chunk < 1 or not 0 <= 2 * overlap <= chunk:
        raise ValueError(
            f"chunks of {chunk} frames cannot overlap by {overlap}: choose an overlap from 0 to {max(chunk, 0) // 2}"
        )
    held: list[Tensor] = []
    index = 0
    for frame in frames:
        if len(held) == chunk:  # another chunk follows for certain
            yield LatentChunk(index, index * (chunk - overlap), torch.stack(held, dim=1))
            held = held[chunk - overlap :]
            index += 1
        held.append(frame)
    if held:
        yield LatentChunk(index, index * (chunk - overlap), torch.stack(held, dim=1), is_last=True)


def chunk_ranges(num_frames: int, chunk: int, overlap: int) -> list[tuple[int, int]]:
    """(first frame, end) of every chunk of a video."""
    chunks = split_into_chunks(torch.empty(num_frames, 0), chunk, overlap)
    return [(piece.start, piece.start + piece.latents.shape[1]) for piece in chunks]
