"""Trivial baseline without memory: independent clips from the first-chunk model, concatenated.

Every chunk is generated from the prompt alone. Comparing a method with this baseline shows the effect of its memory.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from itertools import chain

from generators.api import Frames, InitialChunk, Request, method
from generators.first_chunk import FirstChunk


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
    """A concatenation of independent clips from the first-chunk model.

    Attributes:
        batch: Clips per model call. Larger batches are faster and need more memory.
    """

    batch: int = 1

    def generate(self, request: Request, start: InitialChunk) -> Iterator[Frames]:
        """Yield one chunk of `num_frames` frames per clip. The last clip of each prompt segment is truncated."""
        num_clips = 0
        for segment in request.prompt_segments(len(start.frames)):
            missing = segment.stop - segment.first
            segment_request = replace(request, prompt=segment.text)
            clips_needed = -(-missing // self.num_frames)
            chunks = range(num_clips + 1, num_clips + 1 + clips_needed)
            clips = chain.from_iterable(self.clips(segment_request, chunks, self.batch))
            for chunk, base in zip(chunks, clips, strict=True):
                yield self.refined(base, segment_request, chunk)[:missing]
                missing -= self.num_frames
            num_clips += len(chunks)
