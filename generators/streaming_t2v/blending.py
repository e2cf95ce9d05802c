"""Randomized blending: a single denoising process over a video that is too long for the network.

See section 4.3 of the paper. The video is split into overlapping chunks, and neighboring chunks share their noise in
the overlap (eq. 7). After every step, a random threshold decides how many of the overlapping frames are taken from the
left chunk and how many from the right one (eq. 8). The seam therefore never stays in one place.

`ChunkedDenoising.lock_step` is the paper's loop. `wavefront` computes the same result in constant memory.

Example:
    >>> left, right = torch.zeros(1, 4), torch.ones(1, 4)
    >>> randomized_blending(left, right, overlap=3, threshold=1)
    (tensor([[0., 0., 1., 1.]]), tensor([[0., 1., 1., 1.]]))
    >>> chunk_ranges(40, chunk=24, overlap=8)
    [(0, 24), (16, 40)]
"""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field, replace
from typing import Literal, Protocol

import numpy as np
import torch
from torch import Tensor

from generators.transfer import copy_to

Blending = Literal["paper", "released", "shared_noise", "independent"]
"""The way in which overlapping chunks are blended. O is the number of overlapping frames.

paper: the noisy latents are blended after each step; the left chunk keeps 0..O frames (eq. 8).
released: the predicted clean latents are blended within each step, as in the official code; the left chunk keeps
    0..O-1 frames.
shared_noise: no blending, but overlapping frames get the same noise (ablation in fig. 4).
independent: no blending and no shared noise (ablation in fig. 4).
"""

Thresholds = Callable[[int, int], int]
"""Function (step, boundary) -> number of overlapping frames taken from the left chunk.

Boundary b lies between chunks b and b + 1.
"""


@dataclass(frozen=True)
class LatentChunk:
    """The state of one chunk during denoising.

    Attributes:
        start: index of the chunk's first frame in the video.
        latents: [C, F, h, w]. These are the noisy latents between steps, and the predicted clean latents within a step.
        noisy: within a step, the noisy latents from which `latents` were predicted.
        previous: the clean latents predicted in the previous step.
        is_last: True for the last chunk of the video.
    """

    index: int
    start: int
    latents: Tensor
    noisy: Tensor | None = None
    previous: Tensor | None = None
    is_last: bool = field(default=False, kw_only=True)


class Solver(Protocol):
    """A denoising step split into two halves, so that chunks can be blended in between."""

    @property
    def num_steps(self) -> int:
        """The number of denoising steps."""

    def predict(self, chunk: LatentChunk, step: int) -> LatentChunk:
        """Return the chunk with the clean latents that the network predicts."""

    def advance(self, chunk: LatentChunk, step: int) -> LatentChunk:
        """Return the chunk with the noisy latents for the next step."""


@dataclass(frozen=True)
class SharedNoise:
    """Standard normal noise that is identical in the overlapping frames of neighboring chunks (eq. 7).

    The paper concatenates the noise of one chunk's last O frames with fresh noise for the next chunk. Here the noise is
    seeded per frame and step instead. This has the same distribution and does not depend on the order of the chunks.
    """

    seed: int

    def __call__(self, step: int, chunk: LatentChunk) -> Tensor:
        """Return noise in the shape of the chunk's latents. Step -1 gives the initial noise."""
        channels, count, *sides = chunk.latents.shape
        noise = []
        for frame in range(chunk.start, chunk.start + count):
            state = np.random.SeedSequence(self.key(step + 1, frame, chunk)).generate_state(1, np.uint64)
            generator = torch.Generator().manual_seed(int(state[0] >> 1))
            noise.append(torch.randn((channels, *sides), generator=generator))
        return copy_to(torch.stack(noise, dim=1), chunk.latents.device, chunk.latents.dtype)

    def key(self, step: int, frame: int, chunk: LatentChunk) -> tuple[int, ...]:
        """Return the values that seed the noise of one frame."""
        return self.seed, step, frame


def random_thresholds(blending: Blending, overlap: int, seed: int) -> Thresholds:
    """Return uniformly random thresholds that depend only on the seed, step and boundary, not on the call order.

    Source: paper: StreamingT2V eq. 8, {0, ..., O}. released: diffusion_sdedit.py, random.randint(0, O - 1).
    """
    count = overlap + 1 if blending == "paper" else max(overlap, 1)
    return lambda step, boundary: int(np.random.default_rng((seed, step, boundary)).integers(count))


def randomized_blending(left: Tensor, right: Tensor, overlap: int, threshold: int) -> tuple[Tensor, Tensor]:
    """Blend two chunks [C, F, ...] so that they agree in their overlap, and return both.

    The first `threshold` overlapping frames come from the left chunk, and the rest from the right chunk.

    Source: StreamingT2V eq. 8.
    """
    before, shared = torch.tensor_split(left, [left.shape[1] - overlap], dim=1)
    blended = torch.cat([shared[:, :threshold], right[:, threshold:overlap]], dim=1)
    return torch.cat([before, blended], dim=1), torch.cat([blended, right[:, overlap:]], dim=1)


@dataclass(frozen=True)
class ChunkedDenoising:
    """A denoising process over overlapping chunks that are blended at every step."""

    solver: Solver
    blending: Blending
    overlap: int
    thresholds: Thresholds

    def lock_step(self, chunks: Iterable[LatentChunk]) -> Iterator[LatentChunk]:
        """Denoise as in the paper: all chunks finish a step before any chunk starts the next one."""
        for step in range(self.solver.num_steps):
            chunks = list(self.step(chunks, step))
        return iter(chunks)

    def wavefront(self, chunks: Iterable[LatentChunk]) -> Iterator[LatentChunk]:
        """Return exactly the same chunks as `lock_step`, with at most `num_steps` + 1 of them in memory.

        The steps form a pipeline of generators. A chunk leaves a step as soon as its right neighbor has computed that
        step. When chunk n arrives, chunk n - 1 finishes its first step, chunk n - 2 its second, and so on.
        """
        for step in range(self.solver.num_steps):
            chunks = self.step(chunks, step)
        return iter(chunks)

    def step(self, chunks: Iterable[LatentChunk], step: int) -> Iterator[LatentChunk]:
        """Lazily apply one denoising step to the chunks, including the blending."""
        chunks = (self.solver.predict(chunk, step) for chunk in chunks)
        if self.blending == "released":
            chunks = self.blended(chunks, step)
        chunks = (self.solver.advance(chunk, step) for chunk in chunks)
        return self.blended(chunks, step) if self.blending == "paper" else chunks

    def blended(self, chunks: Iterator[LatentChunk], step: int) -> Iterator[LatentChunk]:
        """Blend each chunk with its neighbors. A chunk is yielded once its right neighbor has arrived."""
        left = next(chunks)
        for right in chunks:
            threshold = self.thresholds(step, left.index)
            left_latents, right_latents = randomized_blending(left.latents, right.latents, self.overlap, threshold)
            yield replace(left, latents=left_latents)
            left = replace(right, latents=right_latents)
        yield left

    def new_frames(self, chunk: LatentChunk) -> Tensor:
        """Return the latents [C, F', h, w] of a finished chunk without its overlap with the previous chunk."""
        return chunk.latents if chunk.index == 0 else chunk.latents[:, self.overlap :]


def split_into_chunks(frames: Iterable[Tensor], chunk: int, overlap: int) -> Iterator[LatentChunk]:
    """Split a stream of latent frames [C, h, w] into overlapping chunks. The last chunk may be shorter."""
    if chunk < 1 or not 0 <= 2 * overlap <= chunk:
        raise ValueError(
            f"chunks of {chunk} frames cannot overlap by {overlap}: choose an overlap from 0 to {max(chunk, 0) // 2}"
        )
    buffer: list[Tensor] = []
    index = 0
    for frame in frames:
        if len(buffer) == chunk:  # there is another frame, so this is not the last chunk
            yield LatentChunk(index, index * (chunk - overlap), torch.stack(buffer, dim=1))
            buffer = buffer[chunk - overlap :]
            index += 1
        buffer.append(frame)
    if buffer:
        yield LatentChunk(index, index * (chunk - overlap), torch.stack(buffer, dim=1), is_last=True)


def chunk_ranges(num_frames: int, chunk: int, overlap: int) -> list[tuple[int, int]]:
    """Return the frame range (start, stop) of every chunk of a video."""
    chunks = split_into_chunks(torch.empty(num_frames, 0), chunk, overlap)
    return [(part.start, part.start + part.latents.shape[1]) for part in chunks]
