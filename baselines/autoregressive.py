"""Autoregressive generation: continues a video chunk by chunk with a model for short clips.

A `ChunkModel` defines how many frames it generates per call, on how many frames it is conditioned, and its native size.
The loop pads the frames, sets the seed, drops re-rendered frames and removes the padding. Systems with a varying number
of conditioning frames use `continue_video` directly. Between chunks frames stay uint8 arrays, without compression.

Example:
    >>> import numpy as np
    >>> from generators.api import Request, InitialChunk
    >>> @dataclass
    ... class Fade(ChunkModel):
    ...     num_frames: int = 5
    ...     conditioning_frames: int = 1
    ...     def begin(self, prompt):
    ...         return lambda conditioning, seed: np.repeat(conditioning // 2, 5, axis=0)
    >>> frames = np.full((16, 8, 8, 3), 200, np.uint8)
    >>> request = Request("a fade", seed=0, num_frames=26, height=8, width=8, fps=8.0)
    >>> [(len(chunk), int(chunk[0, 0, 0, 0])) for chunk in Fade().generate(request, InitialChunk(frames, frames))]
    [(4, 100), (4, 50), (2, 25)]
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from functools import lru_cache
from typing import ClassVar

import numpy as np

from baselines.padding import PAD_MODES, letterbox, unletterbox, zero_padding
from generators.api import Frames, InitialChunk, Request
from generators.pipelines import check_option, check_sides
from generators.seeds import chunk_seed

__all__ = ["ChunkExtender", "ChunkGenerator", "ChunkModel", "autoregress", "continue_video"]

ChunkExtender = Callable[[Frames, int], Frames]
"""(conditioning [C, h, w, 3], seed) -> [F, h, w, 3], whose first C frames re-render the conditioning frames."""

ChunkGenerator = Callable[[str, Frames, int, int], Frames | Iterable[Frames]]
"""(text, the latest frames [n, h, w, 3], seed, frames wanted) -> new frames, at least one, or parts of them."""


@dataclass(kw_only=True)
class ChunkModel(ABC):
    """A model that generates F frames per call, the first C of which re-render the conditioning frames.

    A subclass is a method: it states its own defaults, `conditioning_frames` (C, a setting or a property) and `begin`.

    Attributes:
        num_frames: F, frames made per network call, given ones included; each call adds F - C new ones.
        height: native height in pixels; 0 for that of the request.
        width: likewise.
        pad: one of `baselines.padding.PAD_MODES`.
        unpad: crop the padding off new frames before scaling them back; False squashes the padded frame.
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
        """C, given frames that a call starts from."""

    @abstractmethod
    def begin(self, prompt: str) -> ChunkExtender:
        """Returns the function that generates chunks for a prompt; the prompt is encoded here, once."""

    def generate(self, request: Request, start: InitialChunk) -> Iterator[Frames]:
        """Yields the new frames, `num_frames` - `conditioning_frames` per network call."""
        given, size = self.conditioning_frames, (self.height or request.height, self.width or request.width)
        if not 1 <= given <= len(start.frames):
            raise ValueError(
                f"{given} conditioning frames are asked for and the first chunk has {len(start.frames)}: set "
                f"conditioning_frames to 1 .. {len(start.frames)}"
            )
        check_sides(size, getattr(self, "size_multiple", 1))
        if self.num_frames <= given:
            raise ValueError(f"num_frames = {self.num_frames} must exceed the {given} conditioning frames")
        begin = lru_cache(maxsize=1)(self.begin)

        def make(text: str, history: Frames, seed: int, wanted: int) -> Frames:
            frames = begin(text)(history[-given:], seed)
            expected = (self.num_frames, *size, 3)
            if frames.shape != expected:
                raise ValueError(f"{type(self).__name__} made a chunk of shape {frames.shape}, not {expected}")
            return frames[given:]

        yield from continue_video(make, request, start.frames, size, keep=given, pad=self.pad, unpad=self.unpad)


def autoregress(model: ChunkModel, request: Request, start: InitialChunk) -> Iterator[Frames]:
    """Yields what `ChunkModel.generate` does, for any class with its attributes; `size_multiple` may be missing."""
    return ChunkModel.generate(model, request, start)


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
    """Yields the frames that follow the given ones, exactly as many as are missing.

    There is an item for every call of `make`, or for every part that it answers with.

    Args:
        make: draws what comes next; frames that are not wanted are cut.
        given: its first frames, at the size of the request; none if nothing is continued.
        size: native height and width, at which `make` works.
        keep: how many of the latest frames `make` is shown at most.
    """
    check_option("pad", pad, PAD_MODES)
    position, chunk, height, width = len(given), 0, request.height, request.width
    history = letterbox(given[-keep:], *size) if keep else np.empty((0, *size, 3), dtype=np.uint8)
    for stretch in request.prompt_segments(position):
        while position < stretch.stop:
            chunk += 1
            before, seed = position, chunk_seed(request.seed, request.prompt, chunk)
            made = make(stretch.text, history, seed, stretch.stop - position)
            for part in [made] if isinstance(made, np.ndarray) else made:
                new = part[: stretch.stop - position]
                if not len(new):
                    continue
                position += len(new)
                history = np.concatenate([history, new])[-keep:] if keep else history
                if pad == "every_chunk":
                    history = zero_padding(history, height, width)
                yield unletterbox(new, height, width, crop=unpad)
            if position == before:
                raise ValueError(f"call {chunk} of the network made no new frame: ask it for more frames")
