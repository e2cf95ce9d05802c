"""Upper bound for the miniature world: the scene of the prompt, rendered instead of generated.

Only prompts of the miniature world and square frames can be rendered.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from generators.api import Frames, InitialChunk, Request, UnsupportedRequestError, method
from generators.mini.grammar import Scene, parse
from generators.mini.renderer import Clip

__all__ = ["Truth"]


@method(
    name="truth",
    title="Rendered truth",
    paper="",
    licence="none",
    continues_start=False,
    group="ceiling",
    follows_prompts=True,
    reads_start=False,
)
@dataclass
class Truth:
    """The prompt's own scene; what the prompt leaves open is drawn from the seed, alike for every text of a prompt.

    Attributes:
        chunk: frames per chunk; as for the streaming methods, so that seams are compared at the same frames.
    """

    chunk: int = 8

    def generate(self, request: Request, start: InitialChunk | None) -> Iterator[Frames]:
        """Yields the whole video; the shared first chunk is not read."""
        if request.height != request.width:
            raise UnsupportedRequestError(
                f"truth renders square frames only, not {request.width} × {request.height} pixels; leave it out"
            )
        pieces = [(piece, Clip(_parse_scene(piece.text), request.seed)) for piece in request.prompt_segments(0)]
        for piece, clip in pieces:
            for first in range(piece.first, piece.stop, self.chunk):
                yield clip.render(first, min(first + self.chunk, piece.stop), request.height)


def _parse_scene(text: str) -> Scene:
    try:
        return parse(text)
    except ValueError as cause:
        raise UnsupportedRequestError(f"truth can render the miniature world only: {cause}") from cause
