"""Ground truth for the toy dataset: the scene that the prompt describes, rendered instead of generated.

Only toy prompts and square frames are supported.
"""

from collections.abc import Iterator
from dataclasses import dataclass

from generators.api import Frames, InitialChunk, Request, UnsupportedRequestError, method
from generators.mini.grammar import Scene, parse
from generators.mini.renderer import Clip


@method(
    name="truth",
    title="Rendered truth",
    paper="",
    licence="none",
    continues_start=False,
    group="ceiling",
    follows_prompts=True,
    note="loops by design: toy scenes are periodic",
    reads_start=False,
)
@dataclass
class Truth:
    """The ground-truth rendering of a toy prompt.

    Scene properties that the prompt does not specify are sampled from the seed, and stay the same when the prompt
    changes.

    Attributes:
        chunk: Frames per chunk. The default matches the streaming methods, so that seams fall on the same frames.
    """

    chunk: int = 8

    def check_resolution(self, height: int, width: int) -> None:
        """Raise UnsupportedRequestError unless the frames are square. Planning calls this."""
        if height != width:
            raise UnsupportedRequestError(
                f"truth renders square frames only, got {width} × {height} pixels: "
                "remove it from the methods, or use a square resolution"
            )

    def generate(self, request: Request, start: InitialChunk | None) -> Iterator[Frames]:
        """Yield the whole video. The shared first chunk is ignored."""
        self.check_resolution(request.height, request.width)
        clips = [(segment, Clip(_parse_scene(segment.text), request.seed)) for segment in request.prompt_segments(0)]
        for segment, clip in clips:
            for first in range(segment.first, segment.stop, self.chunk):
                yield clip.render(first, min(first + self.chunk, segment.stop), request.height)


def _parse_scene(prompt: str) -> Scene:
    try:
        return parse(prompt)
    except ValueError as cause:
        raise UnsupportedRequestError(f"truth can only render prompts of the toy dataset: {cause}") from cause
