"""The interface of a method: implement it to add a system to the benchmark.

A method is a class with a `generate` function, stamped with `@method(...)`. It is a dataclass: its fields are its
settings, with defaults, and profiles set them by name. Fields called `device`, `dtype` and `weights_dir` are filled
from the profile when the profile sets them. Construction is cheap and loads nothing; the first `generate` loads.

Example:
    >>> import dataclasses
    >>> @method(name="hold", title="Hold", paper="", licence="none", continues_start=True)
    ... @dataclasses.dataclass
    ... class Hold:
    ...     '''Repeats the last frame of the first chunk.'''
    ...     chunk: int = 8
    ...     def generate(self, request, start):
    ...         missing = request.num_frames - len(start.frames)
    ...         while missing > 0:
    ...             size = min(self.chunk, missing)
    ...             yield np.repeat(start.frames[-1:], size, axis=0)
    ...             missing -= size
    >>> Hold.info.name
    'hold'
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, ClassVar, Protocol, TypeVar

import numpy as np
from numpy.typing import NDArray

__all__ = [
    "NAME_PATTERN",
    "ChunkTiming",
    "Frames",
    "InitialChunk",
    "Method",
    "MethodClassInfo",
    "MethodInfo",
    "PromptSegment",
    "Request",
    "TextChange",
    "TimedFrames",
    "UnsupportedRequestError",
    "method",
    "method_class",
]

Frames = NDArray[np.uint8]
"""RGB video frames [T, H, W, 3], uint8 in 0..255, T >= 1: the only array type that packages exchange."""


NAME_PATTERN = "[a-z0-9_]{1,64}"
"""Pattern of the names of methods and groups, which are also folder names and command-line arguments."""


@dataclass(frozen=True)
class TextChange:
    """A change of the prompt during the video.

    Attributes:
        at: first frame that the text is for, counted from the start of the video; >= 1.
        text: what the video shows from there on.
    """

    at: int
    text: str


@dataclass(frozen=True)
class Request:
    """One video to make.

    Attributes:
        prompt: what the video shows, as the user wrote it; where the text changes, the first one.
        seed: fixes the video together with the prompt; >= 0.
        num_frames: length of the whole video in frames, the shared first chunk included.
        height: frame height in pixels.
        width: frame width in pixels.
        fps: frames per second at which the video is shown.
        changes: the texts that follow the first one, by rising frame. A method that says `follows_prompts` reads them,
            any other makes the whole video from `prompt`.

    Example:
        >>> request = Request("rain", 0, 100, 8, 8, 10.0, changes=(TextChange(40, "sunshine"),))
        >>> [(piece.first, piece.stop, piece.text) for piece in request.prompt_segments(16)]
        [(16, 40, 'rain'), (40, 100, 'sunshine')]
    """

    prompt: str
    seed: int
    num_frames: int
    height: int
    width: int
    fps: float
    changes: tuple[TextChange, ...] = ()

    def prompt_segments(self, first: int) -> list[PromptSegment]:
        """Returns the stretches of one text each that frames `first` .. `num_frames` - 1 fall into, in order."""
        begins = [TextChange(0, self.prompt), *self.changes]
        ends = [change.at for change in self.changes] + [self.num_frames]
        pieces = [
            PromptSegment(max(first, begin.at), min(end, self.num_frames), begin.text)
            for begin, end in zip(begins, ends, strict=True)
        ]
        return [piece for piece in pieces if piece.first < piece.stop]


@dataclass(frozen=True)
class PromptSegment:
    """Frames `first` <= i < `stop` of a video, which one text is for."""

    first: int
    stop: int
    text: str


@dataclass(frozen=True)
class InitialChunk:
    """The shared first chunk every method continues.

    Attributes:
        frames: [T, height, width, 3] at the size of the request (refined in the paper profile).
        base: [T, h, w, 3] the same frames at the size of the model that drew them.
    """

    frames: Frames
    base: Frames


@dataclass(frozen=True)
class ChunkTiming:
    """What a chunk took in another program, which the clock of the harness does not see.

    Attributes:
        seconds: from the request, or from the chunk before, until it was ready.
        loading_seconds: what loading the weights took, if that was for this video and is no part of `seconds`.
        cold: whether `seconds` hold the loading of the weights.
    """

    seconds: float
    loading_seconds: float | None = None
    cold: bool = False


class TimedFrames(np.ndarray[Any, np.dtype[np.uint8]]):
    """A chunk of frames that another program made, with its times; what is computed from it has none.

    Times that are None say that the frames go on with the chunk before them: a long one can come in parts.
    `lossy` says whether the program saved the frames with lossy compression.
    """

    times: ChunkTiming | None
    lossy: bool

    def __new__(cls, frames: Frames, times: ChunkTiming | None, lossy: bool = False) -> TimedFrames:
        """Returns the frames, which are not copied."""
        made = frames.view(cls)
        made.times = times
        made.lossy = lossy
        return made


@dataclass(frozen=True)
class MethodInfo:
    """Metadata of a method, as `list methods` prints it; available without importing torch.

    Attributes:
        name: identifier on the command line and name of a folder: 1 to 64 lower case letters, digits, underscores; not
            "all" and not the name of a group.
        title: name in tables, as its authors write it.
        paper: citation such as "arXiv:2403.14773", empty if there is none.
        licence: licence of the released weights ("none" where no weights are needed).
        continues_start: True if the video continues `InitialChunk.frames`; False if the method makes every frame
            itself.
        group: "table" for systems and "floor" for trivial baselines, both part of `all`; "ceiling" for an upper
            bound; or another name (such as "ablations") selected explicitly.
        follows_prompts: True if the method reads `Request.changes`; False if it reads the first text only.
        note: remark shown with the method in tables, such as "not run here"; empty for none.
        reads_start: False if `generate` never looks at the shared first chunk, which is then not drawn for it. Where
            that depends on settings, the class has a property `needs_start`, which says it for its own.
    """

    name: str
    title: str
    paper: str
    licence: str
    continues_start: bool
    group: str = "table"
    follows_prompts: bool = False
    note: str = ""
    reads_start: bool = True


class UnsupportedRequestError(Exception):
    """A method cannot make this video in principle, such as a renderer whose grammar lacks the prompt's words.

    The cell then counts as skipped, with this sentence as the reason, and not as a failure of the method.
    """


class Method(Protocol):
    """A way to make a long video. Classes are stamped with `@method`, which sets `info`."""

    info: ClassVar[MethodInfo]

    def generate(self, request: Request, start: InitialChunk) -> Iterator[Frames]:
        """Yields the new frames of the video in order, in chunks of any size >= 1.

        The total is exact: `request.num_frames - len(start.frames)` where `info.continues_start`, else
        `request.num_frames`. Every chunk is uint8 [t, request.height, request.width, 3]. Where one chunk ends and
        the next begins is a seam, and the harness records it. The same request and start give the same bytes.
        """


M = TypeVar("M")


def method(
    *,
    name: str,
    title: str,
    paper: str,
    licence: str,
    continues_start: bool,
    group: str = "table",
    follows_prompts: bool = False,
    note: str = "",
    reads_start: bool = True,
) -> Callable[[type[M]], type[M]]:
    """Stamps a class as a method: sets its `info` (see `MethodInfo` for the arguments).

    Raises:
        ValueError: the name or the group is not made as it must be.
    """
    for word, said in (("name", name), ("group", group)):
        if not re.fullmatch(NAME_PATTERN, said):
            raise ValueError(f"{word} {said!r}: give 1 to 64 lower case letters, digits and underscores")
    info = MethodInfo(name, title, paper, licence, continues_start, group, follows_prompts, note, reads_start)

    def stamp(cls: type[M]) -> type[M]:
        cls.info = info  # type: ignore[attr-defined]
        return cls

    return stamp


@dataclass(frozen=True)
class MethodClassInfo:
    """Metadata of a class whose methods are sections of a profile: `[methods.NAME]` with `class = "..."`.

    Attributes:
        name: value of `class` in a section.
        continues_start: returns, for the settings of a section, whether its videos continue the shared first chunk.
        follows_prompts: likewise for `MethodInfo.follows_prompts`; True for those that continue the first chunk.
        draws_start: True if the class has `draw(request) -> Start` and may be the class of [first_chunk].
    """

    name: str
    continues_start: Callable[[Mapping[str, Any]], bool]
    follows_prompts: Callable[[Mapping[str, Any]], bool] | bool
    draws_start: bool


def method_class(
    *,
    name: str,
    continues_start: Callable[[Mapping[str, Any]], bool],
    follows_prompts: Callable[[Mapping[str, Any]], bool] | bool = False,
    draws_start: bool = False,
) -> Callable[[type[M]], type[M]]:
    """Stamps a class whose methods are sections of a profile: sets its `class_info` (see `MethodClassInfo`).

    Title, paper, licence and group of such a method come from its section, every other key is a setting: a field of the
    class. In all else it is a method: a dataclass with `generate`.
    """
    info = MethodClassInfo(name, continues_start, follows_prompts, draws_start)

    def stamp(cls: type[M]) -> type[M]:
        cls.class_info = info  # type: ignore[attr-defined]
        return cls

    return stamp
