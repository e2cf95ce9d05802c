"""The entries of a run's grid. Each cell is one generated or external video."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

from bench.config.prompt import Prompt
from bench.store.cell_names import format_cell_name
from metrics.decoding import FrameFormat

Positional = Literal["prompt", "seed"]
"""A property that an external video can get from its position among the files, if nothing states it."""


@dataclass(frozen=True)
class ExternalVideo:
    """A video that was generated outside the benchmark. It is read in place and never copied.

    Attributes:
        path: The absolute path of a video file or a folder of images.
        content: The hash of the frames to read (`metrics.features.cache.content_hash`), or "" if the file is missing.
        sha256: The hash of its files; see `bench.store.external_videos.HashedFiles`.
        marks: The fingerprint of its files' metadata when they were hashed; see `HashedFiles`.
        num_frames: The number of leading frames to read, or None for all.
        seams: The first frame of each chunk after the first, or () if unknown. Seams past the end are ignored.
        extra: Further columns of the manifest or the prompt list, as (name, value).
        max_damaged: The maximum number of corrupt frames, or None to count them without a limit.
        fps: The frame rate that the user specified, or 0 to use the file's.
        wanted: The resolution and frame rate to convert to while reading, or None for no conversion.
        by_position: The fields ("prompt", "seed") that were inferred from file order, and so do not identify the video.
            None if an earlier release did not store them.
    """

    path: str
    content: str = ""
    sha256: str = ""
    marks: str = ""
    num_frames: int | None = None
    seams: Sequence[int] = ()
    extra: tuple[tuple[str, str], ...] = ()
    max_damaged: int | None = None
    fps: float = 0.0
    wanted: FrameFormat | None = None
    by_position: tuple[Positional, ...] | None = ()


@dataclass(frozen=True)
class Cell:
    """One video of the grid: a combination of method, prompt and seed, or an external video.

    Attributes:
        key: The cache key, which is also the name of the cell's files.
        method: The name of the method, or of the model that an external video belongs to.
        prompt: The prompt. Its text is "" if it is unknown.
        start_key: The cache key of the shared first chunk, or "" if the method needs none or the video is external.
        counts_flops: Whether FLOPs are counted. This is true for each method's first cell in the grid.
        external: The external video, or None for a generated one.
        unavailable: Why a stored video cannot get new scores, or "". See `bench.planning.reuse.stored_grid`.
        prompt_extra: Further columns of the prompt list of a generated video, as (name, value).
    """

    key: str
    method: str
    prompt: Prompt
    seed: int
    start_key: str
    counts_flops: bool = False
    external: ExternalVideo | None = None
    unavailable: str = ""
    prompt_extra: tuple[tuple[str, str], ...] = ()

    @property
    def extra(self) -> dict[str, str]:
        """The value of `Record.extra`."""
        return dict(self.prompt_extra if self.external is None else self.external.extra)

    @property
    def prompt_key(self) -> str:
        """The value of `Record.prompt_key`."""
        return make_prompt_key(self.prompt, self.key)

    @property
    def cell_name(self) -> str:
        """The video's entry in `RunInfo.cells`."""
        return format_cell_name(self.method, self.key)


def make_prompt_key(prompt: Prompt, cell_key: str) -> str:
    """Return the key that pairs videos with the same prompt, or with the same file name if the prompt is unknown."""
    return prompt.text_hash if prompt.text else f"name:{prompt.id or cell_key}"
