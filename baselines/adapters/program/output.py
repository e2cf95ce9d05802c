"""Find the video that a program has written, and read it in the chunks that the program has reported."""

from collections.abc import Iterator
from itertools import islice
from pathlib import Path

import numpy as np

from baselines.adapters.program.served import ProgramTiming
from generators.api import ChunkTiming, Frames

PART_FRAMES = 16
"""Maximum number of output frames held in memory at once."""


class ChunkReader:
    """A reader that splits a program's output into the chunks that the program reported.

    Attributes:
        length: Number of frames read so far.
    """

    def __init__(self, frames: Iterator[Frames], timing: ProgramTiming) -> None:
        self._frames = frames
        self._timing = timing
        self.length = 0

    def new_frames(self, drop: int, wanted: int) -> Iterator[tuple[Frames, ChunkTiming | None]]:
        """Skip `drop` frames, then yield up to `wanted` frames in batches [t, H, W, 3], each with a timing.

        Only the first batch of a chunk carries the chunk's timing; later batches carry None. The output is always read
        to its end, so that its length can be checked.
        """
        previous_seconds = 0.0
        loading_seconds = self._timing.loading_seconds
        for seconds, count in self._timing.chunks:
            timing: ChunkTiming | None = ChunkTiming(seconds - previous_seconds, loading_seconds, self._timing.cold)
            for part in self._read_parts(count):
                offset = self.length - len(part)
                frames = part[max(0, drop - offset) : max(0, drop + wanted - offset)]
                if frames:
                    yield np.stack(frames), timing
                    timing = None
                    previous_seconds = seconds
                    loading_seconds = None
        self.length += sum(1 for _ in self._frames)
        reported = sum(count for _, count in self._timing.chunks) or self.length
        if reported != self.length:
            raise ValueError(f"the program reported {reported} frames, but its output has {self.length}")

    def _read_parts(self, count: int) -> Iterator[list[Frames]]:
        """Yield the next `count` frames in small batches; 0 reads all remaining frames."""
        chunk = islice(self._frames, count or None)
        while part := list(islice(chunk, PART_FRAMES)):
            self.length += len(part)
            yield part


def find_newest_match(work: Path, pattern: str) -> Path:
    """Return the most recently modified file or folder in `work` that matches a glob pattern."""
    return _find_matches(work, pattern)[-1]


def reject_image_sequence(work: Path, pattern: str) -> None:
    """Raise ValueError if a glob pattern matches several images instead of their folder."""
    from PIL import Image

    matches = _find_matches(work, pattern)
    if len(matches) == 1 or matches[-1].suffix.lower() not in Image.registered_extensions():
        return
    folder = matches[-1].parent.relative_to(work)
    advice = f'name their folder, as in result = "{folder}"'
    if not folder.parts:  # The working folder also has the program's inputs.
        advice = 'write them to {out_dir}, and set result = "out"'
    raise ValueError(f"result matches {len(matches)} images, but only the newest match is read: {advice}")


def _find_matches(work: Path, pattern: str) -> list[Path]:
    """Return the files and folders in `work` that match a glob pattern, oldest first. There is at least one."""
    relative = Path(pattern).relative_to(work) if Path(pattern).is_absolute() else Path(pattern)
    matches = sorted(work.glob(str(relative)), key=lambda path: (path.stat().st_mtime_ns, path.name))
    if not matches:
        files = sorted(str(path.relative_to(work)) for path in work.rglob("*") if path.is_file())
        listing = ", ".join(files[:10]) or "none"
        raise ValueError(f"no output matches result = {relative}; files in the working folder: {listing}")
    return matches
