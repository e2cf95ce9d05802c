"""Tell a method which video it works on, and collect its warnings and its calls of external programs.

A method's `generate` knows nothing of the results folder, and may be wrapped by another method. The harness therefore
passes this information around the method, as `generators.load_times` does.

Example:
    >>> with video_context("longlive", Path("logs/longlive/0123.log"), {}) as context:
    ...     get_video_context().calls.append(ProgramCall(7, ("infer", "--seed", "7")))
    >>> context.calls[0].seed
    7
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any


@dataclass(frozen=True)
class ProgramCall:
    """What an external program got for one call. Secrets read `$NAME`, and the temporary folder reads `{work}`.

    Attributes:
        seed: The value of {seed}, which is derived from the video's seed, its prompt and the number of the call.
        argv: The program and its arguments.
        env: The variables of the `env` setting that hold only a placeholder, such as {seed}. Others may be secret.
        files: The content of the prompt file and of the files of the `files` setting, by name.
        request: The request to a program with `serve = true`.
    """

    seed: int
    argv: tuple[str, ...]
    env: Mapping[str, str] = field(default_factory=dict)
    files: Mapping[str, str] = field(default_factory=dict)
    request: Mapping[str, Any] = field(default_factory=dict)


@dataclass(frozen=True)
class VideoContext:
    """The video that is being generated.

    Attributes:
        method: The method's name in the profile, or "" outside a run.
        log_path: The local file that keeps the output of child processes, or None outside a run.
        settings: The method's settings. A method that calls a program itself may not offer that program's.
        upcoming_prompts: The prompts of the videos that this worker may generate next, in order.
        calls: The calls of external programs so far.
        diagnostics: Functions that return a warning or "", once the video has ended or failed.
    """

    method: str = ""
    log_path: Path | None = None
    settings: Mapping[str, Any] = field(default_factory=dict)
    upcoming_prompts: Sequence[str] = ()
    calls: list[ProgramCall] = field(default_factory=list)
    diagnostics: set[Callable[[], str]] = field(default_factory=set)

    def list_warnings(self) -> list[str]:
        """Run the diagnostics, and return their distinct warnings."""
        return sorted({diagnose() for diagnose in self.diagnostics} - {""})


_current: ContextVar[VideoContext | None] = ContextVar("_current", default=None)


@contextmanager
def video_context(
    method: str, log_path: Path | None, settings: Mapping[str, Any], upcoming_prompts: Sequence[str] = ()
) -> Iterator[VideoContext]:
    """Yield a new context, which `get_video_context` returns inside the block."""
    context = VideoContext(method, log_path, settings, upcoming_prompts)
    token = _current.set(context)
    try:
        yield context
    finally:
        _current.reset(token)


def get_video_context() -> VideoContext:
    """Return the context of the current video, or an empty one if a method is called directly."""
    return _current.get() or VideoContext()
