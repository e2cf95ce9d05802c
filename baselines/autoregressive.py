"""Autoregressive generation: continue a video chunk by chunk with a model for short clips.

A `ChunkModel` defines the number of frames per call, the number of conditioning frames and its native resolution. The
loop pads the frames, sets the seed, drops re-rendered frames and removes the padding. Models with a varying number of
conditioning frames use `continue_video` directly. Between chunks, frames stay uncompressed uint8 arrays, because a
codec would add its own drift.

Example:
    >>> import numpy as np
    >>> from generators.api import InitialChunk, Request
    >>> @dataclass
    ... class Fade(ChunkModel):
    ...     num_frames: int = 5
    ...     conditioning_frames: int = 1
    ...     def begin(self, prompt):
    ...         return lambda conditioning, seed: np.repeat(conditioning // 2, 5, axis=0)
    >>> frames = np.full((16, 8, 8, 3), 200, np.uint8)
    >>> request = Request("a fade", seed=0, num_frames=26, height=8, width=8, fps=8.0)
    >>> start = InitialChunk(frames, frames)
    >>> [(len(chunk), int(chunk[0, 0, 0, 0])) for chunk in Fade().generate(request, start)]
    [(4, 100), (4, 50), (2, 25)]
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import lru_cache
from typing import Any, ClassVar

import numpy as np

from baselines.model_output import OutputConverter, split_chunks
from baselines.padding import PAD_MODES, letterbox, unletterbox, zero_padding
from generators.api import Frames, InitialChunk, Request
from generators.conditioning import ConditioningMixin, build_editor
from generators.pipelines import check_option, check_sides
from generators.seeds import chunk_seed

ChunkExtender = Callable[[Frames, int], Any]
"""(conditioning [C, h, w, 3], seed) -> F frames of h x w pixels, the first C of which re-render the conditioning."""

ChunkGenerator = Callable[[str, Frames, int, int], Any]
"""(prompt, latest frames [n, h, w, 3], seed, number of missing frames) -> new frames, as one chunk or several."""


@dataclass(kw_only=True)
class ChunkModel(ConditioningMixin, ABC):
    """A model that generates F frames per call, the first C of which re-render the conditioning frames.

    To write a method, subclass this class, set the defaults, define `conditioning_frames` (C) as a setting or a
    property, and implement `begin`.

    The model may return PIL images, arrays or tensors, as uint8 or as floats from 0 to 1 or from -1 to 1. If an error
    reports that their range is unclear, define the attribute `value_range`, such as (0, 255).

    Attributes:
        num_frames: Frames per model call (F), including the conditioning frames. Each call adds F - C new frames.
        height: Native height in pixels; 0 uses the requested height.
        width: Native width in pixels; 0 uses the requested width.
        pad: When to set the padding to black: "once" or "every_chunk".
        unpad: Crop the padding off new frames before resizing them. If false, the padded frame is resized.
    """

    size_multiple: ClassVar[int] = 1
    """Height and width must be multiples of this."""

    num_frames: int = 16
    height: int = 0
    width: int = 0
    pad: str = "once"
    unpad: bool = True

    @property
    @abstractmethod
    def conditioning_frames(self) -> int:
        """Number of conditioning frames per call (C)."""

    @abstractmethod
    def begin(self, prompt: str) -> ChunkExtender:
        """Encode the prompt once and return the function that generates its chunks."""

    def check_resolution(self, height: int, width: int) -> None:
        """Raise ValueError if the model cannot generate a video of this resolution. Planning calls this."""
        check_sides((self.height or height, self.width or width), self.size_multiple)

    def generate(self, request: Request, start: InitialChunk) -> Iterator[Frames]:
        """Yield the new frames, `num_frames` - `conditioning_frames` per model call."""
        num_conditioning = self.conditioning_frames
        size = (self.height or request.height, self.width or request.width)
        if not 1 <= num_conditioning <= len(start.frames):
            raise ValueError(
                f"conditioning_frames = {num_conditioning} does not fit the first chunk of {len(start.frames)} frames: "
                f"set conditioning_frames to a value from 1 to {len(start.frames)}"
            )
        check_sides(size, getattr(self, "size_multiple", 1))
        if self.num_frames <= num_conditioning:
            raise ValueError(f"num_frames = {self.num_frames} must exceed the {num_conditioning} conditioning frames")
        begin = lru_cache(maxsize=1)(self.begin)
        converter = OutputConverter(type(self).__name__, getattr(self, "value_range", None))
        edit = build_editor(self, start, request.height, request.width)

        def generate_chunk(prompt: str, history: Frames, seed: int, num_missing: int) -> Frames:
            conditioning = history[-num_conditioning:]
            if edit is not None:
                conditioning = edit(conditioning)
            frames = converter.convert(begin(prompt)(conditioning, seed), conditioning[:1])
            expected = (self.num_frames, *size, 3)
            if frames.shape != expected:
                message = f"{type(self).__name__} returned a chunk of shape {frames.shape}, expected {expected}"
                if len(frames) == self.num_frames - num_conditioning:
                    message += (
                        ". It seems to omit its conditioning frames, which num_frames includes. "
                        "Return them first, followed by the new frames"
                    )
                raise ValueError(message)
            return frames[num_conditioning:]

        yield from continue_video(
            generate_chunk, request, start.frames, size, keep=num_conditioning, pad=self.pad, unpad=self.unpad
        )


def continue_video(
    make: ChunkGenerator,
    request: Request,
    given: Frames,
    size: tuple[int, int],
    *,
    keep: int,
    pad: str,
    unpad: bool,
) -> Iterator[Frames]:
    """Continue a video until it has exactly the requested length, and yield the new frames.

    One item is yielded per call of `make`, or per chunk if a call returns several.

    Args:
        make: Function that generates the next frames, in any form that a `ChunkModel` may return. Surplus frames are
            discarded.
        request: The video to generate.
        given: Initial frames at the requested resolution; empty to generate from the prompt alone.
        size: Native height and width, at which `make` works.
        keep: Maximum number of recent frames that are passed to `make`.
        pad: One of `baselines.padding.PAD_MODES`.
        unpad: Crop the padding off new frames before resizing them.
    """
    check_option("pad", pad, PAD_MODES)
    height, width = request.height, request.width
    position = len(given)
    chunk_index = 0
    converter = OutputConverter("the model")
    history = letterbox(given[-keep:], *size) if keep else np.empty((0, *size, 3), dtype=np.uint8)
    for segment in request.prompt_segments(position):
        while position < segment.stop:
            chunk_index += 1
            chunk_start = position
            seed = chunk_seed(request.seed, request.prompt, chunk_index)
            output = make(segment.text, history, seed, segment.stop - position)
            for part in split_chunks(output):
                new_frames = converter.convert(part, history)[: segment.stop - position]
                if not len(new_frames):
                    continue
                position += len(new_frames)
                if keep:
                    history = np.concatenate([history, new_frames])[-keep:]
                if pad == "every_chunk":
                    history = zero_padding(history, height, width)
                yield unletterbox(new_frames, height, width, crop=unpad)
            if position == chunk_start:
                raise ValueError(f"call {chunk_index} of the model generated no new frame: increase num_frames")
