"""Reading of an external program's output video, with the same decoder that `score` uses."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from generators.api import Frames


class ProgramOutput:
    """A video file or a folder of images that a program wrote.

    Attributes:
        lossy: Whether the frames were saved with lossy compression. It is known once the first frame has been read.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self.lossy = False

    def frames(self) -> Iterator[Frames]:
        """Yield the frames one at a time, as uint8 RGB [H, W, 3].

        Raises:
            ValueError: If the output is not a readable video, or has corrupt frames.
        """
        from metrics.decoding import VideoError, VideoReader

        try:
            reader = VideoReader(self._path, max_damaged=0)
            self.lossy = bool(reader.probe().lossy)
            for chunk in reader.frames(chunk=1):
                yield chunk[0]
        except VideoError as error:
            raise ValueError(str(error)) from error


def read_output_frames(path: Path) -> Iterator[Frames]:
    """Yield the frames of a program's output one at a time; see `ProgramOutput.frames`."""
    return ProgramOutput(path).frames()
