"""Baseline without memory: independent clips of the first-chunk model, concatenated.

Every chunk is generated from the text alone. The difference between this baseline and a method shows the effect of the
method's memory.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace
from itertools import chain

from generators.api import Frames, InitialChunk, Request, method
from generators.first_chunk import FirstChunk

__all__ = ["Naive"]


@method(
    name="naive",
    title="Naive",
    paper="",
    licence="CC-BY-NC-4.0 (ModelScope text-to-video)",
    continues_start=True,
    follows_prompts=True,
    group="floor",
)
@dataclass
class Naive(FirstChunk):
    """Concatenates independent clips of the first-chunk model.

    Attributes:
        batch: clips per network call. Clips do not depend on each other, so drawing several at once saves time and
            costs memory.
    """

    batch: int = 1

    def generate(self, request: Request, start: InitialChunk) -> Iterator[Frames]:
        """Yields clips of `num_frames` frames, the last one cut; each is a chunk of its own."""
        drawn = 0
        for stretch in request.prompt_segments(len(start.frames)):
            missing, spoken = stretch.stop - stretch.first, replace(request, prompt=stretch.text)
            chunks = range(drawn + 1, drawn + 1 + -(-missing // self.num_frames))
            clips = chain.from_iterable(self.clips(spoken, chunks, self.batch))
            for chunk, base in zip(chunks, clips, strict=True):
                yield self.refined(base, spoken, chunk)[:missing]
                missing -= self.num_frames
            drawn += len(chunks)
